/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Validates the cached inodes of a path in parallel, so that the walk that follows takes no LUN
 * round trip for each.  The cache only predicts which inodes those are: the walk still checks
 * every one against this thread's instant (vmfs/as_of.h), and reads what was mispredicted.
 */
#ifndef BOTELLA_VMFS_INODE_READ_AHEAD_H
#define BOTELLA_VMFS_INODE_READ_AHEAD_H

#include "vmfs/vmfs.h"

enum vmfs_read_ahead {
    VMFS_AHEAD_PATH,
    VMFS_AHEAD_FILES, /* also the first files in the directory at the path, but no hidden ones */
    VMFS_AHEAD_ALL_FILES,
};

/* Errors, and locks that other hosts hold, are left to the walk. */
void vmfs_read_ahead(struct vmfs_volume *vol, const char *path, enum vmfs_read_ahead what);
/* The same for some entries of 'dir', from 'cookie' on.  Returns the cookie of the last one. */
uint64_t vmfs_read_ahead_entries(struct vmfs_inode *dir, uint64_t cookie);

#endif
