/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * volume.retire: proves that nothing needs a volume, unmounts it on all hosts and forgets it.
 * Its reservation ends, but nothing on the LUN is erased.
 *
 * The hosts unmount one by one, and each checks the contents again just before.  So the last one
 * sees whatever has been put there meanwhile.
 */
#include "daemon/storage/volume_job.h"

#include "backup/target/url.h"
#include "base/clock.h"
#include "base/mutate.h"
#include "base/table.h"
#include "base/volume_name.h"
#include "zones/path.h"

#include <errno.h>
#include <string.h>

#define FORGET_TRIES 40 /* it is refused until every host has reported its unmount */
#define FORGET_MS 500

static const json_t *
the_volume(const struct volume_job *job)
{
    return json_object_get(json_object_get(job->view, "volumes"), json_str(job->common, "uuid"));
}

static int
find_volume(struct volume_job *job)
{
    const char *name = json_str(job->op.args, "name"), *uuid;
    json_t *volume;
    json_object_foreach(json_object_get(job->view, "volumes"), uuid, volume) {
        if (!volume_name_fit_json(name, uuid, volume))
            continue;
        if (the_volume(job))
            return op_fail(&job->op, BOT_EREFUSED, "it is ambiguous: use its UUID, %s or %s", uuid,
                           json_text(job->common, "uuid"));

        /* The hosts receive "-" for a missing label. */
        json_object_update_new(job->common,
                               json_pack("{s:s, s:s, s:b}", "uuid", uuid, "label",
                                         text_or_dash(json_str(volume, "label")), "keep_files",
                                         op_has(&job->op, "keep_files")));
    }
    return the_volume(job) ? 0 : op_fail(&job->op, -ENOENT, "the cluster knows no such volume");
}

/* --- proofs ----------------------------------------------------------------------------------- */

/* A host that is down would mount the volume again at its next boot. */
static int
check_hosts(struct volume_job *job)
{
    if (MUTATE(RETIRE_HOST_DOWN))
        return 0;

    const char *zone = json_string_value(json_object_get(the_volume(job), "zone"));
    json_auto_t *down = volume_job_hosts(job, zone, false);
    const json_t *failing = json_array_get(json_object_get(the_volume(job), "others"), 0);
    if (json_array_size(down))
        return op_fail(&job->op, BOT_EREFUSED,
                       "host %s does not respond: start it, or remove it from the cluster",
                       json_string_value(json_array_get(down, 0)));
    if (failing)
        return op_fail(&job->op, BOT_EREFUSED, "host %s cannot read it; see botella status",
                       json_string_value(failing));
    return volume_job_check_readable(job, zone);
}

static bool
is_ours(const struct volume_job *job, const char *name)
{
    return json_array_has_text(json_object_get(the_volume(job), "hosts"), name);
}

static int
check_slots(struct volume_job *job)
{
    if (MUTATE(RETIRE_WITH_STRANGER))
        return 0;

    json_auto_t *shown = NULL;
    const json_t *slot;
    size_t i;
    int error = volume_job_verb(job, "volume.show",
                                json_pack("{s:s}", "volume", json_str(job->common, "uuid")),
                                &shown);

    json_array_foreach(json_object_get(shown, "slots"), i, slot)
        if (!json_says(slot, "state", "free") && !is_ours(job, json_str(slot, "host")))
            return op_fail(&job->op, BOT_EREFUSED,
                           "host %s has slot %lld on it, but the cluster cannot unmount it "
                           "there; see botella volume show",
                           json_text(slot, "host"), json_number(slot, "slot"));
    return error;
}

/* Whether the setting 'key' = 'value' names the volume, or a path on it on any host. */
static bool
names_volume(const struct volume_job *job, const json_t *calls, const char *key, const char *value)
{
    struct target_error why;
    struct target_url url;
    const json_t *call;
    size_t i;

    if (strcmp(key, "volume") == 0 && volume_name_fit_json(value, NULL, job->common))
        return true;

    if (!target_url_parse(value, &url, &why) && url.kind == TARGET_DIRECTORY)
        value = url.path;
    json_array_foreach(calls, i, call) {
        const char *dir = json_str(json_object_get(call, "result"), "directory");
        if (*dir && path_is_below(value, dir))
            return true;
    }
    return false;
}

/* 'kind' is "job", "target" or "site".  'calls' have each host's mount point. */
static int
check_settings(struct volume_job *job, const json_t *calls, const char *kind, const char *verb,
               const char *list)
{
    if (MUTATE(RETIRE_IN_SETTINGS))
        return 0;

    json_auto_t *cursor = NULL;
    do {
        json_auto_t *page = NULL;
        const char *key;
        json_t *item, *value;
        size_t i;
        int error = volume_job_verb(job, verb, json_pack("{s:O*}", "cursor", cursor), &page);
        if (error)
            return error;

        json_array_foreach(json_object_get(page, list), i, item) {
            json_t *settings = json_object_get(item, "url") ? item
                                                            : json_object_get(item, "settings");
            json_object_foreach(settings, key, value)
                if (json_is_string(value) &&
                    names_volume(job, calls, key, json_string_value(value)))
                    return op_fail(&job->op, BOT_EREFUSED, "%s %s uses it (%s = %s)", kind,
                                   json_text(item, kind), key, json_string_value(value));
        }

        const json_t *items = json_object_get(page, list);
        json_decref(cursor);
        cursor = json_incref(
            json_object_get(json_array_get(items, json_array_size(items) - 1), "next_cursor"));
    } while (json_is_string(cursor));
    return 0;
}

static int
prove(struct volume_job *job, json_t **ret_calls)
{
    int error = volume_job_announce(job, "checking that nothing needs the volume");
    if (error)
        return error;

    error = check_hosts(job);
    if (error)
        return error;
    error = volume_job_steps(job, json_object_get(the_volume(job), "hosts"), "check-needs", NULL,
                             ret_calls);
    if (error)
        return error;
    error = check_slots(job);
    if (error)
        return error;

    error = check_settings(job, *ret_calls, "job", "job.list", "jobs");
    if (error)
        return error;
    error = check_settings(job, *ret_calls, "target", "target.list", "targets");
    if (error)
        return error;
    return check_settings(job, *ret_calls, "site", "site.list", "sites");
}

/* --- changes ---------------------------------------------------------------------------------- */

/* After 'error' from one host: the 'count' hosts before it mount the volume again. */
static int
undo(struct volume_job *job, int error, size_t count)
{
    const json_t *hosts = json_object_get(the_volume(job), "hosts");
    json_auto_t *why = rpc_json_text(job->op.why), *left = json_pack("{s:[]}", "hosts");
    char names[600];

    for (size_t i = 0; i < count; i++)
        if (volume_job_step(job, json_string_value(json_array_get(hosts, i)), "mount", NULL, NULL))
            json_array_append(json_object_get(left, "hosts"), json_array_get(hosts, i));

    if (!json_array_size(json_object_get(left, "hosts")))
        return op_reword(&job->op, error, "%s", json_string_value(why));
    return op_reword(&job->op, error, "%s; repeat the command, or mount it again on %s",
                     json_string_value(why), json_list(left, "hosts", names, sizeof names));
}

static int
unmount(struct volume_job *job)
{
    const json_t *host;
    size_t i;
    int error = volume_job_announce(job, "unmounting the volume");
    if (error)
        return error;

    json_array_foreach(json_object_get(the_volume(job), "hosts"), i, host) {
        error = volume_job_step(job, json_string_value(host), "unmount", NULL, NULL);
        if (error)
            return undo(job, error, i);
    }
    return 0;
}

/* A host that has not mounted the volume may still have it in fstab, at the usual place. */
static int
unlist(struct volume_job *job, const json_t *calls)
{
    const char *zone = json_string_value(json_object_get(the_volume(job), "zone"));
    json_auto_t *hosts = volume_job_hosts(job, zone, true);
    json_t *host, *call;
    size_t i, n;
    json_array_foreach(hosts, i, host) {
        json_auto_t *told = NULL;
        const char *dir = NULL;
        json_array_foreach(calls, n, call)
            if (json_equal(json_object_get(call, "host"), host))
                dir = rpc_args_text(json_object_get(call, "result"), "directory");

        int error = volume_job_step(job, json_string_value(host), "unlist",
                                    json_pack("{s:s*}", "directory", dir), &told);
        if (error)
            return error;
        if (json_flag(told, "changed"))
            json_array_append(json_object_get(job->op.result, "fstab"), host);
    }
    return 0;
}

static int
forget(struct volume_job *job)
{
    int error = BOT_EREFUSED;
    for (int tries = 0; error == BOT_EREFUSED && tries < FORGET_TRIES; tries++) {
        clock_sleep_ms(FORGET_MS);
        error = volume_job_verb(job, "volume.forget",
                                json_pack("{s:s}", "name", json_str(job->common, "uuid")), NULL);
    }
    return error;
}

static int
prove_and_unmount(struct volume_job *job, bool dry_run, json_t **ret_calls)
{
    int error = volume_job_look(job);
    if (error)
        return error;
    error = find_volume(job);
    if (error)
        return error;
    error = prove(job, ret_calls);
    if (error)
        return error;

    return dry_run ? 0 : unmount(job);
}

int
volume_retire(struct volume_job *job)
{
    bool dry_run = op_has(&job->op, "dry_run");
    json_auto_t *calls = NULL;
    int error = prove_and_unmount(job, dry_run, &calls);
    if (error)
        return op_reword(&job->op, error, "volume %.64s is not retired: %s",
                         json_text(job->op.args, "name"), job->op.why);

    json_object_update_new(
        job->op.result,
        json_pack("{s:s, s:s, s:O, s:O, s:[], s:b}", "volume", json_text(job->common, "label"),
                  "uuid", json_text(job->common, "uuid"), "hosts",
                  json_object_get(the_volume(job), "hosts"), "files",
                  json_object_get(json_object_get(json_array_get(calls, 0), "result"), "files"),
                  "fstab", "dry_run", dry_run));
    if (dry_run)
        return 0;

    error = unlist(job, calls);
    if (!error)
        error = forget(job);
    if (error)
        return op_reword(&job->op, error,
                         "the volume is unmounted, but: %s; remove it from /etc/fstab, and "
                         "finish with botella volume forget",
                         job->op.why);
    return 0;
}
