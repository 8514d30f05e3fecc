/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Space: what the groups say is in use, what the slots have queued, and the comparison of both with what was found. */
#include "vmfs/fsck/fsck_private.h"

#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/fsck/fsck_overlay.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define AHEAD 16u               /* groups */

static uint64_t
group_first_cluster(const struct fsck *fsck, uint64_t group)
{
    return (VMFS_GROUPS_OFFSET >> fsck->super.cluster_shift) + group * fsck->super.group_clusters;
}

/* --- pass 3: groups ------------------------------------------------------------------------------------------------------- */

static uint8_t *
read_bits(struct fsck *fsck, uint64_t group, uint64_t block, uint16_t type)
{
    struct vmfs_disk_bitmap *bitmap = aligned_alloc(4096, sizeof *bitmap);
    if (!bitmap) {
        fsck->error = -ENOMEM;
        return NULL;
    }
    if (!fsck_block(fsck, block, type, group, 0, bitmap)) {
        free(bitmap);
        return NULL;
    }
    memmove(bitmap, bitmap->bits, sizeof bitmap->bits);
    return (uint8_t *)bitmap;
}

static void
add_items(struct fsck *fsck, const struct vmfs_disk_chunk *chunk, uint64_t first_block)
{
    bool inodes = le32toh(chunk->kind) == VMFS_CHUNK_INODES;
    uint64_t used = le64toh(chunk->used);
    for (unsigned n = 0; n < le32toh(chunk->items); n++) {
        if (!(used >> n & 1))
            continue;
        if (inodes) {
            struct fsck_inode *inode = fsck_array_add(fsck, &fsck->inodes, sizeof *inode);
            if (inode)
                inode->number = inode->family = first_block + 1 + 2 * n;
        } else {
            struct fsck_item *item = fsck_array_add(fsck, &fsck->nodes, sizeof *item);
            if (item)
                item->block = first_block + 1 + n;
        }
    }
}

static unsigned
items_free(const struct vmfs_disk_chunk *chunk)
{
    return le32toh(chunk->items) - (unsigned)__builtin_popcountll(le64toh(chunk->used));
}

void
fsck_read_heads(struct fsck *fsck, uint64_t group, const uint8_t *map, uint32_t *from, struct fsck_heads *heads)
{
    uint32_t end = fsck->super.group_clusters;
    heads->count = 0;
    for (*from = bits_find(map, *from, end, true); *from < end && heads->count < FSCK_HEADS; *from = bits_find(map, *from + 1, end, true)) {
        heads->items[heads->count] = (struct vmfs_io_item){
            .offset = (group_first_cluster(fsck, group) + *from) << fsck->super.cluster_shift, .size = VMFS_BLOCK_BYTES,
            .data = heads->data[heads->count] };
        heads->count++;
    }
    if (vmfs_iobatch_run(fsck->queue, LUN_READ, heads->items, heads->count))
        return;                 /* told by the items */
}

struct items_found {
    uint32_t inode_free, node_free, inode_chunks;
};

static void
check_chunk(struct fsck *fsck, uint64_t group, const struct vmfs_io_item *item, struct items_found *found)
{
    uint64_t cluster = item->offset >> fsck->super.cluster_shift, block = item->offset >> VMFS_BLOCK_SHIFT;
    const uint8_t *marked = fsck->bitmaps[group];
    if (marked && !bits_get(marked, (uint32_t)(cluster - group_first_cluster(fsck, group))))
        fsck_tell(fsck, FSCK_ERROR, "chunk-free", block, 0, "cluster %llu holds metadata but is marked free",
                  (unsigned long long)cluster);
    fsck_claim(fsck, &(struct fsck_claim){ .start = cluster, .length = 1, .kind = FSCK_CLAIM_FIXED });
    if (!fsck_block_is_good(fsck, item->result, block, VMFS_BLOCK_CHUNK, group, 0, item->data))
        return;
    const struct vmfs_disk_chunk *chunk = item->data;
    add_items(fsck, chunk, block);
    bool inodes = le32toh(chunk->kind) == VMFS_CHUNK_INODES;
    *(inodes ? &found->inode_free : &found->node_free) += items_free(chunk);
    found->inode_chunks += inodes;
    fsck->result->inode_chunks += inodes;
    uint64_t *noted = inodes ? fsck_array_add(fsck, &fsck->inode_chunks, sizeof *noted) : NULL;
    if (noted)
        *noted = cluster;
}

/* Reads the chunks of a group; counts them and their free items. */
static void
check_chunks(struct fsck *fsck, uint64_t group, struct fsck_heads *heads, struct items_found *found)
{
    uint32_t from = 0;
    do {
        fsck_read_heads(fsck, group, fsck->chunkmaps[group], &from, heads);
        for (unsigned i = 0; i < heads->count; i++)
            check_chunk(fsck, group, &heads->items[i], found);
    } while (heads->count && !fsck->error);
}

static void
check_summary(struct fsck *fsck, uint64_t group, uint64_t block, const struct items_found *found)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    if (!fsck_block(fsck, block, VMFS_BLOCK_SUMMARY, group, 0, data))
        return;
    const struct vmfs_disk_summary *summary = (const struct vmfs_disk_summary *)data;
    uint32_t aside = vmfs_has_mirror(&fsck->super) ? 0 : le32toh(summary->set_aside);
    if (aside)
        fsck_claim(fsck, &(struct fsck_claim){ .start = group_first_cluster(fsck, group + 1) - aside, .length = aside,
                                               .kind = FSCK_CLAIM_FIXED });
    const uint8_t *marked = fsck->bitmaps[group];
    uint32_t clusters_free = marked ? fsck->super.group_clusters - bits_count(marked, 0, fsck->super.group_clusters) : 0;
    struct { const char *what; uint32_t said, found; bool known; } counts[] = {
        { "clusters", le32toh(summary->clusters), fsck->super.group_clusters, true },
        { "free clusters", le32toh(summary->clusters_free), clusters_free, marked != NULL },
        { "free inode items", le32toh(summary->inode_items_free), found->inode_free, fsck->chunkmaps[group] != NULL },
        { "free node items", le32toh(summary->node_items_free), found->node_free, fsck->chunkmaps[group] != NULL },
        { "chunks of inodes", le32toh(summary->inode_chunks), found->inode_chunks,
          fsck->chunkmaps[group] && fsck->super.incompat & VMFS_INCOMPAT_INODE_COUNT },
    };
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        if (counts[i].known && counts[i].said != counts[i].found)
            fsck_tell(fsck, FSCK_ERROR, "summary-count", block, 0, "group %llu: %u %s are recorded, %u were found",
                      (unsigned long long)group, counts[i].said, counts[i].what, counts[i].found);
}

void
fsck_groups(struct fsck *fsck)
{
    CLEANUP_FREE struct fsck_heads *heads = aligned_alloc(VMFS_BLOCK_BYTES, ROUND_UP(sizeof *heads, VMFS_BLOCK_BYTES));
    if (!heads)
        fsck->error = -ENOMEM;
    for (uint64_t group = 0; group < fsck->groups_begun && !fsck->error; group++) {
        uint64_t offset = VMFS_GROUPS_OFFSET + group * fsck->group_bytes, block = offset >> VMFS_BLOCK_SHIFT;
        struct items_found found = { 0 };
        fsck_progress(fsck, 3, "groups", group, fsck->groups_begun);
        if (group + AHEAD < fsck->groups_begun)
            overlay_ahead(fsck->queue, vmfs_group_block(&fsck->super, group + AHEAD, VMFS_GROUP_LOCK));
        fsck_lock(fsck, offset);
        fsck->bitmaps[group] = read_bits(fsck, group, block + 1, VMFS_BLOCK_BITMAP);
        fsck->chunkmaps[group] = read_bits(fsck, group, block + 3, VMFS_BLOCK_CHUNKMAP);
        fsck_claim(fsck, &(struct fsck_claim){ .start = group_first_cluster(fsck, group), .length = 1,
                                               .kind = FSCK_CLAIM_FIXED });
        uint32_t hosted = vmfs_mirror_hosted(&fsck->super, group);
        fsck->result->mirror_clusters += hosted;
        if (hosted)
            fsck_claim(fsck, &(struct fsck_claim){ .start = group_first_cluster(fsck, group + 1) - hosted, .length = hosted,
                                                   .kind = FSCK_CLAIM_FIXED });
        if (fsck->chunkmaps[group])
            check_chunks(fsck, group, heads, &found);
        check_summary(fsck, group, block + 2, &found);
    }
    fsck->result->clusters = fsck->groups_begun * fsck->super.group_clusters;
}

/* --- pass 6: slots ---------------------------------------------------------------------------------------------------------- */

static void
queue_run(struct fsck *fsck, const struct vmfs_disk_run *run, uint64_t owner, void *arg)
{
    uint64_t start = le64toh(run->start);
    (void)arg;
    if (run->birth)
        fsck_tell(fsck, FSCK_ERROR, "queue-birth", 0, 0, "slot %llu has %llu+%u to free, born in epoch %u", (unsigned long long)owner,
                  (unsigned long long)start, le32toh(run->count), le32toh(run->birth));
    switch (le32toh(run->kind)) {
    case VMFS_RUN_CLUSTERS:
        if (!fsck_clusters_in_range(fsck, start, le32toh(run->count)))
            fsck_tell(fsck, FSCK_ERROR, "queue-range", 0, 0, "slot %llu has clusters %llu+%u to free, which do not exist",
                      (unsigned long long)owner, (unsigned long long)start, le32toh(run->count));
        else
            fsck_claim(fsck, &(struct fsck_claim){ .start = start, .length = le32toh(run->count), .kind = FSCK_CLAIM_QUEUE });
        break;
    case VMFS_RUN_NODE:
        fsck_refer(fsck, start, 0, FSCK_CLAIM_QUEUE);
        break;
    case VMFS_RUN_INODE: {
        struct fsck_item *item = fsck_array_add(fsck, &fsck->dead_inodes, sizeof *item);
        if (item)
            *item = (struct fsck_item){ .block = start, .kind = FSCK_CLAIM_QUEUE };
        break;
    }
    }
}

static void
reserve_run(struct fsck *fsck, const struct vmfs_disk_run *run, uint64_t owner, void *arg)
{
    if (le32toh(run->kind) == VMFS_RUN_CLUSTERS)
        *(uint64_t *)arg += le32toh(run->count);
    queue_run(fsck, run, owner, NULL);
}

static void
check_orphans(struct fsck *fsck, unsigned slot, uint64_t head, uint64_t count)
{
    uint64_t found = 0;
    for (uint64_t number = head; number;) {
        struct fsck_inode *inode = fsck_inode_find(fsck, number);
        if (!inode)
            fsck_dangling(fsck, number, 0);
        if (!inode || inode->orphan) {
            fsck_tell(fsck, FSCK_ERROR, "orphan-chain", 0, number, "chain of orphans of slot %u leads to inode %llu, %s", slot,
                      (unsigned long long)number, inode ? "which is in a chain already" : "which is not in use");
            break;
        }
        inode->orphan = true;
        found++;
        number = inode->readable ? inode->orphan_next : 0;
    }
    if (found != count)
        fsck_tell(fsck, FSCK_ERROR, "orphan-count", 0, 0, "slot %u: %llu orphans are recorded, %llu were found", slot,
                  (unsigned long long)count, (unsigned long long)found);
}

static void
check_slot_root(struct fsck *fsck, unsigned slot)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    uint64_t block = (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + slot;
    if (!fsck_block(fsck, block, VMFS_BLOCK_SLOT, slot, 0, data))
        return;
    const struct vmfs_disk_slot *root = (const struct vmfs_disk_slot *)data;
    fsck_list(fsck, le64toh(root->queue_head), le64toh(root->queue_tail), le64toh(root->queue_entries), slot, 0, queue_run, NULL);
    uint64_t reserved = 0;
    fsck_list(fsck, le64toh(root->reserve_head), UINT64_MAX, UINT64_MAX, slot, 0, reserve_run, &reserved);
    if (reserved != le64toh(root->reserve_clusters))
        fsck_tell(fsck, FSCK_ERROR, "reserve-count", block, 0, "slot %u: %llu reserved clusters are recorded, %llu were found",
                  slot, (unsigned long long)le64toh(root->reserve_clusters), (unsigned long long)reserved);
    check_orphans(fsck, slot, le64toh(root->orphan_head), le64toh(root->orphan_count));
}

void
fsck_slots_space(struct fsck *fsck)
{
    for (unsigned i = 0; i < fsck->super.slot_count && !fsck->error; i++) {
        fsck_progress(fsck, 6, "slots", i, fsck->super.slot_count);
        check_slot_root(fsck, i);
        const struct slot_state *state = &fsck->states[i];
        if (!fsck->state_valid[i] || !state->journal_bytes)
            continue;
        uint64_t start = state->journal_offset >> fsck->super.cluster_shift;
        uint64_t length = ROUND_UP(state->journal_bytes, 1ull << fsck->super.cluster_shift) >> fsck->super.cluster_shift;
        if (!fsck_clusters_in_range(fsck, start, length) || state->journal_offset != start << fsck->super.cluster_shift)
            fsck_tell(fsck, FSCK_ERROR, "journal-range", 0, 0, "journal of slot %u is at clusters %llu+%llu, which do not exist", i,
                      (unsigned long long)start, (unsigned long long)length);
        else
            fsck_claim(fsck, &(struct fsck_claim){ .start = start, .length = length, .kind = FSCK_CLAIM_FIXED });
    }
    for (size_t i = 0; i < fsck->inodes.count; i++) {
        const struct fsck_inode *inode = (struct fsck_inode *)fsck->inodes.items + i;
        if (inode->readable && inode->orphan && inode->nlink && !(inode->flags & VMFS_INODE_HIDDEN))
            fsck_tell(fsck, FSCK_ERROR, "orphan-linked", 0, inode->number, "inode %llu is an orphan but has %u links",
                      (unsigned long long)inode->number, inode->nlink);
    }
}

/* --- pass 7: comparison ------------------------------------------------------------------------------------------------------- */

static int
by_start(const void *a, const void *b)
{
    const struct fsck_claim *x = a, *y = b;
    if (x->start != y->start)
        return x->start < y->start ? -1 : 1;
    return x->length > y->length ? -1 : x->length < y->length;
}

/* Snapshots, the head and clones of one family may share clusters: at the same place of the file, born in the same epoch. */
bool
fsck_may_share(const struct fsck_claim *a, const struct fsck_claim *b)
{
    if (a->kind != FSCK_CLAIM_EXTENT && a->kind != FSCK_CLAIM_DEAD)
        return false;
    if (b->kind != FSCK_CLAIM_EXTENT && b->kind != FSCK_CLAIM_DEAD)
        return false;
    if (a->family != b->family || a->birth != b->birth || (a->kind == FSCK_CLAIM_DEAD && b->kind == FSCK_CLAIM_DEAD))
        return false;
    if (a->kind == FSCK_CLAIM_DEAD || b->kind == FSCK_CLAIM_DEAD)
        return true;            /* dead for the head, alive in a snapshot */
    return a->start - a->logical == b->start - b->logical;
}

static const char *const claim_names[] = { "a file", "a dead list", "a free queue", "the filesystem itself" };

static void
set_bits(uint8_t *bits, uint32_t from, uint32_t to)
{
    for (; from < to && (from % 8 || to - from < 8); from++)
        bits_set(bits, from, true);
    memset(bits + from / 8, 0xff, (to - from) / 8);
    for (from += (to - from) / 8 * 8; from < to; from++)
        bits_set(bits, from, true);
}

/* Notes that the clusters [start, end), which exist, are in use. */
static void
mark_used(struct fsck *fsck, uint64_t start, uint64_t end)
{
    while (start < end) {
        uint64_t group = vmfs_group_of_cluster(&fsck->super, start), first = group_first_cluster(fsck, group);
        uint64_t stop = MIN_OF(end, first + fsck->super.group_clusters);
        uint8_t **seen = &fsck->seen[group];
        if (!*seen && !(*seen = calloc(1, VMFS_BODY_BYTES))) {
            fsck->error = -ENOMEM;
            return;
        }
        set_bits(*seen, (uint32_t)(start - first), (uint32_t)(stop - first));
        start = stop;
    }
}

static void
compare_claims(struct fsck *fsck)
{
    struct fsck_claim *claims = fsck->claims.items;
    /* The claim that reaches furthest of those before: whoever overlaps begins before its end. */
    size_t far = 0;
    uint64_t marked = 0;        /* up to here */
    if (fsck->claims.count)
        qsort(claims, fsck->claims.count, sizeof *claims, by_start);
    for (size_t i = 0; i < fsck->claims.count && !fsck->error; i++) {
        uint64_t end = claims[i].start + claims[i].length;
        mark_used(fsck, MAX_OF(marked, claims[i].start), end);
        marked = MAX_OF(marked, end);
        if (i && claims[far].start + claims[far].length > claims[i].start && !fsck_may_share(&claims[far], &claims[i]))
            fsck_tell(fsck, FSCK_ERROR, "cluster-used-twice", 0, claims[i].inode,
                      "cluster %llu is used by %s (inode %llu) and by %s (inode %llu)", (unsigned long long)claims[i].start,
                      claim_names[claims[far].kind], (unsigned long long)claims[far].inode, claim_names[claims[i].kind],
                      (unsigned long long)claims[i].inode);
        if (!i || claims[far].start + claims[far].length < claims[i].start + claims[i].length)
            far = i;
    }
}

/* Tells runs of clusters that are marked but not used, or used but not marked. */
static void
compare_bitmap(struct fsck *fsck, uint64_t group, const uint8_t *seen)
{
    static const uint8_t nothing[VMFS_BODY_BYTES];
    const uint8_t *marked = fsck->bitmaps[group];
    uint64_t base = group_first_cluster(fsck, group);
    if (!marked)
        return;
    if (!seen)
        seen = nothing;
    uint32_t all = fsck->super.group_clusters, marked_end = 0, used_end = 0;
    for (uint32_t n = 0, end; n < all; n = end) {
        bool is_marked = bits_get(marked, n), is_used = bits_get(seen, n);
        marked_end = marked_end > n ? marked_end : bits_find(marked, n, all, !is_marked);
        used_end = used_end > n ? used_end : bits_find(seen, n, all, !is_used);
        end = MIN_OF(marked_end, used_end);
        if (is_marked)
            fsck->result->clusters_used += end - n;
        if (is_used && !is_marked)
            fsck_tell(fsck, FSCK_ERROR, "cluster-not-marked", 0, 0, "clusters %llu+%u are in use but marked free",
                      (unsigned long long)(base + n), end - n);
        if (is_marked && !is_used)
            fsck_tell(fsck, FSCK_LEAK, "cluster-leak", 0, 0, "clusters %llu+%u are marked as in use but nothing uses them",
                      (unsigned long long)(base + n), end - n);
    }
}

static int
by_block(const void *a, const void *b)
{
    const struct fsck_item *x = a, *y = b;
    return x->block < y->block ? -1 : x->block > y->block;
}

/* Node items that are marked against those that something refers to. */
static void
compare_nodes(struct fsck *fsck)
{
    struct fsck_item *marked = fsck->nodes.items, *refs = fsck->refs.items;
    size_t i = 0, j = 0;
    if (fsck->nodes.count)
        qsort(marked, fsck->nodes.count, sizeof *marked, by_block);
    if (fsck->refs.count)
        qsort(refs, fsck->refs.count, sizeof *refs, by_block);
    while (i < fsck->nodes.count || j < fsck->refs.count) {
        uint64_t m = i < fsck->nodes.count ? marked[i].block : UINT64_MAX;
        uint64_t r = j < fsck->refs.count ? refs[j].block : UINT64_MAX;
        if (m < r) {
            fsck_tell(fsck, FSCK_LEAK, "node-leak", m, 0, "metadata block %llu is marked as in use but nothing uses it",
                      (unsigned long long)m);
            i++;
            continue;
        }
        if (r < m)
            fsck_tell(fsck, FSCK_ERROR, "node-not-marked", r, refs[j].inode, "metadata block %llu is in use but marked free",
                      (unsigned long long)r);
        else
            i++;
        size_t first = j++;
        /* The same inode family may lead to a node from its head and its snapshots, but fsck_inode.c visits it once. */
        for (; j < fsck->refs.count && refs[j].block == r; j++)
            fsck_tell(fsck, FSCK_ERROR, "node-used-twice", r, refs[j].inode, "metadata block %llu is used by inodes %llu and %llu",
                      (unsigned long long)r, (unsigned long long)refs[first].inode, (unsigned long long)refs[j].inode);
    }
}

static bool
has_clones(const struct fsck *fsck, const struct fsck_inode *inode)
{
    const struct fsck_clone *clones = fsck->clones.items;
    size_t first = fsck_clones_find(fsck, inode->number, 0);
    return first < fsck->clones.count && clones[first].origin == inode->number;
}

/* Inodes that are marked must be linked, be orphans, be hidden or wait in a free queue. */
static void
compare_inodes(struct fsck *fsck)
{
    struct fsck_item *dead = fsck->dead_inodes.items;
    if (fsck->dead_inodes.count)
        qsort(dead, fsck->dead_inodes.count, sizeof *dead, by_block);
    for (size_t i = 0; i < fsck->inodes.count; i++) {
        const struct fsck_inode *inode = (struct fsck_inode *)fsck->inodes.items + i;
        struct fsck_item key = { .block = inode->number };
        bool queued = fsck->dead_inodes.count && bsearch(&key, dead, fsck->dead_inodes.count, sizeof key, by_block);
        bool linked = inode->entries || inode->number == fsck->super.root_inode;
        if (linked && inode->flags & VMFS_INODE_HIDDEN)
            fsck_tell(fsck, FSCK_ERROR, "inode-hidden", inode->number, inode->number, "inode %llu is hidden but in a directory",
                      (unsigned long long)inode->number);
        if (!linked && inode->flags & VMFS_INODE_HIDDEN && !has_clones(fsck, inode))
            fsck_tell(fsck, FSCK_LEAK, "inode-unneeded", inode->number, inode->number,
                      "inode %llu was kept for its clones, of which there are none", (unsigned long long)inode->number);
        if (queued && (linked || inode->orphan))
            fsck_tell(fsck, FSCK_ERROR, "inode-queued", inode->number, inode->number,
                      "inode %llu waits to be freed but is still %s", (unsigned long long)inode->number,
                      linked ? "linked" : "an orphan");
        if (!queued && !linked && !inode->orphan && !(inode->flags & VMFS_INODE_HIDDEN) && inode->readable)
            fsck_tell(fsck, FSCK_ERROR, "inode-lost", inode->number, inode->number, "inode %llu is in use but in no directory",
                      (unsigned long long)inode->number);
    }
    for (size_t i = 0; i < fsck->dead_inodes.count; i++)
        if (!fsck_inode_find(fsck, dead[i].block) || (i && dead[i].block == dead[i - 1].block))
            fsck_tell(fsck, FSCK_ERROR, "queue-inode", dead[i].block, dead[i].block,
                      "a free queue has inode %llu, which is %s", (unsigned long long)dead[i].block,
                      i && dead[i].block == dead[i - 1].block ? "in a free queue already" : "not in use");
}

void
fsck_compare(struct fsck *fsck)
{
    fsck_progress(fsck, 7, "comparison", 0, 1);
    compare_claims(fsck);
    for (uint64_t group = 0; group < fsck->groups_begun && !fsck->error; group++)
        compare_bitmap(fsck, group, fsck->seen[group]);
    if (fsck->error)
        return;
    compare_nodes(fsck);
    compare_inodes(fsck);
}
