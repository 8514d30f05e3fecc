/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for certificates, leaving hosts, reboots, the checklist and support bundles. */
#include "api/verbs.h"

/* clang-format off */
const struct api_verb api_operations_verbs[] = {
    {
        .noun = "host",
        .name = "renew",
        .call = "host.renew",
        .summary = "renew the certificate of a host",
        .help = "botellad does this automatically 90 days before the certificate expires.\n"
                "The host that holds the CA must be reachable.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_HOST,
        .route = API_ROUTE_HOST,
        .flags = API_MUTATES,
        .params = { OPTIONAL_ARG("host", "HOST", "name or UUID of the host (default: this one)") },
        .result = OBJECT(
            KEY("host", "name of the host", STRING),
            KEY("expires_s", "when its new certificate expires", INTEGER)),
    },
    {
        .noun = "host",
        .name = "require-kvm",
        .call = "host.require_kvm",
        .summary = "keep a host from falling back to emulation",
        .help = "Sets accel = kvm in its botella.conf, without a restart.  The host must be\n"
                "using KVM.  To undo this, edit that file and restart botellad.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_HOST,
        .route = API_ROUTE_HOST,
        .flags = API_MUTATES,
        .params = {
            OPTIONAL_ARG("host", "HOST", "name or UUID of the host (default: this one)"),
            SWITCH("all", "on every host; a failure stops no other"),
        },
        .result = OBJECT(
            KEY("host", "name of the host; with --all, of the one that was asked", STRING),
            OPT("hosts", "with --all: those that require KVM now", ARRAY(STRING)),
            OPT("incomplete", "set if a host has refused, or cannot be reached", &shape_failure)),
    },
    {
        .noun = "host",
        .name = "copy-ca",
        .call = "host.copy_ca",
        .summary = "give a second manager the key of the CA",
        .help = "That host can then take over with botella host take-ca.  Run this on the\n"
                "host that holds the CA.  The copy is deleted if its host stops being a\n"
                "manager.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_HOST,
        .flags = API_MUTATES,
        .params = {
            ARG("name", "HOST", "name or UUID of the manager"),
            { "host", API_TEXT, .help = "the host that holds the CA (default: this one)" },
        },
        .result = OBJECT(KEY("host", "name of the host that has the copy", STRING)),
    },
    {
        .noun = "host",
        .name = "take-ca",
        .call = "host.take_ca",
        .summary = "make this host the one that holds the CA",
        .help = "Hosts then join and are removed here.  This host needs the key: from\n"
                "botella host copy-ca, or as /etc/botella/pki/ca.key.  The former holder\n"
                "may be down.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES,
        .params = { SWITCH("force", "also if further hosts cannot be reached") },
        .result = OBJECT(
            KEY("host", "name of this host", STRING),
            KEY("former", "the host that held the CA", STRING)),
    },
    {
        .noun = "host",
        .name = "drain",
        .summary = "prepare this host for a reboot",
        .help = "Evacuates it, and suspends the guests that cannot migrate.  systemd runs\n"
                "this at every shutdown (botella-guests.service).",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_HOST,
        .route = API_ROUTE_OFFLINE,
        .flags = API_MUTATES,
        .params = {
            CLIENT_SWITCH("unmount", "then unmount its volumes"),
            CLIENT_SWITCH("no_suspend", "shut guests down instead of suspending them"),
            CLIENT_OPTION("timeout", "TIME",
                          "finish within TIME, such as 24min; auto grows with the guests' memory "
                          "(default: none)"),
        },
        .result = OBJECT(
            KEY("host", "name of this host", STRING),
            KEY("migrated", "number of guests migrated", INTEGER),
            KEY("suspended", "guests that were suspended instead", ARRAY(&shape_drained_guest)),
            KEY("shut_down", "guests that were shut down instead", ARRAY(&shape_drained_guest)),
            KEY("power_cut", "guests whose power had to be cut", ARRAY(&shape_drained_guest))),
    },
    {
        .call = "guest.depart",
        .summary = "take a guest off this host, for host drain",
        .help = "Suspends it, or else shuts it down, or else cuts its power.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES | API_TASK,
        .params = {
            ARG("guest", "GUEST", "name of the guest"),
            { "within_ms", API_INT, .help = "its power is cut after this time",
              .max = INT64_MAX / 2 },
            { "no_suspend", API_BOOL, .help = "begin with the shutdown" },
            { "parked_on", API_TEXT, .help = "it stays wanted, and first waits for this host" },
            NO_WAIT_SWITCH,
        },
        .result = OBJECT(
            INCLUDE(shape_guest_state),
            OPT("way", "how it went down", ENUM("suspended", "shut_down", "power_cut")),
            OPT("why", "why it was not suspended", STRING)),
    },
    {
        .noun = "host",
        .name = "undrain",
        .summary = "put this host back into service after a drain",
        .help = "Ends its maintenance, and starts the guests that the drain has taken down.\n"
                "systemd runs this at every boot.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_HOST,
        .route = API_ROUTE_OFFLINE,
        .flags = API_MUTATES,
        .result = OBJECT(
            KEY("host", "name of this host", STRING),
            KEY("started", "guests that were started again", ARRAY(&shape_drained_guest))),
    },
    {
        .noun = "host",
        .name = "set",
        .call = "host.set",
        .summary = "change the cluster addresses of a host while its guests run",
        .help = "Run this on the host that holds the CA.  Add the new address to the host\n"
                "first, and remove the old one afterwards.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .flags = API_MUTATES,
        .params = {
            ARG("name", "HOST", "name of the host"),
            OPTION("address", "ADDRESS", "its address on the first link"),
            OPTION("address2", "ADDRESS", "on the second link; empty: it has none"),
        },
        .result = OBJECT(
            KEY("host", "its name", STRING),
            KEY("address", "its address on the first link", STRING),
            OPT("address2", "on the second link", STRING),
            KEY("checked", "the host has confirmed that it has them", BOOLEAN)),
    },
    {
        .noun = "cluster",
        .name = "accept",
        .call = "cluster.accept",
        .summary = "accept the present settings, although later changes are missing",
        .help = "For the alarm settings.behind, if every host that had those changes is lost.\n"
                "Check the grants, the tokens and the retention of each job and site first:\n"
                "they apply again.",
        .confirm = "Admit users by the present grants and tokens, and delete by the present "
                   "retention?",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_ALL,
        .flags = API_MUTATES,
        .params = { YES_SWITCH },
        .result = OBJECT(INCLUDE(shape_merged)),
    },
    {
        .noun = "cluster",
        .name = "take-over",
        .call = "cluster.take_over",
        .summary = "let a restored cluster replace the former one",
        .help = "It then mounts the volumes, starts their guests and contacts paired sites.\n"
                "The former hosts are removed for good.",
        .confirm = "Are the former hosts lost for good?",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES,
        .params = {
            SWITCH("dry_run", "only show how the former hosts have left each volume"),
            SWITCH("force", "also if a former host still uses a volume"),
            YES_SWITCH,
        },
        .result = OBJECT(
            KEY("volumes", "those that the cluster mounts automatically", ARRAY(OBJECT(
                KEY("label", "its label", STRING),
                KEY("uuid", "its UUID", STRING),
                KEY("state", "how the former hosts have left it",
                    ENUM("in-use", "abandoned", "unmounted", "unreachable")),
                KEY("hosts", "those that use it, or else have not unmounted it", ARRAY(STRING)),
                OPT("why", "why it is unreachable", STRING)))),
            KEY("dry_run", "nothing was changed", BOOLEAN)),
    },
    {
        .noun = "cluster",
        .name = "shutdown",
        .call = "cluster.shutdown",
        .summary = "suspend or shut down all guests, and power all hosts off",
        .help = "For a UPS hook.  Guests are suspended in reverse start order, or shut down if\n"
                "the time is too short for that.  They return in start order when the hosts boot.\n"
                "The call returns at once; the command waits.  Run this on a manager.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_ALL,
        .flags = API_MUTATES,
        .params = {
            OPTION("timeout", "TIME", "all guests are off within TIME (default: 5min)"),
            SWITCH("keep_hosts", "leave the hosts on"),
            { "no_suspend", API_BOOL, API_OPTION,
              .help = "shut guests down instead of suspending them",
              .since = SINCE(7, "a shutdown with --no-suspend") },
            SWITCH("cancel", "end a shutdown, and start its guests again"),
            YES_SWITCH,
        },
        .result = OBJECT(
            KEY("cancelled", "the shutdown has been cancelled", BOOLEAN),
            KEY("hosts", "the hosts that take part", ARRAY(OBJECT(
                KEY("host", "its name", STRING),
                KEY("shut_down", "number of guests that were told to shut down", INTEGER),
                OPT("suspended", "guests that were suspended", ARRAY(STRING)),
                KEY("forced", "guests whose power was cut", ARRAY(STRING)),
                KEY("running", "guests that still run", ARRAY(STRING)),
                KEY("power_off", "it powers off afterwards", BOOLEAN)))),
            OPT("incomplete", "set if a guest still runs, or a host is missing", &shape_failure),
            INCLUDE(shape_warned),
            INCLUDE(shape_merged)),
    },
    {
        .name = "leave",
        .call = "host.leave",
        .summary = "take this host out of its cluster",
        .help = "Evacuate it and unmount its volumes first.  Its certificate is revoked, its\n"
                "keys are deleted, and botellad exits.  It can join again as a new host.",
        .confirm = "Take this host out of its cluster permanently?",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .checks = { { API_CHECK_ROOT } },
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES,
        .params = {
            SWITCH("force", "leave even if the host with the CA cannot be told"),
            YES_SWITCH,
        },
        .result = OBJECT(
            KEY("removed", "the cluster has removed this host", BOOLEAN)),
        .prints = OBJECT(
            KEY("host", "name of this host", STRING),
            KEY("cluster", "name of the cluster", STRING),
            KEY("ca_host", "the host that has the CA key", STRING),
            KEY("removed", "the cluster has removed this host", BOOLEAN),
            KEY("archive", "the folder with its former state", STRING)),
    },
    {
        .name = "report",
        .summary = "write a support bundle without secrets",
        .help = "It has this host's configuration and logs, and the cluster's state as this\n"
                "host sees it.  It also works while botellad is down.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_HOST,
        .route = API_ROUTE_OFFLINE,
        .params = {
            CLIENT_OPTION("output", "FILE",
                          "where to write it (default: botella-report-HOST-TIME.tar.gz)"),
        },
        .result = OBJECT(
            KEY("file", "the archive that was written", STRING)),
    },
    {
        .call = "host.report",
        .summary = "get the support bundle of a host, as botella report writes it",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_HOST,
        .flags = API_AUDITED,
        .params = { OPTIONAL_ARG("host", "HOST", "name or UUID of the host (default: this one)") },
        .result = OBJECT(
            KEY("host", "name of the host", STRING),
            KEY("data", "a tar.gz of at most 8 MiB, in pieces of Base64", ARRAY(STRING))),
    },
    {
        .call = "host.check",
        .summary = "run botella check on a host, and tell what the checklist needs besides",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_HOST,
        .params = { OPTIONAL_ARG("host", "HOST", "name or UUID of the host (default: this one)") },
        .result = OBJECT(
            KEY("host", "name of the host", STRING),
            KEY("findings", "those of botella check", ARRAY(OBJECT(
                KEY("verdict", "ok, warn or FAIL", STRING),
                KEY("what", "what was checked", STRING),
                KEY("text", "description", STRING),
                OPT("file", "a file to change", STRING),
                OPT("lines", "what to add to it", STRING)))),
            KEY("accel", "that key of botella.conf, as botellad applies it", STRING),
            OPT("firewall", "an input chain has the policy drop; absent if unknown", BOOLEAN),
            KEY("volumes", "its mounted volumes", ARRAY(OBJECT(
                KEY("label", "its label", STRING),
                OPT("watchdog", "armed, off or missing; absent if the LUN fences", STRING))))),
    },
    {
        .name = "checklist",
        .call = "cluster.checklist",
        .summary = "show what remains to be done before the cluster goes live",
        .help = "Changes nothing.  Run this on a manager.  Exit codes: 0 only manual checks\n"
                "remain, 1 a row is open, 4 none is open but one is unknown.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .result = OBJECT(
            KEY("state", "of all rows but the manual ones", ENUM("done", "open", "unknown")),
            KEY("rows", "the checklist", ARRAY(OBJECT(
                KEY("id", "stays the same in later releases", STRING),
                KEY("title", "what should be true", STRING),
                KEY("state", "manual: Botella cannot check it",
                    ENUM("done", "open", "unknown", "manual")),
                KEY("findings", "the reasons for that state", ARRAY(STRING)),
                OPT("advice", "what to do, unless it is done", STRING)))),
            KEY("unreachable", "the hosts that gave no answer", ARRAY(STRING))),
    },
    { 0 },
};
/* clang-format on */
