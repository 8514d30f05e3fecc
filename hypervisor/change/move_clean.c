/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Deletes the files that a move has left behind. */
#include "hypervisor/change/move.h"

#include "base/file.h"
#include "base/log.h"
#include "hypervisor/guest_snapshot.h"

#include <errno.h>
#include <libgen.h>
#include <string.h>

static bool
uses(const struct change *change, const struct guest_conf *conf, const char *path)
{
    char disk[CHANGE_PATH_SIZE];
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present &&
            !guest_disk_path(change->folder, conf, n, disk, sizeof disk) && strcmp(disk, path) == 0)
            return true;
    return false;
}

static int
remove_items(struct change *change, const struct move *move, bool copies)
{
    char path[CHANGE_PATH_SIZE];
    for (unsigned i = 0; i < move->count; i++) {
        if (!move_item_path(change, move, i, copies, path))
            return -ENODEV;
        if (!move->whole && (uses(change, &change->conf, path) ||
                             (change->live && uses(change, &change->running.conf, path)))) {
            log_warn("guest %s: %s is kept, as its definition names it", change->name, path);
            continue;
        }
        int error = change_remove_file(change, path);
        if (error)
            return error;
        if (*(copies ? move_copy_volume(move) : move->items[i].volume))
            (void)rmdir(dirname(path));
    }
    return 0;
}

/* Removes the guest's folder on 'label', with the hidden definition 'conf_name'. */
static int
remove_folder(struct change *change, const struct move *move, const char *label,
              const char *conf_name)
{
    char path[CHANGE_PATH_SIZE];
    const char *mount = move_mount(change, label);
    if (!mount || !move_folder_path(change, label, GUEST_CONF_NAME, path))
        return -ENODEV;
    if (access(path, F_OK) == 0) {
        log_warn("guest %s: the files of its move are kept, as there is a %s", change->name, path);
        return 0;
    }
    if (errno != ENOENT)
        return change_fail_errno(change, path);
    int error = remove_items(change, move, move->phase == MOVE_UNDONE);
    if (strcmp(mount, change->volume) == 0)
        change_release(change);
    else if (!change_record(change, mount, CHANGE_RECORD_TAKE))
        (void)change_record(change, mount, CHANGE_RECORD_RELEASE);
    else if (!error)
        change->why[0] = '\0'; /* there is no record, or the removal of its file tells */
    if (!error)
        guest_snapshot_sweep(move_folder_path(change, label, "", path), "", NULL);
    const char *const files[] = { conf_name, MOVE_RUN_NAME };
    for (size_t i = 0; !error && i < sizeof files / sizeof files[0]; i++)
        error = change_remove_file(change, move_folder_path(change, label, files[i], path));
    if (!error && rmdir(move_folder_path(change, label, "", path)) && errno != ENOENT)
        log_warn("guest %s: %s is left: %m", change->name, path);
    return error;
}

int
move_clean(struct change *change, const struct move *move)
{
    const char *home = move_mount(change, move->home);
    bool done = move->phase == MOVE_DONE;
    int error = !home ? -ENODEV : move->whole ? 0 : change_read(change);
    if (!error && move->whole)
        error = done ? remove_folder(change, move, move->home, MOVE_CONF_OLD)
                     : remove_folder(change, move, move->to, MOVE_CONF_NEW);
    else if (!error)
        error = remove_items(change, move, !done);
    return error ? error : move_journal_remove(change, home);
}
