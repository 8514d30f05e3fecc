/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_VMFS_SNAPSHOT_SNAPSET_H
#define BOTELLA_VMFS_SNAPSHOT_SNAPSET_H

#include "vmfs/vmfs.h"

typedef void vmfs_snapshot_held(void *arg);
/* As vmfs_snapshot_take_all().  Once they are taken, the files' I/O also waits for 'held',
 * unless that is NULL.  They show 'created_ns' as their time, unless that is 0. */
int vmfs_snapshot_take_held(struct vmfs_inode *const *inodes, unsigned count, const char *name,
                            int64_t created_ns, vmfs_snapshot_held *held, void *arg,
                            uint64_t *ret_held_ns) BOT_CHECK_RESULT;
/* As vmfs_guest_snapshot(), with such a time. */
int vmfs_guest_snapshot_dated(struct vmfs_volume *vol, const char *guest, const char *name,
                              int64_t created_ns, struct vmfs_files *ret_files,
                              uint64_t *ret_held_ns) BOT_CHECK_RESULT;

/* Holds the locks of all files, so that no other host starts their guest halfway.  If the volume is
 * short of space, it continues file by file. */
int vmfs_snapshot_delete_all(struct vmfs_inode *const *inodes, unsigned count,
                             const char *name) BOT_CHECK_RESULT;

#endif
