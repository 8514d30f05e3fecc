/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/fold.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/data/copy.h"
#include "vmfs/data/data.h"
#include "vmfs/format/partial.h"
#include "vmfs/space/metamap.h"

#include <endian.h>
#include <errno.h>
#include <signal.h>
#include <sys/queue.h>

#define QUEUE_MAX 65536  /* 4 GiB of clusters */
#define QUEUE_SPARE 4096 /* for writes that are under way */
#define DELAY_MS 2000    /* the guest may write more of the cluster, and has the LUN first */
#define SWEEP_DELAY_MS 10000
#define SWEEP_EXTENTS 256 /* in one step; writers wait meanwhile */
#define LANDED_POLL_MS 100
#define DOUBT_MS 120000 /* an array may retry a copy: SCST for 30 s */

struct fold {
    uint64_t inode, cluster, due_ms;
    uint32_t generation;
    uint32_t epoch; /* of a sweep from cluster 0 that has begun: the newest snapshot's then */
};

/* A search of a file's map for bases, from 'at.cluster' on. */
struct sweep {
    struct fold at;
    STAILQ_ENTRY(sweep) link;
};

struct vmfs_folds {
    struct vmfs_volume *vol;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool quit;
    enum vmfs_offload offload;
    uint64_t doubtful, doubt_ends_ms; /* a spare cluster in which a copy may still land; 0: none */
    unsigned first;
    _Atomic unsigned count;
    STAILQ_HEAD(, sweep) sweeps;
    struct fold queue[QUEUE_MAX];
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
    int err = vmfs_copy_units(vol, extent->physical, vmfs_base_cluster(extent->base),
                              vmfs_mask_full(vol) & ~extent->mask);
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

/* A copy of a base that the array has made. */
struct spare {
    uint64_t cluster, base; /* 'base' is 0 unless the copy is complete */
    bool in_doubt;          /* a write may still land there */
};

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
    struct vmfs_extent extent;
    uint64_t at = cluster;
    bool own = false;
    int err = look(inode, cluster, &extent, &own);
    if (!err && extent.base && !own && unshare) {
        err = vmfs_data_allocate(inode, &at, cluster + 1, true);
        if (!err)
            err = look(inode, cluster, &extent, &own);
    }
    if (err || !extent.base || !own)
        return err;
    if (spare && spare->base == extent.base && extent.in_place)
        return move_to_spare(inode, &extent, spare);
    err = fill_gaps(inode, &extent);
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

/* False: another host has the file. */
static bool
enter(struct vmfs_inode *inode)
{
    if (vmfs_lock_begin_held(inode->vol, inode->lock, VMFS_LOCK_WRITE))
        return false;
    vmfs_gate_enter(&inode->gate);
    return true;
}

static void
leave(struct vmfs_inode *inode)
{
    vmfs_gate_leave(&inode->gate);
    vmfs_lock_close(inode->vol, inode->lock, VMFS_LOCK_WRITE);
}

/* A cluster that a snapshot shares is folded in place, or it would take its space twice. */
static struct spare
ask_array(struct vmfs_inode *inode, uint64_t cluster)
{
    struct vmfs_volume *vol = inode->vol;
    struct vmfs_extent extent;
    struct spare spare = { 0 };
    bool own = false;
    if (!vmfs_may_offload(vol) || vol->folds->offload == VMFS_OFFLOAD_OFF || !enter(inode))
        return spare;
    bool wanted = !look(inode, cluster, &extent, &own) && own && extent.base && extent.in_place;
    leave(inode);
    spare.cluster = wanted ? vmfs_spare_take(vol, inode->number, cluster) : 0;
    if (!spare.cluster)
        return spare;
    int err = vmfs_copy_in_array(vol, &vol->folds->offload, spare.cluster,
                                 vmfs_base_cluster(extent.base));
    spare.base = err ? 0 : extent.base;
    spare.in_doubt = err == BOT_EUNKNOWN;
    return spare;
}

int
vmfs_fold_from_outside(struct vmfs_inode *inode, uint64_t cluster)
{
    struct vmfs_folds *folds = inode->vol->folds;
    struct spare spare = ask_array(inode, cluster);
    int err = BOT_ELOCKED;
    if (enter(inode)) {
        err = fold_with(inode, cluster, false, &spare);
        leave(inode);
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

/* --- sweeping --------------------------------------------------------------------------------- */

/* Moves '*cluster' on towards the next base, or to UINT64_MAX behind the file's end. */
static int
seek_base(struct vmfs_inode *inode, uint64_t *cluster, uint32_t *epoch, bool *ret_found)
{
    struct vmfs_access access;
    int err = vmfs_access_map(&access, inode, false);
    if (err)
        return err;
    const struct vmfs_disk_inode *disk = access.tree.inode->inode;
    uint64_t end = (le64toh(disk->size) >> inode->vol->super.cluster_shift) + 1;
    uint32_t shared = le32toh(disk->shared_epoch), swept = inode->swept_epoch;
    uint32_t skipped = MAX_OF(swept <= shared ? swept : shared, le32toh(disk->origin_epoch));
    if (*cluster == 0)
        *epoch = shared;
    for (unsigned i = 0; i < SWEEP_EXTENTS && *cluster < end && !*ret_found; i++) {
        struct vmfs_extent extent;
        uint64_t from = *cluster;
        err = vmfs_snap_skip_older(&access.tree, skipped, cluster);
        if (*cluster != from)
            continue;
        if (!err)
            err = vmfs_extents_lookup(&access.tree, *cluster, end - *cluster, &extent);
        if (err)
            break;
        *ret_found = extent.base && extent.birth > le32toh(disk->origin_epoch);
        *cluster += *ret_found ? 0 : extent.length;
    }
    if (*cluster >= end)
        *cluster = UINT64_MAX;
    if (*cluster >= end && *epoch)
        inode->swept_epoch = *epoch;
    vmfs_access_unmap(&access);
    return err;
}

int
vmfs_fold_sweep_step(struct vmfs_inode *inode, uint64_t *cluster, uint32_t *epoch)
{
    bool found = false;
    if (!enter(inode))
        return BOT_ELOCKED;
    int err = seek_base(inode, cluster, epoch, &found);
    leave(inode);
    if (err || !found)
        return err;
    err = vmfs_fold_from_outside(inode, *cluster);
    *cluster += err != BOT_ELOCKED;
    return err == BOT_EMEDIUM ? 0 : err; /* it must not hold up those behind it */
}

/* Sweeps of a file are merged, but one that has begun is not set back: it might never end. */
static void
add_sweep(struct vmfs_folds *folds, const struct fold *at)
{
    struct sweep *sweep;
    SCOPED_LOCK(&folds->mutex);
    STAILQ_FOREACH(sweep, &folds->sweeps, link)
    if (sweep->at.inode == at->inode && sweep->at.generation == at->generation &&
        sweep->at.epoch == at->epoch) {
        sweep->at.cluster = MIN_OF(sweep->at.cluster, at->cluster);
        return;
    }
    sweep = malloc(sizeof *sweep);
    if (!sweep)
        return;
    sweep->at = *at;
    if (at->due_ms <= clock_now_ms())
        STAILQ_INSERT_HEAD(&folds->sweeps, sweep, link);
    else
        STAILQ_INSERT_TAIL(&folds->sweeps, sweep, link);
    pthread_cond_signal(&folds->changed);
}

static void
forget_sweeps(struct vmfs_inode *inode)
{
    inode->swept_epoch = 0;
    inode->is_swept = false;
}

void
vmfs_fold_sweep_once(struct vmfs_inode *inode)
{
    struct vmfs_folds *folds = inode->vol->folds;
    if (folds && !inode->is_swept && !atomic_exchange(&inode->is_swept, true))
        add_sweep(folds, &(struct fold){ inode->number, 0, clock_now_ms() + SWEEP_DELAY_MS,
                                         inode->generation });
}

/* --- the thread ------------------------------------------------------------------------------- */

/* A file that is gone is left as it is, and so is one that another host has, unless it is still
 * open here.  After an error, the file's next write starts a sweep. */
static void
work(struct vmfs_folds *folds, struct fold *fold, bool sweeps)
{
    struct vmfs_volume *vol = folds->vol;
    struct vmfs_inode *inode;
    if (vmfs_inode_get(vol, fold->inode, fold->generation, &inode))
        return;
    int err = sweeps ? vmfs_fold_sweep_step(inode, &fold->cluster, &fold->epoch)
                     : vmfs_fold_from_outside(inode, fold->cluster);
    if (err != BOT_ELOCKED) {
        if (err)
            forget_sweeps(inode);
        else if (sweeps && fold->cluster != UINT64_MAX)
            add_sweep(folds, fold);
    } else if (vmfs_inode_is_open(inode)) {
        fold->due_ms = clock_now_ms() + SWEEP_DELAY_MS;
        add_sweep(folds, fold);
    }
    vmfs_inode_put(inode);
}

static void
end_doubt(struct vmfs_folds *folds)
{
    vmfs_spare_release(folds->vol, folds->doubtful);
    folds->doubtful = 0;
}

/* The queue comes before the sweeps.  Inode 0: the doubt about a spare has ended. */
static bool
await_next(struct vmfs_folds *folds, struct fold *ret_fold, bool *ret_sweeps)
{
    SCOPED_LOCK(&folds->mutex);
    while (!folds->quit) {
        struct sweep *sweep = STAILQ_FIRST(&folds->sweeps);
        uint64_t now_ms = clock_now_ms();
        uint64_t fold_ms = folds->count ? folds->queue[folds->first].due_ms : UINT64_MAX;
        uint64_t due_ms = MIN_OF(fold_ms, sweep ? sweep->at.due_ms : UINT64_MAX);
        if (folds->doubtful && folds->doubt_ends_ms <= now_ms) {
            *ret_fold = (struct fold){ 0 };
            return true;
        }
        *ret_sweeps = fold_ms > now_ms;
        if (fold_ms <= now_ms) {
            *ret_fold = folds->queue[folds->first];
            folds->first = --folds->count ? (folds->first + 1) % QUEUE_MAX : 0;
            return true;
        }
        if (sweep && due_ms <= now_ms) {
            *ret_fold = sweep->at;
            STAILQ_REMOVE_HEAD(&folds->sweeps, link);
            free(sweep);
            return true;
        }
        if (folds->doubtful)
            due_ms = MIN_OF(due_ms, folds->doubt_ends_ms);
        if (due_ms == UINT64_MAX) {
            pthread_cond_wait(&folds->changed, &folds->mutex);
        } else {
            struct timespec until = clock_monotonic_after_ms(due_ms - now_ms);
            pthread_cond_timedwait(&folds->changed, &folds->mutex, &until);
        }
    }
    return false;
}

static void *
run(void *arg)
{
    struct fold fold;
    for (bool sweeps = false; await_next(arg, &fold, &sweeps);)
        if (fold.inode)
            work(arg, &fold, sweeps);
        else
            end_doubt(arg);
    return NULL;
}

bool
vmfs_folds_have_room(struct vmfs_volume *vol)
{
    return vol->folds && vol->folds->count < QUEUE_MAX - QUEUE_SPARE;
}

void
vmfs_fold_later(struct vmfs_inode *inode, uint64_t cluster)
{
    struct vmfs_folds *folds = inode->vol->folds;
    SCOPED_LOCK(&folds->mutex);
    if (folds->count == QUEUE_MAX) {
        forget_sweeps(inode);
        return;
    }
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
    STAILQ_INIT(&folds->sweeps);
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
    if (folds && !folds->quit) {
        pthread_mutex_lock(&folds->mutex);
        folds->quit = true;
        pthread_cond_signal(&folds->changed);
        pthread_mutex_unlock(&folds->mutex);
        pthread_join(folds->thread, NULL);
    }
    if (folds && folds->doubtful) {
        lockspace_may_land(vol->ls); /* no other host gets the spare's group meanwhile */
        end_doubt(folds);
    }
}

void
vmfs_folds_close(struct vmfs_volume *vol)
{
    if (!vol->folds)
        return;
    for (struct sweep *sweep; (sweep = STAILQ_FIRST(&vol->folds->sweeps));) {
        STAILQ_REMOVE_HEAD(&vol->folds->sweeps, link);
        free(sweep);
    }
    pthread_cond_destroy(&vol->folds->changed);
    pthread_mutex_destroy(&vol->folds->mutex);
    free(vol->folds);
    vol->folds = NULL;
}
