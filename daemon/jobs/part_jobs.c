/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for scheduled backup jobs: it stores and replicates the ledger
 * (backup/jobs/ledger.h), and starts what is due. */
#include "daemon/parts.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/inventory/catalog.h"
#include "daemon/jobs/private.h"
#include "daemon/notices/notices.h"
#include "daemon/peers/gossip.h"
#include "daemon/peers/reach.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define FILE_VERSION 1
/* After its start a host waits for the others' ledgers: they may have run or deleted a job. */
#define WAIT_FOR_HOSTS_MS 20000
#define WAIT_FOR_LEDGERS_MS 3000
#define ALARM_PERIOD_MS 5000

int64_t
jobs_now_ms(void)
{
    return clock_wall_ns() / (int64_t)NS_PER_MS;
}

static int
store(struct jobs *jobs, enum writer_class kind)
{
    json_t *file = json_pack("{s:i, s:o}", "version", FILE_VERSION, "entries",
                             replica_entries(&jobs->ledger.map));
    CLEANUP_FREE char *text = json_dumps(file, JSON_COMPACT);
    json_decref(file);
    gossip_changed(jobs->agent->gossip);
    return writer_replace(jobs->path, text, 0600, kind);
}

void
jobs_changed(struct jobs *jobs)
{
    (void)store(jobs, WRITER_SYNCED);
}

int
jobs_commit(struct jobs *jobs)
{
    return store(jobs, WRITER_PROMISED);
}

/* A file that cannot be read is renamed, so that the next store() does not overwrite it. */
static void
load(struct jobs *jobs)
{
    char aside[sizeof jobs->path + 16];
    json_error_t error;
    if (access(jobs->path, F_OK) && errno == ENOENT)
        return;

    json_t *file = json_load_file(jobs->path, 0, &error);
    if (json_number(file, "version") == FILE_VERSION) {
        ledger_merge(&jobs->ledger, json_object_get(file, "entries"));
    } else {
        snprintf(aside, sizeof aside, "%s.unreadable", jobs->path);
        log_warn("cannot read %s: %s", jobs->path, file ? "unknown version" : error.text);
        jobs->set_aside = true;
        (void)rename(jobs->path, aside);
    }
    json_decref(file);
}

static uint64_t
source_changes(void *self)
{
    return ((const struct jobs *)self)->ledger.map.changes;
}

/* The job of a key NAME or NAME/HOST. */
static const json_t *
job_of(const struct jobs *jobs, const char *key)
{
    char name[64];
    snprintf(name, sizeof name, "%.*s", (int)strcspn(key, "/"), key);
    return ledger_job(&jobs->ledger, name);
}

/* A job that the host may not know reaches it as deleted, in case it has known it before. */
static json_t *
source_collect(void *self, const char *to, uint64_t after, uint64_t *ret_until)
{
    const struct jobs *jobs = self;
    json_t *all = ledger_collect(&jobs->ledger, after, ret_until), *entry;
    json_t *kept = all ? json_array() : NULL;
    size_t i;

    json_array_foreach(all, i, entry) {
        const char *key = json_str(entry, "key");
        if (zones_reaches(jobs->agent, to, jobs_zone(job_of(jobs, key))))
            json_array_append(kept, entry);
        else if (!strchr(key, '/'))
            json_array_append_new(kept, replica_blank(entry));
    }
    json_decref(all);
    return kept;
}

/* A former manager would otherwise keep its last change of a job for ever. */
static bool
overrule(struct jobs *jobs, const char *from, const json_t *entry)
{
    struct agent *agent = jobs->agent;
    bool is_job = !text_check_name(json_str(entry, "key"));
    if (!is_job || !zones_reaches_all(agent, agent->host.name) ||
        !zones_may_have_managed(agent, from))
        return false;
    return replica_overrule(&jobs->ledger.map, entry, from, jobs_now_ms());
}

static void
source_apply(void *self, const char *from, json_t *changes, bool all)
{
    struct jobs *jobs = self;
    json_t *allowed = json_array(), *entry;
    bool changed = false;
    size_t i;
    (void)all;

    json_array_foreach(changes, i, entry) {
        const char *key = json_str(entry, "key");
        const json_t *job = job_of(jobs, key);
        /* Runs may arrive before their job; they count only if its "created_ms" matches. */
        if (zones_may_write_job(jobs->agent, from, key, job ? jobs_zone(job) : ""))
            json_array_append(allowed, entry);
        else
            changed |= overrule(jobs, from, entry);
    }

    changed |= ledger_merge(&jobs->ledger, allowed);
    json_decref(allowed);
    if (!changed)
        return;

    jobs_mark_interrupted(jobs); /* if our file was lost, the others remember our runs */
    jobs_changed(jobs);
    jobs_bind_names(jobs, NULL);
}

static void
on_lost(void *agent, const char *name, const char *host, json_t *fields, json_t *value)
{
    char key[80];
    (void)value;
    snprintf(key, sizeof key, "jobs/%s", name);
    notices_add_conflict(agent, key, host, fields);
}

static const struct gossip_source source = {
    "jobs",
    source_changes,
    .apply = source_apply,
    .collect_for = source_collect,
};

static bool
is_live(const struct jobs *jobs, const char *host)
{
    return strcmp(host, jobs->agent->host.name) == 0 ||
           gossip_is_current(jobs->agent->gossip, host);
}

json_t *
jobs_absent(const struct jobs *jobs)
{
    const struct roster *roster = jobs->agent->host.roster;
    json_t *absent = json_object();

    for (size_t i = 0; i < roster->removed_count; i++)
        if (!roster_find(roster, roster->removed[i].name))
            json_object_set_new(absent, roster->removed[i].name, json_integer(INT64_MAX));

    for (unsigned i = 0; i < roster->host_count; i++) {
        const char *host = roster->hosts[i].name;
        uint64_t seen_ms = MAX_OF((uint64_t)json_number(jobs->seen, host), jobs->agent->started_ms);
        if (!is_live(jobs, host))
            json_object_set_new(absent, host, json_integer((json_int_t)(clock_now_ms() - seen_ms)));
    }
    return absent;
}

/* Returns whether this host is the first live manager, which speaks for the cluster in alarms. */
static bool
watch_hosts(struct jobs *jobs)
{
    const struct host *self = &jobs->agent->host;
    uint64_t now_ms = clock_now_ms();
    const char *first = NULL;
    unsigned live = 0;

    for (unsigned i = 0; i < self->roster->host_count; i++) {
        const char *host = self->roster->hosts[i].name;
        if (!is_live(jobs, host))
            continue;
        json_object_set_new(jobs->seen, host, json_integer((json_int_t)now_ms));
        live++;
        if (!first && zones_reaches_all(jobs->agent, host))
            first = host;
    }

    if (!jobs->settled_ms &&
        (live == self->roster->host_count || now_ms > jobs->agent->started_ms + WAIT_FOR_HOSTS_MS))
        jobs->settled_ms = now_ms + WAIT_FOR_LEDGERS_MS;
    return first && strcmp(first, self->name) == 0;
}

static void
start_if_due(struct jobs *jobs, const char *name, const json_t *absent)
{
    const json_t *job = ledger_job(&jobs->ledger, name);
    json_t *runs = ledger_runs(&jobs->ledger, name);
    struct job_plan plan = plan_job(job, runs, absent, jobs_now_ms());
    const char *runner = plan.slot_ms ? jobs_runner(jobs, job, absent) : NULL;
    json_decref(runs);
    if (runner && strcmp(runner, jobs->agent->host.name) == 0)
        jobs_start(jobs, name, plan);
}

static void
update_alarms(struct jobs *jobs, const json_t *names, bool speaks)
{
    const json_t *name;
    size_t i;
    uint64_t changes = jobs->ledger.map.changes + jobs->kept.record.map.changes;
    if (speaks && jobs->checked_changes == changes &&
        clock_now_ms() < jobs->checked_ms + ALARM_PERIOD_MS)
        return;

    json_object_clear(jobs->alarms);
    json_array_clear(jobs->protections);
    jobs->checked_ms = clock_now_ms();
    jobs->checked_changes = changes;

    const char *key;
    json_t *since;
    void *next;
    json_object_foreach_safe(jobs->unconfirmed, next, key, since)
        if (!speaks || !ledger_job(&jobs->ledger, key))
            json_object_del(jobs->unconfirmed, key);
    if (!speaks || !json_array_size(names))
        return;

    json_auto_t *view = catalog_view(jobs->agent->inventory, NULL);
    json_array_foreach(names, i, name) {
        jobs_update_guests(jobs, json_string_value(name), view);
        jobs_add_alarms(jobs, json_string_value(name), view, jobs->alarms);
    }
}

static void
on_tick(void *self, const struct inventory_table *table)
{
    struct jobs *jobs = self;
    bool speaks = watch_hosts(jobs);
    const json_t *name;
    size_t i;
    (void)table;

    jobs->ledger.now_ms = jobs_now_ms();
    jobs_record_tick(jobs);
    if (!jobs->agent->host.self || !jobs->settled_ms || clock_now_ms() < jobs->settled_ms)
        return;

    json_t *names = ledger_names(&jobs->ledger);
    json_t *absent = jobs_absent(jobs);
    json_array_foreach(names, i, name)
        start_if_due(jobs, json_string_value(name), absent);
    jobs_look_tick(jobs, absent, speaks);
    update_alarms(jobs, names, speaks);
    json_decref(absent);
    json_decref(names);
}

static void
add_status(void *self, json_t *status)
{
    const struct jobs *jobs = self;
    alarm_add_all(status, jobs->alarms);
    if (writer_error(jobs->path))
        alarm_raise(status, ALARM_JOBS_UNWRITABLE, NULL, "file", jobs->path, "why",
                    bot_strerror(writer_error(jobs->path)));
    if (jobs->set_aside && !json_object_size(jobs->ledger.map.entries))
        alarm_raise(status, ALARM_JOBS_UNREADABLE, NULL, "file", jobs->path);
}

static void
add_protections(void *self, json_t *list)
{
    json_array_extend(list, ((struct jobs *)self)->protections);
}

static void
close_part(void *self)
{
    struct jobs *jobs = self;
    jobs->agent->ledger = NULL;
    catalog_watch(jobs->agent->inventory, NULL, NULL);

    jobs_detach_runs(jobs);
    ledger_clear(&jobs->ledger);
    jobs_record_close(jobs);
    json_decref(jobs->looks.tried);
    json_decref(jobs->looks.keyed);
    json_decref(jobs->looks.keying);
    json_decref(jobs->unconfirmed);
    json_decref(jobs->seen);
    json_decref(jobs->alarms);
    json_decref(jobs->protections);
    free(jobs);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct jobs *jobs = calloc(1, sizeof *jobs);
    if (!jobs)
        return -ENOMEM;

    *jobs = (struct jobs){
        .agent = agent,
        .seen = json_object(),
        .alarms = json_object(),
        .protections = json_array(),
        .unconfirmed = json_object(),
        .looks.tried = json_object(),
        .looks.keyed = json_object(),
        .looks.keying = json_object(),
    };
    ledger_init(&jobs->ledger, agent->host.name);
    jobs->ledger.map.lost = on_lost;
    jobs->ledger.map.data = agent;
    host_path(agent->host.state_dir, "jobs.json", jobs->path, sizeof jobs->path);

    int error = jobs_add_verbs(jobs);
    if (error) {
        close_part(jobs);
        return error;
    }

    load(jobs);
    jobs_record_open(jobs);
    jobs_mark_interrupted(jobs);
    catalog_watch(agent->inventory, jobs_bind_names, jobs);
    gossip_add(agent->gossip, &source, jobs);
    agent->ledger = &jobs->ledger;
    *ret_self = jobs;
    return 0;
}

const struct agent_part part_jobs = {
    .name = "jobs",
    .open = open_part,
    .close = close_part,
    .status = add_status,
    .protections = add_protections,
    .inventory = on_tick,
};
