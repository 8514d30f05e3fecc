/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What differs between two snapshots of a file, or a snapshot and the head.
 *
 * Both trees are walked side by side.  A node of the newer one that was born up to the older one's epoch has not
 * changed since; if the older tree has the same node at this place, the keys that both give it have the same extents
 * and are skipped at once, with all that is below.  (A node's range of keys may differ between the trees: its
 * neighbours may be gone in one.)  Elsewhere extents are compared: one that is at the same clusters with the same mask
 * holds the same data, because clusters that the older one has are never written nor freed while it is there.  What
 * reads as zero in both does not differ, nor does a cluster that was only folded since (vmfs/data/fold.h).
 */
#include "vmfs/tree/leaf.h"

#include "base/scope.h"
#include "vmfs/format/partial.h"

#include <endian.h>
#include <errno.h>

#define DIFF_PIECES_MAX 256     /* that a found range is made of; then it ends, and the next call goes on */

struct diff {
    const struct vmfs_tree *tree;
    const struct vmfs_disk_root *old_root, *new_root;
    uint32_t epoch;             /* of the older one */
};

/* From 'at' on up to 'end' it is the same in both trees, or differs. */
struct diff_piece {
    uint64_t end;
    bool differs;
};

/* What is at 'at', up to the end of the path's leaf at most. */
static void
diff_leaf(const struct diff *diff, const struct vmfs_disk_root *root, const struct vmfs_path *path, uint64_t at,
          struct vmfs_extent *ret_extent, uint64_t *ret_end)
{
    struct vmfs_leaf leaf = vmfs_leaf_of(diff->tree, root, path);
    unsigned n = vmfs_leaf_upper(&leaf, at);

    *ret_extent = (struct vmfs_extent){ .logical = at };
    *ret_end = n < leaf.count ? le64toh(leaf.extent[n].logical) : path->limit;
    if (n == 0)
        return;
    const struct vmfs_disk_extent *extent = &leaf.extent[n - 1];
    uint64_t begin = le64toh(extent->logical), end = begin + le32toh(extent->length);
    if (at >= end)
        return;
    *ret_end = end;
    ret_extent->mask = le64toh(extent->mask);
    ret_extent->physical = ret_extent->mask ? le64toh(extent->physical) + (at - begin) : 0;
    ret_extent->base = vmfs_base_of(&diff->tree->vol->super, extent);
}

/* Whether the subtree where 'new' ends, born up to the older one's epoch, is at the same place in the older tree. */
static bool
diff_shared(const struct vmfs_path *old, const struct vmfs_path *new, const struct diff *diff, uint64_t *ret_end)
{
    unsigned level = new->bottom;
    uint64_t block = le64toh(diff->new_root->block);

    if (level == 0 || level > old->depth)
        return false;
    if (level < new->depth)
        block = vmfs_node_branch(new->kind, new->buf[level]->node, new->index[level]).block;
    if (old->buf[level - 1]->block != block)
        return false;
    *ret_end = MIN_OF(new->limit, vmfs_path_limit(old, level));
    return true;
}

/* Compares at 'at', with the older tree's path there. */
static int BOT_CHECK_RESULT
diff_compare(const struct diff *diff, const struct vmfs_path *old, uint64_t at, struct diff_piece *ret_piece)
{
    struct vmfs_extent old_extent, new_extent;
    uint64_t old_end, new_end;
    struct vmfs_path new;

    int ret = vmfs_path_find(diff->tree, &vmfs_node_extents, diff->new_root, at, diff->epoch, &new);
    if (ret < 0)
        return ret;
    ret_piece->differs = false;
    if (new.bottom > 0 && diff_shared(old, &new, diff, &ret_piece->end)) {
        vmfs_path_put(diff->tree, &new);
        return 0;
    }
    if (new.bottom > 0) {
        vmfs_path_put(diff->tree, &new);
        ret = vmfs_path_find(diff->tree, &vmfs_node_extents, diff->new_root, at, 0, &new);
        if (ret < 0)
            return ret;
    }
    diff_leaf(diff, diff->old_root, old, at, &old_extent, &old_end);
    diff_leaf(diff, diff->new_root, &new, at, &new_extent, &new_end);
    vmfs_path_put(diff->tree, &new);
    ret_piece->end = MIN_OF(old_end, new_end);
    bool folded = old_extent.base && new_extent.mask == vmfs_mask_full(diff->tree->vol);
    ret_piece->differs = old_extent.physical != new_extent.physical || (old_extent.mask != new_extent.mask && !folded);
    return 0;
}

static int BOT_CHECK_RESULT
diff_step(const struct diff *diff, uint64_t at, struct diff_piece *ret_piece)
{
    struct vmfs_path old;

    int ret = vmfs_path_find(diff->tree, &vmfs_node_extents, diff->old_root, at, 0, &old);
    if (ret < 0)
        return ret;
    ret = diff_compare(diff, &old, at, ret_piece);
    vmfs_path_put(diff->tree, &old);
    return ret == 0 && ret_piece->end <= at ? BOT_ECORRUPT : ret;
}

int
vmfs_snap_diff(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *older,
               const struct vmfs_disk_snapshot *newer, uint64_t logical, uint64_t *ret_logical, uint64_t *ret_length)
{
    const struct diff diff = {
        .tree = tree,
        .old_root = &older->root,
        .new_root = newer ? &newer->root : &tree->inode->inode->root,
        .epoch = le32toh(older->epoch),
    };
    uint64_t begin = 0, at = logical;
    unsigned pieces = 0;

    while (at < UINT64_MAX && pieces < DIFF_PIECES_MAX) {
        struct diff_piece piece;
        int ret = diff_step(&diff, at, &piece);
        if (ret < 0)
            return ret;
        if (piece.differs && pieces++ == 0)
            begin = at;
        if (!piece.differs && pieces > 0)
            break;
        at = piece.end;
    }
    if (pieces == 0)
        return -ENOENT;
    *ret_logical = begin;
    *ret_length = at - begin;
    return 0;
}
