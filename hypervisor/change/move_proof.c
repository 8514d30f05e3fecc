/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a move establishes before it commits, and before it deletes a file. */
#include "hypervisor/change/move.h"

#include "base/file_use.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define SECTOR_BYTES 512 /* the copy of a mirrored file is rounded up to this */

/* The original or the copy of an item: how it is now, and how the journal has recorded it. */
struct file {
    char path[CHANGE_PATH_SIZE];
    struct move_stamp now; /* inode 0: there is no such regular file */
    const struct move_stamp *then;
};

static int
examine(struct change *change, const struct move *move, unsigned i, bool copy, struct file *file)
{
    struct statx st;
    *file = (struct file){ .then = copy ? &move->items[i].copy : &move->items[i].original };

    if (!move_item_path(change, move, i, copy, file->path))
        return -ENODEV;
    if (statx(AT_FDCWD, file->path, AT_SYMLINK_NOFOLLOW | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS,
              &st))
        return errno == ENOENT ? 0 : change_fail_errno(change, file->path);
    if (!S_ISREG(st.stx_mode))
        return op_fail(&change->op, BOT_ESTALE, "%s is no longer a regular file", file->path);

    uint64_t mtime_ns = (uint64_t)st.stx_mtime.tv_sec * 1000000000 + st.stx_mtime.tv_nsec;
    file->now = (struct move_stamp){
        .inode = (int64_t)st.stx_ino,
        .size = (int64_t)st.stx_size,
        .mtime_ns = (int64_t)mtime_ns,
    };
    return 0;
}

static int
doubt(struct change *change, const struct file *file, const char *what)
{
    return op_fail(&change->op, BOT_ESTALE, "%s %s", file->path, what);
}

int
move_stamp(struct change *change, struct move *move, unsigned i, bool copy)
{
    struct file file;
    int error = examine(change, move, i, copy, &file);
    if (error)
        return error;

    if (copy)
        move->items[i].copy = file.now;
    else
        move->items[i].original = file.now;
    return 0;
}

/* 'exactly' false: the guest's last write time may have been lost with its host. */
static int
check_unchanged(struct change *change, const struct file *file, bool exactly)
{
    const struct move_stamp *now = &file->now, *then = file->then;

    if (!now->inode)
        return doubt(change, file, "is missing");
    if (then->inode && now->inode != then->inode)
        return doubt(change, file, "was replaced during the move");
    if (!then->mtime_ns)
        return 0;

    bool time_differs = exactly ? now->mtime_ns != then->mtime_ns : now->mtime_ns > then->mtime_ns;
    if (now->size != then->size || time_differs)
        return doubt(change, file, "was changed during the move");
    return 0;
}

/* The files of a volume that was unmounted meanwhile would seem to be deleted. */
static int
check_volume(struct change *change, const char *label, const char *uuid)
{
    if (MUTATE(MOVE_ANY_VOLUME))
        return 0;

    char above[CHANGE_PATH_SIZE];
    struct stat root, parent;

    const char *mount = move_mount(change, label);
    if (!mount)
        return -ENODEV;
    if (*uuid && strcasecmp(op_volume(&change->op, mount)->uuid, uuid) != 0)
        return op_fail(&change->op, -ENODEV, "volume %s is not the one of the move, %s", label,
                       uuid);

    snprintf(above, sizeof above, "%s/..", mount);
    if (stat(mount, &root) || stat(above, &parent))
        return change_fail_errno(change, mount);
    if (root.st_dev == parent.st_dev)
        return op_fail(&change->op, -ENODEV, "volume %s is no longer mounted", label);
    return 0;
}

int
move_check_volumes(struct change *change, const struct move *move)
{
    int error = check_volume(change, move->home, move->home_uuid);
    if (!error)
        error = check_volume(change, move->to, move->to_uuid);
    for (unsigned i = 0; !error && i < move->count; i++)
        if (move->items[i].volume[0])
            error = check_volume(change, move->items[i].volume, "");
    return error;
}

static int
check_no_writer(struct change *change, const char *path)
{
    if (MUTATE(MOVE_IN_USE))
        return 0;

    char why[sizeof change->op.why];
    int error = file_check_unused(path, why, sizeof why);
    return error ? op_fail(&change->op, error, "%s", why) : 0;
}

int
move_check_unused(struct change *change, const struct move *move)
{
    CLEANUP_JSON json_t *paths = json_array();
    char path[CHANGE_PATH_SIZE], why[BIN_WHY_SIZE];
    bool is_foreign = false;
    int error = 0;

    for (unsigned i = 0; !error && i < move->count; i++) {
        if (!move_item_path(change, move, i, false, path))
            return -ENODEV;
        if (!move->items[i].history)
            error = change_refuse_snapshots(change, move_item_mount(change, move, i, false), path);
        if (!error && !move_is_in_use(&move->items[i]))
            error = check_no_writer(change, path);

        json_array_append_new(paths, rpc_json_text(path));
        is_foreign = is_foreign || move->items[i].volume[0];
    }

    if (error)
        return error;
    error = change_check_others(change, change->name, paths, is_foreign, why);
    return error ? op_fail(&change->op, error, "another guest may need its files: %s", why) : 0;
}

static int
examine_unchanged(struct change *change, const struct move *move, unsigned i, bool copy,
                  struct file *file)
{
    int error = examine(change, move, i, copy, file);
    if (error)
        return error;
    return check_unchanged(change, file, true);
}

int
move_check_equal(struct change *change, const struct move *move)
{
    if (MUTATE(MOVE_UNEQUAL))
        return 0;

    struct file original, copy;
    for (unsigned i = 0; i < move->count; i++) {
        int error = examine_unchanged(change, move, i, false, &original);
        if (error)
            return error;
        error = examine_unchanged(change, move, i, true, &copy);
        if (error)
            return error;
        if (copy.now.size < original.now.size)
            return doubt(change, &copy, "is shorter than its original");
    }
    return 0;
}

/* --- before deleting -------------------------------------------------------------------------- */

/* The guest as it is after the move. */
struct survivor {
    char folder[CHANGE_PATH_SIZE];
    struct guest_conf conf;
};

static int
read_survivor(struct change *change, const struct move *move, struct survivor *guest)
{
    char path[CHANGE_PATH_SIZE];
    const char *label = move->whole && move->phase == MOVE_DONE ? move->to : move->home;

    if (!move_folder_path(change, label, "", guest->folder) ||
        !move_folder_path(change, label, GUEST_CONF_NAME, path))
        return -ENODEV;

    int error = guest_conf_read(path, NULL, &guest->conf);
    if (error)
        return op_fail(&change->op, error == -ENOENT ? BOT_ESTALE : error, "%s: %s", path,
                       bot_strerror(error));
    if (strcasecmp(guest->conf.uuid, move->uuid) != 0)
        return op_fail(&change->op, BOT_ESTALE, "%s defines another guest", path);
    return 0;
}

/* Whether 'path' is a disk of 'conf'. */
static bool
uses(const char *folder, const struct guest_conf *conf, const char *path)
{
    char disk[CHANGE_PATH_SIZE];
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present && !guest_disk_path(folder, conf, n, disk, sizeof disk) &&
            strcmp(disk, path) == 0)
            return true;
    return false;
}

/* A copy holds no data until the journal has its inode. */
static int
check_own_copy(struct change *change, const struct move *move, const struct file *copy)
{
    uint64_t bytes = 0;
    if (!move->to_uuid[0] || copy->now.inode == copy->then->inode)
        return 0;

    int error = move_measure(change, copy->path, SECTOR_BYTES, &bytes);
    if (error)
        return error;
    return bytes ? doubt(change, copy, "was not written by this move") : 0;
}

/* Checks that the side of item 'i' that is kept makes the other one dispensable. */
static int
compare(struct change *change, const struct move *move, unsigned i)
{
    if (MUTATE(MOVE_COPY_LOST))
        return 0;

    bool done = move->phase == MOVE_DONE;
    struct file kept, spare;
    int error = examine(change, move, i, done, &kept);
    if (error)
        return error;
    error = examine(change, move, i, !done, &spare);
    if (error)
        return error;

    if (!kept.now.inode)
        return doubt(change, &kept, "is missing");
    bool may_be_older = !done && move->items[i].history; /* a snapshot can be larger */
    int64_t rounding = done ? 0 : SECTOR_BYTES - 1;
    if (!may_be_older && kept.now.size < spare.now.size - rounding)
        return doubt(change, &kept, done ? "is shorter than its original" : "has shrunk");
    if (!done)
        return check_own_copy(change, move, &spare);

    /* The guest may write to the copies by now, but not to those that a recovery finds idle. */
    struct move_stamp only_inode = { .inode = kept.then->inode };
    if (change->op.request || change->live)
        kept.then = &only_inode;
    error = check_unchanged(change, &kept, true);
    if (error)
        return error;
    return check_unchanged(change, &spare, !move_is_in_use(&move->items[i]));
}

static int
prove_item(struct change *change, const struct move *move, unsigned i, const struct survivor *guest)
{
    bool copy = move->phase == MOVE_UNDONE;
    struct file spare;

    int error = examine(change, move, i, copy, &spare);
    if (error || !spare.now.inode)
        return error;

    if (uses(guest->folder, &guest->conf, spare.path) ||
        (change->live && uses(change->folder, &change->running.conf, spare.path)))
        return doubt(change, &spare, "is a disk of the guest");

    bool history = move->items[i].history;
    if (!history) {
        error = change_refuse_snapshots(change, move_item_mount(change, move, i, copy), spare.path);
        if (error)
            return error;
    }
    error = check_no_writer(change, spare.path);
    if (error)
        return error;

    error = compare(change, move, i);
    if (error || !history)
        return error;
    return move_history_prove(change, move, i, copy);
}

int
move_prove(struct change *change, const struct move *move)
{
    CLEANUP_FREE struct survivor *guest = malloc(sizeof *guest);
    if (!guest)
        return -ENOMEM;

    int error = read_survivor(change, move, guest);
    for (unsigned i = 0; !error && i < move->count; i++)
        error = prove_item(change, move, i, guest);
    return error;
}
