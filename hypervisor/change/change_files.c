/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files of a guest, from the thread of a change. */
#include "hypervisor/change/change_priv.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"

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
    char folder[CHANGE_PATH_SIZE], above[CHANGE_PATH_SIZE];
    snprintf(folder, sizeof folder, "%s", path);
    snprintf(above, sizeof above, "%s", dirname(folder));
    int error = make_folder(change, dirname(above), 0755);
    return error ? error : make_folder(change, folder, mode);
}

int
change_let_qemu(struct change *change, const char *path, bool writes)
{
    char above[CHANGE_PATH_SIZE];
    if (!change->user.uid)
        return 0;
    snprintf(above, sizeof above, "%s", path);
    CLEANUP_CLOSE int folder = file_rights_open_folder(dirname(above));
    CLEANUP_CLOSE int fd = folder < 0 ? folder : file_rights_open(folder, strrchr(path, '/') + 1);
    int result = fd < 0 ? fd : file_rights_lend(folder, &change->user, 1);
    if (result >= 0)
        result = writes ? file_rights_give(fd, &change->user)
                        : file_rights_lend(fd, &change->user, 4);
    return result >= 0 ? 0
                       : change_fail(change, result, "%s cannot be opened to the user of QEMU: %s",
                                     path, bot_strerror(result));
}

int
change_remove_file(struct change *change, const char *path)
{
    int error = file_remove(path);
    for (unsigned turn = 0; error == -EBUSY && turn < REMOVE_TRIES; turn++) {
        clock_sleep_ms(CHANGE_POLL_MS);
        error = file_remove(path);
    }
    if (!error || error == -ENOENT)
        return 0;
    return change_fail(change, error, "%s cannot be deleted: %s", path, bot_strerror(error));
}

int
change_disk_path(struct change *change, const struct guest_conf *conf, unsigned n,
                 char to[CHANGE_PATH_SIZE])
{
    int error = guest_disk_path(change->folder, conf, n, to, CHANGE_PATH_SIZE);
    if (error == -ENOTBLK)
        return change_fail(change, BOT_EREFUSED, "disk.%u is a raw LUN, not a file", n);
    if (error == -ENODEV)
        return change_fail(change, error, "disk.%u: volume %s is not mounted here", n,
                           conf->disks[n].volume);
    return error;
}

struct listing {
    struct change *change;
    const char *volume, *path;
};

static void
on_listed(void *arg, const struct rpc_answer *answer)
{
    const struct listing *listing = arg;
    const json_t *first = json_array_get(answer->result, 0);
    int error = answer->error;
    if (error)
        change_fail(listing->change, error, "%s: %s", listing->path, answer->message);
    else if (first)
        error = change_fail(listing->change, BOT_EREFUSED,
                            "%s has snapshots, such as %s, which would be lost; delete them "
                            "first (botella snapshot ls %s)",
                            listing->path, json_text(first, "snapshot"), listing->change->name);
    change_reply(listing->change, error);
}

static int
list_step(struct change *change, void *arg)
{
    const struct listing *listing = arg;
    const struct rpc_callback callback = { .done = on_listed, .data = arg };
    const char *within = listing->path + strlen(listing->volume) + 1;
    int error = change->changes->ops->call(change->changes->context, listing->volume,
                                           "snapshot.list", json_pack("{s:s}", "path", within),
                                           &callback);
    return error ? error : CHANGE_LATER;
}

int
change_refuse_snapshots(struct change *change, const char *volume, const char *path)
{
    struct listing listing = { change, volume, path };
    return change_call(change, list_step, &listing);
}
