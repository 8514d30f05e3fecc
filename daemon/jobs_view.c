/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What follows from the ledger and the inventory: a job's guests, its host and its alarms. */
#include "daemon/jobs_private.h"

#include "backup/jobs/settings.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"
#include "daemon/zones/zones.h"

#include <stdio.h>
#include <string.h>

#define ALARM_NAMES_MAX 5
#define GUESTS_SHOWN_MAX 4096

static const char *
zone_of(const struct inventory_table *table, const char *volume)
{
    const char *zone = NULL;
    for (size_t i = 0; !zone && i < table->host_count; i++)
        zone = rpc_args_text(inventory_host_volume(&table->hosts[i], volume), "zone");
    return zone;
}

static bool
covers(const json_t *settings, const struct inventory_table *table,
       const struct inventory_entry *entry)
{
    const char *zone = job_text(settings, "zone") ? zone_of(table, entry->volume) : NULL;
    return job_selects(settings, entry->name, rpc_args_text(entry->facts, "uuid"),
                       rpc_args_text(entry->facts, "tags"), zone) &&
           inventory_shows(table, entry);
}

const char *
jobs_zone(const json_t *job)
{
    const json_t *settings = json_object_get(job, "settings");
    const char *zone = job_text(settings, "zone");
    bool more = job_flag(settings, "all") || job_text(settings, "guests") ||
                job_text(settings, "tag");
    return zone && !more && !text_check_name(zone) ? zone : NULL;
}

/* '*ret_any': one of the hosts sees the job's guests, live or not. */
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
    const char *volume = NULL, *fallback = NULL;
    bool any = false;
    const char *listed = first_live_of(jobs, job, job_text(settings, "hosts"), absent, &any);
    if (any)
        return listed;
    const struct inventory_table *table = inventory_table(jobs->agent->inventory);
    for (size_t i = 0; !volume && i < table->count; i++)
        if (covers(settings, table, table->entries[i]))
            volume = table->entries[i]->volume;
    for (unsigned i = 0; i < roster->host_count; i++) {
        const char *name = roster->hosts[i].name;
        const struct inventory_host *host = inventory_table_host(table, name);
        if (json_object_get(absent, name) || !zones_reaches(jobs->agent, name, jobs_zone(job)))
            continue;
        if (volume && host && inventory_host_volume(host, volume))
            return name;
        fallback = fallback ? fallback : name;
    }
    return fallback;
}

/* Returns [{guest, uuid, last_good_ms (null: never), too_old}]. */
static json_t *
guests_of(const struct jobs *jobs, const char *name)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    const json_t *settings = json_object_get(job, "settings");
    const struct inventory_table *table = inventory_table(jobs->agent->inventory);
    json_t *good = ledger_good(&jobs->ledger, name), *guests = json_array();
    int64_t max_age_ms = job_max_age_ms(settings), limit_ms = jobs_now_ms() - max_age_ms;
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        const char *uuid = rpc_args_text(entry->facts, "uuid");
        if (!covers(settings, table, entry))
            continue;
        json_t *time = uuid ? json_object_get(good, uuid) : NULL;
        int64_t since_ms = time ? json_integer_value(time) : json_number(job, "created_ms");
        json_array_append_new(guests, json_pack("{s:s, s:s?, s:O?, s:b}", "guest", entry->name,
                                                "uuid", uuid, "last_good_ms", time, "too_old",
                                                max_age_ms && since_ms < limit_ms));
    }
    json_decref(good);
    return guests;
}

json_t *
jobs_history(const struct jobs *jobs, const char *name)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    json_t *runs = ledger_runs(&jobs->ledger, name), *absent = jobs_absent(jobs), *run;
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

/* Returns the last run that was not skipped and, if 'ended', has a verdict; or NULL. */
static json_t *
last_run(const struct jobs *jobs, const char *name, bool ended)
{
    json_t *runs = jobs_history(jobs, name), *run, *last = NULL;
    size_t i;
    json_array_foreach(runs, i, run)
        if (!run_is(run, "skipped") &&
            !(ended && (run_is(run, "running") || run_is(run, "cancelled"))))
            last = run;
    json_incref(last);
    json_decref(runs);
    return last;
}

json_t *
jobs_describe(const struct jobs *jobs, const char *name, bool with_guests)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    json_t *settings = json_object_get(job, "settings"), *absent = jobs_absent(jobs);
    struct schedule schedule = job_schedule(settings);
    bool enabled = job_flag(settings, "enabled");
    json_int_t next_ms = enabled ? schedule_next(&schedule, jobs_now_ms() / 1000) * 1000 : 0;
    json_t *result = json_pack("{s:s, s:O?, s:b, s:s?, s:o?, s:I, s:o?}", "job", name, "settings",
                               settings, "enabled", enabled, "host", jobs_runner(jobs, job, absent),
                               "next_ms", next_ms ? json_integer(next_ms) : NULL, "max_age_ms",
                               (json_int_t)job_max_age_ms(settings), "last_run",
                               last_run(jobs, name, false));
    json_decref(absent);
    if (with_guests) {
        json_t *guests = guests_of(jobs, name);
        json_object_set_new(result, "guests_total",
                            json_integer((json_int_t)json_array_size(guests)));
        while (json_array_size(guests) > GUESTS_SHOWN_MAX)
            json_array_remove(guests, json_array_size(guests) - 1);
        json_object_set_new(result, "guests", guests);
    }
    return result;
}

static void
add_age_alarm(const struct jobs *jobs, const char *name, json_t *alarms)
{
    const json_t *settings = json_object_get(ledger_job(&jobs->ledger, name), "settings");
    json_t *guests = guests_of(jobs, name), *guest;
    char names[ALARM_NAMES_MAX * 66 + 32] = "", age[32];
    size_t i, count = 0, used = 0;
    json_array_foreach(guests, i, guest)
        if (json_is_true(json_object_get(guest, "too_old")) && count++ < ALARM_NAMES_MAX)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%.63s", used ? ", " : "",
                                     json_text(guest, "guest"));
    if (count > ALARM_NAMES_MAX)
        snprintf(names + used, sizeof names - used, " and %zu more", count - ALARM_NAMES_MAX);
    text_duration((uint64_t)job_max_age_ms(settings), age, sizeof age);
    if (count)
        json_array_append_new(alarms,
                              json_sprintf("backup job %s: no good backup in the last %s of %s; "
                                           "see: botella job show %s",
                                           name, age, names, name));
    json_decref(guests);
}

void
jobs_add_alarms(const struct jobs *jobs, const char *name, json_t *alarms)
{
    json_t *run = last_run(jobs, name, true);
    const char *what = run_is(run, "failed")                               ? "failed"
                       : run_is(run, "interrupted")                        ? "was interrupted"
                       : json_array_size(json_object_get(run, "warnings")) ? "had warnings"
                                                                           : NULL;
    if (what)
        json_array_append_new(
            alarms, json_sprintf("backup job %s: the last run %s; see: botella job log %s", name,
                                 what, name));
    json_decref(run);
    add_age_alarm(jobs, name, alarms);
}
