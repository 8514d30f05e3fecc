/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The reserve of a slot: a few clusters kept on the LUN from the time when there was space, so that a full volume can still
 * be cleaned up.  Their bits are set; the slot's reserve list names them.
 */
#ifndef BOTELLA_VMFS_SPACE_RESERVE_H
#define BOTELLA_VMFS_SPACE_RESERVE_H

#include "vmfs/core.h"

#define VMFS_RESERVE_CLUSTERS 16u

/* Takes up to 'want' clusters (one run) out of the reserve, in 'tx': they are the caller's.  -ENOSPC: it is empty. */
int vmfs_reserve_take(struct vmfs_tx *tx, uint32_t want, uint64_t *ret_start, uint32_t *ret_got) BOT_CHECK_RESULT;
/* How many clusters are in it. */
int vmfs_reserve_count(struct vmfs_volume *vol, uint64_t *ret_clusters) BOT_CHECK_RESULT;
/* The first cluster of the journal's twin, which the list keeps beside the reserve; 0: there is none.  Outside of transactions. */
int vmfs_reserve_find_twin(struct vmfs_volume *vol, uint64_t *ret_start) BOT_CHECK_RESULT;
/* Makes the clusters that 'tx' has allocated the twin.  -ENOSPC. */
int vmfs_reserve_add_twin(struct vmfs_tx *tx, uint64_t start, uint32_t count) BOT_CHECK_RESULT;
/* Fills it up, if the owned groups have enough.  For the thread, outside of transactions. */
int vmfs_reserve_fill(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Makes a chunk of 'kind' from the reserve, taking the group it lies in.  For the thread, outside of transactions.
 * -ENOSPC: the reserve is empty; BOT_ELOCKED: another host does not give the group. */
int vmfs_reserve_make_chunk(struct vmfs_volume *vol, uint32_t kind) BOT_CHECK_RESULT;

#endif
