/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A snapshot is named after its job and its scheduled time, so two hosts that both run a slot take
 * one snapshot.  What belongs to the job is decided by botellad's notes, never by a name.
 */
#include "backup/jobs/snapshots.h"

#include "api/args.h"
#include "backup/jobs/settings.h"
#include "backup/retention.h"
#include "backup/worker/health.h"
#include "backup/worker/select.h"
#include "base/mutate.h"
#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* The snapshot of one guest. */
struct taking {
    struct backup_job *job;
    const json_t *guest; /* as selected */
    const char *name;    /* of the snapshot */
    json_t *report;
};

static const json_t *
settings_of(const struct backup_job *job)
{
    return json_object_get(job->op.args, "settings");
}

static void
warn(const struct taking *it, const char *what)
{
    struct target_error text;
    backup_fail(&text, 0, "%s: %s", what, it->job->why.text);
    json_array_append_new(json_object_get(it->report, "warnings"), rpc_json_text(text.text));
    json_array_append_new(json_object_get(it->job->op.result, "warnings"),
                          rpc_json_text(text.text));
}

static int
call(const struct taking *it, const char *verb, const char *snapshot, json_t **ret_result)
{
    json_t *args = json_pack("{s:s, s:s, s:s*, s:s*}", "guest", json_str(it->guest, "name"),
                             "volume", json_str(it->guest, "volume_uuid"), "snapshot", snapshot,
                             "job", snapshot ? json_str(it->job->op.args, "job") : NULL);
    return backup_job_insist(it->job, verb, args, ret_result);
}

/* A snapshot of the disks is better than none. */
static int
create(const struct taking *it)
{
    bool with_memory = strcmp(job_text(settings_of(it->job), "snapshot"), "memory") == 0;
    json_auto_t *result = NULL;
    int error = 0;

    if (with_memory) {
        error = call(it, "snapshot.create_memory", it->name, &result);
        if (error == BOT_EREFUSED)
            warn(it, "the snapshot has no memory");
    }
    if (!with_memory || error == BOT_EREFUSED || error == BOT_ENOTRUNNING)
        error = call(it, "snapshot.create", it->name, &result);

    json_object_set(it->report, "consistency", json_object_get(result, "consistency"));
    json_object_set_new(it->report, "kind",
                        json_string(json_object_get(result, "memory") ? "memory" : "disks"));
    return error == -EEXIST ? 0 : error;
}

/* Returns a number that is higher for a younger snapshot: its time, but above those of its
 * ancestors, whatever the clock said. */
static json_int_t
order_of(const json_t *by_name, const json_t *snapshot)
{
    json_int_t order = 0, most = (json_int_t)json_object_size(by_name);
    for (json_int_t depth = 0; snapshot && depth < most; depth++) {
        if (json_object_get(snapshot, "order"))
            return MAX_OF(order, json_number(snapshot, "order") + depth);
        order = MAX_OF(order, json_number(snapshot, "created_ns") + depth);
        snapshot = json_object_get(by_name, json_str(snapshot, "parent"));
    }
    return order;
}

/* Returns this job's snapshots, newest first; NULL if the new one is not among them. */
static json_t *
own_snapshots(const struct taking *it, const json_t *list)
{
    json_auto_t *own = json_array();
    json_auto_t *by_name = json_object();
    bool has_new = MUTATE(JOB_NO_NEWER);
    json_t *snapshot;
    size_t i;

    json_array_foreach(list, i, snapshot)
        json_object_set(by_name, json_str(snapshot, "snapshot"), snapshot);

    json_array_foreach(list, i, snapshot) {
        if (!json_same(snapshot, it->job->op.args, "job"))
            continue;
        has_new = has_new || json_says(snapshot, "snapshot", it->name);

        json_int_t order = order_of(by_name, snapshot);
        size_t at = 0;
        json_object_set_new(snapshot, "order", json_integer(order));
        while (json_number(json_array_get(own, at), "order") > order)
            at++;
        json_array_insert(own, at, snapshot);
    }

    return has_new ? json_incref(own) : NULL;
}

/* The older snapshots may be the only ones with the right data. */
static bool
may_prune(const struct taking *it)
{
    if (op_volume(&it->job->op, json_str(it->guest, "volume_uuid")))
        return health_allows_pruning_of(it->job, it->guest);

    json_auto_t *shown = NULL;
    return call(it, "guest.show", NULL, &shown) == 0 && health_allows_pruning_of(it->job, shown);
}

static int
prune(const struct taking *it)
{
    struct backup_job *job = it->job;
    struct backup_keep keep;
    int error = backup_keep_parse(job_text(settings_of(job), "keep"), &keep, job->why.text,
                                  sizeof job->why.text);
    if (error)
        return error;

    json_auto_t *list = NULL;
    error = call(it, "snapshot.list", NULL, &list);
    if (error)
        return error;
    json_auto_t *own = own_snapshots(it, list);
    if (!own)
        return backup_fail(&job->why, -EEXIST, "its snapshot %s is not this job's", it->name);
    if (!may_prune(it)) {
        warn(it, "no snapshot was deleted");
        return 0;
    }

    size_t count = json_array_size(own);
    CLEANUP_FREE int64_t *times_ms = calloc(count, sizeof *times_ms);
    CLEANUP_FREE bool *kept = calloc(count, sizeof *kept);
    if (!times_ms || !kept)
        return backup_fail(&job->why, -ENOMEM, "out of memory");
    for (size_t i = 0; i < count; i++)
        times_ms[i] = json_number(json_array_get(own, i), "created_ns") / 1000000;
    backup_keep_select(&keep, times_ms, count, kept);

    for (size_t i = 0; i < count && !op_serve_cancelled(); i++) {
        const char *name = json_str(json_array_get(own, i), "snapshot");
        if (kept[i] || strcmp(name, it->name) == 0)
            continue;

        error = call(it, "snapshot.delete", name, NULL);
        if (!error)
            json_array_append_new(json_object_get(it->report, "pruned"), json_string(name));
        else if (error != -ENOENT)
            warn(it, "an expired snapshot was not deleted");
    }
    return 0;
}

static json_t *
take(struct backup_job *job, const json_t *guest, const char *name)
{
    int64_t began_ms = backup_wall_ms();
    json_t *report = json_pack("{s:s, s:s*, s:s*, s:s, s:[], s:[], s:[], s:s}", "guest",
                               json_text(guest, "name"), "uuid", rpc_args_text(guest, "uuid"),
                               "volume", rpc_args_text(guest, "volume_label"), "point", name,
                               "left_out", "pruned", "warnings", "host", backup_job_host(job));
    const struct taking it = { .job = job, .guest = guest, .name = name, .report = report };

    backup_job_activity(job, "%s: taking a snapshot", json_text(guest, "name"));
    int error = backup_selected_error(job, guest);
    if (!error)
        error = create(&it);
    if ((!error || MUTATE(JOB_NO_NEWER)) && job_text(settings_of(job), "keep"))
        error = prune(&it);

    json_object_set_new(it.report, "duration_ms", json_integer(backup_wall_ms() - began_ms));
    backup_job_outcome(job, it.report, error);
    return it.report;
}

static void
name_snapshot(const struct backup_job *job, char *to, size_t size)
{
    json_int_t slot_ms = json_number(job->op.result, "slot_ms");
    time_t time_s = (slot_ms ? slot_ms : json_number(job->op.result, "started_ms")) / 1000;
    char stamp[19];
    struct tm utc;

    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H%M%SZ", gmtime_r(&time_s, &utc));
    snprintf(to, size, "%.44s-%s", json_str(job->op.args, "job"), stamp);
}

int
job_take_snapshots(struct backup_job *job)
{
    char name[64];
    name_snapshot(job, name, sizeof name);

    json_auto_t *selector = json_pack("{s:s}", "for_job", json_str(job->op.args, "job"));
    json_auto_t *selection = NULL;
    int error = backup_select(job, selector, &selection);
    if (error)
        return error;
    if (!job_text(settings_of(job), "guests") && !json_number(selection, "matched") &&
        !json_array_size(json_object_get(selection, "guests")) &&
        !json_object_get(selection, "away"))
        return backup_fail(&job->why, -ENOENT, "no guest matches, so no snapshot was taken");

    const json_t *guest;
    size_t i;
    json_t *reports = json_array();
    json_array_foreach(json_object_get(selection, "guests"), i, guest)
        if (!op_serve_cancelled())
            json_array_append_new(reports, take(job, guest, name));

    json_object_set(job->op.result, "deleted", json_object_get(selection, "deleted"));
    backup_note_away(job, selection);
    backup_job_summarize(job, "guests", reports, "snapshots failed");

    const char *message;
    error = api_incomplete(job->op.result, &message);
    return error ? backup_fail(&job->why, error, "%s", message) : 0;
}
