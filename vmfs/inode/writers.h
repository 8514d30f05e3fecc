/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which hosts have a regular file open for writing.
 *
 * A host enters itself in the inode (struct vmfs_disk_writers) when it opens the file for writing,
 * and removes itself at its last close.  Both happen under the file's cluster lock, so the holder
 * of that lock sees every writer.  An entry expires with the mount that made it.
 *
 * The disks of a running guest get no entry: its run record protects them, and after a migration
 * the source could not remove one.  If they are still open when the guest has stopped, the entry is
 * made before the lock leaves this host.
 *
 * Failure modes: if the lock cannot be had at the last close, the orphan thread removes the entry
 * later.  A stale entry only causes refusals; a check on its own host removes it.
 */
#ifndef BOTELLA_VMFS_INODE_WRITERS_H
#define BOTELLA_VMFS_INODE_WRITERS_H

#include "vmfs/inode/inode.h"

#define VMFS_WRITERS_RETRY_MS 1000u

/* Counts an open of this host (vmfs_inode_hold()) as one for writing, until the last close. */
void vmfs_writers_add(struct vmfs_inode *inode);
/* Brings this host's entry up to date.  The lock is begun for WRITE, or in its release hook. */
int vmfs_writers_record(struct vmfs_inode *inode) BOT_CHECK_RESULT;
/* After the last close: removes this host's entry, now or later. */
void vmfs_writers_remove(struct vmfs_inode *inode);
/* For the orphan thread: retries the removals that have failed. */
void vmfs_writers_retry(struct vmfs_volume *vol);
/* Sets a bit for the slot of each host that writes, including this one, and removes expired
 * entries.  The lock is begun for WRITE. */
int vmfs_writers_get(struct vmfs_inode *inode, uint64_t *ret_slots) BOT_CHECK_RESULT;
/* How long a responsive host may need to get a lock and remove its entry. */
uint32_t vmfs_writers_delay_ms(const struct vmfs_volume *vol);

#endif
