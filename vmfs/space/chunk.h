/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Metadata items beyond core.h: giving them back, for freeq_apply.c. */
#ifndef BOTELLA_VMFS_SPACE_CHUNK_H
#define BOTELLA_VMFS_SPACE_CHUNK_H

#include "vmfs/core.h"

/* Marks the item of a chunk of 'kind' (enum vmfs_chunk_kind) at 'block' (an inode's number, or a node) free in 'tx'.  The group's
 * 'lock' is begun for WRITE; 'summary' is the group's.  BOT_ECORRUPT: it is not in use, or no such item. */
int vmfs_chunk_free_item(struct vmfs_tx *tx, struct vmfs_lock *lock, struct vmfs_buf *summary, uint64_t block, uint32_t kind)
    BOT_CHECK_RESULT;

struct vmfs_group;
/* Makes a chunk of 'cluster', whose bit is set already, in 'tx'; its lock places, if it has any, are written. */
int vmfs_chunk_add(struct vmfs_tx *tx, struct vmfs_group *group, uint64_t cluster, uint32_t kind) BOT_CHECK_RESULT;
/* Adds free places of inodes in 'group' whose locks are not ready (vlock.h) to 'inodes', which has '*count' and room for 'room'.  In an open
 * transaction; goes on where it has stopped the last time. */
int vmfs_chunk_find_unready(struct vmfs_volume *vol, struct vmfs_group *group, uint64_t *inodes, unsigned room, unsigned *count)
    BOT_CHECK_RESULT;

#endif
