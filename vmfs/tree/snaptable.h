/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The snapshot table of an inode: a chain of VMFS_BLOCK_SNAPSHOTS blocks, entries in order of age, none of the blocks
 * empty.
 */
#ifndef BOTELLA_VMFS_TREE_SNAPTABLE_H
#define BOTELLA_VMFS_TREE_SNAPTABLE_H

#include "vmfs/space/list.h"
#include "vmfs/tree.h"

/* An entry of the table; 'buf' is referenced, NULL behind the last one. */
struct vmfs_snap_place {
    struct vmfs_buf *buf;
    unsigned index;             /* in the block */
    uint32_t number;            /* in the table */
};

static inline struct vmfs_disk_snapshot *
vmfs_snap_entry(const struct vmfs_snap_place *place)
{
    return &place->buf->snapshots->entry[place->index];
}

/* Goes to the oldest entry, or from an entry to the next younger one.  After an error the place holds nothing. */
int vmfs_snaptable_begin(const struct vmfs_tree *tree, struct vmfs_snap_place *place) BOT_CHECK_RESULT;
int vmfs_snaptable_advance(const struct vmfs_tree *tree, struct vmfs_snap_place *place) BOT_CHECK_RESULT;
void vmfs_snaptable_put(const struct vmfs_tree *tree, struct vmfs_snap_place *place);

/* Adds an entry at the end; counts it in the inode.  -ENOSPC. */
int vmfs_snaptable_append(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *snapshot)
    BOT_CHECK_RESULT;
/* Takes an entry out, and its block if it was the only one there. */
int vmfs_snaptable_remove(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_snap_place *place)
    BOT_CHECK_RESULT;

/* The dead list of an entry. */
struct vmfs_list vmfs_snaptable_dead(const struct vmfs_tree *tree, const struct vmfs_snap_place *place);

#endif
