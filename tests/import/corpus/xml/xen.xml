<domain type='xen'>
  <name>old</name>
  <memory>524288</memory>
  <os><type>linux</type></os>
  <devices>
    <disk type='file'><driver name='tap' type='aio'/><source file='/old.img'/><target dev='xvda' bus='xen'/></disk>
    <interface type='bridge'><mac address='00:16:3e:00:00:01'/><source bridge='xenbr0'/></interface>
  </devices>
</domain>
