/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives the step of backup/jobs/protection.h what botellad knows, and encodes its verdicts. */
#include "daemon/jobs/private.h"

#include "backup/jobs/settings.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "daemon/backup/targets.h"
#include "daemon/inventory/catalog.h"
#include "daemon/inventory/inventory.h"
#include "daemon/jobs/jobs.h"
#include "daemon/parts.h"
#include "daemon/settings/settings.h"
#include "daemon/state/select.h"

#include <assert.h>
#include <string.h>

/* A backup job, prepared for many guests. */
struct prepared_job {
    struct protection_job terms; /* without what depends on the guest */
    json_t *settings;            /* with the URL of its target */
    json_t *selector;            /* NULL if it is disabled */
    json_t *good;                /* ledger_good() */
};

struct verdicts {
    struct jobs *jobs;
    const json_t *view;
    json_t *names;   /* of the jobs */
    json_t *urls;    /* of the named targets */
    json_t *holders; /* { UUID: how many guests have it } */
    size_t count;
    struct prepared_job prepared[LEDGER_JOBS_MAX];
    struct protection_job terms[LEDGER_JOBS_MAX]; /* for the guest that is being judged */
};

json_t *
jobs_targets(const struct jobs *jobs)
{
    struct agent *agent = jobs->agent;
    json_auto_t *named = agent->settings ? settings_list(agent->settings, SETTINGS_TARGETS) : NULL;
    json_auto_t *names = ledger_names(&jobs->ledger);
    json_t *targets = json_object();
    const char *name;
    json_t *item;
    size_t i;

    json_object_foreach(named, name, item) {
        json_auto_t *access = targets_access(agent, name);
        json_t *login = json_object_get(access, "credentials");
        if (access)
            json_object_set(targets, json_str(access, "url"), login ? login : json_null());
    }

    /* A job's login has worked for its backups. */
    json_array_foreach(names, i, item) {
        const json_t *job = ledger_job(&jobs->ledger, json_string_value(item));
        json_auto_t *settings = targets_resolve_job(agent, json_object_get(job, "settings"));
        json_t *login = json_object_get(settings, "credentials");
        if (job_makes_backups(settings))
            json_object_set(targets, json_str(settings, "to"), login ? login : json_null());
    }
    return targets;
}

bool
jobs_is_cluster(const struct jobs *jobs, const char *uuid)
{
    return strcasecmp(uuid, jobs->agent->host.roster->uuid) == 0;
}

static void
prepare_job(struct verdicts *it, const char *name)
{
    const struct jobs *jobs = it->jobs;
    const json_t *job = ledger_job(&jobs->ledger, name);
    const json_t *settings = json_object_get(job, "settings");
    if (!job_makes_backups(settings) || it->count == LEDGER_JOBS_MAX)
        return;

    struct prepared_job *one = &it->prepared[it->count++];
    one->settings = targets_resolve_job(jobs->agent, settings);
    one->selector = job_flag(settings, "enabled") ? jobs_selector(job) : NULL;
    one->good = ledger_good(&jobs->ledger, name);
    one->terms = (struct protection_job){
        .name = name,
        .created_ms = json_number(job, "created_ms"),
        .url = json_str(one->settings, "to"),
        .sessions = job_text(one->settings, "session"),
        .max_age_ms = jobs_age_limit_ms(jobs, name),
    };
}

struct verdicts *
verdicts_open(struct jobs *jobs, const json_t *view, const char *only_job)
{
    struct verdicts *it = calloc(1, sizeof *it);
    if (!it)
        return NULL;
    it->jobs = jobs;
    it->view = view;
    it->names = only_job ? json_pack("[s]", only_job) : ledger_names(&jobs->ledger);
    it->urls = json_array();
    it->holders = json_object();

    json_t *item;
    size_t i;
    json_array_foreach(it->names, i, item)
        prepare_job(it, json_string_value(item));
    if (only_job)
        return it;

    json_auto_t *targets = jobs_targets(jobs);
    const char *url;
    json_object_foreach(targets, url, item)
        json_array_append_new(it->urls, json_string(url));

    json_array_foreach(json_object_get(view, "guests"), i, item) {
        const char *uuid = json_str(item, "uuid");
        json_object_set_new(it->holders, uuid, json_integer(json_number(it->holders, uuid) + 1));
    }
    return it;
}

void
verdicts_close(struct verdicts *it)
{
    if (!it)
        return;

    for (size_t i = 0; i < it->count; i++) {
        json_decref(it->prepared[i].settings);
        json_decref(it->prepared[i].selector);
        json_decref(it->prepared[i].good);
    }
    json_decref(it->names);
    json_decref(it->urls);
    json_decref(it->holders);
    free(it);
}

/* Returns "disks" or "left_out" of the guest's facts, or NULL. */
static json_t *
fact_of(const struct verdicts *it, const json_t *guest, const char *key)
{
    const struct inventory_entry *entry = inventory_table_find(it->jobs->agent->known,
                                                               json_str(guest, "volume_uuid"),
                                                               json_str(guest, "name"));
    return entry ? json_object_get(entry->facts, key) : NULL;
}

/* 'place' is NULL unless the guest shares its UUID. */
static struct protection_input
input_for(struct verdicts *it, const json_t *guest, const json_t *place)
{
    const char *uuid = json_str(guest, "uuid");
    bool is_cluster = jobs_is_cluster(it->jobs, uuid);
    const char *zone = is_cluster ? RECORD_CLUSTER_ZONE : jobs_zone_of(it->view, guest);

    for (size_t i = 0; i < it->count; i++) {
        const struct prepared_job *one = &it->prepared[i];
        it->terms[i] = one->terms;
        it->terms[i].is_scheduled = one->selector && jobs_selects(one->selector, it->view, guest);
        it->terms[i].succeeded_ms = json_number(jobs_last_success(one->good, uuid, place), "ms");
    }

    return (struct protection_input){
        .zone = zone ? zone : "",
        .place = json_string_value(place),
        .disks = fact_of(it, guest, "disks"),
        .folders = record_of(&it->jobs->kept.record, uuid),
        .jobs = it->terms,
        .job_count = it->count,
        .urls = it->urls,
        .now_ms = jobs_now_ms(),
    };
}

struct protection
verdicts_by_job(struct verdicts *it, const json_t *item)
{
    assert(it->count == 1);
    json_auto_t *place = json_object_get(item, "shared") ? select_place(item) : NULL;
    const struct protection_input input = input_for(it, item, place);
    return protection_by_job(&input, &input.jobs[0]);
}

static struct protection
judge_guest(struct verdicts *it, const json_t *guest)
{
    bool is_shared = json_number(it->holders, json_str(guest, "uuid")) > 1;
    json_auto_t *place = is_shared ? select_place(guest) : NULL;
    const struct protection_input input = input_for(it, guest, place);
    return protection_of_guest(&input);
}

/* Returns the members of the shape "Protection" that are about backups. */
static json_t *
encode(const struct verdicts *it, const json_t *guest, const struct protection *verdict)
{
    json_t *row = json_pack("{s:s, s:b, s:s*, s:s*}", "backup", protection_name(verdict->state),
                            "backup_scheduled", verdict->is_scheduled, "backup_job", verdict->job,
                            "backup_target", verdict->url);
    if (!verdict->point)
        return row;

    json_object_update_new(row, json_pack("{s:s, s:s, s:I, s:I, s:O*}", "backup_point",
                                          verdict->point, "backup_session", verdict->session,
                                          "backup_ms", (json_int_t)verdict->time_ms,
                                          "backup_seen_ms", (json_int_t)verdict->seen_ms,
                                          "backup_left_out", fact_of(it, guest, "left_out")));

    const json_t *disks = fact_of(it, guest, "disks");
    json_auto_t *lacking = protection_lacking(verdict, disks);
    json_t *held = json_array();
    json_t *disk;
    size_t i;
    json_array_foreach(disks, i, disk)
        if (json_array_has(verdict->files, disk))
            json_array_append(held, disk);

    json_object_set_new(row, "backup_disks", held);
    if (json_array_size(lacking))
        json_object_set(row, "backup_lacks", lacking);
    return row;
}

json_t *
jobs_backups(struct agent *agent)
{
    struct jobs *jobs = agent_part_self(agent, &part_jobs);
    if (!jobs)
        return NULL;

    json_auto_t *view = catalog_view(agent->inventory, NULL);
    struct verdicts *it = verdicts_open(jobs, view, NULL);
    if (!it)
        return NULL;

    json_t *backups = json_object();
    const json_t *guest;
    size_t i;
    json_array_foreach(json_object_get(view, "guests"), i, guest) {
        const struct protection verdict = judge_guest(it, guest);
        json_auto_t *key = json_sprintf("%s/%s", json_str(guest, "volume_uuid"),
                                        json_str(guest, "name"));
        json_object_set_new(backups, json_string_value(key), encode(it, guest, &verdict));
    }

    verdicts_close(it);
    return backups;
}

json_t *
jobs_unscheduled(struct jobs *jobs, const json_t *view)
{
    struct verdicts *it = verdicts_open(jobs, view, NULL);
    if (!it)
        return NULL;

    json_t *names = json_array();
    const json_t *guest;
    size_t i;
    json_array_foreach(json_object_get(view, "guests"), i, guest)
        if (!judge_guest(it, guest).is_scheduled)
            json_array_append(names, json_object_get(guest, "name"));

    verdicts_close(it);
    return names;
}
