/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/protection.h"

#include "backup/jobs/record.h"
#include "backup/jobs/settings.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "base/table.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* A POINT of the record, with its folder. */
struct point {
    const char *id; /* NULL: there is none */
    const char *url, *session;
    int64_t time_ms, seen_ms;
    bool is_jobless; /* no job has made it: it is manual, or a copy */
    const char *job; /* NULL if it has none, or if its owner is unknown */
    int64_t job_created_ms;
    const char *place; /* NULL: not known */
    const json_t *files;
    bool is_damaged, has_wrong_key;
};

static struct point
decode_point(const json_t *folder, size_t index)
{
    const json_t *point = json_array_get(json_object_get(folder, "points"), index);
    return (struct point){
        .id = json_str(point, "point"),
        .url = json_str(folder, "url"),
        .session = json_str(folder, "session"),
        .time_ms = json_number(point, "time_ms"),
        .seen_ms = json_number(folder, "seen_ms"),
        .is_jobless = json_says(point, "owner", "manual") || json_says(point, "owner", "copy"),
        .job = json_string_value(json_object_get(point, "job")),
        .job_created_ms = json_number(point, "job_created_ms"),
        .place = json_string_value(json_object_get(point, "place")),
        .files = json_object_get(point, "files"),
        .is_damaged = json_flag(point, "damaged"),
        .has_wrong_key = json_flag(point, "wrong_key"),
    };
}

static size_t
count_points(const json_t *folder)
{
    return json_array_size(json_object_get(folder, "points"));
}

/* A volume need not have a zone, so both may be empty. */
static bool
is_in_zone(const json_t *folder, const struct protection_input *input)
{
    return strcmp(json_str(folder, "zone"), input->zone) == 0;
}

/* A copy has its original's UUID, but not its backups. */
static bool
is_of_guest(const struct protection_input *input, const struct point *point)
{
    return !input->place || !point->place || strcmp(input->place, point->place) == 0;
}

/* A time in the future proves nothing either. */
static bool
is_older(int64_t time_ms, int64_t now_ms, int64_t limit_ms)
{
    return limit_ms && (time_ms < now_ms - limit_ms || time_ms > now_ms + limit_ms);
}

json_t *
protection_lacking(const struct protection *verdict, const json_t *disks)
{
    json_t *lacking = json_array();
    json_t *disk;
    size_t i;

    json_array_foreach(verdict->files ? disks : NULL, i, disk)
        if (!json_array_has(verdict->files, disk))
            json_array_append(lacking, disk);
    return lacking;
}

static struct protection
judge_point(const struct protection_input *input, const struct point *point, int64_t max_age_ms)
{
    struct protection verdict = {
        .state = PROTECTION_OK,
        .is_too_old = is_older(point->time_ms, input->now_ms, max_age_ms),
        .has_wrong_key = point->has_wrong_key,
        .url = point->url,
        .point = point->id,
        .session = point->session,
        .time_ms = point->time_ms,
        .seen_ms = point->seen_ms,
        .files = point->files,
    };
    json_auto_t *lacking = protection_lacking(&verdict, input->disks);

    if (point->is_damaged || point->has_wrong_key)
        verdict.state = PROTECTION_DAMAGED;
    else if (is_older(point->seen_ms, input->now_ms, PROTECTION_SEEN_MS))
        verdict.state = PROTECTION_UNCONFIRMED;
    else if (verdict.is_too_old)
        verdict.state = PROTECTION_TOO_OLD;
    else if (json_array_size(lacking))
        verdict.state = PROTECTION_PARTIAL;
    return verdict;
}

/* --- one job ---------------------------------------------------------------------------------- */

static bool
is_made_by(const struct point *point, const struct protection_job *job)
{
    return point->job && strcmp(point->job, job->name) == 0 &&
           point->job_created_ms == job->created_ms;
}

/* The points of releases before 0.7.0 name no owner. */
static bool
counts_for(const struct point *point, const struct protection_job *job)
{
    if (point->job || point->is_jobless)
        return is_made_by(point, job);
    return job->succeeded_ms &&
           job_has_word(job->sessions ? job->sessions : "default", point->session);
}

struct protection
protection_by_job(const struct protection_input *input, const struct protection_job *job)
{
    struct point newest = { .id = NULL };
    int64_t looked_ms = 0;
    const json_t *folder;
    size_t i;

    json_array_foreach(input->folders, i, folder) {
        if (!is_in_zone(folder, input) || !record_is_same_target(json_str(folder, "url"), job->url))
            continue;

        looked_ms = MAX_OF(looked_ms, (int64_t)json_number(folder, "seen_ms"));
        for (size_t n = 0; n < count_points(folder); n++) {
            struct point point = decode_point(folder, n);
            if (is_of_guest(input, &point) && counts_for(&point, job) &&
                (!newest.id || point.time_ms > newest.time_ms))
                newest = point;
        }
    }

    /* A run that nobody has looked at since may have pruned what was seen before it. */
    struct protection verdict = { .url = job->url };
    if (job->succeeded_ms > looked_ms)
        verdict.state = PROTECTION_UNCONFIRMED;
    else if (newest.id)
        verdict = judge_point(input, &newest, job->max_age_ms);
    else
        verdict.state = job->succeeded_ms ? PROTECTION_MISSING : PROTECTION_NEVER;

    verdict.job = job->name;
    verdict.is_scheduled = job->is_scheduled;
    return verdict;
}

/* --- the guest -------------------------------------------------------------------------------- */

static bool
is_in_use(const struct protection_input *input, const char *url)
{
    const json_t *named;
    size_t i;

    json_array_foreach(input->urls, i, named)
        if (record_is_same_target(json_string_value(named), url))
            return true;
    for (i = 0; i < input->job_count; i++)
        if (record_is_same_target(input->jobs[i].url, url))
            return true;
    return false;
}

/* Whether protection_by_job() decides about the point: as its job's, or as left behind by it. */
static bool
is_left_to_job(const struct protection_input *input, const struct point *point)
{
    for (size_t i = 0; i < input->job_count; i++) {
        const struct protection_job *job = &input->jobs[i];
        if (is_made_by(point, job))
            return true;
        if (counts_for(point, job) && record_is_same_target(job->url, point->url))
            return true;
    }
    return false;
}

/* Points that no schedule renews must meet the strictest limit of those that do. */
static int64_t
strictest_age_ms(const struct protection_input *input)
{
    int64_t strictest_ms = 0;
    for (size_t i = 0; i < input->job_count; i++) {
        const struct protection_job *job = &input->jobs[i];
        if (job->is_scheduled && job->max_age_ms &&
            (!strictest_ms || job->max_age_ms < strictest_ms))
            strictest_ms = job->max_age_ms;
    }
    return strictest_ms;
}

static void
keep_better(struct protection *best, struct protection other)
{
    if (other.state > best->state || (other.state == best->state && other.time_ms > best->time_ms))
        *best = other;
}

static void
weigh_folder(const struct protection_input *input, const json_t *folder, struct protection *best)
{
    if (!is_in_zone(folder, input) || !is_in_use(input, json_str(folder, "url")))
        return;

    for (size_t n = 0; n < count_points(folder); n++) {
        struct point point = decode_point(folder, n);
        if (is_of_guest(input, &point) && !is_left_to_job(input, &point))
            keep_better(best, judge_point(input, &point, strictest_age_ms(input)));
    }
}

struct protection
protection_of_guest(const struct protection_input *input)
{
    struct protection best = { .state = PROTECTION_NONE };
    int64_t strictest_ms = strictest_age_ms(input);
    bool is_scheduled = false;

    for (size_t i = 0; i < input->job_count; i++) {
        struct protection_job job = input->jobs[i];
        if (!job.is_scheduled)
            job.max_age_ms = strictest_ms;
        is_scheduled |= job.is_scheduled;

        struct protection verdict = protection_by_job(input, &job);
        if (job.is_scheduled || verdict.state != PROTECTION_NEVER)
            keep_better(&best, verdict);
    }
    for (size_t i = 0; i < json_array_size(input->folders); i++)
        weigh_folder(input, json_array_get(input->folders, i), &best);

    assert(best.state < PROTECTION_TOO_OLD || best.point);
    best.is_scheduled = is_scheduled;
    return best;
}

const char *
protection_name(enum protection_state state)
{
    static const char *const names[] = {
        [PROTECTION_NONE] = "none",
        [PROTECTION_NEVER] = "never",
        [PROTECTION_MISSING] = "missing",
        [PROTECTION_DAMAGED] = "damaged",
        [PROTECTION_UNCONFIRMED] = "unconfirmed",
        [PROTECTION_TOO_OLD] = "too_old",
        [PROTECTION_PARTIAL] = "partial",
        [PROTECTION_OK] = "ok",
    };
    assert(state < ARRAY_SIZE(names));
    return names[state];
}
