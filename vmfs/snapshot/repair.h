/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repairs data of a snapshot in place.  A guest never writes where a snapshot reads, so this cannot
 * undo a newer write, and it repairs the file and all snapshots and clones that share the data.
 */
#ifndef BOTELLA_VMFS_SNAPSHOT_REPAIR_H
#define BOTELLA_VMFS_SNAPSHOT_REPAIR_H

#include "vmfs/vmfs.h"

#define VMFS_REPAIR_BYTES (64U << 10)

/*
 * Makes snapshot 'epoch' read 'good', VMFS_REPAIR_BYTES at a multiple of that, durably.  The caller
 * has proved that it had this data.  The file's I/O waits meanwhile.  Nothing is written if it
 * returns:
 *
 * - -EEXIST: the file or a newer snapshot has a copy of a damaged sector, in a cluster that was
 *   written since.  The guest may mean it, and a backup needs the original to judge it.
 * - -ENXIO: the snapshot has a hole where 'good' has data.
 * - -EBUSY: another host uses the file.
 * - -ENOENT: there is no such snapshot.
 */
int vmfs_snapshot_repair(struct vmfs_inode *inode, uint32_t epoch, uint64_t offset,
                         const uint8_t good[VMFS_REPAIR_BYTES]) BOT_CHECK_RESULT;

#endif
