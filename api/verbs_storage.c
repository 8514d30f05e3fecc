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
        .result = OBJECT(
            KEY("host", "the host", STRING),
            KEY("volumes", "the volumes on which it is fenced", ARRAY(STRING)),
            KEY("dry_run", "nothing was changed", BOOLEAN),
            OPT("plan", "what a dry run would do; pass it back to do only that", ARRAY(STRING)),
            INCLUDE(shape_stored)),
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
        .params = { PAGE_OPTIONS },
        .result = OBJECT(
            KEY("volumes", "the volumes that are mounted here", ARRAY(&shape_mounted_volume)),
            INCLUDE(shape_stored)),
        .prints = ARRAY(&shape_mounted_volume),
        .list = LIST("volumes", { "label", "mount_point" }),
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
        .result = OBJECT(
            INCLUDE(shape_mounted_volume),
            OPT("registrations", "its SCSI reservation", NULLABLE(&shape_registrations)),
            INCLUDE(shape_stored)),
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
        .result = OBJECT(
            KEY("volumes", "for each volume", ARRAY(&shape_space)),
            INCLUDE(shape_stored)),
        .prints = ARRAY(&shape_space),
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
        .result = OBJECT(
            KEY("volumes", "for each volume", ARRAY(&shape_scrub)),
            OPT("task", "id of the task", STRING),
            OPT("host", "with no_wait: the host that runs it", STRING),
            OPT("running", "with no_wait: it has started", BOOLEAN),
            INCLUDE(shape_stored)),
        .prints = ONE_OF(
            CASE("for each volume", ARRAY(&shape_scrub)),
            CASE("with --no-wait", OBJECT(
                OPT("running", "it has started", BOOLEAN),
                OPT("volumes", "the outcome, if it is finished already", ARRAY(&shape_scrub)),
                INCLUDE(shape_tasked)))),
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
        .result = OBJECT(
            KEY("label", "label of the volume", STRING),
            KEY("old_bytes", "its size before", INTEGER),
            KEY("size_bytes", "its new size", INTEGER),
            KEY("finished", "the new space can be used", BOOLEAN),
            KEY("waits_for", "hosts that have not seen the new size", ARRAY(OBJECT(
                KEY("slot", "its slot", INTEGER),
                KEY("host", "its name", STRING)))),
            KEY("dry_run", "nothing was changed", BOOLEAN),
            INCLUDE(shape_stored)),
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
        .result = OBJECT(
            KEY("label", "label of the volume", STRING),
            KEY("away_ms", "how long its I/O was paused", INTEGER),
            INCLUDE(shape_stored)),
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
        .result = OBJECT(
            KEY("volume", "its label", STRING),
            KEY("volume_uuid", "its UUID", STRING),
            OPT("zone", "its zone", STRING),
            KEY("guests", "its last known guests", ARRAY(STRING))),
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
        .result = OBJECT(
            INCLUDE(shape_registrations),
            INCLUDE(shape_stored)),
        .prints = &shape_cleared_reservations,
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
        .result = &shape_cleared_reservations,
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
        .result = ARRAY(OBJECT(
            INCLUDE(shape_volume_identity),
            KEY("size_bytes", "its size", INTEGER),
            KEY("source", "its LUN", STRING),
            KEY("mount_point", "where it is mounted here", NULLABLE(STRING)))),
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
        .result = OBJECT(
            KEY("source", "the LUN", STRING),
            KEY("lockop", "how a volume on it would lock", STRING),
            KEY("fence", "how it would fence", STRING),
            KEY("caw", "COMPARE AND WRITE works", BOOLEAN),
            KEY("reserve6", "RESERVE(6) works", BOOLEAN),
            KEY("pr_type", "the persistent reservation type that works", INTEGER),
            KEY("preempt_abort", "PREEMPT AND ABORT works", BOOLEAN),
            KEY("fence_needs_reset", "fencing needs a LUN reset", BOOLEAN),
            KEY("fence_wait_ms", "time to wait after fencing", INTEGER),
            KEY("aptpl", "registrations survive a power loss", BOOLEAN),
            KEY("registrations_end", "registrations end with their session", BOOLEAN),
            KEY("unmap", "UNMAP works", BOOLEAN),
            KEY("zero_after_unmap", "unmapped blocks read as zeros", BOOLEAN),
            KEY("unmap_granule_bytes", "granularity of UNMAP", INTEGER),
            KEY("late_writes", "writes that landed after fencing", INTEGER),
            KEY("reasons", "explanation of the verdict", STRING)),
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
        .result = OBJECT(
            KEY("label", "label of the volume", STRING),
            KEY("replaces", "it takes the place of the original", BOOLEAN),
            OPT("uuid", "its UUID now", STRING),
            OPT("resigned", "it was given a new signature", BOOLEAN),
            OPT("guests", "guests that got a new identity", ARRAY(OBJECT(
                KEY("name", "its name", STRING),
                KEY("uuid", "its new UUID", STRING)))),
            OPT("dry_run", "nothing was changed", BOOLEAN),
            OPT("copy", "in a dry run: the LUN is a copy", BOOLEAN)),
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
        .result = &shape_volume_identity,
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
        .result = ONE_OF(
            CASE("for SUPER and BLOCK", &shape_disk_block),
            CASE("for SLOT", OBJECT(
                KEY("state", "its state", &shape_disk_block),
                KEY("root", "its lists", &shape_disk_block))),
            CASE("for GROUP", OBJECT(
                KEY("lock", "its lock", &shape_disk_block),
                KEY("bitmap", "its bitmap", &shape_disk_block),
                KEY("summary", "its summary", &shape_disk_block),
                KEY("chunk_map", "its chunk map", &shape_disk_block))),
            CASE("for INODE and a path", OBJECT(
                KEY("lock", "its lock", &shape_disk_block),
                KEY("inode", "the inode", &shape_disk_block)))),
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
        .result = OBJECT(
            KEY("volumes", "for each volume", ARRAY(&shape_volume_locks)),
            INCLUDE(shape_stored)),
        .prints = ARRAY(&shape_volume_locks),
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
        .result = OBJECT(
            KEY("address", "address of the lock", INTEGER),
            KEY("asked", "the address that was asked for", INTEGER),
            KEY("kind", "what it protects", STRING),
            KEY("mode", "how it is held", STRING),
            KEY("phase", "its phase", STRING),
            KEY("sequence", "counts its changes", INTEGER),
            KEY("parent", "the lock that covers it", INTEGER),
            KEY("owner", "its exclusive holder", NULLABLE(&shape_lock_holder)),
            KEY("other", "the other host of a handover", NULLABLE(&shape_lock_holder)),
            KEY("sharers", "its shared holders", ARRAY(&shape_lock_holder)),
            INCLUDE(shape_stored)),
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
        .result = OBJECT(
            KEY("broken", "the lock was broken", BOOLEAN),
            KEY("text", "what was done, or would be", STRING),
            OPT("plan", "what a dry run would do; pass it back to do only that", ARRAY(STRING)),
            INCLUDE(shape_stored)),
    },
    { 0 },
};
/* clang-format on */
