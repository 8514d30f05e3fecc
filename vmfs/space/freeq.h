/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Freeing: the queue of this host's slot, and the thread that looks after space.
 *
 *      vmfs_free_*()          append to the queue, in the transaction that lets go of the last reference
 *          |  ... until the journal's tail is past that transaction: no record of what was freed can be replayed any more
 *      quarantine             the group's lock is taken, clusters are unmapped; their bits are still set
 *          |  ... and no write or UNMAP of ours that was lost can land there any more
 *      one transaction        clears the bits and takes the entries off the queue
 *
 * A crash at any point repeats the last step or leaves it to whoever uses the slot next.
 */
#ifndef BOTELLA_VMFS_SPACE_FREEQ_H
#define BOTELLA_VMFS_SPACE_FREEQ_H

#include "vmfs/core.h"

/* Opens the queue of our slot ('vol->freeq') and, unless 'no_thread', starts the thread.  After vmfs_groups_open(). */
int vmfs_freeq_open(struct vmfs_volume *vol, bool no_thread) BOT_CHECK_RESULT;
/* Ends the thread; what is queued stays for the slot's next life.  NULL is fine. */
void vmfs_freeq_close(struct vmfs_volume *vol);

/* One round of what the thread does, for tests and tools without it. */
int vmfs_freeq_step(struct vmfs_volume *vol) BOT_CHECK_RESULT;

/* Frees all that is queued now: writes the journal home, works through the queue.  -ETIMEDOUT: something is left after
 * 'timeout_ms'; or at once, if a group is damaged or a lost write may still land. */
int vmfs_freeq_drain(struct vmfs_volume *vol, uint64_t timeout_ms) BOT_CHECK_RESULT;

/* How many entries wait. */
uint64_t vmfs_freeq_entries(struct vmfs_volume *vol);

/*
 * In lockspace_ops.replay, after vmfs_replay(): moves the free queue and the reserve of dead host 'slot' to ours, in as many
 * transactions as it takes; then writes them home.  Can be interrupted anywhere and begun again by the next recoverer.
 * Does nothing when our own queue is not open yet: the slot's next user then finds them.
 */
int vmfs_freeq_adopt(struct vmfs_volume *vol, unsigned slot, uint32_t generation) BOT_CHECK_RESULT;

#endif
