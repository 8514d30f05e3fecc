/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the B+trees of extents and of directories share: nodes, paths from the root to a leaf, and the changes of their
 * shape (copy, split, merge, remove).  What a leaf holds is up to extents.c and dir.c.
 *
 * A branch's key is a lower bound of what is below: branch i of a node covers [key i, key i + 1), the last one up to
 * where the node itself ends, the first one from where the node itself begins: its key is always 0.  So the ranges of
 * the nodes of a level are a partition of all keys, and to remove a node is to change its parent only.
 *
 * In a tree with births (extents), a node born up to the inode's 'shared_epoch' is never changed: vmfs_path_own()
 * copies it. A node that may be changed has only such nodes above it.
 *
 * Errors of all functions: those of vmfs_buf_get() and vmfs_alloc_node(), and BOT_ECORRUPT when a node is not what the
 * pointer to it says.  After an error of a change the transaction must be aborted.
 */
#ifndef BOTELLA_VMFS_TREE_NODE_H
#define BOTELLA_VMFS_TREE_NODE_H

#include "vmfs/format/limits.h"
#include "vmfs/tree.h"

struct vmfs_node_kind {
    uint16_t type;              /* VMFS_BLOCK_EXTENTS or VMFS_BLOCK_DIR */
    bool births;                /* pointers have a birth; nodes may be shared */
    uint16_t branch_bytes;
    uint16_t branch_max;
    uint16_t entry_bytes;       /* of a leaf's entry; 0: packed, node->bytes says how much is used */
    uint16_t leaf_bytes;        /* room in a leaf */
    /* Whether the entries of a leaf, sorted among themselves, lie in the keys [first, limit); NULL: it does no harm. */
    bool (*leaf_fits)(const struct vmfs_disk_node *leaf, uint64_t first, uint64_t limit);
};
extern const struct vmfs_node_kind vmfs_node_extents, vmfs_node_dir;

/* A way down a tree, with references to its nodes.  With depth 0 the leaf is the inode's inline area. */
struct vmfs_path {
    const struct vmfs_node_kind *kind;
    unsigned depth;             /* levels of nodes */
    unsigned bottom;            /* lowest level read: 0 unless vmfs_path_find() stopped at a foreign node */
    struct vmfs_buf *buf[VMFS_DEPTH_MAX];       /* by level, 0 = leaf */
    unsigned index[VMFS_DEPTH_MAX];     /* by level > 0: the branch taken */
    uint64_t first, limit;      /* keys below the lowest branch taken: [first, limit) */
};

/* Goes down from 'root' to the leaf for 'key'.  Nodes born up to 'foreign' (0: none) are not read: the path ends
 * above them, in the extreme with bottom = depth.  To be dropped by vmfs_path_put(). */
int vmfs_path_find(const struct vmfs_tree *tree, const struct vmfs_node_kind *kind, const struct vmfs_disk_root *root,
                   uint64_t key, uint32_t foreign, struct vmfs_path *path) BOT_CHECK_RESULT;
/* The same, but nodes below level 'bottom' are not read either. */
int vmfs_path_find_above(const struct vmfs_tree *tree, const struct vmfs_node_kind *kind, const struct vmfs_disk_root *root,
                         uint64_t key, uint32_t foreign, unsigned bottom, struct vmfs_path *path) BOT_CHECK_RESULT;
void vmfs_path_put(const struct vmfs_tree *tree, struct vmfs_path *path);

/* Makes the path's nodes from the root down to 'level' ones that may be changed: copies those that are shared. */
int vmfs_path_own(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level)
    BOT_CHECK_RESULT;

/* Moves the contents of the inode's inline area, 'count' entries of 'bytes', to a leaf; the path goes there then. */
int vmfs_path_outgrow(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned count,
                      unsigned bytes) BOT_CHECK_RESULT;

/*
 * Splits the node at 'level' (0 in calls from outside): the entries from number 'at' on, which begin at byte 'offset',
 * go to a new node to the right, whose keys begin at 'key'.  The path goes through that one if 'to_right'.  The path is
 * owned.
 */
int vmfs_path_split(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level,
                    unsigned at, unsigned offset, uint64_t key, bool to_right) BOT_CHECK_RESULT;

/* Removes the branch taken at 'level' (the subtree below is released by the caller), and nodes above that get
 * empty.  The path needs not be owned; it is of no use afterwards but to vmfs_path_put(). */
int vmfs_path_drop(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level)
    BOT_CHECK_RESULT;

/* After entries were taken out of the path's leaf: merges it with a neighbour if it became thin, and so on upwards.
 * Allocates nothing.  The path is owned; it is of no use afterwards but to vmfs_path_put(). */
int vmfs_path_shrink(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path) BOT_CHECK_RESULT;

/* Lets go of a node that nothing in the tree points to any more. */
int vmfs_node_release(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_node_kind *kind,
                      uint64_t block, uint32_t birth) BOT_CHECK_RESULT;

/* Makes an empty node of 'level', born now, in the neighbourhood of 'near'. */
int vmfs_node_new(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_node_kind *kind, unsigned level,
                  uint64_t near, struct vmfs_buf **ret_buf) BOT_CHECK_RESULT;

/* The i-th branch of an interior node; 'birth' only in trees with births (0 else). */
struct vmfs_branch {
    uint64_t key, block;
    uint32_t birth;
};
struct vmfs_branch vmfs_node_branch(const struct vmfs_node_kind *kind, const struct vmfs_disk_node *node, unsigned i);

#endif
