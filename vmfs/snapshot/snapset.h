/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_VMFS_SNAPSHOT_SNAPSET_H
#define BOTELLA_VMFS_SNAPSHOT_SNAPSET_H

#include "vmfs/vmfs.h"

typedef void vmfs_snapshot_held(void *arg);
/* As vmfs_snapshot_take_all().  Once they are taken, the files' I/O also waits for 'held'. */
int vmfs_snapshot_take_held(struct vmfs_inode *const *inodes, unsigned count, const char *name,
                            vmfs_snapshot_held *held, void *arg,
                            uint64_t *ret_held_ns) BOT_CHECK_RESULT;

/* Holds the locks of all files, so that no other host starts their guest halfway.  If the volume is
 * short of space, it continues file by file. */
int vmfs_snapshot_delete_all(struct vmfs_inode *const *inodes, unsigned count,
                             const char *name) BOT_CHECK_RESULT;

#endif
