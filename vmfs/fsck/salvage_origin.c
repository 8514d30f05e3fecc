/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a file without an inode was a clone of.  Only the inode recorded that, but a clone's nodes
 * point to nodes and clusters of its origin, which are older than all of its own nodes.
 */
#include "vmfs/fsck/salvage.h"

#include "base/scope.h"

#include <stdlib.h>

/* The best evidence so far: the youngest thing that the file has from another. */
struct search {
    uint64_t number;
    uint32_t first; /* the file's first epoch */
    uint64_t origin;
    uint32_t origin_first, birth;
    uint64_t last; /* the previous evidence, which is often repeated */
    uint32_t last_birth;
};

static const struct fsck_inode *
readable(const struct repair *r, uint64_t number)
{
    const struct fsck_inode *inode = fsck_inode_find(r->fsck, number);
    return inode && inode->readable ? inode : NULL;
}

struct vmfs_disk_snapshot
salvage_snapshot_at(struct repair *r, uint64_t number, uint32_t epoch)
{
    struct vmfs_disk_snapshot best = { 0 };
    struct fsck_array table = { 0 };
    repair_read_snapshots(r, number, &table);

    const struct vmfs_disk_snapshot *all = table.items;
    for (size_t i = 0; i < table.count; i++)
        if (le32toh(all[i].epoch) <= epoch && le32toh(all[i].epoch) > le32toh(best.epoch))
            best = all[i];

    free(table.items);
    return best;
}

/* The lowest epoch that is known to be one of file 'number' itself; UINT32_MAX: none is. */
static uint32_t
first_epoch(struct repair *r, uint64_t number)
{
    const struct fsck_inode *inode = readable(r, number);
    if (inode)
        return inode->origin_epoch + 1;

    uint32_t first = UINT32_MAX;
    uint32_t isolated = UINT32_MAX;
    size_t count;
    const struct repair_node *nodes = salvage_nodes_of(r, number, &count);
    for (size_t i = 0; i < count; i++) {
        uint32_t *lowest = nodes[i].is_isolated ? &isolated : &first;
        if (nodes[i].type == VMFS_BLOCK_EXTENTS && !nodes[i].is_stale)
            *lowest = MIN_OF(*lowest, nodes[i].birth);
    }
    if (first == UINT32_MAX)
        first = isolated;

    struct fsck_array table = { 0 };
    repair_read_snapshots(r, number, &table);
    const struct vmfs_disk_snapshot *snapshots = table.items;
    for (size_t i = 0; i < table.count; i++)
        first = MIN_OF(first, le32toh(snapshots[i].epoch));
    free(table.items);

    const struct fsck_clone *clones = r->fsck->clones.items;
    size_t at = fsck_clones_find(r->fsck, number, 1);
    if (at < r->fsck->clones.count && clones[at].origin == number)
        first = MIN_OF(first, clones[at].epoch);
    return first;
}

/* Weighs that file 'other' also has something that was born in epoch 'birth'. */
static void
weigh(struct repair *r, struct search *search, uint64_t other, uint32_t birth)
{
    if (other == search->number || birth >= search->first || birth < search->birth)
        return;
    if (other == search->last && birth == search->last_birth)
        return;
    search->last = other;
    search->last_birth = birth;

    /* It may have inherited it as well. */
    const struct fsck_inode *inode = readable(r, other);
    for (size_t n = 0; inode && birth <= inode->origin_epoch && n < r->fsck->inodes.count; n++) {
        other = inode->origin;
        inode = readable(r, other);
    }
    if (!other || (inode && !inode->mode))
        return;

    uint32_t first = first_epoch(r, other);
    if (first >= search->first || (birth == search->birth && first >= search->origin_first))
        return;

    search->origin = other;
    search->origin_first = first;
    search->birth = birth;
}

static void
weigh_pointer(struct repair *r, struct search *search, uint64_t block, uint32_t birth)
{
    const struct repair_node *node = salvage_node_at(r, block);
    if (node && node->type == VMFS_BLOCK_EXTENTS && node->birth == birth && !node->is_stale)
        weigh(r, search, node->owner, birth);
}

static void
weigh_node(struct repair *r, struct search *search, const struct repair_node *node)
{
    struct vmfs_disk_node disk __attribute__((aligned(4096)));
    const struct vmfs_disk_branch *branches = (const void *)disk.body;
    if (node->level && repair_get(r, node->block, VMFS_BLOCK_EXTENTS, &disk))
        for (unsigned i = 0; i < le16toh(disk.count); i++)
            weigh_pointer(r, search, le64toh(branches[i].block), le32toh(branches[i].birth));

    struct salvage_use uses[2 * VMFS_EXTENTS_MAX];
    unsigned count = salvage_uses_of(r, node, uses);
    for (unsigned i = 0; i < count; i++) {
        const struct salvage_use *other = NULL;
        while ((other = salvage_next_use(r, &uses[i], other)))
            if (salvage_uses_agree(&uses[i], other))
                weigh(r, search, other->owner, other->birth);
    }
}

/* The newest snapshot that fits and misses a clone.  Without one, the oldest that fits has all that
 * was inherited. */
static uint32_t
choose_epoch(struct repair *r, const struct search *search)
{
    uint32_t chosen = search->first - 1;
    for (uint32_t limit = chosen;; limit = chosen - 1) {
        struct vmfs_disk_snapshot snapshot = salvage_snapshot_at(r, search->origin, limit);
        uint32_t epoch = le32toh(snapshot.epoch);
        if (!epoch || epoch < search->birth)
            return chosen;

        chosen = epoch;
        size_t found = fsck_clones_find(r->fsck, search->origin, epoch + 1) -
                       fsck_clones_find(r->fsck, search->origin, epoch);
        if (le32toh(snapshot.clones) > found)
            return chosen;
    }
}

struct salvage_origin
salvage_origin_of(struct repair *r, uint64_t number)
{
    const struct fsck_inode *inode = readable(r, number);
    if (inode)
        return (struct salvage_origin){ inode->origin, inode->origin_epoch };

    struct search search = { .number = number, .first = first_epoch(r, number) };
    size_t count;
    const struct repair_node *nodes = salvage_nodes_of(r, number, &count);
    for (size_t i = 0; i < count && search.first > 1; i++)
        if (nodes[i].type == VMFS_BLOCK_EXTENTS && !nodes[i].is_stale)
            weigh_node(r, &search, &nodes[i]);

    /* A clone that was never written has only the roots of its snapshots. */
    struct vmfs_disk_root root = salvage_snapshot_at(r, number, search.first).root;
    if (root.level)
        weigh_pointer(r, &search, le64toh(root.block), le32toh(root.birth));

    /* Its own clones show what it passed on, even if none of its nodes is left. */
    const struct fsck_broken *broken = r->fsck->broken.items;
    for (size_t i = 0; i < r->fsck->broken.count; i++) {
        const struct fsck_inode *clone = readable(r, broken[i].inode);
        if (clone && clone->origin == number)
            weigh_pointer(r, &search, broken[i].block, broken[i].birth);
    }

    if (!search.origin)
        return (struct salvage_origin){ 0 };
    return (struct salvage_origin){ search.origin, choose_epoch(r, &search) };
}
