/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Looking at the snapshots of a file: which there are, and what has changed between two of them.  (Their data: data.c.)
 *
 * Failure modes: those of reading a file.  Of one that another host writes all that is seen has come home; a snapshot has when the call
 * that took it was answered.
 */
#include "vmfs/inode/inode.h"

#include "base/scope.h"
#include "vmfs/meta/vlock.h"
#include "vmfs/tree/snaptable.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

/* Comparisons under one hold of the map lock.  Writers wait for it; without the file's lock there are none, and each hold costs reads. */
#define DIFF_STEPS        128
#define DIFF_STEPS_UNHELD 8192

_Static_assert(sizeof((struct vmfs_disk_snapshot){ 0 }.name) == VMFS_SNAPSHOT_NAME_MAX + 1, "names of snapshots end with a zero");

static void
decode(const struct vmfs_disk_snapshot *disk, struct vmfs_snapshot_info *ret_info)
{
    *ret_info = (struct vmfs_snapshot_info){ .epoch = le32toh(disk->epoch), .clones = le32toh(disk->clones),
                                             .created_ns = (int64_t)le64toh(disk->created_ns), .size = le64toh(disk->size) };
    memcpy(ret_info->name, disk->name, VMFS_SNAPSHOT_NAME_MAX);
}

/* --- one, all --------------------------------------------------------------------------------------------------------------- */

struct find {
    const char *name;
    uint32_t epoch;
    struct vmfs_disk_snapshot found;
};

static int
find(const struct vmfs_tree *tree, void *arg)
{
    struct find *find = arg;
    if (!S_ISREG(le32toh(tree->inode->inode->mode)))
        return -ENOENT;
    return vmfs_snap_find(tree, find->name, find->epoch, &find->found);
}

int
vmfs_snapshot_find(struct vmfs_inode *inode, const char *name, uint32_t epoch, struct vmfs_snapshot_info *ret_info)
{
    struct find args = { .name = name, .epoch = epoch };
    int err = vmfs_inode_read(inode, find, &args);
    if (!err)
        decode(&args.found, ret_info);
    return err;
}

struct list {
    struct vmfs_snapshot_info *infos;
    unsigned count;
};

static int
list(const struct vmfs_tree *tree, void *arg)
{
    struct list *list = arg;
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    uint32_t room = S_ISREG(le32toh(disk->mode)) ? le32toh(disk->snapshot_count) : 0;
    struct vmfs_snap_place place;
    free(list->infos);                  /* of a try before */
    *list = (struct list){ 0 };
    if (!room)
        return 0;
    int err = vmfs_snaptable_begin(tree, &place);
    while (!err && place.buf) {
        struct vmfs_snapshot_info *infos = reallocarray(list->infos, list->count + 1, sizeof *infos);
        if (!infos || list->count >= room) {
            list->infos = infos ? infos : list->infos;
            vmfs_snaptable_put(tree, &place);
            return infos ? BOT_ECORRUPT : -ENOMEM;
        }
        list->infos = infos;
        if (!(vmfs_snap_entry(&place)->flags & htole32(VMFS_SNAPSHOT_DELETED)))
            decode(vmfs_snap_entry(&place), &infos[list->count++]);
        err = vmfs_snaptable_advance(tree, &place);
    }
    return err;
}

int
vmfs_snapshot_list(struct vmfs_inode *inode, struct vmfs_snapshot_info **ret_infos, unsigned *ret_count)
{
    struct list args = { 0 };
    int err = vmfs_inode_read(inode, list, &args);
    if (err) {
        free(args.infos);
        return err;
    }
    *ret_infos = args.infos;
    *ret_count = args.count;
    return 0;
}

/* --- what has changed ------------------------------------------------------------------------------------------------------- */

struct diff {
    uint32_t from, to;
    struct vmfs_range_bytes *ranges;
    unsigned max;
    struct {
        uint64_t next;
        unsigned count;
        struct vmfs_range_bytes last;   /* is not in 'ranges' yet */
        bool is_full;
    } before, now;                      /* a step that is repeated begins at 'before' again */
};

/* Adds [begin, end), or makes the last range longer; false: there is no room. */
static bool
diff_add(struct diff *diff, uint64_t begin, uint64_t end)
{
    struct vmfs_range_bytes *last = &diff->now.last;
    if (diff->now.count && last->offset + last->length == begin) {
        last->length += end - begin;
        return true;
    }
    if (diff->now.count == diff->max)
        return false;
    if (diff->now.count)
        diff->ranges[diff->now.count - 1] = *last;
    diff->now.count++;
    *last = (struct vmfs_range_bytes){ .offset = begin, .length = end - begin };
    return true;
}

static int
diff(const struct vmfs_tree *tree, void *arg)
{
    struct diff *diff = arg;
    struct vmfs_disk_snapshot from, to;
    unsigned shift = tree->vol->super.cluster_shift;
    uint64_t at = diff->before.next >> shift, length;
    uint64_t steps = vmfs_lock_is_held(tree->vol, tree->lock) ? DIFF_STEPS : DIFF_STEPS_UNHELD;
    int err = vmfs_snap_find(tree, NULL, diff->from, &from);
    if (!err && diff->to)
        err = vmfs_snap_find(tree, NULL, diff->to, &to);
    if (err)
        return err;
    uint64_t size = le64toh(diff->to ? to.size : tree->inode->inode->size);
    uint64_t clusters = ROUND_UP(size, 1ull << shift) >> shift;
    diff->now = diff->before;
    diff->now.next = UINT64_MAX;
    while (at < clusters) {
        err = vmfs_snap_diff_some(tree, &from, diff->to ? &to : NULL, at, &steps, &at, &length);
        if (err || at >= clusters)
            return err == -ENOENT ? 0 : err;
        uint64_t end = MIN_OF(at + length, clusters) << shift;
        if (!length || !diff_add(diff, at << shift, MIN_OF(end, size))) {
            diff->now.next = at << shift;
            diff->now.is_full = length != 0;
            return 0;
        }
        at += length;
    }
    return 0;
}

static int
diff_confirmed(const struct vmfs_tree *tree, void *arg)
{
    const struct diff *args = arg;
    return vmfs_snap_confirm(tree, args->to, vmfs_snap_confirm(tree, args->from, diff(tree, arg)));
}

int
vmfs_snapshot_diff(struct vmfs_inode *inode, uint32_t from, uint32_t to, uint64_t offset, struct vmfs_range_bytes *ranges,
                   unsigned max, unsigned *ret_count, uint64_t *ret_next)
{
    struct diff args = { .from = from, .to = to, .now.next = offset, .ranges = ranges, .max = max };
    if (max == 0 || (to && to <= from))
        return -EINVAL;
    do {
        args.before = args.now;
        int err = vmfs_inode_read(inode, diff_confirmed, &args);
        if (err)
            return err;
    } while (args.now.next != UINT64_MAX && !args.now.is_full);
    if (args.now.count)
        ranges[args.now.count - 1] = args.now.last;
    *ret_count = args.now.count;
    *ret_next = args.now.next;
    return 0;
}
