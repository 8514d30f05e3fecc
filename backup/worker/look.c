/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/look.h"

#include "backup/jobs/record.h"
#include "backup/survey.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <string.h>

#define SURVEY_TRIES 3
#define KEYS_MAX 16

struct look {
    struct backup_job *job;
    struct backup_store *store;
    const char *url;
    const json_t *verified; /* the reports of a verification that has just ended, or NULL */
    struct backup_store *keys[KEYS_MAX];
    size_t key_count; /* 0: keys are not tried */
    struct target_error why;
};

/* 'news' is taken over. */
static void
tell(const struct look *look, json_t *news)
{
    op_progress(&look->job->op,
                json_pack("{s:o, s:o}", "text", rpc_json_text(look->job->activity), "look", news));
}

/* --- one folder ------------------------------------------------------------------------------- */

/* Returns the members "owner", "job" and "job_created_ms" of a POINT. */
static json_t *
owner_of(const struct backup_entry *entry)
{
    const struct backup_owner *owner = &entry->owner;
    json_t *members = json_pack("{s:s}", "owner", backup_owner_word(owner));
    if (owner->kind == BACKUP_JOB)
        json_object_update_new(members, json_pack("{s:s, s:I}", "job", owner->job, "job_created_ms",
                                                  (json_int_t)owner->created_ms));
    return members;
}

/* Returns the state in which the verification has found a point, or "". */
static const char *
verdict_on(const struct look *look, const struct backup_folder *folder, const char *id)
{
    const json_t *report;
    size_t i;

    json_array_foreach(look->verified, i, report)
        if (json_says(report, "point", id) && json_says(report, "uuid", folder->uuid) &&
            json_says(report, "session", folder->session))
            return json_str(report, "state");
    return "";
}

static bool
has_key_for(const struct look *look, struct backup_point *point)
{
    struct target_error ignored;
    for (size_t i = 0; i < look->key_count; i++)
        if (!backup_point_unlock(look->keys[i], point, &ignored))
            return true;
    return false;
}

static json_t *
describe_point(const struct look *look, const struct backup_entry *entry, bool has_failed)
{
    /* Without a manifest, only the second in the id is known. */
    const struct backup_point *point = entry->point;
    json_int_t time_ms = point ? json_number(point->manifest, "time_ms")
                               : backup_id_time_ms(entry->id) + 999;
    json_t *described = json_pack("{s:s, s:I}", "point", entry->id, "time_ms", time_ms);
    json_object_update_new(described, owner_of(entry));

    bool is_corrupt = point && json_flag(point->manifest, BACKUP_CORRUPT_SOURCE);
    if (entry->state != BACKUP_OK || has_failed || is_corrupt)
        json_object_set_new(described, "damaged", json_true());
    if (has_failed)
        json_object_set_new(described, "failed", json_true());
    if (!point)
        return described;
    if (point->encrypted)
        json_object_set_new(described, "encrypted", json_true());
    if (look->key_count)
        json_object_set_new(described, "wrong_key", json_boolean(!has_key_for(look, entry->point)));

    json_t *files = json_array();
    for (unsigned i = 0; i < point->file_count; i++)
        json_array_append_new(files, json_string(point->files[i].name));
    json_object_set_new(described, "files", files);
    json_object_set_new(described, "place",
                        json_sprintf("%s/%s", text_or_dash(json_str(point->manifest, "volume")),
                                     json_str(point->manifest, "guest")));
    return described;
}

/* Returns the newest point of each owner in '*ret_points', also after an error. */
static int
find_newest(struct look *look, const struct backup_folder *folder, struct backup_survey *survey,
            json_t **ret_points)
{
    json_auto_t *owners = json_array();
    *ret_points = json_array();

    for (size_t i = survey->count; i-- > 0 && json_array_size(owners) < RECORD_OWNERS_MAX;) {
        struct backup_entry *entry = &survey->entries[i];
        if (entry->state == BACKUP_INCOMPLETE)
            continue;

        int error = backup_owner_load(look->store, folder->path, entry->id, &entry->owner,
                                      &look->why);
        if (error)
            return error;
        json_auto_t *owner = owner_of(entry);
        if (json_array_has(owners, owner))
            continue;

        /* The survey has checked only the last one. */
        if (i + 1 < survey->count) {
            error = backup_survey_check(look->store, survey, entry, &look->why);
            if (error)
                return error;
        }

        bool has_failed = strcmp(verdict_on(look, folder, entry->id), "damaged") == 0;
        json_array_append(owners, owner);
        json_array_append_new(*ret_points, describe_point(look, entry, has_failed));
    }
    return 0;
}

/* Adds "whole" and "passed" to the sighting. */
static void
add_ids(const struct look *look, const struct backup_folder *folder,
        const struct backup_survey *survey, json_t *sighting)
{
    json_t *whole = json_array();
    json_t *passed = json_array();

    for (size_t i = 0; i < survey->count; i++) {
        const struct backup_entry *entry = &survey->entries[i];
        const char *verdict = verdict_on(look, folder, entry->id);
        if (entry->state != BACKUP_OK || strcmp(verdict, "damaged") == 0)
            continue;

        json_array_append_new(whole, json_string(entry->id));
        if (strcmp(verdict, "ok") == 0)
            json_array_append_new(passed, json_string(entry->id));
    }
    json_object_update_new(sighting, json_pack("{s:o, s:o}", "whole", whole, "passed", passed));
}

/* Completes the sighting.  -EAGAIN: there may be more than was found, as during a backup. */
static int
read_folder(struct look *look, const struct backup_folder *folder, json_t *sighting)
{
    json_auto_t *points = NULL;
    struct backup_survey survey;

    json_object_set_new(sighting, "seen_ms", json_integer(backup_wall_ms()));
    int error = backup_survey_newest(look->store, folder->path, &survey, &look->why);
    if (!error)
        error = find_newest(look, folder, &survey, &points);

    bool is_in_doubt = survey.doubt.text[0];
    if (!error && (json_array_size(points) || !is_in_doubt)) {
        json_object_set(sighting, "points", points);
        add_ids(look, folder, &survey, sighting);
    }

    backup_survey_clear(&survey);
    return !error && is_in_doubt ? -EAGAIN : error;
}

static int
look_at_folder(struct look *look, const struct backup_folder *folder)
{
    const char *zone = strcmp(folder->zone, "-") == 0 ? "" : folder->zone;
    json_t *sighting = json_pack("{s:s, s:s, s:s, s:s, s:s}", "url", look->url, "folder",
                                 folder->path, "session", folder->session, "uuid", folder->uuid,
                                 "zone", zone);

    int error = -EAGAIN;
    for (unsigned tries = 0; error == -EAGAIN && tries < SURVEY_TRIES; tries++)
        error = read_folder(look, folder, sighting);
    tell(look, json_pack("{s:o}", "folder", sighting));
    return error;
}

void
backup_look_at_guest(struct backup_job *job, struct backup_store *store, const char *session,
                     const json_t *report)
{
    struct look look = { .job = job, .store = store, .url = json_str(job->op.args, "to") };
    struct backup_folder folder = { .time_ms = 0 };
    if (!*json_str(report, "uuid") || backup_store_cancelled(store))
        return;

    text_copy(folder.session, session);
    text_copy(folder.uuid, json_str(report, "uuid"));
    text_lower(folder.uuid);
    tell(&look, json_pack("{s:b}", "begun", true));
    if (!backup_folder_for(store, session, json_str(report, "guest"), folder.uuid, folder.path,
                           &look.why))
        (void)look_at_folder(&look, &folder);
}

/* --- a target --------------------------------------------------------------------------------- */

static int
look_at_folders(struct look *look, const struct backup_query *query)
{
    struct backup_folders folders = { .count = 0 };
    int error = backup_folders(look->store, query, &folders, &look->why);

    for (size_t i = 0; !error && i < folders.count; i++) {
        error = look_at_folder(look, &folders.items[i]);

        /* One folder that cannot be read does not hide the others. */
        if (error != -ENOTCONN && error != -ETIMEDOUT)
            error = backup_store_step(look->store, i, folders.count, &look->why);
    }

    free(folders.items);
    return error;
}

/* It does not wait for a target that is down. */
static int
look_at_target(struct look *look, const char *credentials, const struct backup_query *query)
{
    const struct backup_store_config config = {
        .url = look->url,
        .credentials = credentials,
        .cancel = &look->job->op.cancelled,
    };
    tell(look, json_pack("{s:b}", "begun", true));

    /* A directory that does not exist has no points. */
    int error = backup_store_open(&config, &look->store, &look->why);
    bool is_absent = error == -ENOENT && look->url[0] == '/';
    if (!error)
        error = look_at_folders(look, query);
    backup_store_close(look->store);
    if (error && !is_absent)
        return error;

    tell(look, json_pack("{s:{s:s, s:s*, s:s*}}", "complete", "url", look->url, "uuid",
                         query->guest, "session", query->session));
    return 0;
}

static void
close_keys(struct look *look)
{
    while (look->key_count)
        backup_store_close(look->keys[--look->key_count]);
}

/* It opens all or none: a job's file may exist only on other hosts, and be the right one. */
static void
open_keys(struct look *look, const json_t *files)
{
    const json_t *file;
    size_t i;

    json_array_foreach(files, i, file) {
        if (i == KEYS_MAX ||
            backup_keys_open(json_string_value(file), &look->keys[i], &look->why)) {
            close_keys(look);
            return;
        }
        look->key_count++;
    }
}

int
backup_look(struct backup_job *job)
{
    struct look look = { .job = job, .url = json_str(job->op.args, "from") };
    open_keys(&look, json_object_get(job->op.args, "key_files"));
    int error = look_at_target(&look, backup_job_text(job, "credentials"),
                               &(struct backup_query){ .with_cluster = true });
    close_keys(&look);
    return error ? backup_fail(&job->why, error, "%s", look.why.text) : 0;
}

/* A drill may have met damage, and marked it. */
static void
look_after_drill(struct backup_job *job)
{
    struct look look = { .job = job, .url = backup_job_text(job, "from") };
    const json_t *guest;
    size_t i;

    json_array_foreach(json_object_get(job->op.result, "drills"), i, guest) {
        const struct backup_query query = { .guest = rpc_args_text(guest, "uuid") };
        if (!look.url || !query.guest || !json_says(guest, "outcome", "failed"))
            continue;
        if (look_at_target(&look, backup_job_text(job, "credentials"), &query))
            return;
    }
}

void
backup_look_after(struct backup_job *job, const char *call, int error)
{
    static const struct {
        const char *call;
        const char *url, *credentials; /* the keys of its arguments */
    } lookers[] = {
        { "backup.list", "from", "credentials" },    { "backup.verify", "from", "credentials" },
        { "backup.prune", "from", "credentials" },   { "backup.assign", "from", "credentials" },
        { "backup.copy", "to", "to_credentials" },   { "target.test", "to", "credentials" },
        { "job.work", "to", "credentials" }, /* only a test has these arguments */
        { "backup.restore", "from", "credentials" },
    };

    /* After other errors, the target or the login is in doubt. */
    bool is_for_other_host = call && !strcmp(call, "target.test") && backup_job_text(job, "expect");
    if (!call || (error && !backup_is_damage(error)) || is_for_other_host || op_serve_cancelled())
        return;

    if (strcmp(call, "drill.backup") == 0)
        look_after_drill(job);

    /* A restore has news only if its point is damaged or gone. */
    if (!error && strcmp(call, "backup.restore") == 0)
        return;

    /* The record has only guests that exist, and botellad has looked their names up. */
    const struct backup_query query = {
        .guest = rpc_args_text(job->context, "guest_uuid"),
        .session = backup_job_text(job, "session"),
        .with_cluster = true,
    };
    if (backup_job_text(job, "guest") && !query.guest)
        return;

    for (size_t i = 0; i < ARRAY_SIZE(lookers); i++) {
        struct look look = { .job = job, .url = backup_job_text(job, lookers[i].url) };
        if (strcmp(call, lookers[i].call) != 0 || !look.url)
            continue;

        if (strcmp(call, "backup.verify") == 0)
            look.verified = json_object_get(job->op.result, "points");
        (void)look_at_target(&look, backup_job_text(job, lookers[i].credentials), &query);
    }
}
