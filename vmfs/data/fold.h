/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Folding: the copy that a partial copy-on-write (format/partial.h) has put off.  It frees the base
 * once no snapshot has it, and makes the cluster one piece on the LUN again.
 *
 * A thread folds one cluster at a time, from a queue in memory.  What was left in a queue at an
 * unmount, crash or migration is found by a sweep of the file's map, after its next write or
 * deletion of a snapshot.  While the inode stays in memory, later sweeps skip the nodes that a
 * snapshot had when the last one began: they are copied before they change.  (Not so once the
 * newest snapshot is deleted.  What another host then leaves there waits for the next copy or
 * mount.)
 */
#ifndef BOTELLA_VMFS_DATA_FOLD_H
#define BOTELLA_VMFS_DATA_FOLD_H

#include "vmfs/vmfs.h"

/* Leaves vol->folds NULL on a volume without the feature. */
int vmfs_folds_open(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Ends the thread; the queue stays until vmfs_folds_close(). */
void vmfs_folds_stop(struct vmfs_volume *vol);
void vmfs_folds_close(struct vmfs_volume *vol);
/* Whether another copy may be put off.  Neither waits for I/O. */
bool vmfs_folds_have_room(struct vmfs_volume *vol);
void vmfs_fold_later(struct vmfs_inode *inode, uint64_t cluster);
/* Schedules a sweep, once until the file is next closed. */
void vmfs_fold_sweep_once(struct vmfs_inode *inode);
/* One step of a sweep, from a 'cluster' of 0 until it is UINT64_MAX; for the thread.  The first
 * step sets '*epoch' for the last. */
int vmfs_fold_sweep_step(struct vmfs_inode *inode, uint64_t *cluster,
                         uint32_t *epoch) BOT_CHECK_RESULT;

/* Folds a cluster of the file, if it has a base; one of a clone's origin only with 'unshare', which
 * first moves it.  Only then does it wait for space, or purge the recycle bin for it.  The gate is
 * entered or closed, and the lock begun for writing. */
int vmfs_fold(struct vmfs_inode *inode, uint64_t cluster, bool unshare) BOT_CHECK_RESULT;
/* What the thread does, and for one caller at a time: the same with the array's help (copy.h).
 * Nothing of the file is held.  BOT_ELOCKED: another host has it. */
int vmfs_fold_from_outside(struct vmfs_inode *inode, uint64_t cluster) BOT_CHECK_RESULT;

#endif
