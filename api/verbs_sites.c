/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for replication to a second site. */
#include "api/verbs.h"

/* clang-format off */
#define SITE_ARG ARG("site", "SITE", "this cluster's name for the other site")
#define ON_HOST OPTION("host", "HOST", "a host with the zone's volumes; default: this one")
#define SELECTOR(what)                                                      \
    { "guests", API_LIST, API_ARG, "GUEST", "names or UUIDs of the " what }, \
    OPTION("tag", "TAG", "the " what " with this tag"),                      \
    SWITCH("all", "all " what)
#define OUR_SIDE                                                                                 \
    OPTION("volume", "VOLUME", "label of the volume for new replicas; default: accept none"),     \
    OPTION("addresses", "IP,...", "where the other site reaches this one; default: the hosts'"),  \
    SWITCH("replace", "replace an existing pairing of that name; its replicas stay")
#define FORCE_STOP \
    SWITCH("force", "stop a guest that is paused, is suspended or does not power off in time")
#define AT_POINT                                               \
    OPTION("at", "POINT", "this point instead of the newest"), \
    SWITCH("newest", "each one's newest point, even if its group lacks that")
#define DELETED_TOO SWITCH("deleted", "with --tag or --all: also those of deleted guests")

static const struct api_shape shape_site = TYPE("Site", "a pairing with another cluster",
    KEY("site", "its name", STRING),
    KEY("zone", "the zone that is paired; empty for volumes without one", STRING),
    KEY("state", "as this host sees it",
        ENUM("invited", "expired", "unknown", "connected", "unreachable")),
    OPT("error", "why it is unreachable", STRING),
    KEY("permit", "whether this host may run protected guests; overridden: by site proceed",
        ENUM("held", "overridden", "none")),
    OPT("witness", "if the pairing has one", OBJECT(
        KEY("state", "as this host sees it", ENUM("unknown", "ok", "failed")),
        OPT("error", "why it cannot be used", STRING))),
    KEY("settings", "those of site set", MAP(STRING)),
    KEY("rules", "what is replicated to it", ARRAY(OBJECT(
        KEY("kind", "what the rule names", ENUM("guest", "tag", "all")),
        OPT("name", "the tag, or the guest; its UUID if it is not here", STRING),
        OPT("group", "the guests with the tag share each point", BOOLEAN),
        OPT("away", "its guests that are at that site now", ARRAY(STRING)),
        KEY("rpo_ms", "the recovery point objective", INTEGER)))),
    INCLUDE(shape_paged),
    INCLUDE(shape_warned));

static const struct api_shape shape_cycle = GROUP(
    KEY("point", "the replica's newest point", STRING),
    KEY("idle", "the guest had not changed, so no snapshot was taken", BOOLEAN),
    KEY("sent_bytes", "traffic in both directions, TLS included", INTEGER),
    KEY("changed_bytes", "data that was sent, before compression", INTEGER),
    KEY("compared_bytes", "data whose checksums were compared", INTEGER),
    KEY("duration_ms", "how long the cycle took", INTEGER),
    KEY("age_ms", "age of the replica when it ended", INTEGER),
    OPT("warnings", "unchanged data that differs between the sites", ARRAY(STRING)));

static const struct api_shape shape_verdict = GROUP(
    OPT("startable", "whether it could start at the second site after a failover of all guests",
        ENUM("yes", "no", "unknown")),
    OPT("obstacle", "why it could not", STRING));

static const struct api_shape shape_site_run = TYPE("SiteRun", "a site command on several guests",
    OPT("site", "the other site", STRING),
    OPT("dry_run", "nothing was changed", BOOLEAN),
    INCLUDE_OPTIONAL(shape_counted),
    OPT("left_out", "up to 256 replicas that --tag or --all has passed over", ARRAY(OBJECT(
        KEY("guest", "its name", STRING),
        KEY("uuid", "its UUID", STRING),
        KEY("why", "the reason", STRING)))),
    OPT("guests", "for each guest", ARRAY(OBJECT(
        KEY("guest", "its name", STRING),
        KEY("uuid", "its UUID", STRING),
        KEY("ok", "it succeeded", BOOLEAN),
        OPT("error", "why it did not", STRING),
        OPT("error_number", "negative error number", INTEGER),
        OPT("point", "the point that it continues from", STRING),
        OPT("time_ms", "up to when that point has the guest's writes", INTEGER),
        OPT("started", "it was started, or in a dry run would be", BOOLEAN),
        OPT("kept", "the snapshot that has its last state", STRING),
        OPT("sent_bytes", "traffic for its last cycles", INTEGER),
        OPT("replica", "site test: the replica of which it is a clone", STRING),
        OPT("proof", "site test: what it has shown", ENUM("proven", "unproven", "failed")),
        OPT("boot", "site test: how it has shown that it works", OBJECT(
            KEY("sign", "agent, ports or console", STRING),
            KEY("duration_ms", "from its start", INTEGER))),
        KEY("warnings", "warnings", ARRAY(STRING))))),
    INCLUDE(shape_tasked),
    INCLUDE(shape_warned));

#define ON_REPLICAS                  \
    .right = API_RIGHT_ADMIN,        \
    .route = API_ROUTE_HOST,         \
    .flags = API_MUTATES | API_TASK, \
    .result = &shape_site_run

const struct api_verb api_sites_verbs[] = {
    {
        .noun = "site",
        .name = "ls",
        .call = "site.list",
        .summary = "list the paired sites, with their settings and rules",
        .right = API_RIGHT_VIEW,
        .params = { PAGE_OPTIONS },
        .result = OBJECT(KEY("sites", "the pairings", ARRAY(&shape_site))),
        .list = LIST("sites", { "site" }),
    },
    {
        .noun = "site",
        .name = "invite",
        .call = "site.invite",
        .summary = "print a token with which another cluster can pair with this one",
        .help = "The token works once, for 24 hours.  Use it there with botella site pair.",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = {
            SITE_ARG,
            OPTION("zone", "ZONE", "the zone to pair; default: the only one"),
            OUR_SIDE,
        },
        .result = OBJECT(
            KEY("site", "name of the other site", STRING),
            KEY("token", "the token", STRING),
            KEY("expires_ms", "when it expires", INTEGER)),
    },
    {
        .noun = "site",
        .name = "pair",
        .call = "site.pair",
        .summary = "pair with the cluster whose token is on standard input",
        .help = "Example:  botella site pair recovery <token",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = {
            SITE_ARG,
            { "token", API_TEXT, API_PRIVATE, .help = "what site invite has printed there" },
            OUR_SIDE,
        },
        .result = &shape_site,
    },
    {
        .call = "site.paired",
        .summary = "store the key of a site that has used its token",
        .right = API_RIGHT_ADMIN,
        .checks = { { API_CHECK_ROOT } },
        .flags = API_MUTATES,
        .params = {
            SITE_ARG,
            { "id", API_TEXT, API_REQUIRED, .help = "that of the invitation" },
            { "key", API_TEXT, API_REQUIRED | API_PRIVATE, .help = "the new key" },
            { "addresses", API_TEXT, API_REQUIRED, .help = "those of the other site" },
            { "port", API_INT, API_REQUIRED, .help = "its port", .min = 1, .max = 65535 },
        },
        .result = &shape_site,
    },
    {
        .noun = "site",
        .name = "set",
        .call = "site.set",
        .summary = "change the settings of a pairing",
        .help = "Sending:    addresses, bwlimit, takeover\n"
                "Receiving:  volume, volumes, keep, switchover, networks, test-networks, paths\n"
                "Both:       witness\n"
                "An empty VALUE removes the key.",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES | API_KEEPS_BY_AGE,
        .params = {
            SITE_ARG,
            { "settings", API_SETTINGS, API_ARG | API_REQUIRED, "KEY=VALUE", "see botella(8)" },
        },
        .result = &shape_site,
    },
    {
        .noun = "site",
        .name = "unpair",
        .call = "site.unpair",
        .summary = "remove a pairing and its rules; the replicas stay on their volumes",
        .confirm = "End all replication to and from this site?",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = { SITE_ARG, YES_SWITCH },
        .result = OBJECT(KEY("site", "its name", STRING)),
    },
    {
        .noun = "site",
        .name = "protect",
        .call = "site.protect",
        .summary = "replicate guests to a site",
        .help = "--tag and --all include future guests.  If several rules cover a guest, the\n"
                "shortest objective applies.",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = {
            SITE_ARG,
            SELECTOR("guests of the zone"),
            OPTION("rpo", "TIME", "how old a replica may be: 5s to 24h; default: 1min"),
            SWITCH("group", "with --tag: they share each point"),
            { "if_needed", API_BOOL, .help = "skip guests that a rule covers already" },
        },
        .result = &shape_site,
    },
    {
        .noun = "site",
        .name = "unprotect",
        .call = "site.unprotect",
        .summary = "remove a rule of site protect; the replicas stay",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES,
        .params = { SITE_ARG, SELECTOR("guests of the zone") },
        .result = &shape_site,
    },
    {
        .noun = "site",
        .name = "status",
        .call = "site.status",
        .summary = "show how old the guests' replicas are, and whether they could start",
        .right = API_RIGHT_VIEW,
        .route = API_ROUTE_ALL,
        .params = { PAGE_OPTIONS },
        .result = OBJECT(
            KEY("guests", "for each guest and site", ARRAY(OBJECT(
                KEY("guest", "its name", STRING),
                KEY("guest_uuid", "its UUID", STRING),
                KEY("volume_uuid", "its volume", STRING),
                KEY("site", "the other site", STRING),
                KEY("host", "the host that sends", STRING),
                OPT("group", "its group; the figures are then the group's", STRING),
                KEY("state", "pending: that host has not completed a cycle yet",
                    ENUM("ok", "pending", "late")),
                KEY("rpo_ms", "the objective", INTEGER),
                OPT("age_ms", "age of the replica", INTEGER),
                OPT("age_max_ms", "the highest age since that host's first cycle", INTEGER),
                OPT("percent", "progress of a long cycle", INTEGER),
                OPT("error", "why the last cycle has failed", STRING),
                OPT("last", "the last complete cycle", OBJECT(INCLUDE(shape_cycle))),
                OPT("proof", "the drills of the replica at the other site", &shape_proof),
                INCLUDE(shape_verdict),
                INCLUDE(shape_paged)))),
            INCLUDE(shape_merged)),
        .list = LIST("guests", { "guest", "site", "host" }),
    },
    {
        .noun = "site",
        .name = "sync",
        .call = "site.sync",
        .summary = "replicate a guest now, and wait until its replica has the point",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_GUEST,
        .checks = { { API_CHECK_CLUSTER } },
        .route = API_ROUTE_OWNER,
        .flags = API_MUTATES | API_TASK,
        .params = {
            SITE_ARG,
            GUEST_ARG,
            VOLUME_OPTION,
            SWITCH("compare", "read all data at both sites, and send what differs"),
            NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            OPT("site", "the other site", STRING),
            OPT("guest", "name of the guest", STRING),
            INCLUDE_OPTIONAL(shape_cycle),
            INCLUDE(shape_tasked)),
    },
    {
        .call = "site.member",
        .summary = "make a call on a guest's volume, on its host, for the cycle of its group",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_GUEST,
        .checks = { { API_CHECK_CLUSTER } },
        .route = API_ROUTE_OWNER,
        .params = {
            GUEST_ARG,
            VOLUME_OPTION,
            { "action", API_TEXT, API_REQUIRED, .help = "the call; the rest are its arguments" },
            { "disk_volume", API_TEXT, .help = "another volume, with disks of the guest" },
            { "name", API_TEXT, .help = "a guest" },
            { "path", API_TEXT, .help = "a file on the volume" },
            { "paths", API_LIST, .help = "several" },
            { "snapshot", API_TEXT, .help = "its name" },
            { "to", API_TEXT, .help = "a newer snapshot" },
            { "offset", API_INT, .help = "continue there", .max = INT64_MAX },
            { "size", API_BOOL, .help = "report the file's size" },
        },
        .result = OBJECT(
            KEY("answer", "the volume's answer, as JSON text", STRING),
            OPT("host", "the guest's host", STRING)),
    },
    {
        .call = "site.hosts",
        .summary = "list the hosts on which guests from another site may start now",
        .right = API_RIGHT_ADMIN,
        .params = { SITE_ARG },
        .result = OBJECT(
            KEY("hosts", "their names; none if there is no pairing", ARRAY(STRING)),
            OPT("zone", "the zone of the pairing", STRING)),
    },
    {
        .call = "site.fit",
        .summary = "find hosts for guests that would arrive from another site, vSphere or a backup",
        .right = API_RIGHT_ADMIN,
        .params = {
            { "guests", API_LIST,
              .help = "objects: uuid, volume, conf, files, start, is_new and restoring" },
            { "hosts", API_LIST, .help = "those that may be chosen; default: this one" },
            { "reserved", API_SETTINGS, .help = "memory of each host that others will take" },
        },
        .result = OBJECT(KEY("guests", "by UUID", MAP(OBJECT(
            OPT("host", "where it could start", STRING),
            OPT("memory_bytes", "what it takes there, if it is to start", INTEGER),
            OPT("why", "why it could start nowhere", STRING))))),
    },
    {
        .noun = "site",
        .name = "replicas",
        .call = "site.replicas",
        .summary = "list the replicas that this cluster holds, or the points of one",
        .right = API_RIGHT_VIEW,
        .route = API_ROUTE_HOST,
        .params = {
            SITE_ARG,
            OPTIONAL_ARG("replica", "GUEST", "name or UUID of a replica"),
            ON_HOST,
            PAGE_OPTIONS,
        },
        .result = OBJECT(
            KEY("site", "the other site", STRING),
            OPT("missing_volume", "a volume of the zone that could not be read", STRING),
            KEY("replicas", "the replicas", ARRAY(OBJECT(
                KEY("guest", "name of the guest", STRING),
                KEY("uuid", "its UUID", STRING),
                KEY("volume", "label of the replica's volume", STRING),
                KEY("tags", "the guest's tags", STRING),
                OPT("drill", "its keys for drills, if it sets any", &shape_drill_keys),
                OPT("current_ms", "up to when it has the guest's writes", INTEGER),
                OPT("rpo_ms", "the objective", INTEGER),
                OPT("deleted_ms", "when its guest was found to be deleted", INTEGER),
                OPT("error", "why it cannot be read", STRING),
                OPT("volumes", "by file: the volume of a disk that is not in its folder",
                    MAP(STRING)),
                INCLUDE(shape_verdict),
                KEY("point_count", "number of complete points", INTEGER),
                OPT("points", "of a named replica, newest first", ARRAY(OBJECT(
                    KEY("point", "its name", STRING),
                    KEY("snapshot", "name of its snapshot", STRING),
                    KEY("kind", "received; sent, as a guest here; or kept until deleted", STRING),
                    KEY("time_ms", "when it was taken", INTEGER),
                    OPT("arrived_ms", "when this site stored it, by its own clock", INTEGER),
                    OPT("pinned", "it stays during the alarm guest.data_changed", BOOLEAN),
                    KEY("running", "the guest was running", BOOLEAN)))),
                OPT("snapshots", "those of its time as a guest here", ARRAY(OBJECT(
                    KEY("snapshot", "its name", STRING),
                    KEY("time_ms", "when it was taken", INTEGER),
                    KEY("memory", "it includes the guest's memory", BOOLEAN),
                    OPT("used_bytes", "of a named replica: data that no newer state has",
                        INTEGER)))),
                OPT("disks", "its images that stayed here and are not replicated", ARRAY(OBJECT(
                    KEY("volume", "label of its volume", STRING),
                    KEY("file", "its name", STRING),
                    KEY("used_bytes", "its allocated space", INTEGER)))),
                INCLUDE(shape_paged))))),
        .list = LIST("replicas", { "guest", "uuid" }),
    },
    {
        .noun = "site",
        .name = "failover",
        .call = "site.failover",
        .summary = "turn replicas into guests and start them, when their site is dead",
        .help = "What the guests wrote after the point is not here.  If their site is alive but\n"
                "cut off, they then run twice, unless the pairing has a witness.",
        .confirm = "Run these guests here, without what they wrote after their last point?",
        ON_REPLICAS,
        .params = {
            SITE_ARG,
            SELECTOR("replicas"),
            AT_POINT,
            DELETED_TOO,
            OPTION("as", "NAME", "another name; for one guest"),
            SWITCH("no_start", "start no guest"),
            SWITCH("start_all", "also start those that were stopped"),
            SWITCH("force", "do not ask the other site whether they run, and need no witness"),
            DRY_RUN_SWITCH,
            ON_HOST,
            YES_SWITCH,
            NO_WAIT_SWITCH,
        },
    },
    {
        .noun = "site",
        .name = "switchover",
        .call = "site.switchover",
        .summary = "shut guests down here and start them at the other site, losing nothing",
        .confirm = "Shut these guests down and hand them over?",
        ON_REPLICAS,
        .params = {
            SITE_ARG,
            SELECTOR("protected guests"),
            FORCE_STOP,
            DRY_RUN_SWITCH,
            ON_HOST,
            YES_SWITCH,
            NO_WAIT_SWITCH,
        },
    },
    {
        .noun = "site",
        .name = "failback",
        .call = "site.failback",
        .summary = "a switchover of all guests that came from the other site",
        .confirm = "Shut these guests down and hand them back?",
        ON_REPLICAS,
        .params = { SITE_ARG, FORCE_STOP, DRY_RUN_SWITCH, ON_HOST, YES_SWITCH, NO_WAIT_SWITCH },
    },
    {
        .noun = "site",
        .name = "test",
        .call = "site.test",
        .summary = "boot isolated clones of replicas, and report",
        .help = "Replication continues.  The clones are called GUEST-test, and are deleted\n"
                "afterwards.  With test-networks or --keep, NICs on other networks are left out.",
        ON_REPLICAS,
        .params = {
            SITE_ARG,
            SELECTOR("replicas"),
            AT_POINT,
            DELETED_TOO,
            OPTION("expect", "TEXT", "wait for this on the serial console; default: login:"),
            OPTION("timeout", "TIME", "for each to boot; default: 10min"),
            SWITCH("keep", "leave the clones running, until the next test"),
            ON_HOST,
            NO_WAIT_SWITCH,
        },
    },
    {
        .noun = "site",
        .name = "proceed",
        .call = "site.proceed",
        .summary = "run the protected guests here, although the other site does not respond",
        .help = "For the alarm site.waiting.  It lasts until that site or the witness answers, or\n"
                "until this site has been down again.",
        .confirm = "Are you sure that the other site has not taken any of them over?",
        .right = API_RIGHT_ADMIN,
        .route = API_ROUTE_ALL,
        .flags = API_MUTATES,
        .params = { SITE_ARG, YES_SWITCH },
        .result = OBJECT(
            KEY("hosts", "the hosts that may run them now", ARRAY(STRING)),
            OPT("incomplete", "set if a host is unreachable or none is paired", &shape_failure),
            INCLUDE(shape_merged)),
    },
    {
        .noun = "site",
        .name = "demote",
        .call = "site.demote",
        .summary = "make stopped guests the replicas of the same guests at the other site",
        .help = "For a seed that was restored from a backup, or to undo a failover.  Their\n"
                "present state is kept as a point.",
        .confirm = "Turn these guests into replicas?",
        ON_REPLICAS,
        .params = { SITE_ARG, SELECTOR("protected guests"), ON_HOST, YES_SWITCH, NO_WAIT_SWITCH },
    },
    {
        .noun = "site",
        .name = "remove",
        .call = "site.remove",
        .summary = "delete replicas with all their points, or one point",
        .confirm = "Delete this permanently?",
        ON_REPLICAS,
        .params = {
            SITE_ARG,
            SELECTOR("replicas"),
            OPTION("at", "POINT", "only this point, or this snapshot of its time as a guest here"),
            SWITCH("disks", "also its disks that stayed here; no other copy of them exists"),
            ON_HOST,
            YES_SWITCH,
            NO_WAIT_SWITCH,
        },
    },
    { 0 },
};
/* clang-format on */
