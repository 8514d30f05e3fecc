/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repair of chunks.
 *
 * A chunk stays one for ever, and every block in it says where it is.  So what a chunk map or a header has lost is found again:
 *
 *      by its header       among clusters that are marked but that nothing uses, and in the whole group if its chunk map is damaged
 *      by what is in it    if something leads into it: a name, a tree, a chain, or the superblock to the root
 */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

bool
repair_is_chunk(struct repair *r, uint64_t cluster)
{
    struct vmfs_disk_bitmap map __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    uint64_t group = vmfs_group_of_cluster(super, cluster);
    return repair_get(r, vmfs_group_block(super, group, VMFS_GROUP_CHUNKMAP), VMFS_BLOCK_CHUNKMAP, &map) &&
           repair_bit(map.bits, cluster - vmfs_group_first_cluster(super, group));
}

void
repair_set_chunk(struct repair *r, uint64_t cluster, bool chunk)
{
    struct vmfs_disk_bitmap map __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    uint64_t group = vmfs_group_of_cluster(super, cluster), block = vmfs_group_block(super, group, VMFS_GROUP_CHUNKMAP);
    if (!repair_get(r, block, VMFS_BLOCK_CHUNKMAP, &map))
        return;
    repair_set_bit(map.bits, cluster - vmfs_group_first_cluster(super, group), chunk);
    repair_put(r, block, &map);
}

/* --- headers ------------------------------------------------------------------------------------------------------------------ */

static bool
is_lock_place(struct repair *r, uint64_t block)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    struct lock_record record;
    repair_read(r, block, place);
    return !lock_record_decode(place, block << VMFS_BLOCK_SHIFT, &record) && record.kind == LOCK_KIND_INODE;
}

/* Which items of a chunk of 'kind' in 'cluster' hold something; '*ret_places': how many blocks say that it is such a chunk. */
static uint64_t
used_items(struct repair *r, uint64_t cluster, uint32_t kind, unsigned *ret_places)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_disk_inode *inode = (const struct vmfs_disk_inode *)data;
    uint64_t used = 0;
    *ret_places = 0;
    for (uint32_t item = 0; item < vmfs_chunk_items(&r->fsck->super, kind); item++) {
        uint64_t block = vmfs_chunk_item_block(&r->fsck->super, cluster, kind, item);
        if (kind == VMFS_CHUNK_INODES) {
            *ret_places += is_lock_place(r, block);
            used |= (uint64_t)(repair_get(r, block + 1, VMFS_BLOCK_INODE, data) && inode->mode) << item;
        } else if (repair_get(r, block, 0, data) && le16toh(inode->header.type) >= VMFS_BLOCK_EXTENTS &&
                   le16toh(inode->header.type) <= VMFS_BLOCK_OVERFLOW) {
            (*ret_places)++;
            used |= 1ull << item;       /* one that is free but whole is a leak: seen in the next rounds */
        }
    }
    return used;
}

/* Makes the header of the chunk in 'cluster' anew from its items.  False: there are none.  A cluster that is not 'known' as a chunk must
 * hold something: free locks may also be what a host left there that died while it made a chunk. */
static bool
make_header(struct repair *r, uint64_t cluster, bool known)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_disk_chunk *chunk = (struct vmfs_disk_chunk *)data;
    const struct vmfs_super *super = &r->fsck->super;
    uint64_t block = cluster * r->fsck->cluster_blocks;
    unsigned locks, nodes;
    uint64_t inode_items = used_items(r, cluster, VMFS_CHUNK_INODES, &locks);
    uint64_t node_items = used_items(r, cluster, VMFS_CHUNK_NODES, &nodes);
    bool inodes = inode_items != 0 || (known && locks > 0);
    if (!inodes && !nodes)
        return false;
    uint32_t kind = inodes ? VMFS_CHUNK_INODES : VMFS_CHUNK_NODES;
    repair_new(r, block, VMFS_BLOCK_CHUNK, vmfs_group_of_cluster(super, cluster), data);
    chunk->kind = htole32(kind);
    chunk->items = htole32(vmfs_chunk_items(super, kind));
    chunk->used = htole64(inodes ? inode_items : node_items);
    repair_put(r, block, data);
    (void)fsck_blocks_add(r->fsck, &r->rebuilt_chunks, cluster);
    repair_did(r, false, "chunk", 0, "the header of chunk %llu is rebuilt from its contents", (unsigned long long)cluster);
    return true;
}

/* A cluster that is marked as a chunk but has no whole header: made from its items; without any it is no chunk. */
void
repair_chunks(struct repair *r)
{
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        uint64_t cluster = vmfs_cluster_of_block(&r->fsck->super, note->block);
        if (note->type != VMFS_BLOCK_CHUNK || make_header(r, cluster, true))
            continue;
        repair_set_chunk(r, cluster, false);
        repair_did(r, false, "chunk", 0, "cluster %llu holds no metadata and is not marked so any more", (unsigned long long)cluster);
    }
}

/* --- found again -------------------------------------------------------------------------------------------------------------- */

static bool
has_header(struct repair *r, uint64_t cluster)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    return repair_get(r, cluster * r->fsck->cluster_blocks, VMFS_BLOCK_CHUNK, data);
}

/* Calls for the first block of every cluster of 'group' that nothing was found to use, if it is marked or the bitmap is damaged. */
static void
for_each_unused(struct repair *r, uint64_t group, void (*each)(struct repair *, uint64_t cluster, const void *data, void *), void *arg)
{
    const struct fsck *fsck = r->fsck;
    const uint8_t *marked = fsck->bitmaps[group], *seen = fsck->seen[group];
    uint8_t unused[VMFS_BODY_BYTES];
    uint32_t from = 1;          /* the first one is the group's own */
    CLEANUP_FREE struct fsck_heads *heads = aligned_alloc(VMFS_BLOCK_BYTES, ROUND_UP(sizeof *heads, VMFS_BLOCK_BYTES));
    if (!heads) {
        r->error = -ENOMEM;
        return;
    }
    for (size_t i = 0; i < sizeof unused; i++)
        unused[i] = (uint8_t)((marked ? marked[i] : 0xff) & (seen ? ~seen[i] : 0xff));
    do {
        fsck_read_heads(r->fsck, group, unused, &from, heads);
        for (unsigned i = 0; i < heads->count; i++)
            if (!heads->items[i].result)
                each(r, heads->items[i].offset >> fsck->super.cluster_shift, heads->items[i].data, arg);
            else
                (void)fsck_is_lost(r->fsck, heads->items[i].offset >> VMFS_BLOCK_SHIFT, heads->items[i].result);
    } while (heads->count && !fsck->error);
}

static bool
is_block(const struct repair *r, uint64_t cluster, uint16_t type, const void *data)
{
    return !vmfs_block_check(&r->fsck->super, data, cluster * r->fsck->cluster_blocks, type, NULL);
}

static void
note_chunk(struct repair *r, uint64_t cluster, const void *data, void *map)
{
    const struct vmfs_super *super = &r->fsck->super;
    if (is_block(r, cluster, VMFS_BLOCK_CHUNK, data))
        repair_set_bit(map, cluster - vmfs_group_first_cluster(super, vmfs_group_of_cluster(super, cluster)), true);
}

void
repair_find_chunks(struct repair *r, uint64_t group, uint8_t *map)
{
    for_each_unused(r, group, note_chunk, map);

    /* The damage may have ended inside a chunk, which has items but no header then. */
    const struct fsck *fsck = r->fsck;
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    for (uint32_t n = 1; n < fsck->super.group_clusters && !fsck->error; n++) {
        uint64_t cluster = vmfs_group_first_cluster(&fsck->super, group) + n;
        if (repair_bit(map, n) || repair_bit(fsck->seen[group], n) || (fsck->bitmaps[group] && !repair_bit(fsck->bitmaps[group], n)))
            continue;
        if (!fsck_read(r->fsck, (cluster + 1) * fsck->cluster_blocks - 1, data) && make_header(r, cluster, false))
            repair_set_bit(map, n, true);
    }
}

static void
found_chunk(struct repair *r, uint64_t cluster)
{
    repair_set_chunk(r, cluster, true);
    repair_did(r, false, "chunk", 0, "chunk %llu is found again", (unsigned long long)cluster);
}

/* A cluster that is marked but not used by anything that was found: is it metadata whose mark got lost? */
static void
look_into_leak(struct repair *r, uint64_t cluster, const void *data, void *arg)
{
    (void)arg;
    if (is_block(r, cluster, VMFS_BLOCK_JOURNAL, data))
        (void)repair_journal(r, cluster, data);
    else if (is_block(r, cluster, VMFS_BLOCK_CHUNK, data))
        found_chunk(r, cluster);
}

/* Something leads to the item at 'block': its cluster is a chunk if it holds any metadata. */
static void
follow(struct repair *r, uint64_t block)
{
    uint64_t cluster = vmfs_cluster_of_block(&r->fsck->super, block);
    if (fsck_item_in_range(r->fsck, block) && !repair_is_chunk(r, cluster) &&
        (has_header(r, cluster) || make_header(r, cluster, false)))
        found_chunk(r, cluster);
}

static void
follow_all(struct repair *r)
{
    const struct fsck_item *dangling = r->fsck->dangling.items;
    for (size_t i = 0; i < r->fsck->dangling.count; i++)
        if (vmfs_inode_is_valid(&r->fsck->super, dangling[i].block))
            follow(r, dangling[i].block);
    for (size_t i = 0; i < r->fsck->notes.count; i++)
        if (!strcmp(repair_note(r, i)->code, "node-not-marked"))
            follow(r, repair_note(r, i)->block);
}

/* Inodes that something names, whole but marked as free. */
static void
revive_inodes(struct repair *r)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_disk_inode *inode = (const struct vmfs_disk_inode *)data;
    const struct fsck_item *dangling = r->fsck->dangling.items;
    uint64_t last = 0;
    for (size_t i = 0; i < r->fsck->dangling.count; i++) {
        uint64_t number = dangling[i].block;
        if (number == last || !vmfs_inode_is_valid(&r->fsck->super, number) ||
            !repair_get(r, number + 1, VMFS_BLOCK_INODE, data) || !inode->mode || !repair_mark_item(r, number, true))
            continue;
        last = number;
        repair_did(r, false, "inode-mark", number, "inode %llu is marked as in use again", (unsigned long long)number);
    }
}

void
repair_found_again(struct repair *r)
{
    /* This reads a block of every cluster of the lost files, so it is not repeated in each round. */
    uint64_t changes = r->result->changes;
    for (uint64_t group = 0; group < r->fsck->groups_begun && !r->error && !r->leaks_searched; group++)
        if (r->fsck->bitmaps[group])
            for_each_unused(r, group, look_into_leak, NULL);
    if (!r->error && !r->leaks_searched && r->result->changes == changes)
        repair_journals_by_twins(r);
    r->leaks_searched = r->result->changes == changes;
    follow_all(r);
    revive_inodes(r);
}
