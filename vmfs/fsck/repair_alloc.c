/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Room for what a repair makes: only places that are free in the plan, and were free on the volume before it. */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"
#include "vmfs/format/bits.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

void
repair_mark_clusters(struct repair *r, uint64_t start, uint32_t count, bool used)
{
    struct vmfs_disk_bitmap bitmap __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    uint64_t group = vmfs_group_of_cluster(super, start), in = start - vmfs_group_first_cluster(super, group);
    uint64_t block = vmfs_group_block(super, group, VMFS_GROUP_BITMAP);
    if (!repair_get(r, block, VMFS_BLOCK_BITMAP, &bitmap))
        return;
    for (uint32_t n = 0; n < count; n++)
        repair_set_bit(bitmap.bits, in + n, used);
    repair_put(r, block, &bitmap);
}

/* The bitmap as it was before the repair; what cannot be read counts as free, as the plan knows better. */
static void
read_before(struct repair *r, uint64_t block, struct vmfs_disk_bitmap *to)
{
    if (!repair_get_before(r, block, VMFS_BLOCK_BITMAP, to))
        memset(to, 0, sizeof *to);
}

static uint64_t
find_clusters(struct repair *r, uint64_t group, uint32_t count)
{
    struct vmfs_disk_bitmap now __attribute__((aligned(4096))), before __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    uint64_t block = vmfs_group_block(super, group, VMFS_GROUP_BITMAP);
    const uint8_t *seen = r->fsck->seen[group];
    uint32_t run = 0;
    if (!repair_get(r, block, VMFS_BLOCK_BITMAP, &now))
        return 0;
    read_before(r, block, &before);
    for (uint32_t n = 1; n < super->group_clusters; n++) {
        bool taken = repair_bit(now.bits, n) || repair_bit(before.bits, n) || (seen && repair_bit(seen, n));
        run = taken ? 0 : run + 1;
        if (run == count)
            return vmfs_group_first_cluster(super, group) + n + 1 - count;
    }
    return 0;
}

uint64_t
repair_take_clusters(struct repair *r, uint32_t count)
{
    uint64_t groups = r->fsck->groups_begun;
    for (uint64_t i = 0; i < groups && !r->error; i++) {
        uint64_t group = (r->cluster_hint + i) % groups, start = find_clusters(r, group, count);
        if (start) {
            r->cluster_hint = group;
            repair_mark_clusters(r, start, count, true);
            return start;
        }
    }
    return 0;
}

/* --- items ------------------------------------------------------------------------------------------------------------------- */

bool
repair_mark_item(struct repair *r, uint64_t block, bool used)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_disk_chunk *chunk = (struct vmfs_disk_chunk *)data;
    uint64_t at = block % r->fsck->cluster_blocks;
    if (!repair_is_chunk(r, vmfs_cluster_of_block(&r->fsck->super, block)) || !repair_get(r, block - at, VMFS_BLOCK_CHUNK, data))
        return false;
    bool inodes = le32toh(chunk->kind) == VMFS_CHUNK_INODES;
    uint64_t item = inodes ? (at - 1) / 2 : at - 1, was = le64toh(chunk->used);
    if (item >= le32toh(chunk->items) || (inodes && at % 2 == 0))
        return false;
    uint64_t now = (was & ~(1ull << item)) | (uint64_t)used << item;
    if (now == was)
        return false;
    chunk->used = htole64(now);
    repair_put(r, block - at, data);
    return true;
}

/* A free item of the chunk in 'cluster', or 0. */
static uint64_t
find_item(struct repair *r, uint64_t cluster, uint32_t kind)
{
    uint8_t now[VMFS_BLOCK_BYTES] __attribute__((aligned(4096))), before[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_disk_chunk *chunk = (const struct vmfs_disk_chunk *)now, *old = (const struct vmfs_disk_chunk *)before;
    uint64_t block = cluster * r->fsck->cluster_blocks;
    /* A tree that is yet to be found may lead to any item of a chunk that has lost its header. */
    if (fsck_blocks_has(&r->rebuilt_chunks, cluster))
        return 0;
    if (!repair_get(r, block, VMFS_BLOCK_CHUNK, now) || le32toh(chunk->kind) != kind)
        return 0;
    uint64_t used = le64toh(chunk->used);
    if (repair_get_before(r, block, VMFS_BLOCK_CHUNK, before))
        used |= le64toh(old->used);
    for (uint32_t item = 0; item < le32toh(chunk->items); item++)
        if (!(used >> item & 1))
            return vmfs_chunk_item_block(&r->fsck->super, cluster, kind, item);
    return 0;
}

/* A free item of a chunk of 'group', from the cluster '*from' of it on. */
static uint64_t
find_in_group(struct repair *r, uint64_t group, uint32_t *from, uint32_t kind)
{
    struct vmfs_disk_bitmap map __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    uint32_t end = super->group_clusters;
    if (!repair_get(r, vmfs_group_block(super, group, VMFS_GROUP_CHUNKMAP), VMFS_BLOCK_CHUNKMAP, &map))
        return 0;
    for (*from = bits_find(map.bits, *from, end, true); *from < end; *from = bits_find(map.bits, *from + 1, end, true)) {
        uint64_t block = find_item(r, vmfs_group_first_cluster(super, group) + *from, kind);
        if (block)
            return block;
    }
    return 0;
}

/* Places of locks are formatted before any of them is used. */
void
repair_make_chunk(struct repair *r, uint64_t cluster, uint32_t kind)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct vmfs_disk_chunk *chunk = (struct vmfs_disk_chunk *)data;
    const struct vmfs_super *super = &r->fsck->super;
    uint32_t items = vmfs_chunk_items(super, kind);
    for (uint32_t item = 0; kind == VMFS_CHUNK_INODES && item < items; item++)
        repair_make_lock(r, vmfs_chunk_item_block(super, cluster, kind, item) << VMFS_BLOCK_SHIFT, LOCK_KIND_INODE);
    repair_new(r, cluster * r->fsck->cluster_blocks, VMFS_BLOCK_CHUNK, vmfs_group_of_cluster(super, cluster), data);
    chunk->kind = htole32(kind);
    chunk->items = htole32(items);
    repair_put(r, cluster * r->fsck->cluster_blocks, data);
    repair_set_chunk(r, cluster, true);
}

/* From where the last one was found on, then from the beginning. */
static uint64_t
find_anywhere(struct repair *r, uint32_t kind)
{
    uint64_t *group = &r->item_hint[kind == VMFS_CHUNK_INODES].group;
    uint32_t *cluster = &r->item_hint[kind == VMFS_CHUNK_INODES].cluster;
    for (unsigned turn = 0; turn < 2; turn++, *group = 0)
        for (; *group < r->fsck->groups_begun; ++*group, *cluster = 0) {
            uint64_t block = find_in_group(r, *group, cluster, kind);
            if (block)
                return block;
        }
    return 0;
}

uint64_t
repair_take_item(struct repair *r, uint32_t kind)
{
    const struct vmfs_super *super = &r->fsck->super;
    for (unsigned tries = 0; tries < 2 && !r->error; tries++) {
        uint64_t block = find_anywhere(r, kind), cluster = block ? 0 : repair_take_clusters(r, 1);
        if (block)
            return repair_mark_item(r, block, true) ? block : 0;
        if (!cluster)
            break;
        repair_make_chunk(r, cluster, kind);
        uint64_t group = vmfs_group_of_cluster(super, cluster);
        r->item_hint[kind == VMFS_CHUNK_INODES].group = group;
        r->item_hint[kind == VMFS_CHUNK_INODES].cluster = (uint32_t)(cluster - vmfs_group_first_cluster(super, group));
    }
    if (!r->error)
        r->error = -ENOSPC;
    return 0;
}
