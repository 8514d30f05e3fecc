/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The extent tree beyond vmfs/tree.h: what its parts and snapshots need of each other. */
#ifndef BOTELLA_VMFS_TREE_EXTENTS_H
#define BOTELLA_VMFS_TREE_EXTENTS_H

#include "vmfs/tree/node.h"

#include <endian.h>

/* Whether a thing of that birth is the head's alone. */
static inline bool
vmfs_extent_in_place(const struct vmfs_tree *tree, uint32_t birth)
{
    return birth > le32toh(tree->inode->inode->shared_epoch);
}

/* Goes down from the head's root to the leaf for 'logical'. */
static inline int BOT_CHECK_RESULT
vmfs_head_find(const struct vmfs_tree *tree, uint64_t logical, struct vmfs_path *path)
{
    return vmfs_path_find(tree, &vmfs_node_extents, &tree->inode->inode->root, logical, 0, path);
}

/* As vmfs_extents_lookup(), below 'root'; 'in_place' by the inode's 'shared_epoch'. */
int vmfs_extents_lookup_root(const struct vmfs_tree *tree, const struct vmfs_disk_root *root, uint64_t logical,
                             uint64_t length, struct vmfs_extent *ret_extent) BOT_CHECK_RESULT;

/* Moves an inline root that has extents to a node. */
int vmfs_extents_outgrow(struct vmfs_tx *tx, const struct vmfs_tree *tree) BOT_CHECK_RESULT;

/* In extent number 'i' of the path's leaf, [new->logical, + length) becomes 'new'. */
int vmfs_extents_set(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned i,
                     const struct vmfs_disk_extent *new) BOT_CHECK_RESULT;

/* Lets go of an extent's base (format/partial.h), unless that is 0. */
int vmfs_extents_release_base(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t base) BOT_CHECK_RESULT;

/* Whether 'extent' can be in the map of a file: 0 or -EFBIG. */
int vmfs_extents_check(const struct vmfs_tree *tree, const struct vmfs_extent *extent) BOT_CHECK_RESULT;

#endif
