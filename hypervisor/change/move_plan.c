/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a move consists of, and what stands in its way.  Nothing is changed here. */
#include "hypervisor/change/move.h"

#include "base/json_member.h"
#include "base/recycle.h"
#include "base/room.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/change/spread.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

static int
add_item(struct change *change, struct move *move, const char *file, const char *volume, int disk)
{
    for (unsigned i = 0; i < move->count; i++) {
        if (strcmp(move->items[i].file, file) != 0)
            continue;
        if (disk < 0 && !*volume && !move->items[i].volume[0])
            return 0; /* a disk, listed already */
        return op_fail(&change->op, -EEXIST, "two of its files on different volumes are named %s",
                       file);
    }

    CLEANUP_JSON json_t *as_text = json_string(file);
    if (!as_text)
        return op_fail(&change->op, -EINVAL, "the name of a file in its folder is not UTF-8");
    if (move->count == MOVE_ITEMS_MAX)
        return op_fail(&change->op, -E2BIG, "it has more than %d files", MOVE_ITEMS_MAX);

    struct move_item *item = &move->items[move->count++];
    *item = (struct move_item){ .disk = disk };
    text_copy(item->file, file);
    text_copy(item->volume, volume);
    return 0;
}

static int
add_disk(struct change *change, struct move *move, unsigned n)
{
    const struct guest_disk *disk = &change->conf.disks[n];
    const struct guest_disk *running = &change->running.conf.disks[n];
    bool is_attached = change->live && running->present;
    char path[CHANGE_PATH_SIZE];

    int error = change_disk_check(change, n);
    if (error)
        return error;
    if (move->whole && is_attached && running->reservations)
        return op_fail(&change->op, BOT_EREFUSED,
                       "the reservations of disk.%u are stored on this volume: stop all "
                       "guests that share its LUN, and move them all",
                       n);
    if (move->whole && disk->lun[0])
        return 0; /* A LUN stays where it is. */

    error = change_disk_path(change, &change->conf, n, path);
    if (error)
        return error;
    if (is_attached && running->backend == GUEST_BACKEND_KERNEL)
        return op_fail(&change->op, BOT_EREFUSED,
                       "disk.%u has backend = kernel, so it can move only while "
                       "the guest is stopped",
                       n);

    return add_item(change, move, disk->file, disk->volume, (int)n);
}

static int
add_file(struct change *change, void *move, const char *file)
{
    return add_item(change, move, file, "", -1);
}

/* Whether an entry of the guest's folder moves as an item.  The others have steps of their own. */
static bool
is_item(const char *file)
{
    static const char *const skipped[] = { ".", "..", GUEST_CONF_NAME, MOVE_RUN_NAME };

    for (size_t i = 0; i < ARRAY_SIZE(skipped); i++)
        if (strcmp(file, skipped[i]) == 0)
            return false;
    return !move_is_record(file);
}

static int
each_file(struct change *change, int (*visit)(struct change *change, void *arg, const char *file),
          void *arg)
{
    DIR *folder = opendir(change->folder);
    if (!folder)
        return change_fail_errno(change, change->folder);

    int error = 0;
    while (!error) {
        errno = 0;
        const struct dirent *entry = readdir(folder);
        if (!entry) {
            error = errno ? change_fail_errno(change, change->folder) : 0;
            break;
        }
        if (is_item(entry->d_name))
            error = visit(change, arg, entry->d_name);
    }

    closedir(folder);
    return error;
}

/* Refuses a definition that names a file in the guest's folder by its absolute path. */
static int
check_absolute(struct change *change, const struct guest_conf *conf)
{
    const char *paths[GUEST_CDROMS_MAX + 2] = { conf->boot_kernel, conf->boot_initrd };

    size_t length = strlen(change->folder);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        paths[n + 2] = conf->cdroms[n].file;

    for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
        if (strncmp(paths[i], change->folder, length) == 0 && paths[i][length] == '/')
            return op_fail(&change->op, BOT_EREFUSED,
                           "%s would no longer exist: name it in guest.conf as %s", paths[i],
                           paths[i] + length + 1);
    return 0;
}

static bool
is_listed(const struct move *move, const char *file, const char *volume)
{
    for (unsigned i = 0; i < move->count; i++)
        if (strcmp(move->items[i].file, file) == 0 && strcmp(move->items[i].volume, volume) == 0)
            return true;
    return false;
}

/* A detached disk on another volume comes along if a snapshot needs it. */
static int
add_detached(struct change *change, struct move *move)
{
    SPREAD(spread, change);
    const json_t *snapshot, *file;
    size_t i, n;

    int error = snapshot_index_read(change->folder, &spread.index);
    if (error)
        return error == -ENOENT ? 0 : error;

    error = spread_scan(&spread);
    if (error)
        return error;

    json_array_foreach(spread.list, i, snapshot) {
        if (guest_snapshot_is_backup_base(json_str(snapshot, "snapshot")))
            continue;
        json_array_foreach(json_object_get(snapshot, "files"), n, file) {
            const char *name = json_str(file, json_object_get(file, "aside") ? "aside" : "file");
            const char *volume = spread_volume_of(file);
            if (!*volume || is_listed(move, name, volume))
                continue;
            error = add_item(change, move, name, volume, -1);
            if (error)
                return error;
        }
    }
    return 0;
}

static int
list_whole(struct change *change, struct move *move)
{
    char path[CHANGE_PATH_SIZE];

    if (strcmp(move->home, move->to) == 0)
        return op_fail(&change->op, BOT_EREFUSED, "it is on volume %s already", move->to);
    if (change->live && change->running.conf.tpm)
        return op_fail(&change->op, BOT_EREFUSED,
                       "the state of its TPM can move only while it is stopped; botella "
                       "disk move works while it runs");
    if (!move_folder_path(change, move->to, "", path))
        return -ENODEV;
    if (access(path, F_OK) == 0)
        return op_fail(&change->op, -EEXIST, "%s exists: remove or rename it", path);

    int error = check_absolute(change, &change->conf);
    if (!error && change->live)
        error = check_absolute(change, &change->running.conf);
    if (error)
        return error;

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        bool is_attached = change->live && change->running.conf.disks[n].present;
        if (!change->conf.disks[n].present && !is_attached)
            continue;
        error = add_disk(change, move, n);
        if (error)
            return error;
    }

    error = each_file(change, add_file, move);
    if (error)
        return error;
    return add_detached(change, move);
}

static int
list_disk(struct change *change, struct move *move, int disk)
{
    int error = add_disk(change, move, (unsigned)disk);
    if (error)
        return error;

    if (strcmp(move->items[0].volume, move_copy_volume(move)) == 0)
        return op_fail(&change->op, BOT_EREFUSED, "disk.%d is on volume %s already", disk,
                       move->to);
    return 0;
}

/* Sets item->node if QEMU has the file 'path' open, and refuses if it cannot be mirrored. */
static int
find_node(struct change *change, const json_t *nodes, const char *path, struct move_item *item)
{
    size_t users = 0;
    for (size_t i = 0; i < qmp_count(nodes); i++) {
        const struct qmp_node node = qmp_node_at(nodes, i);
        if (!node.name || strcmp(node.path, path) != 0)
            continue;
        users += node.is_file;
        if (node.is_raw)
            snprintf(item->node, sizeof item->node, "%s", node.name);
    }

    bool must_be_open = item->disk >= 0 && change->running.conf.disks[item->disk].present;
    if (users > 1 || ((users || must_be_open) && !item->node[0]))
        return op_fail(&change->op, BOT_EREFUSED,
                       "QEMU cannot mirror %s, so it can move only while the guest is "
                       "stopped",
                       path);
    return 0;
}

static int
check_item(struct change *change, struct move *move, unsigned i, const json_t *nodes,
           uint64_t *bytes)
{
    struct move_item *item = &move->items[i];
    char path[CHANGE_PATH_SIZE], copy[CHANGE_PATH_SIZE];
    struct stat st;

    if (!move_item_path(change, move, i, false, path) ||
        !move_item_path(change, move, i, true, copy))
        return -ENODEV;
    if (lstat(path, &st))
        return change_fail_errno(change, path);
    if (!S_ISREG(st.st_mode))
        return op_fail(&change->op, BOT_EREFUSED, "%s is not a regular file: move it away", path);
    if (lstat(copy, &st) == 0)
        return op_fail(&change->op, -EEXIST, "%s exists: remove or rename it", copy);

    item->exported = item->disk >= 0 && change_is_exported(change, (unsigned)item->disk);
    int error = nodes && !item->exported ? find_node(change, nodes, path, item) : 0;

    struct statvfs target;
    const char *mount = move_mount(change, move->to);
    if (!mount || statvfs(mount, &target))
        return change_fail_errno(change, move->to);
    if (error)
        return error;

    error = move_history_plan(change, move, i, target.f_frsize, bytes);
    if (error || item->history)
        return error;
    return move_measure(change, path, target.f_frsize, bytes);
}

static int
check_space(struct change *change, const struct move *move, uint64_t bytes)
{
    char needed[32], left[32], why[GUEST_WHY_SIZE];
    uint64_t free_bytes = 0;

    const char *mount = move_mount(change, move->to);
    int error = mount ? recycle_available_bytes(mount, &free_bytes) : -ENODEV;
    if (error)
        return op_fail_at(&change->op, error, move->to);

    if (bytes > free_bytes)
        return op_fail(&change->op, BOT_EREFUSED, "volume %s has %s free, but %s are needed",
                       move->to, text_format_size(free_bytes, left, sizeof left),
                       text_format_size(bytes, needed, sizeof needed));
    if (room_check(mount, 0, why, sizeof why))
        return op_fail(&change->op, BOT_EREFUSED, "%s", why);
    return 0;
}

/* The cleanup of an earlier move must not meet the files of this one. */
static int
check_journals(struct change *change)
{
    volume_refs_foreach(change->op.volumes, volume) {
        int error = move_refuse_unfinished(change, volume->mount_point);
        if (error)
            return error;
    }
    return 0;
}

static int
check_items(struct change *change, struct move *move, uint64_t *ret_bytes)
{
    CLEANUP_JSON json_t *nodes = NULL;
    int error = change->live ? change_qmp(change, qmp_query_nodes(), &nodes) : 0;

    *ret_bytes = 0;
    for (unsigned i = 0; !error && i < move->count; i++)
        error = check_item(change, move, i, nodes, ret_bytes);
    return error;
}

int
move_plan(struct change *change, int disk, struct move *move, uint64_t *ret_bytes)
{
    const struct volume_ref *target;
    int error = change_target_volume(change, json_str(change->op.args, "to"), &target);
    if (error)
        return error;

    text_copy(move->uuid, change->conf.uuid);
    text_lower(move->uuid);
    text_copy(move->home, change_home(change)->label);
    text_copy(move->to, target->label);
    text_copy(move->home_uuid, change_home(change)->uuid);
    text_copy(move->to_uuid, target->uuid);
    move->whole = disk < 0;

    error = move_check_volumes(change, move);
    if (error)
        return error;
    error = check_journals(change);
    if (error)
        return error;

    error = move->whole ? list_whole(change, move) : list_disk(change, move, disk);
    if (error)
        return error;

    error = check_items(change, move, ret_bytes);
    if (error)
        return error;
    error = move_check_unused(change, move);
    if (error)
        return error;
    return check_space(change, move, *ret_bytes);
}

static int
check_listed(struct change *change, void *arg, const char *file)
{
    const struct move *move = arg;
    if (is_listed(move, file, ""))
        return 0;
    return op_fail(&change->op, BOT_ESTALE, "%s/%s was created during the move; move it again",
                   change->folder, file);
}

int
move_check_plan(struct change *change, const struct move *move)
{
    int error = change_read(change);
    if (error)
        return error;

    if (strcasecmp(change->conf.uuid, move->uuid) != 0)
        return op_fail(&change->op, BOT_ESTALE, "its UUID was changed during the move");

    for (unsigned i = 0; i < move->count; i++) {
        const struct move_item *item = &move->items[i];
        const struct guest_disk *disk = item->disk >= 0 ? &change->conf.disks[item->disk] : NULL;
        if (disk && (!disk->present || strcmp(disk->file, item->file) != 0 ||
                     strcmp(disk->volume, item->volume) != 0))
            return op_fail(&change->op, BOT_ESTALE,
                           "disk.%d was changed in guest.conf meanwhile; move it again",
                           item->disk);
    }

    if (!move->whole)
        return 0;
    error = check_absolute(change, &change->conf);
    if (error)
        return error;
    return each_file(change, check_listed, (void *)move);
}
