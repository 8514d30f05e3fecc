/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * volume.create:  identify -> check -> read all of it -> check again -> format -> record -> mount
 * volume.mount:   identify -> check                                             -> record -> mount
 *
 * Nothing is written before "format".  After "record" the hosts mount the volume by themselves.
 */
#include "daemon/storage/volume_job.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/volume_name.h"
#include "daemon/inventory/catalog.h"
#include "daemon/peers/confirm.h"
#include "daemon/settings/settings.h"
#include "daemon/settings/zone_mounts.h"

#include <errno.h>
#include <string.h>

#define SLOTS_MIN 16
#define SLOTS_MAX 64

/* Returns a member of job->common, or "". */
static const char *
common(const struct volume_job *job, const char *key)
{
    return json_str(job->common, key);
}

/* Copies those of 'keys', which end with NULL, that 'from' has and that are not null. */
static void
copy_members(json_t *to, const json_t *from, const char *const *keys)
{
    for (; *keys; keys++)
        if (json_object_get(from, *keys) && !json_is_null(json_object_get(from, *keys)))
            json_object_set(to, *keys, json_object_get(from, *keys));
}

/* --- choices ---------------------------------------------------------------------------------- */

static int
choose_zone(struct volume_job *job)
{
    json_auto_t *zones = json_object();
    const char *zone = rpc_args_text(job->op.args, "zone");
    json_t *host;
    size_t i;
    json_array_foreach(json_object_get(job->view, "hosts"), i, host)
        json_object_update(zones, json_object_get(host, "zones"));
    if (!zone && json_object_size(zones) != 1)
        return op_fail(&job->op, -EINVAL, "there are several zones: choose one with --zone");
    if (zone && !json_object_get(zones, zone))
        return op_fail(&job->op, -ENOENT, "no host is in zone %.64s", zone);

    json_object_set_new(job->common, "zone",
                        json_string(zone ? zone : json_object_iter_key(json_object_iter(zones))));
    return 0;
}

/* Sets "by": the host on which the source names the LUN.  'zone' "": of any zone. */
static int
choose_host(struct volume_job *job, const char *zone)
{
    json_auto_t *hosts = volume_job_hosts(job, zone, true);
    const char *host = rpc_args_text(job->op.args, "host"), *self = json_str(job->view, "self");
    if (host && !json_array_has_text(hosts, host))
        return op_fail(&job->op, BOT_EREFUSED, "%.64s is not a reachable host%s%s", host,
                       *zone ? " of zone " : "", zone);

    if (!host)
        host = json_array_has_text(hosts, self) ? self
                                                : json_string_value(json_array_get(hosts, 0));
    if (!host)
        return op_fail(&job->op, -EHOSTUNREACH, "no host of zone %s is reachable", zone);
    json_object_set_new(job->common, "by", json_string(host));
    return 0;
}

static int
check_label(struct volume_job *job)
{
    const char *label = common(job, "label"), *uuid;
    json_t *volume;
    if (text_check_name(label))
        return op_fail(&job->op, -EINVAL,
                       "\"%.64s\" cannot be a label: use 1 to 63 of A-Z a-z 0-9 . _ -", label);

    json_object_foreach(json_object_get(job->view, "volumes"), uuid, volume)
        if (json_says(volume, "label", label) && strcmp(uuid, common(job, "uuid")) != 0)
            return op_fail(&job->op, -EEXIST, "the cluster already has a volume %s (%s)", label,
                           uuid);
    return 0;
}

/* --- proofs ----------------------------------------------------------------------------------- */

/* From here on, each step fails unless it finds a LUN with this identity. */
static int
identify(struct volume_job *job)
{
    json_auto_t *told = NULL;
    int error = volume_job_announce(job, "looking for the LUN");
    if (!error)
        error = volume_job_step(job, common(job, "by"), "describe", NULL, &told);
    json_t *lun = json_object_get(told, "lun");
    json_object_set(job->op.result, "lun", lun);
    copy_members(job->common, lun, (const char *const[]){ "id", "size_bytes", "source", NULL });
    return error;
}

static int
check_hosts(struct volume_job *job, bool empty)
{
    json_auto_t *up = volume_job_hosts(job, common(job, "zone"), true), *calls = NULL;
    json_auto_t *down = volume_job_hosts(job, common(job, "zone"), false);
    json_t *hosts = json_array(), *item;
    size_t i;
    int error = volume_job_announce(job, "checking the LUN on each host");
    if (!error)
        error = volume_job_steps(job, up, "check", json_pack("{s:b}", "empty", empty), &calls);

    json_array_foreach(calls, i, item)
        json_array_append_new(hosts,
                              json_pack("{s:s, s:s, s:s*}", "host", json_str(item, "host"), "state",
                                        "ready", "source",
                                        rpc_args_text(json_object_get(item, "result"), "source")));
    json_array_foreach(down, i, item)
        json_array_append_new(hosts, json_pack("{s:O, s:s}", "host", item, "state", "down"));
    json_object_set_new(job->op.result, "hosts", hosts);
    return error;
}

/* Guests of other zones count too: the array may map one LUN to both. */
static int
check_guests(struct volume_job *job)
{
    int error = volume_job_check_readable(job, common(job, "zone"));
    if (error)
        return error;

    /* Each volume is read by one of its hosts: { HOST: [VOLUME UUID] }. */
    json_auto_t *shares = json_object();
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(job->view, "volumes"), key, value) {
        const json_t *hosts = json_object_get(value, "hosts");
        const char *host = json_array_has_text(hosts, common(job, "by"))
                               ? common(job, "by")
                               : json_string_value(json_array_get(hosts, 0));
        if (!host)
            continue;
        if (!json_object_get(shares, host))
            json_object_set_new(shares, host, json_array());
        json_array_append_new(json_object_get(shares, host), json_string(key));
    }

    json_object_foreach(shares, key, value) {
        /* The secret stays in its zone. */
        json_auto_t *ours = volume_job_hosts(job, common(job, "zone"), true);
        json_t *more = json_pack("{s:O}", "uuids", value);
        if (!json_array_has_text(ours, key))
            json_object_set_new(more, "chap", json_null());

        error = volume_job_step(job, key, "check-guests", more, NULL);
        if (error)
            return error;
    }
    return 0;
}

static int
check_unused(struct volume_job *job)
{
    int error = volume_job_look(job);
    if (error)
        return error;
    error = check_label(job);
    if (error)
        return error;
    error = check_hosts(job, true);
    if (error)
        return error;
    return check_guests(job);
}

static int
read_all(struct volume_job *job)
{
    if (MUTATE(CREATE_ON_DATA))
        return 0;

    json_int_t size = json_number(job->common, "size_bytes");
    for (json_int_t offset = 0; offset < size;) {
        json_auto_t *told = NULL;
        json_auto_t *progress = json_pack("{s:s, s:I, s:I}", "text", "looking for data on the LUN",
                                          "done_bytes", offset, "total_bytes", size);
        run_progress(progress);

        int error;
        if (job->op.cancelled)
            error = volume_job_announce(job, "cancelling");
        else
            error = volume_job_step(job, common(job, "by"), "read",
                                    json_pack("{s:I}", "offset", offset), &told);
        if (error)
            return error;
        if (json_number(told, "offset") <= offset)
            return op_fail(&job->op, BOT_EPROTO, "reading the LUN makes no progress");
        offset = json_number(told, "offset");
    }
    return 0;
}

/* --- changes ---------------------------------------------------------------------------------- */

static int
tell_created(struct run *run, void *arg)
{
    const struct volume_job *job = arg;
    (void)run;
    agent_event(job->fanout.agent, EVENT_VOLUME_CREATED,
                notice_values("volume", common(job, "label"), "volume_uuid", common(job, "uuid"),
                              "zone", common(job, "zone")));
    return 0;
}

static int
format(struct volume_job *job)
{
    int error = volume_job_announce(job, "probing and formatting the LUN");
    if (error)
        return error;

    size_t hosts = json_array_size(json_object_get(job->op.result, "hosts"));
    size_t slots = MAX_OF(2 * hosts, (size_t)SLOTS_MIN);
    json_t *more = json_pack("{s:i, s:s*, s:b}", "slots", (int)MIN_OF(slots, (size_t)SLOTS_MAX),
                             "profile", rpc_args_text(job->op.args, "profile"), "full_mirror",
                             job->has_all_features);
    json_auto_t *told = NULL;
    error = volume_job_step(job, common(job, "by"), "format", more, &told);
    if (error)
        return error;

    const json_t *volume = json_object_get(told, "volume");
    copy_members(job->common, volume, (const char *const[]){ "uuid", NULL });
    copy_members(job->op.result, volume, (const char *const[]){ "lockop", "fence", NULL });
    copy_members(job->op.result, told, (const char *const[]){ "probe", NULL });
    return run_on_loop(tell_created, job);
}

static void
on_exchanged(void *run)
{
    run_reply(run, 0);
}

static int
store(struct run *run, void *arg)
{
    const struct volume_job *job = arg;
    struct agent *agent = job->fanout.agent;
    const char *label = common(job, "label");
    const json_t *old = settings_get(agent->settings, ZONE_MOUNTS_SECTION, label);
    if (old && !json_says(old, "uuid", common(job, "uuid")))
        return -EEXIST;

    json_auto_t *entry = json_pack("{s:I}", "since_ms",
                                   (json_int_t)(clock_wall_ns() / (int64_t)NS_PER_MS));
    copy_members(entry, job->common,
                 (const char *const[]){ "label", "uuid", "zone", "source", "id", "initiator",
                                        "chap", "watchdog", "trust_fua", NULL });

    /* The catalog first, so that `volume forget` finds every entry. */
    int error = settings_set(agent->settings, CATALOG_SECTION, common(job, "uuid"),
                             json_pack("{s:s, s:s}", "zone", common(job, "zone"), "label", label));
    if (!error)
        error = settings_set(agent->settings, ZONE_MOUNTS_SECTION, label, json_deep_copy(entry));
    if (error)
        return error;

    confirm_exchange(agent, on_exchanged, run);
    return RUN_LATER;
}

static int
record(struct volume_job *job)
{
    int error = run_on_loop(store, job);
    if (!error)
        error = volume_job_look(job);
    const json_t *now = json_object_get(json_object_get(job->view, "mounts"), common(job, "label"));
    if (!error && !json_says(now, "uuid", common(job, "uuid")))
        error = -EEXIST;

    if (error == -EEXIST)
        return op_reword(&job->op, error,
                         "the LUN holds volume %s, but another volume has its label: change "
                         "that with botella volume resign --label, and use botella volume "
                         "mount",
                         common(job, "uuid"));
    if (error)
        return op_reword(&job->op, error,
                         "the LUN holds the volume, but it is not mounted: %s; continue "
                         "with botella volume mount",
                         settings_strerror(error));
    return 0;
}

/* The first host mounts alone, as it sets the reservation. */
static void
mount_everywhere(struct volume_job *job)
{
    json_t *hosts = json_object_get(job->op.result, "hosts"), *host;
    size_t i;
    (void)volume_job_announce(job, "mounting the volume");
    json_array_foreach(hosts, i, host) {
        if (!json_says(host, "state", "ready"))
            continue;
        int error = volume_job_step(job, json_str(host, "host"), "mount", NULL, NULL);
        json_object_set_new(host, "state", json_string(error ? "failed" : "mounted"));
        if (!error)
            continue;
        json_object_set_new(host, "error", rpc_json_text(job->op.why));
        op_reword(&job->op, error, "volume %s is not mounted on all hosts, which keep trying: %s",
                  common(job, "label"), job->op.why);
        api_set_incomplete(job->op.result, error, job->op.why);
    }
}

static int
finish(struct volume_job *job)
{
    bool dry_run = op_has(&job->op, "dry_run");
    json_object_set(job->op.result, "volume", json_object_get(job->common, "label"));
    json_object_set_new(job->op.result, "dry_run", json_boolean(dry_run));
    copy_members(job->op.result, job->common, (const char *const[]){ "uuid", "zone", NULL });
    if (dry_run)
        return 0;

    int error = record(job);
    if (error)
        return error;
    mount_everywhere(job);
    return 0;
}

/* The order matters: two keys name the LUN, two log in to it, and the rest apply to any LUN. */
static const char *const lun_keys[] = { "source",   "id",        "initiator", "chap",
                                        "watchdog", "trust_fua", NULL };
#define FIRST_LOGIN_KEY 2
#define FIRST_GENERAL_KEY 4

/* Chooses the zone and the host, and finds the LUN there. */
static int
find_new_lun(struct volume_job *job)
{
    int error = volume_job_look(job);
    if (error)
        return error;
    error = check_label(job);
    if (error)
        return error;

    error = choose_zone(job);
    if (error)
        return error;
    error = choose_host(job, common(job, "zone"));
    if (error)
        return error;
    return identify(job);
}

int
volume_create(struct volume_job *job)
{
    copy_members(job->common, job->op.args, lun_keys);
    copy_members(job->common, job->op.args,
                 (const char *const[]){ "label", "no_probe", "no_xcopy", NULL });

    int error = find_new_lun(job);
    if (error)
        return error;
    error = check_unused(job);
    if (error)
        return error;
    if (op_has(&job->op, "dry_run"))
        return finish(job);

    if (!op_has(&job->op, "quick")) {
        error = read_all(job);
        if (error)
            return error;

        /* Reading takes long, and the LUN may have come into use meanwhile. */
        error = check_unused(job);
        if (error)
            return error;
    }

    error = format(job);
    if (error)
        return error;
    return finish(job);
}

/* Options that the command does not name stay. */
static void
inherit_options(struct volume_job *job, json_t *old)
{
    if (op_has(&job->op, "reset"))
        return;

    bool logs_in = strstr(common(job, "source"), "://");
    for (const char *const *key = lun_keys + (logs_in ? FIRST_LOGIN_KEY : FIRST_GENERAL_KEY); *key;
         key++)
        if (!json_object_get(job->common, *key))
            json_object_set(job->common, *key, json_object_get(old, *key));
}

/* Returns "/IQN/LUN" of an iscsi:// source, or NULL. */
static const char *
unit_of(const char *source)
{
    const char *last = strrchr(source, '/');
    return strstr(source, "://") ? memrchr(source, '/', (size_t)(last - source)) : NULL;
}

/* A label stands for the LUN and the options that were recorded with it. */
static int
take_source(struct volume_job *job, const char **ret_zone)
{
    const char *source = json_str(job->op.args, "source"), *label;
    json_t *known = NULL, *entry;
    json_object_foreach(json_object_get(job->view, "mounts"), label, entry)
        if (volume_name_fit(source, json_str(entry, "uuid"), label, NULL))
            known = entry;
    if (!known && !strchr(source, '/'))
        return op_fail(&job->op, -ENOENT, "no LUN is recorded for a volume %.64s: name its LUN",
                       source);

    copy_members(job->common, known, (const char *const[]){ "source", "id", NULL });
    /* For a recorded volume, the argument "source" is its name and must not replace the LUN. */
    copy_members(job->common, job->op.args, known ? lun_keys + 1 : lun_keys);
    json_object_foreach(known ? NULL : json_object_get(job->view, "mounts"), label, entry) {
        const char *unit = unit_of(source), *recorded = unit_of(json_str(entry, "source"));
        if (unit && recorded && strcmp(unit, recorded) == 0)
            known = entry; /* its login is needed to look at the LUN */
    }

    inherit_options(job, known);
    *ret_zone = json_str(known, "zone");
    if (known && !**ret_zone) /* the recorded login could go to a host of any zone */
        return op_fail(&job->op, -EHOSTUNREACH, "no zone is recorded for the volume");
    return 0;
}

/* Options other than portals and a new secret apply only when a host mounts the volume. */
static void
note_pending(struct volume_job *job)
{
    const json_t *old = json_object_get(json_object_get(job->view, "mounts"), common(job, "label"));
    const json_t *volume = json_object_get(json_object_get(job->view, "volumes"),
                                           common(job, "uuid"));
    json_t *hosts = json_object_get(volume, "hosts");
    for (const char *const *key = lun_keys + FIRST_LOGIN_KEY; *key && json_array_size(hosts); key++)
        if (strcmp(json_str(old, *key), json_str(job->common, *key)) != 0 &&
            (strcmp(*key, "chap") != 0 || !*json_str(job->common, *key)))
            json_object_set(job->op.result, "pending_on", hosts);
}

int
volume_mount(struct volume_job *job)
{
    const char *zone = "";
    int error = volume_job_look(job);
    if (error)
        return error;
    error = take_source(job, &zone);
    if (error)
        return error;
    error = choose_host(job, zone);
    if (error)
        return error;
    error = identify(job);
    if (error)
        return error;

    const json_t *lun = json_object_get(job->op.result, "lun");
    const json_t *volume = json_object_get(lun, "volume");
    if (!json_says(lun, "content", "botella"))
        return op_fail(&job->op, BOT_EREFUSED, "the LUN has no volume that can be mounted: %s",
                       json_string_length(json_object_get(lun, "detail"))
                           ? json_text(lun, "detail")
                           : "it is empty; see botella volume create");
    if (!json_string_length(json_object_get(volume, "zone")) ||
        !json_string_length(json_object_get(volume, "label")))
        return op_fail(&job->op, BOT_EREFUSED,
                       "the volume lacks a label or a zone: mount it through /etc/fstab");

    copy_members(job->common, volume, (const char *const[]){ "label", "uuid", "zone", NULL });
    json_t *old = json_object_get(json_object_get(job->view, "mounts"), common(job, "label"));
    if (json_says(old, "uuid", common(job, "uuid")))
        inherit_options(job, old);

    json_auto_t *hosts = volume_job_hosts(job, common(job, "zone"), true);
    if (!json_array_size(hosts))
        return op_fail(&job->op, BOT_EZONE,
                       "the volume belongs to zone %s, which has no reachable host",
                       common(job, "zone"));

    error = check_label(job);
    if (!error)
        error = check_hosts(job, false);
    note_pending(job);
    if (error)
        return error;
    return finish(job);
}
