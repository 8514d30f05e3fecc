/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/repair.h"

#include "backup/reader.h"
#include "backup/survey.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/files/guest_changed.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define NAME_SIZE 400

struct repair {
    struct backup_job *job;
    struct mend *mend;
    const char *guest;
    char zone[BACKUP_NAME_SIZE];
};

/* A copy that fails leaves the others their turn. */
static int
carry_on(const struct repair *repair, const char *copy, int error)
{
    struct backup_job *job = repair->job;
    if (!error || error == -ECANCELED)
        return error;

    struct target_error text;
    backup_fail(&text, 0, "%s: %s", copy, job->why.text);
    json_array_append_new(json_object_get(job->op.result, "warnings"), rpc_json_text(text.text));
    return 0;
}

/* --- a clone ---------------------------------------------------------------------------------- */

struct clone {
    struct repair *repair;
    char folder[PATH_MAX];  /* of the clone */
    char reading[PATH_MAX]; /* that, or one of its snapshots */
    char name[NAME_SIZE];
};

static int
read_clone(void *arg, const struct mend_block *block, uint8_t *to)
{
    const struct clone *clone = arg;
    char path[PATH_MAX];

    int error = mend_read_file(tree_path(path, "%s/%s", clone->reading, block->file), block->offset,
                               to);
    if (error && error != -ENOENT)
        return backup_fail(&clone->repair->job->why, error, "%s: %s", path, bot_strerror(error));
    return error;
}

static int
offer_clone(struct clone *clone)
{
    const struct mend_copy copy = { clone->name, read_clone, clone };
    return carry_on(clone->repair, clone->name, mend_from(clone->repair->mend, &copy));
}

static int
offer_snapshot(void *arg, int, const struct dirent *entry)
{
    struct clone *clone = arg;
    tree_path(clone->reading, "%s/.snapshots/%s", clone->folder, entry->d_name);
    return offer_clone(clone);
}

/* Another guest can forge a checksum, so only an administrator chooses one. */
static int
from_clone(struct repair *repair, const char *name)
{
    struct backup_job *job = repair->job;
    struct clone clone = { .repair = repair };
    bool is_found = false;
    snprintf(clone.name, sizeof clone.name, "guest %.64s", name);

    volume_refs_foreach(job->op.volumes, volume) {
        char snapshots[PATH_MAX];
        tree_path(clone.folder, "%s/vms/%s", volume->mount_point, name);
        if (text_check_name(name) || strcmp(volume->zone, repair->zone) != 0 ||
            access(clone.folder, F_OK))
            continue;

        is_found = true;
        text_copy(clone.reading, clone.folder);
        int error = offer_clone(&clone);
        if (!error)
            error = tree_each(AT_FDCWD, tree_path(snapshots, "%s/.snapshots", clone.folder),
                              offer_snapshot, &clone);
        if (error)
            return backup_fail(&job->why, error, "%s: %s", clone.name, bot_strerror(error));
    }

    if (!is_found)
        return backup_fail(&job->why, -ENOENT,
                           "no volume of the zone that host %s has mounted has a guest %.64s",
                           backup_job_host(job), name);
    return 0;
}

/* --- backups ---------------------------------------------------------------------------------- */

struct stored {
    struct backup_job *job;
    struct backup_store *store;
    struct backup_point *point;
    struct backup_reader *reader; /* of 'file'; may be NULL */
    int file;
};

static int
read_stored(void *arg, const struct mend_block *block, uint8_t *to)
{
    struct stored *it = arg;
    struct target_error *why = &it->job->why;
    int file = backup_point_file(it->point, block->file);
    if (file < 0 || block->offset >= it->point->files[file].size)
        return -ENOENT;

    if (!it->reader || file != it->file) {
        backup_reader_close(it->reader);
        it->reader = NULL;
        it->file = file;
        int error = backup_reader_open(it->store, it->point, (unsigned)file, &it->reader, why);
        if (error)
            return error;
    }

    uint64_t size = MIN_OF(it->point->files[file].size - block->offset, (uint64_t)SUMS_BLOCK_BYTES);
    int error = backup_reader_read(it->reader, to, size, block->offset, why);
    return backup_is_damage(error) ? -ENOENT : error;
}

static int
from_point(struct repair *repair, struct backup_store *store, const char *folder, const char *id)
{
    struct backup_job *job = repair->job;
    struct stored stored = { .job = job, .store = store };
    char name[NAME_SIZE];
    snprintf(name, sizeof name, "restore point %s at %.300s", id, target_name(store->target));

    int error = backup_point_load(store, folder, id, &stored.point, &job->why);
    if (!error)
        error = backup_point_unlock(store, stored.point, &job->why);
    if (!error)
        error = mend_from(repair->mend, &(struct mend_copy){ name, read_stored, &stored });

    backup_reader_close(stored.reader);
    backup_point_free(stored.point);
    return backup_is_damage(error) ? carry_on(repair, name, error) : error;
}

/* No pin is needed: the guest's points are not pruned while it has a finding. */
static int
from_folder(struct repair *repair, struct backup_store *store, const char *folder)
{
    __attribute__((cleanup(backup_survey_clear))) struct backup_survey survey;
    int error = backup_survey_newest(store, folder, &survey, &repair->job->why);

    for (size_t i = survey.count; !error && i-- > 0 && !mend_is_done(repair->mend);)
        if (survey.entries[i].point)
            error = from_point(repair, store, folder, survey.entries[i].id);
    return error;
}

/* 'access' is { url, credentials?, key_file? }. */
static int
from_target(struct repair *repair, const json_t *access)
{
    struct backup_job *job = repair->job;
    const struct backup_query query = { .guest = mend_guest_uuid(repair->mend) };
    struct backup_folders folders = { 0 };
    struct backup_store *store = NULL;

    int error = backup_job_store_at(job, access, &store);
    if (!error)
        error = backup_folders(store, &query, &folders, &job->why);
    for (size_t i = 0; !error && i < folders.count; i++)
        error = from_folder(repair, store, folders.items[i].path);

    free(folders.items);
    backup_store_close(store);
    return error;
}

/* --- the call --------------------------------------------------------------------------------- */

static int
from_named(struct repair *repair)
{
    struct backup_job *job = repair->job;
    const char *clone = backup_job_text(job, "clone");
    int error = clone ? from_clone(repair, clone) : 0;
    if (error || !backup_job_text(job, "from"))
        return error;

    json_auto_t *access = json_copy(job->op.args);
    json_object_set(access, "url", json_object_get(access, "from"));
    return from_target(repair, access);
}

static int
from_known(struct repair *repair, repair_replica *from_replica)
{
    struct backup_job *job = repair->job;
    const char *name;
    const json_t *value;
    int error = 0;

    json_object_foreach(json_object_get(job->context, "targets"), name, value)
        if (!error && !mend_is_done(repair->mend))
            error = carry_on(repair, name, from_target(repair, value));

    json_object_foreach(json_object_get(job->context, "pairings"), name, value)
        if (!error && !mend_is_done(repair->mend))
            error = carry_on(repair, name, from_replica(job, value, repair->mend));
    return error;
}

static int
explain_rest(const struct repair *repair, const struct mend_outcome *outcome)
{
    struct backup_job *job = repair->job;
    const char *warning =
        json_string_value(json_array_get(json_object_get(job->op.result, "warnings"), 0));
    unsigned long long repaired_kib = outcome->repaired_bytes >> 10;

    if (outcome->rewritten_bytes)
        return backup_fail(&job->why, BOT_ECORRUPT,
                           "%llu KiB are repaired, but %s has written beside the rest of the "
                           "damage; back it up, and repair it again",
                           repaired_kib, repair->guest);
    if (outcome->damaged_bytes)
        return backup_fail(&job->why, BOT_ECORRUPT,
                           "%llu KiB are repaired, but no copy has the other %llu KiB%s%s%s; name "
                           "one with --from or --clone, or restore the guest",
                           repaired_kib, (unsigned long long)outcome->damaged_bytes >> 10,
                           warning ? " (" : "", warning ? warning : "", warning ? ")" : "");
    return backup_fail(&job->why, BOT_ECORRUPT,
                       "%llu KiB are repaired, but no checksum shows the rest of the damage; check "
                       "the data of %s, and restore it or run botella backup accept %s",
                       repaired_kib, repair->guest, repair->guest);
}

static int
run(struct repair *repair, const struct volume_ref *volume, repair_replica *from_replica)
{
    struct backup_job *job = repair->job;
    json_t *touched = json_pack("{s:s, s:s}", "guest", repair->guest, "volume_uuid", volume->uuid);
    json_auto_t *progress = json_pack("{s:o}", "copied", touched);

    int error = mend_open(job, volume, repair->guest, &repair->mend);
    if (error)
        return error;

    /* What is repaired before a failure counts. */
    error = from_named(repair);
    if (!error)
        error = from_known(repair, from_replica);
    struct target_error cause = job->why;

    struct mend_outcome outcome;
    int finish_error = mend_finish(repair->mend, &outcome);
    op_progress(&job->op, json_incref(progress));
    if (error)
        job->why = cause;
    if (error || finish_error)
        return error ? error : finish_error;

    json_object_set_new(job->op.result, "repaired_bytes",
                        json_integer((json_int_t)outcome.repaired_bytes));
    if (outcome.has_corrupt_backups)
        json_array_append_new(json_object_get(job->op.result, "warnings"),
                              json_string("backups from between the damage and its repair have the "
                                          "corrupt data; back the guest up again"));
    return outcome.has_finding ? explain_rest(repair, &outcome) : 0;
}

int
backup_repair(struct backup_job *job, repair_replica *from_replica)
{
    struct repair repair = { .job = job, .guest = json_str(job->op.args, "guest") };
    const struct volume_ref *volume = op_volume(&job->op, json_str(job->op.args, "volume"));
    if (!volume || text_check_name(repair.guest))
        return backup_fail(&job->why, -ENOENT, "no volume of host %s has a guest %.64s",
                           backup_job_host(job), repair.guest);

    char folder[PATH_MAX];
    if (!guest_changed_has(tree_path(folder, "%s/vms/%s", volume->mount_point, repair.guest)))
        return backup_fail(&job->why, BOT_EREFUSED,
                           "no silent data corruption is known in guest %s; botella volume scrub "
                           "looks for it",
                           repair.guest);

    text_copy(repair.zone, volume->zone);
    json_object_update_new(job->op.result,
                           json_pack("{s:s, s:[]}", "guest", repair.guest, "warnings"));
    int error = run(&repair, volume, from_replica);
    mend_close(repair.mend);
    return error;
}
