/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/own_sums.h"

#include "backup/worker/changes.h"
#include "backup/worker/foreign.h"
#include "backup/worker/summer.h"
#include "base/scope.h"
#include "base/scrub_notes.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_doubt.h"
#include "hypervisor/files/guest_snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

/* The files that one guest has on one volume. */
struct part {
    struct backup_job *job;
    const char *guest;
    char uuid[37];   /* in lower case; "": not known */
    bool needs_room; /* a snapshot goes even if another part has no newer one */
    const struct volume_ref *volume, *data_volume;
    char home[PATH_MAX], folder[PATH_MAX];
    struct foreign_disks foreign; /* those on 'data_volume', all of them wanted */

    /* For a renewal. */
    char snapshot[GUEST_NAME_SIZE];
    struct summer summer;
    const char *file, *base; /* whose changes are being read */
};

static int
fail_at(const struct part *part, int error, const char *path)
{
    return backup_fail(&part->job->why, error, "%s: %s", path, bot_strerror(error));
}

static bool
is_home(const struct part *part)
{
    return part->volume == part->data_volume;
}

static void
read_uuid(struct part *part)
{
    char path[PATH_MAX];
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    bool is_read = conf &&
                   !guest_conf_read(tree_path(path, "%s/" GUEST_CONF_NAME, part->home), NULL, conf);

    text_copy(part->uuid, is_read ? conf->uuid : "");
    text_lower(part->uuid);
}

/* It takes the files as they lie there, as a detached disk keeps its snapshots. */
static int
add_foreign_file(void *arg, int, const struct dirent *entry)
{
    struct part *part = arg;
    struct foreign_disk *disk = part->foreign.disks;
    if (entry->d_type != DT_REG || entry->d_name[0] == '.')
        return 0;

    while (disk->wanted)
        if (++disk == part->foreign.disks + GUEST_DISKS_MAX)
            return -E2BIG;

    *disk = (struct foreign_disk){ .volume = part->data_volume, .wanted = true };
    text_copy(disk->file, entry->d_name);
    snprintf(disk->folder, sizeof disk->folder, GUEST_DISKS_FOLDER "/%s", part->uuid);
    return 0;
}

static int
find_part(struct part *part)
{
    tree_path(part->home, "%s/vms/%s", part->volume->mount_point, part->guest);
    text_copy(part->folder, part->home);
    read_uuid(part);
    if (is_home(part))
        return 0;
    if (!part->uuid[0])
        return fail_at(part, BOT_ECONFIG, part->home);

    part->foreign = (struct foreign_disks){ .job = part->job,
                                            .guest = part->guest,
                                            .home = part->volume->uuid };
    tree_path(part->folder, "%s/" GUEST_DISKS_FOLDER "/%s", part->data_volume->mount_point,
              part->uuid);
    int error = tree_each(AT_FDCWD, part->folder, add_foreign_file, part);
    return error ? fail_at(part, error, part->folder) : 0;
}

/* --- snapshots -------------------------------------------------------------------------------- */

static json_t *
snapshot_args(const struct part *part, const char *snapshot)
{
    return json_pack("{s:s, s:s, s:s}", "guest", part->guest, "volume", part->volume->uuid,
                     "snapshot", snapshot);
}

static int
create_snapshot(struct part *part)
{
    struct backup_job *job = part->job;
    json_t *undo = foreign_undo_calls(&part->foreign, part->snapshot);
    if (is_home(part))
        json_array_append_new(undo, json_pack("[s, o]", "snapshot.delete",
                                              snapshot_args(part, part->snapshot)));

    int error = backup_job_record_undo(job, part->volume->uuid, undo);
    if (error)
        return error;
    if (!is_home(part))
        return foreign_create(&part->foreign, part->snapshot);

    json_t *args = snapshot_args(part, part->snapshot);
    json_object_update_new(args, json_pack("{s:b, s:b}", "partial", true, "no_quiesce", true));
    return backup_job_call(job, "snapshot.create", args, NULL);
}

/* After the move of a disk, several parts share a snapshot and its checksums. */
static bool
is_shared(const struct part *part, const char *snapshot)
{
    char path[PATH_MAX];
    if (!is_home(part) && !access(tree_path(path, "%s/.snapshots/%s", part->home, snapshot), F_OK))
        return true;

    volume_refs_foreach(part->job->op.volumes, volume) {
        tree_path(path, "%s/" GUEST_DISKS_FOLDER "/%s/.snapshots/%s", volume->mount_point,
                  part->uuid, snapshot);
        if (volume != part->data_volume && part->uuid[0] && !access(path, F_OK))
            return true;
    }
    return false;
}

/* In the guest's folder, it cannot be deleted without the other parts.  It then stays until their
 * scrubs have replaced them. */
static int
delete_snapshot(struct part *part, const char *snapshot)
{
    char path[PATH_MAX];
    bool keeps_sums = is_shared(part, snapshot);
    if (keeps_sums && is_home(part) && !part->needs_room)
        return 0;

    int error = is_home(part) ? backup_job_insist(part->job, "snapshot.delete",
                                                  snapshot_args(part, snapshot), NULL)
                              : foreign_delete(&part->foreign, snapshot);
    if (error && error != -ENOENT)
        return error;
    if (keeps_sums && !is_home(part))
        return 0;

    if (unlink(guest_snapshot_sums_path(part->home, snapshot, path)) && errno != ENOENT)
        return fail_at(part, -errno, path);
    return 0;
}

/* Returns a positive value after an error that is explained, as tree_each() explains none. */
static int
delete_other(void *arg, int, const struct dirent *entry)
{
    struct part *part = arg;
    if (!guest_sums_is_own(entry->d_name) || strcmp(entry->d_name, part->snapshot) == 0)
        return 0;
    return -delete_snapshot(part, entry->d_name);
}

/* Deletes the scrub's snapshots but for part->snapshot. */
static int
delete_others(struct part *part)
{
    char path[PATH_MAX];
    int error = tree_each(AT_FDCWD, tree_path(path, "%s/.snapshots", part->folder), delete_other,
                          part);
    return error < 0 ? fail_at(part, error, path) : -error;
}

/* --- the checksums ---------------------------------------------------------------------------- */

static int
fetch_changes(void *arg, uint64_t offset, json_t **ret_files)
{
    const struct part *part = arg;
    json_t *args = is_home(part) ? snapshot_args(part, part->base) : NULL;
    for (unsigned n = 0; !args && n < GUEST_DISKS_MAX; n++) {
        const struct foreign_disk *disk = &part->foreign.disks[n];
        if (disk->wanted && strcmp(disk->file, part->file) == 0)
            args = foreign_args(&part->foreign, disk, "diff", part->base);
    }
    json_object_update_new(args, json_pack("{s:s, s:s, s:I}", "to", part->snapshot, "file",
                                           part->file, "offset", (json_int_t)offset));

    json_auto_t *result = NULL;
    int error = backup_job_insist(part->job, is_home(part) ? "snapshot.diff" : "backup.disk", args,
                                  &result);
    *ret_files = json_incref(json_object_get(result, "files"));
    return error;
}

/* Prefers the scrub's own, which has all files.  A backup may be newer than the new snapshot. */
static int
find_base(const struct part *part, int64_t time_ms, struct guest_sums *ret_base)
{
    const struct guest_file file = { part->home, part->folder, part->file };
    struct guest_sums_choice choice = { .maker = GUEST_SUMS_SCRUB, .before_ms = time_ms };

    int error = guest_sums_newest(&file, &choice, ret_base);
    choice.maker = GUEST_SUMS_BACKUP;
    return error == -ENOENT ? guest_sums_newest(&file, &choice, ret_base) : error;
}

static int
add_against(struct part *part, struct summer_file file)
{
    struct target_error *why = &part->job->why;
    struct stat status;
    if (stat(file.path, &status))
        return fail_at(part, -errno, file.path);

    CLEANUP_FREE struct backup_bitmap *changed = backup_bitmap_new((uint64_t)status.st_size);
    if (!changed)
        return backup_fail(why, -ENOMEM, "out of memory");

    part->base = file.base->snapshot;
    int error = backup_diff_mark(fetch_changes, part, changed, why);
    if (error)
        return error;

    const struct byte_span accepted = file.base->accepted;
    backup_bitmap_add(changed, accepted.begin, accepted.end - accepted.begin);
    file.changed = changed;
    return summer_add(&part->summer, &file);
}

static int
add_file(struct part *part, const char *name, int64_t time_ms)
{
    char path[PATH_MAX];
    struct summer_file file = { .name = name, .path = path };
    tree_path(path, "%s/.snapshots/%s/%s", part->folder, part->snapshot, name);
    part->file = name;

    struct guest_sums base;
    int error = find_base(part, time_ms, &base);
    if (error)
        return error == -ENOENT ? summer_add(&part->summer, &file) : fail_at(part, error, path);

    file.base = &base;
    error = add_against(part, file);
    sums_close(base.sums);
    if (span_is_empty(part->summer.damage))
        return error;

    int note_error = guest_changed_note(part->home, name, part->summer.damage);
    op_progress(&part->job->op, json_pack("{s:{s:s, s:s}}", "copied", "guest", part->guest,
                                          "volume_uuid", part->volume->uuid));
    return note_error ? fail_at(part, note_error, part->home) : error;
}

static int
add_name(void *names, int, const struct dirent *entry)
{
    return json_array_append_new(names, json_string_nocheck(entry->d_name)) ? -ENOMEM : 0;
}

static int
write_sums(struct part *part, int64_t time_ms)
{
    char path[PATH_MAX];
    json_auto_t *names = json_array();
    tree_path(path, "%s/.snapshots/%s", part->folder, part->snapshot);
    int error = tree_each(AT_FDCWD, path, add_name, names);
    if (error || !json_array_size(names))
        return fail_at(part, error ? error : -ENOENT, path);

    error = guest_sums_create(part->home, part->snapshot, &part->summer.out);
    if (error)
        return fail_at(part, error, part->home);

    for (size_t i = 0; !error && i < json_array_size(names); i++)
        error = add_file(part, json_string_value(json_array_get(names, i)), time_ms);
    if (error) {
        (void)fclose(part->summer.out);
        return error;
    }

    error = guest_sums_complete(part->summer.out, time_ms);
    return error ? fail_at(part, error, part->home) : 0;
}

/* New checksums would vouch for damage, and the old ones are evidence. */
static int
check_trusted(const struct part *part)
{
    const char *what;
    if (guest_keeps_copies(part->home, &what))
        return backup_fail(&part->job->why, BOT_ECORRUPT, "it has %s", what);
    return 0;
}

static int
renew(struct part *part)
{
    struct backup_job *job = part->job;
    char id[BACKUP_ID_SIZE];
    backup_new_id(backup_wall_ms(), NULL, id);
    snprintf(part->snapshot, sizeof part->snapshot, GUEST_SUMS_OWN_PREFIX "%s", id);

    int64_t time_ms;
    int error = guest_sums_now_ms(part->home, &time_ms);
    if (error)
        return fail_at(part, error, part->home);

    error = create_snapshot(part);
    if (!error)
        error = write_sums(part, time_ms);
    if (!error)
        error = check_trusted(part);
    if (!error) {
        backup_job_forget_undo(job);
        return delete_others(part);
    }

    struct target_error cause = job->why;
    if (delete_snapshot(part, part->snapshot) == 0)
        backup_job_forget_undo(job);
    job->why = cause;
    return error;
}

/* --- the calls -------------------------------------------------------------------------------- */

static int
check_room(const struct part *part)
{
    const struct volume_ref *volume = part->data_volume;
    struct statvfs space;
    if (statvfs(volume->mount_point, &space))
        return fail_at(part, -errno, volume->mount_point);

    if (scrub_is_above(space.f_blocks, space.f_bavail, SCRUB_TAKES_PERCENT))
        return backup_fail(&part->job->why, -ENOSPC,
                           "volume %s is over %u%% full, and a snapshot would fill it further",
                           volume->label, SCRUB_TAKES_PERCENT);
    return 0;
}

int
backup_own_sums(struct backup_job *job)
{
    const json_t *args = job->op.args;
    CLEANUP_FREE struct part *part = calloc(1, sizeof *part);
    if (!part)
        return backup_fail(&job->why, -ENOMEM, "out of memory");

    part->job = job;
    part->guest = json_str(args, "guest");
    part->volume = op_volume(&job->op, json_str(args, "volume"));
    part->data_volume = op_volume(&job->op, json_str(args, "data_volume"));
    part->summer = (struct summer){ .folder = part->folder,
                                    .job = job,
                                    .bytes_per_s = (uint64_t)json_number(args, "rate") << 20 };
    if (!part->volume || !part->data_volume || text_check_name(part->guest))
        return backup_fail(&job->why, -ENODEV, "host %s cannot write to the guest's volumes",
                           backup_job_host(job));

    int error = check_trusted(part);
    if (!error)
        error = find_part(part);
    if (error || json_flag(args, "release"))
        return error ? error : delete_others(part);

    error = check_room(part);
    if (!error)
        error = renew(part);
    json_object_set_new(job->op.result, "covered_bytes",
                        json_integer((json_int_t)part->summer.covered_bytes));
    return error;
}

/* Only a guest with checksums of the scrub's is asked for more than its folder's names. */
static int
find_own_sums(void *, int, const struct dirent *entry)
{
    char snapshot[GUEST_NAME_SIZE];
    return guest_snapshot_of_sums(entry->d_name, snapshot) && guest_sums_is_own(snapshot);
}

struct release {
    struct part part;
    int error; /* the first, which is explained in 'why' */
    struct target_error why;
};

static int
release_guest(void *arg, int folder, const struct dirent *entry)
{
    struct release *release = arg;
    struct part *part = &release->part;
    if (entry->d_type != DT_DIR || text_check_name(entry->d_name))
        return 0;

    part->guest = entry->d_name;
    backup_job_activity(part->job, "deleting the scrub's snapshot of %s", part->guest);
    int found = tree_each(folder, entry->d_name, find_own_sums, NULL);
    int error = found < 0 ? fail_at(part, found, part->guest) : 0;
    if (found > 0)
        error = find_part(part);
    if (found > 0 && !error)
        error = delete_others(part);

    if (error && !release->error) {
        release->error = error;
        release->why = part->job->why;
    }
    return error == -ECANCELED ? error : 0;
}

int
backup_release_own_sums(struct backup_job *job)
{
    CLEANUP_FREE struct release *release = calloc(1, sizeof *release);
    const struct volume_ref *full = op_volume(&job->op, json_str(job->op.args, "volume"));
    if (!release || !full)
        return backup_fail(&job->why, release ? -ENODEV : -ENOMEM, "the volume is not available");

    struct part *part = &release->part;
    part->job = job;
    part->data_volume = full;
    part->needs_room = true;
    volume_refs_foreach(job->op.volumes, volume) {
        char path[PATH_MAX];
        if (strcmp(volume->zone, full->zone) != 0)
            continue;

        part->volume = volume;
        part->foreign = (struct foreign_disks){ 0 };
        tree_path(path, "%s/vms", volume->mount_point);
        int error = tree_each(AT_FDCWD, path, release_guest, release);
        if (error)
            return fail_at(part, error, path);
    }

    if (release->error) {
        job->why = release->why;
        return release->error;
    }
    return 0;
}
