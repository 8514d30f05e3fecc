/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which of the nodes that nothing leads to can be believed.
 *
 * A freed node keeps its content, and does not name the generation of its owner.  It looks used
 * again when its chunk header or its free queue is lost.  Such a node is recognized by what it
 * points to: clusters that are free or have another user, or nodes that have been replaced.
 */
#include "vmfs/fsck/salvage.h"

#include "base/scope.h"

#include <stdlib.h>

static int
by_block(const void *key, const void *item)
{
    uint64_t x = *(const uint64_t *)key;
    uint64_t y = ((const struct repair_node *)item)->block;
    return (x > y) - (x < y);
}

struct repair_node *
salvage_node_at(struct repair *r, uint64_t block)
{
    struct vmfs_disk_node disk __attribute__((aligned(4096)));
    if (!repair_get(r, block, 0, &disk))
        return NULL;

    size_t count;
    const struct repair_node *nodes = repair_nodes_of(r, le64toh(disk.header.owner), &count);
    return count ? bsearch(&block, nodes, count, sizeof *nodes, by_block) : NULL;
}

static bool
is_leaf(const struct repair_node *node)
{
    return node->type == VMFS_BLOCK_EXTENTS && node->level == 0;
}

static struct salvage_use
use_of(const struct repair *r, const struct repair_node *leaf,
       const struct vmfs_disk_extent *extent)
{
    uint64_t start = vmfs_physical_of(&r->fsck->super, extent);
    return (struct salvage_use){
        .start = start,
        .end = start + le32toh(extent->length),
        .logical = le64toh(extent->logical),
        .owner = leaf->owner,
        .birth = le32toh(extent->birth),
        .is_inherited = le32toh(extent->birth) < leaf->birth,
    };
}

unsigned
salvage_uses_of(struct repair *r, const struct repair_node *leaf,
                struct salvage_use uses[2 * VMFS_EXTENTS_MAX])
{
    struct vmfs_disk_node disk __attribute__((aligned(4096)));
    if (!is_leaf(leaf) || !repair_get(r, leaf->block, VMFS_BLOCK_EXTENTS, &disk) || disk.level)
        return 0;

    const struct vmfs_disk_extent *extents = (const void *)disk.body;
    unsigned count = 0;
    for (unsigned i = 0; i < le16toh(disk.count); i++) {
        struct vmfs_disk_extent base = vmfs_base_extent(&r->fsck->super, &extents[i]);
        uses[count++] = use_of(r, leaf, &extents[i]);
        if (base.physical)
            uses[count++] = use_of(r, leaf, &base);
    }
    return count;
}

static void
add_use(struct repair *r, const struct salvage_use *use)
{
    struct salvage_use *added = fsck_array_add(r->fsck, &r->uses, sizeof *added);
    if (added)
        *added = *use;
}

static int
by_start(const void *a, const void *b)
{
    const struct salvage_use *x = a;
    const struct salvage_use *y = b;
    return (x->start > y->start) - (x->start < y->start);
}

static void
index_uses(struct repair *r)
{
    struct salvage_use *uses = r->uses.items;
    if (r->uses.count)
        qsort(uses, r->uses.count, sizeof *uses, by_start);

    uint64_t reach = 0;
    for (size_t i = 0; i < r->uses.count; i++) {
        reach = MAX_OF(reach, uses[i].end);
        uses[i].reach = reach;
    }
}

static void
add_claims(struct repair *r)
{
    const struct fsck_claim *claims = r->fsck->claims.items;
    for (size_t i = 0; i < r->fsck->claims.count; i++) {
        const struct fsck_claim *claim = &claims[i];
        const struct fsck_inode *inode = fsck_inode_find(r->fsck, claim->inode);
        struct salvage_use use = {
            .start = claim->start,
            .end = claim->start + claim->length,
            .logical = claim->logical,
            .owner = claim->inode,
            .birth = claim->birth,
            .is_inherited = inode && claim->birth <= inode->origin_epoch,
        };
        if (claim->kind != FSCK_CLAIM_DEAD)
            add_use(r, &use);
    }
    index_uses(r);
}

const struct salvage_use *
salvage_next_use(const struct repair *r, const struct salvage_use *of,
                 const struct salvage_use *previous)
{
    const struct salvage_use *uses = r->uses.items;
    size_t low = previous ? (size_t)(previous - uses) + 1 : 0;
    size_t high = previous ? low : r->uses.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (uses[middle].reach <= of->start)
            low = middle + 1;
        else
            high = middle;
    }

    for (; low < r->uses.count && uses[low].start < of->end; low++)
        if (uses[low].end > of->start)
            return &uses[low];
    return NULL;
}

bool
salvage_uses_agree(const struct salvage_use *a, const struct salvage_use *b)
{
    if (!a->owner || !b->owner || a->birth != b->birth)
        return false;
    if (a->start - a->logical != b->start - b->logical)
        return false;
    return a->owner == b->owner || a->is_inherited || b->is_inherited;
}

static bool
is_contradicted(const struct repair *r, const struct salvage_use *use)
{
    const struct fsck *fsck = r->fsck;
    if (!use->birth || !fsck_clusters_in_range(fsck, use->start, use->end - use->start))
        return true;

    uint64_t group = vmfs_group_of_cluster(&fsck->super, use->start);
    uint64_t first = vmfs_group_first_cluster(&fsck->super, group);
    for (uint64_t n = use->start; fsck->bitmaps[group] && n < use->end; n++)
        if (!repair_bit(fsck->bitmaps[group], n - first))
            return true;

    const struct salvage_use *other = NULL;
    while ((other = salvage_next_use(r, use, other)))
        if (!salvage_uses_agree(use, other))
            return true;
    return false;
}

static void
judge_leaf(struct repair *r, struct repair_node *leaf)
{
    struct salvage_use uses[2 * VMFS_EXTENTS_MAX];
    unsigned count = salvage_uses_of(r, leaf, uses);

    leaf->is_stale = count == 0;
    for (unsigned i = 0; i < count; i++) {
        leaf->low = uses[0].logical;
        leaf->high = uses[i].logical + uses[i].end - uses[i].start;
        leaf->clusters += uses[i].end - uses[i].start;
        leaf->youngest = MAX_OF(leaf->youngest, uses[i].birth);
        if (!leaf->referred && is_contradicted(r, &uses[i]))
            leaf->is_stale = true;
        if (leaf->is_isolated && salvage_next_use(r, &uses[i], NULL))
            leaf->is_isolated = false;
    }

    /* A rebuilt inode needs an epoch above all births. */
    if (!leaf->birth || leaf->youngest >= UINT32_MAX - 1)
        leaf->is_stale = true;
    leaf->is_intact = !leaf->is_stale;
}

/* Judges one class of leaves.  Those that pass are evidence against the next class. */
static void
judge_leaves(struct repair *r, bool doubtful)
{
    struct repair_node *nodes = r->nodes.items;
    for (size_t i = 0; i < r->nodes.count; i++)
        if (is_leaf(&nodes[i]) && nodes[i].is_doubtful == doubtful)
            judge_leaf(r, &nodes[i]);

    for (size_t i = 0; i < r->nodes.count; i++) {
        if (nodes[i].referred || nodes[i].is_stale || nodes[i].is_doubtful != doubtful)
            continue;

        struct salvage_use uses[2 * VMFS_EXTENTS_MAX];
        unsigned count = salvage_uses_of(r, &nodes[i], uses);
        for (unsigned n = 0; n < count; n++)
            add_use(r, &uses[n]);
    }
    index_uses(r);
}

/* Follows a pointer of 'from', which is stale if the target was freed or replaced.  Returns NULL
 * then, and also if the target is damaged. */
static const struct repair_node *
follow(struct repair *r, struct repair_node *from, uint64_t block, unsigned level, uint32_t birth)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct repair_node *to = salvage_node_at(r, block);
    bool fits = to && to->type == VMFS_BLOCK_EXTENTS && to->level == level && to->birth == birth;

    /* Only older nodes can be those of an origin. */
    if (fits && from->type == VMFS_BLOCK_EXTENTS && to->owner != from->owner)
        fits = birth < from->birth;
    if (fits && !to->is_stale) {
        from->is_isolated &= to->is_isolated;
        to->is_isolated &= from->is_doubtful;
        return to;
    }

    if (!from->referred && repair_get(r, block, 0, data))
        from->is_stale = true;
    return NULL;
}

static void
judge_branch(struct repair *r, struct repair_node *node)
{
    struct vmfs_disk_node disk __attribute__((aligned(4096)));
    node->is_stale = !node->birth || node->birth >= UINT32_MAX - 1;
    if (node->is_stale || !repair_get(r, node->block, VMFS_BLOCK_EXTENTS, &disk))
        return;

    const struct vmfs_disk_branch *branches = (const void *)disk.body;
    node->is_intact = true;
    for (unsigned i = 0; i < le16toh(disk.count); i++) {
        uint64_t key = le64toh(branches[i].logical);
        const struct repair_node *child = follow(r, node, le64toh(branches[i].block),
                                                 node->level - 1U, le32toh(branches[i].birth));
        if (!child || !child->is_intact || child->low < key || key < node->high) {
            node->is_intact = false;
            continue;
        }

        if (i == 0)
            node->low = child->low;
        node->high = child->high;
        node->clusters += child->clusters;
        node->youngest = MAX_OF(node->youngest, child->youngest);
    }
}

static void
judge_table(struct repair *r, struct repair_node *node)
{
    struct vmfs_disk_snapshots table __attribute__((aligned(4096)));
    if (!node->is_doubtful || !repair_get(r, node->block, VMFS_BLOCK_SNAPSHOTS, &table))
        return;

    for (unsigned i = 0; i < le32toh(table.count); i++) {
        const struct vmfs_disk_root *root = &table.entry[i].root;
        if (root->level && !table.entry[i].flags)
            (void)follow(r, node, le64toh(root->block), le16toh(root->level) - 1U,
                         le32toh(root->birth));
    }
}

static void
mark_dead(struct repair *r, const struct repair_node *node)
{
    struct vmfs_disk_list list __attribute__((aligned(4096)));
    if (node->is_doubtful || !repair_get(r, node->block, VMFS_BLOCK_LIST, &list))
        return;

    for (unsigned i = le32toh(list.first); i < le32toh(list.count); i++) {
        if (le32toh(list.run[i].kind) != VMFS_RUN_NODE)
            continue;

        struct repair_node *dead = salvage_node_at(r, le64toh(list.run[i].start));
        if (dead && dead->owner == node->owner && dead->birth == le32toh(list.run[i].birth))
            dead->is_dead = true;
    }
}

static void
survey(struct repair *r)
{
    struct repair_node *nodes = r->nodes.items;
    r->nodes_surveyed = true;
    for (size_t i = 0; i < r->nodes.count; i++) {
        uint64_t chunk = vmfs_cluster_of_block(&r->fsck->super, nodes[i].block);
        nodes[i].is_doubtful = !nodes[i].referred && fsck_blocks_has(&r->rebuilt_chunks, chunk);
        nodes[i].is_isolated = nodes[i].is_doubtful;
        nodes[i].youngest = nodes[i].birth;
    }

    add_claims(r);
    judge_leaves(r, false);
    judge_leaves(r, true);
    for (unsigned level = 1; level <= VMFS_LEVEL_MAX; level++)
        for (size_t i = 0; i < r->nodes.count; i++)
            if (nodes[i].type == VMFS_BLOCK_EXTENTS && nodes[i].level == level)
                judge_branch(r, &nodes[i]);

    for (size_t i = 0; i < r->nodes.count; i++) {
        if (nodes[i].type == VMFS_BLOCK_SNAPSHOTS)
            judge_table(r, &nodes[i]);
        if (nodes[i].type == VMFS_BLOCK_LIST)
            mark_dead(r, &nodes[i]);
    }
}

const struct repair_node *
salvage_nodes_of(struct repair *r, uint64_t owner, size_t *ret_count)
{
    const struct repair_node *nodes = repair_nodes_of(r, owner, ret_count);
    if (!r->nodes_surveyed)
        survey(r);
    return nodes;
}
