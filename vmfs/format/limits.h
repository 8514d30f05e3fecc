/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How full the blocks of trees and lists are filled: to the format's maxima.  Tests compile the same code with smaller
 * numbers (tests/vmfs/small.h), so that deep trees and long chains come from a few entries; what they write is valid
 * all the same.
 */
#ifndef BOTELLA_VMFS_FORMAT_LIMITS_H
#define BOTELLA_VMFS_FORMAT_LIMITS_H

#include "vmfs/format/format.h"

#ifndef VMFS_LIMITS
#define VMFS_LIMIT_EXTENTS         VMFS_EXTENTS_MAX             /* of a leaf; at least 5 */
#define VMFS_LIMIT_BRANCHES        VMFS_BRANCHES_MAX            /* of an interior node; at least 4 */
#define VMFS_LIMIT_INLINE_EXTENTS  VMFS_INLINE_EXTENTS_MAX
#define VMFS_LIMIT_DIR_BYTES       VMFS_NODE_BYTES              /* of a directory's leaf; at least 3 of the longest */
#define VMFS_LIMIT_DIR_BRANCHES    (VMFS_NODE_BYTES / sizeof(struct vmfs_disk_dirbranch))
#define VMFS_LIMIT_INLINE_BYTES    VMFS_INODE_INLINE_BYTES
#define VMFS_LIMIT_RUNS            VMFS_LIST_RUNS_MAX           /* of a list's block */
#define VMFS_LIMIT_SNAPSHOTS       VMFS_SNAPSHOTS_MAX           /* of a block of a snapshot table */
#define VMFS_LIMIT_PUNCH           128                          /* entries let go in one step of vmfs_extents_punch() */
#endif

/* Levels of nodes that a tree can have; half empty ones reach the largest file with 6. */
#define VMFS_DEPTH_MAX 12

#endif
