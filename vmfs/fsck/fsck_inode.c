/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Inodes: lock records, fields, extent trees of the head and of its snapshots, dead lists.
 *
 * A node that several trees of one family (a file, its snapshots, its clones) share is visited once.  The tree of a snapshot
 * that is deleted and has no clones is not walked: what is left of it is on dead lists.
 */
#include "vmfs/fsck/fsck_private.h"

#include "base/scope.h"
#include "vmfs/format/wanted_copy.h"
#include "vmfs/fsck/fsck_overlay.h"
#include "vmfs/inode/xattr.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define INODES_AHEAD 256u       /* are told when one is read */

/* Node blocks seen so far, and of which family: open addressing, a power of two. */
struct visited {
    struct {
        uint64_t block, family;
        uint64_t head_of;       /* the last inode whose present tree has it */
        bool walked;            /* what is in it was looked at: not so if only a dead list has it */
    } *table;
    size_t count, room;
};

struct walk {
    struct fsck *fsck;
    struct visited visited;
    struct fsck_inode *inode;
    uint64_t clusters;          /* of extents and dead lists of this inode, born after its origin's snapshot */
    uint32_t epoch_max;         /* births above it cannot be in the tree that is walked */
    uint32_t last_epoch;        /* of the snapshots seen */
    uint32_t rollback_epoch;    /* of the inode; 0 once that snapshot was seen */
    bool head;                  /* it is the present tree that is walked */
    struct fsck_array dead;     /* uint64_t: nodes on the inode's dead lists */
    bool complete;              /* nothing had to be skipped */
    uint64_t table_blocks;      /* of the inode's table of snapshots, that 'refer' went through */
};

static size_t
visited_slot(const struct visited *visited, uint64_t block)
{
    size_t at = (size_t)(block * 0x9e3779b97f4a7c15ull >> 20) & (visited->room - 1);
    while (visited->table[at].block && visited->table[at].block != block)
        at = (at + 1) & (visited->room - 1);
    return at;
}

static int
visited_grow(struct visited *visited)
{
    struct visited bigger = { .count = visited->count, .room = visited->room ? 2 * visited->room : 1024 };
    bigger.table = calloc(bigger.room, sizeof *bigger.table);
    if (!bigger.table)
        return -ENOMEM;
    for (size_t i = 0; i < visited->room; i++)
        if (visited->table[i].block)
            bigger.table[visited_slot(&bigger, visited->table[i].block)] = visited->table[i];
    free(visited->table);
    *visited = bigger;
    return 0;
}

/* Notes that the present inode refers to node 'block' and, if it 'walks', will look at what is in it.  True if nobody did so before. */
static bool
visit(struct walk *walk, uint64_t block, bool walks)
{
    struct visited *visited = &walk->visited;
    if (2 * visited->count >= visited->room && visited_grow(visited)) {
        walk->fsck->error = -ENOMEM;
        return false;
    }
    size_t at = visited_slot(visited, block);
    bool seen = visited->table[at].block, fresh = !visited->table[at].walked;
    visited->table[at].walked = visited->table[at].walked || walks;
    if (seen && visited->table[at].family == walk->inode->family)
        return fresh;
    visited->table[at].block = block;
    visited->table[at].family = walk->inode->family;
    visited->table[at].head_of = 0;
    visited->count += !seen;
    fsck_refer(walk->fsck, block, walk->inode->number, FSCK_CLAIM_FIXED);
    return fresh;
}

/* --- extents ---------------------------------------------------------------------------------------------------------------- */

/* Notes for the repair that node 'block', which is to hold the keys [low, high), has something wrong in it. */
static void
note_broken(struct walk *walk, uint64_t block, uint64_t parent, unsigned level, uint32_t birth, uint64_t low, uint64_t high)
{
    struct fsck_broken *broken = fsck_array_add(walk->fsck, &walk->fsck->broken, sizeof *broken);
    if (broken)
        *broken = (struct fsck_broken){ .block = block, .parent = parent, .inode = walk->inode->number, .low = low, .high = high,
                                        .birth = birth, .epoch_max = walk->epoch_max, .level = (uint8_t)level, .head = walk->head };
}

/* False after telling what is wrong with it. */
static bool
check_extent(struct walk *walk, const struct vmfs_disk_extent *extent, uint64_t node, uint64_t low, uint64_t high)
{
    struct fsck *fsck = walk->fsck;
    uint64_t errors = fsck->result->errors;
    struct fsck_claim claim = { .start = vmfs_physical_of(&fsck->super, extent), .length = le32toh(extent->length),
                                .logical = le64toh(extent->logical), .inode = walk->inode->number,
                                .family = walk->inode->family, .node = node, .birth = le32toh(extent->birth),
                                .kind = FSCK_CLAIM_EXTENT };
    if (claim.logical < low || claim.logical + claim.length > high)
        fsck_tell(fsck, FSCK_ERROR, "extent-place", 0, claim.inode,
                  "inode %llu: extent at cluster %llu is outside of its node's range", (unsigned long long)claim.inode,
                  (unsigned long long)claim.logical);
    if (claim.birth == 0 || claim.birth > walk->epoch_max)
        fsck_tell(fsck, FSCK_ERROR, "extent-birth", 0, claim.inode, "inode %llu: extent at cluster %llu was born in epoch %u of %u",
                  (unsigned long long)claim.inode, (unsigned long long)claim.logical, claim.birth, walk->epoch_max);
    if (!fsck_clusters_in_range(fsck, claim.start, claim.length)) {
        fsck_tell(fsck, FSCK_ERROR, "extent-range", 0, claim.inode,
                  "inode %llu: extent at cluster %llu points to clusters %llu+%llu, which do not exist",
                  (unsigned long long)claim.inode, (unsigned long long)claim.logical, (unsigned long long)claim.start,
                  (unsigned long long)claim.length);
        return false;
    }
    walk->inode->extents++;
    walk->inode->younger += claim.birth > walk->inode->epoch;
    walk->inode->youngest = MAX_OF(walk->inode->youngest, claim.birth);
    if (claim.birth > walk->inode->origin_epoch)
        walk->clusters += claim.length;
    fsck_claim(fsck, &claim);
    return fsck->result->errors == errors;
}

/* The extents of leaf 'node' below 'parent', or of the inode itself. */
static void
check_leaf(struct walk *walk, const struct vmfs_disk_extent *extents, unsigned count, uint64_t node, uint64_t parent, uint32_t birth,
           uint64_t low, uint64_t high)
{
    bool good = true;
    for (unsigned i = 0; i < count; i++) {
        struct vmfs_disk_extent base = vmfs_base_extent(&walk->fsck->super, &extents[i]);
        good = check_extent(walk, &extents[i], node, low, high) && good;
        good = (!base.physical || check_extent(walk, &base, node, low, high)) && good;
    }
    if (!good)
        note_broken(walk, node, parent, 0, birth, low, high);
}

/* The last epoch in which what is in a node of 'owner' can be born: a node that a snapshot has has been as it is since then. */
static uint32_t
last_epoch_in(const struct fsck *fsck, uint64_t owner, uint32_t birth)
{
    const struct fsck_epoch *epochs = fsck->epochs.items;
    const struct fsck_inode *inode = fsck_inode_find(fsck, owner);
    size_t low = 0, high = fsck->epochs.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (epochs[middle].inode < owner || (epochs[middle].inode == owner && epochs[middle].epoch < birth))
            low = middle + 1;
        else
            high = middle;
    }
    if (low < fsck->epochs.count && epochs[low].inode == owner)
        return epochs[low].epoch;
    return inode && inode->epoch ? inode->epoch : UINT32_MAX;
}

/* Reads node 'block' into 'node'; false after telling that it is not what leads to it says. */
static bool
read_extent_node(struct walk *walk, uint64_t block, unsigned level, uint32_t birth, struct vmfs_disk_node *node)
{
    struct fsck *fsck = walk->fsck;
    uint64_t number = walk->inode->number;
    if (!fsck_block(fsck, block, VMFS_BLOCK_EXTENTS, UINT64_MAX, number, node))
        return false;
    uint64_t owner = le64toh(node->header.owner);
    const struct fsck_inode *origin = owner == number ? walk->inode : fsck_inode_find(fsck, owner);
    if (!origin || origin->family != walk->inode->family) {
        fsck_tell(fsck, FSCK_ERROR, "block-of-another", block, number, "inode %llu: node %llu belongs to %llu",
                  (unsigned long long)number, (unsigned long long)block, (unsigned long long)owner);
        return false;
    }
    if (le16toh(node->level) != level || le32toh(node->header.birth) != birth) {
        fsck_tell(fsck, FSCK_ERROR, "node-level", block, number,
                  "inode %llu: node %llu has level %u and birth %u, its parent says %u and %u", (unsigned long long)number,
                  (unsigned long long)block, le16toh(node->level), le32toh(node->header.birth), level, birth);
        return false;
    }
    /* What was born up to a clone's origin is the origin's, and only that. */
    if (!birth || birth > walk->epoch_max || (owner == number) != (birth > walk->inode->origin_epoch)) {
        fsck_tell(fsck, FSCK_ERROR, "node-birth", block, number,
                  "inode %llu: node %llu of inode %llu was born in epoch %u of %u", (unsigned long long)number,
                  (unsigned long long)block, (unsigned long long)owner, birth, walk->epoch_max);
        return false;
    }
    if (!node->count) {
        fsck_tell(fsck, FSCK_ERROR, "node-empty", block, number, "inode %llu: node %llu has no entries", (unsigned long long)number,
                  (unsigned long long)block);
        return false;
    }
    return true;
}

/* Notes that the head's tree has node 'block'.  False after telling that it has it at another place too. */
static bool
visit_head(struct walk *walk, uint64_t block)
{
    uint64_t *head_of = &walk->visited.table[visited_slot(&walk->visited, block)].head_of;
    uint64_t number = walk->inode->number;
    if (*head_of == number)
        fsck_tell(walk->fsck, FSCK_ERROR, "node-used-twice", block, number, "inode %llu: its tree has node %llu twice",
                  (unsigned long long)number, (unsigned long long)block);
    bool first = *head_of != number;
    *head_of = number;
    return first;
}

static void check_content(struct walk *walk, const struct vmfs_disk_node *node, uint64_t block, uint64_t parent, uint64_t low, uint64_t high);

/* Walks node 'block' below 'parent'; it must have 'level', 'birth' and only keys in [low, high). */
static void
check_extent_node(struct walk *walk, uint64_t block, uint64_t parent, unsigned level, uint32_t birth, uint64_t low, uint64_t high)
{
    struct fsck *fsck = walk->fsck;
    if (!fsck_item_in_range(fsck, block)) {
        fsck_tell(fsck, FSCK_ERROR, "node-range", block, walk->inode->number,
                  "inode %llu: tree leads to block %llu, which cannot be a node", (unsigned long long)walk->inode->number,
                  (unsigned long long)block);
        note_broken(walk, block, parent, level, birth, low, high);
        walk->complete = false;
        return;
    }
    bool fresh = visit(walk, block, true);
    if (walk->fsck->error)
        return;
    if (walk->head && !visit_head(walk, block)) {
        note_broken(walk, block, parent, level, birth, low, high);
        return;
    }
    CLEANUP_FREE struct vmfs_disk_node *node = aligned_alloc(4096, sizeof *node);
    if (!node) {
        fsck->error = -ENOMEM;
        return;
    }
    if (!read_extent_node(walk, block, level, birth, node)) {
        note_broken(walk, block, parent, level, birth, low, high);
        walk->complete = false;
        return;
    }
    if (!fresh) {
        walk->complete = walk->complete && birth <= walk->inode->origin_epoch;
        return;
    }
    uint32_t epoch_max = walk->epoch_max;
    walk->epoch_max = MIN_OF(epoch_max, last_epoch_in(fsck, le64toh(node->header.owner), birth));
    check_content(walk, node, block, parent, low, high);
    walk->epoch_max = epoch_max;
}

static void
check_content(struct walk *walk, const struct vmfs_disk_node *node, uint64_t block, uint64_t parent, uint64_t low, uint64_t high)
{
    struct fsck *fsck = walk->fsck;
    unsigned count = le16toh(node->count), level = le16toh(node->level);
    uint32_t birth = le32toh(node->header.birth);
    if (level == 0) {
        check_leaf(walk, (const struct vmfs_disk_extent *)node->body, count, block, parent, birth, low, high);
        return;
    }
    const struct vmfs_disk_branch *branches = (const struct vmfs_disk_branch *)node->body;
    for (unsigned i = 0; i < count && !fsck->error; i++) {
        if (i + FSCK_NODES_AHEAD < count)
            overlay_ahead(fsck->queue, le64toh(branches[i + FSCK_NODES_AHEAD].block));
        uint64_t first = i ? le64toh(branches[i].logical) : low;
        uint64_t end = i + 1 < count ? le64toh(branches[i + 1].logical) : high;
        if (first < low || end > high || first >= end) {
            fsck_tell(fsck, FSCK_ERROR, "branch-order", block, walk->inode->number,
                      "inode %llu: node %llu: branch %u is outside of the node's range",
                      (unsigned long long)walk->inode->number, (unsigned long long)block, i);
            note_broken(walk, block, parent, level, birth, low, high);
            walk->complete = false;
            continue;
        }
        check_extent_node(walk, le64toh(branches[i].block), block, level - 1, le32toh(branches[i].birth), first, end);
    }
}

static void
check_extent_root(struct walk *walk, const struct vmfs_disk_root *root, const uint8_t *inline_area)
{
    unsigned level = le16toh(root->level);
    if (level) {
        check_extent_node(walk, le64toh(root->block), 0, level - 1, le32toh(root->birth), 0, UINT64_MAX);
        return;
    }
    if (inline_area)
        check_leaf(walk, (const struct vmfs_disk_extent *)inline_area, le16toh(root->count), walk->inode->number + 1, 0, 0,
                   0, UINT64_MAX);
}

/* --- snapshots ---------------------------------------------------------------------------------------------------------------- */

/* A node that the head let go: born under this inode, left as it was, in the present tree no more. */
static void
dead_node(struct walk *walk, uint64_t block, uint32_t birth)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    struct fsck *fsck = walk->fsck;
    uint64_t number = walk->inode->number;
    (void)visit(walk, block, false);    /* a living snapshot's tree has it, too, or none */
    uint64_t *dead = fsck_array_add(fsck, &walk->dead, sizeof *dead);
    if (!dead)
        return;
    *dead = block;
    if (!fsck_block(fsck, block, VMFS_BLOCK_EXTENTS, number, number, &node))
        return;
    bool in_head = walk->visited.table[visited_slot(&walk->visited, block)].head_of == number;
    if (in_head || le32toh(node.header.birth) != birth || birth <= walk->inode->origin_epoch)
        fsck_tell(fsck, FSCK_ERROR, "dead-node", block, number, "inode %llu: node %llu, born in epoch %u, is on its dead list %s",
                  (unsigned long long)number, (unsigned long long)block, le32toh(node.header.birth),
                  in_head ? "and in use" : "with another epoch");
}

static int
compare_blocks(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static void
check_dead_once(struct walk *walk)
{
    uint64_t *dead = walk->dead.items;
    if (walk->dead.count)
        qsort(dead, walk->dead.count, sizeof *dead, compare_blocks);
    for (size_t i = 1; i < walk->dead.count; i++)
        if (dead[i] == dead[i - 1])
            fsck_tell(walk->fsck, FSCK_ERROR, "dead-node", dead[i], walk->inode->number, "inode %llu: node %llu is dead twice",
                      (unsigned long long)walk->inode->number, (unsigned long long)dead[i]);
    walk->dead.count = 0;
}

static void
dead_run(struct fsck *fsck, const struct vmfs_disk_run *run, uint64_t owner, void *arg)
{
    struct walk *walk = arg;
    uint64_t start = le64toh(run->start);
    switch (le32toh(run->kind)) {
    case VMFS_RUN_CLUSTERS:
        if (!fsck_clusters_in_range(fsck, start, le32toh(run->count)))
            fsck_tell(fsck, FSCK_ERROR, "dead-range", 0, owner, "inode %llu: dead clusters %llu+%u do not exist",
                      (unsigned long long)owner, (unsigned long long)start, le32toh(run->count));
        else {
            walk->clusters += le32toh(run->count);
            fsck_claim(fsck, &(struct fsck_claim){ .start = start, .length = le32toh(run->count), .inode = owner,
                                                   .family = walk->inode->family, .birth = le32toh(run->birth),
                                                   .kind = FSCK_CLAIM_DEAD });
        }
        break;
    case VMFS_RUN_NODE:
        if (fsck_item_in_range(fsck, start))
            dead_node(walk, start, le32toh(run->birth));
        else
            fsck_tell(fsck, FSCK_ERROR, "dead-range", start, owner, "inode %llu: dead node %llu does not exist",
                      (unsigned long long)owner, (unsigned long long)start);
        break;
    default:
        fsck_tell(fsck, FSCK_ERROR, "dead-kind", 0, owner, "inode %llu: an inode is on its dead list", (unsigned long long)owner);
    }
}

static void
check_dead(struct walk *walk, const struct vmfs_disk_list_ref *list)
{
    fsck_list(walk->fsck, le64toh(list->head), le64toh(list->tail), le64toh(list->entries), walk->inode->number,
              walk->inode->number, dead_run, walk);
}

/* Calls 'each' for every snapshot in the table; counts them. */
static uint32_t
for_each_snapshot(struct walk *walk, uint64_t first, bool refer,
                  void (*each)(struct walk *, const struct vmfs_disk_snapshot *))
{
    CLEANUP_FREE struct vmfs_disk_snapshots *table = aligned_alloc(4096, sizeof *table);
    uint32_t found = 0, previous = 0;
    uint64_t blocks = 0;
    if (!table) {
        walk->fsck->error = -ENOMEM;
        return 0;
    }
    for (uint64_t block = first; block; block = le64toh(table->next)) {
        if (!refer && blocks == walk->table_blocks)
            return found;
        bool good = fsck_item_in_range(walk->fsck, block);
        if (good && refer)
            (void)visit(walk, block, true);
        if (good && !fsck_block(walk->fsck, block, VMFS_BLOCK_SNAPSHOTS, walk->inode->number, walk->inode->number, table))
            return found;
        if (!good || (refer && !fsck_is_new(walk->fsck, block))) {
            if (refer)
                fsck_tell(walk->fsck, FSCK_ERROR, "snapshots-broken", block, walk->inode->number,
                          "inode %llu: table of snapshots leads to block %llu, which cannot be part of it",
                          (unsigned long long)walk->inode->number, (unsigned long long)block);
            return found;
        }
        blocks++;
        walk->table_blocks = MAX_OF(walk->table_blocks, blocks);
        for (uint32_t i = 0; i < le32toh(table->count); i++, found++) {
            uint32_t epoch = le32toh(table->entry[i].epoch);
            if (refer && epoch <= previous)
                fsck_tell(walk->fsck, FSCK_ERROR, "snapshots-order", block, walk->inode->number,
                          "inode %llu: snapshots are not in order of age", (unsigned long long)walk->inode->number);
            previous = epoch;
            each(walk, &table->entry[i]);
        }
    }
    return found;
}

static int
by_origin(const void *a, const void *b)
{
    const struct fsck_clone *x = a, *y = b;
    if (x->origin != y->origin)
        return x->origin < y->origin ? -1 : 1;
    return (x->epoch > y->epoch) - (x->epoch < y->epoch);
}

size_t
fsck_clones_find(const struct fsck *fsck, uint64_t origin, uint32_t epoch)
{
    const struct fsck_clone *clones = fsck->clones.items, wanted = { .origin = origin, .epoch = epoch };
    size_t low = 0, high = fsck->clones.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (by_origin(&clones[middle], &wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* A snapshot counts the clones that have it as origin, and is younger than what this file is a clone of. */
static void
check_clones(struct walk *walk, uint32_t epoch, uint32_t clones)
{
    struct fsck *fsck = walk->fsck;
    const struct fsck_clone *all = fsck->clones.items;
    uint64_t number = walk->inode->number;
    uint32_t found = 0;
    for (size_t i = fsck_clones_find(fsck, number, epoch);
         i < fsck->clones.count && all[i].origin == number && all[i].epoch == epoch; i++, found++)
        all[i].inode->origin_seen = true;
    if (found != clones || epoch <= walk->inode->origin_epoch)
        fsck_tell(fsck, FSCK_ERROR, "snapshot-clones", 0, walk->inode->number,
                  "inode %llu: snapshot of epoch %u: %u clones are recorded, %u were found",
                  (unsigned long long)walk->inode->number, epoch, clones, found);
}

static void
snapshot_tree(struct walk *walk, const struct vmfs_disk_snapshot *snapshot)
{
    uint32_t epoch = le32toh(snapshot->epoch);
    check_clones(walk, epoch, le32toh(snapshot->clones));
    walk->last_epoch = walk->epoch_max = epoch;
    if (epoch == walk->rollback_epoch && !(le32toh(snapshot->flags) & VMFS_SNAPSHOT_DELETED))
        walk->rollback_epoch = 0;
    if (le32toh(snapshot->flags) & VMFS_SNAPSHOT_DELETED && !le32toh(snapshot->clones))
        return;
    check_extent_root(walk, &snapshot->root, NULL);
}

static void
snapshot_dead(struct walk *walk, const struct vmfs_disk_snapshot *snapshot)
{
    check_dead(walk, &snapshot->dead);
}

/* --- inodes ----------------------------------------------------------------------------------------------------------------------- */

static void
note_fields(struct fsck_inode *inode, const struct vmfs_disk_inode *disk)
{
    inode->generation = le32toh(disk->generation);
    inode->mode = le32toh(disk->mode);
    inode->nlink = le32toh(disk->nlink);
    inode->flags = le32toh(disk->flags);
    inode->epoch = le32toh(disk->epoch);
    inode->origin = le64toh(disk->origin_inode);
    inode->origin_generation = le32toh(disk->origin_generation);
    inode->origin_epoch = le32toh(disk->origin_epoch);
    inode->parent_hint = le64toh(disk->parent);
    inode->orphan_next = le64toh(disk->orphan_next);
    inode->readable = true;
}

/* Finds the inode at the top of a chain of origins, for all in it: none is walked over twice, and a loop ends where it began. */
static void
find_family(struct fsck *fsck, struct fsck_inode *inode)
{
    struct fsck_inode *top = inode;
    while (!top->family_known) {
        struct fsck_inode *origin = top->origin ? fsck_inode_find(fsck, top->origin) : NULL;
        top->family_known = true;
        if (top->origin && !origin)
            fsck_dangling(fsck, top->origin, top->number);
        if (top->origin && (!origin || origin->generation != top->origin_generation)) {
            fsck_tell(fsck, FSCK_ERROR, "origin-missing", 0, top->number, "inode %llu is a clone of inode %llu, which is missing",
                      (unsigned long long)top->number, (unsigned long long)top->origin);
            break;
        }
        if (!origin)
            break;
        top = origin;
    }
    for (; inode != top; inode = fsck_inode_find(fsck, inode->origin))
        inode->family = top->family;
}

static void
find_clones(struct fsck *fsck)
{
    struct fsck_inode *inodes = fsck->inodes.items;
    for (size_t i = 0; i < fsck->inodes.count; i++) {
        struct fsck_clone *clone = inodes[i].origin ? fsck_array_add(fsck, &fsck->clones, sizeof *clone) : NULL;
        if (clone)
            *clone = (struct fsck_clone){ .origin = inodes[i].origin, .epoch = inodes[i].origin_epoch, .inode = &inodes[i] };
        find_family(fsck, &inodes[i]);
    }
    if (fsck->clones.count)
        qsort(fsck->clones.items, fsck->clones.count, sizeof(struct fsck_clone), by_origin);
}

/* Notes the snapshots of 'inode', whose table begins at 'block', as far as they are in order: that ends a loop, too. */
static void
find_epochs(struct fsck *fsck, const struct fsck_inode *inode, uint64_t block)
{
    struct vmfs_disk_snapshots table __attribute__((aligned(4096)));
    uint32_t last = 0;
    for (; block; block = le64toh(table.next)) {
        if (!fsck_item_in_range(fsck, block) || fsck_read(fsck, block, &table) ||
            vmfs_block_check(&fsck->super, &table, block, VMFS_BLOCK_SNAPSHOTS, NULL) || le64toh(table.header.owner) != inode->number)
            return;
        for (uint32_t i = 0; i < le32toh(table.count); i++) {
            struct fsck_epoch *to = le32toh(table.entry[i].epoch) > last ? fsck_array_add(fsck, &fsck->epochs, sizeof *to) : NULL;
            if (!to)
                return;
            last = le32toh(table.entry[i].epoch);
            *to = (struct fsck_epoch){ .inode = inode->number, .epoch = last };
        }
    }
}

/* Rest of a symlink, or more attributes. */
static void
check_extra_block(struct walk *walk, uint64_t block, bool attributes)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    if (!block)
        return;
    if (!fsck_item_in_range(walk->fsck, block)) {
        fsck_tell(walk->fsck, FSCK_ERROR, "overflow-range", block, walk->inode->number,
                  "inode %llu: block %llu cannot be its overflow block", (unsigned long long)walk->inode->number,
                  (unsigned long long)block);
        return;
    }
    (void)visit(walk, block, true);
    if (fsck_block(walk->fsck, block, VMFS_BLOCK_OVERFLOW, walk->inode->number, walk->inode->number, data) && attributes &&
        !vmfs_xattrs_are_valid(data + sizeof(struct vmfs_disk_header), VMFS_BODY_BYTES))
        fsck_tell(walk->fsck, FSCK_ERROR, "xattr-block", block, walk->inode->number,
                  "inode %llu: block %llu does not hold extended attributes", (unsigned long long)walk->inode->number,
                  (unsigned long long)block);
}

/* After the snapshots were seen. */
static void
check_rollback(const struct walk *walk, uint32_t epoch)
{
    uint64_t number = walk->inode->number;
    if (walk->rollback_epoch && walk->inode->nlink)
        fsck_tell(walk->fsck, FSCK_ERROR, "rollback-snapshot", 0, number,
                  "inode %llu was being rolled back to its snapshot of epoch %u, which is missing", (unsigned long long)number, epoch);
    else if (epoch)
        fsck_tell(walk->fsck, FSCK_NOTE, "rollback", 0, number,
                  "inode %llu has an unfinished rollback: repeat the rollback before using it", (unsigned long long)number);
}

static void
check_file(struct walk *walk, const struct vmfs_disk_inode *disk)
{
    struct fsck *fsck = walk->fsck;
    uint64_t snapshots = le64toh(disk->snapshots);
    walk->clusters = walk->table_blocks = 0;
    walk->complete = true;
    walk->epoch_max = le32toh(disk->epoch);
    walk->last_epoch = walk->inode->origin_epoch;
    if (!disk->epoch)
        fsck_tell(fsck, FSCK_ERROR, "inode-epoch", 0, walk->inode->number, "inode %llu has no epoch: nothing can be written to it",
                  (unsigned long long)walk->inode->number);
    walk->head = true;
    check_extent_root(walk, &disk->root, disk->inline_area);
    walk->head = false;
    uint64_t head = walk->clusters;
    bool complete = walk->complete;
    walk->rollback_epoch = le32toh(disk->rollback_epoch);
    uint32_t count = for_each_snapshot(walk, snapshots, true, snapshot_tree);
    check_rollback(walk, le32toh(disk->rollback_epoch));
    if (count != le32toh(disk->snapshot_count))
        fsck_tell(fsck, FSCK_ERROR, "snapshots-count", 0, walk->inode->number,
                  "inode %llu: %u snapshots are recorded, %u were found", (unsigned long long)walk->inode->number,
                  le32toh(disk->snapshot_count), count);
    if (le32toh(disk->shared_epoch) != walk->last_epoch)
        fsck_tell(fsck, FSCK_ERROR, "inode-shared", 0, walk->inode->number,
                  "inode %llu: shares what was born up to epoch %u, its newest snapshot is of epoch %u",
                  (unsigned long long)walk->inode->number, le32toh(disk->shared_epoch), walk->last_epoch);
    /* What only snapshots have is on exactly one dead list. */
    walk->clusters = head;
    (void)for_each_snapshot(walk, snapshots, false, snapshot_dead);
    check_dead(walk, &disk->dead);
    check_dead_once(walk);
    walk->inode->dead_found = walk->clusters - head;
    head = walk->clusters;
    walk->inode->clusters_found = head;
    walk->inode->snapshots_found = count;
    walk->inode->shared_found = walk->last_epoch;
    if (complete && head != le64toh(disk->clusters))
        fsck_tell(fsck, FSCK_ERROR, "inode-clusters", 0, walk->inode->number,
                  "inode %llu: %llu clusters are recorded, %llu were found", (unsigned long long)walk->inode->number,
                  (unsigned long long)le64toh(disk->clusters), (unsigned long long)head);
    if (complete && walk->inode->dead_found != le64toh(disk->dead_clusters))
        fsck_tell(fsck, FSCK_ERROR, "inode-dead", 0, walk->inode->number,
                  "inode %llu: its snapshots alone have %llu clusters as recorded, %llu were found",
                  (unsigned long long)walk->inode->number, (unsigned long long)le64toh(disk->dead_clusters),
                  (unsigned long long)walk->inode->dead_found);
}

static void
check_inode(struct walk *walk, struct fsck_inode *inode, const struct vmfs_disk_inode *disk)
{
    struct fsck *fsck = walk->fsck;
    walk->inode = inode;
    if (!S_ISREG(inode->mode) && (disk->clusters || disk->dead_clusters || (disk->size && !S_ISLNK(inode->mode))))
        fsck_tell(fsck, FSCK_ERROR, "inode-size", 0, inode->number, "inode %llu, which has no data, has %llu bytes and %llu clusters",
                  (unsigned long long)inode->number, (unsigned long long)le64toh(disk->size),
                  (unsigned long long)le64toh(disk->clusters));
    check_extra_block(walk, le64toh(disk->overflow_block), false);
    check_extra_block(walk, le64toh(disk->xattr_block), true);
    if (S_ISREG(inode->mode)) {
        fsck->result->files++;
        check_file(walk, disk);
    }
}

/* Reads an inode and notes what others need of it.  One that shares nothing with others is checked at once, the rest when all are
 * known. */
static void
read_inode(struct walk *walk, struct fsck_inode *inode)
{
    struct vmfs_disk_inode disk __attribute__((aligned(4096)));
    struct fsck *fsck = walk->fsck;
    uint64_t number = inode->number;
    fsck_lock(fsck, number << VMFS_BLOCK_SHIFT);
    if (!fsck_block(fsck, number + 1, VMFS_BLOCK_INODE, number, number, &disk))
        return;
    note_fields(inode, &disk);
    inode->has_wanted_copy = vmfs_has_wanted_copy(&fsck->super, &disk);
    inode->checked = !disk.mode || (!disk.origin_inode && !disk.snapshots);
    if (inode->checked && disk.mode)
        check_inode(walk, inode, &disk);
}

/* Reads an inode that could not be checked when it was read first.  One that cannot be read now is damaged: its space is in use. */
static bool
read_again(struct fsck *fsck, const struct fsck_inode *inode, struct vmfs_disk_inode *disk)
{
    return inode->readable && !inode->checked &&
           fsck_block(fsck, inode->number + 1, VMFS_BLOCK_INODE, inode->number, inode->number, disk);
}

static void
check_again(void *arg, struct fsck_inode *inode)
{
    struct vmfs_disk_inode disk __attribute__((aligned(4096)));
    struct walk *walk = arg;
    if (read_again(walk->fsck, inode, &disk))
        check_inode(walk, inode, &disk);
}

void
fsck_inodes(struct fsck *fsck)
{
    struct vmfs_disk_inode disk __attribute__((aligned(4096)));
    struct walk walk = { .fsck = fsck };
    struct fsck_inode *inodes = fsck->inodes.items;
    fsck->result->inodes = fsck->inodes.count;
    for (size_t i = 0; i < fsck->inodes.count && !fsck->error; i++) {
        fsck_progress(fsck, 4, "inodes", i, fsck->inodes.count);
        if (i + INODES_AHEAD < fsck->inodes.count)
            overlay_ahead(fsck->queue, inodes[i + INODES_AHEAD].number);
        read_inode(&walk, &inodes[i]);
    }
    find_clones(fsck);
    for (size_t i = 0; i < fsck->inodes.count && !fsck->error; i++)
        if (read_again(fsck, &inodes[i], &disk))
            find_epochs(fsck, &inodes[i], le64toh(disk.snapshots));
    fsck_origins_first(fsck, check_again, &walk);
    for (size_t i = 0; i < fsck->inodes.count; i++) {
        const struct fsck_inode *clone = &inodes[i];
        if (clone->origin && !clone->origin_seen)
            fsck_tell(fsck, FSCK_ERROR, "origin-snapshot", 0, clone->number,
                      "inode %llu is a clone of a snapshot of inode %llu that is missing", (unsigned long long)clone->number,
                      (unsigned long long)clone->origin);
    }
    free(walk.visited.table);
    free(walk.dead.items);
}
