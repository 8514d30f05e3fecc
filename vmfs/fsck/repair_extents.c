/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repair of extent trees.
 *
 * A node is always mended where it is, or what leads to it is made to lead elsewhere: trees of snapshots and clones that share it
 * see the same.  Nodes of a tree that a damaged one led to are found again by salvage_tree.c.
 * A node without entries is not allowed: where nothing is left a leaf gets a cluster that
 * reads as zeros.
 */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"
#include "vmfs/fsck/salvage.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define MENDS_MAX 1000u         /* in a round */

/* The first key below 'block'; false if a node on the way to it is not whole. */
static bool
low_key(struct repair *r, uint64_t block, uint64_t *ret_low)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    for (unsigned depth = 0; depth <= VMFS_LEVEL_MAX; depth++) {
        if (!repair_get(r, block, VMFS_BLOCK_EXTENTS, &node) || !node.count)
            return false;
        if (!node.level) {
            *ret_low = le64toh(((const struct vmfs_disk_extent *)node.body)->logical);
            return true;
        }
        block = le64toh(((const struct vmfs_disk_branch *)node.body)->block);
    }
    return false;
}

/* Whose node it is that 'broken' tells of: what was born up to a clone's origin is the origin's. */
static uint64_t
owner_of(const struct repair *r, const struct fsck_broken *broken)
{
    const struct fsck_inode *inode = fsck_inode_find(r->fsck, broken->inode);
    while (inode && inode->origin && broken->birth <= inode->origin_epoch) {
        const struct fsck_inode *origin = fsck_inode_find(r->fsck, inode->origin);
        if (!origin)
            break;
        inode = origin;
    }
    return inode ? inode->number : broken->inode;
}

/* The node that a wrong pointer was meant to lead to, or NULL. */
static const struct repair_node *
find_meant(struct repair *r, const struct fsck_broken *broken)
{
    size_t count;
    const struct repair_node *nodes = salvage_nodes_of(r, owner_of(r, broken), &count);
    for (size_t i = 0; i < count; i++)
        if (!nodes[i].referred && nodes[i].is_intact && !nodes[i].is_doubtful && nodes[i].level == broken->level &&
            nodes[i].birth == broken->birth && nodes[i].low >= broken->low && nodes[i].low < broken->high)
            return &nodes[i];
    return NULL;
}

static bool
same_family(const struct repair *r, uint64_t a, uint64_t b)
{
    const struct fsck_inode *x = fsck_inode_find(r->fsck, a), *y = fsck_inode_find(r->fsck, b);
    return x && y && x->family == y->family;
}

/* Whether 'root' can be what the lost root of 'broken' was: a snapshot, the head after it and clones of it begin with one root. */
static bool
is_twin(struct repair *r, const struct fsck_broken *broken, const struct vmfs_disk_root *root)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    return root->level && le16toh(root->level) == broken->level + 1 && le32toh(root->birth) == broken->birth &&
           le64toh(root->block) != broken->block && repair_get(r, le64toh(root->block), VMFS_BLOCK_EXTENTS, &node) &&
           le64toh(node.header.owner) == owner_of(r, broken);
}

/* The root that a file of the family has in common with the lost one, or 0. */
static uint64_t
find_twin(struct repair *r, const struct fsck_broken *broken)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    struct vmfs_disk_snapshots table __attribute__((aligned(4096)));
    const struct fsck_inode *inodes = r->fsck->inodes.items;
    for (size_t n = 0; !broken->parent && n < r->fsck->inodes.count; n++) {
        size_t left = r->fsck->nodes.count + 1;
        if (!same_family(r, inodes[n].number, broken->inode) || !repair_get(r, inodes[n].number + 1, VMFS_BLOCK_INODE, &inode))
            continue;
        if (is_twin(r, broken, &inode.root))
            return le64toh(inode.root.block);
        for (uint64_t block = le64toh(inode.snapshots); block && left-- && repair_get(r, block, VMFS_BLOCK_SNAPSHOTS, &table);
             block = le64toh(table.next))
            for (uint32_t i = 0; i < le32toh(table.count); i++)
                if (is_twin(r, broken, &table.entry[i].root))
                    return le64toh(table.entry[i].root.block);
    }
    return 0;
}

/* --- what leads to a node ----------------------------------------------------------------------------------------------------- */

struct repointing {
    uint64_t from, to;
    uint32_t birth;
};

static bool
repoint_root(struct repair *r, struct vmfs_disk_root *root, void *arg)
{
    const struct repointing *repointing = arg;
    (void)r;
    if (!root->level || le64toh(root->block) != repointing->from)
        return false;
    root->block = htole64(repointing->to);
    root->birth = htole32(repointing->birth);
    return true;
}

static void
repoint(struct repair *r, const struct fsck_broken *broken, uint64_t to, uint32_t birth)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    struct vmfs_disk_branch *branches = (struct vmfs_disk_branch *)node.body;
    if (!broken->parent) {
        repair_each_root(r, broken->inode, repoint_root, &(struct repointing){ .from = broken->block, .to = to, .birth = birth });
        return;
    }
    if (!repair_get(r, broken->parent, VMFS_BLOCK_EXTENTS, &node) || !node.level)
        return;
    for (unsigned i = 0; i < le16toh(node.count); i++)
        if (le64toh(branches[i].block) == broken->block && (i ? le64toh(branches[i].logical) : broken->low) == broken->low) {
            branches[i].block = htole64(to);
            branches[i].birth = htole32(birth);
        }
    repair_put(r, broken->parent, &node);
}

/* --- nodes made anew ---------------------------------------------------------------------------------------------------------- */

/* A cluster that reads as zeros, so that the leaf has an entry. */
static bool
fill_leaf(struct repair *r, const struct fsck_broken *broken, struct vmfs_disk_node *node)
{
    struct vmfs_disk_extent *extent = (struct vmfs_disk_extent *)node->body;
    uint64_t cluster = repair_take_clusters(r, 1);
    if (!cluster) {
        r->error = r->error ? r->error : -ENOSPC;
        return false;
    }
    *extent = (struct vmfs_disk_extent){ .logical = htole64(broken->low), .physical = htole64(cluster), .length = htole32(1),
                                         .birth = htole32(broken->birth) };
    node->count = htole16(1);
    return true;
}

/* Writes a node of 'level' at 'block' that leads to 'pieces', or without any to nothing. */
static void
make_node(struct repair *r, const struct fsck_broken *broken, uint64_t block, unsigned level, const struct fsck_array *pieces)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    struct vmfs_disk_branch *branches = (struct vmfs_disk_branch *)node.body;
    const struct repair_node *items = pieces->items;
    size_t count = MIN_OF(pieces->count, (size_t)VMFS_BRANCHES_MAX);
    repair_new(r, block, VMFS_BLOCK_EXTENTS, owner_of(r, broken), &node);
    node.header.birth = htole32(broken->birth);
    node.level = htole16((uint16_t)level);
    node.count = htole16((uint16_t)count);
    for (size_t i = 0; i < count; i++)
        branches[i] = (struct vmfs_disk_branch){ .logical = htole64(i ? items[i].low : 0), .block = htole64(items[i].block),
                                                 .birth = htole32(items[i].birth) };
    if (level && !count) {
        uint64_t below = repair_take_item(r, VMFS_CHUNK_NODES);
        if (!below)
            return;
        make_node(r, broken, below, level - 1, pieces);
        branches[0] = (struct vmfs_disk_branch){ .block = htole64(below), .birth = htole32(broken->birth) };
        node.count = htole16(1);
    }
    if (!level && !fill_leaf(r, broken, &node))
        return;
    repair_put(r, block, &node);
}

static void
tell_hole(struct repair *r, const struct fsck_broken *broken)
{
    unsigned shift = r->fsck->super.cluster_shift;
    uint64_t from = broken->low << shift;
    if (broken->high >= (uint64_t)INT64_MAX >> shift)
        repair_did(r, true, "hole", broken->inode, "inode %llu: from byte %llu to its end it is a hole",
                   (unsigned long long)broken->inode, (unsigned long long)from);
    else
        repair_did(r, true, "hole", broken->inode, "inode %llu: bytes %llu to %llu are a hole", (unsigned long long)broken->inode,
                   (unsigned long long)from, (unsigned long long)(broken->high << shift) - 1);
}

/* --- one node ----------------------------------------------------------------------------------------------------------------- */

/* Whether an extent can be what 'broken', a leaf, is to hold.  If only its birth cannot be it gets another one: who shares it says then that
 * both have it, and it is copied. */
static bool
keep_extent(struct repair *r, const struct fsck_broken *broken, struct vmfs_disk_extent *extent)
{
    uint64_t logical = le64toh(extent->logical), length = le32toh(extent->length);
    if (logical < broken->low || logical + length > broken->high ||
        !fsck_clusters_in_range(r->fsck, vmfs_physical_of(&r->fsck->super, extent), length))
        return false;
    uint64_t base = vmfs_base_of(&r->fsck->super, extent);
    if (base && !fsck_clusters_in_range(r->fsck, vmfs_base_cluster(base), 1))
        return false;
    if (broken->epoch_max && vmfs_base_birth(base) > broken->epoch_max)
        vmfs_extent_set_base(&r->fsck->super, extent, vmfs_base_make(&r->fsck->super, vmfs_base_cluster(base), broken->epoch_max));
    if (broken->epoch_max && (!extent->birth || le32toh(extent->birth) > broken->epoch_max)) {
        extent->birth = htole32(broken->birth && broken->birth <= broken->epoch_max ? broken->birth : broken->epoch_max);
        repair_did(r, false, "extent-birth", broken->inode, "inode %llu: its clusters from %llu on were born in epoch %u",
                   (unsigned long long)broken->inode, (unsigned long long)logical, le32toh(extent->birth));
    }
    return true;
}

static unsigned
keep_extents(struct repair *r, const struct fsck_broken *broken, struct vmfs_disk_extent *extents, unsigned count)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < count; i++)
        if (keep_extent(r, broken, &extents[i]))
            extents[kept++] = extents[i];
        else
            repair_did(r, true, "hole", broken->inode, "inode %llu: %u clusters from %llu on, whose place is damaged, are a hole",
                       (unsigned long long)broken->inode, le32toh(extents[i].length),
                       (unsigned long long)le64toh(extents[i].logical));
    return kept;
}

static void
mend_inline(struct repair *r, const struct fsck_broken *broken)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    if (!repair_get(r, broken->block, VMFS_BLOCK_INODE, &inode) || inode.root.level)
        return;
    inode.root.count = htole16((uint16_t)keep_extents(r, broken, (struct vmfs_disk_extent *)inode.inline_area,
                                                      le16toh(inode.root.count)));
    repair_put(r, broken->block, &inode);
}

/* Makes a node, and what leads to it, say one birth that can be: what the node says, else what leads to it says, else the oldest.  In
 * a clone a node of another file is its origin's; anywhere else it is this file's.  False: it is as it should be. */
static bool
mend_birth(struct repair *r, const struct fsck_broken *broken, struct vmfs_disk_node *node)
{
    const struct fsck_inode *inode = fsck_inode_find(r->fsck, broken->inode);
    uint32_t origin = inode->origin_epoch, says = le32toh(node->header.birth), birth = says;
    bool own = le64toh(node->header.owner) == broken->inode || !inode->origin;
    uint32_t first = own ? origin + 1 : 1, last = own ? broken->epoch_max : MIN_OF(origin, broken->epoch_max);
    if (birth < first || birth > last)
        birth = broken->birth;
    if (birth < first || birth > last)
        birth = first;
    bool fits = says == birth && (!own || le64toh(node->header.owner) == broken->inode);
    if (fits && broken->birth == birth)
        return false;
    if (!fits) {
        node->header.birth = htole32(birth);
        node->header.owner = own ? htole64(broken->inode) : node->header.owner;
        repair_put(r, broken->block, node);
    }
    if (broken->birth != birth)
        repoint(r, broken, broken->block, birth);
    repair_did(r, false, "node-birth", broken->inode, "inode %llu: node %llu was born in epoch %u",
               (unsigned long long)broken->inode, (unsigned long long)broken->block, birth);
    return true;
}

/* 'node' is what stands there, whole and this file's.  Its place in the tree decides, then its content. */
static void
mend_whole(struct repair *r, const struct fsck_broken *broken, struct vmfs_disk_node *node)
{
    struct vmfs_disk_extent *extents = (struct vmfs_disk_extent *)node->body;
    struct vmfs_disk_branch *branches = (struct vmfs_disk_branch *)node->body;
    if (mend_birth(r, broken, node))
        return;
    if (!node->level) {
        unsigned kept = keep_extents(r, broken, extents, le16toh(node->count));
        node->count = htole16((uint16_t)kept);
        if (kept || fill_leaf(r, broken, node))
            repair_put(r, broken->block, node);
        return;
    }
    for (unsigned i = 1; i < le16toh(node->count); i++) {
        uint64_t low;
        if (low_key(r, le64toh(branches[i].block), &low) && low > le64toh(branches[i - 1].logical))
            branches[i].logical = htole64(low);
    }
    repair_put(r, broken->block, node);
    repair_did(r, false, "node-keys", broken->inode, "inode %llu: the keys of node %llu are rebuilt",
               (unsigned long long)broken->inode,
               (unsigned long long)broken->block);
}

/* The youngest epoch of what the lost node of 'broken' led to: it has not changed since the next snapshot of its owner. */
static uint32_t
last_epoch_below(const struct repair *r, const struct fsck_broken *broken, uint64_t owner)
{
    const struct fsck_epoch *epochs = r->fsck->epochs.items;
    for (size_t i = 0; i < r->fsck->epochs.count; i++)
        if (epochs[i].inode == owner && epochs[i].epoch >= broken->birth)
            return MIN_OF(epochs[i].epoch, broken->epoch_max);
    return broken->epoch_max;
}

/* Whether the file's count of clusters proves that the pieces are all that was missing. */
static bool
is_complete(struct repair *r, const struct salvage_tree *tree)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    if (!repair_get(r, tree->owner + 1, VMFS_BLOCK_INODE, &inode) || inode.shared_epoch)
        return false;

    const struct repair_node *pieces = tree->pieces.items;
    uint64_t clusters = fsck_inode_find(r->fsck, tree->owner)->clusters_found;
    for (size_t i = 0; i < tree->pieces.count; i++)
        clusters += pieces[i].is_doubtful ? 0 : pieces[i].clusters;
    return clusters == le64toh(inode.clusters);
}

/* Makes a lost node anew.  True if nodes below it were found. */
static bool
rebuild_node(struct repair *r, const struct fsck_broken *broken)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    uint64_t owner = owner_of(r, broken), block = broken->block;
    struct salvage_tree tree = { .owner = owner, .low = broken->low, .high = broken->high, .epoch = last_epoch_below(r, broken, owner),
                                 .birth = broken->birth, .levels = broken->level, .is_head = broken->head && owner == broken->inode };

    /* If something else has its place, it is the pointer that is wrong. */
    if (repair_get(r, block, 0, data) || !salvage_place(r, block, VMFS_CHUNK_NODES)) {
        block = repair_take_item(r, VMFS_CHUNK_NODES);
        repoint(r, broken, block, broken->birth);
    }

    if (broken->level)
        salvage_find_pieces(r, &tree);
    size_t found = tree.pieces.count;
    bool complete = found && is_complete(r, &tree);
    if (found)
        salvage_raise_pieces(r, &tree, broken->level - 1u);
    make_node(r, broken, block, broken->level, &tree.pieces);
    free(tree.pieces.items);

    if (found)
        repair_did(r, !complete, "node", broken->inode, "inode %llu: node %llu is rebuilt, over %zu nodes that were found again%s",
                   (unsigned long long)broken->inode, (unsigned long long)block, found,
                   complete ? "" : "; parts of its range may be missing or older");
    else
        tell_hole(r, broken);
    if (!complete)
        salvage_note_range(r, broken, owner);
    return found;
}

/* True if nodes were found again for it. */
static bool
mend_node(struct repair *r, const struct fsck_broken *broken)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    uint64_t block = broken->block, low = 0;
    const struct repair_node *meant = find_meant(r, broken);
    bool whole = repair_get(r, block, VMFS_BLOCK_EXTENTS, &node) && same_family(r, le64toh(node.header.owner), broken->inode) &&
                 le16toh(node.level) == broken->level && node.count && low_key(r, block, &low);
    bool in_place = whole && low >= broken->low && low < broken->high;
    uint64_t twin = whole ? 0 : find_twin(r, broken);
    if (twin) {
        repoint(r, broken, twin, broken->birth);
        repair_did(r, false, "node", broken->inode, "inode %llu: its root is found again", (unsigned long long)broken->inode);
        return true;
    }
    if (meant && !in_place) {
        repoint(r, broken, meant->block, meant->birth);
        repair_did(r, false, "node", broken->inode, "inode %llu: node %llu is found again", (unsigned long long)broken->inode,
                   (unsigned long long)meant->block);
        return true;
    }
    if (!whole)
        return rebuild_node(r, broken);
    mend_whole(r, broken, &node);
    return false;
}

static bool
is_among(const uint64_t *blocks, size_t count, uint64_t block)
{
    for (size_t i = 0; i < count; i++)
        if (blocks[i] == block)
            return true;
    return false;
}

/* Many in a round, but no node twice, nor one below a mended one: what the check has noted of them does not hold any more.  Nodes that
 * are found again end the round: others must not find them, too. */
void
repair_extents(struct repair *r)
{
    const struct fsck_broken *broken = r->fsck->broken.items;
    uint64_t mended[MENDS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < r->fsck->broken.count && count < MENDS_MAX && !r->error; i++) {
        if (is_among(mended, count, broken[i].block) || is_among(mended, count, broken[i].parent))
            continue;
        mended[count++] = broken[i].block;
        if (broken[i].block == broken[i].inode + 1)
            mend_inline(r, &broken[i]);
        else if (mend_node(r, &broken[i]))
            return;
    }
}
