/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The thread that sweeps files for pairs to fold (fold.h): which file is next, and when. */
#include "vmfs/data/fold_private.h"

#include "base/scope.h"
#include "vmfs/inode/reclaim.h"
#include "vmfs/pace.h"
#include "vmfs/space/group.h"

#include <errno.h>
#include <signal.h>

#define OPEN_DELAY_MS 10000 /* a guest that starts has the LUN first */
#define RETRY_MS 1000
#define RETRIES 5U
#define REST_MAX_NS NS_PER_S /* a step may have waited for an outage */
#define IDLE_PARTS 2U
#define SHORT_PARTS 8U /* with less than this part of the volume free, sweeps do not rest */

struct fold_sweep {
    uint64_t inode, reminder;
    uint32_t generation;
    uint64_t due_ms; /* UINT64_MAX: it has ended, and waits for its reminder to ask */
    uint64_t asked_ms;
    /* Another pass is wanted.  One that has begun is not set back, or it might never end. */
    bool again;
    TAILQ_ENTRY(fold_sweep) link;

    /* Only the thread uses these. */
    uint64_t cluster; /* the next one; UINT64_MAX: the pass has ended */
    uint32_t epoch;
    unsigned failures;
};

/* With the mutex.  Returns NULL if there is no memory. */
static struct fold_sweep *
find_or_add(struct vmfs_folds *folds, const struct vmfs_inode *inode)
{
    struct fold_sweep *sweep = TAILQ_FIRST(&folds->sweeps);
    while (sweep && (sweep->inode != inode->number || sweep->generation != inode->generation))
        sweep = TAILQ_NEXT(sweep, link);
    if (sweep)
        return sweep;

    sweep = malloc(sizeof *sweep);
    if (!sweep)
        return NULL;
    *sweep = (struct fold_sweep){
        .inode = inode->number,
        .generation = inode->generation,
        .due_ms = UINT64_MAX,
    };
    TAILQ_INSERT_TAIL(&folds->sweeps, sweep, link);
    return sweep;
}

/* Returns whether the sweep has taken 'reminder'. */
static bool
schedule(struct vmfs_inode *inode, uint64_t delay_ms, uint64_t reminder)
{
    struct vmfs_folds *folds = inode->vol->folds;
    if (!folds)
        return false;

    SCOPED_LOCK(&folds->mutex);
    struct fold_sweep *sweep = find_or_add(folds, inode);
    if (!sweep || folds->quit)
        return false;

    sweep->again = true;
    sweep->asked_ms = clock_now_ms();
    sweep->due_ms = MIN_OF(sweep->due_ms, clock_now_ms() + (sweep->reminder ? 0 : delay_ms));
    if (!sweep->reminder)
        sweep->reminder = reminder;
    pthread_cond_broadcast(&folds->changed);
    return sweep->reminder == reminder;
}

void
vmfs_fold_sweep_once(struct vmfs_inode *inode)
{
    if (!inode->is_swept && !atomic_exchange(&inode->is_swept, true))
        schedule(inode, OPEN_DELAY_MS, 0);
}

void
vmfs_fold_after(struct vmfs_inode *inode, uint32_t epoch)
{
    fold_sweep_again_from(inode, epoch);
    schedule(inode, 0, 0);
}

bool
vmfs_fold_take_reminder(struct vmfs_inode *inode, uint64_t reminder)
{
    return schedule(inode, 0, reminder);
}

int
vmfs_fold_return_reminder(struct vmfs_volume *vol, uint64_t reminder)
{
    if (!vol->folds)
        return -ENOENT;

    SCOPED_LOCK(&vol->folds->mutex);
    struct fold_sweep *sweep = TAILQ_FIRST(&vol->folds->sweeps);
    while (sweep && sweep->reminder != reminder)
        sweep = TAILQ_NEXT(sweep, link);
    if (!sweep)
        return -ENOENT;
    if (sweep->due_ms != UINT64_MAX)
        return -EBUSY;

    TAILQ_REMOVE(&vol->folds->sweeps, sweep, link);
    free(sweep);
    return 0;
}

static bool
has_reminders(struct vmfs_folds *folds)
{
    SCOPED_LOCK(&folds->mutex);
    const struct fold_sweep *sweep = TAILQ_FIRST(&folds->sweeps);
    while (sweep && !sweep->reminder)
        sweep = TAILQ_NEXT(sweep, link);
    return sweep && !folds->quit;
}

void
vmfs_folds_drain(struct vmfs_volume *vol, uint64_t timeout_ms)
{
    uint64_t until_ms = clock_now_ms() + timeout_ms;
    while (vol->folds && has_reminders(vol->folds) && !vmfs_check(vol) && clock_now_ms() < until_ms)
        clock_sleep_ms(1);
}

/* --- the thread ------------------------------------------------------------------------------- */

/* A lock that was only released for another host's reader is taken again.  A host that keeps the
 * file writes to it, and so sweeps it itself.  After errors, the next write starts a sweep. */
static void
step(struct vmfs_volume *vol, struct fold_sweep *sweep)
{
    struct vmfs_inode *inode;
    if (vmfs_inode_get(vol, sweep->inode, sweep->generation, &inode)) {
        sweep->cluster = UINT64_MAX;
        return;
    }

    if (sweep->failures && !vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, 0))
        vmfs_lock_close(vol, inode->lock, VMFS_LOCK_WRITE);

    int err = vmfs_fold_sweep_step(inode, &sweep->cluster, &sweep->epoch);
    sweep->failures = err ? sweep->failures + 1 : 0;
    if (err == -ESTALE || sweep->failures > RETRIES) {
        if (sweep->cluster)
            fold_sweep_again_from(inode, sweep->epoch);
        inode->is_swept = false;
        sweep->cluster = UINT64_MAX;
    }
    if (sweep->cluster == UINT64_MAX)
        inode->is_folding = false;
    vmfs_inode_put(inode);
}

static void
plan_rest(struct vmfs_folds *folds, uint64_t began_ns, uint64_t asked_ms)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t rest_ns = vmfs_pace_rest_ns(folds->vol, now_ns - began_ns, IDLE_PARTS, asked_ms, 0);

    struct vmfs_space space;
    bool is_space_due = rest_ns > NS_PER_MS && clock_now_ms() >= folds->space_due_ms;
    if (is_space_due && !vmfs_groups_space(folds->vol, &space)) {
        folds->is_short = space.clusters_for_data < space.clusters / SHORT_PARTS;
        folds->space_due_ms = clock_now_ms() + RETRY_MS;
    }

    rest_ns = folds->is_short ? 0 : MIN_OF(rest_ns, (uint64_t)REST_MAX_NS);
    folds->rests_until_ns = MAX_OF(folds->rests_until_ns, now_ns) + rest_ns;
}

/* Moves the sweep to the end of the queue, or frees it.  Returns its reminder if it has ended. */
static uint64_t
requeue(struct vmfs_folds *folds, struct fold_sweep *sweep)
{
    SCOPED_LOCK(&folds->mutex);
    bool has_ended = sweep->cluster == UINT64_MAX && !sweep->again;

    TAILQ_REMOVE(&folds->sweeps, sweep, link);
    if (has_ended && !sweep->reminder) {
        free(sweep);
        return 0;
    }

    if (sweep->cluster == UINT64_MAX) {
        sweep->cluster = 0;
        sweep->failures = 0;
    }
    if (has_ended)
        sweep->due_ms = UINT64_MAX;
    else if (sweep->failures)
        sweep->due_ms = clock_now_ms() + RETRY_MS;
    else
        sweep->due_ms = 0;
    TAILQ_INSERT_TAIL(&folds->sweeps, sweep, link);
    return has_ended ? sweep->reminder : 0;
}

/* With the mutex: a sweep that is due, or NULL after a wait. */
static struct fold_sweep *
await_next(struct vmfs_folds *folds)
{
    uint64_t now_ms = clock_now_ms();
    uint64_t wake_ms = now_ms + OPEN_DELAY_MS;

    for (struct fold_sweep *one = TAILQ_FIRST(&folds->sweeps); one; one = TAILQ_NEXT(one, link)) {
        uint64_t due_ms = MAX_OF(one->due_ms, folds->rests_until_ns / NS_PER_MS);
        if (due_ms <= now_ms) {
            if (one->cluster == 0) /* this is the pass that was wanted */
                one->again = false;
            return one;
        }
        wake_ms = MIN_OF(wake_ms, due_ms);
    }

    struct timespec until = clock_monotonic_after_ms(wake_ms - now_ms);
    pthread_cond_timedwait(&folds->changed, &folds->mutex, &until);
    return NULL;
}

/* A new deletion restarts the backlog's age: a disk under snapshot cycles would split its folded
 * clusters again at once, and its pairs cannot take more than twice its size. */
static void
take_turn(struct vmfs_folds *folds, struct fold_sweep *sweep, uint64_t asked_ms)
{
    uint64_t began_ns = clock_now_ns();
    step(folds->vol, sweep);
    uint64_t reminder = requeue(folds, sweep);
    if (reminder)
        vmfs_orphan_ready(folds->vol, reminder);
    plan_rest(folds, began_ns, asked_ms);
}

static void *
run(void *arg)
{
    struct vmfs_folds *folds = arg;

    pthread_mutex_lock(&folds->mutex);
    while (!folds->quit) {
        struct fold_sweep *sweep = await_next(folds);
        uint64_t asked_ms = sweep ? sweep->asked_ms : 0;
        pthread_mutex_unlock(&folds->mutex);
        if (sweep)
            take_turn(folds, sweep, asked_ms);
        pthread_mutex_lock(&folds->mutex);
    }
    pthread_mutex_unlock(&folds->mutex);
    return NULL;
}

int
vmfs_folds_open(struct vmfs_volume *vol)
{
    pthread_condattr_t attr;
    sigset_t all, old;

    if (!vmfs_has_partial_cow(&vol->super))
        return 0;

    struct vmfs_folds *folds = calloc(1, sizeof *folds);
    vol->folds = folds;
    if (!folds)
        return -ENOMEM;

    folds->vol = vol;
    TAILQ_INIT(&folds->sweeps);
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
    pthread_cond_broadcast(&folds->changed);
    pthread_mutex_unlock(&folds->mutex);
    pthread_join(folds->thread, NULL);
}

void
vmfs_folds_close(struct vmfs_volume *vol)
{
    if (!vol->folds)
        return;

    for (struct fold_sweep *sweep = TAILQ_FIRST(&vol->folds->sweeps), *next; sweep; sweep = next) {
        next = TAILQ_NEXT(sweep, link);
        free(sweep);
    }

    pthread_cond_destroy(&vol->folds->changed);
    pthread_mutex_destroy(&vol->folds->mutex);
    free(vol->folds);
    vol->folds = NULL;
}
