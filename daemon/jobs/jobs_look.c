/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Looks at backup targets when no command does.  A host looks at a target when
 *
 *      its own sightings there grow old (or, on the first manager, anybody's grow twice as old),
 *      it is the first manager, and has not tried the cluster's present keys on the points there,
 *      it is the host of a job whose backups are not all in the record, or
 *      one of its commands has ended before it could tell what it has deleted.
 */
#include "daemon/jobs/private.h"

#include "backup/jobs/settings.h"
#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/siphash.h"
#include "base/text.h"
#include "daemon/backup/targets.h"
#include "daemon/parts.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/settings.h"

#include <string.h>

/* A look costs a few requests for each restore point, so large targets get it less often. */
#define PERIOD_MS 3600000LL
#define PERIOD_PER_FOLDER_MS 10000LL
#define PERIOD_MAX_MS (12 * 3600000LL)
static_assert(2 * PERIOD_MAX_MS < PROTECTION_SEEN_MS);

#define CHECK_SOON_MS 2000 /* after a change of the jobs or the settings */
#define CHECK_IDLE_MS 60000

/* What the record has of one target. */
struct holdings {
    bool has_points;
    bool depends_on_keys; /* a point is encrypted, or was refused for not being so */
    int64_t period_ms;
    int64_t own_age_ms; /* of this host's oldest sighting of a point */
    int64_t age_ms;     /* of anybody's */
};

static bool
depends_on_keys(const json_t *points)
{
    const json_t *point;
    size_t i;

    json_array_foreach(points, i, point)
        if (json_flag(point, "encrypted") || json_flag(point, "wrong_key"))
            return true;
    return false;
}

static struct holdings
holdings_at(const struct jobs *jobs, const char *url)
{
    struct holdings held = { .period_ms = PERIOD_MS };
    int64_t now_ms = jobs_now_ms();
    const char *key;
    json_t *entry;

    json_object_foreach(jobs->kept.record.map.entries, key, entry) {
        const json_t *value = json_object_get(entry, "value");
        if (!json_array_size(json_object_get(value, "points")) ||
            !record_is_same_target(json_str(value, "url"), url))
            continue;

        int64_t age_ms = llabs(now_ms - json_number(value, "seen_ms"));
        held.has_points = true;
        held.depends_on_keys |= depends_on_keys(json_object_get(value, "points"));
        held.period_ms = MIN_OF(held.period_ms + PERIOD_PER_FOLDER_MS, PERIOD_MAX_MS);
        held.age_ms = MAX_OF(held.age_ms, age_ms);
        if (json_says(entry, "origin", jobs->agent->host.name))
            held.own_age_ms = MAX_OF(held.own_age_ms, age_ms);
    }
    return held;
}

static bool
has_seen_since(struct jobs *jobs, const char *uuid, const char *url, int64_t since_ms)
{
    const json_t *value;
    size_t i;

    json_array_foreach(record_of(&jobs->kept.record, uuid), i, value)
        if (json_array_size(json_object_get(value, "points")) &&
            json_number(value, "seen_ms") >= since_ms &&
            record_is_same_target(json_str(value, "url"), url))
            return true;
    return false;
}

/* Whether the job may have done something at 'url' that the record lacks.  'run' is its last. */
static bool
is_ahead_of_record(struct jobs *jobs, const char *name, const char *url, const json_t *run)
{
    if (run_is(run, "interrupted") || run_is(run, "cancelled"))
        return true;

    json_auto_t *good = ledger_good(&jobs->ledger, name);
    const char *uuid;
    json_t *last;
    json_object_foreach(good, uuid, last)
        if (!has_seen_since(jobs, uuid, url, json_number(last, "ms")))
            return true;
    return false;
}

/* Returns the start of the latest run that this host should look after at 'url'; 0: none. */
static int64_t
unseen_run_ms(struct jobs *jobs, const char *url, const json_t *absent)
{
    json_auto_t *names = ledger_names(&jobs->ledger);
    int64_t latest_ms = 0;

    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        const json_t *job = ledger_job(&jobs->ledger, name);
        json_auto_t *settings = targets_resolve_job(jobs->agent, json_object_get(job, "settings"));
        if (!job_makes_backups(settings) || !record_is_same_target(json_str(settings, "to"), url))
            continue;

        json_auto_t *run = jobs_last_run(jobs, name, false);
        if (!run || run_is(run, "running") || !is_ahead_of_record(jobs, name, url, run))
            continue;

        const char *runner = jobs_runner(jobs, job, absent);
        if (runner && strcmp(runner, jobs->agent->host.name) == 0)
            latest_ms = MAX_OF(latest_ms, (int64_t)json_number(run, "started_ms"));
    }
    return latest_ms;
}

/* The keys that the cluster has for one URL. */
struct keys {
    json_t *files;     /* as in backup/worker/look.h */
    json_int_t digest; /* changes with them; it stays in this process */
};

/* 'file' may be NULL.  'source' is what determines its content, as far as botellad knows that. */
static void
add_key(struct keys *keys, json_t *file, const json_t *source)
{
    static const uint8_t salt[16] = "botella keys";
    CLEANUP_FREE char *text = json_dumps(source, JSON_SORT_KEYS | JSON_ENCODE_ANY);
    if (!file)
        file = json_null();
    if (json_array_has(keys->files, file))
        return;

    json_array_append(keys->files, file);
    if (text)
        keys->digest ^= (json_int_t)siphash24(salt, text, strlen(text));
}

/* Only a manager knows all targets and jobs, so it has no 'files' on other hosts. */
static struct keys
keys_for(const struct jobs *jobs, const char *url)
{
    struct agent *agent = jobs->agent;
    if (!agent->settings || !zones_reaches_all(agent, agent->host.name))
        return (struct keys){ .files = NULL };

    struct keys keys = { .files = json_array() };
    json_auto_t *named = settings_list(agent->settings, SETTINGS_TARGETS);
    const char *name;
    json_t *item;
    json_object_foreach(named, name, item) {
        if (!record_is_same_target(json_str(item, "url"), url))
            continue;
        json_auto_t *access = targets_access(agent, name);
        add_key(&keys, json_object_get(access, "key_file"), item);
    }

    json_auto_t *names = ledger_names(&jobs->ledger);
    size_t i;
    json_array_foreach(names, i, item) {
        const json_t *job = ledger_job(&jobs->ledger, json_string_value(item));
        json_auto_t *settings = targets_resolve_job(agent, json_object_get(job, "settings"));
        json_t *file = json_object_get(settings, "key-file");
        if (job_makes_backups(settings) && record_is_same_target(json_str(settings, "to"), url))
            add_key(&keys, file, file);
    }
    return keys;
}

static void
on_looked(void *data, const struct rpc_answer *answer)
{
    struct jobs *jobs = agent_part_self(data, &part_jobs);
    if (!jobs)
        return;

    jobs->looks.is_busy = false;
    jobs->looks.checked_ms = 0; /* another target may be waiting */
    if (answer->error)
        log_note("the restore points at a backup target were not confirmed: %s", answer->message);
    else
        json_object_update(jobs->looks.keyed, jobs->looks.keying);
    json_object_clear(jobs->looks.keying);
}

/* 'credentials' is a path, or JSON null. */
static void
look_if_due(struct jobs *jobs, const char *url, json_t *credentials, const json_t *absent,
            bool speaks)
{
    struct looks *looks = &jobs->looks;
    const json_t *tried = json_object_get(looks->tried, url);
    const struct holdings held = holdings_at(jobs, url);
    int64_t run_ms = unseen_run_ms(jobs, url, absent);

    const struct keys keys = keys_for(jobs, url);
    json_auto_t *key_files = keys.files;
    json_auto_t *digest = json_integer(keys.digest);

    /* Points that are yet to come will be made with these keys, and plain ones need none. */
    bool is_plain = !held.depends_on_keys && json_array_has(key_files, json_null());
    if (!held.has_points || is_plain)
        json_object_set(looks->keyed, url, digest);
    bool has_new_keys = speaks && !json_equal(json_object_get(looks->keyed, url), digest);

    bool is_old = held.own_age_ms > held.period_ms || (speaks && held.age_ms > 2 * held.period_ms);
    bool has_rested = !tried || clock_now_ms() > (uint64_t)(json_number(tried, "ms") + PERIOD_MS);
    bool has_news = json_flag(tried, "doubted") ||
                    (run_ms && run_ms != json_number(tried, "run_ms")) ||
                    (has_new_keys && !json_equal(json_object_get(tried, "keys"), digest));
    if (!has_news && !(has_rested && (is_old || run_ms || has_new_keys)))
        return;

    json_object_set_new(looks->tried, url,
                        json_pack("{s:I, s:I, s:O}", "ms", (json_int_t)clock_now_ms(), "run_ms",
                                  (json_int_t)run_ms, "keys", digest));
    json_object_set(looks->keying, url, digest);
    looks->is_busy = true;

    struct rpc_peer peer = { .kind = RPC_PEER_LOCAL, .uid = geteuid(), .user = "botellad" };
    text_copy(peer.host, jobs->agent->host.name);
    rpc_verbs_call(jobs->agent->verbs, "backup.look",
                   json_pack("{s:s, s:s*, s:O*}", "from", url, "credentials",
                             json_string_value(credentials), "key_files", key_files),
                   &peer, &(struct rpc_callback){ .done = on_looked, .data = jobs->agent }, NULL);
}

void
jobs_look_tick(struct jobs *jobs, const json_t *absent, bool speaks)
{
    struct looks *looks = &jobs->looks;
    uint64_t changes = jobs->ledger.map.changes + settings_changes(jobs->agent->settings);
    uint64_t pause_ms = changes == looks->checked_changes ? CHECK_IDLE_MS : CHECK_SOON_MS;
    if (looks->is_busy || (looks->checked_ms && clock_now_ms() < looks->checked_ms + pause_ms))
        return;
    looks->checked_ms = clock_now_ms();
    looks->checked_changes = changes;

    json_auto_t *targets = jobs_targets(jobs);
    const char *url;
    json_t *value;
    void *next;
    json_object_foreach_safe(looks->tried, next, url, value)
        if (!json_object_get(targets, url))
            json_object_del(looks->tried, url);
    json_object_foreach_safe(looks->keyed, next, url, value)
        if (!json_object_get(targets, url))
            json_object_del(looks->keyed, url);
    json_object_foreach(targets, url, value)
        if (!looks->is_busy)
            look_if_due(jobs, url, value, absent, speaks);
}

void
jobs_doubt_target(struct agent *agent, const char *url)
{
    struct jobs *jobs = agent_part_self(agent, &part_jobs);
    if (!jobs)
        return;

    json_auto_t *targets = jobs_targets(jobs);
    const char *known;
    json_t *credentials;
    json_object_foreach(targets, known, credentials)
        if (record_is_same_target(known, url))
            json_object_set_new(jobs->looks.tried, known, json_pack("{s:b}", "doubted", true));
    jobs->looks.checked_ms = 0;
}
