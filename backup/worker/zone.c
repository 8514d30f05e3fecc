/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * zone.restore: every guest of a zone from its newest restore point, with its UUID and MAC
 * addresses.  Guests that exist are skipped, so it can be repeated after an interruption.
 */
#include "backup/worker/restore.h"

#include "backup/reader.h"
#include "backup/worker/select.h"

#include <errno.h>
#include <string.h>

#define WARNINGS_MAX 200

struct recovery {
    struct backup_job *job;
    struct backup_store *store;
    struct backup_folders folders;
    json_t *guests;    /* of the cluster, at the start */
    json_t *selection; /* the zone's guests, with those that cannot be read */
};

typedef bool folder_relation(const struct backup_folder *a, const struct backup_folder *b);

/* The same guest has a folder in each session. */
static bool
is_same_guest(const struct backup_folder *a, const struct backup_folder *b)
{
    return strcmp(a->uuid, b->uuid) == 0;
}

/* One has taken the other's name: after a restore, a delete or a rename. */
static bool
is_namesake(const struct backup_folder *a, const struct backup_folder *b)
{
    return !strcmp(a->guest, b->guest) && !strcmp(a->zone, b->zone) &&
           !strcmp(a->volume, b->volume);
}

/* Whether a rival has a newer point.  Of equally new ones, the first in the list wins. */
static bool
is_superseded(const struct backup_folders *folders, const struct backup_folder *folder,
              folder_relation *is_rival)
{
    for (const struct backup_folder *other = folders->items;
         other < folders->items + folders->count; other++) {
        if (other == folder || !other->newest[0] || !is_rival(other, folder))
            continue;
        if (backup_folder_is_newer(other, folder) ||
            (other < folder && !backup_folder_is_newer(folder, other)))
            return true;
    }
    return false;
}

static bool
exists(const struct recovery *recovery, const struct backup_folder *folder)
{
    const json_t *guest;
    size_t i;
    json_array_foreach(recovery->guests, i, guest)
        if (json_says_uuid(guest, "uuid", folder->uuid))
            return true;
    return false;
}

/* A guest that exists but cannot be read is neither skipped nor restored.  One whose volume is no
 * longer mounted anywhere (-ENODEV, and not in guest.list) is what this command is for. */
static int
check_readable(const struct recovery *recovery, const struct backup_folder *folder)
{
    const json_t *guest;
    int error = 0;
    size_t i;

    json_array_foreach(json_object_get(recovery->selection, "guests"), i, guest) {
        if (!json_says_uuid(guest, "uuid", folder->uuid))
            continue;
        error = backup_selected_error(recovery->job, guest);
        if (error != -ENODEV)
            return error;
    }

    return exists(recovery, folder) ? error : 0;
}

static int
recover(struct recovery *recovery, const struct backup_folder *folder, json_t *report)
{
    struct backup_job *job = recovery->job;
    int error = check_readable(recovery, folder);
    if (error)
        return error;
    if (exists(recovery, folder)) {
        json_object_set_new(report, "skipped", json_true());
        return 0;
    }

    struct backup_restoration how = { .store = recovery->store,
                                      .volume = backup_job_text(job, "volume"),
                                      .keep_identity = true };
    error = backup_point_load(how.store, folder->path, folder->newest, &how.point, &job->why);
    if (error)
        return error;

    const json_t *manifest = how.point->manifest;
    /* "original_volume" is for display: "-" stands for a volume without a label. */
    json_object_update_new(report, json_pack("{s:I, s:s, s:I, s:I}", "time_ms",
                                             json_number(manifest, "time_ms"), "original_volume",
                                             json_text(manifest, "volume"), "original_volume_bytes",
                                             json_number(manifest, "volume_bytes"), "data_bytes",
                                             (json_int_t)backup_point_data_bytes(how.point)));

    if (op_has(&job->op, "dry_run")) {
        int unplaced;
        const struct volume_ref *volume = backup_restore_volume(job, &how, &unplaced);
        if (volume)
            json_object_set_new(report, "volume", json_string(volume->label));
    } else {
        error = backup_restore_guest(job, &how, report);
    }

    backup_point_free(how.point);
    return error;
}

/* The backups do not tell whether it was deleted or only renamed. */
static void
warn_of_namesake(const struct recovery *recovery, const struct backup_folder *folder)
{
    json_t *warnings = json_object_get(recovery->job->op.result, "warnings");
    if (exists(recovery, folder))
        return;

    if (json_array_size(warnings) < WARNINGS_MAX)
        json_array_append_new(warnings,
                              json_sprintf("an earlier guest named %s (last backup %s) is not "
                                           "restored; if it is needed: botella restore %s --as "
                                           "NAME --keep-identity",
                                           folder->guest, folder->newest, folder->uuid));
    else if (json_array_size(warnings) == WARNINGS_MAX)
        json_array_append_new(warnings, json_string("there are more; see botella backup ls"));
}

static int
recover_all(struct recovery *recovery, const char *zone)
{
    struct backup_job *job = recovery->job;
    json_t *reports = json_array();
    json_object_set_new(job->op.result, "warnings", json_array());

    for (size_t i = 0; i < recovery->folders.count && !op_serve_cancelled(); i++) {
        const struct backup_folder *folder = &recovery->folders.items[i];
        /* Without a readable manifest the zone is not known: that guest is reported as failed. */
        bool is_elsewhere = folder->zone[0] && strcmp(folder->zone, zone) != 0;
        if (!folder->newest[0] || is_elsewhere ||
            is_superseded(&recovery->folders, folder, is_same_guest))
            continue;
        if (is_superseded(&recovery->folders, folder, is_namesake)) {
            warn_of_namesake(recovery, folder);
            continue;
        }

        json_t *report = json_pack("{s:s, s:s, s:s, s:s}", "guest", folder->guest, "uuid",
                                   folder->uuid, "session", folder->session, "point",
                                   folder->newest);
        backup_job_outcome(job, report, recover(recovery, folder, report));
        json_array_append_new(reports, report);
    }

    bool none = json_array_size(reports) == 0;
    backup_job_summarize(job, "guests", reports, "guests were not restored");
    if (none && !op_serve_cancelled())
        return backup_fail(&job->why, -ENOENT,
                           "%s has no restore point of zone %.64s; see botella backup ls",
                           target_name(recovery->store->target), zone);
    return 0;
}

int
backup_restore_zone(struct backup_job *job)
{
    const struct backup_query query = backup_job_query(job);
    /* As in the folders, "-" stands for no zone. */
    const char *zone = text_or_dash(backup_job_text(job, "zone"));
    struct recovery recovery = { .job = job };
    json_t *selector = json_pack("{s:s}", "zone", zone);
    json_object_update_new(job->op.result, json_pack("{s:s, s:b}", "zone", zone, "dry_run",
                                                     op_has(&job->op, "dry_run")));

    int error = backup_job_store(job, "from", "credentials", &recovery.store);
    if (error)
        goto out;
    error = backup_folders(recovery.store, &query, &recovery.folders, &job->why);
    if (error)
        goto out;

    error = backup_select(job, selector, &recovery.selection);
    if (error)
        goto out;
    error = backup_job_guests(job, &recovery.guests);
    if (error)
        goto out;

    error = recover_all(&recovery, zone);

out:
    json_decref(selector);
    json_decref(recovery.guests);
    json_decref(recovery.selection);
    free(recovery.folders.items);
    backup_store_close(recovery.store);
    return error;
}
