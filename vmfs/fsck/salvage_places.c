/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Places for what is rebuilt, and the places that the check does not look at. */
#include "vmfs/fsck/salvage.h"

#include "base/scope.h"

#include <inttypes.h>

#define ROOM_CLUSTERS 64U /* with fewer free ones, another group is initialized */

bool
salvage_place(struct repair *r, uint64_t block, uint32_t kind)
{
    const struct fsck *fsck = r->fsck;
    if (!fsck_item_in_range(fsck, block))
        return false;

    uint64_t cluster = vmfs_cluster_of_block(&fsck->super, block);
    uint64_t group = vmfs_group_of_cluster(&fsck->super, cluster);
    if (!repair_is_chunk(r, cluster)) {
        if (repair_bit(fsck->seen[group], cluster - vmfs_group_first_cluster(&fsck->super, group)))
            return false;

        repair_mark_clusters(r, cluster, 1, true);
        repair_make_chunk(r, cluster, kind);
        (void)fsck_blocks_add(r->fsck, &r->rebuilt_chunks, cluster);
    }

    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_disk_chunk *chunk = (const void *)data;
    if (!repair_get(r, cluster * fsck->cluster_blocks, VMFS_BLOCK_CHUNK, data) ||
        le32toh(chunk->kind) != kind)
        return false;

    (void)repair_mark_item(r, block, true);
    return true;
}

static void
begin_group(struct repair *r, uint64_t group)
{
    const struct vmfs_super *super = &r->fsck->super;
    struct vmfs_disk_bitmap map __attribute__((aligned(4096)));
    uint64_t block = vmfs_group_block(super, group, VMFS_GROUP_BITMAP);
    repair_new(r, block, VMFS_BLOCK_BITMAP, group, &map);
    map.bits[0] = 1;
    repair_put(r, block, &map);

    block = vmfs_group_block(super, group, VMFS_GROUP_CHUNKMAP);
    repair_new(r, block, VMFS_BLOCK_CHUNKMAP, group, &map);
    repair_put(r, block, &map);

    /* The next rounds add its lock and its summary. */
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    block = (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1;
    repair_read(r, block, data);
    ((struct vmfs_disk_volume *)data)->groups_begun = htole64(group + 1);
    repair_put(r, block, data);
}

/* Groups are initialized on demand, so the damaged one may have had all the free space. */
void
salvage_room(struct repair *r)
{
    const struct fsck *fsck = r->fsck;
    if (!r->result->before.errors || fsck->groups_begun >= vmfs_groups_usable(&fsck->super))
        return;
    if (fsck->result->clusters - fsck->result->clusters_used >= ROOM_CLUSTERS)
        return;

    begin_group(r, fsck->groups_begun);
    repair_did(r, false, "group", 0,
               "group %" PRIu64 " is initialized, to make room for the repair", fsck->groups_begun);
}

/* A disk whose run record is lost could not be locked any more. */
static void
detach_from_lost_parent(struct repair *r, uint64_t number, uint64_t parent)
{
    const struct fsck_inode *run = fsck_inode_find(r->fsck, parent);
    if (!r->maps_lost || (run && run->flags & VMFS_INODE_GUEST_RUN))
        return;

    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    repair_make_lock(r, number << VMFS_BLOCK_SHIFT, LOCK_KIND_INODE);
    if (repair_get(r, number + 1, VMFS_BLOCK_INODE, &inode)) {
        inode.flags &= ~htole32(VMFS_INODE_GUEST_DISK);
        repair_put(r, number + 1, &inode);
    }
    repair_did(r, false, "lock", number, "inode %" PRIu64 " is detached from its lost run record",
               number);
}

/* For blocks that may hold anything, but that a mount reads. */
static void
make_readable(struct repair *r, uint64_t block)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    if (fsck_read(r->fsck, block, data) != BOT_EMEDIUM)
        return;

    memset(data, 0, sizeof data);
    repair_write(r, block << VMFS_BLOCK_SHIFT, data, sizeof data);
    repair_did(r, false, "unreadable", 0, "block %" PRIu64 ", which is unused, is rewritten",
               block);
}

static void
mend_item(struct repair *r, uint64_t number)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    uint64_t address = number << VMFS_BLOCK_SHIFT;
    struct lock_record record;
    bool is_unused = !fsck_inode_find(r->fsck, number);
    if (is_unused)
        make_readable(r, number + 1);
    else if (!r->maps_lost)
        return;

    repair_read(r, number, data);
    bool is_whole = fsck_lock_is_whole(r->fsck, address, data) &&
                    !lock_record_decode(data, address, &record);
    if (is_unused && !is_whole) {
        repair_make_lock(r, address, LOCK_KIND_INODE);
        repair_did(r, false, "lock", 0, "the lock of unused inode %" PRIu64 " is rebuilt", number);
    } else if (is_whole && record.parent) {
        detach_from_lost_parent(r, number, record.parent >> VMFS_BLOCK_SHIFT);
    }
}

void
salvage_unchecked(struct repair *r)
{
    const struct fsck *fsck = r->fsck;

    /* Intents for STATEs and locks, change counters, acknowledged sizes, and fence marks. */
    static const uint64_t areas[] = {
        VMFS_INTENT_OFFSET, VMFS_INTENT_OFFSET + VMFS_MIB / 4, VMFS_CHANGES_OFFSET,
        VMFS_KNOWN_OFFSET,  VMFS_KNOWN_OFFSET + VMFS_MIB / 4,
    };
    for (size_t i = 0; i < ARRAY_SIZE(areas); i++)
        for (unsigned slot = 0; slot < fsck->super.slot_count; slot++)
            make_readable(r, (areas[i] >> VMFS_BLOCK_SHIFT) + slot);

    const uint64_t *chunks = fsck->inode_chunks.items;
    uint32_t items = vmfs_chunk_items(&fsck->super, VMFS_CHUNK_INODES);
    for (size_t i = 0; i < fsck->inode_chunks.count; i++)
        for (uint32_t item = 0; item < items; item++)
            mend_item(r, vmfs_chunk_item_block(&fsck->super, chunks[i], VMFS_CHUNK_INODES, item));
}
