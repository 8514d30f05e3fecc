/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Rebuilding an extent tree whose upper nodes are lost.
 *
 * The candidates are the intact subtrees of the file and of its origins.  Copy-on-write leaves
 * several versions of a range, and a tree has the youngest that is not younger than itself.  So
 * candidates are taken from young to old, unless they overlap one that was taken before.
 */
#include "vmfs/fsck/salvage.h"

#include "base/scope.h"

#include <stdlib.h>

static bool
may_be_piece(const struct salvage_tree *tree, const struct repair_node *node, uint32_t epoch)
{
    if (!node->is_intact || node->youngest > epoch || node->level >= tree->levels)
        return false;
    if (node->is_dead && tree->is_head && node->owner == tree->owner)
        return false;
    return node->low >= tree->low && node->high <= tree->high;
}

static void
find_candidates(struct repair *r, const struct salvage_tree *tree, struct fsck_array *candidates)
{
    struct salvage_origin at = { tree->owner, tree->epoch };
    while (at.inode) {
        struct salvage_origin origin = salvage_origin_of(r, at.inode);
        size_t count;
        const struct repair_node *nodes = salvage_nodes_of(r, at.inode, &count);
        for (size_t i = 0; i < count; i++) {
            if (nodes[i].birth <= origin.epoch || !may_be_piece(tree, &nodes[i], at.epoch))
                continue;

            struct repair_node *candidate = fsck_array_add(r->fsck, candidates, sizeof *candidate);
            if (candidate)
                *candidate = nodes[i];
        }

        /* Epochs fall along a valid chain, so this also ends a loop. */
        if (origin.epoch >= at.epoch)
            return;
        at = origin;
    }
}

static int
by_preference(const void *a, const void *b)
{
    const struct repair_node *x = a;
    const struct repair_node *y = b;
    if (x->is_isolated != y->is_isolated)
        return x->is_isolated - y->is_isolated;
    if (x->youngest != y->youngest)
        return x->youngest > y->youngest ? -1 : 1;
    if (x->level != y->level)
        return y->level - x->level;
    if (x->is_doubtful != y->is_doubtful)
        return x->is_doubtful - y->is_doubtful;
    return (x->clusters < y->clusters) - (x->clusters > y->clusters);
}

static void
take_unless_covered(struct repair *r, struct fsck_array *taken, const struct repair_node *node)
{
    struct repair_node *pieces = taken->items;
    size_t low = 0;
    size_t high = taken->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (pieces[middle].high <= node->low)
            low = middle + 1;
        else
            high = middle;
    }
    if (low < taken->count && pieces[low].low < node->high)
        return;
    if (!fsck_array_add(r->fsck, taken, sizeof *node))
        return;

    pieces = taken->items;
    memmove(&pieces[low + 1], &pieces[low], (taken->count - 1 - low) * sizeof *node);
    pieces[low] = *node;
}

/* Whether 'top', the first piece that was taken, is the root itself: it is as high as the previous
 * snapshot's, and all other pieces are of that time.  Those have been discarded since. */
static bool
is_root(struct repair *r, const struct salvage_tree *tree, const struct repair_node *top)
{
    struct vmfs_disk_snapshot previous = salvage_snapshot_at(r, tree->owner, tree->epoch);
    if (!previous.epoch) {
        struct salvage_origin origin = salvage_origin_of(r, tree->owner);
        previous = salvage_snapshot_at(r, origin.inode, origin.epoch);
    }
    if (!previous.root.level || top->level + 1 < le16toh(previous.root.level))
        return false;

    const struct repair_node *pieces = tree->pieces.items;
    for (size_t i = 0; i < tree->pieces.count; i++)
        if (pieces[i].block != top->block && pieces[i].youngest > le32toh(previous.epoch))
            return false;
    return true;
}

void
salvage_find_pieces(struct repair *r, struct salvage_tree *tree)
{
    struct fsck_array found = { 0 };
    find_candidates(r, tree, &found);
    CLEANUP_FREE struct repair_node *candidates = found.items;
    if (!found.count)
        return;

    qsort(candidates, found.count, sizeof *candidates, by_preference);
    bool seeks_root = tree->levels > VMFS_LEVEL_MAX;
    for (size_t i = 0; i < found.count; i++) {
        bool has_root = seeks_root && tree->pieces.count == 1 && candidates[0].level > 0;
        if (candidates[i].is_isolated && has_root)
            break;
        take_unless_covered(r, &tree->pieces, &candidates[i]);
    }

    struct repair_node *pieces = tree->pieces.items;
    if (tree->pieces.count > 1 && seeks_root && is_root(r, tree, candidates)) {
        pieces[0] = candidates[0];
        tree->pieces.count = 1;
    }

    /* A piece may stand in for a lost, younger version.  A dead list would free it later. */
    for (size_t i = 0; i < tree->pieces.count; i++)
        if (pieces[i].is_dead)
            (void)fsck_blocks_add(r->fsck, &r->outdated_lists, pieces[i].owner);
}

static struct repair_node
make_branch(struct repair *r, const struct salvage_tree *tree, const struct repair_node *pieces,
            size_t count)
{
    struct repair_node made = {
        .block = repair_take_item(r, VMFS_CHUNK_NODES),
        .level = (uint8_t)(pieces[0].level + 1),
        .birth = tree->birth,
        .low = pieces[0].low,
        .high = pieces[count - 1].high,
    };

    struct vmfs_disk_node node __attribute__((aligned(4096)));
    struct vmfs_disk_branch *branches = (void *)node.body;
    repair_new(r, made.block, VMFS_BLOCK_EXTENTS, tree->owner, &node);
    node.header.birth = htole32(made.birth);
    node.level = htole16(made.level);
    node.count = htole16((uint16_t)count);
    for (size_t i = 0; i < count; i++) {
        branches[i].logical = htole64(i ? pieces[i].low : 0);
        branches[i].block = htole64(pieces[i].block);
        branches[i].birth = htole32(pieces[i].birth);
    }

    repair_put(r, made.block, &node);
    return made;
}

/* Replaces each run of pieces of 'level' by a branch. */
static void
raise_level(struct repair *r, struct salvage_tree *tree, unsigned level)
{
    struct repair_node *pieces = tree->pieces.items;
    size_t kept = 0;
    for (size_t i = 0; i < tree->pieces.count;) {
        size_t most = MIN_OF(tree->pieces.count - i, (size_t)VMFS_BRANCHES_MAX);
        size_t run = 0;
        while (run < most && pieces[i + run].level == level)
            run++;

        pieces[kept++] = run ? make_branch(r, tree, &pieces[i], run) : pieces[i];
        i += run ? run : 1;
    }
    tree->pieces.count = kept;
}

void
salvage_raise_pieces(struct repair *r, struct salvage_tree *tree, unsigned level)
{
    for (unsigned below = 0; below < level; below++)
        raise_level(r, tree, below);
}

struct vmfs_disk_root
salvage_make_root(struct repair *r, struct salvage_tree *tree)
{
    for (unsigned level = 0; tree->pieces.count > 1 && !r->error; level++)
        raise_level(r, tree, level);
    if (!tree->pieces.count)
        return (struct vmfs_disk_root){ 0 };

    const struct repair_node *top = tree->pieces.items;
    return (struct vmfs_disk_root){
        .block = htole64(top->block),
        .birth = htole32(top->birth),
        .level = htole16((uint16_t)(top->level + 1)),
    };
}
