/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_VMFS_INODE_RECLAIM_H
#define BOTELLA_VMFS_INODE_RECLAIM_H

#include "vmfs/vmfs.h"

/* One attempt of vmfs_snapshot_delete(), with the file's lock begun for writing. */
int vmfs_snapshot_delete_begun(struct vmfs_inode *inode, const char *name) BOT_CHECK_RESULT;

/* --- what it needs of the sweeps (data/fold.h) --- */

/* The snapshot of 'epoch' has been reaped: schedules a sweep. */
void vmfs_fold_after(struct vmfs_inode *inode, uint32_t epoch);
/* Schedules one too.  True: 'reminder' has to stay, and is made ready again at its end. */
bool vmfs_fold_take_reminder(struct vmfs_inode *inode, uint64_t reminder);
/* -ENOENT: no sweep has it; -EBUSY: its sweep goes on; 0, only once: that has ended. */
int vmfs_fold_return_reminder(struct vmfs_volume *vol, uint64_t reminder) BOT_CHECK_RESULT;

#endif
