/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The head's dead list names exactly what the newest snapshot has and the head has not (snap.c).
 * So once the head has no clusters of its own, it can take the snapshot's root, free its own nodes
 * and forget that list.  No state in between is valid, so this is one transaction.
 */
#include "vmfs/tree/rewind.h"

#include "base/scope.h"
#include "vmfs/meta/tx.h"
#include "vmfs/tree/dead.h"
#include "vmfs/tree/extents.h"
#include "vmfs/tree/leaf.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define SPARE_BLOCKS 16u /* of the transaction, for one more block of the free queue */

struct walk {
    struct vmfs_tx *tx; /* NULL: only count */
    const struct vmfs_tree *tree;
    uint64_t blocks_left;
    uint64_t own_clusters, dead_clusters;
};

/* The path ends above the first node that a snapshot shares; the leaf is empty then. */
static int
find_own_leaf(const struct vmfs_tree *tree, uint64_t key, struct vmfs_path *ret_path,
              struct vmfs_leaf *ret_leaf)
{
    const struct vmfs_disk_inode *inode = tree->inode->inode;
    int err = vmfs_path_find(tree, &vmfs_node_extents, &inode->root, key,
                             le32toh(inode->shared_epoch), ret_path);
    if (err)
        return err;

    *ret_leaf = ret_path->bottom ? (struct vmfs_leaf){ 0 } : vmfs_leaf_of_head(tree, ret_path);
    return 0;
}

static uint32_t
own_clusters(const struct vmfs_tree *tree, const struct vmfs_disk_extent *extent)
{
    return vmfs_extent_in_place(tree, le32toh(extent->birth)) ? le32toh(extent->length) : 0;
}

int
vmfs_rewind_next(const struct vmfs_tree *tree, uint64_t logical, struct vmfs_extent *ret_extent)
{
    *ret_extent = (struct vmfs_extent){ 0 };

    while (!ret_extent->length && logical != UINT64_MAX) {
        struct vmfs_path path;
        struct vmfs_leaf leaf;
        int err = find_own_leaf(tree, logical, &path, &leaf);
        if (err)
            return err;

        for (unsigned i = 0; i < leaf.count && !ret_extent->length; i++) {
            ret_extent->logical = vmfs_extent_begin(&leaf.extent[i]);
            ret_extent->length = own_clusters(tree, &leaf.extent[i]);
        }

        logical = path.limit;
        vmfs_path_put(tree, &path);
    }
    return ret_extent->length ? 0 : -ENOENT;
}

static int
drop_block(struct walk *walk, uint64_t block)
{
    if (walk->blocks_left == 0)
        return -EOPNOTSUPP;
    walk->blocks_left--;

    if (!walk->tx)
        return 0;
    if (vmfs_tx_room(walk->tx) < SPARE_BLOCKS)
        return -EOPNOTSUPP;
    return vmfs_free_node(walk->tx, block);
}

static int
walk_nodes(struct walk *walk)
{
    uint64_t seen[VMFS_DEPTH_MAX] = { 0 }; /* the last block of each level: paths share nodes */
    int err = 0;

    for (uint64_t key = 0; !err && key != UINT64_MAX;) {
        struct vmfs_path path;
        struct vmfs_leaf leaf;
        err = find_own_leaf(walk->tree, key, &path, &leaf);
        if (err)
            return err;

        for (unsigned i = 0; i < leaf.count; i++)
            walk->own_clusters += own_clusters(walk->tree, &leaf.extent[i]);

        for (unsigned level = path.bottom; !err && level < path.depth; level++) {
            if (seen[level] != path.buf[level]->block)
                err = drop_block(walk, path.buf[level]->block);
            seen[level] = path.buf[level]->block;
        }

        key = path.limit;
        vmfs_path_put(walk->tree, &path);
    }
    return err;
}

static int
walk_dead_list(struct walk *walk)
{
    struct vmfs_list dead = vmfs_dead_list(walk->tree);
    struct vmfs_buf *buf = NULL;

    int err = vmfs_list_next(&dead, NULL, &buf);
    while (!err && buf) {
        struct vmfs_buf *next = NULL;
        for (uint32_t i = le32toh(buf->list->first); i < le32toh(buf->list->count); i++)
            if (buf->list->run[i].kind == htole32(VMFS_RUN_CLUSTERS))
                walk->dead_clusters += le32toh(buf->list->run[i].count);

        err = drop_block(walk, buf->block);
        if (!err)
            err = vmfs_list_next(&dead, buf, &next);
        vmfs_buf_put(dead.vol, buf);
        buf = next;
    }
    return err;
}

static int
walk_head(struct walk *walk, const struct vmfs_disk_snapshot *snapshot)
{
    if (snapshot->epoch != walk->tree->inode->inode->shared_epoch)
        return -EOPNOTSUPP;

    int err = walk_nodes(walk);
    if (err)
        return err;
    return walk_dead_list(walk);
}

int
vmfs_rewind_check(const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *snapshot,
                  unsigned tx_blocks, uint64_t *ret_clusters)
{
    /* Each new block of the free queue changes a chunk too, and punching extends the dead list. */
    struct walk walk = { .tree = tree, .blocks_left = tx_blocks / 4 * VMFS_LIST_RUNS_MAX };
    int err = walk_head(&walk, snapshot);
    *ret_clusters = walk.own_clusters;
    return err;
}

int
vmfs_rewind(struct vmfs_tx *tx, const struct vmfs_tree *tree,
            const struct vmfs_disk_snapshot *snapshot)
{
    struct vmfs_disk_inode *inode = tree->inode->inode;
    struct walk walk = { .tx = tx, .tree = tree, .blocks_left = UINT64_MAX };

    int err = walk_head(&walk, snapshot);
    if (err)
        return err;
    if (walk.own_clusters)
        return -EOPNOTSUPP;

    uint64_t dead = le64toh(inode->dead_clusters);
    dead -= MIN_OF(dead, walk.dead_clusters); /* early releases did not count all of them */

    vmfs_tx_change(tx, tree->inode, offsetof(struct vmfs_disk_inode, inline_area),
                   sizeof inode->inline_area);
    memset(inode->inline_area, 0, sizeof inode->inline_area);
    vmfs_tx_set(tx, tree->inode, inode->root, snapshot->root);
    vmfs_tx_set(tx, tree->inode, inode->size, snapshot->size);
    vmfs_tx_set(tx, tree->inode, inode->dead, (struct vmfs_disk_list_ref){ 0 });
    vmfs_tx_set(tx, tree->inode, inode->dead_clusters, htole64(dead));
    return 0;
}
