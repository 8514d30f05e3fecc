/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Cached metadata blocks, as buf.c, tx.c, writeback.c and vlock.c share them.  Everybody else uses struct vmfs_buf (core.h).
 *
 * Life of a block
 *
 *      READING --> clean <----------------------------------------.
 *         |          | commit: FULL image in the journal            | home write and flush done,
 *         v          v   first_lsn = last_lsn = its LSN             | not changed meanwhile
 *      FAILED      dirty --- copied for writing home ---> writing --'
 *                    ^   commit: changed lines only          |
 *                    |   last_lsn grows                      | changed meanwhile: FULL image again (a home write may be
 *                    '---------------------------------------'  torn), first_lsn = the LSN of that image
 *
 * The journal's tail never passes the first_lsn of a dirty block.  So whatever is not at home is in the journal from a full
 * image on, and replay can ignore lines of a block whose full image is no longer there: they are at home.
 *
 * All fields are protected by the cache's mutex, but for the content: that is changed only by the owner of the open
 * transaction, between vmfs_tx_change() and commit or abort; meanwhile 'in_tx' keeps it from being copied.
 */
#ifndef BOTELLA_VMFS_META_BUF_H
#define BOTELLA_VMFS_META_BUF_H

#include "vmfs/meta/journal_format.h"

#include <sys/queue.h>

struct vmfs_vlock;

#define VMFS_BUF_MAGIC 0x66754276u
#define VMFS_CACHE_BYTES (56ull << 20)  /* the base size, from which it can grow (budget.h) */

enum vmfs_buf_state { VMFS_BUF_READING, VMFS_BUF_VALID, VMFS_BUF_FAILED };

struct vmfs_cached {
    struct vmfs_buf buf;                /* first: what others see */
    uint32_t magic;
    enum vmfs_buf_state state;
    int error;                          /* FAILED: why */
    uint32_t refs;
    bool hashed;                        /* found by its block number and lock; false once dropped */
    bool idle;                          /* on the list of those that may be evicted */
    uint32_t idle_since;                /* the round of vmfs_cache_age() in which it came there */
    struct vmfs_vlock *vlock;           /* whose list it is on while hashed */
    LIST_ENTRY(vmfs_cached) hash_link;
    TAILQ_ENTRY(vmfs_cached) idle_link;
    LIST_ENTRY(vmfs_cached) lock_link;
    TAILQ_ENTRY(vmfs_cached) dirty_link;
    /* dirty state */
    uint64_t first_lsn;                 /* of the full image that replay needs; 0 = clean */
    uint64_t last_lsn;                  /* of the newest change */
    bool writing;                       /* a copy is on its way home ... */
    uint64_t copy_lsn;                  /* ... with changes up to here ... */
    uint64_t next_first_lsn;            /* ... and a full image since is here; 0 = none */
    uint32_t clean_crc;                 /* of a clean block's content, to catch changes outside of transactions */
    /* the journal's, under its mutex */
    uint64_t fill_lsn;                  /* the first LSN of the last commit that has records of it ... */
    uint32_t fill_bytes;                /* ... and their size there, until one is a full image: then UINT32_MAX */
    /* the open transaction */
    bool in_tx;
    bool tx_fresh;                      /* made in it */
    uint64_t tx_lines;                  /* bit n: line n is said to change */
    struct journal_shift tx_shift;      /* the longest of vmfs_tx_shift() */
    uint8_t *tx_undo;                   /* content before */
};

static inline struct vmfs_cached *
vmfs_cached_of(struct vmfs_buf *buf)
{
    return (struct vmfs_cached *)buf;
}

/* Opens the cache of a volume, whose limit is 'base_bytes' until it is raised.  -ENOMEM. */
int vmfs_cache_open(struct vmfs_volume *vol, uint64_t base_bytes) BOT_CHECK_RESULT;
/* Frees it; nothing may be referenced any more; dirty blocks are forgotten (all are clean after a checkpoint). NULL is fine. */
void vmfs_cache_close(struct vmfs_volume *vol);

/* Drops all blocks under 'vlock' from the cache: the next vmfs_buf_get() reads them again.  Blocks that are still referenced
 * live on, unseen, until they are put.  None may be dirty, unless the volume has failed. */
void vmfs_cache_drop(struct vmfs_volume *vol, struct vmfs_vlock *vlock);
/* Drops those that are clean: the same place begins a new life, for which nothing counts that was read before. */
void vmfs_cache_drop_clean(struct vmfs_volume *vol, struct vmfs_vlock *vlock);

/* Changes that field of a clean block, whose home has just been changed likewise. */
void vmfs_cache_set_mirror_slot(struct vmfs_volume *vol, struct vmfs_buf *buf, uint32_t slot);

/* --- for budget.c; one thread at a time ------------------------------------------------------------------------------------------ */

/* Sets the limit, which is at least the base size, and gives the memory of dropped blocks back.  Other threads go on meanwhile. */
void vmfs_cache_set_limit(struct vmfs_volume *vol, unsigned blocks);
/* Begins a round, and drops the blocks that nobody has used for more than 'rounds' of them, down to the base size. */
void vmfs_cache_age(struct vmfs_volume *vol, unsigned rounds);

/* --- for tx.c ------------------------------------------------------------------------------------------------------------------ */

/* Puts a new, zeroed, valid block into the cache in place of all clean copies; its header's sequence goes on from theirs.
 * -ENOMEM; BOT_ECORRUPT if one is dirty (then two owners claim it). */
int vmfs_cache_new(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t block, uint16_t type, uint64_t owner,
                   struct vmfs_cached **ret_cached) BOT_CHECK_RESULT;
/* Marks 'cached' as part of the open transaction. */
void vmfs_cache_enter_tx(struct vmfs_volume *vol, struct vmfs_cached *cached, uint8_t *undo);
/* Whether the next record of 'cached' must be a full image (mutex taken inside). */
bool vmfs_cache_needs_full(struct vmfs_volume *vol, struct vmfs_cached *cached);
/* Takes it out of the transaction as changed at 'lsn', recorded in full or not; drops the transaction's reference. */
void vmfs_cache_committed(struct vmfs_volume *vol, struct vmfs_cached *cached, uint64_t lsn, bool full);
/* Takes it out with its old content; drops the transaction's reference. */
void vmfs_cache_aborted(struct vmfs_volume *vol, struct vmfs_cached *cached);

/* --- for writeback.c ------------------------------------------------------------------------------------------------------------ */

/* A block on its way home. */
struct vmfs_cache_copy {
    struct vmfs_cached *cached;         /* referenced */
    uint8_t *data;                      /* room for VMFS_BLOCK_BYTES, the caller's */
    uint64_t block;
};

/*
 * Copies up to 'room' dirty blocks of 'vlock' and its children or (NULL) of all, then the oldest, whose first_lsn is at most
 * 'lsn_max'; marks them 'writing'.  '*ret_lsn': the newest change in them.  '*ret_skipped': how many fit but were in the open
 * transaction or being written by somebody else.  Returns the number of copies.
 */
unsigned vmfs_cache_copy(struct vmfs_volume *vol, struct vmfs_vlock *vlock, uint64_t lsn_max, struct vmfs_cache_copy *copies,
                         unsigned room, uint64_t *ret_lsn, unsigned *ret_skipped);
/* They are at home and durable ('ok'), or not. */
void vmfs_cache_copied(struct vmfs_volume *vol, struct vmfs_cache_copy *copies, unsigned count, bool ok);
/* Waits until the set of blocks in the transaction or being written may have changed; at most 'ms'. */
void vmfs_cache_wait(struct vmfs_volume *vol, unsigned ms);
/* The lowest first_lsn of all dirty blocks; UINT64_MAX if there are none. */
uint64_t vmfs_cache_first_lsn(struct vmfs_volume *vol);
/* How many blocks are dirty. */
unsigned vmfs_cache_dirty_count(struct vmfs_volume *vol);
/* Whether so many are dirty that clean ones have too little room. */
bool vmfs_cache_is_crowded(struct vmfs_volume *vol);

/* --- for tests and figures ------------------------------------------------------------------------------------------------------ */

struct vmfs_cache_stats {
    uint64_t hits, misses, evictions;   /* the last: to make room for another block */
    unsigned blocks, dirty, base, limit;
};
void vmfs_cache_stats(struct vmfs_volume *vol, struct vmfs_cache_stats *ret_stats);

#endif
