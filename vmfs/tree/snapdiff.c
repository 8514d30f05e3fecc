/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What differs between two snapshots of a file, or a snapshot and the head.
 *
 * Both trees are walked side by side.  A node of the newer one that was born up to the older one's epoch has not
 * changed since; if the older tree has the same node at this place, the keys that both give it have the same extents
 * and are skipped at once, with all that is below.  (A node's range of keys may differ between the trees: its
 * neighbours may be gone in one.)  Elsewhere extents are compared: one that is at the same clusters with the same mask
 * holds the same data, because units that the older one reads are never written nor freed while it is there.  What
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
    bool is_reversed;           /* the "newer" one was taken first */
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
    ret_extent->physical = ret_extent->mask ? vmfs_physical_of(&diff->tree->vol->super, extent) + (at - begin) : 0;
    ret_extent->base = vmfs_base_of(&diff->tree->vol->super, extent);
}

/* The node above which 'path' ends. */
static uint64_t
diff_below(const struct vmfs_disk_root *root, const struct vmfs_path *path)
{
    unsigned level = path->bottom;

    return level < path->depth ? vmfs_node_branch(path->kind, path->buf[level]->node, path->index[level]).block : le64toh(root->block);
}

/* Whether 'new' is what a fold has made of the pair 'old'.  Before the pair, its base had other data. */
static bool
diff_is_fold(const struct diff *diff, const struct vmfs_extent *old, const struct vmfs_extent *new)
{
    bool is_own = vmfs_base_birth(old->base) > le32toh(diff->tree->inode->inode->origin_epoch);

    return old->base && new->mask == vmfs_mask_full(diff->tree->vol) && !diff->is_reversed &&
           (new->physical == old->physical || (is_own && new->physical == vmfs_base_cluster(old->base)));
}

/* Compares at 'at', without reading the newer tree's nodes born up to 'skipped', or the older tree below their level.
 * Returns 1 if the trees have different nodes there. */
static int BOT_CHECK_RESULT
diff_compare(const struct diff *diff, uint64_t at, uint32_t skipped, struct diff_piece *ret_piece)
{
    struct vmfs_extent old_extent, new_extent;
    uint64_t old_end, new_end;
    struct vmfs_path old, new;

    int ret = vmfs_path_find(diff->tree, &vmfs_node_extents, diff->new_root, at, skipped, &new);
    if (ret < 0)
        return ret;
    ret = vmfs_path_find_above(diff->tree, &vmfs_node_extents, diff->old_root, at, 0, new.bottom, &old);
    if (ret < 0) {
        vmfs_path_put(diff->tree, &new);
        return ret;
    }
    if (new.bottom > 0) {
        *ret_piece = (struct diff_piece){ .end = MIN_OF(old.limit, new.limit) };
        ret = old.bottom != new.bottom || diff_below(diff->old_root, &old) != diff_below(diff->new_root, &new);
    } else {
        diff_leaf(diff, diff->old_root, &old, at, &old_extent, &old_end);
        diff_leaf(diff, diff->new_root, &new, at, &new_extent, &new_end);
        ret_piece->end = MIN_OF(old_end, new_end);
        ret_piece->differs = (old_extent.physical != new_extent.physical || old_extent.mask != new_extent.mask) &&
                             !diff_is_fold(diff, &old_extent, &new_extent);
    }
    vmfs_path_put(diff->tree, &old);
    vmfs_path_put(diff->tree, &new);
    return ret;
}

static int BOT_CHECK_RESULT
diff_step(const struct diff *diff, uint64_t at, struct diff_piece *ret_piece)
{
    int ret = diff_compare(diff, at, diff->epoch, ret_piece);

    if (ret > 0)
        ret = diff_compare(diff, at, 0, ret_piece);
    return ret == 0 && ret_piece->end <= at ? BOT_ECORRUPT : ret;
}

int
vmfs_snap_skip_older(const struct vmfs_tree *tree, uint32_t epoch, uint64_t *logical)
{
    struct vmfs_path path;

    int ret = vmfs_path_find(tree, &vmfs_node_extents, &tree->inode->inode->root, *logical, epoch, &path);
    if (ret < 0)
        return ret;
    if (path.bottom > 0)
        *logical = path.limit;
    vmfs_path_put(tree, &path);
    return 0;
}

int
vmfs_snap_diff(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *older,
               const struct vmfs_disk_snapshot *newer, uint64_t logical, uint64_t *ret_logical, uint64_t *ret_length)
{
    return vmfs_snap_diff_some(tree, older, newer, logical, &(uint64_t){ UINT64_MAX }, ret_logical, ret_length);
}

int
vmfs_snap_diff_some(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *older, const struct vmfs_disk_snapshot *newer,
                    uint64_t logical, uint64_t *steps, uint64_t *ret_logical, uint64_t *ret_length)
{
    const struct diff diff = {
        .tree = tree,
        .old_root = &older->root,
        .new_root = newer ? &newer->root : &tree->inode->inode->root,
        .epoch = le32toh(older->epoch),
        .is_reversed = newer && le32toh(newer->epoch) < le32toh(older->epoch),
    };
    uint64_t begin = 0, at = logical;
    unsigned pieces = 0;

    for (; at < UINT64_MAX && pieces < DIFF_PIECES_MAX && *steps; --*steps) {
        struct diff_piece piece = { 0 };
        int ret = diff_step(&diff, at, &piece);
        if (ret < 0)
            return ret;
        if (piece.differs && pieces++ == 0)
            begin = at;
        if (!piece.differs && pieces > 0)
            break;
        at = piece.end;
    }
    if (pieces == 0 && at == UINT64_MAX)
        return -ENOENT;
    *ret_logical = pieces ? begin : at;
    *ret_length = at - *ret_logical;
    return 0;
}
