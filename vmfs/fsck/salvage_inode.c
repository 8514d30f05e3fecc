/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Rebuilding lost inodes and snapshots from the nodes that name their owner.  An inode returns to
 * its old place, so its nodes, names and clones stay valid.  Later steps link its snapshot table
 * and recount it.
 */
#include "vmfs/fsck/salvage.h"

#include "base/scope.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Of a file whose nodes may all be those of a deleted one.  It must not get the name of the inode's
 * last file; keeping that in the mode makes it outlast an interrupted repair. */
#define UNPROVEN_MODE S_IFREG

enum evidence { EVIDENCE_NONE, EVIDENCE_DOUBTFUL, EVIDENCE_SURE };

struct remains {
    enum evidence file, directory;
    uint32_t youngest;
};

static struct remains
remains_of(struct repair *r, uint64_t number)
{
    struct remains remains = { 0 };
    size_t count;
    const struct repair_node *nodes = salvage_nodes_of(r, number, &count);
    for (size_t i = 0; i < count; i++) {
        const struct repair_node *node = &nodes[i];
        enum evidence evidence = node->is_doubtful ? EVIDENCE_DOUBTFUL : EVIDENCE_SURE;
        if (node->is_stale)
            continue;

        remains.youngest = MAX_OF(remains.youngest, node->youngest);
        if (node->referred && !repair_cloned_generation(r, number))
            continue;
        if (node->type == VMFS_BLOCK_EXTENTS || node->type == VMFS_BLOCK_SNAPSHOTS)
            remains.file = MAX_OF(remains.file, evidence);
        if (node->type == VMFS_BLOCK_DIR)
            remains.directory = MAX_OF(remains.directory, evidence);
    }
    return remains;
}

static uint32_t
generation_of(const struct repair *r, uint64_t number)
{
    const struct fsck_inode *inode = fsck_inode_find(r->fsck, number);
    if (inode && inode->readable)
        return inode->generation;

    uint32_t cloned = repair_cloned_generation(r, number);
    return cloned ? cloned : (uint32_t)r->sequence;
}

/* Gives 'to' the tree that file 'number' had in 'epoch', and the least size that it had. */
static void
rebuild_tree(struct repair *r, uint64_t number, uint32_t epoch, bool is_head,
             struct vmfs_disk_snapshot *to)
{
    struct salvage_tree tree = {
        .owner = number,
        .high = UINT64_MAX,
        .epoch = epoch,
        .birth = epoch,
        .levels = VMFS_LEVEL_MAX + 1,
        .is_head = is_head,
    };
    salvage_find_pieces(r, &tree);
    to->root = salvage_make_root(r, &tree);

    struct salvage_origin origin = salvage_origin_of(r, number);
    uint64_t size = le64toh(salvage_snapshot_at(r, number, epoch).size);
    if (!size)
        size = le64toh(salvage_snapshot_at(r, origin.inode, origin.epoch).size);

    const struct repair_node *top = tree.pieces.items;
    if (tree.pieces.count)
        size = MAX_OF(size, top->high << r->fsck->super.cluster_shift);
    to->size = htole64(size);
    free(tree.pieces.items);
}

static void
rebuild_file(struct repair *r, uint64_t number, const struct remains *remains)
{
    struct salvage_origin origin = salvage_origin_of(r, number);
    uint32_t shared = le32toh(salvage_snapshot_at(r, number, UINT32_MAX - 2).epoch);
    shared = MAX_OF(shared, origin.epoch);
    uint32_t epoch = MAX_OF(remains->youngest, shared) + 1;

    struct vmfs_disk_snapshot head = { 0 };
    rebuild_tree(r, number, epoch, true, &head);

    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    repair_new(r, number + 1, VMFS_BLOCK_INODE, number, &inode);
    inode.generation = htole32(generation_of(r, number));
    inode.mode = htole32(remains->file == EVIDENCE_SURE ? S_IFREG | 0600 : UNPROVEN_MODE);
    inode.nlink = htole32(1);
    inode.size = head.size;
    inode.root = head.root;
    inode.epoch = htole32(epoch);
    inode.shared_epoch = htole32(shared);
    if (origin.inode) {
        inode.origin_inode = htole64(origin.inode);
        inode.origin_generation = htole32(generation_of(r, origin.inode));
        inode.origin_epoch = htole32(origin.epoch);
    }
    repair_put(r, number + 1, &inode);

    (void)fsck_blocks_add(r->fsck, &r->outdated_lists, number);
    (void)fsck_blocks_add(r->fsck, &r->lost_snapshots, number);
    repair_did(r, true, "salvage", number,
               "inode %" PRIu64 " is rebuilt from what is left of its map, with %" PRIu64
               " bytes; its exact size, owner and attributes are lost%s",
               number, (uint64_t)le64toh(head.size),
               remains->file == EVIDENCE_DOUBTFUL ? ", and it may be a deleted file" : "");
}

static void
rebuild_directory(struct repair *r, uint64_t number, bool has_nodes)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    bool is_guests = number == repair_guests_directory(&r->fsck->super);
    repair_make_directory(r, number, generation_of(r, number), is_guests ? 0755 : 0700, &inode);

    /* The wrong count makes repair_directories() collect the leaves, once all inodes are back. */
    inode.dir_entries = htole64(has_nodes);
    repair_put(r, number + 1, &inode);
    repair_did(r, true, "salvage", number,
               "directory %" PRIu64 " is rebuilt; its owner and attributes are lost", number);
}

static void
salvage_inode(struct repair *r, uint64_t number)
{
    const struct vmfs_super *super = &r->fsck->super;
    const struct fsck_inode *known = fsck_inode_find(r->fsck, number);
    if ((known && known->readable) || number == super->root_inode)
        return;

    /* A valid inode that is free proves that the nodes are those of a deleted file. */
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    if (!vmfs_inode_is_valid(super, number) || repair_get(r, number + 1, VMFS_BLOCK_INODE, &inode))
        return;

    struct remains remains = remains_of(r, number);
    bool is_file = remains.file > remains.directory || repair_cloned_generation(r, number);
    if (!is_file && !remains.directory && number != repair_guests_directory(super))
        return;
    if (!salvage_place(r, number, VMFS_CHUNK_INODES))
        return;

    repair_make_lock(r, number << VMFS_BLOCK_SHIFT, LOCK_KIND_INODE);
    if (is_file)
        rebuild_file(r, number, &remains);
    else
        rebuild_directory(r, number, remains.directory);
}

void
salvage_inodes(struct repair *r)
{
    size_t count;
    (void)repair_nodes_of(r, 0, &count);
    const struct repair_node *nodes = r->nodes.items;
    for (size_t i = 0; i < r->nodes.count && !r->error; i++)
        if (i == 0 || nodes[i].owner != nodes[i - 1].owner)
            salvage_inode(r, nodes[i].owner);

    const struct fsck_clone *clones = r->fsck->clones.items;
    for (size_t i = 0; i < r->fsck->clones.count && !r->error; i++)
        salvage_inode(r, clones[i].origin);

    salvage_inode(r, repair_guests_directory(&r->fsck->super));
}

bool
salvage_may_name(const struct repair *r, const struct fsck_inode *inode, uint8_t type)
{
    bool is_rebuilt = inode->generation == (uint32_t)r->sequence;
    if (inode->meant || inode->mode == UNPROVEN_MODE)
        return false;
    return !is_rebuilt || type == IFTODT(inode->mode);
}

/* The next epoch above 'after' in which a snapshot would have nodes that no tree has, or 0. */
static uint32_t
next_lost_epoch(const struct repair_node *nodes, size_t count, uint32_t after)
{
    uint32_t epoch = UINT32_MAX;
    for (size_t i = 0; i < count; i++)
        if (nodes[i].is_intact && !nodes[i].referred && nodes[i].youngest > after)
            epoch = MIN_OF(epoch, nodes[i].youngest);

    /* No snapshot lies between the birth of a node and a change to it. */
    for (uint32_t before = 0; before != epoch;) {
        before = epoch;
        for (size_t i = 0; i < count; i++)
            if (nodes[i].is_intact && nodes[i].birth <= epoch)
                epoch = MAX_OF(epoch, nodes[i].youngest);
    }
    return epoch == UINT32_MAX ? 0 : epoch;
}

static void
rebuild_snapshots_of(struct repair *r, const struct fsck_inode *inode)
{
    struct fsck_array added = { 0 };
    size_t count;
    const struct repair_node *nodes = salvage_nodes_of(r, inode->number, &count);
    uint32_t epoch = inode->origin_epoch;

    for (;;) {
        epoch = next_lost_epoch(nodes, count, epoch);
        if (!epoch || epoch >= inode->epoch)
            break;

        struct vmfs_disk_snapshot known = salvage_snapshot_at(r, inode->number, epoch);
        if (le32toh(known.epoch) == epoch && known.root.level)
            continue;

        struct vmfs_disk_snapshot *snapshot = fsck_array_add(r->fsck, &added, sizeof *snapshot);
        if (!snapshot)
            break;

        snapshot->epoch = htole32(epoch);
        snprintf((char *)snapshot->name, sizeof snapshot->name, "salvaged-%u", epoch);
        rebuild_tree(r, inode->number, epoch, false, snapshot);
        repair_did(r, true, "snapshots", inode->number,
                   "inode %" PRIu64 ": what is left of a lost snapshot is now snapshot %s",
                   inode->number, (const char *)snapshot->name);
    }

    if (added.count)
        repair_rebuild_snapshots(r, inode->number, &added);
    free(added.items);
}

void
salvage_snapshots(struct repair *r)
{
    const struct fsck_inode *inodes = r->fsck->inodes.items;
    for (size_t i = 0; i < r->fsck->inodes.count && !r->error; i++)
        if (S_ISREG(inodes[i].mode) && fsck_blocks_has(&r->lost_snapshots, inodes[i].number))
            rebuild_snapshots_of(r, &inodes[i]);
    fsck_blocks_clear(&r->lost_snapshots);
}
