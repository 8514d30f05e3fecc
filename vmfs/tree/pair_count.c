/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How much space the bases of a file take.  No dead list has them, as the head still reads them. */
#include "vmfs/tree/pair.h"

#include "base/scope.h"
#include "vmfs/format/partial.h"
#include "vmfs/tree/node.h"
#include "vmfs/tree/snaptable.h"

#define SAMPLE_NODES 16U /* of each level */

struct level {
    unsigned count;
    struct sampled {
        uint64_t block;
        double weight;
    } nodes[SAMPLE_NODES];
};

static void
count_leaf(const struct vmfs_tree *tree, const struct vmfs_disk_node *leaf, double weight,
           struct vmfs_pair_census *census)
{
    const struct vmfs_disk_extent *extents = (const void *)leaf->body;

    for (unsigned i = 0; i < le16toh(leaf->count); i++) {
        uint32_t born = vmfs_base_birth(vmfs_base_of(&tree->vol->super, &extents[i]));
        if (born <= le32toh(tree->inode->inode->origin_epoch))
            continue;
        census->count += weight;
        if (census->note)
            census->note(census->arg, le32toh(extents[i].birth), born, weight);
    }
}

/* Adds at most 'room' of the children that were born after 'epoch'. */
static void
pick_children(const struct vmfs_disk_node *node, uint32_t epoch, double weight, unsigned room,
              struct level *below)
{
    uint64_t blocks[VMFS_BLOCK_BYTES / sizeof(struct vmfs_disk_branch)];
    unsigned young = 0;

    for (unsigned i = 0; i < le16toh(node->count); i++) {
        struct vmfs_branch branch = vmfs_node_branch(&vmfs_node_extents, node, i);
        if (branch.birth > epoch)
            blocks[young++] = branch.block;
    }

    /* Each pick is the middle of an equal share of them, and stands for that share. */
    unsigned picks = MIN_OF(young, room);
    for (unsigned i = 0; i < picks; i++)
        below->nodes[below->count++] = (struct sampled){
            .block = blocks[(2 * i + 1) * young / (2 * picks)],
            .weight = weight * young / picks,
        };
}

/* Replaces 'level' by a sample of the level below it, or counts it if it consists of leaves. */
static int
descend(const struct vmfs_tree *tree, uint32_t epoch, struct level *level,
        struct vmfs_pair_census *census)
{
    struct level below = { 0 };

    for (unsigned i = 0; i < level->count; i++) {
        struct vmfs_buf *buf;
        int err = vmfs_tree_get(tree, level->nodes[i].block, VMFS_BLOCK_EXTENTS,
                                le64toh(tree->inode->header->owner), &buf);
        if (err)
            return err;

        if (buf->node->level)
            pick_children(buf->node, epoch, level->nodes[i].weight,
                          (SAMPLE_NODES - below.count) / (level->count - i), &below);
        else
            count_leaf(tree, buf->node, level->nodes[i].weight, census);
        vmfs_buf_put(tree->vol, buf);
    }

    *level = below;
    return 0;
}

int
vmfs_pair_count(const struct vmfs_tree *tree, struct vmfs_pair_census *census)
{
    const struct vmfs_disk_root *root = &tree->inode->inode->root;
    struct vmfs_snap_place oldest = { 0 };

    census->count = 0;
    if (!vmfs_has_partial_cow(&tree->vol->super))
        return 0;

    int err = vmfs_snaptable_begin(tree, &oldest);
    if (err || !oldest.buf)
        return err;
    uint32_t epoch = le32toh(vmfs_snap_entry(&oldest)->epoch);
    vmfs_snaptable_put(tree, &oldest);

    struct level level = {
        .count = le32toh(root->birth) > epoch ? 1 : 0,
        .nodes = { { .block = le64toh(root->block), .weight = 1 } },
    };
    for (unsigned depth = 0; !err && depth < le16toh(root->level); depth++)
        err = descend(tree, epoch, &level, census);
    return err;
}
