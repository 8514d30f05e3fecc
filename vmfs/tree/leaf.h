/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Extents in a leaf: of a node, or of the inode's inline area.  For extents.c, cut.c and what looks at snapshots.
 *
 * Extents are sorted and do not overlap; what is between them are holes.  Neighbours that could be one are one, within
 * a leaf: no extent reaches beyond the keys of its leaf, and extents in two leaves are not joined.
 */
#ifndef BOTELLA_VMFS_TREE_LEAF_H
#define BOTELLA_VMFS_TREE_LEAF_H

#include "vmfs/tree/node.h"

#include <endian.h>

static inline uint64_t
vmfs_extent_begin(const struct vmfs_disk_extent *extent)
{
    return le64toh(extent->logical);
}

static inline uint64_t
vmfs_extent_end(const struct vmfs_disk_extent *extent)
{
    return le64toh(extent->logical) + le32toh(extent->length);
}

/* The part [from, to) of 'extent', not empty. */
struct vmfs_disk_extent vmfs_extent_part(const struct vmfs_disk_extent *extent, uint64_t from, uint64_t to);

struct vmfs_leaf {
    struct vmfs_buf *buf;
    struct vmfs_disk_extent *extent;
    unsigned count;
};

/* The leaf that 'path' from 'root' leads to; without extents below the root of a snapshot of an empty file. */
struct vmfs_leaf vmfs_leaf_of(const struct vmfs_tree *tree, const struct vmfs_disk_root *root,
                              const struct vmfs_path *path);

static inline struct vmfs_leaf
vmfs_leaf_of_head(const struct vmfs_tree *tree, const struct vmfs_path *path)
{
    return vmfs_leaf_of(tree, &tree->inode->inode->root, path);
}

/* The number of extents that begin at or before 'logical'. */
unsigned vmfs_leaf_upper(const struct vmfs_leaf *leaf, uint64_t logical);

/* An edit: in the path's leaf, extents [first, last) become the 'count' ones of 'extent'. */
struct vmfs_leaf_edit {
    unsigned first, last, count;
    struct vmfs_disk_extent extent[3];
};

/* Adds 'extent' to those of the edit; joins it with the one before it where possible. */
void vmfs_leaf_edit_put(const struct vmfs_volume *vol, struct vmfs_leaf_edit *edit,
                        const struct vmfs_disk_extent *extent);

/* Carries 'edit' out in the head's leaf: joined with its neighbours, with copies, splits and merges of nodes as it
 * takes. Path and edit are of no use afterwards (the path is to be put).  Errors as in node.h. */
int vmfs_leaf_change(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path,
                     struct vmfs_leaf_edit *edit) BOT_CHECK_RESULT;

#endif
