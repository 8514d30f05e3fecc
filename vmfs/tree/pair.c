/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/tree/pair.h"

#include "vmfs/format/partial.h"
#include "vmfs/tree/dead.h"
#include "vmfs/tree/extents.h"
#include "vmfs/tree/leaf.h"
#include "vmfs/tree/snaptable.h"

#include <errno.h>

/* Sets '*mask' to the pair's mask in 'snapshot', and clears 'is_known' if it is not there. */
static int
mask_in(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *snapshot,
        struct vmfs_pair *pair, uint64_t *mask)
{
    struct vmfs_extent then = { 0 };
    bool is_gone = snapshot->flags & htole32(VMFS_SNAPSHOT_DELETED) && !snapshot->clones;

    int err = is_gone ? 0 : vmfs_snap_lookup(tree, snapshot, pair->extent.logical, 1, &then);
    pair->is_known &= then.physical == pair->extent.physical && then.base == pair->extent.base;
    *mask = then.mask;
    return err;
}

int
vmfs_pair_look(const struct vmfs_tree *tree, const struct vmfs_extent *extent,
               struct vmfs_pair *ret_pair)
{
    const struct vmfs_disk_inode *inode = tree->inode->inode;
    uint32_t origin = le32toh(inode->origin_epoch);
    uint32_t born = vmfs_base_birth(extent->base);
    struct vmfs_disk_snapshot oldest = { 0 }, newest = { 0 };
    struct vmfs_snap_place place;

    *ret_pair = (struct vmfs_pair){ .extent = *extent,
                                    .oldest = extent->mask,
                                    .newest = extent->mask,
                                    .is_known = true,
                                    .is_own = extent->birth > origin,
                                    .base_is_own = born > origin,
                                    .base_is_kept = born <= origin };
    if (extent->in_place || !ret_pair->is_own) {
        ret_pair->base_is_kept = !vmfs_extent_in_place(tree, born);
        return 0;
    }

    int err = vmfs_snaptable_begin(tree, &place);
    for (; !err && place.buf; err = vmfs_snaptable_advance(tree, &place)) {
        newest = *vmfs_snap_entry(&place);
        if (le32toh(newest.epoch) < extent->birth)
            ret_pair->base_is_kept |= le32toh(newest.epoch) >= born;
        else if (!oldest.epoch)
            oldest = newest;
    }
    if (err || !vmfs_has_fast_cow(&tree->vol->super))
        return err;

    if (oldest.epoch)
        err = mask_in(tree, &oldest, ret_pair, &ret_pair->oldest);
    else
        err = BOT_ECORRUPT;
    ret_pair->newest = ret_pair->oldest;
    if (err || oldest.epoch == newest.epoch)
        return err;
    return mask_in(tree, &newest, ret_pair, &ret_pair->newest);
}

uint64_t
vmfs_pair_place(const struct vmfs_pair *pair, uint64_t units, uint64_t full)
{
    uint64_t mask = 0;

    if (!(units & (pair->oldest | pair->newest)))
        mask = pair->extent.mask | units; /* no snapshot reads them in the own cluster */
    else if (!pair->base_is_kept && !(units & ~(pair->oldest & pair->newest)))
        mask = pair->extent.mask & ~units; /* none reads them in the base */

    return pair->is_own && pair->is_known && mask != full ? mask : 0;
}

int
vmfs_pair_set(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t logical, uint64_t mask)
{
    const struct vmfs_super *super = &tree->vol->super;
    uint64_t full = vmfs_mask_full(tree->vol);

    struct vmfs_path path;
    int err = vmfs_head_find(tree, logical, &path);
    if (err)
        return err;

    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, &path);
    unsigned n = vmfs_leaf_upper(&leaf, logical);
    struct vmfs_disk_extent extent = n ? leaf.extent[n - 1] : (struct vmfs_disk_extent){ 0 };
    uint64_t base = vmfs_base_of(super, &extent);
    uint64_t own = vmfs_physical_of(super, &extent);
    uint32_t birth = le32toh(extent.birth);

    if (mask) {
        vmfs_extent_store(&extent, own, mask, mask == full ? 0 : base);
    } else {
        extent = vmfs_base_extent(super, &extent);
        extent.mask = htole64(full);
    }

    bool is_pair = base && vmfs_extent_begin(&extent) == logical &&
                   birth > le32toh(tree->inode->inode->origin_epoch);
    err = is_pair ? vmfs_extents_set(tx, tree, &path, n - 1, &extent) : -EINVAL;
    vmfs_path_put(tree, &path);
    if (err)
        return err;

    /* Release the cluster that the head no longer reads. */
    if (!mask)
        return vmfs_dead_release(tx, tree, VMFS_RUN_CLUSTERS, own, 1, birth);
    if (mask == full)
        return vmfs_extents_release_base(tx, tree, base);
    return 0;
}
