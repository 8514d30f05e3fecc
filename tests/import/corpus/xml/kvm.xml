<domain type='kvm'>
  <name>db</name>
  <uuid>11111111222233334444555555555555</uuid>
  <metadata><l:libosinfo xmlns:l="urn:l"><l:os id="http://microsoft.com/win/2k19"/></l:libosinfo></metadata>
  <memory unit='GB'>2</memory>
  <vcpu current='2'>8</vcpu>
  <os>
    <type arch='x86_64' machine='pc-q35-7.2'>hvm</type>
    <loader type='pflash' secure='yes'>/usr/share/OVMF/OVMF_CODE.fd</loader>
  </os>
  <devices>
    <disk device='cdrom'><source file='/a.iso'/><target dev='sdc' bus='sata'/></disk>
    <disk><source dev='/dev/vg/data'/><target dev='vda'/><serial>data</serial></disk>
    <disk><driver type='qcow2'/><source file='/root.qcow2'/><target dev='sda' bus='scsi'/><boot order='1'/></disk>
    <controller type='scsi' index='0' model='virtio-scsi'/>
    <interface type='bridge'><mac address='52:54:00:00:00:01'/><source bridge='br0'/><model type='virtio'/></interface>
    <channel><target name='org.qemu.guest_agent.0'/></channel>
    <tpm/>
  </devices>
</domain>
