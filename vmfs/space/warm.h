/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Warm clusters are free, but have not been unmapped.  Under snapshot cycles a host frees scattered
 * clusters as fast as it allocates them; unmapping each would only make the array allocate it
 * again.  Their old data cannot be read: a file reads only the units that it has written.
 *
 * A host keeps as many as it has lately allocated for scattered writes, up to VMFS_WARM_BYTES, and
 * only in its own groups.  When such writes end, they return to the free queue to be unmapped.  The
 * list is in memory: after a crash, or if another host takes the group, they stay mapped in the
 * array until they are used again.
 *
 * All functions but vmfs_warm_expire() need the open transaction.
 */
#ifndef BOTELLA_VMFS_SPACE_WARM_H
#define BOTELLA_VMFS_SPACE_WARM_H

#include "vmfs/space/group_private.h"

#define VMFS_WARM_BYTES (256ULL * VMFS_MIB)
#define VMFS_WARM_PERIOD_MS 15000U /* demand is counted for two of these */

/* How many more clusters of group 'number' may stay warm. */
uint64_t vmfs_warm_room(struct vmfs_groups *groups, uint64_t number);
/* 'from' counts within the group. */
void vmfs_warm_set(struct vmfs_group *group, uint32_t from, uint32_t count, bool warm);
/* Counts a demand for 'want' clusters, and finds a warm one; NULL: there is none. */
struct vmfs_group *vmfs_warm_find(struct vmfs_groups *groups, uint32_t want, uint32_t *ret_from);
/* Queues the warm clusters once the demand has ended, or 'now'; for the free queue's thread. */
int vmfs_warm_expire(struct vmfs_groups *groups, bool now) BOT_CHECK_RESULT;

#endif
