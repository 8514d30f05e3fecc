/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/live.h"

#include "backup/reader.h"
#include "backup/worker/unfinished.h"
#include "base/clock.h"
#include "base/scope.h"
#include "hypervisor/files/guest_restore.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define POLL_MS 250
#define STOPPED_POLLS 8 /* a guest that has crashed is stopped for a moment */
#define HOW_TO_GO_ON "repeat the command, with --live to start the guest or without to leave it off"

static const char *
folder_of(const struct live_guest *guest, char to[PATH_MAX])
{
    snprintf(to, PATH_MAX, "%s/vms/%s", guest->volume->mount_point, guest->name);
    return to;
}

/* Returns the names of the unfinished disks; NULL if the folder cannot be read. */
static json_t *
list_unfinished(const char *folder)
{
    const size_t length = strlen(GUEST_RESTORE_DATA);
    const struct dirent *entry;
    DIR *directory = opendir(folder);
    if (!directory)
        return NULL;
    json_t *files = json_array();
    while ((errno = 0, entry = readdir(directory)))
        if (strncmp(entry->d_name, GUEST_RESTORE_DATA, length) == 0)
            json_array_append_new(files, json_string(entry->d_name + length));
    if (errno) {
        json_decref(files);
        files = NULL;
    }
    closedir(directory);
    return files;
}

static const char *
file_at(const json_t *files, size_t i)
{
    return json_string_value(json_array_get(files, i));
}

/* --- taking up an unfinished restore ---------------------------------------------------------- */

/* Folders are SESSION/NAME.UUID. */
static bool
is_asked_for(const struct backup_job *job, const struct live_guest *guest, const json_t *source)
{
    const char *uuid = strrchr(json_str(source, "folder"), '.');
    return uuid && json_says_uuid(guest->point->manifest, "uuid", uuid + 1) &&
           backup_id_matches(json_text(source, "point"),
                             json_says(source, "point", guest->point->id) ? guest->point : NULL,
                             backup_job_text(job, "at"));
}

int
live_take_up(struct backup_job *job, const struct live_guest *guest,
             struct backup_point **ret_point)
{
    char folder[PATH_MAX];
    json_t *files = list_unfinished(folder_of(guest, folder));
    struct unfinished disk = { folder, file_at(files, 0) };
    json_t *source = disk.file ? unfinished_source(&disk) : NULL;
    int error = 0;
    *ret_point = NULL;
    if (source && is_asked_for(job, guest, source)) {
        error = backup_point_load(guest->store, json_text(source, "folder"),
                                  json_text(source, "point"), ret_point, &job->why);
        if (error)
            backup_fail(&job->why, error, "guest %s needs restore point %s: %s", guest->name,
                        json_text(source, "point"), job->why.text);
    }
    if (*ret_point)
        error = backup_point_unlock(guest->store, *ret_point, &job->why);
    for (size_t i = 0; !error && *ret_point && (disk.file = file_at(files, i)); i++)
        error = unfinished_set_source(&disk, &guest->store->config, *ret_point, &job->why);
    json_decref(source);
    json_decref(files);
    return error;
}

/* --- following a running guest ---------------------------------------------------------------- */

struct following {
    struct backup_job *job;
    const struct live_guest *guest;
    char folder[PATH_MAX];
    json_t *done; /* by disk: its bytes of data that are restored */
    unsigned stopped_polls;
    bool is_complete;
};

static json_t *
guest_args(const struct live_guest *guest)
{
    return json_pack("{s:s, s:s}", "guest", guest->name, "volume", guest->volume->uuid);
}

/* Sets 'text' if the disk is stalled.  Fails if the backup is damaged. */
static int
read_status(struct following *following, const char *file, struct target_error *text)
{
    const struct unfinished disk = { following->folder, file };
    json_t *status = unfinished_status(&disk), *source = unfinished_source(&disk);
    const char *trouble = rpc_args_text(status, "error");
    int error = 0;
    if (json_object_get(status, "done_bytes"))
        json_object_set(following->done, file, json_object_get(status, "done_bytes"));
    if (!json_equal(json_object_get(status, "attempt"), json_object_get(source, "attempt")))
        trouble = NULL; /* with an earlier source */
    if (trouble && json_is_true(json_object_get(status, "damaged")))
        error = backup_fail(&following->job->why, BOT_ECORRUPT,
                            "%s; guest %s keeps running, but cannot read that data: repeat the "
                            "command with --from a good copy",
                            trouble, following->guest->name);
    else if (trouble)
        backup_fail(text, 0, "%s is waiting: %s", following->guest->name, trouble);
    json_decref(status);
    json_decref(source);
    return error;
}

static int
report_progress(struct following *following, const json_t *files)
{
    const struct live_guest *guest = following->guest;
    struct target_error text;
    json_int_t done = 0;
    const char *file;
    json_t *bytes;
    int error = 0;
    backup_fail(&text, 0, "%s is running; restoring its disks", guest->name);
    for (size_t i = 0; !error && (file = file_at(files, i)); i++)
        error = read_status(following, file, &text);
    json_object_foreach(following->done, file, bytes)
        done += json_integer_value(bytes);
    op_progress(&following->job->op,
                json_pack("{s:o, s:I, s:I}", "text", rpc_json_text(text.text), "done_bytes", done,
                          "total_bytes", (json_int_t)backup_point_data_bytes(guest->point)));
    return error;
}

/* The guest's host may be unreachable for a while, until the guest has failed over. */
static int
look(struct following *following)
{
    struct backup_job *job = following->job;
    json_t *files = list_unfinished(following->folder), *shown = NULL;
    int error = backup_job_call(job, "guest.show", guest_args(following->guest), &shown);
    const char *state = json_str(shown, "state");
    bool is_down = strcmp(state, "stopped") == 0 || strcmp(state, "crashed") == 0;
    bool is_wanted = json_says(json_object_get(shown, "record"), "wanted", "running");
    following->stopped_polls = is_down && !is_wanted ? following->stopped_polls + 1 : 0;
    following->is_complete = shown && files && !json_array_size(files) &&
                             !json_is_true(json_object_get(shown, "restoring"));
    if (error != -ENOENT)
        error = report_progress(following, files);
    if (!error && !following->is_complete && following->stopped_polls >= STOPPED_POLLS)
        error = backup_fail(&job->why, BOT_ENOTRUNNING,
                            "guest %s has stopped before its restore was complete: " HOW_TO_GO_ON,
                            following->guest->name);
    json_decref(files);
    json_decref(shown);
    return error;
}

static int
follow(struct backup_job *job, const struct live_guest *guest)
{
    struct following following = { job, guest, .done = json_object() };
    int error;
    folder_of(guest, following.folder);
    while (!(error = look(&following)) && !following.is_complete)
        if ((error = backup_job_pause(job, POLL_MS)))
            break;
    json_decref(following.done);
    if (error == -ECANCELED)
        backup_fail(&job->why, error,
                    "no longer waiting; guest %s keeps running, and its restore continues",
                    guest->name);
    return error;
}

static int
is_active(struct backup_job *job, const struct live_guest *guest, bool *ret_is_active)
{
    json_t *shown = NULL;
    int error = backup_job_insist(job, "guest.show", guest_args(guest), &shown);
    const char *state = json_str(shown, "state");
    *ret_is_active = strcmp(state, "stopped") != 0 && strcmp(state, "crashed") != 0;
    json_decref(shown);
    return error;
}

int
live_follow(struct backup_job *job, const struct live_guest *guest)
{
    bool active;
    backup_job_activity(job, "starting %s", guest->name);
    int error = is_active(job, guest, &active);
    if (!error && !active) {
        json_t *args = guest_args(guest); /* its disks are served on this host */
        json_object_set_new(args, "on", json_string(backup_job_host(job)));
        error = backup_job_call(job, "guest.start", args, NULL);
    }
    if (error)
        return backup_fail(&job->why, error,
                           "%s; the guest exists, but its restore is not complete: " HOW_TO_GO_ON,
                           job->why.text);
    json_object_set_new(guest->report, "running_ms", json_integer(backup_wall_ms()));
    return follow(job, guest);
}

/* --- a stopped guest -------------------------------------------------------------------------- */

enum step { FETCH = 1, FINISH = 2 };

static int
complete_disk(struct backup_job *job, const struct live_guest *guest, struct unfinished *disk,
              unsigned steps, uint64_t *done)
{
    int file = backup_point_file(guest->point, disk->file);
    const struct unfinished_origin origin = { NULL, guest->store, guest->point, (unsigned)file };
    int error = unfinished_open(disk, &job->why);
    if (!error && !disk->is_done && steps & FETCH)
        error = unfinished_fetch_all(disk, &origin, done, &job->why);
    if (!error && !disk->is_done && steps != (FETCH | FINISH)) {
        error = steps == FETCH ? backup_overlay_flush(disk->overlay)
                               : backup_overlay_fill(disk->overlay, NULL, disk->config.size, 0);
        if (error)
            backup_fail(&job->why, error, "cannot write %s: %s", disk->file, bot_strerror(error));
    }
    if (!error && steps & FINISH)
        error = unfinished_finish(disk, &job->why);
    else if (disk->overlay)
        (void)!backup_overlay_flush(disk->overlay); /* keeps what has been fetched */
    unfinished_close(disk);
    return error;
}

int
live_complete(struct backup_job *job, const struct live_guest *guest)
{
    char folder[PATH_MAX];
    uint64_t done = 0;
    bool active;
    int error = is_active(job, guest, &active);
    if (error || active)
        return error ? error : follow(job, guest);
    json_t *files = list_unfinished(folder_of(guest, folder));
    if (!files)
        return backup_fail(&job->why, -EIO, "cannot read %s", folder);
    /* A salvage gives up no block before its map is complete, so it can be interrupted. */
    bool salvages = guest->point->lost != NULL;
    for (size_t i = 0; salvages && !error && i < json_array_size(files); i++)
        error = complete_disk(job, guest, &(struct unfinished){ folder, file_at(files, i) }, FETCH,
                              &done);
    for (size_t i = 0; !error && i < json_array_size(files); i++)
        error = complete_disk(job, guest, &(struct unfinished){ folder, file_at(files, i) },
                              salvages ? FINISH : FETCH | FINISH, &done);
    json_decref(files);
    return error;
}
