/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reading a file whose lock this host does not hold, such as a snapshot of another host's guest.
 *
 * Such a read validates the lock record before and after, and cannot cache a map that the owner may
 * be changing.  Concurrent reads of a file therefore share that work, one batch at a time:
 *
 *      A --> validate, read A, validate --> done: A
 *      B, C ------> wait -----------------> validate, read B and C, validate --> done: B, C
 *
 * A read joins only a batch that has not begun, so it sees what it would have seen alone.
 */
#ifndef BOTELLA_VMFS_DATA_UNHELD_H
#define BOTELLA_VMFS_DATA_UNHELD_H

#include "vmfs/inode/inode.h"

/* Reads on this thread and calls io->done().  Also for snapshots of a file that is held: under the
 * map lock their clusters stay, so no gate is needed. */
void vmfs_unheld_read(struct vmfs_io *io);

/* Whether 'tree', which is being read, is that of a disk whose guest runs on another host.  That
 * host writes the map home late, so it may lack flushed data, and name clusters that other files
 * have by now.  The maps of snapshots are not affected. */
bool vmfs_unheld_lags(const struct vmfs_tree *tree);

/* How many reads of 'inode' wait for the next batch. */
unsigned vmfs_unheld_waiting(struct vmfs_inode *inode);

#endif
