/* SPDX-License-Identifier: GPL-2.0-or-later */
/* site.test: boots clones of replicas. */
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

static int
discard(const struct site *site, const struct site_report *report)
{
    const struct volume_ref *volume = site_volume(site, report->volume_uuid);
    char path[PATH_MAX], uuid[37] = "";
    tree_path(path, "%s/vms/%s", site_mount_point(volume), report->guest);
    if (!volume || lgetxattr(path, CLONE_MARK, uuid, sizeof uuid - 1) < 0)
        return 0;
    json_auto_t *args = site_guest_args(report), *shown = NULL;
    int error = backup_job_call(site->job, "guest.show", json_incref(args), &shown);
    if (error || !json_says_uuid(shown, "uuid", uuid) ||
        !site_list_has(rpc_args_text(shown, "tags"), SITE_TEST_TAG))
        return error;
    (void)!backup_job_call(site->job, "guest.stop", json_incref(args), NULL);
    json_object_update_new(args, json_pack("{s:b, s:b}", "all", true, "purge", true));
    return backup_job_insist(site->job, "guest.delete", json_incref(args), NULL);
}

static int
define(const struct site_replica *replica, const json_t *point, struct site_report *report,
       char **ret_text)
{
    const struct site *site = replica->folder.site;
    CLEANUP_ARRIVAL struct site_arrival arrival = { 0 };
    json_auto_t *outside = NULL;
    uint8_t uuid[16];
    int error = site_point_arrive(replica, SITE_TO_TEST, point, report, &arrival);
    if (!error)
        error = guest_clone_conf(arrival.text, report->guest, GUEST_CONF_NAME, ret_text, uuid,
                                 WHY(site));
    if (!error)
        error = site_folder_outside(&replica->folder, &outside);
    return error ? error : site_definition_spread(ret_text, outside, &site->job->why);
}

static int
clone_file(const struct site_folder *part, const json_t *point, const json_t *name,
           const char *directory)
{
    const char *place = directory + strlen(part->volume->mount_point) + 1;
    const char *file = json_string_value(name);
    char path[PATH_MAX];
    int error = site_volume_call(part, "snapshot.clone",
                                 json_pack("{s:o, s:s, s:o}", "path",
                                           json_sprintf("%s/%s", part->place, file), "snapshot",
                                           json_text(point, "snapshot"), "to",
                                           json_sprintf("%s/%s", place, file)),
                                 NULL);
    if (error || !json_array_has(json_object_get(site_point_facts(point), "raw"), name))
        return error;
    return site_fail_at(part->site, disk_format_mark(tree_path(path, "%s/%s", directory, file)),
                        path);
}

/* Clones the files of the point's folder into 'directory'; or with 'guest', the others for that. */
static int
clone_files(const struct site_folder *folder, const json_t *point, const char *directory,
            const struct site_folder *guest)
{
    struct site_folder from, to;
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(point, "files"), i, name) {
        int error = site_point_locate(folder, point, json_string_value(name), &from);
        if (!error && !from.home != !guest)
            continue;
        if (!error && guest &&
            !(error = site_folder_part(guest, volume_ref_title(from.volume), &to)))
            error = site_folder_make(&to);
        if (error || (error = clone_file(&from, point, name, guest ? to.path : directory)))
            return error;
    }
    return 0;
}

static int
publish_clone(struct site_replica *replica, const json_t *point, struct site_report *report,
              const char *text)
{
    const struct site *site = replica->folder.site;
    const char *name = report->guest, *uuid = report->uuid;
    char directory[GUEST_STAGE_PATH_SIZE];
    struct guest_stage *stage = NULL;
    const char *mount_point = replica->folder.volume->mount_point;
    int error = room_check(mount_point, 0, WHY(site));
    if (!error)
        error = guest_stage_open(mount_point, &stage, WHY(site));
    if (!error)
        error = guest_stage_add(stage, name, directory, WHY(site));
    if (!error && lsetxattr(directory, CLONE_MARK, uuid, strlen(uuid), 0))
        error = site_fail_at(site, -errno, directory);
    if (!error)
        error = clone_files(&replica->folder, point, directory, NULL);
    if (!error)
        error = guest_stage_publish(stage, name, text, WHY(site));
    guest_stage_close(stage);
    return error;
}

static int
make_clone(const struct site *site, struct site_report *report)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    CLEANUP_FREE char *text = NULL;
    const json_t *point;
    backup_job_activity(site->job, "cloning %s", report->guest);
    int error = site_open_point(site, report, &replica, &point);
    if (error)
        return error;
    json_object_update_new(report->shown,
                           json_pack("{s:s, s:I}", "replica", report->guest, "time_ms",
                                     site_point_time_ms(&replica, point)));
    snprintf(report->guest, sizeof report->guest, "%.58s-test", json_str(report->shown, "replica"));
    text_copy(report->volume_uuid, replica.folder.volume->uuid);
    text_copy(report->point, json_str(site_point_facts(point), "point"));
    report->start = true;
    if ((error = discard(site, report)) || (error = site_finish_rollback(&replica)) ||
        (error = define(&replica, point, report, &text)))
        return error;
    site_describe(report, text);
    error = publish_clone(&replica, point, report, text);
    report->active = !error;
    /* These come last, so that a crash leaves a guest with which the next test deletes them. */
    struct site_folder guest;
    site_folder_of_guest(&guest, site, replica.folder.volume, report->guest, report->uuid);
    return error ? error : clone_files(&replica.folder, point, NULL, &guest);
}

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
    if (!error)
        json_object_set_new(report->shown, "boot",
                            json_pack("{s:s, s:I}", "sign", sign, "duration_ms",
                                      (json_int_t)(clock_now_ms() - began_ms)));
    return error;
}

int
site_test(struct backup_job *job)
{
    struct site site = site_of(job);
    const char *timeout = backup_job_text(job, "timeout"), *expect = backup_job_text(job, "expect");
    CLEANUP_REPORTS struct site_reports reports = { 0 };
    uint64_t timeout_ms;
    if (text_time(timeout ? timeout : DEFAULT_TIMEOUT, &timeout_ms) || timeout_ms < 1000)
        return site_fail(&site, -EINVAL, "timeout: expected a time such as 90s or 5min");
    if (expect && !expect[0])
        return site_fail(&site, -EINVAL, "expect: the text is empty");
    int error = site_check_selector(&site);
    if (error || (error = site_choose_replicas(&site, &reports)))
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
    site_reports_foreach(&reports, report)
        if (report->active && !op_has(&job->op, "keep") && (error = discard(&site, report)))
            site_outcome(&site, report,
                         site_fail(&site, error, "it was not deleted: %s", job->why.text));
    site_summarize(&site, &reports, "tests failed");
    return 0;
}
