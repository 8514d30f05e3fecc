/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/capture.h"

#include "backup/immutable.h"
#include "backup/worker/changes.h"
#include "backup/worker/foreign.h"
#include "backup/worker/health.h"
#include "backup/worker/origin.h"
#include "backup/worker/pins.h"
#include "backup/worker/witness.h"
#include "backup/writer.h"
#include "base/array_time.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/files/guest_changed.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/files/guest_sums.h"
#include "hypervisor/files/snapshot_identity.h"
#include "hypervisor/host/disk_format.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define OPEN_TRIES 100
#define OPEN_PAUSE_MS 200
#define SETTLE_MS 120000 /* for a migration, start or failover to end */

struct capture {
    struct backup_job *job;
    const struct backup_order *order;
    const struct volume_ref *volume;
    json_t *report;
    const char *guest, *uuid;
    int64_t began_ms;
    char directory[GUEST_PATH_SIZE * 2]; /* the guest's, on the volume */

    /* At the target: */
    char folder[BACKUP_FOLDER_SIZE];
    char id[BACKUP_ID_SIZE]; /* of the new point */
    struct backup_claim claim;
    struct backup_survey survey;
    struct origin origin;
    struct backup_point *parent; /* its snapshot exists; may be NULL */

    /* On the volumes: */
    char prefix[BACKUP_BASE_PREFIX_SIZE]; /* of the snapshots for this target and session */
    char snapshot[BACKUP_NAME_SIZE];      /* of this run */
    json_t *snapshots;                    /* the guest's, before this run */
    json_t *taken;                        /* the answer to snapshot.create */
    bool may_have_snapshot; /* the undo record is written, and a failure must be undone */
    struct foreign_disks foreign;

    /* What goes into the point: */
    char *conf_text;
    struct guest_conf conf;
    struct backup_source sources[BACKUP_FILES_MAX];
    struct backup_bitmap *bitmaps[BACKUP_FILES_MAX]; /* by source; may be NULL */
    struct backup_base bases[BACKUP_FILES_MAX];      /* by source, if it points there */
    struct witness *witnesses[BACKUP_FILES_MAX];     /* by source; may be NULL */
    struct sums *base_sums;                          /* may be NULL */
    int64_t sums_ms;                                 /* the time of the new ones */
    unsigned source_count;
};

/* Adds job->why to the warnings. */
static void
warn(struct capture *capture, const char *what)
{
    struct target_error text;
    backup_fail(&text, 0, "%s: %s", what, capture->job->why.text);
    json_array_append_new(json_object_get(capture->report, "warnings"), rpc_json_text(text.text));
}

/* --- snapshots -------------------------------------------------------------------------------- */

static json_t *
snapshot_args(const struct capture *capture, const char *snapshot)
{
    return json_pack("{s:s, s:s, s:s*}", "guest", capture->guest, "volume", capture->volume->uuid,
                     "snapshot", snapshot);
}

/* Makes 'args' name the guest by its UUID, for a call that may follow a rename or move.  A guest
 * with copies keeps its name there: nothing else tells it from them. */
static json_t *
by_uuid(const struct capture *capture, json_t *args)
{
    if (!capture->origin.has_copies) {
        json_object_set_new(args, "guest", json_string(capture->uuid));
        json_object_del(args, "volume");
    }
    return args;
}

static int
delete_snapshot(struct capture *capture, const char *name)
{
    int error = backup_job_insist(capture->job, "snapshot.delete",
                                  by_uuid(capture, snapshot_args(capture, name)), NULL);
    if (error && error != -ENOENT)
        return error;
    return foreign_delete(&capture->foreign, name);
}

static bool
has_snapshot(const struct capture *capture, const char *name)
{
    return json_find(capture->snapshots, "snapshot", name);
}

/* Deletes the earlier snapshots for this target and session, but for 'spared' (may be NULL). */
static void
delete_earlier_snapshots(struct capture *capture, const char *spared)
{
    for (size_t i = json_array_size(capture->snapshots); i-- > 0;) {
        const char *name = json_str(json_array_get(capture->snapshots, i), "snapshot");
        bool is_ours = strncmp(name, capture->prefix, strlen(capture->prefix)) == 0;
        if (!is_ours || (spared && strcmp(name, spared) == 0))
            continue;

        if (delete_snapshot(capture, name))
            warn(capture, "an earlier snapshot is left for the next run to delete");
        json_array_remove(capture->snapshots, i);
    }
}

static void
name_snapshot(struct capture *capture)
{
    backup_base_prefix(target_name(capture->order->store->target), capture->order->session,
                       capture->prefix);
    backup_new_id(backup_wall_ms(), capture->survey.newest_id, capture->id);
    snprintf(capture->snapshot, sizeof capture->snapshot, "%s%s", capture->prefix, capture->id);
}

static const char *
base_snapshot(const struct capture *capture)
{
    return capture->parent ? json_str(capture->parent->manifest, "snapshot") : NULL;
}

static int
list_snapshots(struct capture *capture)
{
    json_t *args = snapshot_args(capture, NULL);
    json_object_set_new(args, "no_space", json_true());
    int error = backup_job_insist(capture->job, "snapshot.list", args, &capture->snapshots);
    if (error)
        return error;
    return foreign_list(&capture->foreign, capture->snapshots);
}

/* The parent is the newest point with a readable catalog whose snapshot still exists, if any. */
static int
load_parent(struct capture *capture)
{
    struct backup_store *store = capture->order->store;
    struct target_error *why = &capture->job->why;

    for (size_t i = capture->survey.count; i-- > 0;) {
        struct backup_entry *entry = &capture->survey.entries[i];
        if (!entry->point || !has_snapshot(capture, json_str(entry->point->manifest, "snapshot")))
            continue;

        if (!entry->has_catalog) {
            int error = backup_survey_check(store, &capture->survey, entry, why);
            if (error)
                return error;
        }
        if (entry->has_catalog)
            return backup_point_load(store, capture->folder, entry->id, &capture->parent, why);
    }
    return 0;
}

/* Returns the snapshot whose checksums this run needs: the parent's, or without one the last of
 * this target and session, or NULL. */
static const char *
needed_snapshot(const struct capture *capture)
{
    if (capture->parent)
        return base_snapshot(capture);

    for (size_t i = json_array_size(capture->snapshots); i-- > 0;) {
        const char *name = json_str(json_array_get(capture->snapshots, i), "snapshot");
        if (strncmp(name, capture->prefix, strlen(capture->prefix)) != 0)
            continue;

        /* Checksums that cannot be read now may be complete. */
        int64_t time_ms;
        if (guest_sums_time_ms(capture->directory, name, &time_ms) || time_ms)
            return name;
    }
    return NULL;
}

/* Sets capture->parent, which a full backup compares its data with, and deletes the bases of other
 * points. */
static int
find_parent(struct capture *capture)
{
    int error = list_snapshots(capture);
    if (error)
        return error;
    error = load_parent(capture);
    if (error)
        return error;

    /* A snapshot that was deleted along with a disk has left its saved definition behind. */
    guest_snapshot_sweep(capture->directory, capture->prefix, capture->snapshots);
    delete_earlier_snapshots(capture, needed_snapshot(capture));

    if (capture->parent)
        error = backup_point_unlock(capture->order->store, capture->parent, &capture->job->why);
    if (!error || !capture->order->full)
        return error;

    backup_point_free(capture->parent);
    capture->parent = NULL;
    return 0;
}

/* Has botellad delete this run's snapshots if we die.  With 'resumes' it first resumes the guest
 * that we are about to pause. */
static int
record_undo(struct capture *capture, bool resumes)
{
    json_t *calls = foreign_undo_calls(&capture->foreign, capture->snapshot);
    if (resumes)
        json_array_insert_new(calls, 0,
                              json_pack("[s, o]", "guest.resume", snapshot_args(capture, NULL)));
    json_array_append_new(calls, json_pack("[s, o]", "snapshot.delete",
                                           snapshot_args(capture, capture->snapshot)));

    for (size_t i = 0; i < json_array_size(calls); i++)
        by_uuid(capture, json_array_get(json_array_get(calls, i), 1));
    return backup_job_record_undo(capture->job, capture->volume->uuid, calls);
}

/* Takes the snapshots one volume after the other.  They are consistent only if the guest remains as
 * 'expected', which is paused or down. */
static int
snapshot_volumes(struct capture *capture, enum activity expected)
{
    struct backup_job *job = capture->job;
    assert(expected == PAUSED || expected == DOWN);

    json_t *args = snapshot_args(capture, capture->snapshot);
    json_object_update_new(args, json_pack("{s:b, s:b}", "partial", true, "no_quiesce", true));
    int error = backup_job_call(job, "snapshot.create", args, &capture->taken);
    if (error && error != -ENOENT)
        return error;
    error = foreign_create(&capture->foreign, capture->snapshot);
    if (error)
        return error;

    enum activity now = expected;
    error = foreign_activity(&capture->foreign, &now);
    if (error)
        return error;
    if (now != expected)
        return backup_fail(&job->why, -EAGAIN,
                           "it was started, resumed or moved during its snapshots; try again");
    return 0;
}

/* Waits until the guest runs, is paused or is down. */
static int
await_settled(struct capture *capture, enum activity *ret_activity)
{
    struct backup_job *job = capture->job;
    uint64_t until_ms = array_time_ms() + SETTLE_MS;

    for (;;) {
        int error = foreign_activity(&capture->foreign, ret_activity);
        if (error) {
            capture->may_have_snapshot = false; /* snapshot.create was refused */
            return error;
        }
        if (*ret_activity != IN_BETWEEN)
            return 0;

        array_time_ask_path(capture->volume->mount_point);
        if (array_time_ms() >= until_ms)
            return backup_fail(&job->why, -EBUSY, "it is in transition, or its host is down");
        error = backup_job_pause(job, OPEN_PAUSE_MS);
        if (error)
            return error;
    }
}

/* Pauses a running guest for its snapshots.  It is resumed even if the pause has failed. */
static int
snapshot_during_pause(struct capture *capture)
{
    struct backup_job *job = capture->job;
    uint64_t began_ms = clock_now_ms();

    int error = backup_job_call(job, "guest.pause", snapshot_args(capture, NULL), NULL);
    if (!error)
        error = snapshot_volumes(capture, PAUSED);
    struct target_error cause = job->why;

    int resume_error = backup_job_resume(job, by_uuid(capture, snapshot_args(capture, NULL)));
    /* BOT_EREFUSED is not retried: the next attempt would take the pause for the user's. */
    if (resume_error && resume_error != BOT_ENOTRUNNING)
        return backup_fail(&job->why, BOT_EREFUSED, "it may still be paused: %s", job->why.text);

    backup_fail(&job->why, 0, "its disks are on several volumes, so it was paused for %llu ms",
                (unsigned long long)(clock_now_ms() - began_ms));
    if (!error)
        warn(capture, "not quiesced");

    int record_error = record_undo(capture, false);
    if (error) {
        job->why = cause;
        return error;
    }
    return record_error;
}

/* For a guest whose host cannot take a snapshot across volumes: an older one, or during a move. */
static int
take_snapshots_singly(struct capture *capture)
{
    enum activity before;
    int error = await_settled(capture, &before);
    if (error)
        return error;

    error = record_undo(capture, before == RUNS);
    capture->may_have_snapshot = !error;
    if (error)
        return error;

    if (before == RUNS)
        return snapshot_during_pause(capture);
    return snapshot_volumes(capture, before);
}

static int
take_snapshot(struct capture *capture)
{
    struct backup_job *job = capture->job;
    bool spans_volumes = capture->foreign.any_wanted;

    int error = record_undo(capture, false);
    if (error)
        return error;
    capture->may_have_snapshot = true;

    json_t *args = snapshot_args(capture, capture->snapshot);
    json_object_update_new(args, json_pack("{s:b, s:b, s:b}", "partial", !spans_volumes,
                                           "skip_luns", true, "for_backup", true));
    error = backup_job_insist(job, "snapshot.create", args, &capture->taken);
    if (spans_volumes && (error == BOT_EREFUSED || error == -EBUSY))
        return take_snapshots_singly(capture);

    if (rpc_args_text(capture->taken, "quiesce_error")) {
        backup_fail(&job->why, 0, "%s", json_text(capture->taken, "quiesce_error"));
        warn(capture, "not quiesced");
    }

    /* A guest without files has no snapshot; add_sources() notices a missing disk. */
    if (error == -ENOENT && !spans_volumes)
        return 0;
    return error;
}

/* --- the sources ------------------------------------------------------------------------------ */

/* Prefers the definition that was saved with the snapshot. */
static int
read_definition(struct capture *capture)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" GUEST_SNAPSHOT_PREFIX "%s.json", capture->directory,
             capture->snapshot);
    json_t *saved = json_load_file(path, 0, NULL);
    if (rpc_args_text(saved, "conf"))
        capture->conf_text = strdup(rpc_args_text(saved, "conf"));
    json_decref(saved);

    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, capture->directory);
    if (!capture->conf_text) {
        size_t size;
        int error = file_read(path, GUEST_CONF_BYTES_MAX, &capture->conf_text, &size);
        if (error)
            return backup_fail(&capture->job->why, error, "%s: %s", path, bot_strerror(error));
    }

    char problems[600] = "";
    struct guest_conf_text collected = { .text = problems, .size = sizeof problems };
    const struct guest_conf_report report = { .say = guest_conf_collect, .arg = &collected };
    if (guest_conf_parse(capture->conf_text, strlen(capture->conf_text), path, &report,
                         &capture->conf))
        return backup_fail(&capture->job->why, BOT_ECONFIG, "%s", problems);
    if (strcasecmp(capture->conf.uuid, capture->uuid))
        return backup_fail(&capture->job->why, -ESTALE, "its UUID has changed; try again");
    return 0;
}

static int
add_definition(struct capture *capture)
{
    size_t size = strlen(capture->conf_text);
    struct backup_source *source = &capture->sources[capture->source_count++];

    source->entry = json_pack("{s:s, s:I}", "name", GUEST_CONF_NAME, "size", (json_int_t)size);
    source->fd = memfd_create(GUEST_CONF_NAME, MFD_CLOEXEC);
    if (source->fd < 0 || write(source->fd, capture->conf_text, size) != (ssize_t)size)
        return backup_fail(&capture->job->why, -ENOMEM, "out of memory");
    return 0;
}

/* Here and below, 'foreign' is NULL for a file in the guest's folder. */
static void
folder_of(const struct capture *capture, const struct foreign_disk *foreign,
          char ret_path[PATH_MAX])
{
    snprintf(ret_path, PATH_MAX, "%.2048s/%s",
             foreign ? foreign->volume->mount_point : capture->directory,
             foreign ? foreign->folder : ".");
}

static void
snapshot_path(const struct capture *capture, const struct foreign_disk *foreign,
              const char *snapshot, const char *file, char ret_path[PATH_MAX])
{
    char folder[PATH_MAX];
    folder_of(capture, foreign, folder);
    snprintf(ret_path, PATH_MAX, "%.2200s/.snapshots/%.63s/%.512s", folder, snapshot, file);
}

/* Whether 'name' is the file that the parent has under that name; files can be renamed. */
static bool
continues_parent(const struct capture *capture, const char *name, const char *base_path)
{
    struct stat status;
    int file = backup_point_file(capture->parent, name);
    if (file < 0 || stat(base_path, &status))
        return false;

    json_t *identity = backup_file_identity(base_path, &status);
    bool same = json_equal(identity, json_object_get(capture->parent->files[file].entry, "source"));
    json_decref(identity);
    return same;
}

struct comparison {
    struct capture *capture;
    const struct foreign_disk *foreign;
    const char *name;
};

static int
fetch_changes(void *arg, uint64_t offset, json_t **ret_files)
{
    const struct comparison *it = arg;
    struct capture *capture = it->capture;
    const char *base = base_snapshot(capture);

    json_t *args = it->foreign ? foreign_args(&capture->foreign, it->foreign, "diff", base)
                               : snapshot_args(capture, base);
    json_object_update_new(args, json_pack("{s:s, s:s, s:I}", "to", capture->snapshot, "file",
                                           it->name, "offset", (json_int_t)offset));

    json_auto_t *result = NULL;
    const char *call = it->foreign ? "backup.disk" : "snapshot.diff";
    int error = backup_job_insist(capture->job, call, args, &result);
    *ret_files = json_incref(json_object_get(result, "files"));
    return error;
}

static int
read_changes(struct capture *capture, const struct foreign_disk *foreign, const char *name,
             struct backup_bitmap *bitmap)
{
    struct comparison comparison = { .capture = capture, .foreign = foreign, .name = name };
    return backup_diff_mark(fetch_changes, &comparison, bitmap, &capture->job->why);
}

static bool
is_gone(const char *path)
{
    return access(path, F_OK) && errno == ENOENT;
}

static int
open_source(struct capture *capture, const char *path, int *ret_fd, struct stat *ret_status)
{
    /* A snapshot that another host has just taken can take a moment to be readable here. */
    for (unsigned tries = 1;; tries++) {
        *ret_fd = open(path, O_RDONLY | O_CLOEXEC);
        if (*ret_fd >= 0 && fstat(*ret_fd, ret_status) == 0)
            return 0;

        int error = -errno;
        scope_close(ret_fd);
        *ret_fd = -1;
        bool gives_up = tries == OPEN_TRIES || is_gone(capture->directory);
        if (gives_up || backup_job_pause(capture->job, OPEN_PAUSE_MS))
            return backup_fail(&capture->job->why, error, "%s: %s", path, bot_strerror(error));
    }
}

/* Describes source 'index' against the parent's snapshot, if that has the file. */
static int
add_base(struct capture *capture, const struct foreign_disk *foreign, unsigned index)
{
    struct backup_source *source = &capture->sources[index];
    struct backup_base *base = &capture->bases[index];
    const char *name = json_str(source->entry, "name");
    char path[PATH_MAX];

    snapshot_path(capture, foreign, base_snapshot(capture), name, path);
    if (!continues_parent(capture, name, path))
        return 0;

    struct backup_bitmap *changed = backup_bitmap_new((uint64_t)json_number(source->entry, "size"));
    capture->bitmaps[index] = changed;
    if (!changed)
        return backup_fail(&capture->job->why, -ENOMEM, "out of memory");

    struct stat status = { 0 };
    if (read_changes(capture, foreign, name, changed) ||
        open_source(capture, path, &base->fd, &status)) {
        warn(capture, "a file is read completely, as its changes are not known");
        return 0;
    }

    int64_t copied_ms = sums_time_ms(capture->base_sums);
    if (!copied_ms)
        copied_ms = json_number(capture->parent->manifest, "time_ms");
    struct byte_span accepted = guest_changed_accepted(capture->directory, name, copied_ms);
    backup_bitmap_add(changed, accepted.begin, accepted.end - accepted.begin);
    base->snapshot = base_snapshot(capture);
    base->accepted = accepted;
    base->sums = capture->base_sums;
    base->identity = snapshot_identity(path, status.st_ino);

    source->changed = changed;
    source->base = base;
    return 0;
}

static int
add_witness(struct capture *capture, const struct foreign_disk *foreign, unsigned index)
{
    struct backup_source *source = &capture->sources[index];
    char folder[PATH_MAX];
    folder_of(capture, foreign, folder);

    const struct guest_file file = { capture->directory, folder, json_str(source->entry, "name") };
    return witness_open(capture->order->store, &file, source, &capture->witnesses[index],
                        &capture->job->why);
}

static int
renew_witness(void *arg, struct backup_source *source, struct target_error *why)
{
    struct capture *capture = arg;
    return witness_renew(capture->witnesses[source - capture->sources], why);
}

/* The definition has no witness. */
static int
check_repairs(void *arg, struct backup_source *source, uint64_t offset,
              const bool is_fresh[SUMS_PAGE_BLOCKS], struct target_error *why)
{
    struct capture *capture = arg;
    struct witness *witness = capture->witnesses[source - capture->sources];
    return witness ? witness_check_repairs(witness, offset, is_fresh, why) : 0;
}

static int
add_file(struct capture *capture, const struct foreign_disk *foreign, const char *name)
{
    char path[PATH_MAX];
    struct stat status = { 0 };
    assert(capture->source_count < BACKUP_FILES_MAX);
    unsigned index = capture->source_count++;
    struct backup_source *source = &capture->sources[index];

    snapshot_path(capture, foreign, capture->snapshot, name, path);
    int error = open_source(capture, path, &source->fd, &status);
    if (error)
        return error;

    uint64_t size = (uint64_t)status.st_size;
    bool is_raw = fgetxattr(source->fd, DISK_FORMAT_MARK, NULL, 0) >= 0;
    source->entry = json_pack("{s:s, s:I, s:i, s:b, s:o}", "name", name, "size", (json_int_t)size,
                              "mode", (int)(status.st_mode & 0777), "raw", is_raw, "source",
                              backup_file_identity(path, &status));
    source->identity = snapshot_identity(path, status.st_ino);
    error = capture->parent ? add_base(capture, foreign, index) : 0;
    if (error)
        return error;
    return add_witness(capture, foreign, index);
}

/* Returns the index of 'name' among the files of the snapshot, or -1. */
static int
find_taken(const struct capture *capture, const char *name)
{
    const json_t *file;
    size_t i;
    json_array_foreach(json_object_get(capture->taken, "files"), i, file)
        if (json_is_string(file) && strcmp(json_string_value(file), name) == 0)
            return (int)i;
    return -1;
}

static bool
has_regular_file(const struct capture *capture, const char *name)
{
    char path[PATH_MAX];
    struct stat status;
    snprintf(path, sizeof path, "%s/%s", capture->directory, name);
    return backup_is_file_name(name) && !lstat(path, &status) && S_ISREG(status.st_mode);
}

/* Reports disk 'n' as left out, and takes it off the snapshot's files.  'taken' is its index among
 * those, or -1. */
static void
leave_out(struct capture *capture, unsigned n, int taken)
{
    const struct guest_disk *disk = &capture->conf.disks[n];
    json_t *entry = json_pack("{s:o, s:s}", "disk", json_sprintf("disk.%u", n), "why",
                              disk->lun[0] ? "raw LUN" : "backup = no");

    if (taken >= 0) {
        char path[PATH_MAX];
        struct stat status;
        snapshot_path(capture, NULL, capture->snapshot, disk->file, path);
        if (stat(path, &status) == 0)
            json_object_update_new(entry, json_pack("{s:s, s:I}", "file", disk->file, "size",
                                                    (json_int_t)status.st_size));
        json_array_remove(json_object_get(capture->taken, "files"), (size_t)taken);
    }

    json_array_append_new(json_object_get(capture->report, "left_out"), entry);
}

/* Fails if the snapshot should have disk 'n' and lacks it.  Leaves out one that is not wanted. */
static int
check_disk(struct capture *capture, unsigned n)
{
    const struct guest_disk *disk = &capture->conf.disks[n];
    bool elsewhere = disk->lun[0] || disk->volume[0];
    int taken = elsewhere ? -1 : find_taken(capture, disk->file);

    if (taken < 0 && guest_restore_has(capture->directory, disk))
        return backup_fail(&capture->job->why, BOT_EREFUSED, GUEST_RESTORE_UNFINISHED);

    bool must_be_taken = disk->backup && !elsewhere;
    if (must_be_taken && !capture->taken && has_regular_file(capture, disk->file))
        return backup_fail(&capture->job->why, -EAGAIN, "it was replaced meanwhile; try again");
    if (must_be_taken && taken < 0)
        return backup_fail(&capture->job->why, BOT_EREFUSED,
                           "disk.%u (%s) is not a file in the guest's folder; to leave it out, set "
                           "disk.%u.backup = no",
                           n, disk->file, n);

    if (!disk->backup || disk->lun[0])
        leave_out(capture, n, taken);
    return 0;
}

static bool
is_name_used(const struct capture *capture, const char *name)
{
    for (unsigned i = 0; i < capture->source_count; i++)
        if (json_says(capture->sources[i].entry, "name", name))
            return true;
    return json_find(json_object_get(capture->report, "left_out"), "file", name);
}

/* It is stored under its file name, like the files of the guest's folder. */
static int
add_foreign_disk(struct capture *capture, unsigned n)
{
    const struct guest_disk *disk = &capture->conf.disks[n];
    const struct foreign_disk *foreign = &capture->foreign.disks[n];

    /* foreign_find() has read the definition before the snapshot was taken. */
    if (!foreign->wanted || strcmp(foreign->file, disk->file) != 0 ||
        op_volume(&capture->job->op, disk->volume) != foreign->volume)
        return backup_fail(&capture->job->why, -EAGAIN, "disk.%u has just changed; try again", n);

    if (capture->source_count == BACKUP_FILES_MAX || is_name_used(capture, disk->file))
        return backup_fail(&capture->job->why, BOT_EREFUSED,
                           "disk.%u has the name of another of its files, %s: rename one of them",
                           n, disk->file);

    return add_file(capture, foreign, disk->file);
}

/* Adds the snapshot's files that lie directly in the guest's folder, as far as there is room. */
static int
add_own_files(struct capture *capture)
{
    const json_t *file;
    size_t i;

    json_array_foreach(json_object_get(capture->taken, "files"), i, file) {
        const char *name = json_string_value(file);
        if (!name || strchr(name, '/') || capture->source_count >= BACKUP_FILES_MAX)
            continue;
        int error = add_file(capture, NULL, name);
        if (error)
            return error;
    }
    return 0;
}

static int
add_sources(struct capture *capture)
{
    int error = read_definition(capture);
    if (error)
        return error;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!capture->conf.disks[n].present)
            continue;
        error = check_disk(capture, n);
        if (error)
            return error;
    }

    error = add_definition(capture);
    if (error)
        return error;
    error = add_own_files(capture);
    if (error)
        return error;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &capture->conf.disks[n];
        if (!disk->present || !disk->backup || !disk->volume[0] || disk->lun[0])
            continue;
        error = add_foreign_disk(capture, n);
        if (error)
            return error;
    }
    return 0;
}

static void
close_sources(struct capture *capture)
{
    for (unsigned i = 0; i < capture->source_count; i++) {
        scope_close(&capture->sources[i].fd);
        if (capture->sources[i].base)
            scope_close(&capture->bases[i].fd);
        witness_close(capture->witnesses[i]);
        json_decref(capture->sources[i].entry);
        free(capture->bitmaps[i]);
    }
    sums_close(capture->base_sums);
}

/* --- the run ---------------------------------------------------------------------------------- */

static json_t *
new_manifest(const struct capture *capture, int64_t time_ms)
{
    const char *consistency = rpc_args_text(capture->taken, "consistency");
    const struct volume_ref *volume = capture->volume;

    json_t *manifest =
        json_pack("{s:s, s:s, s:s, s:I, s:s, s:s, s:I, s:s, s:s, s:s, s:O}", "guest",
                  capture->guest, "uuid", capture->uuid, "session", capture->order->session,
                  "time_ms", (json_int_t)time_ms, "zone", volume->zone, "volume", volume->label,
                  "volume_bytes", (json_int_t)volume->total_bytes, "host",
                  backup_job_host(capture->job), "consistency",
                  consistency ? consistency : "crash-consistent", "snapshot", capture->snapshot,
                  "left_out", json_object_get(capture->report, "left_out"));
    origin_record(&capture->origin, manifest);
    return manifest;
}

/* Returns the file names of the disks that the point holds. */
static json_t *
stored_disks(const struct capture *capture)
{
    json_t *files = json_array();
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &capture->conf.disks[n];
        if (disk->present && disk->backup && !disk->lun[0])
            json_array_append_new(files, rpc_json_text(disk->file));
    }
    return files;
}

static void
warn_of_sums(struct capture *capture, int error)
{
    backup_fail(&capture->job->why, 0, "volume %s: %s", capture->volume->label,
                bot_strerror(error));
    warn(capture, "checksums for volume scrub were not stored");
}

/* A full volume must not prevent a backup. */
static FILE *
create_sums(struct capture *capture)
{
    FILE *sums = NULL;
    int error = guest_sums_create(capture->directory, capture->snapshot, &sums);
    if (error)
        warn_of_sums(capture, error);
    return sums;
}

static void
finish_sums(struct capture *capture, FILE *sums)
{
    int error = guest_sums_complete(sums, capture->sums_ms);
    if (error)
        warn_of_sums(capture, error);
}

/* Opens the parent's checksums, and chooses the time of the new ones. */
static int
prepare_sums(struct capture *capture)
{
    char path[PATH_MAX];
    int error = guest_sums_now_ms(capture->directory, &capture->sums_ms);
    if (!error && capture->parent) {
        guest_snapshot_sums_path(capture->directory, base_snapshot(capture), path);
        error = sums_open(path, &capture->base_sums);
    }

    if (error && error != -ENOENT)
        return backup_fail(&capture->job->why, error,
                           "cannot read the checksums of earlier backups: %s; if that persists, "
                           "delete the guest's snapshots named backup-*",
                           bot_strerror(error));
    return 0;
}

static int
write_point(struct capture *capture, int64_t time_ms)
{
    static const char *const reported[] = { "point",       "time_ms",    "kind",
                                            "consistency", "read_bytes", "written_bytes" };
    const struct backup_plan plan = {
        .survey = &capture->survey,
        .lock = capture->claim.lock,
        .id = capture->id,
        .parent = capture->parent,
        .is_full = capture->order->full || (capture->parent && capture->parent->superseded),
        .owner = capture->order->owner,
        .sources = capture->sources,
        .source_count = capture->source_count,
        .sums = capture->taken ? create_sums(capture) : NULL,
        .renew_witness = renew_witness,
        .check_repairs = check_repairs,
        .arg = capture,
        .manifest = new_manifest(capture, time_ms),
    };

    int error = backup_write(capture->order->store, &plan, &capture->job->why);
    if (!error && plan.sums)
        finish_sums(capture, plan.sums);
    else if (plan.sums)
        (void)fclose(plan.sums);

    for (size_t i = 0; !error && i < ARRAY_SIZE(reported); i++)
        json_object_set(capture->report, reported[i], json_object_get(plan.manifest, reported[i]));

    json_int_t size = 0;
    for (unsigned i = 0; i < capture->source_count; i++)
        size += json_number(capture->sources[i].entry, "size");
    json_object_set_new(capture->report, "size_bytes", json_integer(size));
    if (!error)
        json_object_set_new(capture->report, "disks", stored_disks(capture));

    json_decref(plan.manifest);
    return error;
}

static int
remove_leftovers(struct capture *capture)
{
    struct backup_pruning pruning = { .lock = capture->claim.lock,
                                      .judge = pins_judge(capture->job) };
    return backup_prune(capture->order->store, capture->folder, &pruning, &capture->job->why);
}

static int
prune(struct capture *capture)
{
    json_auto_t *spared = json_array();
    struct backup_pruning pruning = { .keep = capture->order->keep,
                                      .owner = capture->order->owner,
                                      .lock = capture->claim.lock,
                                      .judge = pins_judge(capture->job),
                                      .removed = json_object_get(capture->report, "pruned"),
                                      .warnings = json_object_get(capture->report, "warnings"),
                                      .spared = spared,
                                      .backup_began_ms = capture->began_ms };
    if (!health_allows_pruning(capture->job, capture->directory, capture->guest))
        return BOT_EREFUSED;

    int error = origin_unproven(&capture->origin, spared);
    if (json_array_size(spared))
        json_array_append_new(pruning.warnings,
                              json_string("restore points from a volume that is not available are "
                                          "kept; if the guest has left it, use backup prune"));

    backup_job_activity(capture->job, "pruning %s", capture->guest);
    if (error)
        return error;
    return backup_prune_mutable(capture->order->store, capture->folder, &pruning,
                                &capture->job->why);
}

/* Whether an interrupted run has left packs, which may be what fills the target. */
static bool
has_leftovers(const struct backup_survey *survey)
{
    const struct backup_entry *newest = backup_survey_entry(survey, survey->newest_id);
    return survey->newest_id[0] && (!newest || newest->state == BACKUP_INCOMPLETE);
}

static int
prepare(struct capture *capture)
{
    struct backup_store *store = capture->order->store;
    struct target_error *why = &capture->job->why;
    capture->origin = (struct origin){
        .job = capture->job,
        .guest = capture->guest,
        .uuid = capture->uuid,
        .volume = capture->volume,
        .survey = &capture->survey,
    };

    int error = backup_survey_newest(store, capture->folder, &capture->survey, why);
    if (error)
        return error;
    error = origin_check(&capture->origin);
    if (error)
        return error;
    error = backup_check_key(store, &capture->survey, why);
    if (error)
        return error;

    if (has_leftovers(&capture->survey) && remove_leftovers(capture))
        warn(capture, "the data of an interrupted backup is left");
    if (capture->survey.count) {
        const struct backup_entry *previous = &capture->survey.entries[capture->survey.count - 1];
        if (previous->state == BACKUP_DAMAGED) {
            *why = previous->why;
            warn(capture, "the previous restore point is damaged");
        }
    }

    name_snapshot(capture);
    capture->foreign.job = capture->job;
    capture->foreign.guest = capture->guest;
    capture->foreign.home = capture->volume->uuid;
    error = foreign_find(&capture->foreign, capture->directory);
    if (error)
        return error;
    return find_parent(capture);
}

/* Removes the snapshots and the packs of a failed run.  Keeps job->why. */
static void
undo(struct capture *capture)
{
    struct backup_job *job = capture->job;
    struct target_error cause = job->why;

    json_t *args = snapshot_args(capture, capture->snapshot);
    int error = backup_job_call(job, "snapshot.delete", by_uuid(capture, args), NULL);
    /* If the answer to snapshot.create was lost, the snapshot may yet appear. */
    bool is_deleted = !error || (error == -ENOENT && capture->taken);
    int foreign_error = foreign_delete(&capture->foreign, capture->snapshot);
    if (foreign_error || !is_deleted)
        backup_job_defer_undo(job);
    else
        backup_job_forget_undo(job);

    if (!backup_lock_renew(capture->claim.lock, true, &job->why))
        (void)!remove_leftovers(capture);
    job->why = cause;
}

/* A refused prune may have found damage in data that the new point shares with older ones. */
static int
check_new_point(struct capture *capture)
{
    struct target_error *why = &capture->job->why;
    struct backup_survey survey;

    int error = backup_survey(capture->order->store, capture->folder, &survey, why);
    const struct backup_entry *entry = error ? NULL : backup_survey_entry(&survey, capture->id);
    if (!error && (!entry || entry->state != BACKUP_OK))
        error = backup_fail(why, BOT_ECORRUPT, "the new restore point %s is damaged: %s",
                            capture->id, entry ? entry->why.text : "it is not listed");

    backup_survey_clear(&survey);
    return error;
}

static int
read_back(struct capture *capture)
{
    struct backup_job *job = capture->job;
    if (!capture->survey.pack_count)
        return 0;

    backup_job_activity(job, "reading earlier backups of %s back", capture->guest);
    capture->survey.lock = capture->claim.lock;
    int error = health_read_back(job, capture->order->store, &capture->survey, capture->report);
    backup_job_activity(job, "backing up %s", capture->guest);
    return error;
}

/* Takes the snapshot and stores it. */
static int
make_point(struct capture *capture)
{
    int error = take_snapshot(capture);
    if (error)
        return error;
    int64_t time_ms = backup_wall_ms();

    error = prepare_sums(capture);
    if (!error)
        error = add_sources(capture);
    if (!error)
        error = read_back(capture);
    if (!error)
        error = write_point(capture, time_ms);
    if (!error)
        error = health_note_differences(capture->job, capture->volume, capture->directory,
                                        capture->sources, capture->source_count, capture->report);
    close_sources(capture);
    return error;
}

static int
run_locked(struct capture *capture)
{
    struct backup_job *job = capture->job;
    int error = prepare(capture);
    if (error)
        return error;

    error = make_point(capture);
    if (error) {
        if (capture->may_have_snapshot)
            undo(capture);
        return error;
    }

    /* From here on the new snapshot is the base of the next run. */
    backup_job_forget_undo(job);
    delete_earlier_snapshots(capture, NULL);

    error = backup_job_lock_point(job, capture->order->store, capture->claim.lock, capture->folder,
                                  capture->id, capture->report);
    if (error || !capture->order->keep)
        return error;

    error = prune(capture);
    if (error)
        warn(capture, "old restore points were not pruned");
    return error == BOT_ECORRUPT ? check_new_point(capture) : 0;
}

int
backup_capture(struct backup_job *job, const struct backup_order *order,
               const struct volume_ref *volume, json_t *report)
{
    CLEANUP_FREE struct capture *capture = malloc(sizeof *capture);
    if (!capture)
        return backup_fail(&job->why, -ENOMEM, "out of memory");

    *capture = (struct capture){
        .job = job,
        .order = order,
        .volume = volume,
        .report = report,
        .guest = json_str(report, "guest"),
        .uuid = json_str(report, "uuid"),
        .began_ms = backup_wall_ms(),
    };
    snprintf(capture->directory, sizeof capture->directory, "%s/vms/%s", volume->mount_point,
             capture->guest);

    backup_job_activity(job, "backing up %s", capture->guest);
    int error = backup_folder_for(order->store, order->session, capture->guest, capture->uuid,
                                  capture->folder, &job->why);
    if (error)
        return error;

    error = backup_job_claim(job, order->store, capture->folder, "backup", volume, &capture->claim);
    if (!error)
        error = run_locked(capture);

    backup_job_release(&capture->claim);
    backup_survey_clear(&capture->survey);
    backup_point_free(capture->parent);
    json_decref(capture->snapshots);
    json_decref(capture->taken);
    free(capture->conf_text);
    return error;
}
