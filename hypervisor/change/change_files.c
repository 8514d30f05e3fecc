/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files of a guest, from the thread of a change. */
#include "hypervisor/change/change_priv.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/mutate.h"
#include "base/room.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_snapshot.h"
#include "hypervisor/launch/guest_confine.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define REMOVE_TRIES 50 /* the kernel tells mount.botella of a close() after it has returned */

static int
make_folder(struct change *change, const char *folder, mode_t mode)
{
    if (mkdir(folder, mode))
        return errno == EEXIST ? 0 : change_fail_errno(change, folder);
    if (chmod(folder, mode))
        return change_fail_errno(change, folder);
    return file_sync_folder_of(folder);
}

int
change_make_folders(struct change *change, const char *path, mode_t mode)
{
    char folder[CHANGE_PATH_SIZE], above[CHANGE_PATH_SIZE], mount[CHANGE_PATH_SIZE];
    char why[GUEST_WHY_SIZE];

    /* dirname() cuts its argument in place: 'folder' ends one level above 'path', and so on. */
    snprintf(folder, sizeof folder, "%s", path);
    snprintf(above, sizeof above, "%s", dirname(folder));
    snprintf(mount, sizeof mount, "%s", dirname(above));

    if (room_check(dirname(mount), 0, why, sizeof why))
        return op_fail(&change->op, -ENOSPC, "%s", why);

    int error = make_folder(change, above, 0755);
    if (error)
        return error;
    return make_folder(change, folder, mode);
}

static void
on_published(void *change, int error, const struct run_record_state *state, const char *why)
{
    (void)state, (void)why;
    change_reply(change, error);
}

/* The destination of a migration goes by the owner of the disks, as it is on the LUN. */
static int
publish_step(struct change *change, void *arg)
{
    const struct guest_host_config *config = &change->changes->host->config;
    (void)arg;
    config->record->publish(config->record_context, change->volume, change->name, on_published,
                            change);
    return CHANGE_LATER;
}

/* For a file in MOUNT/disks/UUID, QEMU must enter both folders, as at a start (guest_own.c). */
static int
lend_foreign_folders(const struct change *change, const char *path)
{
    char inside[CHANGE_PATH_SIZE], mount[CHANGE_PATH_SIZE];
    snprintf(inside, sizeof inside, "/" GUEST_DISKS_FOLDER "/%s/", change->running.conf.uuid);
    const char *const folders[] = { GUEST_DISKS_FOLDER, inside + 1 };
    const char *end = strstr(path, inside);
    if (!end)
        return 0;

    snprintf(mount, sizeof mount, "%.*s", (int)(end - path), path);
    CLEANUP_CLOSE int volume = file_rights_open_folder(mount);
    int result = volume;
    for (size_t i = 0; result >= 0 && i < ARRAY_SIZE(folders); i++) {
        CLEANUP_CLOSE int folder = file_rights_open(volume, folders[i]);
        result = folder < 0 ? 0 : file_rights_lend(folder, &change->user, 1); /* not via a link */
    }
    return result;
}

/* Returns 1 if it has changed the rights of the file, 0 or a negative errno. */
static int
open_to_qemu(const struct change *change, const char *path, bool writes)
{
    char above[CHANGE_PATH_SIZE];

    snprintf(above, sizeof above, "%s", path);
    CLEANUP_CLOSE int folder = file_rights_open_folder(dirname(above));
    if (folder < 0)
        return folder;
    CLEANUP_CLOSE int fd = file_rights_open(folder, strrchr(path, '/') + 1);
    if (fd < 0)
        return fd;

    int result = lend_foreign_folders(change, path);
    if (result < 0)
        return result;
    result = file_rights_lend(folder, &change->user, 1);
    if (result < 0)
        return result;

    return writes ? file_rights_give(fd, &change->user) : file_rights_lend(fd, &change->user, 4);
}

int
change_let_qemu(struct change *change, const char *path, bool writes)
{
    if (!change->user.uid)
        return 0;

    int result = open_to_qemu(change, path, writes);
    if (result < 0)
        return op_fail(&change->op, result, "%s cannot be opened to the user of QEMU: %s", path,
                       bot_strerror(result));
    if (result > 0 && change->live)
        (void)change_call(change, publish_step, NULL);
    return 0;
}

static int
policy_step(struct change *change, void *conf)
{
    const struct guest *guest = change_guest(change);
    char why[GUEST_WHY_SIZE] = "";
    int error = guest ? guest_confine_check(guest, conf, why, sizeof why) : 0;
    return error ? op_fail(&change->op, error, "%s", why) : 0;
}

int
change_check_policy(struct change *change, struct guest_conf *conf)
{
    return change->live ? change_call(change, policy_step, conf) : 0;
}

static int
reach_step(struct change *change, void *arg)
{
    const struct volume_ref *volume = arg;
    const struct guest *guest = change_guest(change);
    if (!guest || guest_confine_reaches(guest, volume->mount_point))
        return 0;
    return op_fail(&change->op, BOT_EREFUSED,
                   "volume %s was mounted after its QEMU was confined; migrate the guest, or "
                   "stop it first",
                   volume->label);
}

int
change_check_reach(struct change *change, const struct volume_ref *volume)
{
    return change->live ? change_call(change, reach_step, (void *)volume) : 0;
}

int
change_disk_path(struct change *change, const struct guest_conf *conf, unsigned n,
                 char to[CHANGE_PATH_SIZE])
{
    int error = guest_disk_path(change->folder, conf, n, to, CHANGE_PATH_SIZE);
    if (error == -ENOTBLK)
        return op_fail(&change->op, BOT_EREFUSED, "disk.%u is a raw LUN, not a file", n);
    if (error == -ENODEV)
        return op_fail(&change->op, error, "disk.%u: volume %s is not mounted here", n,
                       conf->disks[n].volume);
    return error;
}

static int
survey_step(struct change *change, void *survey)
{
    *(json_t **)survey = guest_host_survey(change->changes->host);
    return 0;
}

struct bin_survey
change_survey(struct change *change)
{
    json_t *survey = NULL;
    (void)change_call(change, survey_step, (void *)&survey);
    return survey_decode(survey);
}

int
change_check_others(struct change *change, const char *except, const json_t *paths, bool is_foreign,
                    char why[BIN_WHY_SIZE])
{
    if (MUTATE(DISK_REMOVE_NAMED))
        return 0;

    CLEANUP_SURVEY struct bin_survey survey = change_survey(change);
    const struct volume_ref *home = survey_volume(&survey, change->volume);
    if (!home)
        return bin_fail(why, -ENODEV, "its volume does not respond");

    int error = survey_check_paths(&survey, home, except, SURVEY_LIVING, paths, why);
    if (!error && is_foreign)
        error = survey_check_disks(&survey, home, change->name, change->conf.uuid, NULL, why);
    return error == -EEXIST ? BOT_EREFUSED : error;
}

/* --- snapshots of a file ---------------------------------------------------------------------- */

struct volume_call {
    const char *volume, *verb, *path; /* 'path' is for the message, and may be NULL */
    json_t *args, **ret_result;
    struct change *change;
};

static void
on_answer(void *arg, const struct rpc_answer *answer)
{
    struct volume_call *call = arg;
    if (answer->error)
        op_fail(&call->change->op, answer->error, "%s%s%s", call->path ? call->path : "",
                call->path ? ": " : "", answer->message);
    else if (call->ret_result)
        *call->ret_result = json_deep_copy(answer->result);
    change_reply(call->change, answer->error);
}

static int
call_step(struct change *change, void *arg)
{
    struct volume_call *call = arg;
    const struct rpc_callback callback = { .done = on_answer, .data = arg };
    int error = change->changes->ops->call(change->changes->context, call->volume, call->verb,
                                           json_deep_copy(call->args), &callback);
    if (error)
        return op_fail(&change->op, error, "the volume at %s does not respond: %s", call->volume,
                       bot_strerror(error));
    return CHANGE_LATER;
}

int
change_file_call(struct change *change, const char *volume, const char *path, const char *verb,
                 json_t *args, json_t **ret_result)
{
    struct volume_call call = {
        .volume = volume,
        .verb = verb,
        .path = path,
        .args = args,
        .ret_result = ret_result,
        .change = change,
    };
    if (!args)
        return -ENOMEM;

    int error = 0;
    if (path && json_object_set_new(args, "path", json_string(path + strlen(volume) + 1)))
        error = -ENOMEM;
    if (!error)
        error = change_call(change, call_step, &call);
    json_decref(args);
    return error;
}

int
change_volume_call(struct change *change, const char *volume, const char *verb, json_t *args,
                   json_t **ret_result)
{
    return change_file_call(change, volume, NULL, verb, args, ret_result);
}

/* Refuses snapshots other than those of backups, and returns the list. */
static int
list_bases(struct change *change, const char *volume, const char *path, json_t **ret_snapshots)
{
    const json_t *snapshot;
    size_t i;

    int error = change_file_call(change, volume, path, "snapshot.list", json_object(),
                                 ret_snapshots);
    json_array_foreach(*ret_snapshots, i, snapshot)
        if (!guest_snapshot_is_backup_base(json_str(snapshot, "snapshot")))
            return op_fail(&change->op, BOT_EREFUSED,
                           "%s has snapshots, such as %s, which would be lost; delete them "
                           "first (botella snapshot ls %s)",
                           path, json_text(snapshot, "snapshot"), change->name);
    return error;
}

int
change_refuse_snapshots(struct change *change, const char *volume, const char *path)
{
    CLEANUP_JSON json_t *snapshots = NULL;
    return list_bases(change, volume, path, &snapshots);
}

bool
change_has_backup_base(struct change *change, const char *volume, const char *path)
{
    CLEANUP_JSON json_t *snapshots = NULL;
    return !list_bases(change, volume, path, &snapshots) && json_array_size(snapshots);
}

/* Returns the mount point of the volume that has 'path', or "". */
static const char *
volume_of(const struct change *change, const char *path)
{
    const char *found = "";
    volume_refs_foreach(change->op.volumes, volume) {
        const char *mount = volume->mount_point;
        size_t length = strlen(mount);
        if (length > strlen(found) && strncmp(path, mount, length) == 0 && path[length] == '/')
            found = mount;
    }
    return found;
}

static int
delete_bases(struct change *change, const char *path)
{
    const char *volume = volume_of(change, path);
    CLEANUP_JSON json_t *snapshots = NULL;

    int error = *volume ? list_bases(change, volume, path, &snapshots) : -ENODEV;
    for (size_t i = 0; !error && i < json_array_size(snapshots); i++) {
        const char *name = json_str(json_array_get(snapshots, i), "snapshot");
        error = change_file_call(change, volume, path, "snapshot.delete",
                                 json_pack("{s:s}", "snapshot", name), NULL);
    }
    return error;
}

int
change_remove_file(struct change *change, const char *path)
{
    int error = file_remove(path);
    for (unsigned turn = 0; (error == -EBUSY || error == -EPERM) && turn < REMOVE_TRIES; turn++) {
        if (error == -EBUSY)
            clock_sleep_ms(CHANGE_POLL_MS);
        else if (delete_bases(change, path)) /* the volume protects files that have snapshots */
            break;
        error = file_remove(path);
    }

    if (!error || error == -ENOENT)
        return 0;
    return op_fail(&change->op, error, "%s cannot be deleted: %s", path, bot_strerror(error));
}
