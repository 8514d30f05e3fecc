/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verb table: from a new LUN to a retired volume, and the files on a volume. */
#include "api/verbs.h"

/* clang-format off */
#define LOGIN_OPTIONS \
    OPTION("initiator", "NAME", "iSCSI initiator name; %h stands for each host's name"), \
    CLIENT_OPTION("secret_file", "FILE", "CHAP: a file of mode 0600 with user:password"), \
    { "chap", API_TEXT, API_PRIVATE, NULL, "CHAP: the text of such a file" }

#define MOUNT_OPTIONS \
    OPTION("host", "HOST", "the host on which SOURCE names the LUN; default: this one"), \
    OPTION("id", "ID", "refuse a LUN with another identity than this, from botella lun ls"), \
    OPTION("watchdog", "DEVICE", "for a LUN that cannot fence; or off (default: any)"), \
    OPTION("trust_fua", "yes|no", "send no flush after a FUA write; default: no"), \
    LOGIN_OPTIONS, \
    DRY_RUN_SWITCH, \
    NO_WAIT_SWITCH

static const struct api_shape shape_lun = TYPE("Lun", "a LUN as one host sees it",
    KEY("source", "its device, or its iSCSI address with all paths that were found", STRING),
    KEY("id", "its identity, in hexadecimal", STRING),
    KEY("vendor", "of the array", STRING),
    KEY("product", "its model", STRING),
    KEY("size_bytes", "its size", INTEGER),
    KEY("paths", "from this host", INTEGER),
    KEY("content", "by its signatures and a sample of its data",
        ENUM("empty", "botella", "vmfs", "data", "in-use", "unknown")),
    KEY("detail", "the evidence; may be empty", STRING),
    OPT("volume", "the Botella volume on it", OBJECT(
        KEY("label", "its label", STRING),
        KEY("uuid", "its UUID", STRING),
        KEY("zone", "its zone", STRING))),
    INCLUDE(shape_paged));

static const struct api_shape shape_added = TYPE("AddedVolume", "a volume of a zone's hosts",
    KEY("volume", "its label", STRING),
    OPT("uuid", "its UUID, once it exists", STRING),
    KEY("zone", "its zone", STRING),
    KEY("lun", "its LUN, as it was found", &shape_lun),
    KEY("hosts", "the hosts of the zone", ARRAY(OBJECT(
        KEY("host", "its name", STRING),
        KEY("state", "ready: in a dry run; down and failed: it mounts the volume when it can",
            ENUM("mounted", "ready", "down", "failed")),
        OPT("source", "the LUN on that host", STRING),
        OPT("error", "why the mount has failed", STRING)))),
    OPT("pending_on", "the hosts that use its new options from their next mount", ARRAY(STRING)),
    OPT("lockop", "how a new volume locks", STRING),
    OPT("fence", "how it fences", STRING),
    OPT("probe", "the findings of the probe, one a line; a file is not probed", STRING),
    KEY("dry_run", "nothing was changed", BOOLEAN),
    INCLUDE(shape_tasked));

const struct api_verb api_volumes_verbs[] = {
    {
        .noun = "lun",
        .name = "ls",
        .call = "lun.list",
        .summary = "list the LUNs that a host can reach, and what is on them",
        .help = "Without an argument: its SCSI, multipath and NVMe disks, and the places in\n"
                "\"scan\" of its botella.conf.  Writes nothing.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_HOST,
        .params = {
            { "places", API_LIST, API_ARG, "PORTAL|DEVICE|FILE", "look only there" },
            OPTION("host", "HOST", "the host that looks; default: this one"),
            LOGIN_OPTIONS,
            PAGE_OPTIONS,
        },
        .result = OBJECT(
            KEY("host", "the host that has looked", STRING),
            KEY("initiator", "its iSCSI initiator name", STRING),
            KEY("luns", "what it has found", ARRAY(&shape_lun)),
            KEY("warnings", "what it could not look at", ARRAY(STRING))),
        .list = LIST("luns", { "source" }),
    },
    {
        .noun = "volume",
        .name = "create",
        .call = "volume.create",
        .summary = "probe and format an empty LUN, and mount it on all hosts of a zone",
        .help = "Refuses a LUN that has a signature or anything but zeros, that a host or a guest\n"
                "uses, or that a reachable host of the zone does not see.  Hosts mount the volume\n"
                "on /vmfs/LABEL, also after a reboot and when they join the zone later.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ARG("label", "LABEL", "name of the new volume"),
            ARG("source", "SOURCE", "a device, or iscsi://PORTAL,PORTAL/IQN/LUN"),
            OPTION("zone", "ZONE", "its zone; default: the only one"),
            OPTION("profile", "PROFILE", "safe (default) or fast; see mkfs.botella(8)"),
            SWITCH("quick", "look for data only in samples, instead of reading the whole LUN"),
            SWITCH("no_probe", "trust what the LUN reports; for a block device with one path"),
            SWITCH("no_xcopy", "do not test the array's EXTENDED COPY"),
            MOUNT_OPTIONS,
        },
        .result = &shape_added,
    },
    {
        .noun = "volume",
        .name = "mount",
        .call = "volume.mount",
        .summary = "mount an existing volume on all hosts of its zone, persistently",
        .help = "With a label, it mounts the volume again where it was unmounted.  Hosts that\n"
                "have it mounted take new portals or a new CHAP secret while their guests run.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ARG("source", "SOURCE|LABEL", "its LUN, or its label if the cluster has recorded that"),
            SWITCH("reset", "forget the recorded options that are not given"),
            MOUNT_OPTIONS,
        },
        .result = &shape_added,
    },
    {
        .noun = "volume",
        .name = "retire",
        .call = "volume.retire",
        .summary = "unmount a volume that nothing needs on all hosts, and forget it",
        .help = "Erases nothing; botella volume mount brings it back.",
        .confirm = "Unmount this volume on all hosts?",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ARG("name", "VOLUME", "label or UUID"),
            SWITCH("keep_files", "even if it holds files that no guest uses, such as ISO images"),
            DRY_RUN_SWITCH,
            YES_SWITCH,
            NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            KEY("volume", "its label", STRING),
            KEY("uuid", "its UUID", STRING),
            KEY("hosts", "where it was mounted", ARRAY(STRING)),
            KEY("files", "the names at its top that stay on the LUN", ARRAY(STRING)),
            KEY("fstab", "hosts on which its line in /etc/fstab was disabled", ARRAY(STRING)),
            KEY("dry_run", "nothing was changed", BOOLEAN),
            INCLUDE(shape_tasked)),
    },
    {
        .noun = "volume",
        .name = "files",
        .call = "volume.files",
        .summary = "list a folder of a volume",
        .help = "Symbolic links are shown, but not followed.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .params = {
            ARG("volume", "VOLUME", "label, UUID or mount point"),
            OPTIONAL_ARG("path", "PATH", "the folder, from the top of the volume"),
            OPTION("from", "NAME", "begin at this name; an answer has up to 1000"),
        },
        .result = OBJECT(
            KEY("volume", "its label", STRING),
            KEY("mount_point", "on the host that has answered", STRING),
            KEY("path", "the folder; empty for the top", STRING),
            KEY("entries", "in the byte order of their names", ARRAY(OBJECT(
                KEY("name", "its name", STRING),
                KEY("type", "what it is", ENUM("file", "directory", "link", "other", "unreadable")),
                OPT("modified_ms", "time of its last change", INTEGER),
                OPT("size_bytes", "size of a file", INTEGER),
                OPT("used_bytes", "the space that it takes", INTEGER),
                OPT("target", "of a link, up to 255 bytes", STRING),
                OPT("guest", "a folder that has a guest.conf", BOOLEAN)))),
            KEY("total", "number of names in the folder", INTEGER),
            OPT("next", "pass this as from to get the rest", STRING)),
    },
    {
        .name = "register",
        .call = "guest.register",
        .summary = "make a guest of a folder on a volume that has a guest.conf",
        .help = "The folder is renamed to vms/NAME; nothing is copied, and the guest is not\n"
                "started.  It also repairs a folder that was copied into vms/.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES,
        .params = {
            ARG("volume", "VOLUME", "label, UUID or mount point"),
            ARG("path", "PATH", "the folder, from the top of the volume"),
            OPTION("name", "NAME", "name of the guest (default: that in its guest.conf)"),
            SWITCH("new_identity", "it is a copy: give it a new UUID and new MAC addresses"),
            DRY_RUN_SWITCH,
        },
        .result = OBJECT(
            KEY("guest", "its name", STRING),
            OPT("uuid", "its UUID; in a dry run only if it keeps it", STRING),
            KEY("volume", "label of its volume", STRING),
            KEY("dry_run", "nothing was changed", BOOLEAN)),
    },
    { 0 },
};
/* clang-format on */
