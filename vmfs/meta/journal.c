/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The journal's front: letting transactions in, taking their records, waiting for durability.
 *
 * Nobody who waits here holds anything that the flusher or the writer needs: a transaction waits for room before it opens, so
 * the blocks it will change can still go home; the writer skips blocks of the open transaction; the flusher needs nothing but
 * room in the ring, which was there before the transaction came in.
 *
 * Failure: an error that is not retried (pool.h) fails the volume (vmfs_volume_fail()); from then on nothing is written, everybody
 * who waits gets the error, and what was not durable is not acknowledged.  The host gives the volume up, so that others recover it.
 */
#include "vmfs/meta/journal.h"

#include "base/scope.h"
#include "vmfs/meta/buf.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/meta/journal_relay.h"
#include "vmfs/meta/journal_ring.h"
#include "vmfs/meta/journal_scan.h"
#include "vmfs/meta/tx.h"
#include "vmfs/meta/vlock_private.h"
#include "vmfs/meta/writeback.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RECORD_BYTES_MAX (JOURNAL_RECORD_BYTES + VMFS_BLOCK_BYTES)

/* --- failure ----------------------------------------------------------------------------------------------------------------------- */

/* Heartbeats end, and the mount is told as of any other loss.  An unmount reports the error itself. */
static void
give_up(struct vmfs_volume *vol, int error)
{
    struct lockspace_fault fault;

    if (atomic_load(&vol->leave_ms) || lockspace_check(vol->ls) < 0)
        return;
    bool named = lockspace_last_fault(vol->ls, true, &fault) && fault.error == error;
    snprintf(vol->failed_why, sizeof vol->failed_why, "metadata could not be written: %s", named ? fault.why : bot_strerror(error));
    lockspace_give_up(vol->ls, BOT_ELEASE, vol->failed_why);
}

void
vmfs_volume_fail(struct vmfs_volume *vol, int error)
{
    struct vmfs_journal *journal = vol->journal;
    int none = 0;

    assert(error < 0);
    if (atomic_compare_exchange_strong(&vol->failed, &none, error))
        give_up(vol, error);
    if (!journal)
        return;
    SCOPED_LOCK(&journal->mutex);
    pthread_cond_broadcast(&journal->changed);
    pthread_cond_broadcast(&journal->flush_work);
    pthread_cond_broadcast(&journal->write_work);
}

/* --- open and close ----------------------------------------------------------------------------------------------------------------- */

static void
journal_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attr;

    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &attr);
    pthread_condattr_destroy(&attr);
}

static void
journal_free(struct vmfs_journal *journal)
{
    if (!journal)
        return;
    vmfs_tx_free(journal->tx);
    vmfs_writeback_close(journal->writeback);
    if (!journal->relay) {
        free(journal->fill.stream);
        free(journal->flushing.stream);
    }
    free(journal->commit_data);
    free(journal->index);
    pthread_cond_destroy(&journal->changed);
    pthread_cond_destroy(&journal->flush_work);
    pthread_cond_destroy(&journal->write_work);
    pthread_mutex_destroy(&journal->mutex);
    free(journal);
}

/* All memory is had here: commits cannot fail for want of it. */
static int
journal_alloc(struct vmfs_volume *vol, const struct journal_place *place, struct vmfs_journal **ret_journal)
{
    struct vmfs_journal *journal = calloc(1, sizeof(*journal));
    uint64_t ring = journal_ring_bytes(place);
    int r = 0;

    if (!journal)
        return -ENOMEM;
    journal->vol = vol;
    journal->place = *place;
    pthread_mutex_init(&journal->mutex, NULL);
    journal_cond_init(&journal->changed);
    journal_cond_init(&journal->flush_work);
    journal_cond_init(&journal->write_work);
    /* Two commits (one waiting, one being written) and the reserve take at most half of the ring, so that one can always
     * come in once the other half has been written home. */
    journal->fill_room = (uint32_t)journal_stream_room(MIN_OF(ROUND_DOWN((ring - JOURNAL_RESERVE_BYTES) / 4, 4096ull),
                                                              (uint64_t)JOURNAL_FILL_MAX));
    journal->tx_blocks_max = MIN_OF(journal->fill_room / RECORD_BYTES_MAX, (uint32_t)VMFS_TX_BLOCKS_MAX);
    journal->index_room = (unsigned)(ring / VMFS_BLOCK_BYTES) + 1;
    journal->relay = vol->relay ? relay_part(vol->relay, RELAY_JOURNAL, NULL) : NULL;
    journal->fill.stream = journal->relay ? journal->relay->data[0] : malloc(journal->fill_room);
    journal->flushing.stream = journal->relay ? journal->relay->data[1] : malloc(journal->fill_room);
    journal->commit_data = aligned_alloc(VMFS_BLOCK_BYTES, journal_commit_bytes(journal->fill_room));
    journal->index = calloc(journal->index_room, sizeof(*journal->index));
    if (!journal->fill.stream || !journal->flushing.stream || !journal->commit_data || !journal->index)
        r = -ENOMEM;
    assert(journal_commit_bytes(journal->fill_room) <= JOURNAL_COMMIT_MAX);
    if (r == 0)
        r = vmfs_tx_alloc(vol, &journal->tx);
    if (r == 0)
        r = vmfs_writeback_open(&journal->writeback);
    if (r < 0) {
        journal_free(journal);
        return r;
    }
    *ret_journal = journal;
    return 0;
}

/* Fills the ring around its last commit, unless that was done before and nothing of it is lost.  Writing also makes sectors readable
 * again.  A pool that has no room for it must not keep a host from mounting the volume. */
static int
journal_fill_ring(struct vmfs_journal *journal, const struct journal_end *end, bool has_lost_blocks)
{
    const struct journal_place *place = &journal->place;
    uint64_t kept = end->empty ? 0 : end->next_position - end->commit.position;
    int r = journal_ring_is_filled(journal->vol->queue, place, place->offset, &journal->is_filled);

    if (r < 0 || (journal->is_filled && !has_lost_blocks))
        return r;
    r = journal_ring_fill(journal->vol->queue, place, place->offset, end->next_position, journal_ring_bytes(place) - kept);
    journal->is_filled = r == 0;
    return journal_ring_is_refused(r) ? 0 : r;
}

/* Goes on after what an earlier incarnation of this life has written, which counts no more. */
static int
journal_begin(struct vmfs_journal *journal)
{
    struct journal_end end;
    struct journal_window window = { 0 };
    int r = journal_scan_end(journal->vol->queue, &journal->place, &window, &end);

    journal_window_free(&window);
    if (r == 0)
        r = journal_fill_ring(journal, &end, window.has_lost_blocks);
    if (r == 0)
        r = journal_ring_confirm_twin(journal->vol->queue, &journal->place, end.commit.twin, &journal->twin);
    if (r < 0)
        return r;
    journal->head_position = end.next_position;
    journal->previous_position = end.empty ? 0 : end.commit.position;
    journal->lsn_last = journal->lsn_durable = end.last_lsn;
    journal->lsn_tail = journal->published_lsn = end.last_lsn + 1;
    journal->published_position = journal->head_position;
    journal->anchor_position = UINT64_MAX;
    SCOPED_LOCK(&journal->mutex);
    return journal_flush_one(journal);
}

int
vmfs_journal_open(struct vmfs_volume *vol, uint64_t offset, uint64_t bytes, const struct vmfs_journal_options *options)
{
    struct lock_host self = lockspace_self(vol->ls);
    struct journal_place place = { .slot = self.slot, .generation = self.generation, .offset = offset, .bytes = bytes };
    struct vmfs_journal *journal;
    int r;

    memcpy(place.volume, vmfs_super_made_as(&vol->super), sizeof(place.volume));
    if (!journal_place_is_valid(&place, vol->super.size_bytes))
        return -EINVAL;
    r = journal_alloc(vol, &place, &journal);
    if (r < 0)
        return r;
    if (options)
        journal->options = *options;
    if (!journal->options.commit_ms)
        journal->options.commit_ms = 500;
    if (!journal->options.write_back_ms)
        journal->options.write_back_ms = 5000;
    vol->journal = journal;
    r = journal_begin(journal);
    if (r == 0)
        r = journal_threads_start(journal);
    if (r < 0) {
        vol->journal = NULL;
        journal_free(journal);
    }
    return r;
}

void
vmfs_journal_close(struct vmfs_volume *vol)
{
    if (!vol->journal)
        return;
    journal_threads_stop(vol->journal);
    assert(!vol->journal->tx_open);
    journal_free(vol->journal);
    vol->journal = NULL;
}

struct vmfs_tx *
vmfs_journal_tx(struct vmfs_volume *vol)
{
    return vol->journal->tx;
}

unsigned
vmfs_journal_tx_blocks_max(const struct vmfs_volume *vol)
{
    return vol->journal->tx_blocks_max;
}

/* --- transactions ------------------------------------------------------------------------------------------------------------------- */

/* Bytes that a commit of all that waits and of 'more' bytes would take, with the one being written and the reserve. */
static bool
journal_has_room(const struct vmfs_journal *journal, uint32_t more)
{
    uint64_t ring = journal_ring_bytes(&journal->place);

    /* The commit being written has moved the head already. */
    return journal->fill.bytes + more <= journal->fill_room &&
           journal_used(journal) + journal_commit_bytes((uint64_t)journal->fill.bytes + more) + JOURNAL_RESERVE_BYTES <= ring;
}

/* For a thread that must not wait. */
static void
journal_spin_while_open(const struct vmfs_journal *journal)
{
    uint64_t until_ns = 0;

    while (journal->tx_open && vmfs_hurry_retry(&until_ns))
        ;
}

int
vmfs_journal_enter(struct vmfs_volume *vol, unsigned blocks)
{
    struct vmfs_journal *journal = vol->journal;
    uint32_t more = blocks * RECORD_BYTES_MAX;
    bool has_waited = false;
    int r;

    assert(blocks <= journal->tx_blocks_max);
    if (vmfs_in_hurry())
        journal_spin_while_open(journal);
    SCOPED_LOCK(&journal->mutex);
    for (;;) {
        r = vmfs_locks_rights(vol);
        if (r < 0) {
            pthread_cond_broadcast(&journal->changed);      /* others may have left the turn to this thread */
            return r;
        }
        bool yields = journal->tx_waiters && journal->tx_overtakes >= JOURNAL_OVERTAKES_MAX && !has_waited && !vmfs_in_hurry();
        if (!journal->tx_open && !yields && journal_has_room(journal, more))
            break;
        if (vmfs_in_hurry())
            return -EAGAIN;
        if (journal->tx_brief) {
            /* Sleeping would take much longer than that. */
            pthread_mutex_unlock(&journal->mutex);
            sched_yield();
            pthread_mutex_lock(&journal->mutex);
        } else if (!journal->tx_open && !yields) {
            /* Room comes from the flusher (memory) or the writer (ring). */
            journal->space_waiters++;
            journal->room_wanted = true;
            pthread_cond_signal(&journal->flush_work);
            pthread_cond_signal(&journal->write_work);
            pthread_cond_wait(&journal->changed, &journal->mutex);
            journal->space_waiters--;
        } else {
            journal->tx_waiters++;
            pthread_cond_wait(&journal->changed, &journal->mutex);
            journal->tx_waiters--;
            has_waited = true;
        }
    }
    journal->tx_overtakes = journal->tx_waiters && !has_waited ? journal->tx_overtakes + 1 : 0;
    journal->tx_open = true;
    return 0;
}

int
vmfs_journal_try(struct vmfs_volume *vol)
{
    struct vmfs_journal *journal = vol->journal;
    int r;

    journal_spin_while_open(journal);
    SCOPED_LOCK(&journal->mutex);
    r = journal->tx_open ? -EAGAIN : vmfs_locks_rights(vol);
    if (r == 0)
        journal->tx_open = journal->tx_brief = true;
    return r;
}

void
vmfs_journal_leave(struct vmfs_volume *vol)
{
    struct vmfs_journal *journal = vol->journal;

    SCOPED_LOCK(&journal->mutex);
    assert(journal->tx_open);
    journal->tx_open = journal->tx_brief = false;
    pthread_cond_broadcast(&journal->changed);
}

/* A block whose records in this commit have outgrown it gets a full image, into which they can be merged (journal_merge.h). */
static bool
journal_takes_image(const struct vmfs_journal *journal, struct vmfs_cached *cached, bool needed)
{
    if (cached->fill_lsn != journal->fill.first_lsn) {
        cached->fill_lsn = journal->fill.first_lsn;
        cached->fill_bytes = 0;
    }
    if (cached->fill_bytes == UINT32_MAX)
        return needed;
    cached->fill_bytes += (uint32_t)journal_record_bytes(cached->tx_lines);
    if (needed || cached->fill_bytes > 2 * RECORD_BYTES_MAX)
        cached->fill_bytes = UINT32_MAX;
    return cached->fill_bytes == UINT32_MAX;
}

/* Appends one record; with the mutex held. */
static void
journal_append_one(struct vmfs_journal *journal, struct vmfs_cached *cached, uint64_t lsn)
{
    const struct vmfs_disk_header *header = cached->buf.header;
    bool full = journal_takes_image(journal, cached, vmfs_cache_needs_full(journal->vol, cached));
    struct journal_record record = {
        .lsn = lsn,
        .block = cached->buf.block,
        .version = le64toh(header->sequence),
        .lines = full ? JOURNAL_LINES_FULL : cached->tx_lines,
        .flags = cached->tx_fresh ? JOURNAL_RECORD_FRESH : 0,
        .type = le16toh(header->type),
        .shift = cached->tx_shift,
    };

    assert(!cached->tx_fresh || full);
    assert(journal->fill.bytes + journal_record_bytes(record.lines) <= journal->fill_room);
    vmfs_vlock_root(vmfs_vlock_of(journal->vol, cached->buf.lock), &record.lock, &record.lock_sequence);
    journal_locks_add(&journal->new_locks, record.lock);
    journal->fill.bytes += (uint32_t)journal_record_encode(&record, cached->buf.data,
                                                            journal->fill.stream + journal->fill.bytes);
    journal->fill.records++;
    vmfs_cache_committed(journal->vol, cached, lsn, full);
}

uint64_t
vmfs_journal_append(struct vmfs_volume *vol, struct vmfs_cached **blocks, unsigned count, _Atomic uint64_t *note)
{
    struct vmfs_journal *journal = vol->journal;
    uint64_t lsn;

    SCOPED_LOCK(&journal->mutex);
    assert(journal->tx_open);
    if (count == 0)
        return journal->lsn_last;
    lsn = ++journal->lsn_last;
    if (!journal->fill.first_lsn)
        journal->fill.first_lsn = lsn;
    journal->fill.last_lsn = lsn;
    for (unsigned i = 0; i < count; i++)
        journal_append_one(journal, blocks[i], lsn);
    if (note)
        *note = lsn;
    if (journal->relay)
        journal_relay_mark(journal->relay, &journal->fill);
    journal->stats.transactions++;
    if (journal->fill.bytes >= journal_fill_mark(journal))
        pthread_cond_signal(&journal->flush_work);
    if (journal_used(journal) > journal_ring_bytes(&journal->place) / 2 || vmfs_cache_is_crowded(vol))
        pthread_cond_signal(&journal->write_work);
    return lsn;
}

/* --- waiting ------------------------------------------------------------------------------------------------------------------------ */

void
vmfs_journal_begin_sync(struct vmfs_volume *vol)
{
    struct vmfs_journal *journal = vol->journal;

    SCOPED_LOCK(&journal->mutex);
    journal->lsn_wanted = journal->lsn_last;
    pthread_cond_signal(&journal->flush_work);
}

int
vmfs_sync(struct vmfs_volume *vol, uint64_t lsn)
{
    struct vmfs_journal *journal = vol->journal;

    if (!journal)
        return vol->read_only ? 0 : atomic_load(&vol->failed);
    SCOPED_LOCK(&journal->mutex);
    if (lsn == 0)
        lsn = journal->lsn_last;
    assert(lsn <= journal->lsn_last);
    while (journal->lsn_durable < lsn) {
        int failed = atomic_load(&vol->failed);

        if (failed)
            return failed;
        journal->lsn_wanted = MAX_OF(journal->lsn_wanted, lsn);
        pthread_cond_signal(&journal->flush_work);
        pthread_cond_wait(&journal->changed, &journal->mutex);
    }
    return 0;
}

bool
vmfs_is_durable(struct vmfs_volume *vol, uint64_t lsn)
{
    if (lsn == 0 || !vol->journal)
        return lsn == 0;
    SCOPED_LOCK(&vol->journal->mutex);
    return vol->journal->lsn_durable >= lsn;
}

bool
vmfs_journal_is_full(struct vmfs_volume *vol)
{
    SCOPED_LOCK(&vol->journal->mutex);
    return vol->journal->space_waiters > 0;
}

uint64_t
vmfs_journal_tail(struct vmfs_volume *vol)
{
    SCOPED_LOCK(&vol->journal->mutex);
    return vol->journal->published_lsn - 1;
}

uint64_t
vmfs_journal_last_lsn(struct vmfs_volume *vol)
{
    SCOPED_LOCK(&vol->journal->mutex);
    return vol->journal->lsn_last;
}

int
vmfs_journal_advance(struct vmfs_volume *vol, bool publish)
{
    struct vmfs_journal *journal = vol->journal;
    uint64_t tail;

    SCOPED_LOCK(&journal->mutex);
    tail = journal->lsn_tail = journal_tail_now(journal);
    while (publish && journal->published_lsn < tail && journal_may_publish(journal)) {
        int failed = atomic_load(&vol->failed);

        if (failed)
            return failed;
        journal->publish_wanted = true;
        pthread_cond_signal(&journal->flush_work);
        pthread_cond_wait(&journal->changed, &journal->mutex);
    }
    return atomic_load(&vol->failed);
}

int
vmfs_checkpoint(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    struct vmfs_vlock *vlock = lock ? vmfs_vlock_of(vol, lock) : NULL;
    uint64_t lsn;
    bool left = true;
    int r = 0;

    if (!vol->journal)
        return atomic_load(&vol->failed);
    lsn = vmfs_journal_last_lsn(vol);
    while (r == 0 && left)
        r = vmfs_writeback_round(vol, vol->journal->writeback, vlock, lsn, &left);
    if (r == 0)
        r = vmfs_journal_advance(vol, lock == NULL);
    return r;
}

const struct journal_place *
vmfs_journal_place_of(const struct vmfs_volume *vol)
{
    return &vol->journal->place;
}

int
vmfs_journal_set_twin(struct vmfs_volume *vol, uint64_t offset)
{
    struct vmfs_journal *journal = vol->journal;

    pthread_mutex_lock(&journal->mutex);
    journal->twin = offset;
    pthread_mutex_unlock(&journal->mutex);

    /* The twin has none of the commits so far. */
    int r = vmfs_checkpoint(vol, NULL);

    SCOPED_LOCK(&journal->mutex);
    while (r == 0 && journal->written_twin != offset) {
        journal->publish_wanted = true;
        pthread_cond_signal(&journal->flush_work);
        pthread_cond_wait(&journal->changed, &journal->mutex);
        r = atomic_load(&vol->failed);
    }
    return r;
}

void
vmfs_journal_stats(struct vmfs_volume *vol, struct vmfs_journal_stats *ret_stats)
{
    struct vmfs_journal *journal = vol->journal;

    SCOPED_LOCK(&journal->mutex);
    *ret_stats = journal->stats;
    ret_stats->lsn_last = journal->lsn_last;
    ret_stats->lsn_durable = journal->lsn_durable;
    ret_stats->lsn_tail = journal->published_lsn;
    ret_stats->used_bytes = journal_used(journal);
    ret_stats->twin = journal->written_twin;
    ret_stats->size_bytes = journal_ring_bytes(&journal->place);
}
