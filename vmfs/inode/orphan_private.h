/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What orphan.c (chain, destroying), orphan_leave.c (the way out) and orphan_adopt.c (a dead host's chain) share. */
#ifndef BOTELLA_VMFS_INODE_ORPHAN_PRIVATE_H
#define BOTELLA_VMFS_INODE_ORPHAN_PRIVATE_H

#include "vmfs/inode/inode.h"

#define ORPHAN_RETRY_MS 5000u
#define ORPHAN_ADOPT_MS 100u        /* so long a recovery waits for a lock: it may be one that nobody gets before the recovery is over */

struct orphan {
    uint64_t number;
    uint32_t generation;
    bool ready;                     /* nobody has it open */
    uint64_t not_before_ms;         /* after a failure */
    struct orphan *prev, *next;     /* as in the chain */
};

/* A file whose inode still names this host as a writer (writers.c). */
struct closed_file {
    uint64_t number;
    uint32_t generation;
    struct closed_file *next;
};

struct vmfs_orphans {
    struct vmfs_volume *vol;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct orphan *head, *last;
    uint64_t rest;                  /* the chain goes on with this one, of an earlier life or another host, not read yet; 0: it ends */
    uint64_t rest_turn;             /* becomes another number whenever that changes */
    uint64_t rest_not_before_ms;
    struct closed_file *closed;
    uint64_t closed_not_before_ms;
    bool busy;
    _Atomic bool quit;
    pthread_t thread;
};

/* On the chain as it is in memory, or NULL; under the mutex or in the open transaction. */
struct orphan *vmfs_orphan_find(struct vmfs_orphans *orphans, uint64_t number);
/* Reads the next one of the rest into memory, if there is one.  An error: it cannot be read now.  'recovers': the caller
 * recovers a host, and has no more time than ORPHAN_ADOPT_MS. */
int vmfs_orphan_read_on(struct vmfs_orphans *orphans, bool recovers) BOT_CHECK_RESULT;
/* Whether an inode has anything but its own block to give back. */
bool vmfs_orphan_has_more(const struct vmfs_disk_inode *disk);
/* Takes 'inode', which has nothing left but what clones need, out of the chain; '*ret_freed': its place is free. */
int vmfs_orphan_leave(struct vmfs_orphans *orphans, struct vmfs_inode *inode, bool *ret_freed) BOT_CHECK_RESULT;
/* Our slot's block, referenced. */
int vmfs_orphan_slot(struct vmfs_volume *vol, struct vmfs_buf **ret_buf) BOT_CHECK_RESULT;

#endif
