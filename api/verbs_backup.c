/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for backup and restore. */
#include "api/verbs.h"

/* clang-format off */
#define TARGET(key, help) \
    { key, API_TEXT, API_OPTION | API_REQUIRED | API_TARGET, "TARGET", help }
#define TARGET_HELP "a target's name, directory or URL (default: the only one)"
#define FROM { "from", API_TEXT, API_OPTION | API_SOLE_TARGET | API_TARGET, "TARGET", TARGET_HELP }
#define TO { "to", API_TEXT, API_OPTION | API_SOLE_TARGET | API_TARGET, "TARGET", TARGET_HELP }
#define CREDENTIALS HOST_FILE("credentials", "login for the target (mode 0600)")
#define KEY_FILE HOST_FILE("key_file", "passphrase of the encryption (mode 0600)")
#define BWLIMIT OPTION("bwlimit", "RATE", "bytes per second to the target, such as 5M")
#define RETRY_FOR OPTION("retry_for", "TIME", "wait for an unreachable target (default: 5min)")
#define LOCK_FOR OPTION("lock_for", "TIME", "S3: prevent its deletion for this long, such as 30d")
#define KEEP OPTION("keep", "RULES", "restore points to keep: 7, or daily=7,weekly=4,monthly=12")
#define ANY_GUEST OPTIONAL_ARG("guest", "GUEST", "name or UUID of the guest (default: all)")
#define ANY_SESSION OPTION("session", "NAME", "only this session (default: all)")
#define ANY_POINT OPTION("at", "POINT", "only this restore point, or those of a date")
#define RUN_OPTIONS                                                                    \
    TO,                                                                                \
    OPTION("session", "NAME", "an independent series of backups (default: default)"),  \
    KEEP,                                                                              \
    { "owner", API_TEXT, .help = "the job that owns the new restore points" },         \
    { "owner_ms", API_INT, .help = "when that job was created", .max = INT64_MAX },    \
    SWITCH("full", "read everything; share no data with earlier restore points"),      \
    RETRY_FOR,                                                                         \
    BWLIMIT,                                                                           \
    CREDENTIALS,                                                                       \
    KEY_FILE,                                                                          \
    LOCK_FOR

const struct api_verb api_backup_verbs[] = {
    {
        .noun = "backup",
        .name = "run",
        .call = "backup.run",
        .summary = "back up guests while they run",
        .help = "The first run reads the used space, later ones only what has changed.  It\n"
                "fails if the backup of any guest fails.  Ctrl-C cancels it.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            { "guests", API_LIST, API_ARG, "GUEST", "names or UUIDs of the guests" },
            OPTION("tag", "TAG", "the guests with this tag"),
            OPTION("zone", "ZONE", "the guests of this zone"),
            SWITCH("all", "all guests of the cluster"),
            SWITCH("cluster_config", "the CA, hosts, settings and jobs; needs --key-file"),
            RUN_OPTIONS,
            { "for_job", API_TEXT, .help = "select as this job's run in progress does" },
            OPTION("pre_hook", "PROGRAM", "runs first; if it fails, nothing is backed up"),
            OPTION("post_hook", "PROGRAM", "runs last, also after a failure"),
            OPTION("hook_timeout", "TIME", "how long each may take (default: 10min)"),
            NO_WAIT_SWITCH,
        },
        .result = &shape_backup_run,
    },
    {
        .call = "backup.guest",
        .summary = "back up one guest on a host that has its volume",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_GUEST,
        .route = API_ROUTE_GUEST,
        .flags = API_MUTATES | API_TASK,
        .params = { GUEST_ARG, VOLUME_OPTION, RUN_OPTIONS, NO_WAIT_SWITCH },
        .result = &shape_backup_run,
    },
    {
        .call = "backup.cluster",
        .summary = "back up the cluster's configuration on the host that holds the CA",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_HOST,
        .flags = API_MUTATES | API_TASK,
        .params = {
            { "host", API_TEXT, API_REQUIRED, .help = "that host" },
            RUN_OPTIONS, NO_WAIT_SWITCH,
        },
        .result = &shape_backup_run,
    },
    {
        .call = "backup.disk",
        .summary = "handle a backup's snapshot of a disk on another volume",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_GUEST,
        .checks = { { API_CHECK_CLUSTER } },
        .route = API_ROUTE_OWNER,
        .params = {
            GUEST_ARG,
            VOLUME_OPTION,
            { "action", API_TEXT, API_REQUIRED, .help = "create, list, diff or delete" },
            { "disk_volume", API_TEXT, API_REQUIRED, .help = "the volume of the disk" },
            { "path", API_TEXT, API_REQUIRED, .help = "the disk, within that volume" },
            { "snapshot", API_TEXT, .help = "its name" },
            { "to", API_TEXT, .help = "diff: the newer snapshot" },
            { "offset", API_INT, .help = "diff: continue there", .max = INT64_MAX },
        },
        .result = ONE_OF(
            CASE("create and delete", &shape_snapshot_change),
            CASE("diff", &shape_snapshot_diff),
            CASE("list", ARRAY(&shape_snapshot))),
    },
    {
        .noun = "backup",
        .name = "ls",
        .call = "backup.list",
        .summary = "list the restore points at a target",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .params = {
            ANY_GUEST, FROM, ANY_SESSION, ANY_POINT, CREDENTIALS,
            PAGE_OPTIONS,
        },
        .result = OBJECT(
            KEY("points", "the restore points", ARRAY(&shape_restore_point)),
            INCLUDE(shape_counted),
            OPT("incomplete", "set if entries cannot be read", &shape_failure)),
        .list = LIST("points", { "guest", "uuid", "session", "point" }),
    },
    {
        .noun = "backup",
        .name = "verify",
        .call = "backup.verify",
        .summary = "read restore points and check their checksums",
        .help = "With --boot, the newest restore point of each guest is also started as a\n"
                "temporary guest on an isolated network.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ANY_GUEST, FROM, ANY_SESSION, ANY_POINT,
            SWITCH("boot", "start it, and wait for its agent, its ports or a login prompt"),
            OPTION("expect", "TEXT", "with --boot: wait for this on the serial console"),
            OPTION("timeout", "TIME", "with --boot: how long to wait (default: 10min)"),
            OPTION("volume", "VOLUME", "with --boot: where the temporary guest goes"),
            CREDENTIALS, RETRY_FOR, KEY_FILE, NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            KEY("points", "the restore points that were checked", ARRAY(&shape_restore_point)),
            KEY("read_bytes", "data read", INTEGER),
            INCLUDE(shape_counted),
            INCLUDE(shape_tasked),
            INCLUDE(shape_warned)),
    },
    {
        .noun = "backup",
        .name = "prune",
        .call = "backup.prune",
        .summary = "delete old restore points",
        .help = "The rules apply to each guest in each session: to its manual backups, and\n"
                "separately to its copies.  A job's restore points need --job.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ANY_GUEST, FROM, ANY_SESSION, KEEP,
            OPTION("job", "JOB", "with --keep: the restore points of this job"),
            OPTION("at", "POINT", "instead of --keep: delete this restore point"),
            SWITCH("force", "with --at: even if a reader or a live restore has pinned it"),
            CREDENTIALS, RETRY_FOR, DRY_RUN_SWITCH, NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            KEY("guests", "for each guest and session", ARRAY(OBJECT(
                INCLUDE(shape_folder),
                OPT("removed", "restore points that were removed", ARRAY(STRING)),
                OPT("kept", "number of those that remain", INTEGER),
                OPT("freed_bytes", "space freed", INTEGER),
                OPT("warnings", "warnings", ARRAY(STRING))))),
            KEY("freed_bytes", "space freed in all", INTEGER),
            KEY("dry_run", "nothing was changed", BOOLEAN),
            INCLUDE(shape_counted),
            INCLUDE(shape_tasked),
            INCLUDE(shape_warned)),
    },
    {
        .noun = "backup",
        .name = "assign",
        .call = "backup.assign",
        .summary = "give restore points to a job, whose retention then applies to them",
        .help = "Of the job's guests and sessions, it takes the points whose owner is unknown\n"
                "and those of an earlier job of that name.  With its whole name, --at takes\n"
                "any point.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ANY_GUEST, FROM, ANY_SESSION, ANY_POINT,
            OPTION("job", "JOB", "the new owner"),
            SWITCH("manual", "instead of --job: they count as manual backups"),
            CREDENTIALS, RETRY_FOR, DRY_RUN_SWITCH, NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            KEY("points", "the restore points that were assigned", ARRAY(&shape_restore_point)),
            KEY("dry_run", "nothing was changed", BOOLEAN),
            INCLUDE(shape_counted),
            INCLUDE(shape_tasked),
            INCLUDE(shape_warned)),
    },
    {
        .noun = "backup",
        .name = "repair",
        .call = "backup.repair",
        .summary = "repair silent data corruption from a guest's copies, while it runs",
        .help = "It looks at all targets and paired sites for blocks with the right checksum,\n"
                "and never overwrites what the guest has written since.  botellad tries this\n"
                "automatically.  The exit code is 1 if damage is left.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_GUEST,
        .checks = { { API_CHECK_CLUSTER } },
        .route = API_ROUTE_OWNER,
        .flags = API_MUTATES | API_TASK,
        .since = SINCE(7, "a repair"),
        .params = {
            GUEST_ARG,
            VOLUME_OPTION,
            { "from", API_TEXT, API_OPTION | API_TARGET, "TARGET",
              "also look at this directory or URL" },
            OPTION("clone", "GUEST", "also look at this clone or template, which you trust"),
            CREDENTIALS, KEY_FILE, NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            KEY("guest", "its name", STRING),
            KEY("repaired_bytes", "in the blocks that were repaired", INTEGER),
            KEY("warnings", "copies that could not be read", ARRAY(STRING)),
            INCLUDE(shape_tasked)),
    },
    {
        .call = "backup.release_sums",
        .summary = "delete the scrub's own snapshots on a volume",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .params = { { "volume", API_TEXT, API_REQUIRED, .help = "its UUID" } },
        .result = OBJECT(OPT("host", "the host that did the work", STRING)),
    },
    {
        .call = "backup.sums",
        .summary = "renew or delete the scrub's own checksums of a guest's files on one volume",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_GUEST,
        .checks = { { API_CHECK_CLUSTER } },
        .route = API_ROUTE_GUEST,
        .params = {
            GUEST_ARG,
            VOLUME_OPTION,
            { "data_volume", API_TEXT, API_REQUIRED, .help = "the volume of the files" },
            { "rate", API_INT, API_REQUIRED, .help = "MiB per second", .min = 1, .max = 100000 },
            { "release", API_BOOL, .help = "only delete the snapshot" },
        },
        .result = OBJECT(
            OPT("covered_bytes", "data that has checksums now", INTEGER),
            OPT("host", "the host that did the work", STRING)),
    },
    {
        .noun = "backup",
        .name = "accept",
        .call = "backup.accept",
        .summary = "accept a guest's disks although they differ from their copies",
        .help = "The next backups and replicas take the disks as they are, and pruning resumes.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_GUEST,
        .route = API_ROUTE_GUEST,
        .flags = API_MUTATES,
        .params = { GUEST_ARG, VOLUME_OPTION },
        .result = OBJECT(
            KEY("guest", "its name", STRING),
            OPT("host", "the host that did the work", STRING),
            KEY("files", "what was accepted, by file", MAP(OBJECT(
                KEY("offset", "start of the range", INTEGER),
                KEY("length", "its length in bytes", INTEGER))))),
    },
    {
        .noun = "backup",
        .name = "copy",
        .call = "backup.copy",
        .summary = "replicate restore points to another target",
        .help = "Only what the destination lacks is transferred, and nothing is deleted.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ANY_GUEST, FROM, TARGET("to", "the destination"), ANY_SESSION, ANY_POINT, BWLIMIT,
            HOST_FILE("credentials", "login for the source (mode 0600)"),
            HOST_FILE("to_credentials", "login for the destination (mode 0600)"),
            HOST_FILE("to_key_file", "copy only restore points that have this passphrase"),
            RETRY_FOR, LOCK_FOR, NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            KEY("points", "the restore points", ARRAY(&shape_restore_point)),
            KEY("copied_bytes", "data copied", INTEGER),
            INCLUDE(shape_counted),
            INCLUDE(shape_tasked),
            INCLUDE(shape_warned)),
    },
    {
        .name = "restore",
        .call = "backup.restore",
        .summary = "create a guest from a backup",
        .help = "By default from the newest restore point, as a new guest with its own UUID\n"
                "and MAC addresses.  --resume completes an interrupted live restore.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_GUEST,
        .checks = { { API_CHECK_STARTS, "live" }, { API_CHECK_NEW_NAME, "as" } },
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ARG("guest", "GUEST", "name or UUID of the guest in the backup"),
            FROM,
            OPTION("at", "POINT", "this restore point, or the last one of a date"),
            ANY_SESSION,
            OPTION("as", "NAME", "name of the restored guest (default: the same)"),
            OPTION("volume", "VOLUME", "where it goes (default: the volume it was on)"),
            SWITCH("replace", "move the stopped guest of that name to the recycle bin"),
            SWITCH("salvage", "from a damaged backup: restore what is readable, list the rest"),
            SWITCH("keep_identity", "keep the UUID and MAC addresses"),
            SWITCH("live", "start it at once; blocks are fetched as it needs them"),
            SWITCH("resume", "complete the unfinished live restore of the guest GUEST"),
            SWITCH("force", "also if it may not fit, or could not start; not with --live"),
            OPTION("bwlimit", "RATE", "bytes per second from the target, such as 5M"),
            CREDENTIALS, RETRY_FOR, KEY_FILE, NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            INCLUDE(shape_restored),
            OPT("resumed", "an interrupted live restore was continued", BOOLEAN),
            OPT("started_ms", "in a live restore: when it began", INTEGER),
            OPT("running_ms", "in a live restore: when the guest ran", INTEGER),
            OPT("lost", "ranges that could not be salvaged", ARRAY(OBJECT(
                KEY("file", "the file", STRING),
                KEY("offset", "start of the range", INTEGER),
                KEY("length", "its length in bytes", INTEGER),
                KEY("why", "what is damaged", STRING)))),
            OPT("lost_bytes", "their total size", INTEGER),
            OPT("omitted", "ranges that are not listed", INTEGER),
            OPT("map", "the file that lists them all", STRING),
            INCLUDE(shape_tasked),
            INCLUDE(shape_warned)),
    },
    {
        .noun = "zone",
        .name = "restore",
        .call = "zone.restore",
        .summary = "restore all guests of a zone from a backup",
        .help = "They keep their UUIDs and MAC addresses, and are not started.  Guests that\n"
                "exist are skipped.  --dry-run shows which volumes they were on.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_ZONE,
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ARG("zone", "ZONE", "name of the zone"),
            FROM,
            OPTION("at", "DATE", "the last restore points of this date, such as 2026-03-01"),
            ANY_SESSION,
            OPTION("volume", "VOLUME", "where they go (default: the volumes they were on)"),
            CREDENTIALS, RETRY_FOR, KEY_FILE, DRY_RUN_SWITCH, NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            KEY("zone", "the zone", STRING),
            KEY("guests", "for each guest", ARRAY(&shape_restored)),
            KEY("warnings", "warnings", ARRAY(STRING)),
            KEY("dry_run", "nothing was changed", BOOLEAN),
            INCLUDE(shape_counted),
            INCLUDE(shape_tasked),
            INCLUDE(shape_warned)),
    },
    {
        .noun = "cluster",
        .name = "restore",
        .summary = "rebuild a cluster whose hosts are all lost",
        .help = "Use it instead of init on a new host.  The CA, grants, networks, jobs and\n"
                "pairings come from a backup of the cluster's configuration.  The former\n"
                "hosts count as removed, and the jobs and API tokens are disabled.  The\n"
                "cluster is passive until: botella cluster take-over",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_OFFLINE,
        .flags = API_MUTATES,
        .params = {
            OPTIONAL_ARG("cluster", "UUID", "of the cluster, if the target has several"),
            TARGET("from", "the directory or URL of the backup"),
            { "key_file", API_TEXT, API_OPTION | API_REQUIRED, "FILE",
              "passphrase of the encryption (mode 0600)" },
            OPTION("at", "POINT", "this restore point, or the last one of a date"),
            ANY_SESSION, CREDENTIALS, RETRY_FOR,
            CLIENT_OPTION("name", "HOST", "name of this host (default: its short host name)"),
            CLIENT_OPTION("address", "ADDRESS",
                          "numeric address (default: the only one, or the default route's)"),
            CLIENT_OPTION("address2", "ADDRESS", "address on a second network"),
            CLIENT_OPTION("listen", "ADDRESS", "listen on this address only (default: on all)"),
            CLIENT_OPTION("zone", "ZONE", "default: that of its namesake, else of the CA's host"),
            DRY_RUN_SWITCH,
        },
        .result = OBJECT(
            KEY("cluster", "name of the cluster", STRING),
            KEY("cluster_uuid", "its UUID", STRING),
            KEY("point", "the restore point", STRING),
            KEY("session", "its backup session", STRING),
            KEY("time_ms", "when it was taken", INTEGER),
            KEY("former_hosts", "the hosts at that time", ARRAY(OBJECT(
                KEY("host", "its name", STRING),
                KEY("address", "its first address", STRING),
                KEY("zones", "its zones, separated by commas", STRING),
                KEY("standby", "it was a standby", BOOLEAN)))),
            KEY("files", "the files in the backup", ARRAY(STRING)),
            KEY("disabled_jobs", "the jobs that were enabled", ARRAY(STRING)),
            KEY("disabled_tokens", "the API tokens that were enabled", ARRAY(STRING)),
            KEY("dry_run", "nothing was changed", BOOLEAN),
            OPT("host", "name of this host", STRING),
            OPT("uuid", "its new UUID", STRING),
            OPT("address", "its address", STRING),
            OPT("former", "the directory with the files of the former hosts", STRING),
            OPT("services", "started, not started or failed", STRING),
            OPT("warnings", "files that were not installed", ARRAY(STRING))),
    },
    { 0 },
};
/* clang-format on */
