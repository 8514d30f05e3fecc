/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Folding back: the own units of a batch of pairs are copied into their bases, to places that
 * nothing reads.  A crash or an error before the map changes leaves the pairs as they were.
 */
#include "vmfs/data/fold_private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/iobatch.h"
#include "vmfs/meta/tx.h"

#include <errno.h>

#define UNIT ((uint64_t)VMFS_UNIT_BYTES)
#define RUNS_MAX 8U /* of set bits in VMFS_PARTIAL_UNITS */

struct batch {
    unsigned count;  /* of 'clusters' */
    unsigned mapped; /* so many of them have been changed in the map */
    uint64_t clusters[FOLD_BATCH];
    unsigned runs;  /* of adjacent own units; each has an item and a target */
    uint64_t bytes; /* of all runs */
    struct vmfs_io_item items[FOLD_BATCH * RUNS_MAX];
    uint64_t targets[FOLD_BATCH * RUNS_MAX]; /* offsets in the bases */
};

static void
add_pair(struct batch *batch, const struct vmfs_extent *extent, unsigned shift)
{
    batch->clusters[batch->count++] = extent->logical;

    for (uint64_t left = extent->mask; left; batch->runs++) {
        unsigned first = (unsigned)__builtin_ctzll(left);
        unsigned units = (unsigned)__builtin_ctzll(~(left >> first));

        batch->items[batch->runs].offset = (extent->physical << shift) + first * UNIT;
        batch->items[batch->runs].size = (uint32_t)(units * UNIT);
        batch->targets[batch->runs] = (vmfs_base_cluster(extent->base) << shift) + first * UNIT;
        batch->bytes += units * UNIT;
        left &= UINT64_MAX << (first + units);
    }
}

static int
copy_units(struct vmfs_inode *inode, struct batch *batch)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(UNIT, batch->bytes);
    if (!data)
        return -ENOMEM;

    size_t at = 0;
    for (unsigned i = 0; i < batch->runs; i++) {
        batch->items[i].data = data + at;
        at += batch->items[i].size;
    }

    int err = vmfs_iobatch_run(inode->vol->queue, LUN_READ, batch->items, batch->runs);
    if (err)
        return err;

    for (unsigned i = 0; i < batch->runs; i++)
        batch->items[i].offset = batch->targets[i];
    err = vmfs_iobatch_run(inode->vol->queue, LUN_WRITE, batch->items, batch->runs);
    fold_written(inode, err);
    return err;
}

static int
map_bases(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct batch *batch = arg;
    int err;
    do
        err = vmfs_pair_set(tx, tree, batch->clusters[batch->mapped++], 0);
    while (!err && batch->mapped < batch->count && vmfs_tx_room(tx) >= VMFS_TREE_BLOCKS_MAX);
    return err;
}

static int
fold_in_ranges(struct vmfs_inode *inode, const uint64_t *clusters, unsigned count)
{
    const struct vmfs_super *super = &inode->vol->super;
    CLEANUP_FREE struct batch *batch = calloc(1, sizeof *batch);
    if (!batch)
        return -ENOMEM;

    int err = 0;
    for (unsigned i = 0; !err && i < count; i++) {
        struct vmfs_pair pair;
        err = fold_look(inode, clusters[i], &pair);
        if (!err && fold_way_of(super, &pair) == FOLD_BACK)
            add_pair(batch, &pair.extent, super->cluster_shift);
        else if (pair.extent.base && !pair.is_known)
            fold_sweep_again_from(inode, pair.extent.birth - 1);
    }

    if (!err && batch->runs)
        err = copy_units(inode, batch);
    while (!err && batch->mapped < batch->count)
        err = vmfs_inode_change_once(inode, map_bases, batch);
    return err;
}

int
fold_back(struct vmfs_inode *inode, const uint64_t *clusters, unsigned count)
{
    struct vmfs_range ranges[FOLD_BATCH] = { 0 };
    unsigned shift = inode->vol->super.cluster_shift;

    /* From now on writes to pairs hold their range.  Wait for those that do not. */
    inode->is_folding = true;
    while (inode->pair_writes)
        clock_sleep_ms(1);
    if (!fold_enter(inode))
        return BOT_ELOCKED;

    for (unsigned i = 0; i < count; i++)
        vmfs_ranges_lock(&inode->ranges, &ranges[i], clusters[i] << shift,
                         (clusters[i] + 1) << shift);
    int err = fold_in_ranges(inode, clusters, count);

    for (unsigned i = 0; i < count; i++)
        (void)vmfs_ranges_unlock(&inode->ranges, &ranges[i]);
    fold_leave(inode);
    return err;
}
