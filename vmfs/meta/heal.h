/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reading a mirrored block whose home is damaged, and making its two copies equal again. */
#ifndef BOTELLA_VMFS_META_HEAL_H
#define BOTELLA_VMFS_META_HEAL_H

#include "vmfs/core.h"

/*
 * Reads the valid metadata block 'block' from its home, or else from its mirror; '*ret_damaged'
 * says which.  If neither is valid, the error is that of the home.
 */
int vmfs_heal_read(struct vmfs_volume *vol, uint64_t block, void *ret_data,
                   bool *ret_damaged) BOT_CHECK_RESULT;

/*
 * Rewrites the damaged copy of 'block' from the other, durably.  No other host may be able to write
 * the block meanwhile: the caller uses a lock that this host holds, and has reached the block under
 * it.  Returns 0 if both copies are good now.  BOT_ECORRUPT: the mirror seems newer than the home,
 * so both are kept.
 */
int vmfs_heal_block(struct vmfs_volume *vol, uint64_t block) BOT_CHECK_RESULT;

/* Writes the first mirror of 'block' from its home, under the same conditions. */
int vmfs_heal_copy(struct vmfs_volume *vol, uint64_t block) BOT_CHECK_RESULT;

/*
 * Gives a node that snapshots share the mirror slot 'slot'.  This takes no transaction, because
 * clones read the node under their own locks, and must never find it dirty.  The caller has
 * exclusive access to its file; 'node' is clean, and in no journal.
 */
int vmfs_heal_name_slot(struct vmfs_volume *vol, struct vmfs_buf *node,
                        uint32_t slot) BOT_CHECK_RESULT;

/* A reader under 'lock' has found the home of 'block' damaged: heals it, or asks for a scrub. */
void vmfs_heal_after_read(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t block);

#endif
