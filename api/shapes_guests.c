/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shapes of guests and their parts. */
#include "api/shapes.h"

/* clang-format off */
const struct api_shape shape_drill_keys = GROUP(
    OPT("exempt", "it has drill = no", BOOLEAN),
    OPT("ports", "drill.ports", STRING),
    OPT("address", "drill.address", STRING),
    OPT("group", "drill.group", STRING),
    OPT("timeout_ms", "drill.timeout", INTEGER));

static const struct api_shape shape_guest_base = GROUP(
    KEY("name", "its name", STRING),
    KEY("uuid", "its UUID; empty if guest.conf cannot be read", STRING),
    KEY("state", "stopped, starting, running, paused, migrating, crashed, unknown, ...",
        STRING),
    KEY("wanted", "the desired state: running or stopped", STRING),
    KEY("paused_by", "why it is paused", ARRAY(STRING)),
    OPT("why", "the reason for its state", STRING),
    KEY("volume", "mount point of its volume", STRING),
    KEY("held", "the host that was asked holds it", BOOLEAN),
    KEY("memory_bytes", "its memory", INTEGER),
    KEY("cpus", "its virtual CPUs", INTEGER),
    KEY("tags", "its tags, separated by commas", STRING),
    OPT("start_order", "guests with a lower one start first; listed only while it runs", INTEGER),
    OPT("awaits_turn", "host undrain waits for a guest with a lower start.order", BOOLEAN),
    OPT("shutdown_timeout_ms", "how long it may take to shut down", INTEGER),
    OPT("owner", "the group that owns it", STRING),
    OPT("description", "its description", STRING),
    OPT("os", "its key os, which selects its hardware", STRING),
    OPT("nic_words", "for searching: its MAC addresses and networks, with blanks between", STRING),
    OPT("template", "it is a template", BOOLEAN),
    OPT("copy_of", "it is a test copy of the guest with this UUID", STRING),
    OPT("gives_way", "that copy is deleted when its drill ends", BOOLEAN),
    OPT("drill", "its keys for drills, if it sets any", &shape_drill_keys),
    OPT("suspended", "it is stopped, and its memory is on the volume", BOOLEAN),
    OPT("restoring", "its live restore is not complete", BOOLEAN),
    OPT("in_doubt", "its data may be wrong, so it starts only by hand", BOOLEAN),
    OPT("data_changed", "it has silent data corruption", BOOLEAN),
    OPT("errors", "what is wrong with its guest.conf", STRING),
    OPT("record", "its run record", OBJECT(
        OPT("phase", "phase of the record's lock", STRING),
        OPT("owner", "the host that holds it", STRING),
        OPT("ours", "that is the host that was asked", BOOLEAN),
        OPT("error", "why the record cannot be read", STRING))),
    OPT("stale_why", "why it is stale", STRING),
    OPT("role", "the caller's role on it; not for root", &shape_role));

static const struct api_shape shape_guest_place = GROUP(
    KEY("host", "the host that runs it", NULLABLE(STRING)),
    KEY("volume_label", "label of its volume", STRING),
    KEY("volume_uuid", "UUID of its volume", STRING),
    KEY("stale", "this is only the last known state", BOOLEAN));

const struct api_shape shape_guest = TYPE("Guest", "a guest in a list",
    INCLUDE(shape_guest_base),
    INCLUDE(shape_guest_place),
    INCLUDE(shape_paged));

const struct api_shape shape_disk = TYPE("Disk", "a virtual disk",
    KEY("number", "N of disk.N", INTEGER),
    KEY("file", "its file", STRING),
    KEY("bus", "its controller", STRING),
    KEY("readonly", "the guest cannot write to it", BOOLEAN),
    OPT("backend", "how QEMU reaches it", STRING),
    OPT("backend_reason", "why that backend is used", STRING),
    OPT("volume", "its volume, if that is not the guest's", STRING),
    OPT("lun", "the raw LUN that it is", STRING),
    OPT("size_bytes", "its size", INTEGER),
    OPT("used_bytes", "the space that it uses", INTEGER),
    OPT("restoring", "a live restore is still filling it", BOOLEAN),
    OPT("missing", "its file does not exist", BOOLEAN));

const struct api_shape shape_nic = TYPE("Nic", "a network adapter",
    KEY("number", "N of nic.N", INTEGER),
    KEY("network", "its network", STRING),
    KEY("mac", "its MAC address", STRING),
    OPT("interface", "its tap device on the host", STRING));

const struct api_shape shape_console_paths = TYPE("ConsolePaths",
    "the consoles of a guest, on its host",
    KEY("log", "path of the serial log", STRING),
    OPT("serial", "path of the serial port's socket", STRING),
    OPT("vnc", "path of the screen's socket", STRING));

const struct api_shape shape_guest_details = TYPE("GuestDetails",
    "a guest; one whose host does not respond has only the keys of a list",
    INCLUDE(shape_guest_base),
    INCLUDE_OPTIONAL(shape_guest_place),
    OPT("zone", "its zone", STRING),
    OPT("directory", "path of its folder", STRING),
    OPT("disks", "its disks", ARRAY(&shape_disk)),
    OPT("nics", "its network adapters", ARRAY(&shape_nic)),
    OPT("pending", "changes that take effect at its next start", ARRAY(OBJECT(
        KEY("key", "a key of guest.conf", STRING),
        KEY("current", "the value that it runs with", NULLABLE(STRING)),
        KEY("next", "the stored value", NULLABLE(STRING))))),
    OPT("failover", "what happens when its host fails", OBJECT(
        KEY("restart", "it is restarted", BOOLEAN),
        KEY("priority", "its priority", INTEGER),
        KEY("limit", "host failures in a row after which it stays down", INTEGER),
        KEY("hosts", "the only hosts on which it may be restarted; empty: any", STRING))),
    OPT("together", "guests to keep on the same host", STRING),
    OPT("apart", "guests to keep on other hosts", STRING),
    OPT("firmware", "bios or uefi", STRING),
    OPT("boot_order", "disk, cdrom and network, in the order in which they are tried", STRING),
    OPT("migrate", "it may be migrated", BOOLEAN),
    OPT("start", "auto or manual", STRING),
    OPT("console", "its consoles", &shape_console_paths),
    OPT("unsupported", "keys of guest.conf that are used at your own risk", MAP(STRING)),
    OPT("process", "its QEMU", OBJECT(
        KEY("pid", "process id", INTEGER),
        KEY("machine", "machine type", STRING),
        KEY("accel", "accelerator", STRING),
        KEY("cpu_model", "CPU model", STRING),
        KEY("qmp", "its monitor is connected", BOOLEAN),
        KEY("crashes", "recent crashes", INTEGER))),
    OPT("addresses", "its IP addresses, from the guest agent", ARRAY(STRING)),
    OPT("agent", "its guest agent", OBJECT(
        KEY("state", "whether the agent answers", STRING),
        KEY("interfaces", "the interfaces that it reports", ARRAY(OBJECT(
            KEY("name", "name in the guest", STRING),
            OPT("mac", "MAC address", STRING),
            KEY("addresses", "IP addresses", ARRAY(STRING))))))),
    OPT("stored", "after a change of several keys: those keys", ARRAY(STRING)),
    OPT("task", "id of the task that has created it", STRING),
    INCLUDE(shape_warned));

const struct api_shape shape_guest_state = TYPE("GuestState",
    "a guest after a change of its power state",
    KEY("guest", "name of the guest", STRING),
    KEY("state", "its state now", STRING),
    OPT("resumed", "it continues from its saved memory", BOOLEAN),
    OPT("warning", "what may keep it from failing over, or that it has lost its memory or power",
        STRING),
    INCLUDE(shape_tasked));

static const struct api_shape shape_change = GROUP(
    KEY("guest", "name of the guest", STRING),
    KEY("summary", "what was done", STRING),
    OPT("applied", "live, pending (at the next start) or saved (the guest is stopped)", STRING),
    OPT("reason", "why it is pending", STRING),
    OPT("warning", "a warning", STRING),
    OPT("device", "the device, such as disk.1", STRING),
    INCLUDE(shape_warned));

const struct api_shape shape_device_change = TYPE("DeviceChange", "a change of a guest's hardware",
    INCLUDE(shape_change),
    KEY("host", "the host that did the work", STRING),
    OPT("path", "file of the disk or CD", STRING),
    OPT("size_bytes", "size of the disk", INTEGER),
    OPT("disk_volume", "that of a disk that has grown, if it is not the guest's", STRING),
    OPT("deleted", "the disk's file was deleted", BOOLEAN),
    OPT("mac", "MAC address of the adapter", STRING),
    OPT("memory_bytes", "the new memory size", INTEGER),
    OPT("cpus", "the new number of CPUs", INTEGER));

const struct api_shape shape_storage_move = TYPE("StorageMove", "a move to another volume",
    INCLUDE(shape_change),
    KEY("to", "the destination volume", STRING),
    KEY("bytes", "the amount of data", INTEGER),
    OPT("downtime_ms", "how long the guest was paused", INTEGER),
    OPT("kept", "the original files were kept", BOOLEAN),
    INCLUDE(shape_tasked));

const struct api_shape shape_snapshot = TYPE("Snapshot", "a snapshot",
    KEY("snapshot", "its name", STRING),
    KEY("created_ns", "when it was taken", INTEGER),
    KEY("files", "its files", ARRAY(OBJECT(
        KEY("file", "name of the file", STRING),
        KEY("size_bytes", "its size", INTEGER),
        KEY("clones", "clones that share its data", INTEGER),
        OPT("volume", "its volume, if that is not the guest's", STRING),
        OPT("aside", "its present name, if only snapshots still have it", STRING),
        OPT("held_bytes", "data that no newer snapshot has, nor the file now", INTEGER),
        OPT("exclusive_bytes", "of that, what no older snapshot has either", INTEGER),
        OPT("estimated", "these two were computed from a sample", BOOLEAN)))),
    OPT("missing", "its files that are lost, or on a volume that is not mounted", ARRAY(STRING)),
    OPT("description", "what it is for", STRING),
    OPT("kind", "who has made it: user, job, backup (or replication) or suspend", STRING),
    OPT("job", "the job whose retention deletes it", STRING),
    OPT("parent", "the snapshot from which it descends", NULLABLE(STRING)),
    OPT("current", "the guest's present state descends from it", BOOLEAN),
    OPT("memory", "it includes the guest's memory", BOOLEAN),
    OPT("memory_bytes", "size of that memory", INTEGER),
    OPT("used_bytes", "its memory, and held_bytes of its files", INTEGER),
    OPT("freed_bytes", "its memory, and exclusive_bytes of its files", INTEGER),
    OPT("delete_warning", "what else is lost if it is deleted", STRING),
    INCLUDE(shape_paged));

const struct api_shape shape_disk_place = TYPE("DiskPlace", "where a disk is stored",
    KEY("device", "disk.N", STRING),
    OPT("file", "its file", STRING),
    OPT("lun", "its raw LUN", STRING),
    OPT("volume", "its volume, if that is not the guest's", STRING));

static const struct api_shape shape_snapshot_of = GROUP(
    OPT("guest", "name of the guest", STRING),
    OPT("path", "the file, if the command was given one", STRING),
    OPT("host", "the host that did the work", STRING),
    OPT("volume", "label of the volume", STRING),
    OPT("snapshot", "name of the snapshot", STRING),
    OPT("dry_run", "nothing was changed", BOOLEAN));

const struct api_shape shape_snapshot_change = TYPE("SnapshotChange",
    "what was done with a snapshot",
    INCLUDE(shape_snapshot_of),
    OPT("files", "the files concerned; VOLUME/FILE on other volumes", ARRAY(STRING)),
    OPT("held_ns", "how long writes were held", INTEGER),
    OPT("clone", "name of the clone", STRING),
    OPT("description", "the snapshot's description", STRING),
    OPT("memory", "the guest's memory is saved or restored, too", BOOLEAN),
    OPT("warning", "a warning", STRING),
    OPT("definition", "the snapshot includes guest.conf", BOOLEAN),
    OPT("quiesced", "the guest's file systems were frozen", BOOLEAN),
    OPT("consistency", "how consistent the snapshot is", STRING),
    OPT("frozen_ms", "how long they were frozen", INTEGER),
    OPT("quiesce_error", "why they were not frozen", STRING),
    OPT("changes", "keys of guest.conf that change", ARRAY(OBJECT(
        KEY("key", "the key", STRING),
        KEY("from", "its old value", NULLABLE(STRING)),
        KEY("to", "its new value", NULLABLE(STRING))))),
    OPT("detached", "disks that are detached", ARRAY(&shape_disk_place)),
    OPT("unchanged", "disks that the snapshot does not cover", ARRAY(&shape_disk_place)),
    OPT("began_ns", "when the volume began the work, on its monotonic clock", INTEGER),
    OPT("now_ns", "when it finished, on that clock", INTEGER));

const struct api_shape shape_snapshot_diff = TYPE("SnapshotDiff",
    "the ranges that differ from a snapshot",
    INCLUDE(shape_snapshot_of),
    OPT("files", "for each file", ARRAY(OBJECT(
        KEY("file", "name of the file", STRING),
        KEY("ranges", "pairs of offset and length, in bytes", ARRAY(ARRAY(INTEGER))),
        OPT("next", "the offset to continue at", NULLABLE(INTEGER))))));

const struct api_shape shape_bin_entry = TYPE("BinEntry", "a deleted guest in the recycle bin",
    KEY("id", "its id in the bin", STRING),
    KEY("guest", "its name", NULLABLE(STRING)),
    KEY("uuid", "its UUID", NULLABLE(STRING)),
    KEY("volume", "label of the volume", STRING),
    KEY("deleted_ns", "when it was deleted", NULLABLE(INTEGER)),
    KEY("expires_ns", "when it will be purged", NULLABLE(INTEGER)),
    KEY("used_bytes", "the space that it uses", INTEGER),
    KEY("held", "it is kept until its replacement is complete", BOOLEAN),
    KEY("whole", "it can be undeleted", BOOLEAN),
    KEY("problem", "what is wrong with it", NULLABLE(STRING)),
    INCLUDE(shape_paged));

const struct api_shape shape_bin_retention = TYPE("BinRetention",
    "how long a volume keeps deleted guests",
    KEY("volume", "label of the volume", STRING),
    KEY("retention_s", "the time; null if it cannot be read", NULLABLE(INTEGER)));

static const struct api_shape shape_load = GROUP(
    KEY("host", "name of the host", STRING),
    KEY("cpus", "number of CPUs", INTEGER),
    KEY("cpu_percent", "CPU use", NULLABLE(NUMBER)),
    KEY("memory_bytes", "size of the memory", INTEGER),
    KEY("resident_bytes", "host memory in use", NULLABLE(INTEGER)),
    OPT("disk_read_bytes_per_s", "disk read rate", NULLABLE(INTEGER)),
    OPT("disk_write_bytes_per_s", "disk write rate", NULLABLE(INTEGER)),
    OPT("disk_reads_per_s", "read requests per second", NULLABLE(INTEGER)),
    OPT("disk_wait_us_per_s", "the sum of the times of these reads and writes", NULLABLE(INTEGER)),
    OPT("disk_writes_per_s", "write requests per second", NULLABLE(INTEGER)),
    OPT("disk_queue_us_per_s", "the part of disk_wait_us_per_s that is not the array's", INTEGER),
    OPT("cpu_wait_percent", "share of the time in which it waited for a host CPU", INTEGER),
    OPT("cpu_throttled_percent", "the same for being held back by cpu.limit", INTEGER),
    OPT("memory_wait_percent", "the same for waiting for the host's memory", INTEGER),
    OPT("net_rx_bytes_per_s", "network receive rate", NULLABLE(INTEGER)),
    OPT("net_tx_bytes_per_s", "network transmit rate", NULLABLE(INTEGER)),
    OPT("time_ms", "in the history: when it was measured", INTEGER));

const struct api_shape shape_usage = TYPE("Usage", "the load of a guest",
    KEY("guest", "name of the guest", STRING),
    KEY("uuid", "its UUID", STRING),
    KEY("state", "its state", STRING),
    OPT("volume", "in the history: UUID of its volume", STRING),
    INCLUDE(shape_load),
    OPT("disk_limit_percent", "the highest use of an iops or bandwidth limit", INTEGER),
    OPT("causes", "what slows it down, the most likely first; absent: nothing",
        ARRAY(ENUM("cpu-limit", "disk-limit", "memory", "cpu-wait", "array", "disk-queue", "disk",
                   "cpu-busy"))),
    INCLUDE(shape_paged));

const struct api_shape shape_host_usage = TYPE("HostUsage", "the load of a host",
    KEY("guests", "guests that run on it", INTEGER),
    INCLUDE(shape_load));

const struct api_shape shape_picture = GROUP(
    INCLUDE(shape_of_guest),
    KEY("width", "in pixels", INTEGER),
    KEY("height", "in pixels", INTEGER),
    KEY("size_bytes", "size of the PNG file", INTEGER));

const struct api_shape shape_deployment = TYPE("Deployment", "guests created from a template",
    KEY("template", "name of the template", STRING),
    KEY("volume", "label of their volume", STRING),
    KEY("linked", "they are linked clones", BOOLEAN),
    KEY("copied_bytes", "data that had to be copied", INTEGER),
    KEY("guests", "the new guests", ARRAY(OBJECT(
        KEY("name", "its name", STRING),
        OPT("uuid", "its UUID", STRING),
        OPT("address", "its static address", STRING)))),
    OPT("not_inherited", "the template's tags and owner, which they did not get", MAP(STRING)),
    INCLUDE(shape_warned),
    OPT("dry_run", "nothing was changed", BOOLEAN),
    INCLUDE(shape_tasked));

const struct api_shape shape_image = TYPE("Image", "a CD image in the ISO library",
    KEY("name", "its name", STRING),
    KEY("volume", "label of its volume", STRING),
    KEY("path", "its path", STRING),
    KEY("size_bytes", "its size", INTEGER),
    KEY("sha256", "its recorded checksum", NULLABLE(STRING)),
    OPT("needed_by", "guests in the recycle bin or at another site that have it inserted",
        ARRAY(STRING)),
    OPT("used_by", "guests that have it inserted", ARRAY(STRING)),
    INCLUDE(shape_paged));

const struct api_shape shape_source_machine = TYPE("SourceMachine",
    "a guest as another product describes it",
    KEY("name", "its name", STRING),
    OPT("uuid", "its UUID", STRING),
    OPT("description", "its description", STRING),
    OPT("path", "its file in the datastore, or its place in vSphere's inventory", STRING),
    OPT("id", "vSphere: its object ID", STRING),
    OPT("import_as", "vSphere: the name that it gets here", STRING),
    OPT("running", "vSphere: it is not powered off", BOOLEAN),
    OPT("template", "vSphere: it is a template", BOOLEAN),
    OPT("tags", "vSphere: the tags that it gets, separated by commas", STRING),
    OPT("start_order", "vSphere: its place in its host's automatic startup", INTEGER),
    OPT("os", "its operating system", STRING),
    OPT("machine", "its chipset", STRING),
    OPT("rtc", "time base of its clock", STRING),
    OPT("rtc_offset", "how far that clock is ahead of UTC, such as +09:00", STRING),
    KEY("vcpus", "its virtual CPUs", INTEGER),
    OPT("sockets", "its CPU sockets", INTEGER),
    KEY("memory_mib", "its memory", INTEGER),
    KEY("firmware", "its firmware", STRING),
    KEY("secure_boot", "it uses Secure Boot", BOOLEAN),
    KEY("tpm", "it has a TPM", BOOLEAN),
    OPT("agent", "it has a guest agent channel", BOOLEAN),
    OPT("bare", "the source is only a disk image", BOOLEAN),
    OPT("in_use", "it seems to be running", BOOLEAN),
    OPT("unclean", "it is running, or was not shut down", BOOLEAN),
    OPT("smbios_uuid", "the system UUID that it sees", STRING),
    OPT("smbios_serial", "the system serial number that it sees", STRING),
    OPT("genid", "its VM generation ID", STRING),
    OPT("disk_uuids", "it sees the UUIDs of its VMDKs as serial numbers", BOOLEAN),
    KEY("disks", "its disks", ARRAY(OBJECT(
        OPT("file", "its file", STRING),
        OPT("bus", "its controller", STRING),
        OPT("address", "its place on the controller", STRING),
        OPT("format", "format of the file", STRING),
        OPT("serial", "its serial number", STRING),
        OPT("wwn", "its World Wide Name", STRING),
        OPT("independent", "VMware's snapshots do not include it", BOOLEAN),
        OPT("capacity_bytes", "its size", INTEGER),
        OPT("chunked_bytes", "size of the file, if that is split", INTEGER),
        OPT("readonly", "it is read-only", BOOLEAN)))),
    KEY("cdroms", "its CDs", ARRAY(OBJECT(
        OPT("file", "its file", STRING),
        OPT("chunked_bytes", "its size, if the file is split", INTEGER)))),
    KEY("nics", "its network adapters", ARRAY(OBJECT(
        OPT("network", "its network", STRING),
        KEY("mac", "its MAC address", NULLABLE(STRING)),
        OPT("model", "its model", STRING),
        OPT("slot", "the number in its Linux name, such as 192 for ens192", INTEGER),
        OPT("addresses", "vSphere: its IP addresses", ARRAY(STRING)),
        OPT("connected", "its link is up", BOOLEAN)))),
    KEY("notes", "what an import changes or leaves out", ARRAY(STRING)),
    KEY("problems", "what prevents an import", ARRAY(STRING)));

const struct api_shape shape_imported = TYPE("Imported", "the outcome of an import",
    KEY("format", "format of the source", STRING),
    KEY("dry_run", "nothing was changed", BOOLEAN),
    OPT("volume", "with no_wait: the destination volume", STRING),
    OPT("warm", "it was a warm pass: the guests do not exist yet", BOOLEAN),
    OPT("reverted", "vSphere: the imports of these guests were undone", BOOLEAN),
    OPT("abandoned", "name of the warm copy that was removed", STRING),
    KEY("guests", "the imported guests", ARRAY(OBJECT(
        KEY("name", "its name", STRING),
        KEY("uuid", "its UUID", STRING),
        KEY("disks", "its disks and CDs", ARRAY(OBJECT(
            KEY("file", "the new file", STRING),
            KEY("source", "the file that it came from", STRING),
            OPT("path", "vSphere: how its data comes", ENUM("lun", "https", "export")),
            OPT("images_kept", "images of its snapshot chain from earlier warm passes", INTEGER),
            OPT("images_copied", "images that this pass or cutover has added", INTEGER),
            OPT("delta_bytes", "data of the ESXi snapshots among those", INTEGER),
            KEY("bytes", "its size", INTEGER)))),
        KEY("notes", "what was changed or left out", ARRAY(STRING)),
        OPT("verified", "with verify or a warm cutover: its disks equal the source's", BOOLEAN),
        OPT("virtio", "with virtio: it was converted", BOOLEAN),
        OPT("expected_downtime_ms", "vSphere: for the last copy of a cutover", INTEGER),
        OPT("cold", "vSphere, in a dry run: all of it is copied while it is off", BOOLEAN),
        OPT("started", "after a cutover: its QEMU runs", BOOLEAN),
        OPT("answered", "vSphere: its agent or its old IPv4 address has answered too", BOOLEAN),
        OPT("runs", "vSphere: where it runs, if that is known",
            ENUM("here", "vmware", "both", "nowhere")),
        OPT("conf", "in a dry run: its guest.conf", MAP(STRING))))),
    KEY("failed", "guests that were not imported", ARRAY(OBJECT(
        KEY("name", "its name", STRING),
        OPT("runs", "vSphere: where it runs, if that is known",
            ENUM("here", "vmware", "both", "nowhere")),
        KEY("message", "the reason", STRING)))),
    INCLUDE(shape_tasked),
    INCLUDE(shape_warned));

const struct api_shape shape_guest_check = TYPE("GuestCheck", "whether a guest can start",
    KEY("good", "it can", BOOLEAN),
    KEY("errors", "what prevents it", ARRAY(STRING)),
    OPT("hosts", "for each host, why it cannot run there", MAP(ARRAY(&shape_reason))),
    KEY("host", "the host that checked it", STRING));
/* clang-format on */
