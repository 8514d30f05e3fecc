/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shapes that many kinds of verbs share. */
#include "api/shapes.h"

/* clang-format off */
const struct api_shape shape_string = { SHAPE_STRING };
const struct api_shape shape_integer = { SHAPE_INTEGER };
const struct api_shape shape_number = { SHAPE_NUMBER };
const struct api_shape shape_boolean = { SHAPE_BOOLEAN };

const struct api_shape shape_empty = { SHAPE_OBJECT, "Empty", "an object without keys" };

const struct api_shape shape_failure = TYPE("Failure", "an error",
    KEY("code", "symbolic name, such as ENOENT", STRING),
    KEY("number", "negative error number", INTEGER),
    KEY("message", "what went wrong", STRING));

const struct api_shape shape_role = {
    SHAPE_STRING, "Role", "a role; each includes the ones before it",
    .values = VALUES("none", "viewer", "operator", "owner", "administrator"),
};

const struct api_shape shape_settings = TYPE("Settings", "the values of a group of settings",
    KEY("settings", "the value of each key", MAP(STRING)),
    INCLUDE(shape_warned));

const struct api_shape shape_tasked = GROUP(
    OPT("task", "id of the task, if one was started", STRING),
    OPT("host", "the host that does the work", STRING),
    OPT("incomplete", "set if only part of the work was done", &shape_failure));

const struct api_shape shape_warned = GROUP(
    OPT("name_warnings", "arguments that may not do what was meant: unknown networks, bridges, "
        "groups, hosts and tags, ambiguous durations and sizes, damaged SSH keys, and the other "
        "findings of change.check", ARRAY(STRING)));

const struct api_shape shape_merged = GROUP(
    KEY("unreachable", "hosts that did not respond; their part is missing", ARRAY(STRING)));

const struct api_shape shape_paged = GROUP(
    OPT("next_cursor", "on the last item of a page: the cursor of the next page", STRING));

const struct api_shape shape_of_guest = GROUP(
    KEY("guest", "name of the guest", STRING),
    KEY("host", "the host that did the work", STRING));

const struct api_shape shape_guest_reference = TYPE("GuestReference",
    "the guest that a record is about",
    OPT("guest", "present name of the guest", STRING),
    OPT("guest_was", "its name at that time, if that was different", STRING),
    OPT("guest_uuid", "its UUID", NULLABLE(STRING)),
    OPT("volume_uuid", "UUID of its volume", NULLABLE(STRING)),
    OPT("uuid_shared", "another guest has the same UUID", BOOLEAN));

const struct api_shape shape_subject = TYPE("Subject", "what an alarm or event is about",
    INCLUDE(shape_guest_reference),
    OPT("host", "a host", STRING),
    OPT("zone", "a zone", STRING),
    OPT("job", "a backup job", STRING));

const struct api_shape shape_value_change = TYPE("ValueChange", "the old and new value of a key",
    KEY("key", "a key of guest.conf; or SECTION/ENTRY/FIELD of the cluster settings", STRING),
    OPT("from", "the old value, cut after 200 bytes; null: it was not set", NULLABLE(STRING)),
    OPT("to", "the new value, likewise", NULLABLE(STRING)),
    OPT("hidden", "the values may be secret, and were not recorded", BOOLEAN));

const struct api_shape shape_progress = TYPE("Progress", "how far a task has come",
    OPT("text", "what it is doing", STRING),
    OPT("percent", "share that is done, from 0 to 100", NUMBER),
    OPT("done_bytes", "bytes done", INTEGER),
    OPT("total_bytes", "bytes in all", INTEGER),
    OPT("eta_ms", "estimated time left", NULLABLE(INTEGER)),
    OPT("wait_ms", "the time limit of a step that reports no progress", INTEGER),
    OPT("imported", "name and uuid of a guest that has just arrived from vSphere", MAP(STRING)),
    OPT("ask", "the text asks the administrator to act", BOOLEAN),
    OPT("state", "phase of a migration or of a network change", STRING),
    OPT("transferred", "bytes of memory sent", INTEGER),
    OPT("remaining", "bytes of memory still to send", INTEGER),
    OPT("total", "bytes of memory in all", INTEGER),
    OPT("slowed_percent", "how much the guest's CPUs are throttled", INTEGER),
    OPT("warning", "a warning", STRING),
    OPT("moved", "the migration that has just ended", &shape_migration),
    OPT("ended", "the guest of a bulk action that has just ended", &shape_bulk_guest),
    OPT("finished", "the backup that has just ended", &shape_guest_backup),
    OPT("session", "its backup session", STRING),
    OPT("restored", "the restore that has just ended", &shape_restored),
    OPT("restoring", "the live restore that has just begun", &shape_restored),
    OPT("step", "the step of a rolling maintenance", OBJECT(
        KEY("host", "the host in turn", STRING),
        KEY("phase", "its phase", STRING),
        OPT("plan", "the plan that an upgrade has just made", &shape_upgrade_plan),
        KEY("text", "description", STRING))));

const struct api_shape shape_task = TYPE("Task", "a long call, which continues without its caller",
    KEY("id", "HOST:NUMBER", STRING),
    KEY("host", "the host that runs it", STRING),
    KEY("call", "the call, such as guest.start", STRING),
    KEY("target", "what it acts on", STRING),
    KEY("owner", "who started it, as USER@HOST", STRING),
    KEY("state", "its state", ENUM("running", "done", "failed", "cancelled")),
    KEY("started_ms", "when it started", INTEGER),
    OPT("ended_ms", "when it ended", INTEGER),
    OPT("time_ms", "in the history: when it ended", INTEGER),
    INCLUDE(shape_guest_reference),
    OPT("volume", "the volume that it acts on", STRING),
    OPT("by_selector", "it selects its guests by tag or zone", BOOLEAN),
    OPT("action", "of a bulk action: the call that it makes for each guest", STRING),
    OPT("counts", "of a bulk action: how many guests", OBJECT(
        KEY("total", "it has", INTEGER),
        KEY("succeeded", "are done, or needed no change", INTEGER),
        KEY("failed", "have failed", INTEGER),
        KEY("warned", "are done with a warning", INTEGER))),
    OPT("repeats", "the bulk action that it repeats", STRING),
    OPT("with_unknown", "it also repeats the guests whose outcome was unknown", BOOLEAN),
    OPT("copy", "its host does not respond, and this is what another host knows of it", BOOLEAN),
    OPT("part_of", "the bulk action that has started it", STRING),
    OPT("progress", "while it runs", &shape_progress),
    OPT("error", "why it failed", &shape_failure),
    OPT("result", "the result of the call; not in lists", CALL_RESULT),
    INCLUDE(shape_paged));

const struct api_shape shape_audit_record = TYPE("AuditRecord", "a call in the audit log",
    OPT("id", "the same on each host that the call passed", STRING),
    KEY("time_ms", "when it ended", INTEGER),
    KEY("actor", "the caller, as USER@HOST", STRING),
    OPT("uid", "the caller's user id", INTEGER),
    OPT("via", "the host that relayed it", STRING),
    KEY("call", "the call", STRING),
    OPT("args", "its arguments; for guest.set, \"keys\" replaces the values", CALL_ARGUMENTS),
    KEY("host", "the host that ran it", STRING),
    OPT("task", "id of its task", STRING),
    OPT("part_of", "the bulk action that has made the call", STRING),
    OPT("changes", "the old and new values of what it has changed", ARRAY(&shape_value_change)),
    OPT("about", "the objects of a call that is not about a guest: host/NAME, volume/UUID, "
        "zone/NAME, job/NAME, target/NAME and settings/SECTION", ARRAY(STRING)),
    KEY("outcome", "done, started, failed, cancelled, denied or unknown", STRING),
    KEY("duration_ms", "how long it took", INTEGER),
    INCLUDE(shape_guest_reference),
    OPT("refusals_omitted", "refusals before it that the rate limit left out", INTEGER),
    OPT("error", "why it failed", &shape_failure),
    INCLUDE(shape_paged));

const struct api_shape shape_grant = TYPE("Grant", "a role that a group has",
    KEY("group", "the group", STRING),
    KEY("role", "its role", &shape_role),
    KEY("scope", "what the role applies to", ENUM("cluster", "zone", "tag", "guest")),
    KEY("name", "name of the zone, tag or guest", STRING),
    OPT("sid", "the SID that the group's name stands for", STRING),
    OPT("group_now", "that SID's name, if it has changed; empty if none is known", STRING),
    OPT("sign_on", "by single sign-on it goes to one account, to none yet, or to the first "
        "with that name", ENUM("bound", "unbound", "name")),
    OPT("strict", "a name that a user can choose at the provider does not give it", BOOLEAN),
    OPT("uuid", "UUID of the guest", STRING),
    INCLUDE(shape_warned),
    INCLUDE(shape_paged));

const struct api_shape shape_session = TYPE("Session", "a user and their roles",
    KEY("user", "name of the user", STRING),
    KEY("kind", "how they were authenticated", STRING),
    KEY("groups", "their groups", ARRAY(STRING)),
    KEY("role", "their role on the cluster", &shape_role),
    KEY("grants", "the grants that apply to them", ARRAY(&shape_grant)),
    KEY("can_create", "they may create guests", BOOLEAN),
    OPT("expires_ms", "when the session ends", INTEGER),
    OPT("recovery_codes", "after the first login with a second factor", ARRAY(STRING)),
    OPT("token", "after a login: the secret of the session", STRING));

const struct api_shape shape_login = TYPE("Login", "an open session",
    KEY("user", "name of the user", STRING),
    KEY("kind", "how they were authenticated", STRING),
    OPT("source", "the address they came from", STRING),
    OPT("subject", "the claim sub of a single sign-on", STRING),
    KEY("host", "the host that holds the session", STRING),
    KEY("started_ms", "when it began", INTEGER),
    KEY("expires_ms", "when it ends", INTEGER),
    INCLUDE(shape_paged));

const struct api_shape shape_token = TYPE("Token", "an API token",
    KEY("name", "its name", STRING),
    KEY("role", "its role on the cluster", &shape_role),
    KEY("groups", "the groups whose grants it has", ARRAY(STRING)),
    KEY("created_ms", "when it was created", INTEGER),
    KEY("created_by", "who created it", STRING),
    OPT("account", "the user with whose account it ends", STRING),
    OPT("expires_ms", "when it expires", INTEGER),
    OPT("disabled", "it comes from a backup of the cluster, and is not valid yet", BOOLEAN),
    INCLUDE(shape_paged));

const struct api_shape shape_directory = TYPE("Directory", "the directory that checks passwords",
    KEY("configured", "a directory is set", BOOLEAN),
    OPT("domain", "its DNS domain", STRING),
    OPT("servers", "URLs of its servers", ARRAY(STRING)),
    KEY("has_ca", "a CA certificate is stored for it", BOOLEAN));
/* clang-format on */
