/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The map of a file: logical clusters to physical ones.
 *
 *      leaf   ... | 100..103 -> 5000, all written | 104 -> 5004, mask 0x0003 | 105..131 -> 5005, nothing written | ...
 *
 * Up to VMFS_LIMIT_INLINE_EXTENTS are in the inode itself; then in nodes (node.h); an empty map is inline again.  A
 * change of one piece is one edit of a leaf (leaf.h); longer ranges are several.  What is taken out (cut.c) goes by its
 * birth where dead.c says.
 *
 * What can fail: reading nodes, allocating them, room in lists.  The transaction is aborted then.  Damaged maps give
 * BOT_ECORRUPT, never an endless loop: each step moves on by at least one cluster.
 */
#include "vmfs/tree/extents.h"

#include "base/scope.h"
#include "vmfs/format/partial.h"
#include "vmfs/tree/dead.h"
#include "vmfs/tree/leaf.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>

uint64_t
vmfs_mask_full(const struct vmfs_volume *vol)
{
    unsigned units = vmfs_cluster_bytes(vol) / VMFS_UNIT_BYTES;

    return units == 64 ? UINT64_MAX : (1ull << units) - 1;
}

/* --- looking up --------------------------------------------------------------------------------------------------- */

static void
extent_fill(const struct vmfs_tree *tree, const struct vmfs_disk_extent *disk, uint64_t logical, uint64_t length,
            struct vmfs_extent *ret_extent)
{
    uint32_t birth = le32toh(disk->birth);
    uint64_t base = vmfs_base_of(&tree->vol->super, disk);

    *ret_extent = (struct vmfs_extent){
        .logical = logical,
        .length = MIN_OF(length, vmfs_extent_end(disk) - logical),
        .physical = vmfs_physical_of(&tree->vol->super, disk) + (logical - vmfs_extent_begin(disk)),
        .birth = birth,
        .mask = vmfs_units_of(&tree->vol->super, disk),
        .base = base,
        .in_place = vmfs_extent_in_place(tree, birth),
    };
}

int
vmfs_extents_lookup_root(const struct vmfs_tree *tree, const struct vmfs_disk_root *root, uint64_t logical,
                         uint64_t length, struct vmfs_extent *ret_extent)
{
    uint64_t at = logical, hole = 0;
    struct vmfs_path path;

    assert(length > 0);
    length = MIN_OF(length, UINT64_MAX - logical);
    while (hole < length) {
        int ret = vmfs_path_find(tree, &vmfs_node_extents, root, at, 0, &path);
        if (ret < 0)
            return ret;
        struct vmfs_leaf leaf = vmfs_leaf_of(tree, root, &path);
        unsigned n = vmfs_leaf_upper(&leaf, at);
        if (n > 0 && at < vmfs_extent_end(&leaf.extent[n - 1])) {
            if (at == logical)
                extent_fill(tree, &leaf.extent[n - 1], logical, length, ret_extent);
            vmfs_path_put(tree, &path);
            if (at == logical)
                return 0;
            break;
        }
        uint64_t limit = path.limit;
        bool last = n < leaf.count || limit == UINT64_MAX;
        if (n < leaf.count)
            hole = vmfs_extent_begin(&leaf.extent[n]) - logical;
        else
            hole = limit == UINT64_MAX ? length : limit - logical;
        vmfs_path_put(tree, &path);
        if (last)
            break;
        at = limit;
    }
    *ret_extent = (struct vmfs_extent){ .logical = logical, .length = MIN_OF(hole, length) };
    return 0;
}

int
vmfs_extents_lookup(const struct vmfs_tree *tree, uint64_t logical, uint64_t length, struct vmfs_extent *ret_extent)
{
    return vmfs_extents_lookup_root(tree, &tree->inode->inode->root, logical, length, ret_extent);
}

int
vmfs_extents_outgrow(struct vmfs_tx *tx, const struct vmfs_tree *tree)
{
    unsigned count = le16toh(tree->inode->inode->root.count);
    struct vmfs_path path;

    if (tree->inode->inode->root.level || count == 0)
        return 0;
    int ret = vmfs_head_find(tree, 0, &path);
    if (ret == 0)
        ret = vmfs_path_outgrow(tx, tree, &path, count, count * (unsigned)sizeof(struct vmfs_disk_extent));
    if (ret == 0)
        vmfs_path_put(tree, &path);
    return ret;
}

/* --- changing ----------------------------------------------------------------------------------------------------- */

int
vmfs_extents_set(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned i,
               const struct vmfs_disk_extent *new)
{
    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, path);
    const struct vmfs_disk_extent *old = &leaf.extent[i];
    struct vmfs_leaf_edit edit = { .first = i, .last = i + 1 };

    if (vmfs_extent_begin(old) < vmfs_extent_begin(new)) {
        struct vmfs_disk_extent part = vmfs_extent_part(old, vmfs_extent_begin(old), vmfs_extent_begin(new));
        vmfs_leaf_edit_put(tree->vol, &edit, &part);
    }
    vmfs_leaf_edit_put(tree->vol, &edit, new);
    if (vmfs_extent_end(new) < vmfs_extent_end(old)) {
        struct vmfs_disk_extent part = vmfs_extent_part(old, vmfs_extent_end(new), vmfs_extent_end(old));
        vmfs_leaf_edit_put(tree->vol, &edit, &part);
    }
    return vmfs_leaf_change(tx, tree, path, &edit);
}

int
vmfs_extents_check(const struct vmfs_tree *tree, const struct vmfs_extent *extent)
{
    uint64_t limit = (uint64_t)INT64_MAX >> tree->vol->super.cluster_shift;

    if (extent->length == 0 || extent->logical >= limit || extent->length > limit - extent->logical)
        return -EFBIG;
    assert(extent->physical > 0);
    assert(extent->length == 1 || extent->mask == 0 || extent->mask == vmfs_mask_full(tree->vol));
    return 0;
}

/* Maps the beginning of 'extent', as much of it as has its keys in one leaf: '*ret_done'. */
static int BOT_CHECK_RESULT
extents_insert_piece(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_extent *extent,
                     uint64_t *ret_done)
{
    struct vmfs_path path;

    int ret = vmfs_head_find(tree, extent->logical, &path);
    if (ret < 0)
        return ret;
    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, &path);
    unsigned n = vmfs_leaf_upper(&leaf, extent->logical);
    uint64_t length = MIN_OF(extent->length, path.limit - extent->logical);
    length = MIN_OF(length, (uint64_t)UINT32_MAX);
    if ((n > 0 && vmfs_extent_end(&leaf.extent[n - 1]) > extent->logical)
        || (n < leaf.count && vmfs_extent_begin(&leaf.extent[n]) < extent->logical + length)) {
        ret = -EEXIST;
    } else {
        struct vmfs_leaf_edit edit = { .first = n, .last = n, .count = 1 };
        edit.extent[0] = (struct vmfs_disk_extent){
            .logical = htole64(extent->logical),
            .length = htole32((uint32_t)length),
            .birth = htole32(extent->birth),
        };
        vmfs_extent_store(&edit.extent[0], extent->physical, extent->mask, extent->base);
        ret = vmfs_leaf_change(tx, tree, &path, &edit);
        *ret_done = length;
    }
    vmfs_path_put(tree, &path);
    return ret;
}

static int BOT_CHECK_RESULT
extents_insert(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_extent left)
{
    int ret = vmfs_extents_check(tree, &left);
    while (ret == 0 && left.length > 0) {
        uint64_t done = 0;
        ret = extents_insert_piece(tx, tree, &left, &done);
        left.logical += done;
        left.physical += done;
        left.length -= done;
    }
    return ret;
}

int
vmfs_extents_insert(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_extent *extent)
{
    struct vmfs_extent own = *extent;

    own.birth = le32toh(tree->inode->inode->epoch);
    own.base = 0;
    int ret = extents_insert(tx, tree, own);
    if (ret < 0)
        return ret;
    uint64_t clusters = le64toh(tree->inode->inode->clusters) + extent->length;
    vmfs_tx_set(tx, tree->inode, inode->clusters, htole64(clusters));
    return 0;
}

int
vmfs_extents_release_base(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t base)
{
    return base ? vmfs_dead_release(tx, tree, VMFS_RUN_CLUSTERS, vmfs_base_cluster(base), 1, vmfs_base_birth(base)) : 0;
}

/* Sets the mask of the mapped clusters from 'logical' on to (mask & keep) | set, for as many of at most 'length' as
 * lie in one extent and change alike: '*ret_done'. */
static int BOT_CHECK_RESULT
extents_mask_piece(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t logical, uint64_t length, uint64_t keep,
                   uint64_t set, bool in_place, uint64_t *ret_done)
{
    uint64_t full = vmfs_mask_full(tree->vol);
    struct vmfs_path path;

    int ret = vmfs_head_find(tree, logical, &path);
    if (ret < 0)
        return ret;
    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, &path);
    unsigned n = vmfs_leaf_upper(&leaf, logical);
    const struct vmfs_disk_extent *old = n ? &leaf.extent[n - 1] : NULL;
    uint64_t base = old ? vmfs_base_of(&tree->vol->super, old) : 0;
    if (!old || logical >= vmfs_extent_end(old) || (in_place ? !vmfs_extent_in_place(tree, le32toh(old->birth)) : base != 0)) {
        vmfs_path_put(tree, &path);
        return -EINVAL;
    }
    uint64_t units = vmfs_units_of(&tree->vol->super, old), mask = (units & keep) | set;
    uint64_t end = MIN_OF(logical + length, vmfs_extent_end(old));
    bool folded = base && mask == full;
    if (mask != units) {
        if (mask != 0 && mask != full)
            end = logical + 1;
        struct vmfs_disk_extent new = vmfs_extent_part(old, logical, end);
        vmfs_extent_store(&new, vmfs_physical_of(&tree->vol->super, &new), mask, folded ? 0 : base);
        ret = vmfs_extents_set(tx, tree, &path, n - 1, &new);
    }
    vmfs_path_put(tree, &path);
    *ret_done = end - logical;
    return ret == 0 && folded ? vmfs_extents_release_base(tx, tree, base) : ret;
}

int
vmfs_extents_written(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t logical, uint64_t length, uint64_t mask)
{
    assert((mask & ~vmfs_mask_full(tree->vol)) == 0);
    while (length > 0) {
        uint64_t done = 0;
        int ret = extents_mask_piece(tx, tree, logical, length, UINT64_MAX, mask, true, &done);
        if (ret < 0)
            return ret;
        logical += done;
        length -= done;
    }
    return 0;
}

int
vmfs_extents_clear(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t logical, uint64_t mask)
{
    uint64_t done;

    return extents_mask_piece(tx, tree, logical, 1, ~mask, 0, false, &done);
}

int
vmfs_extents_share(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_extent *extent)
{
    struct vmfs_extent old;
    uint64_t done;

    assert(extent->birth > 0 && extent->birth <= le32toh(tree->inode->inode->origin_epoch));
    int ret = vmfs_extents_lookup(tree, extent->logical, 1, &old);
    if (ret < 0 || !old.physical)
        return ret < 0 ? ret : extents_insert(tx, tree, *extent);
    if (old.physical != extent->physical || extent->length != 1 || old.base || extent->base)
        return -EEXIST;
    return extents_mask_piece(tx, tree, extent->logical, 1, UINT64_MAX, extent->mask, false, &done);
}
