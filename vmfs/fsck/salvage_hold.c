/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Data that no map leads to any more.  It becomes an ordinary sparse file, in which each cluster
 * has its offset on the LUN.  So every release keeps it allocated, recovery tools can read it, and
 * deleting the file frees it.
 */
#include "vmfs/fsck/salvage.h"

#include "base/scope.h"
#include "vmfs/format/bits.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

static bool
read_lock(struct repair *r, uint64_t address, struct lock_record *ret_record)
{
    uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    repair_read(r, address >> VMFS_BLOCK_SHIFT, place);
    return !lock_record_decode(place, address, ret_record);
}

/* Judged by their locks, which an interrupted repair writes only after all bitmaps. */
static bool
all_groups_are_lost(struct repair *r)
{
    struct lock_record record;
    for (uint64_t group = 1; group < r->fsck->groups_begun; group++)
        if (read_lock(r, vmfs_group_lock_address(&r->fsck->super, group), &record))
            return false;
    return r->fsck->groups_begun > 1;
}

void
salvage_fill_bitmap(struct repair *r, uint64_t group, struct vmfs_disk_bitmap *bitmap)
{
    uint32_t end = r->fsck->super.group_clusters;

    /* The repair needs some room, and damage that reaches every group covers those that mkfs
     * has initialized, except the last.  With one slot, that may be the only one in use, and the
     * number of groups a guess; the last but one is then the least likely to hold data. */
    uint64_t initial = MIN_OF(r->fsck->groups_begun, (uint64_t)r->fsck->super.slot_count);
    bool gives_room = initial > 1 ? group + 1 < initial : group + 2 == r->fsck->groups_begun;
    if (gives_room && all_groups_are_lost(r))
        end /= 2;

    for (uint32_t n = 0; n < end; n++)
        bits_set(bitmap->bits, n, true);
}

/* A twin is unused as soon as its slot root is lost, which says nothing about a journal. */
static uint64_t
unused_twins(const struct repair *r, uint64_t group)
{
    const struct vmfs_super *super = &r->fsck->super;
    uint64_t count = 0;

    for (unsigned slot = 0; slot < super->slot_count; slot++) {
        uint64_t cluster = r->twins[slot] >> super->cluster_shift;
        if (vmfs_group_of_cluster(super, cluster) != group)
            continue;

        uint32_t n = (uint32_t)(cluster - vmfs_group_first_cluster(super, group));
        count += bits_get(r->fsck->bitmaps[group], n) && !bits_get(r->fsck->seen[group], n);
    }
    return count;
}

/* A slot that has lost its STATE may never have had a journal.  One that was destroyed has left
 * clusters that are marked, but that nothing uses. */
static bool
may_miss_a_journal(const struct repair *r)
{
    const struct fsck *fsck = r->fsck;
    uint64_t journal_clusters = fsck->super.journal_bytes >> fsck->super.cluster_shift;
    if (r->options->lost_journals || r->unfinished)
        return true;

    for (uint64_t group = 0; group < fsck->groups_begun; group++) {
        uint64_t unused = 0;
        for (size_t i = 0; i < VMFS_BODY_BYTES; i++)
            unused += (unsigned)__builtin_popcount(fsck->bitmaps[group][i] & ~fsck->seen[group][i]);
        if (unused >= (1 + unused_twins(r, group)) * journal_clusters)
            return true;
    }
    return false;
}

/* Whether a lost journal may have had changes under the lock at 'address'. */
static bool
has_lost_changes(struct repair *r, uint64_t address, bool if_damaged)
{
    struct lock_record record;
    if (!read_lock(r, address, &record))
        return if_damaged;
    if (fsck_item_in_range(r->fsck, record.parent >> VMFS_BLOCK_SHIFT) &&
        !read_lock(r, record.parent, &record))
        return true;
    return record.mode == LOCK_EXCLUSIVE && r->lost_journals >> record.owner.slot & 1;
}

/* What a lost journal had allocated looks free, and its files lack their last changes. */
void
salvage_journals(struct repair *r)
{
    const struct fsck *fsck = r->fsck;
    if (!r->lost_journals)
        return;

    bool misses_one = may_miss_a_journal(r);
    for (uint64_t group = 0; group < fsck->groups_begun; group++) {
        if (!has_lost_changes(r, vmfs_group_lock_address(&fsck->super, group), misses_one))
            continue;

        /* A bitmap that was lost has been filled already, except for the room of the repair. */
        struct vmfs_disk_bitmap old __attribute__((aligned(4096)));
        if (repair_get_before(r, vmfs_group_block(&fsck->super, group, VMFS_GROUP_BITMAP),
                              VMFS_BLOCK_BITMAP, &old))
            repair_mark_clusters(r, vmfs_group_first_cluster(&fsck->super, group),
                                 fsck->super.group_clusters, true);
        repair_did(r, true, "journal", 0,
                   "group %" PRIu64 " may hold data that only a lost journal recorded", group);
    }

    const struct fsck_inode *inodes = fsck->inodes.items;
    for (size_t i = 0; i < fsck->inodes.count; i++)
        if (inodes[i].nlink &&
            has_lost_changes(r, inodes[i].number << VMFS_BLOCK_SHIFT, misses_one))
            repair_did(r, true, "journal", inodes[i].number,
                       "inode %" PRIu64 ": its last changes may be lost with a journal",
                       inodes[i].number);
    r->lost_journals = 0;
}

/* Appends extents for the clusters of 'group' that are marked but unused; returns their number. */
static uint64_t
find_unused(struct repair *r, uint64_t group, struct fsck_array *extents)
{
    const struct fsck *fsck = r->fsck;
    uint8_t unused[VMFS_BODY_BYTES];
    for (size_t i = 0; i < sizeof unused; i++)
        unused[i] = (uint8_t)(fsck->bitmaps[group][i] & ~fsck->seen[group][i]);

    uint32_t all = fsck->super.group_clusters;
    for (uint32_t n = bits_find(unused, 0, all, true); n < all;) {
        struct vmfs_disk_extent *extent = fsck_array_add(r->fsck, extents, sizeof *extent);
        if (!extent)
            break;

        uint32_t end = bits_find(unused, n, all, false);
        extent->physical = htole64(vmfs_group_first_cluster(&fsck->super, group) + n);
        extent->logical = extent->physical;
        extent->length = htole32(end - n);
        extent->birth = htole32(1);
        extent->mask = htole64(UINT64_MAX >> (64 - fsck->cluster_blocks));
        n = bits_find(unused, end, all, true);
    }
    return bits_count(unused, 0, all);
}

static struct vmfs_disk_root
write_tree(struct repair *r, uint64_t owner, const struct vmfs_disk_extent *extents, size_t count)
{
    struct salvage_tree tree = { .owner = owner, .birth = 1 };
    for (size_t i = 0; i < count && !r->error; i += VMFS_EXTENTS_MAX) {
        struct repair_node *piece = fsck_array_add(r->fsck, &tree.pieces, sizeof *piece);
        if (!piece)
            break;
        piece->block = repair_take_item(r, VMFS_CHUNK_NODES);
        piece->birth = 1;
        piece->low = le64toh(extents[i].logical);

        struct vmfs_disk_node leaf __attribute__((aligned(4096)));
        size_t part = MIN_OF(count - i, (size_t)VMFS_EXTENTS_MAX);
        repair_new(r, piece->block, VMFS_BLOCK_EXTENTS, owner, &leaf);
        leaf.header.birth = htole32(1);
        leaf.count = htole16((uint16_t)part);
        memcpy(leaf.body, &extents[i], part * sizeof *extents);
        repair_put(r, piece->block, &leaf);
    }

    struct vmfs_disk_root root = salvage_make_root(r, &tree);
    free(tree.pieces.items);
    return root;
}

void
salvage_hold(struct repair *r)
{
    /* An interrupted repair may have removed the evidence of a loss. */
    if (!(r->maps_lost || r->unfinished) || r->options->free_unattributed)
        return;

    struct fsck_array found = { 0 };
    uint64_t clusters = 0;
    for (uint64_t group = 0; group < r->fsck->groups_begun; group++)
        clusters += find_unused(r, group, &found);

    CLEANUP_FREE struct vmfs_disk_extent *extents = found.items;
    uint64_t number = found.count ? repair_take_item(r, VMFS_CHUNK_INODES) : 0;
    if (!number)
        return;

    unsigned shift = r->fsck->super.cluster_shift;
    const struct vmfs_disk_extent *last = &extents[found.count - 1];
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    repair_new(r, number + 1, VMFS_BLOCK_INODE, number, &inode);
    inode.generation = htole32((uint32_t)r->sequence);
    inode.mode = htole32(S_IFREG | 0400);
    inode.nlink = htole32(1);
    inode.epoch = htole32(1);
    inode.size = htole64((le64toh(last->logical) + le32toh(last->length)) << shift);
    inode.clusters = htole64(clusters);
    inode.root = write_tree(r, number, extents, found.count);
    repair_put(r, number + 1, &inode);

    r->hold = number;
    r->result->unattributed_bytes += clusters << shift;
    repair_did(r, false, "unattributed", number,
               "%" PRIu64 " clusters that may hold lost data stay allocated", clusters);
}
