/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Letting go of clusters and nodes of a file: to whom they belong then.  snap.c has the invariants. */
#ifndef BOTELLA_VMFS_TREE_DEAD_H
#define BOTELLA_VMFS_TREE_DEAD_H

#include "vmfs/space/list.h"
#include "vmfs/tree.h"

/*
 * The head of 'tree' does not point any more to 'count' clusters from 'start' on, or to the node at block 'start', by
 * 'kind', born in 'birth'.  They are freed if no snapshot has them; nothing happens if they are a clone's origin's;
 * else they go to the head's dead list.  Keeps the inode's 'clusters'.
 */
int vmfs_dead_release(struct vmfs_tx *tx, const struct vmfs_tree *tree, enum vmfs_run_kind kind, uint64_t start,
                      uint32_t count, uint32_t birth) BOT_CHECK_RESULT;

/* Frees what 'run' says, for good, and takes clusters off the inode's count. */
int vmfs_dead_free(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_disk_run *run) BOT_CHECK_RESULT;

/* The dead list of the head. */
struct vmfs_list vmfs_dead_list(const struct vmfs_tree *tree);

#endif
