/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Trials (backup/drill/trial.h) of replicas: site.test, whose copies are named NAME-test, and
 * drill.replica.  The replicas stay replicas, and their cycles go on. */
#include "sites/choose.h"

#include "backup/drill/sources.h"
#include "backup/drill/trial.h"
#include "base/json_member.h"
#include "base/room.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/files/guest_stage.h"
#include "hypervisor/files/snapshot_journal.h"
#include "hypervisor/host/disk_format.h"
#include "sites/group.h"
#include "sites/placement.h"
#include "sites/role.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

#define DEFAULT_TIMEOUT "10min"
/* On a clone's folder, with the clone's UUID.  Only such a guest is ever deleted. */
#define CLONE_MARK "user.botella.site-test"
#define WHY(site) (site)->job->why.text, sizeof(site)->job->why.text

/* The 'data' of the trial.  That of a copy is its report. */
struct rehearsal {
    struct site site;
    struct site_reports reports;
};

/* Deletes the guest of 'report' if it is the clone of an earlier test,
 * and leaves any other alone. */
static int
discard_earlier(const struct site *site, const struct site_report *report)
{
    const struct volume_ref *volume = site_volume(site, report->volume_uuid);
    if (!volume)
        return 0;

    char path[PATH_MAX];
    char uuid[37] = "";
    tree_path(path, "%s/vms/%s", volume->mount_point, report->guest);
    if (lgetxattr(path, CLONE_MARK, uuid, sizeof uuid - 1) < 0)
        return 0;

    /* A clone that was given another UUID, or has lost its tag, is somebody's guest now. */
    json_auto_t *args = site_guest_args(report);
    json_auto_t *shown = NULL;
    int error = backup_job_call(site->job, "guest.show", json_incref(args), &shown);
    if (error)
        return error;
    if (!json_says_uuid(shown, "uuid", uuid) ||
        !site_list_has(rpc_args_text(shown, "tags"), GUEST_SITE_TEST_TAG))
        return 0;

    (void)!backup_job_call(site->job, "guest.stop", json_incref(args), NULL);
    json_object_update_new(args, json_pack("{s:b, s:b}", "all", true, "purge", true));
    return backup_job_insist(site->job, "guest.delete", json_incref(args), NULL);
}

/* Returns the definition of the clone.  The caller frees it, also after an error. */
static int
define(const struct site_replica *replica, const json_t *point, const struct guest_copying *copying,
       struct site_report *report, char **ret_text)
{
    const struct site *site = replica->folder.site;
    enum site_purpose purpose = copying->keeps_networks ? SITE_TO_TEST : SITE_TO_DRILL;
    CLEANUP_ARRIVAL struct site_arrival arrival = { 0 };
    int error = site_point_arrive(replica, purpose, point, report, &arrival);
    if (error)
        return error;

    error = guest_trial_define(arrival.text, copying, ret_text, WHY(site));
    if (error)
        return error;

    json_auto_t *outside = NULL;
    error = site_folder_outside(&replica->folder, &outside);
    if (error)
        return error;
    return site_definition_spread(ret_text, outside, &site->job->why);
}

/* Clones a file of the point into 'directory', an absolute path on the volume of 'part'. */
static int
clone_file(const struct site_folder *part, const json_t *point, const json_t *name,
           const char *directory)
{
    const char *place = directory + strlen(part->volume->mount_point) + 1;
    const char *file = json_string_value(name);
    json_t *args = json_pack("{s:o, s:s, s:o}", "path", json_sprintf("%s/%s", part->place, file),
                             "snapshot", site_point_snapshot(point), "to",
                             json_sprintf("%s/%s", place, file));
    int error = site_volume_call(part, "snapshot.clone", args, NULL);
    if (error)
        return error;

    if (!json_array_has(json_object_get(site_point_facts(point), "raw"), name))
        return 0;

    char path[PATH_MAX];
    tree_path(path, "%s/%s", directory, file);
    return site_fail_at(part->site, disk_format_mark(path), path);
}

/* Clones the point's files that are in the replica's folder itself. */
static int
clone_inside(const struct site_folder *folder, const json_t *point, const char *directory)
{
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(point, "files"), i, name) {
        struct site_folder from;
        int error = site_point_locate(folder, point, json_string_value(name), &from);
        if (error)
            return error;
        if (from.home)
            continue;

        error = clone_file(&from, point, name, directory);
        if (error)
            return error;
    }
    return 0;
}

/* Clones its files on other volumes, into the parts of 'guest' there. */
static int
clone_outside(const struct site_folder *folder, const json_t *point,
              const struct site_folder *guest)
{
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(point, "files"), i, name) {
        struct site_folder from, to;
        int error = site_point_locate(folder, point, json_string_value(name), &from);
        if (error)
            return error;
        if (!from.home)
            continue;

        error = site_folder_part(guest, volume_ref_title(from.volume), &to);
        if (error)
            return error;
        error = site_folder_make(&to);
        if (error)
            return error;
        error = clone_file(&from, point, name, to.path);
        if (error)
            return error;
    }
    return 0;
}

static int
stage_clone(struct guest_stage *stage, const struct site_replica *replica, const json_t *point,
            const struct site_report *report, const char *text)
{
    const struct site *site = replica->folder.site;
    char directory[GUEST_STAGE_PATH_SIZE];
    int error = guest_stage_add(stage, report->guest, directory, WHY(site));
    if (error)
        return error;
    if (lsetxattr(directory, CLONE_MARK, report->uuid, strlen(report->uuid), 0))
        return site_fail_at(site, -errno, directory);

    error = clone_inside(&replica->folder, point, directory);
    if (error)
        return error;
    return guest_stage_publish(stage, report->guest, text, WHY(site));
}

/* Makes the clone's folder, with the definition 'text', a guest. */
static int
publish_clone(const struct site_replica *replica, const json_t *point,
              const struct site_report *report, const char *text)
{
    const struct site *site = replica->folder.site;
    const char *mount_point = replica->folder.volume->mount_point;
    int error = room_check(mount_point, 0, WHY(site));
    if (error)
        return error;

    struct guest_stage *stage = NULL;
    error = guest_stage_open(mount_point, &stage, WHY(site));
    if (!error)
        error = stage_clone(stage, replica, point, report, text);
    guest_stage_close(stage);
    return error;
}

/* A raw LUN is dropped from the definition when a point arrives. */
static uint64_t
disks_of_original(const json_t *point)
{
    uint64_t disks = trial_disks_of(json_str(point, "conf"));
    const json_t *key;
    size_t i;

    json_array_foreach(json_object_get(site_point_facts(point), "dropped"), i, key)
        disks |= trial_disk_named(json_string_value(key));
    return disks;
}

/* From now on, 'report' is about the clone instead of the replica. */
static void
name_clone(const struct trial *trial, struct trial_copy *copy, const struct site_replica *replica,
           const json_t *point)
{
    struct site_report *report = copy->data;
    text_copy(copy->point, site_point_id(point));
    copy->point_ms = site_point_time_ms(replica, point);
    copy->is_old = backup_job_text(trial->job, "at") && point != json_array_get(replica->points, 0);
    copy->guest_disks = disks_of_original(point);
    if (trial->is_boot_test)
        snprintf(copy->name, sizeof copy->name, "%.58s-test", report->guest);
    else
        trial_name(trial, copy, "drill");

    json_object_update_new(report->shown, json_pack("{s:s, s:I}", "replica", report->guest,
                                                    "time_ms", (json_int_t)copy->point_ms));
    text_copy(report->guest, copy->name);
    text_copy(report->volume_uuid, replica->folder.volume->uuid);
    text_copy(report->point, copy->point);
}

static int
make_clone(struct trial *trial, struct trial_copy *copy)
{
    struct rehearsal *rehearsal = trial->data;
    const struct site *site = &rehearsal->site;
    struct site_report *report = copy->data;

    backup_job_activity(site->job, "cloning %s", report->guest);
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    const json_t *point;
    int error = site_open_point(site, report, &replica, &point);
    if (error)
        return error;
    name_clone(trial, copy, &replica, point);

    error = discard_earlier(site, report);
    if (error)
        return error;
    error = trial_place(trial, copy, replica.folder.volume);
    if (error)
        return error;
    error = site_finish_rollback(&replica);
    if (error)
        return error;

    const struct guest_copying copying = trial_copying(trial, copy);
    CLEANUP_FREE char *text = NULL;
    error = define(&replica, point, &copying, report, &text);
    if (error)
        return error;
    site_describe(report, text);
    error = publish_clone(&replica, point, report, text);
    if (error)
        return error;

    /* These come last, so that a crash leaves a guest with which they are deleted. */
    struct site_folder guest;
    site_folder_of_guest(&guest, site, replica.folder.volume, report->guest, report->uuid);
    return clone_outside(&replica.folder, point, &guest);
}

/* Clones on test networks need no island, so they may be spread over the hosts. */
static void
start_anywhere(struct trial *trial)
{
    struct rehearsal *rehearsal = trial->data;
    struct backup_job *job = trial->job;

    trial_foreach(trial, copy) {
        struct site_report *report = copy->data;
        report->ok = copy->stage == TRIAL_MADE;
        report->start = report->ok;
    }

    rehearsal->site.starts_here = true; /* their consoles are read on this host */
    site_start_guests(&rehearsal->site, &rehearsal->reports, false);

    trial_foreach(trial, copy) {
        const struct site_report *report = copy->data;
        if (copy->stage != TRIAL_MADE || report->start)
            continue;

        int error = (int)json_number(report->shown, "error_number");
        trial_started(trial, copy,
                      backup_fail(&job->why, error, "%s", json_str(report->shown, "error")));
    }
}

/* Clear rehearsal->reports also after an error. */
static int
try_replicas(struct trial *trial, const char *default_timeout)
{
    struct rehearsal *rehearsal = trial->data;
    const struct site *site = &rehearsal->site;
    trial->job = site->job;
    trial->source = DRILL_REPLICA;
    trial->site = site->name;
    trial->make = make_clone;

    int error = trial_open(trial, default_timeout);
    if (error)
        return error;
    error = site_check_selector(site);
    if (error)
        return error;
    error = site_choose_replicas(site, &rehearsal->reports);
    if (error)
        return error;
    site_choose_instants(site, &rehearsal->reports);

    site_reports_foreach(&rehearsal->reports, report) {
        struct trial_copy *copy = trial_add(trial, report->guest, report->uuid, report);
        if (site->volumes.count)
            text_copy(copy->zone, site->volumes.items[0].zone);
    }
    trial_run(trial);
    return 0;
}

static void
summarize_test(struct trial *trial)
{
    struct rehearsal *rehearsal = trial->data;

    trial_foreach(trial, copy) {
        struct site_report *report = copy->data;
        if (copy->copy_uuid[0])
            site_set_started(report, copy->has_started);
        site_outcome(&rehearsal->site, report, trial_report_boot(trial, copy, report->shown));
    }
    site_summarize(&rehearsal->site, &rehearsal->reports, "tests failed");
}

int
site_test(struct backup_job *job)
{
    struct rehearsal rehearsal = { .site = site_of(job) };
    json_auto_t *networks = site_network_map(json_object_get(job->op.args, "pairing"),
                                             "test-networks");

    /* An island ends with its trial, so a clone that is kept cannot be on one. */
    bool keeps_copies = op_has(&job->op, "keep");
    bool keeps_networks = keeps_copies || json_object_size(networks) > 0;
    CLEANUP_TRIAL struct trial trial = {
        .start_all = keeps_networks ? start_anywhere : NULL,
        .data = &rehearsal,
        .is_boot_test = true,
        .boots_in_waves = true,
        .keeps_networks = keeps_networks,
        .keeps_copies = keeps_copies,
    };

    int error = try_replicas(&trial, DEFAULT_TIMEOUT);
    if (!error)
        summarize_test(&trial);
    site_reports_clear(&rehearsal.reports);
    return error;
}

int
site_drill(struct backup_job *job)
{
    struct rehearsal rehearsal = { .site = site_of(job) };
    CLEANUP_TRIAL struct trial trial = { .data = &rehearsal };

    int error = try_replicas(&trial, DRILL_TIMEOUT);
    if (!error)
        trial_summarize(&trial);
    site_reports_clear(&rehearsal.reports);
    return error;
}
