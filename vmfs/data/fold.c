/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Folding forward: the units that a cluster lacks are copied from its base. */
#include "vmfs/data/fold_private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/space/metamap.h"

#include <errno.h>

#define LANDED_POLL_MS 100
#define UNIT VMFS_UNIT_BYTES

int
fold_look(struct vmfs_inode *inode, uint64_t cluster, struct vmfs_pair *ret_pair)
{
    struct vmfs_access access;
    struct vmfs_extent extent;

    *ret_pair = (struct vmfs_pair){ 0 };
    int err = vmfs_access_map(&access, inode, false);
    if (err)
        return err;

    err = vmfs_extents_lookup(&access.tree, cluster, 1, &extent);
    if (!err && extent.base)
        err = vmfs_pair_look(&access.tree, &extent, ret_pair);

    if (!err && ret_pair->is_own)
        err = vmfs_metamap_check(&access.tree, extent.physical, 1);
    if (!err && ret_pair->base_is_own)
        err = vmfs_metamap_check(&access.tree, vmfs_base_cluster(extent.base), 1);

    vmfs_access_unmap(&access);
    return err;
}

void
fold_written(struct vmfs_inode *inode, int err)
{
    inode->unflushed.written = true;
    /* A write in doubt could land over the guest's next one, which waits for the range. */
    while (err == BOT_EUNKNOWN && !vmfs_check(inode->vol) && !lockspace_has_landed(inode->vol->ls))
        clock_sleep_ms(LANDED_POLL_MS);
}

/* Others may be writing the extent's own units in place.  A snapshot that shares the cluster has
 * the same mask, and so reads none of the gaps. */
static int
fill_gaps(struct vmfs_inode *inode, const struct vmfs_extent *extent)
{
    struct vmfs_volume *vol = inode->vol;
    uint64_t units = vmfs_mask_full(vol) & ~extent->mask;
    size_t bytes = vmfs_cluster_bytes(vol);
    size_t first = (size_t)__builtin_ctzll(units) * UNIT;
    size_t last = (size_t)(64 - __builtin_clzll(units)) * UNIT;
    uint64_t from = vmfs_base_cluster(extent->base) * bytes;
    uint64_t to = extent->physical * bytes;

    /* One read covers all gaps, but each gap gets its own write. */
    CLEANUP_FREE uint8_t *data = aligned_alloc(UNIT, bytes);
    int err = data ? lun_read(vol->queue, from + first, data + first, last - first) : -ENOMEM;
    size_t begin = first;
    while (!err && begin < last) {
        size_t end = begin;
        while (end < last && ((units >> (end / UNIT)) & 1))
            end += UNIT;
        if (end > begin)
            err = lun_write(vol->queue, to + begin, data + begin, end - begin, false);
        begin = end + UNIT;
    }

    fold_written(inode, err);
    return err;
}

static int
mark_full(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *cluster)
{
    return vmfs_pair_set(tx, tree, *(uint64_t *)cluster, vmfs_mask_full(tree->vol));
}

int
vmfs_fold(struct vmfs_inode *inode, uint64_t cluster)
{
    unsigned shift = inode->vol->super.cluster_shift;
    struct vmfs_range range = { .leads = false };
    struct vmfs_pair pair;

    vmfs_ranges_lock(&inode->ranges, &range, cluster << shift, (cluster + 1) << shift);
    int err = fold_look(inode, cluster, &pair);
    if (!err && vmfs_pair_is_settled(&pair)) {
        err = fill_gaps(inode, &pair.extent);
        if (!err)
            err = vmfs_inode_change_once(inode, mark_full, &cluster);
    }

    (void)vmfs_ranges_unlock(&inode->ranges, &range);
    return err;
}

bool
fold_enter(struct vmfs_inode *inode)
{
    if (vmfs_lock_begin_held(inode->vol, inode->lock, VMFS_LOCK_WRITE))
        return false;
    vmfs_gate_enter(&inode->gate);
    return true;
}

void
fold_leave(struct vmfs_inode *inode)
{
    vmfs_gate_leave(&inode->gate);
    vmfs_lock_close(inode->vol, inode->lock, VMFS_LOCK_WRITE);
}
