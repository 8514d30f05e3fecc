/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Folding forward: the units that a cluster lacks are copied from its base. */
#include "vmfs/data/fold_private.h"

#include "base/clock.h"
#include "vmfs/space/metamap.h"

#define LANDED_POLL_MS 100
#define DOUBT_MS 120000 /* an array may retry a copy: SCST for 30 s */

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
    int err = vmfs_copy_units(vol, extent->physical, vmfs_base_cluster(extent->base),
                              vmfs_mask_full(vol) & ~extent->mask);
    fold_written(inode, err);
    return err;
}

static int
mark_full(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *cluster)
{
    return vmfs_pair_set(tx, tree, *(uint64_t *)cluster, vmfs_mask_full(tree->vol));
}

/* A copy of a base that the array has made. */
struct spare {
    uint64_t cluster, base; /* 'base' is 0 unless the copy is complete */
    bool in_doubt;          /* a write may still land there */
};

/* Only a base that is kept cannot change.  A shared cluster would take its space twice. */
static bool
may_move(const struct vmfs_pair *pair)
{
    return pair->base_is_kept && pair->extent.in_place;
}

static int
map_spare(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_extent *extent = arg;
    int err = vmfs_alloc_promised(tx, extent->physical, 1);
    return err ? err : vmfs_extents_replace(tx, tree, extent);
}

/* Nobody is writing the extent's own units: with the offload, that takes the range (data.c). */
static int
move_to_spare(struct vmfs_inode *inode, const struct vmfs_extent *extent, struct spare *spare)
{
    struct vmfs_extent full = { .logical = extent->logical,
                                .length = 1,
                                .physical = spare->cluster,
                                .mask = vmfs_mask_full(inode->vol) };
    int err = vmfs_copy_units(inode->vol, spare->cluster, extent->physical, extent->mask);
    inode->unflushed.written = true;
    spare->in_doubt = err == BOT_EUNKNOWN;
    return err ? err : vmfs_inode_change_once(inode, map_spare, &full);
}

static int
fold_in_range(struct vmfs_inode *inode, uint64_t cluster, bool unshare, struct spare *spare)
{
    struct vmfs_pair pair;
    uint64_t at = cluster;
    int err = fold_look(inode, cluster, &pair);
    if (!err && pair.extent.base && !vmfs_pair_is_settled(&pair) && unshare) {
        err = vmfs_data_allocate(inode, &at, cluster + 1, true);
        if (!err)
            err = fold_look(inode, cluster, &pair);
    }
    if (err || !vmfs_pair_is_settled(&pair))
        return err;
    if (spare && spare->base == pair.extent.base && may_move(&pair))
        return move_to_spare(inode, &pair.extent, spare);
    err = fill_gaps(inode, &pair.extent);
    return err ? err : vmfs_inode_change_once(inode, mark_full, &cluster);
}

static int
fold_with(struct vmfs_inode *inode, uint64_t cluster, bool unshare, struct spare *spare)
{
    unsigned shift = inode->vol->super.cluster_shift, tries = 0;
    struct vmfs_range range = { .leads = false };
    int err;
    if (!inode->vol->folds)
        return 0;
    vmfs_ranges_lock(&inode->ranges, &range, cluster << shift, (cluster + 1) << shift);
    do
        err = fold_in_range(inode, cluster, unshare, spare);
    while (unshare && vmfs_space_again(inode->vol, err, &tries));
    (void)vmfs_ranges_unlock(&inode->ranges, &range);
    return err;
}

int
vmfs_fold(struct vmfs_inode *inode, uint64_t cluster, bool unshare)
{
    return fold_with(inode, cluster, unshare, NULL);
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

static struct spare
ask_array(struct vmfs_inode *inode, uint64_t cluster)
{
    struct vmfs_volume *vol = inode->vol;
    struct vmfs_pair pair;
    struct spare spare = { 0 };
    if (!vmfs_may_offload(vol) || vol->folds->offload == VMFS_OFFLOAD_OFF || !fold_enter(inode))
        return spare;
    bool wanted = !fold_look(inode, cluster, &pair) && may_move(&pair);
    fold_leave(inode);
    spare.cluster = wanted ? vmfs_spare_take(vol, inode->number, cluster) : 0;
    if (!spare.cluster)
        return spare;
    int err = vmfs_copy_in_array(vol, &vol->folds->offload, spare.cluster,
                                 vmfs_base_cluster(pair.extent.base));
    spare.base = err ? 0 : pair.extent.base;
    spare.in_doubt = err == BOT_EUNKNOWN;
    return spare;
}

int
vmfs_fold_from_outside(struct vmfs_inode *inode, uint64_t cluster)
{
    struct vmfs_folds *folds = inode->vol->folds;
    struct spare spare = ask_array(inode, cluster);
    int err = BOT_ELOCKED;
    if (fold_enter(inode)) {
        err = fold_with(inode, cluster, false, &spare);
        fold_leave(inode);
    }
    if (spare.in_doubt) {
        folds->offload = VMFS_OFFLOAD_OFF; /* so there is no second one */
        folds->doubtful = spare.cluster;
        folds->doubt_ends_ms = clock_now_ms() + DOUBT_MS;
    } else {
        vmfs_spare_release(inode->vol, spare.cluster);
    }
    return err;
}
