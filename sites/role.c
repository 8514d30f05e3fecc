/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/role.h"

#include "base/file.h"
#include "base/json_member.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/change/move_journal.h"
#include "hypervisor/conf/guest_identity.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/files/guest_stage.h"
#include "hypervisor/files/guest_sums.h"
#include "hypervisor/files/snapshot_journal.h"
#include "hypervisor/host/disk_format.h"
#include "sites/definition.h"
#include "sites/placement.h"
#include "sites/stay.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define WHY(site) (site)->job->why.text, sizeof(site)->job->why.text

int
site_guest_lock(const struct site_folder *folder, const char *name, struct guest_lock **ret_lock,
                char **ret_conf)
{
    const struct site *site = folder->site;
    const char *mount_point = folder->volume->mount_point;
    char path[PATH_MAX];

    int error = guest_lock(mount_point, name, ret_lock, WHY(site));
    if (error)
        return error;

    if (access(tree_path(path, "%s/" MOVE_FOLDER "/%s.json", mount_point, name), F_OK) == 0)
        return site_fail(site, -EBUSY, "it has an unfinished move; see botella tasks");

    error = site_folder_definition(folder, ret_conf);
    if (error)
        return error;
    if (!*ret_conf)
        return site_fail(site, -ENOENT, "there is no guest %s on volume %s", name,
                         volume_ref_title(folder->volume));

    json_auto_t *outside = json_object();
    return site_definition_flatten(ret_conf, outside, &site->job->why);
}

/* Returns the survey's own entry for 'volume', or NULL if it has none. */
static const struct volume_ref *
home_of(const struct site *site, const struct volume_ref *volume)
{
    return survey_volume(&site->job->survey, site_mount_point(volume));
}

int
site_check_no_guest(const struct site *site, const char *uuid)
{
    const struct volume_ref *home = home_of(site, site->volumes.count ? site->volumes.items : NULL);
    char why[BIN_WHY_SIZE] = "no volume of the zone is available";

    int error = home ? survey_find_uuid(&site->job->survey, home, "", uuid, why) : -ENODEV;
    if (error == -EEXIST)
        return site_fail(site, error, "it is a guest, not a replica: %s", why);
    return error ? site_fail(site, error, "%s", why) : 0;
}

int
site_check_unnamed(const struct site *site, const struct volume_ref *volume, const json_t *paths)
{
    const struct volume_ref *home = home_of(site, volume);
    char why[BIN_WHY_SIZE] = "its volume does not respond";
    int error = home ? survey_check_paths(&site->job->survey, home, "", SURVEY_HERE, paths, why)
                     : -ENODEV;
    return error ? site_fail(site, error, "%s", why) : 0;
}

static bool
is_in_zone(const struct site *site, const json_t *guest)
{
    const json_t *volume;
    size_t i;

    json_array_foreach(json_object_get(site->job->context, "cluster_volumes"), i, volume)
        if (json_says(volume, "uuid", json_str(guest, "volume_uuid")) &&
            site_is_of_zone(site->pairing.json, json_str(volume, "zone")))
            return true;
    return false;
}

int
site_guests(const struct site *site, json_t **ret_guests)
{
    json_auto_t *all = NULL;
    int error = backup_job_guests(site->job, &all);

    json_t *guest;
    size_t i;
    *ret_guests = json_object();
    json_array_foreach(all, i, guest) {
        char uuid[37];
        snprintf(uuid, sizeof uuid, "%s", json_str(guest, "uuid"));
        text_lower(uuid);
        if (site_is_uuid(uuid) && is_in_zone(site, guest))
            json_object_set(*ret_guests, uuid, guest);
    }
    return error;
}

bool
site_guest_is_down(const json_t *guest)
{
    return json_says(guest, "state", "stopped") || json_says(guest, "state", "crashed");
}

bool
site_guest_runs(const json_t *guest)
{
    return guest && !site_guest_is_down(guest) && !json_flag(guest, "stale");
}

void
site_announce(const struct site *site, const char *change, const struct site_report *report)
{
    const char *point = NULL;
    if (*report->kept)
        point = report->kept;
    else if (*report->point)
        point = report->point;

    json_t *values = json_pack("{s:s, s:s, s:s, s:s, s:s*}", "site", site->name, "guest",
                               report->guest, "uuid", report->uuid, "volume", report->volume_uuid,
                               "point", point);

    op_progress(&site->job->op, json_pack("{s:o}", change, values));
}

static int
move_folder(const struct site_folder *from, const struct site_folder *to)
{
    if (renameat2(AT_FDCWD, from->path, AT_FDCWD, to->path, RENAME_NOREPLACE))
        return site_fail_at(from->site, -errno, to->path);

    int error = file_sync_folder_of(to->path);
    if (!error)
        error = file_sync_folder_of(from->path);
    if (error)
        return site_fail(from->site, BOT_EUNKNOWN, "%s was renamed, but not synced: %s", to->path,
                         bot_strerror(error));
    return 0;
}

/* Moves the replica's files to where the guest has them, and lets the guest start. */
static int
publish(struct site_replica *replica, const struct site_folder *to, struct guest_lock *lock)
{
    int error = site_replica_disperse(replica);
    if (error)
        return error;
    error = move_folder(&replica->folder, to);
    if (error)
        return error;
    replica->exists = false;

    /* The mark that barred starts at the demotion has travelled with the folder.  The lock has to
     * adopt it before it can remove it. */
    if (!guest_lock_bar_starts(lock))
        guest_lock_allow_starts(lock);

    /* A failure does no harm, since the next demotion replaces that note. */
    (void)!site_replica_forget_outside(replica);
    return 0;
}

static void
name_guest(const struct site_replica *replica, const char *name, struct site_report *report)
{
    if (name != report->guest)
        text_copy(report->guest, name);
    text_copy(report->uuid, replica->uuid);
    text_copy(report->volume_uuid, replica->folder.volume->uuid);
}

/* --- from guest to replica -------------------------------------------------------------------- */

/* Taking the run record proves that no host runs it; afterwards, failover leaves it alone. */
static int
retire(const struct site_folder *folder, const char *name, bool *ret_wanted)
{
    json_auto_t *args = json_pack("{s:s}", "name", name);
    json_auto_t *shown = NULL;

    int error = site_volume_call(folder, "guest.show", json_incref(args), &shown);
    *ret_wanted = json_says(shown, "wanted", "running");
    if (error)
        return error == -ENOENT ? 0 : error;

    error = site_volume_call(folder, "guest.take", json_incref(args), NULL);
    if (error == BOT_ELOCKED || error == BOT_ERUNNING)
        return site_fail(folder->site, BOT_ERUNNING, "it is running: shut it down first");
    if (error)
        return error;

    error = site_volume_call(folder, "guest.set_wanted",
                             json_pack("{s:s, s:s, s:s}", "name", name, "wanted", "stopped", "by",
                                       "site"),
                             NULL);
    int released = site_volume_call(folder, "guest.release", json_incref(args), NULL);
    if (error)
        return error;
    return released == BOT_ENOTRUNNING ? 0 : released;
}

/* Takes and stores a point of the kind SITE_KEPT, as newer than all 'points'. */
static int
take_kept_point(const struct site_folder *folder, const char *conf, bool running,
                const json_t *points, json_t **ret_point)
{
    json_auto_t *files = NULL;
    int error = site_folder_files(folder, &files);
    if (error)
        return error;

    char id[BACKUP_ID_SIZE];
    backup_new_id(backup_wall_ms(), NULL, id);
    *ret_point = site_point_new(folder, SITE_KEPT, id, conf, files);
    if (!*ret_point)
        return site_fail(folder->site, BOT_ECONFIG, "its definition is not valid UTF-8");
    json_object_set_new(site_point_facts(*ret_point), "running", json_boolean(running));

    error = site_point_take(folder, *ret_point);
    if (error)
        return error;
    return site_point_save(folder, *ret_point, points);
}

/* Returns a point that has the folder's present content: the newest one, or else a new one.
 * 'for_good' asks for a point that does not expire. */
static int
keep_state(const struct site_folder *folder, const char *conf, bool running, bool for_good,
           struct site_report *report, json_t **ret_point)
{
    json_auto_t *points = NULL;
    int error = site_points(folder, &points);
    if (error)
        return error;

    json_t *newest = json_array_get(points, 0);
    bool lasts = !for_good || site_point_kind(newest) == SITE_KEPT;
    bool current = false;
    if (lasts && json_says(newest, "conf", conf)) {
        error = site_point_is_current(folder, newest, &current);
        if (error)
            return error;
    }
    if (newest && MUTATE(DEMOTE_LOSES_STATE))
        current = true;
    if (current) {
        *ret_point = json_incref(newest);
        return 0;
    }

    error = take_kept_point(folder, conf, running, points, ret_point);
    if (error)
        return error;
    text_copy(report->kept, site_point_snapshot(*ret_point));
    return 0;
}

/* Returns the paths of what a demotion renames. */
static int
list_paths(const struct site_folder *folder, json_t **ret_paths)
{
    *ret_paths = json_pack("[s]", folder->path);

    json_auto_t *outside = NULL;
    int error = site_folder_outside(folder, &outside);
    if (error)
        return error;

    const char *file;
    json_t *label;
    json_object_foreach(outside, file, label) {
        struct site_folder part;
        char path[PATH_MAX];
        error = site_folder_part(folder, json_string_value(label), &part);
        if (error)
            return error;
        json_array_append_new(*ret_paths, json_string(site_folder_path(&part, file, path)));
    }
    return 0;
}

/* Fails if another guest has the same UUID, or uses a file that the demotion would rename. */
static int
check_unshared(const struct site_folder *folder, const char *uuid)
{
    const struct site *site = folder->site;
    json_auto_t *paths = NULL;
    int error = list_paths(folder, &paths);
    if (error)
        return error;

    const struct volume_ref *home = home_of(site, folder->volume);
    if (!home)
        return site_fail(site, -ENODEV, "its volume does not respond");

    const char *name = strrchr(folder->place, '/') + 1;
    char why[BIN_WHY_SIZE];
    error = survey_find_uuid(&site->job->survey, home, name, uuid, why);
    if (!error)
        error = survey_check_paths(&site->job->survey, home, name, SURVEY_HERE, paths, why);
    return error ? site_fail(site, error, "%s", why) : 0;
}

static int
check_demotable(const struct site_replica *replica, const struct site_folder *folder,
                const char *conf)
{
    const struct site *site = folder->site;
    CLEANUP_REPLICA struct site_replica other = { 0 };
    int error = site_replica_find(site, replica->uuid, NULL, &other);
    if (error)
        return error;
    if (other.exists)
        return site_fail(site, -EEXIST,
                         "there is a replica with its UUID already; see botella site remove");

    json_auto_t *files = NULL;
    error = site_folder_files(folder, &files);
    if (error)
        return error;
    error = site_definition_check(conf, replica->uuid, files, &site->job->why);
    if (error)
        return error;

    return check_unshared(folder, replica->uuid);
}

int
site_foresee_demotion(const struct site_replica *replica, const struct site_folder *folder,
                      char **ret_conf)
{
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    int error = site_guest_lock(folder, strrchr(folder->place, '/') + 1, &lock, ret_conf);
    if (error)
        return error;
    return check_demotable(replica, folder, *ret_conf);
}

/* Somebody may have opened a file before the folder moved. */
static int
confirm_unused(const struct site_folder *folder, const json_t *point)
{
    if (MUTATE(DEMOTE_IN_USE) || MUTATE(DEMOTE_LOSES_STATE))
        return 0;

    int error = site_folder_check_unused(folder);
    if (error)
        return error;

    bool current = false;
    error = site_point_is_current(folder, point, &current);
    if (error)
        return error;
    return current ? 0 : site_fail(folder->site, -EBUSY, "its files have changed");
}

/* No scrub renews a replica's snapshots, so its own would grow with every cycle. */
static void
settle_snapshots(const struct site_replica *replica, struct site_report *report)
{
    json_auto_t *snapshots = NULL;
    (void)!site_stay_snapshots(replica, false, &snapshots);

    const json_t *snapshot;
    size_t i;
    json_array_foreach(snapshots, i, snapshot) {
        bool is_discarded = report->discards_memory &&
                            json_says(snapshot, "snapshot", GUEST_SUSPENDED);
        const char *name = json_str(snapshot, "snapshot");
        bool needs_no_warning = guest_sums_is_own(name) ? !site_stay_delete_snapshot(replica, name)
                                                        : guest_snapshot_is_backup_base(name);
        if (is_discarded || needs_no_warning)
            continue;
        json_array_append_new(report->warnings,
                              json_sprintf("snapshot %s stays at this site until the guest "
                                           "returns; botella site replicas lists it",
                                           json_text(snapshot, "snapshot")));
    }
}

/* Makes sure that the guest neither runs nor starts, and that no program has its files open. */
static int
put_out_of_use(const struct site_folder *folder, const char *name, struct guest_lock *lock,
               bool *ret_wanted)
{
    int error = guest_lock_bar_starts(lock);
    if (error)
        return site_fail_at(folder->site, error, folder->path);

    if (!MUTATE(DEMOTE_RUNNING)) {
        error = retire(folder, name, ret_wanted);
        if (error)
            return error;
    }
    return MUTATE(DEMOTE_IN_USE) ? 0 : site_folder_check_unused(folder);
}

/* Renames the guest's folder to the replica's.  'point' has its content.  The record is written
 * first, so that whoever locks the replica after a crash can finish the change. */
static int
withdraw(struct site_replica *replica, const struct site_folder *folder, const char *name,
         const json_t *point)
{
    json_t *time_ms = json_object_get(site_point_facts(point), "time_ms");
    int error = site_replica_note(replica,
                                  json_pack("{s:s, s:O}", "guest", name, "current_ms", time_ms));
    if (error)
        return error;
    error = site_stay_clear_strays(replica);
    if (error)
        return error;
    error = site_replica_note_outside(replica, folder);
    if (error)
        return error;

    return move_folder(folder, &replica->folder);
}

int
site_demote(struct site_replica *replica, const char *name, bool claims, struct site_report *report)
{
    const struct site *site = replica->folder.site;
    struct site_folder folder;
    site_folder_of_guest(&folder, site, replica->folder.volume, name, replica->uuid);
    name_guest(replica, name, report);

    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    CLEANUP_FREE char *conf = NULL;
    int error = site_guest_lock(&folder, name, &lock, &conf);
    if (error)
        return error;
    error = check_demotable(replica, &folder, conf);
    if (error)
        return error;

    bool wanted = false;
    error = put_out_of_use(&folder, name, lock, &wanted);
    if (error)
        return error;

    json_auto_t *point = NULL;
    error = keep_state(&folder, conf, wanted, claims, report, &point);
    if (error)
        return error;
    error = withdraw(replica, &folder, name, point);
    if (error)
        return error;

    /* From here on, a failure has to make it a guest again. */
    error = site_replica_gather(replica);
    if (!error)
        error = confirm_unused(&replica->folder, point);
    if (error) {
        int undone = publish(replica, &folder, lock);
        return undone ? undone : error;
    }

    site_announce(site, "demoted", report);
    settle_snapshots(replica, report);
    return 0;
}

int
site_undo_demotion(struct site_replica *replica, const char *name)
{
    const struct site *site = replica->folder.site;
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    CLEANUP_REPORTS struct site_reports own_report = { 0 };
    struct site_report *report = site_reports_add(&own_report);
    struct site_folder folder;
    site_folder_init(&folder, site, replica->folder.volume, "vms/%s", name);

    int error = guest_lock(folder.volume->mount_point, name, &lock, WHY(site));
    if (error)
        return error;
    error = publish(replica, &folder, lock);
    if (error)
        return error;

    name_guest(replica, name, report);
    text_copy(report->point, site_point_id(json_array_get(replica->points, 0)));
    site_announce(site, "activated", report);
    return 0;
}

/* --- from replica to guest -------------------------------------------------------------------- */

static int
end_rollback(struct site_replica *replica)
{
    json_object_del(replica->record, "rollback");
    return site_replica_note(replica, json_object());
}

static int
roll_back(struct site_replica *replica, const json_t *point)
{
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(point, "files"), i, name) {
        const char *file = json_string_value(name);
        struct site_folder part;
        int error = site_point_locate(&replica->folder, point, file, &part);
        if (error)
            return error;

        json_t *args = json_pack("{s:o, s:s}", "path", json_sprintf("%s/%s", part.place, file),
                                 "snapshot", site_point_snapshot(point));
        error = site_volume_call(&part, "snapshot.rollback", args, NULL);
        if (error)
            return error;
    }

    return end_rollback(replica);
}

int
site_finish_rollback(struct site_replica *replica)
{
    const json_t *point = site_point_find(replica->points,
                                          rpc_args_text(replica->record, "rollback"));
    int error = site_stay_restore(replica);
    if (error || !point)
        return error;
    return roll_back(replica, point);
}

/* A rollback that has begun blocks the replica's files and cycles until it is finished, so each
 * volume is asked beforehand.  Of its answers, only -ENOSPC counts. */
static int
check_room(const struct site_replica *replica, const json_t *point, bool reserve)
{
    struct site_folder part, home;
    const json_t *name;
    size_t i;

    for (size_t n = 0; site_folder_part_at(&replica->folder, n, &part); n++) {
        json_auto_t *paths = json_array();
        json_array_foreach(json_object_get(point, "files"), i, name) {
            const char *file = json_string_value(name);
            int error = site_point_locate(&replica->folder, point, file, &home);
            if (error)
                return error;
            if (strcmp(home.path, part.path) == 0)
                json_array_append_new(paths, json_sprintf("%s/%s", part.place, file));
        }

        if (!json_array_size(paths))
            continue;

        json_t *args = json_pack("{s:O, s:s, s:b}", "paths", paths, "snapshot",
                                 site_point_snapshot(point), "reserve", reserve);
        if (site_volume_call(&part, "snapshot.room", args, NULL) == -ENOSPC)
            return -ENOSPC;
    }
    return 0;
}

int
site_roll_back(struct site_replica *replica, const json_t *point)
{
    bool repeats = json_object_get(replica->record, "rollback");

    int error = check_room(replica, point, false);
    if (error)
        return error;
    error = site_replica_note(replica, json_pack("{s:s}", "rollback", site_point_snapshot(point)));
    if (error)
        return error;

    /* Reserving the room marks the files for a while, so a crash needs the note above. */
    if (!repeats) {
        error = check_room(replica, point, true);
        if (error) {
            int ended = end_rollback(replica);
            return ended ? ended : error;
        }
    }

    return roll_back(replica, point);
}

/* Whatever header the guest has written to such a disk, it stays a raw image. */
static int
mark_raw_disks(const struct site_folder *folder, const json_t *point)
{
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(site_point_facts(point), "raw"), i, name) {
        struct site_folder part;
        int error = site_point_locate(folder, point, json_string_value(name), &part);
        if (error)
            return error;

        char path[PATH_MAX];
        error = disk_format_mark(site_folder_path(&part, json_string_value(name), path));
        if (error)
            return site_fail_at(folder->site, error, path);
    }
    return 0;
}

/* Leaves the replica with the files of 'arrival', and with the content that 'point' has of them. */
static int
restore_files(struct site_replica *replica, const json_t *point, const struct site_arrival *arrival)
{
    const struct site_folder *folder = &replica->folder;
    int error = site_folder_check_unused(folder);
    if (error)
        return error;

    error = site_finish_rollback(replica);
    if (error)
        return error;
    error = site_stay_clear_away(replica, arrival);
    if (error)
        return error;

    bool current = false;
    error = site_point_is_current(folder, point, &current);
    if (error)
        return error;
    if (!current) {
        error = site_roll_back(replica, point);
        if (error)
            return error;
    }

    return mark_raw_disks(folder, point);
}

static int
meet(const struct site_replica *replica, enum site_purpose purpose, const json_t *point,
     struct site_report *report, struct site_arrival *ret_arrival)
{
    int error = site_stay_meet(replica, purpose, point, ret_arrival);
    json_array_extend(report->warnings, ret_arrival->warnings);
    return error;
}

int
site_point_arrive(const struct site_replica *replica, enum site_purpose purpose,
                  const json_t *point, struct site_report *report, struct site_arrival *ret_arrival)
{
    const struct site *site = replica->folder.site;
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(point, "files"), i, item) {
        const char *file = json_is_string(item) ? json_string_value(item) : "";
        struct site_folder part;
        int error = site_point_locate(&replica->folder, point, file, &part);
        if (error)
            return site_fail(site, error, "%s%s", site->job->why.text,
                             error == BOT_ECORRUPT ? "; choose another with --at" : "");
    }

    return meet(replica, purpose, point, report, ret_arrival);
}

json_int_t
site_point_time_ms(const struct site_replica *replica, const json_t *point)
{
    json_int_t time_ms = json_number(site_point_facts(point), "time_ms");
    if (point != json_array_get(replica->points, 0))
        return time_ms;

    /* A cycle that finds no change makes no point, but confirms the newest one. */
    return MAX_OF(time_ms, json_number(replica->record, "current_ms"));
}

/* Returns the question for site_place(): the definition, and the files that the guest will have. */
static json_t *
describe_machine(const struct site_replica *replica, const struct site_activation *how)
{
    const struct site *site = replica->folder.site;
    json_t *files = json_copy(how->arrival.files);
    json_t *rename;
    char path[PATH_MAX];
    size_t i;

    json_array_foreach(how->arrival.renames, i, rename) {
        const struct volume_ref *volume = site_volume(site, json_str(rename, "volume"));
        tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s/%s", site_mount_point(volume), replica->uuid,
                  json_str(rename, "from"));
        if (access(path, F_OK) == 0)
            json_array_append(files, json_object_get(rename, "to"));
    }

    /* Without its kernel QEMU would start, but not the guest's system. */
    bool lacks_kernel =
        json_array_has_text(json_object_get(site_point_facts(how->point), "dropped"),
                            "boot.kernel") &&
        !guest_text_has(how->arrival.text, "boot.kernel");
    return json_pack("{s:s, s:o, s:s*}", "conf", how->arrival.text, "files", files, "why",
                     lacks_kernel ? "its boot.kernel is not taken from the other site; allow its "
                                    "directory with botella site set SITE paths=DIR"
                                  : NULL);
}

/* Makes how->arrival, with the definition that the guest gets here, and fills in 'report'. */
static int
define(struct site_replica *replica, struct site_activation *how, struct site_report *report)
{
    const struct site *site = replica->folder.site;
    const json_t *facts = site_point_facts(how->point);
    char **text = &how->arrival.text;

    text_copy(report->point, site_point_id(how->point));
    report->was_running = json_flag(facts, "running");
    report->rpo_ms = json_number(replica->record, "rpo_ms");
    json_object_set_new(report->shown, "time_ms",
                        json_integer(site_point_time_ms(replica, how->point)));

    int error;
    if (how->is_imagined) /* it has no files to check */
        error = meet(replica, SITE_TO_ACTIVATE, how->point, report, &how->arrival);
    else
        error = site_point_arrive(replica, SITE_TO_ACTIVATE, how->point, report, &how->arrival);
    if (error)
        return error;

    if (how->name) {
        error = site_definition_change(text, json_pack("{s:s}", "name", how->name),
                                       &site->job->why);
        if (error)
            return error;
    }

    /* After a failover the guest has gone back in time, which its system has to learn. */
    if (!how->is_handover) {
        error = guest_genid_renew(text, WHY(site));
        if (error)
            return error;
    }

    error = site_definition_check(*text, replica->uuid, how->arrival.files, &site->job->why);
    if (error)
        return error;

    site_describe(report, *text);
    name_guest(replica, report->guest, report);
    report->machine = describe_machine(replica, how);
    return 0;
}

static int
check_name(const struct site_replica *replica, const char *name)
{
    const struct site *site = replica->folder.site;
    const struct volume_ref *volume = replica->folder.volume;
    int error = guest_stage_check_name(volume->mount_point, name, WHY(site));
    if (error != -EEXIST)
        return error;

    return site_fail(site, error,
                     "the name %s is taken on volume %s: rename that guest, or use site failover "
                     "with --as",
                     name, volume_ref_title(volume));
}

/* Reserves the guest's UUID and its name.  The caller releases both locks, also after an error. */
static int
claim(struct site_replica *replica, const char *name, struct uuid_lock *identity,
      struct guest_lock **ret_lock)
{
    const struct site *site = replica->folder.site;
    const char *mount_point = replica->folder.volume->mount_point;
    const struct volume_ref *home = home_of(site, replica->folder.volume);
    char why[BIN_WHY_SIZE] = "its volume does not respond";

    int error = home ? uuid_lock(&site->job->survey, home, replica->uuid, identity, why) : -ENODEV;
    if (error)
        return site_fail(site, error, "%s", why);
    error = site_check_no_guest(site, replica->uuid);
    if (error)
        return error;

    error = guest_lock(mount_point, name, ret_lock, WHY(site));
    if (error)
        return error;
    error = check_name(replica, name);
    if (error)
        return error;

    char path[PATH_MAX];
    tree_path(path, "%s/vms", mount_point);
    return site_fail_at(site, file_make_shared_folder(path, 0755), path);
}

/* Raises the generation.  By "handover", a repeated request recognizes its own work. */
static int
note_activation(struct site_replica *replica, const struct site_activation *how)
{
    json_int_t before = MAX_OF(json_number(replica->record, "generation"), how->generation);
    const char *handover = how->is_handover ? site_point_id(how->point) : NULL;

    json_object_del(replica->record, "handover");
    return site_replica_note(replica,
                             json_pack("{s:I, s:I, s:s*}", "generation", before + 1, "activated_ms",
                                       (json_int_t)backup_wall_ms(), "handover", handover));
}

int
site_prepare_activation(struct site_replica *replica, struct site_activation *how,
                        struct site_report *report)
{
    int error = define(replica, how, report);
    if (error)
        return error;

    /* Other errors are for the activation to find, after it has put the files in place. */
    if (!how->is_imagined && check_room(replica, how->point, false) == -ENOSPC)
        return -ENOSPC;

    return claim(replica, report->guest, &how->identity, &how->lock);
}

int
site_foresee_activation(struct site_replica *replica, struct site_activation *how,
                        struct site_report *report)
{
    int error = define(replica, how, report);
    if (error)
        return error;
    return check_name(replica, report->guest);
}

int
site_activate(struct site_replica *replica, const struct site_activation *how,
              const struct site_report *report)
{
    assert(!how->is_imagined);

    const struct site *site = replica->folder.site;
    int error = restore_files(replica, how->point, &how->arrival);
    if (error)
        return error;
    error = site_stay_define(replica, &how->arrival, how->arrival.text);
    if (error)
        return error;
    error = note_activation(replica, how);
    if (error)
        return error;

    struct site_folder folder;
    site_folder_init(&folder, site, replica->folder.volume, "vms/%s", report->guest);
    error = publish(replica, &folder, how->lock);
    if (error)
        return error;

    site_announce(site, "activated", report);
    return 0;
}

void
site_activation_clear(struct site_activation *how)
{
    guest_unlock(how->lock);
    uuid_unlock(&how->identity);
    site_arrival_clear(&how->arrival);
}
