/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls site.pair, site.replicas, site.remove and site.demote. */
#include "sites/choose.h"

#include "backup/drill/drill.h"
#include "base/clock.h"
#include "base/text.h"
#include "sites/cycle.h"
#include "sites/role.h"
#include "sites/stay.h"
#include "sites/verdict.h"

#include <errno.h>
#include <string.h>

#define CONFIRM_MS 20000
#define CONFIRM_PAUSE_MS 250

/* --- site.pair -------------------------------------------------------------------------------- */

/* Connects with the token's key, and has the other site replace that by 'key'. */
static int
offer_key(const struct site *site, const char *key)
{
    CLEANUP_LINK struct site_link *link = NULL;
    const json_t *ours = json_object_get(site->job->op.args, "ours");
    int error = site_link_dial(site, 0, SITE_CONNECT_MS, &link);
    if (error)
        return error;

    site_link_limit(link, CONFIRM_MS);
    json_t *request = json_pack("{s:s, s:s, s:s, s:I}", "op", "pair", "key", key, "addresses",
                                json_str(ours, "addresses"), "port", json_number(ours, "port"));
    error = site_link_ask(link, request, NULL);

    /* The new key restarts its listener, which may cut off the answer. */
    return error == -ENOTCONN ? 0 : error;
}

/* Waits until the other site accepts the key in site->pairing. */
static int
confirm_key(const struct site *site)
{
    uint64_t until_ms = clock_now_ms() + CONFIRM_MS;
    for (;;) {
        CLEANUP_LINK struct site_link *link = NULL;
        int error = site_link_dial(site, 0, SITE_CONNECT_MS, &link);
        if (!error || error == -ENODEV) /* a host without the volumes knows the key too */
            return 0;

        if (clock_now_ms() >= until_ms || backup_job_pause(site->job, CONFIRM_PAUSE_MS))
            return site_fail(site, error, "%s; get a new token with botella site invite",
                             site->job->why.text);
    }
}

int
site_pair(struct backup_job *job)
{
    struct site site = site_of(job);
    char key[2 * SITE_KEY_BYTES + 1];
    uint8_t random[SITE_KEY_BYTES];
    backup_random(random, sizeof random);
    text_hex(random, sizeof random, key);

    int error = offer_key(&site, key);
    site.pairing.key = key;
    if (!error)
        error = confirm_key(&site);

    json_object_set_new(job->op.result, "key", json_string(key));
    return error;
}

/* --- site.replicas ---------------------------------------------------------------------------- */

/* Adds what it has from its time as a guest here. */
static void
describe_stay(const struct site *site, json_t *item, bool measures)
{
    if (json_object_get(item, "error"))
        return;

    CLEANUP_REPLICA struct site_replica replica = { 0 };
    if (site_replica_find(site, json_str(item, "uuid"), NULL, &replica)) {
        json_object_set_new(item, "error", rpc_json_text(site->job->why.text));
        return;
    }

    /* What was found before an error is listed too. */
    json_auto_t *snapshots = NULL;
    json_auto_t *disks = NULL;
    int error = site_stay_snapshots(&replica, measures, &snapshots);
    if (!error)
        error = site_stay_disks(&replica, &disks);
    if (error)
        json_object_set_new(item, "error", rpc_json_text(site->job->why.text));
    json_object_set(item, "snapshots", snapshots);
    json_object_set(item, "disks", disks);
}

int
site_list_replicas(struct backup_job *job)
{
    const struct site site = site_of(job);
    const char *only = backup_job_text(job, "replica");
    json_auto_t *replicas = NULL;
    json_t *listed = json_array(); /* the result owns it */

    site_read_batch(&site, true);
    int error = site_replicas(&site, &replicas);
    json_object_update_new(job->op.result,
                           json_pack("{s:s, s:o, s:s*}", "site", site.name, "replicas", listed,
                                     "missing_volume", site.pairing.lost));

    json_t *replica;
    size_t i;
    json_array_foreach(replicas, i, replica) {
        if (only && !json_says(replica, "guest", only) && !json_says_uuid(replica, "uuid", only))
            continue;

        /* The points and the sizes of snapshots are shown only for a single replica. */
        size_t count = json_array_size(json_object_get(replica, "points"));
        json_object_set_new(replica, "point_count", json_integer((json_int_t)count));
        if (!only)
            json_object_del(replica, "points");
        site_read_batch(&site, true);
        describe_stay(&site, replica, only != NULL);
        json_array_append(listed, replica);
    }
    site_read_batch(&site, false);

    if (json_array_size(listed) && !site.pairing.former)
        site_describe_verdicts(&site, listed);
    if (!error && only && !json_array_size(listed))
        error = site_fail(&site, -ENOENT, "there is no replica %.64s for site %s", only, site.name);
    return error;
}

/* --- site.remove ------------------------------------------------------------------------------ */

static int
remove_whole(struct site_replica *replica, struct site_report *report)
{
    json_auto_t *disks = NULL;
    int error = site_stay_disks(replica, &disks);
    if (error)
        return error;

    if (op_has(&replica->folder.site->job->op, "disks")) {
        error = site_stay_delete_disks(replica, disks);
        if (error)
            return error;
        return site_replica_delete(replica);
    }

    error = site_replica_delete(replica);
    if (error)
        return error;

    const json_t *disk;
    size_t i;
    json_array_foreach(disks, i, disk)
        json_array_append_new(report->warnings,
                              json_sprintf("disks/%s/%s on volume %s is kept: it was never "
                                           "replicated, so this is its only copy",
                                           replica->uuid, json_text(disk, "file"),
                                           json_text(disk, "volume")));
    return 0;
}

/* Removes a snapshot, and 'point' (may be NULL) that describes it. */
static int
remove_snapshot(struct site_replica *replica, const char *snapshot, const json_t *point)
{
    int error = site_folder_check_volumes(&replica->folder);
    if (error)
        return error;
    error = site_finish_rollback(replica);
    if (error)
        return error;

    if (point) {
        error = site_point_forget(&replica->folder, point);
        if (error)
            return error;
    }

    error = site_stay_delete_snapshot(replica, snapshot);
    if (error)
        return error;
    return site_folder_sweep(&replica->folder, json_array_get(replica->points, 0));
}

/* 'at' is a point, or a snapshot from its time as a guest here. */
static int
remove_one(struct site_replica *replica, const char *at)
{
    const struct site *site = replica->folder.site;
    const json_t *point = site_point_find(replica->points, at);
    if (point && point == json_array_get(replica->points, 0))
        return site_fail(site, BOT_EREFUSED, "its newest point cannot be removed");
    if (point)
        return remove_snapshot(replica, site_point_snapshot(point), point);

    json_auto_t *snapshots = NULL;
    int error = site_stay_snapshots(replica, false, &snapshots);
    if (error)
        return error;
    if (!json_find(snapshots, "snapshot", at))
        return site_fail(site, -ENOENT,
                         "it has no point or snapshot %.64s; see botella site replicas", at);
    return remove_snapshot(replica, at, NULL);
}

static int
remove_replica(const struct site *site, struct site_report *report)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    int error = site_replica_open(site, report->uuid, SITE_LOCK_WAIT_MS, &replica);
    if (error)
        return error;
    if (!replica.exists)
        return site_fail(site, -ENOENT, "there is no such replica");

    const char *at = backup_job_text(site->job, "at");
    if (at)
        return remove_one(&replica, at);

    error = remove_whole(&replica, report);
    if (!error)
        drill_forget_replica(site->job, report->uuid);
    return error;
}

int
site_remove(struct backup_job *job)
{
    const struct site site = site_of(job);
    if (backup_job_text(job, "at") && op_has(&job->op, "disks"))
        return site_fail(&site, -EINVAL, "--at and --disks exclude each other");
    int error = site_check_selector(&site);
    if (error)
        return error;

    CLEANUP_REPORTS struct site_reports reports = { 0 };
    error = site_choose_stored(&site, &reports);
    if (error)
        return error;

    site_reports_foreach(&reports, report)
        site_outcome(&site, report, remove_replica(&site, report));
    site_summarize(&site, &reports, "replicas were not removed");
    return 0;
}

/* --- site.demote ------------------------------------------------------------------------------ */

static int
demote(const struct site *site, struct site_report *report)
{
    const struct volume_ref *volume = site_volume(site, report->volume_uuid);
    if (!volume)
        return site_fail(site, -ENODEV, "its volume is not mounted here");

    CLEANUP_REPLICA struct site_replica own = { 0 };
    int error = site_replica_of_guest(site, report->uuid, volume, &own);
    if (error)
        return error;
    error = site_replica_lock(&own, SITE_LOCK_WAIT_MS);
    if (error)
        return error;

    return site_demote(&own, report->guest, false, report);
}

int
site_demote_named(struct backup_job *job)
{
    const struct site site = site_of(job);
    int error = site_check_selector(&site);
    if (error)
        return error;

    CLEANUP_REPORTS struct site_reports reports = { 0 };
    error = site_choose_guests(&site, false, &reports);
    if (error)
        return error;

    site_reports_foreach(&reports, report)
        site_outcome(&site, report, demote(&site, report));
    site_summarize(&site, &reports, "guests were not demoted");
    return 0;
}
