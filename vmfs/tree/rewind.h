/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Rewinding: a file takes the map of its newest snapshot again, so nothing is copied.
 *
 * -EOPNOTSUPP: there is a newer snapshot, possibly a deleted one, or more blocks of the map have
 * changed than one transaction can free.
 */
#ifndef BOTELLA_VMFS_TREE_REWIND_H
#define BOTELLA_VMFS_TREE_REWIND_H

#include "vmfs/tree.h"

/* Whether it fits a transaction of 'tx_blocks', and how many clusters it will free. */
int vmfs_rewind_check(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *snapshot,
                      unsigned tx_blocks, uint64_t *ret_clusters) BOT_CHECK_RESULT;
/* The first range that only the head has, from the leaf of 'logical' on.  -ENOENT: none. */
int vmfs_rewind_next(const struct vmfs_tree *tree, uint64_t logical,
                     struct vmfs_extent *ret_extent) BOT_CHECK_RESULT;
/* After all those ranges have been punched.  No I/O of the file may be under way. */
int vmfs_rewind(struct vmfs_tx *tx, const struct vmfs_tree *tree,
                const struct vmfs_disk_snapshot *snapshot) BOT_CHECK_RESULT;

#endif
