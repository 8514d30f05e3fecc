/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Trials of restore points.  A drill fetches only the blocks that the guest reads while it boots,
 * so the size of its disks does not count. */
#include "backup/drill/sources.h"

#include "backup/drill/trial.h"
#include "backup/worker/origin.h"
#include "backup/worker/restore.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>

#define VERIFY_TIMEOUT "10min"

/* The 'data' of the trial.  That of a copy is its guest as guest.list has it, or NULL. */
struct shelf {
    struct backup_store *store;
    struct backup_point *point; /* NULL: each guest's newest one */
    const json_t *guests;
};

static int
restore_copy(struct trial *trial, struct trial_copy *copy, struct backup_point *point,
             const char *volume)
{
    const struct shelf *shelf = trial->data;
    trial_name(trial, copy, trial->is_boot_test ? "verify" : "drill");
    text_copy(copy->point, point->id);
    copy->point_ms = json_number(point->manifest, "time_ms");

    const struct guest_copying copying = trial_copying(trial, copy);
    const struct backup_restoration how = {
        .store = shelf->store,
        .point = point,
        .name = copy->name,
        .volume = volume,
        .copying = &copying,
        .live = !trial->is_boot_test,
    };
    int error;
    const struct volume_ref *place = backup_restore_volume(trial->job, &how, &error);
    if (!place)
        return error;
    error = trial_place(trial, copy, place);
    if (error)
        return error;

    json_auto_t *report = json_object();
    return backup_restore_guest(trial->job, &how, report);
}

/* The keys of today count, so that a correction needs no new backup. */
static void
add_guest(struct trial *trial, json_t *guest, const char *name, const char *uuid)
{
    struct trial_copy *copy = trial_add(trial, guest ? json_str(guest, "name") : name, uuid, guest);
    copy->has_keys = guest != NULL;
    copy->keys = guest_drill_decode(json_object_get(guest, "drill"));

    const struct volume_ref *volume = op_volume(&trial->job->op, json_str(guest, "volume_uuid"));
    if (volume)
        text_copy(copy->zone, volume->zone);
}

/* --- drill.backup ----------------------------------------------------------------------------- */

static int
make_from_newest(struct trial *trial, struct trial_copy *copy)
{
    struct backup_job *job = trial->job;
    const struct shelf *shelf = trial->data;
    const json_t *guest = copy->data;
    if (!guest)
        return backup_fail(&job->why, -EAGAIN, "it no longer exists");
    if (!op_volume(&job->op, json_str(guest, "volume_uuid")))
        return backup_fail(&job->why, -ENODEV, "its volume is not mounted on host %s",
                           backup_job_host(job));

    const struct backup_query query = {
        .guest = copy->uuid,
        .session = backup_job_text(job, "session"),
        .guests = shelf->guests,
        .no_namesakes = true,
    };
    struct backup_point *point = NULL;
    int error = backup_find(shelf->store, &query, &point, &job->why);
    if (!error)
        error = restore_copy(trial, copy, point, json_str(guest, "volume_uuid"));
    backup_point_free(point);
    return error;
}

static int
try_newest(struct backup_job *job, struct shelf *shelf)
{
    CLEANUP_TRIAL struct trial trial = {
        .job = job,
        .source = DRILL_BACKUP,
        .make = make_from_newest,
        .data = shelf,
    };
    int error = trial_open(&trial, DRILL_TIMEOUT);
    if (error)
        return error;

    const json_t *word;
    size_t i;
    json_array_foreach(json_object_get(job->op.args, "guests"), i, word) {
        const char *uuid = json_string_value(word);
        add_guest(&trial, json_find(shelf->guests, "uuid", uuid), uuid, uuid);
    }

    trial_run(&trial);
    trial_summarize(&trial);
    return 0;
}

int
drill_backup(struct backup_job *job)
{
    json_auto_t *guests = NULL;
    int error = origin_guests(job, &guests);
    if (error)
        return error;

    struct shelf shelf = { .guests = guests };
    error = backup_job_store(job, "from", "credentials", &shelf.store);
    if (!error)
        error = try_newest(job, &shelf);
    backup_store_close(shelf.store);
    return error;
}

/* --- backup verify --boot --------------------------------------------------------------------- */

static int
make_from_given(struct trial *trial, struct trial_copy *copy)
{
    const struct shelf *shelf = trial->data;
    return restore_copy(trial, copy, shelf->point, backup_job_text(trial->job, "volume"));
}

int
drill_try_point(struct backup_job *job, struct backup_store *store, struct backup_point *point,
                json_t *report)
{
    struct shelf shelf = { .store = store, .point = point };
    CLEANUP_TRIAL struct trial trial = {
        .job = job,
        .source = DRILL_BACKUP,
        .make = make_from_given,
        .data = &shelf,
        .is_boot_test = true,
    };
    int error = trial_open(&trial, VERIFY_TIMEOUT);
    if (error)
        return error;

    json_auto_t *guests = NULL;
    error = backup_job_guests(job, &guests);
    if (error)
        return error;

    /* A wrong --volume is no verdict on the backup. */
    const struct backup_restoration how = { .point = point,
                                            .volume = backup_job_text(job, "volume") };
    if (!backup_restore_volume(job, &how, &error))
        return error;

    const char *uuid = json_str(point->manifest, "uuid");
    add_guest(&trial, json_find(guests, "uuid", uuid), json_str(point->manifest, "guest"), uuid);
    trial_run(&trial);
    return trial_report_boot(&trial, &trial.copies[0], report);
}
