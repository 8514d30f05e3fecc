/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The free queue, and the thread that looks after space.
 *
 * When may an entry be worked off?  When the journal's tail is past the transaction that appended it.  As entries do not carry
 * their transaction, the thread marks the queue: it notes how long it is and the LSN of the last transaction; once the tail
 * has come to that LSN, everything up to the mark may go.  What was in the queue when it was opened is older than this life of
 * the host, whose journal begins empty.  And somebody may be reading there still: all reads that were under way at the mark must have
 * ended (reads.h).
 *
 *      | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 |
 *      head        limit       next        tail
 *      may be freed  waits for   not looked at yet
 *                    the tail
 *
 * A round of the thread: give groups that others want; work off the queue; get groups and make chunks if there are few; fill
 * the reserve; look at some groups of other hosts.  When somebody is hungry, the journal is written home first, so that
 * everything in the queue may go, and other hosts are asked for groups.
 */
#include "vmfs/space/freeq_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "vmfs/pace.h"
#include "vmfs/pool.h"
#include "vmfs/space/group_private.h"
#include "vmfs/space/places.h"
#include "vmfs/reads.h"
#include "vmfs/space/reserve.h"
#include "vmfs/space/twin.h"
#include "vmfs/space/warm.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <time.h>

#define ROUND_MS        1000u       /* the thread looks around so often when nobody kicks it */
#define PENDING_MS      200u        /* ... and so often while something waits for the journal's tail */
#define PENDING_MAX_MS  10000u      /* then the journal is written home for it */
#define PENDING_BYTES   (32ull * VMFS_MIB)      /* ... or after a round, for this much */
#define ASKED_MS        2000u       /* so long after a host has asked for a group it is thought to be short of space */
#define LOOK_GROUPS     4u          /* groups of others looked at in a round */
#define TX_BLOCKS       16u
#define BATCHES_MIN     8u
#define READS_MS        100u        /* so long reads are waited for when somebody is short of space */
#define BATCH_BYTES     (64ull * VMFS_MIB)      /* of clusters that are freed at once */

/* --- the queue ------------------------------------------------------------------------------------------------------------ */

struct vmfs_list
vmfs_freeq_list(struct vmfs_volume *vol, struct vmfs_lock *lock, uint16_t slot, struct vmfs_buf *holder)
{
    _Static_assert(offsetof(struct vmfs_disk_slot, queue_tail) == offsetof(struct vmfs_disk_slot, queue_head) + 8
                   && offsetof(struct vmfs_disk_slot, queue_entries) == offsetof(struct vmfs_disk_slot, queue_head) + 16,
                   "the queue's fields are a list reference");
    return (struct vmfs_list){
        .vol = vol, .lock = lock, .owner = slot, .holder = holder,
        .offset = offsetof(struct vmfs_disk_slot, queue_head), .keep_last = true,
    };
}

int
vmfs_freeq_root(struct vmfs_volume *vol, struct vmfs_lock *lock, uint16_t slot, struct vmfs_buf **ret_buf)
{
    return vmfs_buf_get(vol, lock, (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + slot, VMFS_BLOCK_SLOT, slot, ret_buf);
}

static int
append(struct vmfs_tx *tx, uint64_t start, uint32_t count, uint32_t kind)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    uint16_t slot = lockspace_self(vol->ls).slot;
    struct vmfs_disk_run run = { .start = htole64(start), .count = htole32(count), .kind = htole32(kind) };
    struct vmfs_buf *root;
    int err = vmfs_freeq_root(vol, NULL, slot, &root);
    if (err)
        return err;
    struct vmfs_list list = vmfs_freeq_list(vol, NULL, slot, root);
    err = vmfs_list_append(tx, &list, &run);
    vmfs_buf_put(vol, root);
    return err;
}

int
vmfs_free_clusters(struct vmfs_tx *tx, uint64_t start, uint32_t count)
{
    if (!vmfs_clusters_are_valid(&vmfs_tx_volume(tx)->super, start, count))
        return BOT_ECORRUPT;
    if (vmfs_tx_volume(tx)->freeq)
        vmfs_tx_volume(tx)->freeq->appended += count;
    return append(tx, start, count, VMFS_RUN_CLUSTERS);
}

int
vmfs_free_node(struct vmfs_tx *tx, uint64_t block)
{
    if (!vmfs_node_is_valid(&vmfs_tx_volume(tx)->super, block))
        return BOT_ECORRUPT;
    return append(tx, block, 1, VMFS_RUN_NODE);
}

int
vmfs_free_inode(struct vmfs_tx *tx, uint64_t inode)
{
    if (!vmfs_inode_is_valid(&vmfs_tx_volume(tx)->super, inode))
        return BOT_ECORRUPT;
    return append(tx, inode, 1, VMFS_RUN_INODE);
}

static int
queue_entries(struct vmfs_freeq *freeq, uint64_t *ret_entries)
{
    struct vmfs_buf *root;
    int err = vmfs_freeq_root(freeq->vol, NULL, freeq->slot, &root);
    if (err)
        return err;
    *ret_entries = le64toh(root->slot->queue_entries);
    vmfs_buf_put(freeq->vol, root);
    return 0;
}

uint64_t
vmfs_freeq_entries(struct vmfs_volume *vol)
{
    uint64_t entries = 0;
    int err = vol->freeq ? queue_entries(vol->freeq, &entries) : 0;
    return err ? 0 : entries;
}

/* --- marks ------------------------------------------------------------------------------------------------------------------ */

/* Marks the queue as it is now.  False: it is empty. */
static int
mark_queue(struct vmfs_freeq *freeq, struct vmfs_freeq_mark *ret_mark, bool *ret_any)
{
    struct vmfs_volume *vol = freeq->vol;
    struct vmfs_buf *root, *tail;
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, 1, &tx);
    if (err)
        return err;
    err = vmfs_freeq_root(vol, NULL, freeq->slot, &root);
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }
    uint64_t entries = le64toh(root->slot->queue_entries), block = le64toh(root->slot->queue_tail);
    *ret_any = entries > 0;
    if (entries)
        err = vmfs_buf_get(vol, NULL, block, VMFS_BLOCK_LIST, freeq->slot, &tail);
    vmfs_buf_put(vol, root);
    if (err || !entries) {
        vmfs_tx_abort(tx);
        return err;
    }
    uint32_t count = le32toh(tail->list->count);
    struct vmfs_freeq_mark mark = { .end = freeq->popped + entries };
    if (count)
        mark.last = tail->list->run[count - 1];
    vmfs_buf_put(vol, tail);
    mark.lsn = vmfs_tx_commit(tx);
    *ret_mark = mark;
    return 0;
}

/* Before the limit moves: what is left of the earlier entries is the backlog. */
static void
note_backlog(struct vmfs_freeq *freeq)
{
    uint64_t backlog = freeq->limit.end - MIN_OF(freeq->limit.end, freeq->popped + 1);
    if (backlog > freeq->backlog && freeq->backlog)
        freeq->growth += freeq->growth < VMFS_PACE_GROWTH_MAX;
    else if (!backlog || !freeq->marked)
        freeq->growth -= freeq->growth > 0;
    if (!backlog)
        freeq->behind_ms = clock_now_ms();
    freeq->backlog = backlog;
    freeq->appended -= freeq->marked;
}

/* Moves the limit as far as the journal's tail and reads allow. */
static int
move_limit(struct vmfs_freeq *freeq)
{
    struct vmfs_volume *vol = freeq->vol;
    if (freeq->pending && vmfs_journal_tail(vol) >= freeq->next.lsn && vmfs_reads_have_ended(vol)) {
        note_backlog(freeq);
        freeq->limit = freeq->next;
        freeq->pending = false;
    }
    if (freeq->pending)
        return 0;
    bool any = false;
    freeq->marked = freeq->appended;
    int err = mark_queue(freeq, &freeq->next, &any);
    if (any)
        vmfs_reads_turn(vol);
    freeq->pending = any;
    freeq->pending_since_ms = clock_now_ms();
    return err;
}

/* Has it moved over all that was marked, if no read takes too long. */
static int
push_limit(struct vmfs_freeq *freeq)
{
    int err = vmfs_checkpoint(freeq->vol, NULL);
    for (unsigned ms = 0; !err && ms < READS_MS && !vmfs_reads_have_ended(freeq->vol); ms++)
        clock_sleep_ms(1);
    return err ? err : move_limit(freeq);
}

/* Works off what may be freed; unless it is 'urgent' only as much as does the array good.  BOT_ELOCKED: some of it cannot be, now.
 * Beyond the first few, no batch is begun after 'until_ms'. */
static int
work_off(struct vmfs_freeq *freeq, uint64_t timeout_ms, bool urgent, uint64_t until_ms)
{
    struct vmfs_groups *groups = freeq->vol->groups;
    unsigned count = 1, locked = 0, batches = 0;
    while (count && locked < 4 && !freeq->quit && (urgent || !vmfs_freeq_rests(freeq))) {
        int err = vmfs_freeq_apply(freeq, timeout_ms, &count);
        if (err == BOT_ELOCKED) {
            locked++;
            count = 1;
        } else if (err) {
            return err;
        }
        err = vmfs_groups_give(groups);
        if (err)
            return err;
        if (count && ++batches >= BATCHES_MIN && clock_now_ms() >= until_ms) {
            freeq->has_more = true;
            break;
        }
    }
    return locked ? BOT_ELOCKED : 0;
}

/* --- stocks ----------------------------------------------------------------------------------------------------------------- */

/* Makes one chunk of 'kind' in an owned group. */
static int
make_chunk(struct vmfs_volume *vol, uint32_t kind)
{
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(vol, TX_BLOCKS, &tx);
    if (err)
        return err;
    err = vmfs_chunk_make_anywhere(tx, kind);
    if (err)
        vmfs_tx_abort(tx);
    else
        (void)vmfs_tx_commit(tx);
    return err;
}

static uint64_t
owned_items(struct vmfs_groups *groups, uint32_t kind)
{
    SCOPED_LOCK(&groups->mutex);
    return vmfs_groups_owned_items(groups, kind);
}

static uint64_t
owned_free(struct vmfs_groups *groups)
{
    SCOPED_LOCK(&groups->mutex);
    return vmfs_groups_owned_free(groups);
}

static int
stock_items(struct vmfs_volume *vol, uint32_t kind, uint32_t low)
{
    uint64_t left = owned_free(vol->groups);
    int err = 0;
    if (left > GROUPS_FLOOR_CLUSTERS && left <= vmfs_groups_floor(vol->groups, VMFS_USE_LARGE))
        return 0;               /* these are for small files, and a chunk can still be made when it is needed */
    while (!err && owned_items(vol->groups, kind) < low) {
        err = make_chunk(vol, kind);
        if (err == -ENOSPC && (!owned_free(vol->groups) || vmfs_groups_may_go_bare(vol->groups, kind)))
            err = vmfs_reserve_make_chunk(vol, kind);
    }
    return err;
}

static bool
wants_more(struct vmfs_groups *groups)
{
    SCOPED_LOCK(&groups->mutex);
    return vmfs_groups_want_more(groups);
}

/* Gets groups until there are enough free clusters; 'ask' other hosts as long as there is too little for those who wait.  A host
 * that is short too takes ours meanwhile, so asking ends when it gains nothing. */
static int
stock_clusters(struct vmfs_volume *vol, bool ask, uint64_t floor)
{
    struct vmfs_groups *groups = vol->groups;
    uint64_t low = vmfs_groups_low_clusters(groups);
    int err = 0;
    for (uint64_t before; !err && (before = owned_free(groups)) < low;) {
        err = vmfs_groups_gain(groups, ask && before <= floor);
        ask = ask && owned_free(groups) > before;
    }

    /* Windows can do without more room. */
    while (!err && wants_more(groups) && vmfs_groups_are_left(groups))
        if (vmfs_groups_gain(groups, false))
            break;
    return err;
}

/* --- a round ---------------------------------------------------------------------------------------------------------------- */

/* Errors that the next round may not see any more, and that nobody needs to hear of. */
static bool
is_passing(int err)
{
    return err == -ENOSPC || err == VMFS_EPOOL || err == BOT_ELOCKED || err == BOT_ESTALE;
}

/* Keeps the first error that matters. */
static void
keep(int *first, int err)
{
    if (*first == 0 && !is_passing(err))
        *first = err;
}

/* Whether this host, or one that asks us for groups, is short of space. */
static bool
is_short(struct vmfs_groups *groups)
{
    SCOPED_LOCK(&groups->mutex);
    return vmfs_groups_owned_free(groups) < vmfs_groups_low_clusters(groups)
        || (groups->asked_ms && clock_now_ms() - groups->asked_ms < ASKED_MS);
}

/* A volume that nobody writes to needs no stock of places for inodes and nodes. */
static bool
is_active(struct vmfs_groups *groups)
{
    SCOPED_LOCK(&groups->mutex);
    return groups->active;
}

static int
round_of_work(struct vmfs_freeq *freeq, bool hungry, uint64_t floor)
{
    struct vmfs_volume *vol = freeq->vol;
    struct vmfs_groups *groups = vol->groups;
    int first = 0;
    keep(&first, vmfs_groups_landed(groups));
    keep(&first, vmfs_groups_give(groups));
    if (is_active(groups)) {
        keep(&first, vmfs_groups_stock_mirror(groups));
        keep(&first, vmfs_places_stock(vol));       /* first: somebody may be making many files */
    }
    keep(&first, vmfs_warm_expire(groups, false));
    keep(&first, move_limit(freeq));
    bool is_much = freeq->may_rest && freeq->appended >= PENDING_BYTES >> vol->super.cluster_shift;
    bool overdue = freeq->pending && clock_now_ms() - freeq->pending_since_ms > (is_much ? ROUND_MS : PENDING_MAX_MS);
    uint64_t popped = freeq->popped;
    bool needed = hungry || is_short(groups);
    if (freeq->pending && (needed || overdue))
        keep(&first, push_limit(freeq));
    keep(&first, work_off(freeq, GROUPS_ASK_MS, needed || !freeq->may_rest, freeq->may_rest ? clock_now_ms() + ROUND_MS : UINT64_MAX));
    if (needed && freeq->popped != popped)
        keep(&first, vmfs_checkpoint(vol, NULL));       /* so that others see it */
    keep(&first, stock_clusters(vol, hungry, floor));
    keep(&first, vmfs_groups_shed(groups));
    if (hungry || is_active(groups)) {
        keep(&first, stock_items(vol, VMFS_CHUNK_NODES, GROUPS_NODES_LOW));
        keep(&first, stock_items(vol, VMFS_CHUNK_INODES, GROUPS_INODES_LOW));
        keep(&first, vmfs_reserve_fill(vol));
    }
    keep(&first, vmfs_twin_stock(vol));
    keep(&first, vmfs_groups_look(groups, LOOK_GROUPS));
    return first;
}

int
vmfs_freeq_step(struct vmfs_volume *vol)
{
    struct vmfs_freeq *freeq = vol->freeq;
    struct vmfs_groups *groups = vol->groups;
    pthread_mutex_lock(&groups->mutex);
    bool hungry = groups->hungry;
    uint64_t floor = MAX_OF(groups->hungry_floor, (uint64_t)GROUPS_FLOOR_CLUSTERS);
    groups->hungry = groups->kicked = false;
    groups->hungry_floor = 0;
    pthread_mutex_unlock(&groups->mutex);
    pthread_mutex_lock(&freeq->mutex);
    int err = atomic_load(&vol->failed);
    freeq->has_more = false;
    if (!err)
        err = round_of_work(freeq, hungry, floor);
    pthread_mutex_unlock(&freeq->mutex);
    SCOPED_LOCK(&groups->mutex);
    groups->rounds++;
    pthread_cond_broadcast(&groups->progress);
    return err;
}

/* The transaction keeps out the threads that append. */
static int
count_between_changes(struct vmfs_freeq *freeq, uint64_t *ret_entries)
{
    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(freeq->vol, 0, &tx);
    if (err)
        return err;
    err = queue_entries(freeq, ret_entries);
    vmfs_tx_abort(tx);
    return err;
}

int
vmfs_freeq_drain(struct vmfs_volume *vol, uint64_t timeout_ms)
{
    struct vmfs_freeq *freeq = vol->freeq;
    uint64_t until_ms = clock_now_ms() + timeout_ms, entries = 0;
    unsigned stuck = 0;
    int err = 0;
    if (!freeq)
        return 0;
    pthread_mutex_lock(&freeq->mutex);
    freeq->postponed = 0;
    keep(&err, vmfs_warm_expire(vol->groups, true));
    pthread_mutex_unlock(&freeq->mutex);
    if (err)
        return err;
    for (;;) {
        SCOPED_LOCK(&freeq->mutex);
        uint64_t before = freeq->popped;
        err = move_limit(freeq);
        if (!err)
            err = push_limit(freeq);
        uint64_t now_ms = clock_now_ms();
        if (!err)
            err = work_off(freeq, now_ms < until_ms ? until_ms - now_ms : 0, true, until_ms);
        if (err == BOT_ELOCKED)
            err = 0;
        if (!err)
            err = count_between_changes(freeq, &entries);
        if (err || entries == 0)
            return err;
        /* A round that freed nothing proves little: its entries may be new, or wait for a read or the journal's tail. */
        stuck = freeq->postponed >= entries || !lockspace_has_landed(vol->ls) ? stuck + 1 : 0;
        if (clock_now_ms() >= until_ms || stuck > 1)
            return -ETIMEDOUT;
        if (freeq->popped == before)
            clock_sleep_ms(1);
    }
}

/* --- the thread ------------------------------------------------------------------------------------------------------------- */

/* Sleeps until there may be something to do. */
static void
sleep_a_round(struct vmfs_freeq *freeq)
{
    struct vmfs_groups *groups = freeq->vol->groups;
    bool soon = (freeq->pending || freeq->rests) && !atomic_load(&freeq->vol->failed);
    struct timespec until = clock_monotonic_after_ms(soon ? PENDING_MS : ROUND_MS);
    SCOPED_LOCK(&groups->mutex);
    while (!freeq->quit && !groups->kicked && !freeq->has_more)
        if (pthread_cond_timedwait(&groups->work, &groups->mutex, &until))
            break;
}

static void *
run(void *arg)
{
    struct vmfs_freeq *freeq = arg;
    struct vmfs_volume *vol = freeq->vol;
    int told = 0;
    while (!freeq->quit) {
        int err = vmfs_freeq_step(vol);
        if (!atomic_load(&vol->failed))
            keep(&err, vmfs_groups_announce(vol, false));
        if (err && err != told && !atomic_load(&vol->failed))
            log_warn("volume %s: reclaiming free space: %s", vol->super.label, bot_strerror(err));
        told = err;
        sleep_a_round(freeq);
    }
    return NULL;
}

int
vmfs_freeq_open(struct vmfs_volume *vol, bool no_thread)
{
    struct vmfs_freeq *freeq = calloc(1, sizeof *freeq);
    if (!freeq)
        return -ENOMEM;
    freeq->vol = vol;
    freeq->slot = lockspace_self(vol->ls).slot;
    freeq->may_rest = !no_thread;
    freeq->batch_clusters = (uint32_t)(BATCH_BYTES >> vol->super.cluster_shift);
    pthread_mutex_init(&freeq->mutex, NULL);
    /* What an earlier life has left was freed by transactions of journals that are replayed and empty. */
    int err = mark_queue(freeq, &freeq->limit, &(bool){ false });
    vol->freeq = freeq;             /* before the thread begins, which looks there */
    if (!err && !no_thread) {
        err = -pthread_create(&freeq->thread, NULL, run, freeq);
        freeq->started = !err;
    }
    if (err) {
        vol->freeq = NULL;
        pthread_mutex_destroy(&freeq->mutex);
        free(freeq);
    }
    return err;
}

void
vmfs_freeq_close(struct vmfs_volume *vol)
{
    struct vmfs_freeq *freeq = vol->freeq;
    if (!freeq)
        return;
    if (freeq->started) {
        freeq->quit = true;
        pthread_mutex_lock(&vol->groups->mutex);
        pthread_cond_broadcast(&vol->groups->work);
        pthread_mutex_unlock(&vol->groups->mutex);
        pthread_join(freeq->thread, NULL);
    }
    vol->freeq = NULL;
    pthread_mutex_destroy(&freeq->mutex);
    free(freeq);
}
