/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What follows from the ledger and the inventory: a job's guests, its host and its alarms. */
#include "daemon/jobs/private.h"

#include "backup/find.h"
#include "backup/jobs/settings.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/backup/targets.h"
#include "daemon/calls/viewer.h"
#include "daemon/inventory/catalog.h"
#include "daemon/inventory/inventory.h"
#include "daemon/jobs/jobs.h"
#include "daemon/parts.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/proofs.h"
#include "daemon/sites/sites.h"
#include "daemon/state/compare.h"
#include "daemon/state/select.h"
#include "hypervisor/conf/guest_drill.h"

#include <string.h>
#include <time.h>

#define ALARM_NAMES_MAX 5
#define GUESTS_BYTES_MAX (768 << 10) /* an answer holds 1 MiB */
#define UNCONFIRMED_GRACE_MS 600000  /* for a look at a large target */
#define ERRORS_SHOWN_MAX 500

/* From the inventory alone, so that hosts of all versions agree on who runs the job. */
static const char *
first_volume(const struct inventory_table *table, const json_t *job)
{
    json_auto_t *selector = jobs_selector(job);
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (select_matches(selector, entry->name, entry->guest.uuid, entry->guest.tags,
                           viewer_zone_of(table, entry->volume)) &&
            inventory_shows(table, entry))
            return entry->volume;
    }
    return NULL;
}

const char *
jobs_zone(const json_t *job)
{
    const json_t *settings = json_object_get(job, "settings");
    const char *zone = job_text(settings, "zone");
    bool selects_more = job_flag(settings, "all") || job_text(settings, "guests") ||
                        job_text(settings, "tag");

    /* The standby may be shared, and then takes no orders from one zone. */
    if (json_says(settings, "drill", drill_source_name(DRILL_FAILOVER)))
        return NULL;
    return zone && !selects_more && !text_check_name(zone) ? zone : NULL;
}

/* Returns the first live host of 'list' that sees the job's guests, or NULL.  Sets '*ret_any' if
 * 'list' has a host, live or not, that is not known to be barred from them. */
static const char *
first_live_of(const struct jobs *jobs, const json_t *job, const char *list, const json_t *absent,
              bool *ret_any)
{
    const struct roster *roster = jobs->agent->host.roster;
    json_t *names = job_words(list), *name;
    const char *found = NULL;
    size_t i;

    json_array_foreach(names, i, name) {
        const struct roster_host *host = roster_find(roster, json_string_value(name));
        if (host && !zones_reaches(jobs->agent, host->name, jobs_zone(job)))
            continue;
        *ret_any = true;
        if (!found && host && !json_object_get(absent, host->name))
            found = host->name;
    }

    json_decref(names);
    return found;
}

/* A host that has the first guest's volume is preferred: one of another zone may reach neither the
 * target nor the mail server. */
const char *
jobs_runner(const struct jobs *jobs, const json_t *job, const json_t *absent)
{
    const json_t *settings = json_object_get(job, "settings");
    const struct roster *roster = jobs->agent->host.roster;

    bool any = false;
    const char *listed = first_live_of(jobs, job, job_text(settings, "hosts"), absent, &any);
    if (any)
        return listed;

    const struct inventory_table *table = inventory_table(jobs->agent->inventory);
    const char *volume = first_volume(table, job);
    const char *fallback = NULL;
    for (unsigned i = 0; i < roster->host_count; i++) {
        const char *name = roster->hosts[i].name;
        const struct inventory_host *host = inventory_table_host(table, name);
        if (json_object_get(absent, name) || !zones_reaches(jobs->agent, name, jobs_zone(job)))
            continue;
        if (volume && host && inventory_host_volume(host, volume))
            return name;
        if (!fallback)
            fallback = name;
    }
    return fallback;
}

/* A copy has its original's UUID, but not its backups. */
const json_t *
jobs_last_success(const json_t *good, const char *uuid, const json_t *place)
{
    const json_t *last = json_object_get(good, uuid);
    const json_t *then = json_object_get(last, "place");
    bool is_copy = then && place && !json_equal(then, place);
    return is_copy ? NULL : last;
}

int64_t
jobs_age_limit_ms(const struct jobs *jobs, const char *name)
{
    const json_t *settings = json_object_get(ledger_job(&jobs->ledger, name), "settings");
    json_auto_t *run = jobs_last_run(jobs, name, false);
    return run_is(run, "running") ? job_max_age_ms(settings) : job_idle_age_ms(settings);
}

/* Whether a drill job passes over the guest of 'item', which is from a selection. */
static bool
is_skipped(const struct jobs *jobs, const json_t *job, enum drill_source source, const json_t *item)
{
    const struct inventory_table *table = jobs->agent->known;
    const struct inventory_entry *entry = inventory_table_find(table, json_str(item, "volume_uuid"),
                                                               json_str(item, "name"));
    if (!entry)
        return false;

    bool is_named = job_text(json_object_get(job, "settings"), "guests") != NULL;
    if (entry->guest.is_template || (!is_named && !guest_drill_decode(entry->guest.drill).enabled))
        return true;
    return source == DRILL_FAILOVER &&
           (!json_flag(entry->guest.placement, "restart") || !inventory_owner(table, entry));
}

/* Returns { UUID: { ms } }, as ledger_good().  A drill by hand counts, too. */
static json_t *
last_proofs(const struct jobs *jobs, const json_t *job, enum drill_source source)
{
    json_auto_t *settings = targets_resolve_job(jobs->agent, json_object_get(job, "settings"));
    json_auto_t *proofs = proofs_by_uuid(jobs->agent, source, job_text(settings, "from"));
    json_t *good = json_object();
    const char *uuid;
    json_t *proof;

    json_object_foreach(proofs, uuid, proof)
        if (json_number(proof, "proven_ms"))
            json_object_set_new(good, uuid,
                                json_pack("{s:O}", "ms", json_object_get(proof, "proven_ms")));
    return good;
}

/* Only a worker can list replicas, so these are the ones that a drill or this job has met. */
static json_t *
select_replicas(const struct jobs *jobs, const char *name)
{
    json_auto_t *proofs = proofs_by_uuid(jobs->agent, DRILL_REPLICA, NULL);
    json_auto_t *good = ledger_good(&jobs->ledger, name);
    json_auto_t *failing = ledger_failing(&jobs->ledger, name);
    const json_t *settings = json_object_get(ledger_job(&jobs->ledger, name), "settings");
    json_t *items = json_array();
    const char *uuid;
    json_t *proof;

    json_object_foreach(proofs, uuid, proof)
        if (json_object_get(good, uuid) || json_object_get(failing, uuid) ||
            (job_flag(settings, "all") && json_same(proof, settings, "site")))
            json_array_append_new(items, json_pack("{s:s, s:s}", "name", json_str(proof, "name"),
                                                   "uuid", uuid));

    /* The ledger alone does not tell whether one without a proof still exists. */
    json_auto_t *awaited = proofs_awaited(jobs->agent, DRILL_REPLICA);
    json_object_foreach(awaited, uuid, proof)
        if (json_object_get(failing, uuid) && !json_object_get(proofs, uuid))
            json_array_append_new(items, json_pack("{s:s, s:s}", "name", json_str(proof, "name"),
                                                   "uuid", uuid));
    return json_pack("{s:o, s:[]}", "guests", items, "deleted");
}

/* One job's guests, while they are being described. */
struct coverage {
    struct jobs *jobs;
    const char *name;
    const json_t *job;
    const json_t *good;        /* as ledger_good() */
    struct verdicts *verdicts; /* NULL unless it makes backups */
    int64_t max_age_ms;
};

/* Returns from when the age of a guest counts.  'last' is its value in 'good', or NULL. */
static int64_t
aged_since_ms(const struct coverage *it, const json_t *item, const json_t *last)
{
    if (last)
        return json_number(last, "ms");
    if (json_object_get(item, "error") || json_object_get(item, "shared"))
        return json_number(it->job, "created_ms");
    return ledger_joined_ms(&it->jobs->ledger, it->name, json_str(item, "uuid"));
}

/* Of a backup, only the restore point counts, and not the run that has made it. */
static json_t *
describe_guest(const struct coverage *it, const json_t *item)
{
    json_auto_t *place = json_object_get(item, "shared") ? select_place(item) : NULL;
    const json_t *last = jobs_last_success(it->good, json_str(item, "uuid"), place);
    struct protection verdict = { .time_ms = json_number(last, "ms") };
    if (it->verdicts)
        verdict = verdicts_by_job(it->verdicts, item);

    int64_t since_ms = verdict.point ? verdict.time_ms : aged_since_ms(it, item, last);
    json_int_t age_ms = jobs_now_ms() - since_ms;
    bool is_too_old = verdict.point ? verdict.is_too_old : compare_is_late(age_ms, it->max_age_ms);
    json_t *guest = json_pack("{s:s, s:s?, s:s*, s:o?, s:I, s:b, s:b}", "guest",
                              json_text(item, "name"), "uuid", rpc_args_text(item, "uuid"),
                              "volume_uuid", rpc_args_text(item, "volume_uuid"), "last_good_ms",
                              verdict.time_ms ? json_integer(verdict.time_ms) : NULL, "age_ms",
                              age_ms, "too_old", is_too_old, "damaged",
                              verdict.state == PROTECTION_DAMAGED);

    if (it->verdicts)
        json_object_set_new(guest, "backup", json_string(protection_name(verdict.state)));
    if (verdict.has_wrong_key)
        json_object_set_new(guest, "wrong_key", json_true());
    if (verdict.point)
        json_object_update_new(guest, json_pack("{s:s, s:I}", "point", verdict.point, "seen_ms",
                                                (json_int_t)verdict.seen_ms));
    return guest;
}

/* Returns the same for the cluster's configuration, or NULL if the job does not back that up.  Only
 * managers have its record. */
static json_t *
describe_configuration(const struct coverage *it)
{
    struct agent *agent = it->jobs->agent;
    if (!it->verdicts || !job_flag(json_object_get(it->job, "settings"), "cluster-config") ||
        !zones_reaches_all(agent, agent->host.name))
        return NULL;

    json_auto_t *item = json_pack("{s:s, s:s}", "name", BACKUP_CLUSTER_NAME, "uuid",
                                  agent->host.roster->uuid);
    return describe_guest(it, item);
}

/* Returns { guests: [{ guest, uuid, volume_uuid?, last_good_ms (null: none), age_ms, too_old,
 * damaged, backup?, wrong_key?, point?, seen_ms?, error? }], cluster_config?, deleted, away?,
 * errors: [TEXT] }, or NULL without memory.  "errors" are about what is not a known guest. */
static json_t *
coverage_of(struct jobs *jobs, const char *name, const json_t *view)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    const json_t *settings = json_object_get(job, "settings");
    enum drill_source source = DRILL_SOURCES;
    bool drills = drill_source_parse(job_drills(settings), &source);
    json_auto_t *good = drills ? last_proofs(jobs, job, source) : ledger_good(&jobs->ledger, name);
    const struct coverage it = {
        .jobs = jobs,
        .name = name,
        .job = job,
        .good = good,
        .verdicts = job_makes_backups(settings) ? verdicts_open(jobs, view, name) : NULL,
        .max_age_ms = jobs_age_limit_ms(jobs, name),
    };
    if (job_makes_backups(settings) && !it.verdicts)
        return NULL;

    json_auto_t *selector = jobs_selector(job);
    json_object_set_new(selector, "away", sites_away(jobs->agent));
    json_auto_t *selection = source == DRILL_REPLICA ? select_replicas(jobs, name)
                                                     : select_guests(view, selector);

    json_t *guests = json_array();
    json_t *errors = json_array();
    size_t failures = 0;
    const json_t *item;
    size_t i;
    json_array_foreach(json_object_get(selection, "guests"), i, item) {
        if (!rpc_args_text(item, "uuid") && !rpc_args_text(item, "volume_uuid")) {
            json_array_append_new(errors, json_sprintf("%s: %s", json_text(item, "name"),
                                                       json_text(item, "error")));
            continue;
        }
        if (drills && is_skipped(jobs, job, source, item))
            continue;

        json_t *guest = describe_guest(&it, item);
        const char *error = rpc_args_text(item, "error");
        if (error)
            json_object_set_new(guest, "error",
                                json_string(++failures > ERRORS_SHOWN_MAX ? "unavailable" : error));
        json_array_append_new(guests, guest);
    }

    json_t *configuration = describe_configuration(&it);
    verdicts_close(it.verdicts);
    return json_pack("{s:o, s:o*, s:O, s:O*, s:o}", "guests", guests, "cluster_config",
                     configuration, "deleted", json_object_get(selection, "deleted"), "away",
                     json_object_get(selection, "away"), "errors", errors);
}

json_t *
jobs_lost_backups(struct jobs *jobs, const char *name)
{
    json_auto_t *view = catalog_view(jobs->agent->inventory, NULL);
    json_auto_t *coverage = coverage_of(jobs, name, view);
    json_t *lost = json_object();
    const json_t *guest;
    size_t i;

    json_array_foreach(json_object_get(coverage, "guests"), i, guest)
        if (json_flag(guest, "damaged") || json_says(guest, "backup", "missing"))
            json_object_set_new(lost, json_str(guest, "uuid"), json_true());
    return lost;
}

json_t *
jobs_history(const struct jobs *jobs, const char *name)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    json_t *runs = ledger_runs(&jobs->ledger, name);
    json_t *absent = jobs_absent(jobs);
    json_t *run;
    size_t i;

    json_array_foreach(runs, i, run) {
        if (!run_is(run, "running") || plan_is_active(job, run, absent))
            continue;
        json_t *lost = json_copy(run);
        json_object_set_new(lost, "state", json_string("interrupted"));
        json_object_set_new(lost, "message", json_string("its host does not respond"));
        json_array_set_new(runs, i, lost);
    }
    json_decref(absent);
    return runs;
}

json_t *
jobs_last_run(const struct jobs *jobs, const char *name, bool ended)
{
    json_auto_t *runs = jobs_history(jobs, name);
    json_t *last = NULL;
    json_t *run;
    size_t i;

    json_array_foreach(runs, i, run) {
        bool has_verdict = !run_is(run, "running") && !run_is(run, "cancelled");
        if (!run_is(run, "skipped") && (has_verdict || !ended))
            last = run;
    }
    return json_incref(last);
}

static json_t *
time_zone_at(int64_t ms)
{
    struct tm local;
    return localtime_r(&(time_t){ ms / 1000 }, &local) ? rpc_json_text(local.tm_zone) : NULL;
}

/* Adds where a backup job's points are, and one of them that has passed a verification. */
static void
add_target(const struct jobs *jobs, const json_t *settings, json_t *result)
{
    json_auto_t *resolved = targets_resolve_job(jobs->agent, settings);
    const char *url = json_str(resolved, "to");
    const json_t *folder = record_verified(&jobs->kept.record, url);
    json_object_set_new(result, "target", json_string(url));
    if (!folder)
        return;

    const json_t *verified = json_object_get(folder, "verified");
    json_object_set_new(result, "verified",
                        json_pack("{s:s, s:s, s:I}", "uuid", json_str(folder, "uuid"), "point",
                                  json_str(verified, "point"), "time_ms",
                                  (json_int_t)json_number(verified, "time_ms")));
}

/* Leaves as many of 'guests' as fit into an answer. */
static void
shorten(json_t *guests)
{
    size_t bytes = 0;
    size_t count = 0;

    for (; count < json_array_size(guests) && count < GUESTS_SHOWN_MAX; count++) {
        json_t *guest = json_array_get(guests, count);
        json_object_del(guest, "volume_uuid");
        json_object_del(guest, "age_ms");
        bytes += json_dumpb(guest, NULL, 0, JSON_COMPACT);
        if (bytes > GUESTS_BYTES_MAX)
            break;
    }
    while (json_array_size(guests) > count)
        json_array_remove(guests, json_array_size(guests) - 1);
}

json_t *
jobs_describe(struct jobs *jobs, const char *name, const json_t *view, bool with_guests)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    json_t *settings = json_object_get(job, "settings");
    json_t *absent = jobs_absent(jobs);
    struct schedule schedule = job_schedule(settings);
    bool enabled = job_flag(settings, "enabled");
    json_int_t next_ms = enabled ? schedule_next(&schedule, jobs_now_ms() / 1000) * 1000 : 0;

    json_t *result = json_pack("{s:s, s:o?, s:b, s:s?, s:o?, s:I, s:o?}", "job", name, "settings",
                               jobs_shown_settings(job, view), "enabled", enabled, "host",
                               jobs_runner(jobs, job, absent), "next_ms",
                               next_ms ? json_integer(next_ms) : NULL, "max_age_ms",
                               (json_int_t)job_max_age_ms(settings), "last_run",
                               jobs_last_run(jobs, name, false));
    json_object_set(result, "created_ms", json_object_get(job, "created_ms"));
    json_object_set_new(result, "time_zone", time_zone_at(next_ms ? next_ms : jobs_now_ms()));
    json_decref(absent);
    if (job_makes_backups(settings))
        add_target(jobs, settings, result);

    json_auto_t *warnings = jobs_warnings(jobs, job, view);
    if (json_array_size(warnings))
        json_object_set(result, "warnings", warnings);

    if (with_guests) {
        json_object_update_new(result, coverage_of(jobs, name, view));
        json_t *guests = json_object_get(result, "guests");
        json_object_set_new(result, "guests_total",
                            json_integer((json_int_t)json_array_size(guests)));
        shorten(guests);
        json_object_del(json_object_get(result, "cluster_config"), "age_ms");
    }
    return result;
}

/* Whether a job would select the guest but for the case of its tag. */
static bool
misses_by_case(const json_t *selector, const json_t *guest)
{
    json_auto_t *tags = job_words(rpc_args_text(guest, "tags"));
    const char *tag = json_str(selector, "tag");
    if (json_array_has_text(tags, tag))
        return false;

    for (size_t i = 0; i < json_array_size(tags); i++)
        if (!strcasecmp(json_string_value(json_array_get(tags, i)), tag))
            return true;
    return false;
}

const char *
jobs_zone_of(const json_t *view, const json_t *guest)
{
    const json_t *volumes = json_object_get(view, "volumes");
    return rpc_args_text(json_object_get(volumes, json_str(guest, "volume_uuid")), "zone");
}

bool
jobs_selects(const json_t *selector, const json_t *view, const json_t *guest)
{
    return select_matches(selector, json_str(guest, "name"), rpc_args_text(guest, "uuid"),
                          rpc_args_text(guest, "tags"), jobs_zone_of(view, guest));
}

static void
add_case_alarm(json_t *alarms, const char *name, const json_t *job, const json_t *view)
{
    json_auto_t *selector = jobs_selector(job);
    if (!rpc_args_text(selector, "tag"))
        return;

    json_auto_t *missed = json_array();
    const char *zone = rpc_args_text(selector, "zone");
    const json_t *guest;
    size_t i;
    json_array_foreach(json_object_get(view, "guests"), i, guest) {
        const json_t *volume = json_object_get(json_object_get(view, "volumes"),
                                               json_str(guest, "volume_uuid"));
        if (json_array_size(missed) < ALARM_NAMES_MAX &&
            (!zone || json_says(volume, "zone", zone)) && misses_by_case(selector, guest))
            json_array_append(missed, json_object_get(guest, "name"));
    }

    if (json_array_size(missed))
        alarm_raise(alarms, ALARM_JOB_TAG_CASE, subject_job(name, jobs_zone(job)), "job", name,
                    "guests", json_incref(missed));
}

/* The alarm names one site: that of the first guest which is not backed up where it is. */
static void
add_away_alarm(json_t *alarms, const char *name, const json_t *job, const json_t *away)
{
    json_auto_t *names = json_array();
    const char *site = NULL;
    const json_t *guest;
    size_t i, count = 0;

    json_array_foreach(away, i, guest) {
        if (json_flag(guest, "backed_up") || (site && !json_says(guest, "site", site)))
            continue;
        site = json_str(guest, "site");
        if (count++ < ALARM_NAMES_MAX)
            json_array_append(names, json_object_get(guest, "name"));
    }

    if (count)
        alarm_raise(alarms, ALARM_BACKUP_AWAY, subject_job(name, jobs_zone(job)), "job", name,
                    "site", site, "guests", json_incref(names), "more",
                    count - json_array_size(names));
}

json_t *
jobs_objection(const struct jobs *jobs, const json_t *job, const json_t *view)
{
    const json_t *settings = json_object_get(job, "settings");
    const char *to = json_str(settings, "to");
    if (text_check_name(to) || job_text(settings, "key-file"))
        return NULL;

    /* The keys of 'zones' are the zones whose data would go to the target. */
    json_auto_t *selector = jobs_selector(job);
    json_auto_t *zones = json_object();
    json_t *item;
    size_t i;
    json_object_set(zones, job_text(settings, "zone"), json_true());
    json_array_foreach(json_object_get(view, "guests"), i, item)
        if (jobs_selects(selector, view, item))
            json_object_set(zones, jobs_zone_of(view, item), json_true());

    if (job_flag(settings, "cluster-config")) {
        json_t *why = targets_objection(jobs->agent, to, NULL);
        if (why)
            return why;
    }
    const char *zone;
    json_object_foreach(zones, zone, item) {
        json_t *why = targets_objection(jobs->agent, to, zone);
        if (why)
            return why;
    }
    return NULL;
}

/* After an upgrade or a new URL, a look at the target comes before the alarm. */
static bool
has_long_been_unconfirmed(struct jobs *jobs, const char *name, const json_t *guests)
{
    if (!json_find(guests, "backup", protection_name(PROTECTION_UNCONFIRMED))) {
        json_object_del(jobs->unconfirmed, name);
        return false;
    }

    if (!json_object_get(jobs->unconfirmed, name))
        json_object_set_new(jobs->unconfirmed, name, json_integer((json_int_t)clock_now_ms()));
    return clock_now_ms() > (uint64_t)json_number(jobs->unconfirmed, name) + UNCONFIRMED_GRACE_MS;
}

void
jobs_add_alarms(struct jobs *jobs, const char *name, const json_t *view, json_t *alarms)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    json_auto_t *coverage = coverage_of(jobs, name, view);
    json_auto_t *run = jobs_last_run(jobs, name, true);
    const json_t *settings = json_object_get(job, "settings");
    bool snapshots = job_takes_snapshots(settings);
    const char *drill = job_drills(settings);

    if (run_is(run, "failed") || run_is(run, "interrupted"))
        alarm_raise(alarms, ALARM_JOB_FAILED, subject_job(name, jobs_zone(job)), "job", name,
                    "interrupted", run_is(run, "interrupted"), "snapshots", snapshots, "drill",
                    drill);
    else if (json_array_size(json_object_get(run, "warnings")))
        alarm_raise(alarms, ALARM_JOB_WARNINGS, subject_job(name, jobs_zone(job)), "job", name,
                    "snapshots", snapshots, "drill", drill);

    bool enabled = job_flag(settings, "enabled");
    if (job_makes_backups(settings) && enabled)
        add_away_alarm(alarms, name, job, json_object_get(coverage, "away"));
    add_case_alarm(alarms, name, job, view);
    json_t *objection = enabled ? jobs_objection(jobs, job, view) : NULL;
    if (objection)
        alarm_raise(alarms, ALARM_JOB_TARGET, subject_job(name, jobs_zone(job)), "job", name, "why",
                    objection);

    json_t *guests = json_object_get(coverage, "guests");
    json_array_append(guests, json_object_get(coverage, "cluster_config"));
    json_array_append_new(jobs->protections,
                          notice_values("job", name, "max_age_ms", jobs_age_limit_ms(jobs, name),
                                        "snapshots", snapshots, "drill", drill, "guests",
                                        json_incref(guests), "unconfirmed",
                                        has_long_been_unconfirmed(jobs, name, guests)));
}

static void
add_overdue(json_t *overdue, const char *source, const json_t *coverage)
{
    const json_t *guest;
    size_t i;

    json_array_foreach(json_object_get(coverage, "guests"), i, guest) {
        json_auto_t *key = json_sprintf("%s %s", source, json_str(guest, "uuid"));
        if (json_flag(guest, "too_old"))
            json_object_set_new(overdue, json_string_value(key), json_true());
    }
}

json_t *
jobs_overdue_drills(struct agent *agent)
{
    struct jobs *jobs = agent_part_self(agent, &part_jobs);
    if (!jobs)
        return NULL;

    json_auto_t *view = NULL;
    json_auto_t *names = ledger_names(&jobs->ledger);
    json_t *overdue = json_object();
    const json_t *item;
    size_t i;

    json_array_foreach(names, i, item) {
        const char *name = json_string_value(item);
        const json_t *settings = json_object_get(ledger_job(&jobs->ledger, name), "settings");
        if (!job_flag(settings, "enabled") || !job_drills(settings))
            continue;

        if (!view)
            view = catalog_view(agent->inventory, NULL);
        json_auto_t *coverage = coverage_of(jobs, name, view);
        add_overdue(overdue, job_drills(settings), coverage);
    }
    return overdue;
}
