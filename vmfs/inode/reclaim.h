/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_VMFS_INODE_RECLAIM_H
#define BOTELLA_VMFS_INODE_RECLAIM_H

#include "vmfs/vmfs.h"

/* One attempt of vmfs_snapshot_delete(), with the file's lock begun for writing. */
int vmfs_snapshot_delete_begun(struct vmfs_inode *inode, const char *name) BOT_CHECK_RESULT;

#endif
