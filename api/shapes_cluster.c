/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shapes of hosts, zones, migration and failover. */
#include "api/shapes.h"

/* clang-format off */
const struct api_shape shape_host = TYPE("Host", "a host, as the one that was asked sees it",
    KEY("name", "its name", STRING),
    KEY("uuid", "its UUID", STRING),
    KEY("id", "its node id", INTEGER),
    KEY("address", "its address", STRING),
    OPT("address2", "its address on the second link, or empty", STRING),
    KEY("zones", "its zones", ARRAY(STRING)),
    KEY("standby", "it is a standby", BOOLEAN),
    OPT("manager", "it manages all zones", BOOLEAN),
    OPT("serving", "the zone that a standby now serves", NULLABLE(STRING)),
    KEY("self", "it is the host that was asked", BOOLEAN),
    KEY("in_ring", "it is a corosync member", BOOLEAN),
    OPT("network", "heard, silent or never heard", STRING),
    OPT("heard_ms_ago", "time since its last ping", NULLABLE(INTEGER)),
    OPT("channel", "state of the TLS connection to it", STRING),
    OPT("channel_since_ms", "time in that state", INTEGER),
    OPT("channel_why", "the reason for that state", STRING),
    OPT("state", "its failover state", NULLABLE(STRING)),
    OPT("state_since_ms", "time in that state", INTEGER),
    OPT("quarantined", "it gets no guests because it has failed repeatedly", BOOLEAN),
    OPT("quarantined_ms", "time in quarantine", NULLABLE(INTEGER)),
    OPT("deaths_in_hour", "its failures in the last hour", INTEGER),
    OPT("maintenance", "it is in maintenance", BOOLEAN),
    OPT("protocol", "its protocol version", NULLABLE(INTEGER)),
    OPT("cpu_model", "the best CPU model that it offers", STRING),
    OPT("ksm_saved_bytes", "memory saved by page sharing", INTEGER),
    INCLUDE(shape_paged));

const struct api_shape shape_zone = TYPE("Zone", "a zone",
    KEY("name", "its name", STRING),
    KEY("hosts", "its hosts", ARRAY(STRING)),
    KEY("volumes", "labels of its volumes", ARRAY(STRING)),
    OPT("cpu_model", "the CPU model that all its hosts offer", STRING),
    OPT("machine", "the machine type that all its hosts offer", STRING),
    INCLUDE(shape_paged));

const struct api_shape shape_zone_report = TYPE("ZoneReport", "the resources of a zone",
    KEY("name", "its name", STRING),
    KEY("hosts", "its hosts", ARRAY(STRING)),
    KEY("standbys", "its standbys", ARRAY(STRING)),
    KEY("volumes", "labels of its volumes", ARRAY(STRING)),
    KEY("unmeasured", "volumes that are missing from the sizes", ARRAY(STRING)),
    KEY("networks", "its networks", ARRAY(STRING)),
    KEY("functions", "the tags of its guests", ARRAY(STRING)),
    KEY("guests", "number of guests", INTEGER),
    KEY("running", "number of running guests", INTEGER),
    KEY("templates", "number of templates", INTEGER),
    KEY("cpus", "virtual CPUs of its guests", INTEGER),
    KEY("memory_bytes", "memory of its guests", INTEGER),
    KEY("size_bytes", "size of its volumes", INTEGER),
    KEY("free_bytes", "their free space", INTEGER),
    KEY("guest_bytes", "space used by guests", INTEGER),
    KEY("snapshot_bytes", "space held by snapshots", INTEGER));

const struct api_shape shape_network = TYPE("Network", "a named network",
    KEY("name", "its name", STRING),
    KEY("zone", "its zone", NULLABLE(STRING)),
    KEY("role", "what it carries", STRING),
    OPT("bridge", "its bridge on the hosts", STRING),
    OPT("vlan", "its VLAN id", NULLABLE(INTEGER)),
    OPT("subnet", "its IP subnet", STRING),
    INCLUDE(shape_warned),
    INCLUDE(shape_paged));

const struct api_shape shape_finding = TYPE("Finding", "a result of checking a host's wiring",
    KEY("level", "how serious it is", STRING),
    KEY("what", "what was checked", STRING),
    KEY("text", "description", STRING),
    OPT("host", "the host", STRING),
    OPT("port", "the interface concerned", STRING),
    OPT("bond", "its bond", STRING),
    OPT("subjects", "what it is about", ARRAY(&shape_subject)));

const struct api_shape shape_alarm_details = TYPE("AlarmDetails",
    "what an alarm means; older hosts send only part of this",
    OPT("kind", "its kind", STRING),
    OPT("severity", "how serious it is", STRING),
    OPT("host", "the host that it is local to", STRING),
    OPT("subjects", "what it is about", ARRAY(&shape_subject)),
    OPT("values", "the values in its text, which depend on its kind", &shape_alarm_values));

const struct api_shape shape_alarm = TYPE("Alarm", "an active alarm",
    KEY("id", "stays the same while it is active", STRING),
    KEY("text", "description", STRING),
    KEY("hosts", "the hosts that raise it", ARRAY(STRING)),
    KEY("since_ms", "when it was raised", INTEGER),
    OPT("runbook", "where to read what to do", STRING),
    OPT("acknowledged", "a user has taken note of it", OBJECT(
        KEY("user", "who", STRING),
        KEY("time_ms", "when", INTEGER),
        KEY("comment", "their comment; may be empty", STRING))),
    INCLUDE(shape_alarm_details),
    INCLUDE(shape_paged));

const struct api_shape shape_reason = TYPE("Reason", "why a guest cannot run on a host",
    KEY("check", "the check that failed", STRING),
    KEY("text", "description", STRING),
    OPT("error", "negative error number", INTEGER),
    OPT("shared", "it applies to every host", BOOLEAN));

const struct api_shape shape_forecast = TYPE("Forecast", "an estimate for a live migration",
    KEY("memory_bytes", "memory to copy", INTEGER),
    KEY("dirty_bytes_per_s", "how fast the guest changes its memory", NULLABLE(INTEGER)),
    KEY("bandwidth_bytes_per_s", "speed of the link", INTEGER),
    KEY("bandwidth_source", "where that figure comes from", STRING),
    KEY("total_ms", "duration", NUMBER),
    KEY("downtime_ms", "length of the pause", NUMBER),
    KEY("transferred_bytes", "data to send", INTEGER),
    KEY("rounds", "passes over the memory", INTEGER),
    KEY("converges", "it ends without throttling", BOOLEAN),
    KEY("throttle_percent", "how much the guest's CPUs will be throttled", INTEGER),
    KEY("finishes", "it is expected to finish", BOOLEAN),
    OPT("timeout_ms", "its time limit", INTEGER),
    OPT("on_timeout", "what happens at that limit", STRING),
    OPT("allocates_bytes", "host memory that reading the guest's memory will allocate",
        INTEGER));

const struct api_shape shape_pause = GROUP(
    KEY("flush_ms", "flushing the disks", NUMBER),
    KEY("transfer_ms", "sending the last state", NUMBER),
    KEY("grant_ms", "handing the locks over", NUMBER),
    KEY("accept_ms", "taking them", NUMBER),
    KEY("resume_ms", "resuming the guest", NUMBER));

const struct api_shape shape_migration = TYPE("Migration",
    "a live migration, its dry run or its cancellation",
    OPT("guest", "name of the guest", STRING),
    OPT("from", "the source host", STRING),
    OPT("to", "the destination host", STRING),
    OPT("total_ms", "how long it took", NULLABLE(NUMBER)),
    OPT("downtime_ms", "how long the guest was paused; null if unknown", NULLABLE(NUMBER)),
    OPT("memory_bytes", "size of the guest's memory", INTEGER),
    OPT("paused", "the guest was paused before, and still is", BOOLEAN),
    OPT("pause", "the parts of the pause", &shape_pause),
    OPT("resumed", "botellad was restarted meanwhile", BOOLEAN),
    OPT("possible", "in a dry run: it can be done", BOOLEAN),
    OPT("forecast", "in a dry run: the estimate", &shape_forecast),
    OPT("timed_out", "it reached its time limit", BOOLEAN),
    OPT("cancelled", "it was cancelled", BOOLEAN),
    INCLUDE(shape_tasked),
    INCLUDE(shape_warned));

const struct api_shape shape_active_migration = TYPE("ActiveMigration", "a migration in progress",
    KEY("id", "its id", STRING),
    KEY("guest", "name of the guest", STRING),
    KEY("from", "the source host", STRING),
    KEY("to", "the destination host", STRING),
    KEY("state", "its phase", STRING),
    INCLUDE(shape_paged));

const struct api_shape shape_placement = TYPE("Placement", "where an evacuation puts a guest",
    KEY("guest", "name of the guest", STRING),
    OPT("to", "its destination", NULLABLE(STRING)),
    KEY("why", "why it stays", NULLABLE(STRING)),
    OPT("soon", "the obstacle is temporary", BOOLEAN),
    OPT("unfit", "for each host, why it cannot run there", MAP(ARRAY(&shape_reason))));

const struct api_shape shape_planned_guest = TYPE("PlannedGuest",
    "where a guest restarts if its host fails",
    KEY("guest", "its name", STRING),
    OPT("uuid", "its UUID", STRING),
    KEY("volume", "UUID of its volume", STRING),
    KEY("zone", "its zone", STRING),
    KEY("memory_bytes", "its memory", INTEGER),
    KEY("restart", "it is to be restarted", BOOLEAN),
    KEY("priority", "its priority", INTEGER),
    KEY("order", "its place in the start order", INTEGER),
    KEY("delay_ms", "the delay after its start", INTEGER),
    KEY("limit", "host failures in a row after which it stays down", INTEGER),
    OPT("hosts", "its preferred hosts", STRING),
    OPT("together", "guests to keep on the same host", STRING),
    OPT("apart", "guests to keep on other hosts", STRING),
    OPT("to", "its destination", NULLABLE(STRING)),
    OPT("why", "why it has none", NULLABLE(STRING)),
    OPT("prestarted", "its destination has a QEMU waiting for it", BOOLEAN),
    OPT("cold", "why the standby has none", STRING),
    OPT("split", "a together rule cannot be kept", BOOLEAN),
    OPT("unfit", "for each host, why it cannot run there", MAP(ARRAY(&shape_reason))));

const struct api_shape shape_prestart = TYPE("Prestart", "the prestarted QEMUs of a standby",
    KEY("budget_bytes", "memory for them", INTEGER),
    KEY("used_bytes", "what they count against that", INTEGER),
    KEY("planned", "guests that the failover plans send here", INTEGER),
    KEY("ready", "those that have a QEMU waiting", INTEGER));

const struct api_shape shape_failover_status = TYPE("FailoverStatus",
    "the state of failover on one host",
    KEY("armed", "it takes over from failed hosts", BOOLEAN),
    KEY("hosts", "how it assesses the other hosts", ARRAY(OBJECT(
        KEY("host", "name of the host", STRING),
        KEY("uuid", "its UUID", STRING),
        KEY("state", "alive, isolated, storage-lost, suspect, recovering, dead or gone",
            STRING),
        KEY("since_ms", "time in that state", INTEGER),
        KEY("beat_late", "its disk heartbeat is late", BOOLEAN),
        KEY("net_silent", "it does not respond pings", BOOLEAN),
        KEY("quarantined", "it is in quarantine", BOOLEAN),
        KEY("quarantined_ms", "time in quarantine", NULLABLE(INTEGER)),
        KEY("maintenance", "it is in maintenance", BOOLEAN),
        KEY("deaths_in_hour", "its failures in the last hour", INTEGER),
        KEY("arbiter", "the host that would recover it", NULLABLE(STRING))))),
    OPT("prestart", "only on a standby", &shape_prestart),
    OPT("orphans", "guests that should run but have no host", ARRAY(OBJECT(
        KEY("guest", "its name", STRING),
        KEY("volume", "its volume", STRING),
        KEY("urgent", "its host has just failed", BOOLEAN),
        KEY("since_ms", "time without a host", INTEGER),
        KEY("tries", "attempts to start it", INTEGER),
        KEY("starting", "it is being started", BOOLEAN),
        KEY("reason", "why it is not running", STRING)))),
    OPT("unseen", "volumes with guests that cannot be checked", ARRAY(OBJECT(
        KEY("volume", "its label", STRING),
        KEY("guests", "those guests", ARRAY(STRING)),
        KEY("why", "the reason", STRING)))));

const struct api_shape shape_failover = TYPE("Failover",
    "the timeline of a failover; times are in ns on the monotonic clock of one host",
    KEY("host", "the host that failed", STRING),
    KEY("volume", "the volume on which that was noticed", STRING),
    KEY("wall_ns", "when it began, as wall time", INTEGER),
    OPT("began_ns", "when it began", INTEGER),
    KEY("zero", "the step from which times count", STRING),
    KEY("zero_ns", "the time of that step", INTEGER),
    KEY("by", "the host whose clock is used", STRING),
    KEY("seen_by", "the hosts that recorded it", ARRAY(STRING)),
    INCLUDE(shape_merged),
    KEY("times", "the time of each step", MAP(INTEGER)),
    KEY("guests", "for each guest, the time of each step", MAP(OBJECT(
        INCLUDE(shape_guest_reference),
        OPT("to", "the host that restarted it", STRING),
        OPT("start", "its start was ordered", INTEGER),
        OPT("taken", "its run record was taken", INTEGER),
        OPT("qemu", "QEMU was started", INTEGER),
        OPT("running", "it ran", INTEGER)))),
    INCLUDE(shape_paged));

const struct api_shape shape_status = TYPE("Status",
    "the cluster; users without a role on all of it get only their part",
    KEY("host", "the host that was asked", STRING),
    KEY("cluster", "name of the cluster", STRING),
    KEY("cluster_uuid", "its UUID", STRING),
    KEY("profile", "its timing profile", STRING),
    KEY("version", "version of botellad", STRING),
    KEY("up_ms", "how long botellad has run", INTEGER),
    OPT("generation", "version of the list of hosts", INTEGER),
    OPT("ca_host", "the host that has the CA key", STRING),
    OPT("corosync", "corosync is connected", BOOLEAN),
    OPT("listening", "the port for other hosts is open", BOOLEAN),
    OPT("manager", "this host manages all zones", BOOLEAN),
    KEY("hosts", "the hosts", ARRAY(&shape_host)),
    KEY("alarms", "texts of the alarms", ARRAY(STRING)),
    OPT("alarm_details", "the alarms, in the same order", ARRAY(OBJECT(
        OPT("id", "its id", STRING),
        OPT("local", "it is local to the host that answers, which its text omits", BOOLEAN),
        INCLUDE(shape_alarm_details)))),
    KEY("guests", "the first 500 guests", ARRAY(&shape_guest)),
    KEY("guests_total", "number of guests", INTEGER),
    KEY("cluster_volumes", "the volumes of all hosts", ARRAY(&shape_volume)),
    OPT("migrations", "migrations from and to this host", ARRAY(&shape_active_migration)),
    OPT("failover", "the state of failover", &shape_failover_status),
    OPT("net_lease", "the lease that cuts a fenced host's guests off the network", OBJECT(
        KEY("mode", "its setting", STRING),
        KEY("works", "it is in effect", BOOLEAN),
        KEY("why", "why it is not", STRING))),
    OPT("network_findings", "faults in this host's wiring", ARRAY(&shape_finding)));

const struct api_shape shape_invitation = TYPE("Invitation", "a token with which a host can join",
    KEY("token", "the secret", STRING),
    KEY("expires_s", "when it expires", INTEGER));

const struct api_shape shape_membership = TYPE("Membership", "a new member of a cluster",
    KEY("cluster", "name of the cluster", STRING),
    KEY("host", "name of the host", STRING),
    KEY("uuid", "its UUID", STRING),
    OPT("address", "its address", STRING),
    KEY("services", "what was done about its services", STRING));

const struct api_shape shape_drained_guest = TYPE("DrainedGuest",
    "a guest that a drain has shut down",
    KEY("guest", "its name", STRING),
    OPT("uuid", "its UUID", STRING),
    KEY("volume", "UUID of its volume", STRING));

const struct api_shape shape_metrics = TYPE("Metrics", "the load of a guest or host over time",
    KEY("kind", "guest or host", STRING),
    KEY("name", "its name", STRING),
    KEY("hosts", "the hosts that have samples", ARRAY(STRING)),
    KEY("range", "the period", STRING),
    KEY("step_s", "time between two points", INTEGER),
    KEY("times_ms", "the time of each point", ARRAY(INTEGER)),
    KEY("series", "for each metric, the average at each point", MAP(ARRAY(NULLABLE(NUMBER)))),
    KEY("peaks", "for each metric, the maximum at each point", MAP(ARRAY(NULLABLE(NUMBER)))),
    INCLUDE(shape_merged));

const struct api_shape shape_history_host = TYPE("HistoryHost", "the history database of one host",
    KEY("host", "name of the host", STRING),
    KEY("exports", "it exports to an external database", BOOLEAN),
    OPT("exported_ms", "when it last did", INTEGER),
    OPT("database_bytes", "size of the database", INTEGER),
    OPT("outbox_rows", "rows that wait for export", INTEGER),
    OPT("outbox_bytes", "their size", INTEGER),
    OPT("dropped_rows", "rows that were dropped before export", INTEGER),
    OPT("error", "the last error", STRING));

const struct api_shape shape_older = GROUP(
    KEY("more", "there may be older records", BOOLEAN),
    INCLUDE(shape_merged),
    INCLUDE(shape_warned));
/* clang-format on */
