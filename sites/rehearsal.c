/* SPDX-License-Identifier: GPL-2.0-or-later */
/* site.test: boots clones of replicas, named NAME-test, and deletes them again.  The replicas stay
 * replicas, and their cycles go on. */
#include "sites/choose.h"

#include "backup/worker/restore.h"
#include "base/clock.h"
#include "base/json_member.h"
#include "base/room.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_clone.h"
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

/* Deletes the guest of 'report' if it is the clone of a test, and leaves any other alone. */
static int
discard(const struct site *site, const struct site_report *report)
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
        !site_list_has(rpc_args_text(shown, "tags"), SITE_TEST_TAG))
        return 0;

    (void)!backup_job_call(site->job, "guest.stop", json_incref(args), NULL);
    json_object_update_new(args, json_pack("{s:b, s:b}", "all", true, "purge", true));
    return backup_job_insist(site->job, "guest.delete", json_incref(args), NULL);
}

/* Returns the definition of the clone.  The caller frees it, also after an error. */
static int
define(const struct site_replica *replica, const json_t *point, struct site_report *report,
       char **ret_text)
{
    const struct site *site = replica->folder.site;
    CLEANUP_ARRIVAL struct site_arrival arrival = { 0 };
    int error = site_point_arrive(replica, SITE_TO_TEST, point, report, &arrival);
    if (error)
        return error;

    uint8_t uuid[16];
    error = guest_clone_conf(arrival.text, report->guest, GUEST_CONF_NAME, ret_text, uuid,
                             WHY(site));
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

/* From now on, 'report' is about the clone instead of the replica. */
static void
name_clone(const struct site_replica *replica, const json_t *point, struct site_report *report)
{
    json_object_update_new(report->shown, json_pack("{s:s, s:I}", "replica", report->guest,
                                                    "time_ms", site_point_time_ms(replica, point)));
    snprintf(report->guest, sizeof report->guest, "%.58s-test", json_str(report->shown, "replica"));
    text_copy(report->volume_uuid, replica->folder.volume->uuid);
    text_copy(report->point, site_point_id(point));
    report->start = true;
}

static int
make_clone(const struct site *site, struct site_report *report)
{
    backup_job_activity(site->job, "cloning %s", report->guest);
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    const json_t *point;
    int error = site_open_point(site, report, &replica, &point);
    if (error)
        return error;
    name_clone(&replica, point, report);

    error = discard(site, report); /* the clone of an earlier test */
    if (error)
        return error;
    error = site_finish_rollback(&replica);
    if (error)
        return error;

    CLEANUP_FREE char *text = NULL;
    error = define(&replica, point, report, &text);
    if (error)
        return error;
    site_describe(report, text);
    error = publish_clone(&replica, point, report, text);
    if (error)
        return error;
    report->active = true;

    /* These come last, so that a crash leaves a guest with which the next test deletes them. */
    struct site_folder guest;
    site_folder_of_guest(&guest, site, replica.folder.volume, report->guest, report->uuid);
    return clone_outside(&replica.folder, point, &guest);
}

/* All clones boot at once, so 'timeout_ms' counts from 'began_ms'.  Each gets at least a second. */
static int
await_boot(const struct site *site, struct site_report *report, uint64_t began_ms,
           uint64_t timeout_ms)
{
    json_auto_t *guest = site_guest_args(report);
    uint64_t spent_ms = MIN_OF(clock_now_ms() - began_ms, timeout_ms - 1000);
    const char *sign = NULL;

    backup_job_activity(site->job, "waiting for %s to boot", report->guest);
    backup_job_wait(site->job, timeout_ms);
    int error = backup_await_boot(site->job, guest, timeout_ms - spent_ms, &sign);
    if (error)
        return error;

    json_object_set_new(report->shown, "boot",
                        json_pack("{s:s, s:I}", "sign", sign, "duration_ms",
                                  (json_int_t)(clock_now_ms() - began_ms)));
    return 0;
}

static void
discard_all(const struct site *site, struct site_reports *reports)
{
    site_reports_foreach(reports, report) {
        if (!report->active)
            continue;
        int error = discard(site, report);
        if (error)
            site_outcome(site, report,
                         site_fail(site, error, "it was not deleted: %s", site->job->why.text));
    }
}

int
site_test(struct backup_job *job)
{
    struct site site = site_of(job);
    const char *timeout = backup_job_text(job, "timeout");
    uint64_t timeout_ms;
    if (text_time(timeout ? timeout : DEFAULT_TIMEOUT, &timeout_ms) || timeout_ms < 1000)
        return site_fail(&site, -EINVAL, "timeout: expected a time such as 90s or 5min");
    const char *expect = backup_job_text(job, "expect");
    if (expect && !expect[0])
        return site_fail(&site, -EINVAL, "expect: the text is empty");
    int error = site_check_selector(&site);
    if (error)
        return error;

    CLEANUP_REPORTS struct site_reports reports = { 0 };
    error = site_choose_replicas(&site, &reports);
    if (error)
        return error;
    site_choose_instants(&site, &reports);
    site_reports_foreach(&reports, report)
        site_outcome(&site, report, make_clone(&site, report));

    uint64_t began_ms = clock_now_ms();
    site.starts_here = true; /* their consoles are read on this host */
    site_start_guests(&site, &reports, false);
    site_reports_foreach(&reports, report)
        if (report->started)
            site_outcome(&site, report, await_boot(&site, report, began_ms, timeout_ms));

    if (!op_has(&job->op, "keep"))
        discard_all(&site, &reports);
    site_summarize(&site, &reports, "tests failed");
    return 0;
}
