/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/fold.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/data/data.h"
#include "vmfs/format/partial.h"
#include "vmfs/space/metamap.h"

#include <errno.h>
#include <signal.h>

#define UNIT VMFS_UNIT_BYTES
#define QUEUE_MAX 65536  /* 4 GiB of clusters */
#define QUEUE_SPARE 4096 /* for writes that are under way */
#define DELAY_MS 2000    /* the guest may write more of the cluster, and has the LUN first */
#define LANDED_POLL_MS 100

struct vmfs_folds {
    struct vmfs_volume *vol;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool quit;
    unsigned first;
    _Atomic unsigned count;
    struct fold {
        uint64_t inode, cluster, due_ms;
        uint32_t generation;
    } queue[QUEUE_MAX];
};

/* --- one cluster ------------------------------------------------------------------------------ */

/* '*ret_own': the cluster is not one of a clone's origin, so this file may write to it. */
static int
look(struct vmfs_inode *inode, uint64_t cluster, struct vmfs_extent *ret_extent, bool *ret_own)
{
    struct vmfs_access access;
    int err = vmfs_access_map(&access, inode, false);
    if (err)
        return err;
    err = vmfs_extents_lookup(&access.tree, cluster, 1, ret_extent);
    *ret_own = !err && ret_extent->birth > le32toh(access.tree.inode->inode->origin_epoch);
    if (*ret_own && ret_extent->base)
        err = vmfs_metamap_check(&access.tree, ret_extent->physical, 1);
    vmfs_access_unmap(&access);
    return err;
}

/* Others may be writing the extent's own units in place.  A snapshot that shares the cluster has
 * the same mask, and so reads none of the gaps. */
static int
fill_gaps(struct vmfs_inode *inode, const struct vmfs_extent *extent)
{
    struct vmfs_volume *vol = inode->vol;
    unsigned shift = vol->super.cluster_shift, units = vmfs_cluster_bytes(vol) / UNIT;
    CLEANUP_FREE uint8_t *data = aligned_alloc(UNIT, vmfs_cluster_bytes(vol));
    int err = data ? lun_read(vol->queue, vmfs_base_cluster(extent->base) << shift, data,
                              vmfs_cluster_bytes(vol))
                   : -ENOMEM;
    for (uint64_t from = 0, to; !err && from < units; from = to + 1) {
        for (to = from; to < units && !(extent->mask >> to & 1);)
            to++;
        if (to > from)
            err = lun_write(vol->queue, (extent->physical << shift) + from * UNIT,
                            data + from * UNIT, (to - from) * UNIT, false);
    }
    inode->unflushed.written = true;
    /* A write in doubt could land over the guest's next one, which waits for the range. */
    while (err == BOT_EUNKNOWN && !vmfs_check(vol) && !lockspace_has_landed(vol->ls))
        clock_sleep_ms(LANDED_POLL_MS);
    return err;
}

static int
mark_full(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *cluster)
{
    return vmfs_extents_folded(tx, tree, *(uint64_t *)cluster);
}

static int
fold_in_range(struct vmfs_inode *inode, uint64_t cluster, bool unshare)
{
    struct vmfs_extent extent;
    uint64_t at = cluster;
    bool own = false;
    int err = look(inode, cluster, &extent, &own);
    if (!err && extent.base && !extent.in_place && unshare) {
        err = vmfs_data_allocate(inode, &at, cluster + 1, true);
        if (!err)
            err = look(inode, cluster, &extent, &own);
    }
    if (err || !extent.base || !own)
        return err;
    err = fill_gaps(inode, &extent);
    return err ? err : vmfs_inode_change_begun(inode, mark_full, &cluster);
}

int
vmfs_fold(struct vmfs_inode *inode, uint64_t cluster, bool unshare)
{
    unsigned shift = inode->vol->super.cluster_shift, tries = 0;
    struct vmfs_range range = { .leads = false };
    int err;
    if (!vmfs_has_partial_cow(&inode->vol->super))
        return 0;
    vmfs_ranges_lock(&inode->ranges, &range, cluster << shift, (cluster + 1) << shift);
    do
        err = fold_in_range(inode, cluster, unshare);
    while (vmfs_space_again(inode->vol, err, &tries));
    (void)vmfs_ranges_unlock(&inode->ranges, &range);
    return err;
}

/* --- the thread ------------------------------------------------------------------------------- */

/* A file that is gone, or another host's, is left as it is. */
static void
fold_queued(struct vmfs_volume *vol, const struct fold *fold)
{
    struct vmfs_inode *inode;
    if (vmfs_inode_get(vol, fold->inode, fold->generation, &inode))
        return;
    if (vmfs_lock_begin_held(vol, inode->lock, VMFS_LOCK_WRITE) == 0) {
        vmfs_gate_enter(&inode->gate);
        (void)!vmfs_fold(inode, fold->cluster, false);
        vmfs_gate_leave(&inode->gate);
        vmfs_lock_close(vol, inode->lock, VMFS_LOCK_WRITE);
    }
    vmfs_inode_put(inode);
}

static bool
await_next(struct vmfs_folds *folds, struct fold *ret_fold)
{
    SCOPED_LOCK(&folds->mutex);
    while (!folds->quit) {
        uint64_t now_ms = clock_now_ms();
        *ret_fold = folds->queue[folds->first];
        if (!folds->count) {
            pthread_cond_wait(&folds->changed, &folds->mutex);
        } else if (ret_fold->due_ms > now_ms) {
            struct timespec until = clock_monotonic_after_ms(ret_fold->due_ms - now_ms);
            pthread_cond_timedwait(&folds->changed, &folds->mutex, &until);
        } else {
            folds->first = --folds->count ? (folds->first + 1) % QUEUE_MAX : 0;
            return true;
        }
    }
    return false;
}

static void *
run(void *arg)
{
    struct vmfs_folds *folds = arg;
    for (struct fold fold; await_next(folds, &fold);)
        fold_queued(folds->vol, &fold);
    return NULL;
}

bool
vmfs_folds_have_room(struct vmfs_volume *vol)
{
    return vol->folds && vol->folds->count < QUEUE_MAX - QUEUE_SPARE;
}

void
vmfs_fold_later(const struct vmfs_inode *inode, uint64_t cluster)
{
    struct vmfs_folds *folds = inode->vol->folds;
    SCOPED_LOCK(&folds->mutex);
    if (folds->count == QUEUE_MAX)
        return;
    folds->queue[(folds->first + folds->count) % QUEUE_MAX] =
        (struct fold){ inode->number, cluster, clock_now_ms() + DELAY_MS, inode->generation };
    if (folds->count++ == 0)
        pthread_cond_signal(&folds->changed);
}

int
vmfs_folds_open(struct vmfs_volume *vol)
{
    pthread_condattr_t attr;
    sigset_t all, old;
    if (!vmfs_has_partial_cow(&vol->super))
        return 0;
    struct vmfs_folds *folds = vol->folds = calloc(1, sizeof *folds);
    if (!folds)
        return -ENOMEM;
    folds->vol = vol;
    pthread_mutex_init(&folds->mutex, NULL);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&folds->changed, &attr);
    pthread_condattr_destroy(&attr);
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &old);
    int err = -pthread_create(&folds->thread, NULL, run, folds);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (err)
        folds->quit = true;
    return err;
}

void
vmfs_folds_stop(struct vmfs_volume *vol)
{
    struct vmfs_folds *folds = vol->folds;
    if (!folds || folds->quit)
        return;
    pthread_mutex_lock(&folds->mutex);
    folds->quit = true;
    pthread_cond_signal(&folds->changed);
    pthread_mutex_unlock(&folds->mutex);
    pthread_join(folds->thread, NULL);
}

void
vmfs_folds_close(struct vmfs_volume *vol)
{
    if (!vol->folds)
        return;
    pthread_cond_destroy(&vol->folds->changed);
    pthread_mutex_destroy(&vol->folds->mutex);
    free(vol->folds);
    vol->folds = NULL;
}
