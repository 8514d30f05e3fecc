# SPDX-License-Identifier: GPL-2.0-or-later
"""The objects of the test server.  Their properties are those of the vSphere Web Services API
reference; a comment names the source of any behavior that this does not describe."""
import itertools
import os
import threading
import time
import uuid

from disks import Disk

numbers = itertools.count(1)


def typed(kind, /, **members):
    return {"@xsi:type": kind, **members}


def array(kind, items):
    return typed("ArrayOf" + kind, **{kind: list(items)})


def references(objects):
    return array("ManagedObjectReference", (one.ref for one in objects))


def small_disk():
    """Its boot sector enables ACPI's power button, waits for it, and powers off."""
    code = bytes.fromhex("ba0206 b80001 ef fb f4 ba0006 ed f6c401 74f6 ba0406 b80020 ef f4")
    return bytearray(code.ljust(510, b"\0") + b"\x55\xaa" + os.urandom(99 << 10)).ljust(1 << 20,
                                                                                        b"\0")


class Managed:
    def __init__(self, server, kind, name="", parent=None, **values):
        self.server, self.kind, self.name, self.parent = server, kind, name, parent
        self.values = values
        self.id = f"{'vm' if kind == 'VirtualMachine' else kind.lower()}-{next(numbers)}"
        self.ref = {"@type": kind, "#": self.id}
        server.objects[self.id] = self

    def listed_name(self):
        return self.name.replace("%", "%25").replace("/", "%2f")

    def properties(self):
        return {"name": self.listed_name(), "key": self.id,
                "parent": self.parent and self.parent.ref, **self.values}


class Datastore(Managed):
    def __init__(self, server, name, version=5, type="VMFS"):
        super().__init__(server, "Datastore", name, server.store_folder)
        self.version, self.type, self.free = version, type, 1 << 39
        self.uuid, self.lun = uuid.uuid4().hex, "naa." + uuid.uuid4().hex

    def properties(self):
        vmfs = {"majorVersion": self.version, "extent": {"diskName": self.lun, "partition": 1}}
        return {"summary": {"name": self.name, "url": f"ds:///vmfs/volumes/{self.uuid}/",
                            "capacity": 1 << 40, "freeSpace": self.free, "accessible": True,
                            "type": self.type},
                "info": {"name": self.name, "vmfs": vmfs if self.type == "VMFS" else None},
                **super().properties()}


class Guest(Managed):
    def __init__(self, server, name, parent=None, store=None, data=None, flat=None, **options):
        super().__init__(server, "VirtualMachine", name, parent or server.vm_folder)
        self.store, self.folder = store or server.store, self.id
        self.disks = [Disk(self.store, "a", small_disk() if data is None else data, flat)]
        self.uuid, self.instance = str(uuid.uuid4()), str(uuid.uuid4())
        self.mac = "00:50:56:00:%02x:%02x" % divmod(next(numbers) % 65536, 256)
        self.network, self.addresses = server.network, []
        self.is_on = self.has_tools = self.connects = self.writes = True
        self.is_template = self.is_stopping = self.has_absolute_paths = False
        self.memory, self.firmware, self.notes, self.shutdown_s = 32, "bios", "", 0.02
        self.config, self.devices, self.backing, self.bus = {}, [], {}, 0
        self.snapshots, self.tasks, self.lease, self.busy_until = [], [], None, 0
        self.version = self.shutdowns = self.boots = 0
        self.asks = self.question = None  # the text of a question at a power-on, and an open one
        self.merges, self.leftovers = True, []  # the frozen links of snapshots that are gone
        self.unmeasured = {}  # properties that appear with RefreshStorageInfo
        self.is_plugged = options.get("connects", True)  # its NIC, while it runs
        vars(self).update(options)

    def work(self):
        if self.is_on and self.writes:
            for disk in self.disks:
                disk.write()

    def power_on(self):
        self.is_on, self.is_plugged = True, self.connects
        self.boots += 1
        self.version += 1
        self.work()

    def answer(self):
        self.asks = self.question = None
        for task in self.tasks:
            if task.values["info"]["state"] == "running":
                task.values["info"]["state"] = "success"
        self.power_on()

    def power_off(self):
        with self.server.lock:
            self.is_stopping = False
            if not self.is_on:
                return
            self.work()
            self.is_on = False
            self.version += 1
            for disk in self.disks:
                disk.links[-1].content_id = uuid.uuid4().hex
            self.server.changed(self)

    def shut_down(self):
        def end():
            with self.server.lock:
                if self.is_stopping:
                    self.power_off()

        self.is_stopping = True
        self.shutdowns += 1
        timer = threading.Timer(self.shutdown_s, end)
        timer.daemon = True
        timer.start()

    def take_snapshot(self, name):
        self.work()
        snapshot = Managed(self.server, "VirtualMachineSnapshot", name, self)
        snapshot.frozen = {d: d.links[-1] for d in self.disks if d.mode == "persistent"}
        snapshot.time = time.strftime("%FT%TZ", time.gmtime())
        for disk in snapshot.frozen:
            disk.add_link()
        self.snapshots.append(snapshot)
        self.version += 1
        self.work()
        return snapshot

    def delete_snapshot(self, snapshot):
        self.work()
        self.snapshots.remove(self.server.objects.pop(snapshot.id))
        self.leftovers.append(snapshot.frozen)
        self.version += 1
        if self.merges:
            self.consolidate()

    def consolidate(self):
        while self.leftovers:
            for disk, link in self.leftovers.pop().items():
                child = disk.merge_into(link)
                for frozen in [*self.leftovers, *(other.frozen for other in self.snapshots)]:
                    if frozen.get(disk) is child:
                        frozen[disk] = link

    def is_busy(self):
        is_leased = self.lease and self.lease.is_held()
        return time.time() < self.busy_until or bool(is_leased or self.question)

    # --- its files

    def vmx_name(self):
        return "a.vmtx" if self.is_template else "a.vmx"

    def place_of(self, disk):
        is_absolute = self.has_absolute_paths or disk.store is not self.store
        return f"/vmfs/volumes/{disk.store.uuid}/{self.folder}/" if is_absolute else ""

    def vmx(self):
        scsi = f"scsi{self.bus}"
        keys = {"displayName": "a", "guestOS": "debian12-64", "memSize": self.memory,
                "uuid.bios": self.uuid, "firmware": self.firmware, "cleanShutdown": not self.is_on,
                f"{scsi}.present": True, f"{scsi}.virtualDev": "pvscsi",
                "ethernet0.present": True, "ethernet0.virtualDev": "vmxnet3",
                "ethernet0.address": self.mac, "ethernet0.pciSlotNumber": 192,
                "ethernet0.dvs.portgroupId": self.network.id,
                "ethernet0.startConnected": self.connects}
        for unit, disk in enumerate(self.disks):
            keys[f"{scsi}:{unit}.present"] = True
            keys[f"{scsi}:{unit}.mode"] = disk.mode.replace("_", "-")
            keys[f"{scsi}:{unit}.fileName"] = f"{self.place_of(disk)}{disk.links[-1].name}.vmdk"
        return "".join(f'{key} = "{value}"\n' for key, value in keys.items()).encode()

    def files(self, store):
        """Returns {name: (a function for its content, whether ESXi refuses to serve it)}.

        The file that a guest writes to is locked (Broadcom's article 407282).  On VMFS-6, so are
        those below it (Xen Orchestra, commit 3939c4f021; PegaProx, issue 553).  vSAN has no data
        files (Xen Orchestra, pull request 7539)."""
        found = {self.vmx_name(): (self.vmx, False)} if store is self.store else {}
        for disk in (disk for disk in self.disks if disk.store is store):
            for link in disk.links:
                is_locked = self.is_on and (store.version == 6 or link is disk.links[-1])
                found[link.name + ".vmdk"] = (
                    lambda disk=disk, link=link: disk.descriptor(link, self.place_of(disk)), False)
                if store.type != "vsan":
                    found[disk.file_name(link)] = (
                        lambda disk=disk, link=link: disk.data(link), is_locked)
        return found

    # --- its properties

    def backing_of(self, disk, links):
        return links and typed(
            "VirtualDiskFlatVer2BackingInfo",
            fileName=f"[{disk.store.name}] {self.folder}/{links[-1].name}.vmdk",
            diskMode=disk.mode, uuid=disk.uuid, contentId=links[-1].content_id,
            parent=self.backing_of(disk, links[:-1])) | self.backing

    def nic(self):
        backing = typed("VirtualEthernetCardDistributedVirtualPortBackingInfo",
                        port={"portgroupKey": self.network.id})
        if self.network.kind == "Network":
            backing = typed("VirtualEthernetCardNetworkBackingInfo", deviceName=self.network.name,
                            network=self.network.ref)
        return typed("VirtualVmxnet3", key=4000, backing=backing,
                     connectable={"startConnected": self.connects,
                                  "connected": self.is_plugged and self.is_on},
                     slotInfo=typed("VirtualDevicePciBusSlotInfo", pciSlotNumber=192),
                     macAddress=self.mac)

    def hardware(self):
        disks = [typed("VirtualDisk", key=2000 + unit, backing=self.backing_of(disk, disk.links),
                       controllerKey=1000, unitNumber=unit, capacityInKB=len(disk.seen) >> 10,
                       capacityInBytes=len(disk.seen)) for unit, disk in enumerate(self.disks)]
        controller = typed("ParaVirtualSCSIController", key=1000, busNumber=self.bus,
                           sharedBus="noSharing")
        return {"numCPU": 1, "memoryMB": self.memory,
                "device": [controller, *disks, self.nic(), *self.devices]}

    def snapshot_info(self):
        tree = None
        for one in reversed(self.snapshots):
            tree = {"snapshot": one.ref, "name": one.name, "id": one.id.split("-")[1],
                    "createTime": one.time, "childSnapshotList": tree}
        return tree and {"currentSnapshot": self.snapshots[-1].ref, "rootSnapshotList": tree}

    def properties(self):
        runs_tools = self.is_on and self.has_tools and not self.is_stopping
        addresses = [{"ipAddress": address, "prefixLength": 24} for address in self.addresses]
        return {
            "name": self.listed_name(),
            "parentVApp" if self.parent.kind == "VirtualApp" else "parent": self.parent.ref,
            "datastore": references({self.store, *(disk.store for disk in self.disks)}),
            "network": references([self.network]),
            "recentTask": references(self.tasks[-2:]),
            "config": {"changeVersion": self.version, "uuid": self.uuid,
                       "instanceUuid": self.instance, "template": self.is_template,
                       "guestId": "debian12_64Guest", "annotation": self.notes,
                       "files": {"vmPathName":
                                 f"[{self.store.name}] {self.folder}/{self.vmx_name()}"},
                       "hardware": self.hardware(), "firmware": self.firmware, **self.config},
            "snapshot": self.snapshot_info(),
            "summary": {"storage": {"committed": sum(len(disk.seen) for disk in self.disks)}},
            "guest": {"toolsRunningStatus": f"guestTools{'' if runs_tools else 'Not'}Running",
                      "net": array("GuestNicInfo", [{"macAddress": self.mac,
                                                     "ipConfig": {"ipAddress": addresses}}]
                                   if runs_tools else [])},
            "runtime": {"host": self.server.host.ref, "connectionState": "connected",
                        "consolidationNeeded": bool(self.leftovers),
                        "question": self.question and {"id": "1", "text": self.question},
                        "powerState": "poweredOn" if self.is_on else "poweredOff"},
            **self.values}


class Lease(Managed):
    """It blocks changes of its guest until it is ended, or has had no progress for its timeout."""

    def __init__(self, guest, links):
        super().__init__(guest.server, "HttpNfcLease")
        self.guest, self.links, self.state = guest, links, "initializing"
        guest.lease = self
        self.renew()

    def renew(self):
        self.until = time.time() + self.server.lease_s

    def is_held(self):
        return self.state in ("initializing", "ready") and time.time() < self.until

    def properties(self):
        """The form of the keys is that in Harvester's and Coriolis's importers.  The disks come in
        another order than the guest's, as no source promises one."""
        host, thumbprint = self.server.export_host
        urls = [{"key": f"/{self.guest.id}/ParaVirtualSCSIController{self.guest.bus}:{unit}",
                 "url": f"https://{host}/nfc/{self.id}/disk-{unit}.vmdk",
                 "sslThumbprint": thumbprint, "disk": True}
                for unit in reversed(range(len(self.links)))]
        urls.append({"key": f"/{self.guest.id}/nvram", "url": f"https://{host}/nfc", "disk": False})

        state = self.state if self.is_held() or self.state == "done" else "error"
        if state == "initializing":
            self.state = "ready"
        return {"state": state, "info": {"deviceUrl": urls, "leaseTimeout": self.server.lease_s}
                if state == "ready" else None}
