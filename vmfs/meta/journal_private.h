/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The journal in memory; for journal.c (transactions and their waiters) and journal_flush.c (the two threads).
 *
 *      vmfs_tx_commit --> fill ---flusher takes it---> being written --- durable ---> at home --- tail moves ---> free
 *
 *      position:       tail_position                        head_position
 *      ring:      free | commits on disk (index)  | being written | free ...
 *
 * Room.  A transaction enters only if all that could be waiting with it, one commit being written, and it at its largest fit
 * between head and the published tail (that in the last durable commit, so that a torn commit can not have overwritten what
 * replay needs), with RESERVE blocks left over, so that the tail can always be published.
 */
#ifndef BOTELLA_VMFS_META_JOURNAL_PRIVATE_H
#define BOTELLA_VMFS_META_JOURNAL_PRIVATE_H

#include "vmfs/meta/journal.h"
#include "vmfs/meta/journal_format.h"

#include <pthread.h>

#define JOURNAL_RESERVE_BYTES (4u * VMFS_BLOCK_BYTES)
#define JOURNAL_FILL_MAX      (4u << 20)
#define JOURNAL_FILL_REST     (3u << 19)

/* Records of transactions that wait for the flusher. */
struct journal_fill {
    uint8_t *stream;
    uint32_t bytes, records;
    uint64_t first_lsn, last_lsn;       /* first_lsn 0: empty */
};

/* A commit on disk, not before the published tail. */
struct journal_index {
    uint64_t position, last_lsn;
};

/* A deletion begins its next transaction before a writer has woken up, and would keep it waiting until its last. */
#define JOURNAL_OVERTAKES_MAX 4u

struct vmfs_journal {
    struct vmfs_volume *vol;
    struct journal_relay *relay;        /* both streams lie there; NULL: they are our own */
    struct journal_place place;
    struct vmfs_journal_options options;
    struct vmfs_tx *tx;
    struct vmfs_writeback *writeback;

    pthread_mutex_t mutex;              /* lock order: this, then the cache's */
    pthread_cond_t changed;             /* durable LSN, tail, room, transaction closed, failure */
    pthread_cond_t flush_work, write_work;
    pthread_t flusher, writer;
    bool flusher_started, writer_started, stopping, writer_stopping;

    _Atomic bool tx_open;               /* may be read without the mutex, as a hint */
    bool tx_brief;                      /* by vmfs_journal_try(): for a few microseconds */
    unsigned tx_waiters;                /* threads that sleep until it is their turn */
    unsigned tx_overtakes;              /* transactions in a row that began before theirs */
    struct journal_fill fill, flushing;
    uint32_t fill_room;                 /* bytes of each stream */
    uint64_t due_ms;                    /* when 'fill' is committed at the latest; 0: not set yet */
    unsigned tx_blocks_max;
    uint8_t *commit_data;               /* the blocks of the commit being written */

    uint64_t lsn_last;                  /* given out */
    uint64_t lsn_wanted;                /* somebody waits for it to be durable */
    uint64_t lsn_durable;
    uint64_t lsn_tail;                  /* nothing below is needed any more; published_lsn <= it */
    uint64_t published_lsn, published_position;
    bool publish_wanted;
    uint64_t head_position, previous_position;
    uint64_t anchor_position;           /* of the last anchor written */
    uint64_t twin;                      /* byte offset of the twin of the next commit; 0: there is none */
    uint64_t written_twin;              /* ... and of the last durable one */
    bool is_filled;
    struct journal_locks new_locks;     /* named by the transactions after 'locks_lsn' */
    struct journal_locks old_locks;     /* ... and by those up to it, unless they are before the tail */
    uint64_t locks_lsn;
    struct journal_index *index;        /* a ring of its own */
    unsigned index_room, index_first, index_count;

    unsigned space_waiters;
    bool room_wanted;                   /* one of them has signalled since the writer's round began */
    uint64_t lsn_old;                   /* dirty since the last but one look of the writer: goes home */
    uint64_t lsn_looked;
    struct vmfs_journal_stats stats;
};

/* Bytes of the ring that are in use up to the head. */
static inline uint64_t
journal_used(const struct vmfs_journal *journal)
{
    return journal->head_position - journal->published_position;
}

/* With so many bytes waiting, the flusher merges or commits them.  The rest is room for the transactions that come meanwhile. */
static inline uint32_t
journal_fill_mark(const struct vmfs_journal *journal)
{
    uint32_t rest = journal->fill_room / 8 * 5;

    return journal->fill_room - (rest < JOURNAL_FILL_REST ? rest : JOURNAL_FILL_REST);
}

int journal_threads_start(struct vmfs_journal *journal) BOT_CHECK_RESULT;
void journal_threads_stop(struct vmfs_journal *journal);
/* Writes one commit of what waits (an empty one to publish the tail); called and returns with the mutex held. */
int journal_flush_one(struct vmfs_journal *journal) BOT_CHECK_RESULT;
/* Position of the commit with the transaction 'lsn', if it is on disk; else 'none'. */
uint64_t journal_position_of(const struct vmfs_journal *journal, uint64_t lsn, uint64_t none);
/* Whether publishing the tail has a purpose, and room. */
bool journal_may_publish(const struct vmfs_journal *journal);
/* The tail as it is now: the lowest LSN that is still needed. */
uint64_t journal_tail_now(struct vmfs_journal *journal);

#endif
