/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The journal of this host: opening and closing, and what tx.c and writeback.c need of it.  Users of transactions need core.h
 * only.
 */
#ifndef BOTELLA_VMFS_META_JOURNAL_H
#define BOTELLA_VMFS_META_JOURNAL_H

#include "vmfs/core.h"

struct journal_place;
struct vmfs_cached;

/* A transaction changes at most so many blocks (less in a small journal: vmfs_journal_tx_blocks_max()). */
#define VMFS_TX_BLOCKS_MAX 256

struct vmfs_journal_options {
    uint32_t commit_ms;         /* what nobody waits for is committed after so long; 0: 500 */
    uint32_t write_back_ms;     /* what is dirty for longer goes home, so that replay stays short; 0: 5000 */
    bool no_background;         /* tests: nothing happens but in vmfs_sync(), vmfs_checkpoint() and when space is needed */
};

/*
 * Opens the journal in the 'bytes' at byte 'offset' of the LUN (multiples of 4 KiB) for this life of the host, whose journal
 * of an earlier incarnation has been replayed.  Writes a first commit, after which nothing older counts.  Starts two
 * threads: the flusher (commits) and the writer (home writes).  'options' may be NULL.
 * Errors: -EINVAL (too small), -ENOMEM, I/O.
 */
int vmfs_journal_open(struct vmfs_volume *vol, uint64_t offset, uint64_t bytes, const struct vmfs_journal_options *options)
    BOT_CHECK_RESULT;
/* Ends it: checkpoint first if everything shall be at home (what is not is forgotten: replay will bring it).  NULL is fine. */
void vmfs_journal_close(struct vmfs_volume *vol);

const struct journal_place *vmfs_journal_place_of(const struct vmfs_volume *vol);
/* From now on, commits also go to the filled twin at byte 'offset', which belongs to our slot.  Returns when the twin alone would
 * do for a replay.  Outside of transactions. */
int vmfs_journal_set_twin(struct vmfs_volume *vol, uint64_t offset) BOT_CHECK_RESULT;

/* How many blocks a transaction may ask for. */
unsigned vmfs_journal_tx_blocks_max(const struct vmfs_volume *vol);

/* Begins the commit that a later vmfs_sync() is going to wait for. */
void vmfs_journal_begin_sync(struct vmfs_volume *vol);

/* Whether a transaction waits for blocks to go home. */
bool vmfs_journal_is_full(struct vmfs_volume *vol);

/* Marks the volume failed with 'error' (the first one stays), gives it up, and wakes all that wait. */
void vmfs_volume_fail(struct vmfs_volume *vol, int error);

struct vmfs_journal_stats {
    uint64_t commits, transactions, bytes, tail_commits, merges;
    uint64_t lsn_last, lsn_durable, lsn_tail;
    uint64_t used_bytes, size_bytes;
    uint64_t twin;              /* its byte offset; 0: commits have one copy */
};
void vmfs_journal_stats(struct vmfs_volume *vol, struct vmfs_journal_stats *ret_stats);

/* --- for tx.c --------------------------------------------------------------------------------------------------------------- */

/* Waits for the right to be the one open transaction and for room for 'blocks' full blocks, in memory and in the journal. */
int vmfs_journal_enter(struct vmfs_volume *vol, unsigned blocks) BOT_CHECK_RESULT;
/* The same right if nobody has it, and no room; else -EAGAIN. */
int vmfs_journal_try(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Appends the transaction's records (one for each of 'count' blocks) and makes the blocks dirty; returns its LSN.  A
 * transaction without blocks gets the LSN of the one before.  '*note' (may be NULL) gets it before it counts. */
uint64_t vmfs_journal_append(struct vmfs_volume *vol, struct vmfs_cached **blocks, unsigned count, _Atomic uint64_t *note);
/* Lets the next one in. */
void vmfs_journal_leave(struct vmfs_volume *vol);

/* --- for writeback.c -------------------------------------------------------------------------------------------------------- */

/* Recomputes the tail from what is still dirty; wakes those that wait for room.  With 'publish' writes it to the LUN. */
int vmfs_journal_advance(struct vmfs_volume *vol, bool publish) BOT_CHECK_RESULT;
/* The LSN of the last transaction committed in memory. */
uint64_t vmfs_journal_last_lsn(struct vmfs_volume *vol);

#endif
