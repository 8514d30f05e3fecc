/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Taking clusters out of a map: punching holes, cutting the end off, copy-on-write.
 *
 * It goes from the end of a range to its beginning, leaf by leaf.  A leaf that is wholly in the range is not copied but
 * let go; in a clone, so is a subtree that is the origin's, without being read.
 */
#include "vmfs/tree/extents.h"

#include "base/scope.h"
#include "vmfs/format/partial.h"
#include "vmfs/tree/dead.h"
#include "vmfs/tree/leaf.h"

#include <endian.h>

/* Lets go of the clusters of 'part' and of its base, but for the one that 'kept' names as a base. */
static int BOT_CHECK_RESULT
extents_release(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_disk_extent *part, uint64_t kept)
{
    uint64_t base = vmfs_base_of(&tree->vol->super, part), physical = vmfs_physical_of(&tree->vol->super, part);
    int ret = 0;

    if (vmfs_base_cluster(kept) != physical)
        ret = vmfs_dead_release(tx, tree, VMFS_RUN_CLUSTERS, physical, le32toh(part->length), le32toh(part->birth));
    return ret < 0 || base == kept ? ret : vmfs_extents_release_base(tx, tree, base);
}

/* In the path's leaf, lets go of what is in [from, to), at most 'max' extents, from the end on: '*ret_left' is where
 * it got. */
static int BOT_CHECK_RESULT
leaf_punch(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, uint64_t from, uint64_t to,
           unsigned *max, uint64_t *ret_left)
{
    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, path);
    unsigned last = vmfs_leaf_upper(&leaf, to - 1), first = last;
    struct vmfs_leaf_edit edit = { .last = last };
    int ret = 0;

    while (ret == 0 && first > 0 && *max > 0 && vmfs_extent_end(&leaf.extent[first - 1]) > from) {
        const struct vmfs_disk_extent *old = &leaf.extent[--first];
        struct vmfs_disk_extent part =
            vmfs_extent_part(old, MAX_OF(from, vmfs_extent_begin(old)), MIN_OF(to, vmfs_extent_end(old)));
        ret = extents_release(tx, tree, &part, 0);
        *max -= *max > 1 && vmfs_base_of(&tree->vol->super, &part) ? 2 : 1;
    }
    if (ret < 0)
        return ret;
    bool more = first > 0 && vmfs_extent_end(&leaf.extent[first - 1]) > from;
    *ret_left = more ? vmfs_extent_begin(&leaf.extent[first]) : MAX_OF(from, path->first);
    if (first == last)
        return 0;
    edit.first = first;
    if (vmfs_extent_begin(&leaf.extent[first]) < from)
        edit.extent[edit.count++] = vmfs_extent_part(&leaf.extent[first], vmfs_extent_begin(&leaf.extent[first]), from);
    if (vmfs_extent_end(&leaf.extent[last - 1]) > to)
        edit.extent[edit.count++] =
            vmfs_extent_part(&leaf.extent[last - 1], to, vmfs_extent_end(&leaf.extent[last - 1]));
    return vmfs_leaf_change(tx, tree, path, &edit);
}

/* Lets go of what is in [from, left) in the last leaf of that range, or of a last subtree that is the origin's as a
 * whole. Nothing is in [left, to) any more. */
static int BOT_CHECK_RESULT
extents_punch_step(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t from, uint64_t left, uint64_t to,
                   unsigned *max, uint64_t *ret_left)
{
    const struct vmfs_disk_inode *inode = tree->inode->inode;
    struct vmfs_path path;

    int ret = vmfs_path_find(tree, &vmfs_node_extents, &inode->root, left - 1, le32toh(inode->origin_epoch), &path);
    if (ret < 0)
        return ret;
    if (path.bottom > 0 && path.first >= from && path.limit <= to) {
        uint64_t first = path.first;
        ret = vmfs_path_drop(tx, tree, &path, path.bottom);
        vmfs_path_put(tree, &path);
        --*max;
        *ret_left = first;
        return ret;
    }
    if (path.bottom > 0) {
        vmfs_path_put(tree, &path);
        ret = vmfs_head_find(tree, left - 1, &path);
        if (ret < 0)
            return ret;
    }
    ret = leaf_punch(tx, tree, &path, from, left, max, ret_left);
    vmfs_path_put(tree, &path);
    return ret;
}

int
vmfs_extents_punch(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t from, uint64_t to, uint64_t *ret_left)
{
    unsigned max = VMFS_LIMIT_PUNCH;
    uint64_t left = to;

    for (unsigned leaves = 0; leaves < 4 && max > 0 && left > from; leaves++) {
        uint64_t before = left;
        int ret = extents_punch_step(tx, tree, from, before, to, &max, &left);
        if (ret < 0)
            return ret;
        if (left >= before)
            return BOT_ECORRUPT;
    }
    /* an end that stays lets the origin's subtrees go as a whole, see above */
    bool stays = tree->inode->inode->origin_epoch && to == UINT64_MAX && left > from;
    *ret_left = stays ? to : MAX_OF(left, from);
    return 0;
}

/* Replaces in the simplest and most frequent case: all in one extent.  '*ret_done' says whether that was so. */
static int BOT_CHECK_RESULT
extents_replace_within(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_extent *extent,
                       bool *ret_done)
{
    uint64_t end = extent->logical + extent->length;
    struct vmfs_path path;

    int ret = vmfs_head_find(tree, extent->logical, &path);
    if (ret < 0)
        return ret;
    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, &path);
    unsigned n = vmfs_leaf_upper(&leaf, extent->logical);
    *ret_done = n > 0 && end <= vmfs_extent_end(&leaf.extent[n - 1]);
    if (*ret_done) {
        struct vmfs_disk_extent old = vmfs_extent_part(&leaf.extent[n - 1], extent->logical, end), new = old;
        new.birth = tree->inode->inode->epoch;
        vmfs_extent_store(&new, extent->physical, extent->mask, extent->base);
        ret = vmfs_extents_set(tx, tree, &path, n - 1, &new);
        if (ret == 0)
            ret = extents_release(tx, tree, &old, extent->base);
    }
    vmfs_path_put(tree, &path);
    if (ret < 0 || !*ret_done)
        return ret;
    uint64_t clusters = le64toh(tree->inode->inode->clusters) + extent->length;
    vmfs_tx_set(tx, tree->inode, inode->clusters, htole64(clusters));
    return 0;
}

int
vmfs_extents_replace(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_extent *extent)
{
    uint64_t left = extent->logical + extent->length;
    bool done = false;

    int ret = vmfs_extents_check(tree, extent);
    if (ret == 0)
        ret = extents_replace_within(tx, tree, extent, &done);
    if (ret < 0 || done)
        return ret;
    while (left > extent->logical) {
        ret = vmfs_extents_punch(tx, tree, extent->logical, left, &left);
        if (ret < 0)
            return ret;
    }
    return vmfs_extents_insert(tx, tree, extent);
}
