/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The journal's threads.
 *
 * The flusher takes all that waits and writes it as one commit; meanwhile more can gather, so that the slower the LUN is, the
 * more share a commit.  With a volatile cache in the array: flush (whatever data the transactions point to is durable before
 * them, as it was written before they were committed), then the commit with FUA.
 *
 * That flush stalls a guest that writes into thin space.  So when only the buffer is filling up, and nobody waits for a commit,
 * the flusher first merges the records of each block (journal_merge.h); if that makes room, the commit waits for its time.
 *
 * The writer brings blocks home: what is older than two of its periods, so that replay stays short; and when the ring or the
 * cache fills, until there is room again.
 */
#include "vmfs/meta/journal.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/meta/buf.h"
#include "vmfs/meta/flush.h"
#include "vmfs/meta/journal_merge.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/meta/journal_relay.h"
#include "vmfs/meta/journal_ring.h"
#include "vmfs/pool.h"
#include "vmfs/meta/writeback.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* --- commits ------------------------------------------------------------------------------------------------------------------------ */

uint64_t
journal_tail_now(struct vmfs_journal *journal)
{
    uint64_t first = vmfs_cache_first_lsn(journal->vol);

    return MIN_OF(first, journal->lsn_last + 1);
}

uint64_t
journal_position_of(const struct vmfs_journal *journal, uint64_t lsn, uint64_t none)
{
    for (unsigned i = 0; i < journal->index_count; i++) {
        const struct journal_index *entry = &journal->index[(journal->index_first + i) % journal->index_room];

        if (entry->last_lsn >= lsn)
            return entry->position;
    }
    return none;
}

bool
journal_may_publish(const struct vmfs_journal *journal)
{
    uint64_t ring = journal_ring_bytes(&journal->place);

    /* An empty commit takes a block: it must free one, or there is plenty. */
    return journal->published_lsn < journal->lsn_tail &&
           (journal_used(journal) < ring / 2 ||
            journal_position_of(journal, journal->lsn_tail, journal->head_position) > journal->published_position);
}

static int
journal_flush_data(struct vmfs_volume *vol)
{
    struct vmfs_pool_wait wait = { .flush = true, .blocks = true };
    int r;

    do
        r = vmfs_flush_all(vol);
    while (vmfs_pool_again(vol, r, &wait));
    return r;
}

static int
journal_write(struct vmfs_journal *journal, const struct journal_commit *commit)
{
    struct vmfs_volume *vol = journal->vol;
    struct vmfs_pool_wait wait = { .blocks = true };
    int r = vol->lun->info.volatile_cache ? journal_flush_data(vol) : 0;

    if (r < 0)
        return r;
    do
        r = journal_ring_write(vol->queue, &journal->place, commit, journal->commit_data);
    while (vmfs_pool_again(vol, r, &wait));
    return r;
}

/* Now and then, so that reading begins near the end.  A twin is found only by its anchor, so a new one gets it at once. */
static int
journal_write_anchor(struct vmfs_journal *journal, const struct journal_commit *commit)
{
    uint64_t ring = journal_ring_bytes(&journal->place);
    struct vmfs_pool_wait wait = { .blocks = true };
    int r;

    if (journal->anchor_position != UINT64_MAX && commit->position - journal->anchor_position < ring / 8 &&
        commit->twin == journal->written_twin)
        return 0;
    journal->anchor_position = commit->position;
    do
        r = journal_ring_anchor(journal->vol->queue, &journal->place, commit);
    while (vmfs_pool_again(journal->vol, r, &wait));
    return r;
}

/* Names in 'commit' the locks that have changes from its tail on, and forgets older ones. */
static void
journal_name_changes(struct vmfs_journal *journal, struct journal_commit *commit)
{
    if (commit->tail_lsn > commit->last_lsn)
        journal->new_locks = (struct journal_locks){ 0 };
    if (commit->tail_lsn > journal->locks_lsn) {
        journal->old_locks = journal->new_locks;
        journal->new_locks = (struct journal_locks){ 0 };
        journal->locks_lsn = commit->last_lsn;
    }
    for (size_t i = 0; i < sizeof(commit->changed.bits); i++)
        commit->changed.bits[i] = journal->new_locks.bits[i] | journal->old_locks.bits[i];
    commit->traits |= JOURNAL_TRAIT_CHANGED;
}

/* The commit is durable: what it published counts. */
static void
journal_written(struct vmfs_journal *journal, const struct journal_commit *commit)
{
    struct journal_index *entry;

    assert(journal->index_count < journal->index_room);
    entry = &journal->index[(journal->index_first + journal->index_count) % journal->index_room];
    entry->position = commit->position;
    entry->last_lsn = commit->last_lsn;
    journal->index_count++;
    journal->published_lsn = commit->tail_lsn;
    journal->published_position = commit->tail_position;
    while (journal->index[journal->index_first].position < commit->tail_position) {
        journal->index_first = (journal->index_first + 1) % journal->index_room;
        journal->index_count--;
    }
    journal->lsn_durable = commit->last_lsn;
    journal->written_twin = commit->twin;
    lockspace_set_journal_end(journal->vol->ls, commit->position + journal_commit_bytes(commit->stream_bytes));
    journal->stats.commits++;
    journal->stats.tail_commits += commit->records == 0;
    journal->stats.bytes += journal_commit_bytes(commit->stream_bytes);
}

int
journal_flush_one(struct vmfs_journal *journal)
{
    struct journal_fill taken = journal->fill;
    struct journal_commit commit = {
        .incarnation = lockspace_incarnation(journal->vol->ls),
        .position = journal->head_position,
        .previous = journal->previous_position,
        .first_lsn = taken.first_lsn ? taken.first_lsn : journal->lsn_last + 1,
        .last_lsn = journal->lsn_last,
        .stream_bytes = taken.bytes,
        .records = taken.records,
        .twin = journal->twin,
        .traits = journal->is_filled ? JOURNAL_TRAIT_FILLED : 0,
    };
    uint64_t bytes = journal_commit_bytes(commit.stream_bytes);
    int r;

    journal->lsn_tail = commit.tail_lsn = journal_tail_now(journal);
    commit.tail_position = journal_position_of(journal, commit.tail_lsn, commit.position);
    journal_name_changes(journal, &commit);
    /* One block stays free for the mark of who replays this journal. */
    assert(commit.position + bytes + VMFS_BLOCK_BYTES - journal->published_position <= journal_ring_bytes(&journal->place));
    journal->fill = journal->flushing;
    journal->fill.bytes = journal->fill.records = 0;
    journal->fill.first_lsn = journal->fill.last_lsn = 0;
    journal->flushing = taken;
    journal->head_position += bytes;
    journal->previous_position = commit.position;
    journal->publish_wanted = false;
    journal->due_ms = 0;
    pthread_mutex_unlock(&journal->mutex);
    journal_commit_encode(&journal->place, &commit, taken.stream, journal->commit_data);
    r = journal_write(journal, &commit);
    if (r == 0)
        r = journal_write_anchor(journal, &commit);
    pthread_mutex_lock(&journal->mutex);
    if (r == 0)
        journal_written(journal, &commit);
    return r;
}

static void
cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *mutex, uint32_t ms)
{
    struct timespec until = clock_monotonic_after_ms(ms);

    pthread_cond_timedwait(cond, mutex, &until);
}

static bool
flusher_is_awaited(const struct vmfs_journal *journal)
{
    return journal->publish_wanted || journal->lsn_wanted > journal->lsn_durable;
}

static bool
flusher_has_work(const struct vmfs_journal *journal)
{
    return flusher_is_awaited(journal) ||
           (journal->fill.bytes > 0 && (journal->space_waiters > 0 || journal->fill.bytes >= journal_fill_mark(journal)));
}

/* How long the records that wait may still do so; counted from the first time that this is asked. */
static uint32_t
flusher_left_ms(struct vmfs_journal *journal)
{
    uint64_t now = clock_now_ms();

    if (!journal->due_ms || journal->options.no_background)
        journal->due_ms = now + journal->options.commit_ms;
    return journal->due_ms > now ? (uint32_t)(journal->due_ms - now) : 0;
}

/* Merges what waits into the other stream, whose commit is durable.  True: that has made room, and no commit is needed yet. */
static bool
flusher_merge(struct vmfs_journal *journal)
{
    struct journal_fill merged = { .stream = journal->flushing.stream };

    if (flusher_is_awaited(journal) || journal->fill.bytes < journal_fill_mark(journal) || !flusher_left_ms(journal) ||
        journal_merge(&journal->fill, &merged) < 0)
        return false;
    journal->flushing = (struct journal_fill){ .stream = journal->fill.stream };
    journal->fill = merged;
    if (journal->relay) {           /* in between, both have the same transactions, and the next daemon writes one of them */
        journal_relay_mark(journal->relay, &journal->fill);
        journal_relay_mark(journal->relay, &journal->flushing);
    }
    journal->stats.merges++;
    pthread_cond_broadcast(&journal->changed);
    return merged.bytes <= journal_fill_mark(journal) / 4 * 3;
}

static void *
flusher_thread(void *arg)
{
    struct vmfs_journal *journal = arg;
    bool merged = false;

    pthread_mutex_lock(&journal->mutex);
    while (!journal->stopping) {
        int r;

        if (atomic_load(&journal->vol->failed)) {
            pthread_cond_broadcast(&journal->changed);      /* a failure during an unmount wakes no waiter by itself */
            pthread_cond_wait(&journal->flush_work, &journal->mutex);
            continue;
        }
        if (merged || !flusher_has_work(journal)) {         /* who still lacks room after a merge signals again */
            merged = false;
            if (journal->options.no_background || journal->fill.bytes == 0)
                pthread_cond_wait(&journal->flush_work, &journal->mutex);
            else
                cond_wait_ms(&journal->flush_work, &journal->mutex, flusher_left_ms(journal));
            if (journal->stopping || atomic_load(&journal->vol->failed) ||
                (!flusher_has_work(journal) && (journal->options.no_background || journal->fill.bytes == 0)))
                continue;
        }
        merged = flusher_merge(journal);
        if (merged)
            continue;
        r = journal_flush_one(journal);
        if (r < 0) {
            pthread_mutex_unlock(&journal->mutex);
            vmfs_volume_fail(journal->vol, r);
            pthread_mutex_lock(&journal->mutex);
        }
        pthread_cond_broadcast(&journal->changed);
    }
    pthread_mutex_unlock(&journal->mutex);
    return NULL;
}

/* --- the writer --------------------------------------------------------------------------------------------------------------------- */

/* Up to which LSN blocks shall go home now; 0: none. */
static uint64_t
writer_goal(struct vmfs_journal *journal, bool period_over)
{
    uint64_t ring = journal_ring_bytes(&journal->place), used = journal_used(journal);

    if (period_over && !journal->options.no_background) {
        journal->lsn_old = journal->lsn_looked;
        journal->lsn_looked = journal->lsn_last;
    }
    /* Enough to get well below the mark: the older half of what the ring holds. */
    if (journal->space_waiters > 0 ||
        (!journal->options.no_background && (used > ring / 2 || vmfs_cache_is_crowded(journal->vol))))
        return journal->lsn_tail + (journal->lsn_last + 1 - journal->lsn_tail) / 2;
    return journal->lsn_old;
}

/* One round; with the mutex held, released meanwhile.  Returns whether another may get further.  The tail is published when room is
 * short, and at leisure when a period is over, so that what was freed can be used again. */
static bool
writer_round(struct vmfs_journal *journal, uint64_t goal, bool period_over)
{
    struct vmfs_volume *vol = journal->vol;
    uint64_t tail = journal->lsn_tail, published = journal->published_lsn, ring = journal_ring_bytes(&journal->place);
    bool left = false, publish = period_over || journal->space_waiters > 0 || journal_used(journal) > ring / 4;
    int r;

    journal->room_wanted = false;
    pthread_mutex_unlock(&journal->mutex);
    r = vmfs_writeback_round(vol, journal->writeback, NULL, goal, &left);
    if (r == 0)
        r = vmfs_journal_advance(vol, publish);
    if (r < 0)
        vmfs_volume_fail(vol, r);
    pthread_mutex_lock(&journal->mutex);

    /* A tail that has moved within one commit frees nothing, so it is not published and wakes nobody who would signal again. */
    return left || journal->lsn_tail != tail || journal->published_lsn != published || journal->room_wanted;
}

static void *
writer_thread(void *arg)
{
    struct vmfs_journal *journal = arg;
    uint64_t period_ms = journal->options.write_back_ms, next_ms = clock_now_ms() + period_ms;

    pthread_mutex_lock(&journal->mutex);
    while (!journal->writer_stopping) {
        bool over = clock_now_ms() >= next_ms;
        uint64_t goal = atomic_load(&journal->vol->failed) ? 0 : writer_goal(journal, over);

        if (over)
            next_ms = clock_now_ms() + period_ms;
        if (goal > 0 && (goal >= journal->lsn_tail || (over && journal->published_lsn < journal->lsn_tail)) &&
            writer_round(journal, goal, over))
            continue;
        if (journal->writer_stopping)
            break;
        if (atomic_load(&journal->vol->failed))
            pthread_cond_broadcast(&journal->changed);      /* as in the flusher */
        if (journal->options.no_background || atomic_load(&journal->vol->failed))
            pthread_cond_wait(&journal->write_work, &journal->mutex);
        else
            cond_wait_ms(&journal->write_work, &journal->mutex, (uint32_t)period_ms);
    }
    pthread_mutex_unlock(&journal->mutex);
    return NULL;
}

/* --- start and stop ------------------------------------------------------------------------------------------------------------------ */

int
journal_threads_start(struct vmfs_journal *journal)
{
    int r = pthread_create(&journal->flusher, NULL, flusher_thread, journal);

    if (r)
        return -r;
    journal->flusher_started = true;
    r = pthread_create(&journal->writer, NULL, writer_thread, journal);
    if (r) {
        journal_threads_stop(journal);
        return -r;
    }
    journal->writer_started = true;
    return 0;
}

void
journal_threads_stop(struct vmfs_journal *journal)
{
    /* The writer first: it may wait for the flusher. */
    pthread_mutex_lock(&journal->mutex);
    journal->writer_stopping = true;
    pthread_cond_broadcast(&journal->write_work);
    pthread_mutex_unlock(&journal->mutex);
    if (journal->writer_started)
        pthread_join(journal->writer, NULL);
    pthread_mutex_lock(&journal->mutex);
    journal->stopping = true;
    pthread_cond_broadcast(&journal->flush_work);
    pthread_mutex_unlock(&journal->mutex);
    if (journal->flusher_started)
        pthread_join(journal->flusher, NULL);
    journal->writer_started = journal->flusher_started = false;
}
