/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/meta/replay_loss.h"

#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/logbook.h"
#include "vmfs/format/mirror.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define DOUBTS_MAX (VMFS_LOGBOOK_DOUBTS + 1U) /* what does not fit doubts the whole volume */

struct loss {
    struct lun_queue *queue;
    const struct vmfs_super *super;
    struct lock_host dead;
    const struct journal_locks *changed;
    struct vmfs_doubt doubts[DOUBTS_MAX];
    size_t doubt_count;
    int error; /* the first of the LUN; nothing is read or written after it */
};

/* --- blocks ----------------------------------------------------------------------------------- */

/* False: the array has lost it, or there is an error. */
static bool
read_raw(struct loss *loss, uint64_t block, void *ret_data)
{
    int error = loss->error;
    if (!error)
        error = lun_read(loss->queue, block << VMFS_BLOCK_SHIFT, ret_data, VMFS_BLOCK_BYTES);
    if (error != BOT_EMEDIUM)
        loss->error = error;
    return !error;
}

static bool
read_home(struct loss *loss, uint64_t block, uint16_t type, void *ret_data)
{
    return read_raw(loss, block, ret_data) &&
           !vmfs_block_check(loss->super, ret_data, block, type, NULL);
}

/* False: both copies are damaged, so that no host will use the block either. */
static bool
read_valid(struct loss *loss, uint64_t block, uint16_t type, void *ret_data)
{
    if (read_home(loss, block, type, ret_data))
        return true;
    if (loss->error)
        return false;

    int error = vmfs_mirror_find(loss->queue, loss->super, block, ret_data);
    if (error != -ENOENT)
        loss->error = error;
    return !error && !vmfs_block_check(loss->super, ret_data, block, type, NULL);
}

/* One copy after the other, as no journal has the block. */
static void
write_changed(struct loss *loss, void *data)
{
    struct vmfs_disk_header *header = data;

    header->sequence = htole64(le64toh(header->sequence) + 1);
    vmfs_block_seal(data);
    if (!loss->error)
        loss->error = vmfs_mirror_write(loss->queue, loss->super, data, 1, true);
    if (!loss->error)
        loss->error = lun_write(loss->queue, le64toh(header->block) << VMFS_BLOCK_SHIFT, data,
                                VMFS_BLOCK_BYTES, true);
}

/* --- locks ------------------------------------------------------------------------------------ */

enum holder { HELD_BY_OTHER, HELD_BY_DEAD, HOLDER_UNKNOWN };

static bool
may_have_changed(const struct loss *loss, uint64_t address)
{
    return !loss->changed || journal_locks_may_have(loss->changed, address);
}

/* Who had the lock at 'address', if the lost commits may name it.  They name no child. */
static enum holder
holder_of(struct loss *loss, uint64_t address)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t place[LOCK_PLACE_BYTES];
    struct lock_record record;

    if (!may_have_changed(loss, address))
        return HELD_BY_OTHER;
    if (!read_raw(loss, address >> VMFS_BLOCK_SHIFT, place) ||
        lock_record_decode(place, address, &record))
        return HOLDER_UNKNOWN;

    bool is_held = record.mode == LOCK_EXCLUSIVE && !record.parent &&
                   lock_record_is_held_by(&record, loss->dead);
    return is_held ? HELD_BY_DEAD : HELD_BY_OTHER;
}

/* --- files ------------------------------------------------------------------------------------ */

static void
doubt_inodes(struct loss *loss, uint64_t cluster)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    const struct vmfs_disk_inode *inode = (const void *)data;

    for (uint32_t item = 0; item < vmfs_chunk_items(loss->super, VMFS_CHUNK_INODES); item++) {
        uint64_t number = vmfs_chunk_item_block(loss->super, cluster, VMFS_CHUNK_INODES, item);

        if (loss->doubt_count == DOUBTS_MAX ||
            holder_of(loss, number << VMFS_BLOCK_SHIFT) == HELD_BY_OTHER)
            continue;
        if (read_valid(loss, number + 1, VMFS_BLOCK_INODE, data) && inode->mode)
            loss->doubts[loss->doubt_count++] = (struct vmfs_doubt){ .cause = VMFS_DOUBT_JOURNAL,
                                                                     .inode = number };
    }
}

/* --- space ------------------------------------------------------------------------------------ */

/* Marks the items that something may point to, and takes them off the counters in 'summary'. */
static void
fill_chunk(struct loss *loss, uint64_t cluster, struct vmfs_disk_chunk *chunk,
           struct vmfs_disk_summary *summary)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    const struct vmfs_disk_inode *inode = (const void *)data;
    uint32_t kind = le32toh(chunk->kind);
    bool has_inodes = kind == VMFS_CHUNK_INODES;
    uint64_t used = le64toh(chunk->used);

    for (uint32_t item = 0; item < le32toh(chunk->items); item++) {
        uint64_t block = vmfs_chunk_item_block(loss->super, cluster, kind, item) + has_inodes;
        if (used >> item & 1 || !read_home(loss, block, has_inodes ? VMFS_BLOCK_INODE : 0, data))
            continue;
        if (!has_inodes || inode->mode)
            used |= 1ULL << item;
    }
    if (used != le64toh(chunk->used)) {
        chunk->used = htole64(used);
        write_changed(loss, chunk);
    }

    __le32 *counter = has_inodes ? &summary->inode_items_free : &summary->node_items_free;
    uint32_t free_items = le32toh(chunk->items) - (uint32_t)__builtin_popcountll(used);
    *counter = htole32(le32toh(*counter) + free_items);
}

static void
fill_bitmap(struct loss *loss, uint64_t group)
{
    alignas(VMFS_BLOCK_BYTES) struct vmfs_disk_bitmap bitmap;
    uint64_t block = vmfs_group_block(loss->super, group, VMFS_GROUP_BITMAP);

    if (!read_valid(loss, block, VMFS_BLOCK_BITMAP, &bitmap))
        return;
    for (uint32_t n = 0; n < loss->super->group_clusters; n++)
        bits_set(bitmap.bits, n, true);
    write_changed(loss, &bitmap);
}

static void
visit_group(struct loss *loss, uint64_t group)
{
    const struct vmfs_super *super = loss->super;
    alignas(VMFS_BLOCK_BYTES) uint8_t summary_data[VMFS_BLOCK_BYTES];
    alignas(VMFS_BLOCK_BYTES) uint8_t chunk_data[VMFS_BLOCK_BYTES];
    alignas(VMFS_BLOCK_BYTES) struct vmfs_disk_bitmap map;
    struct vmfs_disk_summary *summary = (void *)summary_data;
    struct vmfs_disk_chunk *chunk = (void *)chunk_data;

    /* A live host may be using a group whose lock record is damaged. */
    bool is_held = holder_of(loss, vmfs_group_lock_address(super, group)) == HELD_BY_DEAD;
    uint64_t head = vmfs_group_block(super, group, 0);
    bool fills = is_held &&
                 read_valid(loss, head + VMFS_GROUP_SUMMARY, VMFS_BLOCK_SUMMARY, summary);
    if (!read_valid(loss, head + VMFS_GROUP_CHUNKMAP, VMFS_BLOCK_CHUNKMAP, &map))
        return;
    if (fills)
        summary->clusters_free = summary->inode_items_free = summary->node_items_free = 0;

    uint32_t end = super->group_clusters;
    for (uint32_t n = bits_find(map.bits, 0, end, true); n < end;
         n = bits_find(map.bits, n + 1, end, true)) {
        uint64_t cluster = vmfs_group_first_cluster(super, group) + n;
        if (!read_valid(loss, cluster * vmfs_cluster_blocks(super), VMFS_BLOCK_CHUNK, chunk))
            continue;

        if (le32toh(chunk->kind) == VMFS_CHUNK_INODES)
            doubt_inodes(loss, cluster);
        if (fills)
            fill_chunk(loss, cluster, chunk, summary);
    }

    if (fills) {
        write_changed(loss, summary);
        fill_bitmap(loss, group);
    }
}

static void
empty_slot_root(struct loss *loss)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    size_t header = sizeof(struct vmfs_disk_header);
    uint64_t block = (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + loss->dead.slot;
    uint64_t state = VMFS_STATE_OFFSET + (uint64_t)loss->dead.slot * LOCK_PLACE_BYTES;

    if (!may_have_changed(loss, state) || !read_valid(loss, block, VMFS_BLOCK_SLOT, data))
        return;
    memset(data + header, 0, sizeof data - header);
    write_changed(loss, data);
}

static uint64_t
groups_begun(struct loss *loss)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    const struct vmfs_disk_volume *volume = (const void *)data;
    uint64_t block = (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1;

    if (!read_valid(loss, block, VMFS_BLOCK_VOLUME, data))
        return vmfs_groups_usable(loss->super);
    return le64toh(volume->groups_begun);
}

/* Groups that only lost commits had begun would be formatted again under their files. */
static uint64_t
keep_groups_begun(struct loss *loss)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    struct vmfs_disk_volume *volume = (void *)data;
    uint64_t known = groups_begun(loss);
    uint64_t begun = known;

    if (holder_of(loss, VMFS_VOLUME_OFFSET) != HELD_BY_DEAD)
        return begun;
    while (begun < vmfs_groups_usable(loss->super) &&
           read_home(loss, vmfs_group_block(loss->super, begun, VMFS_GROUP_SUMMARY),
                     VMFS_BLOCK_SUMMARY, data))
        begun++;

    uint64_t block = (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1;
    if (begun > known && read_valid(loss, block, VMFS_BLOCK_VOLUME, data)) {
        volume->groups_begun = htole64(begun);
        write_changed(loss, data);
    }
    return begun;
}

int
replay_loss_contain(struct lun_queue *queue, const struct vmfs_super *super, struct lock_host dead,
                    const struct journal_locks *changed)
{
    struct loss loss = { .queue = queue, .super = super, .dead = dead, .changed = changed };

    uint64_t groups = keep_groups_begun(&loss);
    for (uint64_t group = 0; group < groups && !loss.error; group++)
        visit_group(&loss, group);
    empty_slot_root(&loss);

    if (loss.error || !loss.doubt_count)
        return loss.error;
    return vmfs_logbook_add(queue, super, dead.slot, loss.doubts, loss.doubt_count);
}
