/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where the files of a move are on this host, and its journal. */
#include "hypervisor/change/move.h"

#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

const char *
move_mount(struct change *change, const char *label)
{
    const struct volume_ref *volume = op_volume_labelled(&change->op, label);
    if (!volume) {
        op_fail(&change->op, -ENODEV, "volume %s is not mounted for writing on its host", label);
        return NULL;
    }

    /* The label may come from a journal, which any host of the guest's volume can write. */
    const struct volume_ref *home = change_home(change);
    if (home && strcmp(volume->zone, home->zone) != 0) {
        op_fail(&change->op, BOT_EZONE, "volume %s belongs to another zone", label);
        return NULL;
    }
    return volume->mount_point;
}

const char *
move_folder_path(struct change *change, const char *label, const char *file,
                 char to[CHANGE_PATH_SIZE])
{
    const char *mount = move_mount(change, label);
    if (!mount)
        return NULL;
    snprintf(to, CHANGE_PATH_SIZE, "%s/vms/%s%s%s", mount, change->name, *file ? "/" : "", file);
    return to;
}

const char *
move_item_path(struct change *change, const struct move *move, unsigned i, bool copy,
               char to[CHANGE_PATH_SIZE])
{
    const struct move_item *item = &move->items[i];
    const char *volume = copy ? move_copy_volume(move) : item->volume;
    if (!*volume)
        return move_folder_path(change, copy ? move->to : move->home, item->file, to);

    const char *mount = move_mount(change, volume);
    if (!mount)
        return NULL;
    snprintf(to, CHANGE_PATH_SIZE, "%s/" GUEST_DISKS_FOLDER "/%s/%s", mount, move->uuid,
             item->file);
    return to;
}

const char *
move_item_mount(struct change *change, const struct move *move, unsigned i, bool copy)
{
    if (copy)
        return move_mount(change, move->to);

    const char *own = move->items[i].volume;
    return move_mount(change, *own ? own : move->home);
}

const char *
move_snapshot_path(struct change *change, const struct move *move, unsigned i, bool copy,
                   const char *snapshot, char to[CHANGE_PATH_SIZE])
{
    if (!move_item_path(change, move, i, copy, to))
        return NULL;

    size_t folder = strlen(to) - strlen(move->items[i].file);
    if (snapshot)
        snprintf(to + folder, CHANGE_PATH_SIZE - folder, ".snapshots/%s/%s", snapshot,
                 move->items[i].file);
    return to;
}

static const char *
journal_path(const struct change *change, const char *volume, char to[CHANGE_PATH_SIZE])
{
    snprintf(to, CHANGE_PATH_SIZE, "%s/" MOVE_FOLDER "/%s.json", volume, change->name);
    return to;
}

int
move_journal_read(struct change *change, const char *volume, struct move *ret_move)
{
    char path[CHANGE_PATH_SIZE];
    CLEANUP_FREE char *text = NULL;
    size_t size;

    int error = journal_file_read(volume, change->name, &text, &size);
    journal_path(change, volume, path);
    if (!error)
        error = move_journal_parse(text, size, ret_move);
    if (error == -ENOENT)
        return error;
    if (error)
        return op_fail_at(&change->op, error, path);

    /* The journal on an array's copy of a volume is about the original's files. */
    const struct volume_ref *found = op_volume(&change->op, volume);
    if (!found || strcmp(found->label, ret_move->home) != 0 ||
        (ret_move->home_uuid[0] && strcasecmp(found->uuid, ret_move->home_uuid) != 0))
        return op_fail(&change->op, -EXDEV, "%s was written for another volume, labelled %s", path,
                       ret_move->home);
    return 0;
}

int
move_journal_write(struct change *change, const struct move *move)
{
    char path[CHANGE_PATH_SIZE];
    CLEANUP_FREE char *text = move_journal_format(move);
    const char *volume = move_mount(change, move->home);
    if (!text)
        return -ENOMEM;
    if (!volume)
        return -ENODEV;

    int error = journal_file_write(volume, change->name, text);
    journal_path(change, volume, path);
    return error ? op_fail_at(&change->op, error, path) : 0;
}

int
move_journal_remove(struct change *change, const char *volume)
{
    char path[CHANGE_PATH_SIZE];
    int error = change_remove_file(change, journal_path(change, volume, path));
    snprintf(path, sizeof path, "%s/" MOVE_FOLDER, volume);
    (void)rmdir(path);
    return error;
}

int
move_refuse_unfinished(struct change *change, const char *volume)
{
    char path[CHANGE_PATH_SIZE];
    if (access(journal_path(change, volume, path), F_OK))
        return 0;
    return op_fail(&change->op, -EBUSY,
                   "an interrupted move is not cleaned up yet (%s); botella status says why", path);
}
