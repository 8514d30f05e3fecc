/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The space that each snapshot of a file keeps. */
#ifndef BOTELLA_VMFS_SNAPSHOT_SNAPSPACE_H
#define BOTELLA_VMFS_SNAPSHOT_SNAPSPACE_H

#include "vmfs/vmfs.h"

struct vmfs_snapshot_space {
    uint64_t held_bytes;      /* data that no newer snapshot has, nor the file now */
    uint64_t exclusive_bytes; /* of that, what no older one has: deleting it frees this */
    bool is_estimate;
};

/* Returns an array with an item for each of 'infos', which come from vmfs_snapshot_list().  The
 * caller frees it.  Returns NULL after an error, or if 'count' is 0. */
struct vmfs_snapshot_space *vmfs_snapshot_spaces(struct vmfs_inode *inode,
                                                 const struct vmfs_snapshot_info *infos,
                                                 unsigned count);

#endif
