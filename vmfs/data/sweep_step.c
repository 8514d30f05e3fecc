/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One step of a sweep: finds the next pairs that can be folded, and folds them. */
#include "vmfs/data/fold_private.h"

#include "base/scope.h"

#define STEP_EXTENTS 256 /* writers wait meanwhile */

struct step {
    uint64_t cluster;
    uint32_t epoch;            /* nodes born up to it are skipped */
    uint64_t back[FOLD_BATCH]; /* the clusters to fold back */
    unsigned count;
    uint64_t forward; /* the cluster to fold forward; UINT64_MAX: none */
};

void
fold_sweep_again_from(struct vmfs_inode *inode, uint32_t epoch)
{
    uint32_t swept = inode->swept_epoch;
    while (swept > epoch && !atomic_compare_exchange_weak(&inode->swept_epoch, &swept, epoch))
        ;
}

static int
look_at_next(const struct vmfs_access *access, struct step *step, uint64_t end)
{
    const struct vmfs_tree *tree = &access->tree;
    uint32_t skipped = MAX_OF(step->epoch, le32toh(tree->inode->inode->origin_epoch));
    uint64_t at = step->cluster;
    struct vmfs_extent extent;
    struct vmfs_pair pair;

    int err = vmfs_snap_skip_older(tree, skipped, &step->cluster);
    if (err || step->cluster != at)
        return err;

    err = vmfs_extents_lookup(tree, at, end - at, &extent);
    if (err)
        return err;
    step->cluster += extent.length;
    if (!extent.base)
        return 0;

    err = vmfs_pair_look(tree, &extent, &pair);
    enum fold_way way = err ? FOLD_NOT : fold_way_of(&tree->vol->super, &pair);
    if (way == FOLD_BACK)
        step->back[step->count++] = at;
    if (way == FOLD_FORWARD)
        step->forward = at;
    if (!pair.is_known)
        fold_sweep_again_from(access->inode, step->epoch);
    return err;
}

static int
seek(struct vmfs_inode *inode, struct step *step)
{
    struct vmfs_access access;
    int err = vmfs_access_map(&access, inode, false);
    if (err)
        return err;

    const struct vmfs_disk_inode *disk = access.tree.inode->inode;
    uint64_t end = (le64toh(disk->size) >> inode->vol->super.cluster_shift) + 1;
    if (!S_ISREG(le32toh(disk->mode)) || !disk->nlink)
        end = 0;

    if (step->cluster == 0) {
        uint32_t epoch = le32toh(disk->shared_epoch ? disk->shared_epoch : disk->epoch);
        step->epoch = atomic_exchange(&inode->swept_epoch, epoch);
    }

    for (unsigned i = 0; !err && i < STEP_EXTENTS && step->cluster < end; i++) {
        err = look_at_next(&access, step, end);
        if (step->count == FOLD_BATCH || step->forward != UINT64_MAX)
            break;
    }
    if (step->cluster >= end)
        step->cluster = UINT64_MAX;

    vmfs_access_unmap(&access);
    return err;
}

/* A cluster that cannot be read must not hold up the others. */
static int
fold_found(struct vmfs_inode *inode, const struct step *step)
{
    int err = step->count ? fold_back(inode, step->back, step->count) : 0;
    for (unsigned i = 0; err == BOT_EMEDIUM && i < step->count; i++) {
        int alone = fold_back(inode, &step->back[i], 1);
        if (alone)
            err = alone;
    }

    if ((!err || err == BOT_EMEDIUM) && step->forward != UINT64_MAX) {
        if (!fold_enter(inode))
            return BOT_ELOCKED;
        err = vmfs_fold(inode, step->forward);
        fold_leave(inode);
    }
    return err == BOT_EMEDIUM ? 0 : err;
}

int
vmfs_fold_sweep_step(struct vmfs_inode *inode, uint64_t *cluster, uint32_t *epoch)
{
    struct step step = { .cluster = *cluster, .epoch = *epoch, .forward = UINT64_MAX };

    if (!fold_enter(inode))
        return BOT_ELOCKED;
    int err = seek(inode, &step);
    fold_leave(inode);

    if (!err)
        err = fold_found(inode, &step);

    if (err)
        fold_sweep_again_from(inode, step.epoch);
    else
        *cluster = step.cluster;
    *epoch = step.epoch;
    return err;
}
