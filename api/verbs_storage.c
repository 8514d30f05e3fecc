/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verb table: volumes, locks and fencing. */
#include "api/verbs.h"

#define ISCSI_OPTIONS                                                                              \
    CLIENT_OPTION("initiator", "NAME", "iSCSI initiator name, if the array requires a known one"), \
        CLIENT_OPTION("secret_file", "FILE", "CHAP: a file of mode 0600 with user:password")

/* clang-format off */
#define PLAN_PARAM { "plan", API_LIST, 0, NULL, "from a dry run: act on nothing else" }

const struct api_verb api_storage_verbs[] = {
    {
        .noun = "host",
        .name = "fence",
        .call = "host.fence",
        .summary = "fence a host from the volumes that are mounted here",
        .help = "Its journals are replayed, its locks are freed and its guests start\n"
                "elsewhere.  A host with an active heartbeat is refused unless --force is\n"
                "given.  It rejoins by unmounting and mounting again.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_HOST,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_NO_DAEMON,
        .params = {
            HOST_ARG,
            SWITCH("force", "even if it is alive (needs persistent reservations)"),
            YES_SWITCH,
            DRY_RUN_SWITCH,
            PLAN_PARAM,
        },
    },
    {
        .noun = "volume",
        .name = "ls",
        .call = "volume.list",
        .summary = "list the volumes mounted on this host",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_LOCAL,
        .flags = API_NO_DAEMON | API_FILTERS,
    },
    {
        .noun = "volume",
        .name = "show",
        .call = "volume.show",
        .summary = "show a volume and the hosts that have mounted it",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_NO_DAEMON,
        .params = { ARG("volume", "VOLUME", "label, UUID or mount point") },
    },
    {
        .noun = "volume",
        .name = "df",
        .call = "volume.df",
        .summary = "show used, provisioned and snapshot space",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_NO_DAEMON,
        .params = { OPTIONAL_ARG("volume", "VOLUME", "label, UUID or mount point (default: all)") },
    },
    {
        .noun = "volume",
        .name = "scrub",
        .call = "volume.scrub",
        .summary = "check the metadata on the LUN while guests run",
        .help = "Changes nothing.  The exit code is 1 if anything is damaged, and 4 if some\n"
                "blocks could not be verified.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_TASK | API_NO_DAEMON,
        .params = {
            OPTIONAL_ARG("volume", "VOLUME", "label, UUID or mount point (default: all)"),
            { "rate", API_INT, API_OPTION, "MIB", "read limit in MiB per second (default: 32)",
              .min = 1, .max = 100000 },
            NO_WAIT_SWITCH,
        },
    },
    {
        .noun = "volume",
        .name = "grow",
        .call = "volume.grow",
        .summary = "grow a volume to the size of its LUN, also while it is mounted",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES | API_NO_DAEMON,
        .params = {
            ARG("volume", "VOLUME|SOURCE", "a mounted volume, or a LUN"),
            DRY_RUN_SWITCH,
            ISCSI_OPTIONS,
        },
    },
    {
        .noun = "volume",
        .name = "restart",
        .call = "volume.restart",
        .summary = "restart mount.botella while guests run",
        .help = "For upgrades.  Disk I/O pauses for about a second.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_LOCAL, /* each host has a mount.botella of its own */
        .flags = API_MUTATES | API_NO_DAEMON,
        .params = { ARG("volume", "VOLUME", "label, UUID or mount point") },
    },
    {
        .noun = "volume",
        .name = "forget",
        .call = "volume.forget",
        .summary = "retire a volume that is gone for good",
        .help = "Backups of many guests fail while a known volume is mounted nowhere.  Nothing\n"
                "on the volume changes, and mounting it again undoes this.",
        .confirm = "Stop expecting backups of the guests on this volume?",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES,
        .params = { ARG("name", "VOLUME", "label or UUID"), YES_SWITCH },
    },
    {
        .noun = "volume",
        .name = "reservations",
        .call = "volume.reservations",
        .summary = "show the registrations and the reservation at the array",
        .help = "On a mounted volume, --clear removes the keys that belong to no host; on an\n"
                "unused LUN, all keys.  The key of a live host is never removed.",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_NO_DAEMON,
        .params = {
            ARG("volume", "VOLUME|SOURCE", "a mounted volume, or a LUN"),
            CLIENT_SWITCH("clear", "remove stale registrations"),
            YES_SWITCH,
            CLIENT_SWITCH("dry_run", "only show what would be done"),
            ISCSI_OPTIONS,
        },
    },
    {
        .call = "volume.clear_reservations",
        .summary = "remove the registrations that belong to no host of a mounted volume",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES | API_NO_DAEMON,
        .params = {
            ARG("volume", "VOLUME", "label, UUID or mount point"),
            DRY_RUN_SWITCH,
            PLAN_PARAM,
        },
    },
    {
        .noun = "volume",
        .name = "scan",
        .summary = "find volumes on block devices and iSCSI portals",
        .help = "A DEVICE or FILE is given with a slash in its name.  Writes nothing.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_OFFLINE,
        .params = {
            { "places", API_LIST, API_ARG, "PORTAL|DEVICE|FILE", "where to look" },
            ISCSI_OPTIONS,
        },
    },
    {
        .noun = "volume",
        .name = "probe",
        .summary = "test what a LUN supports for locking and fencing",
        .help = "SOURCE: iscsi://PORTAL/IQN/LUN, a block device or a file.  Three simulated\n"
                "hosts compete in the 1 MiB at offset 5 MiB, which is overwritten; a Botella\n"
                "volume keeps that area free.  Takes 5 to 20 seconds, during which the LUN\n"
                "must not be in use.  The exit code is 1 if the LUN is unsuitable.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_OFFLINE,
        .flags = API_MUTATES,
        .params = {
            ARG("source", "SOURCE", "iSCSI URL, block device or file"),
            SWITCH("force", "even if the LUN is not empty"),
            ISCSI_OPTIONS,
        },
    },
    {
        .noun = "volume",
        .name = "resign",
        .summary = "resignature a copy of a LUN, or let it replace the original",
        .help = "mount refuses an array snapshot, a clone or a restored backup until then.\n"
                "It gets a new UUID and label, so both can be mounted.  Its guests get new\n"
                "UUIDs and MAC addresses, and do not start automatically.  On a volume that\n"
                "is not a copy, --label only changes the label.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_OFFLINE,
        .flags = API_MUTATES,
        .params = {
            ARG("source", "SOURCE", "iSCSI URL, block device or file"),
            OPTION("label", "NAME", "its label (default: the old one plus the start of the UUID)"),
            SWITCH("replace", "the original is gone for good: keep UUID, label and guests"),
            SWITCH("force", "even if it is not a copy, or cannot be told from one"),
            YES_SWITCH,
            DRY_RUN_SWITCH,
            ISCSI_OPTIONS,
        },
    },
    {
        .noun = "volume",
        .name = "id",
        .summary = "show the label and UUID of the volume on a LUN",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_OFFLINE,
        .params = {
            ARG("source", "SOURCE", "iSCSI URL, block device or file"),
            SWITCH("udev", "as udev properties; fails for a copy made by the array"),
            ISCSI_OPTIONS,
        },
    },
    {
        .noun = "volume",
        .name = "debug",
        .summary = "show an on-disk structure of a volume",
        .help = "Changes nothing and needs no mount.  Changes that are still in a journal or\n"
                "in memory are not shown.  docs/reference/format.md explains the fields.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_OFFLINE,
        .params = {
            ARG("source", "SOURCE", "iSCSI URL, block device or file"),
            ARG("what", "SUPER|SLOT|GROUP|INODE|BLOCK|/PATH", "the structure"),
            OPTIONAL_ARG("number", "N", "its number"),
            ISCSI_OPTIONS,
        },
    },
    {
        .noun = "lock",
        .name = "ls",
        .call = "lock.list",
        .summary = "list who holds the guests, and which locks this host holds",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_NO_DAEMON,
        .params = {
            OPTION("volume", "VOLUME", "only of this mounted volume"),
            SWITCH("all", "also locks that are known but not held"),
        },
    },
    {
        .noun = "lock",
        .name = "show",
        .call = "lock.show",
        .summary = "show who holds a guest, a file or a lock, and whether it is alive",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_NO_DAEMON,
        .params = {
            ARG("volume", "VOLUME", "label, UUID or mount point"),
            ARG("what", "GUEST|PATH|ADDRESS", "the guest, file or lock"),
        },
    },
    {
        .noun = "lock",
        .name = "break",
        .call = "lock.break",
        .summary = "free a dead host's locks by recovering its slot",
        .help = "Never breaks a lock of a live host.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES | API_NO_DAEMON,
        .params = {
            ARG("volume", "VOLUME", "label, UUID or mount point"),
            ARG("what", "GUEST|PATH|ADDRESS", "the guest, file or lock"),
            YES_SWITCH,
            DRY_RUN_SWITCH,
            PLAN_PARAM,
        },
    },
    { 0 },
};
/* clang-format on */
