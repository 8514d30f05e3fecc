/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Compares the blocks of each group with their mirrors.  A damaged home is restored in the overlay,
 * so the later passes see the volume as it was, and a repair finds it in its plan.
 *
 * The walk follows the chunk map, never the mirror area: only the map proves that a cluster holds
 * metadata rather than a guest's data.
 */
#include "vmfs/fsck/fsck_mirror.h"

#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/mirror.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

struct walk {
    struct fsck_cluster home, mirror;
    struct fsck *fsck;
    bool compares;       /* false while a repair has changed homes but not yet their mirrors */
    uint64_t unmirrored; /* chunks without a slot */
};

int
fsck_read_cluster(struct lun_queue *queue, uint64_t first, unsigned count, struct fsck_cluster *to)
{
    to->first = first;
    memset(to->is_lost, 0, sizeof to->is_lost);
    int error = lun_read(queue, first << VMFS_BLOCK_SHIFT, to->blocks, count * sizeof *to->blocks);
    if (error != BOT_EMEDIUM)
        return error;

    for (unsigned n = 0; n < count; n++) {
        error = lun_read(queue, (first + n) << VMFS_BLOCK_SHIFT, to->blocks[n], VMFS_BLOCK_BYTES);
        if (error && error != BOT_EMEDIUM)
            return error;

        to->is_lost[n] = error;
        if (error)
            memset(to->blocks[n], 0, VMFS_BLOCK_BYTES);
    }
    return 0;
}

bool
fsck_chunk_uses(const struct vmfs_disk_chunk *chunk, unsigned n)
{
    if (n == 0)
        return true;
    if (le32toh(chunk->kind) == VMFS_CHUNK_NODES)
        return le64toh(chunk->used) >> (n - 1) & 1;
    return n % 2 == 0 && le64toh(chunk->used) >> (n / 2 - 1) & 1;
}

static bool
read_cluster(struct walk *walk, uint64_t first, unsigned count, struct fsck_cluster *to)
{
    int error = fsck_read_cluster(walk->fsck->queue, first, count, to);
    if (error)
        (void)fsck_is_lost(walk->fsck, first, error);
    return !walk->fsck->error;
}

static bool
is_valid(const struct walk *walk, unsigned n)
{
    return !vmfs_block_check(&walk->fsck->super, walk->home.blocks[n], walk->home.first + n, 0,
                             NULL);
}

static uint64_t
inode_of(const struct fsck *fsck, const struct vmfs_disk_header *header)
{
    uint64_t owner = le64toh(header->owner);
    bool is_item = le16toh(header->type) >= VMFS_BLOCK_INODE;
    return is_item && vmfs_inode_is_valid(&fsck->super, owner) ? owner : 0;
}

static void
put_home(struct walk *walk, unsigned n)
{
    struct fsck *fsck = walk->fsck;
    int error = lun_write(fsck->queue, (walk->home.first + n) << VMFS_BLOCK_SHIFT,
                          walk->home.blocks[n], VMFS_BLOCK_BYTES, false);
    if (error && !fsck->error)
        fsck->error = error;
}

/* Replaces the damaged block 'n' by its mirror; returns whether it has one. */
static bool
restore(struct walk *walk, unsigned n)
{
    struct fsck *fsck = walk->fsck;
    const struct vmfs_disk_header *header = (const void *)walk->home.blocks[n];
    uint64_t block = walk->home.first + n;

    int error = vmfs_mirror_find(fsck->queue, &fsck->super, block, walk->home.blocks[n]);
    if (error && error != -ENOENT)
        (void)fsck_is_lost(fsck, block, error);
    if (error)
        return false;

    put_home(walk, n);
    fsck_tell(fsck, FSCK_ERROR, "block-mirrored", block, inode_of(fsck, header),
              "%s block %" PRIu64 " is damaged, but its mirror is intact",
              vmfs_block_type_name(le16toh(header->type)), block);
    return true;
}

/* A lost journal may have allocated a block that looks free, so those are restored too. */
static void
restore_unused(struct walk *walk, unsigned n)
{
    const struct vmfs_super *super = &walk->fsck->super;
    uint8_t *mirror = walk->mirror.blocks[n];
    if (!vmfs_mirror_decode(super, mirror, walk->mirror.first + n, walk->home.first + n))
        return;

    memcpy(walk->home.blocks[n], mirror, VMFS_BLOCK_BYTES);
    put_home(walk, n);
}

static void
compare(struct walk *walk, unsigned n)
{
    struct fsck *fsck = walk->fsck;
    const struct vmfs_disk_header *header = (const void *)walk->home.blocks[n];
    if (!walk->compares || !vmfs_mirror_is_kept(&fsck->super, walk->home.first + n))
        return;

    /* A mount has given its chunk a slot, and has not come to this item yet. */
    if (vmfs_has_full_mirror(&fsck->super) && !vmfs_mirror_of(&fsck->super, header))
        return;
    if (vmfs_mirror_of(&fsck->super, header) == walk->mirror.first + n &&
        vmfs_mirror_matches(&fsck->super, walk->mirror.blocks[n], header))
        return;

    fsck_tell(fsck, FSCK_ERROR, "mirror-damaged", walk->mirror.first + n, inode_of(fsck, header),
              "the mirror of %s block %" PRIu64 " is damaged or differs from it",
              vmfs_block_type_name(le16toh(header->type)), walk->home.first + n);
}

/* Returns the chunk's slot. */
static uint32_t
check_chunk(struct walk *walk, uint64_t first)
{
    const struct vmfs_super *super = &walk->fsck->super;
    const struct vmfs_disk_chunk *chunk = (const void *)walk->home.blocks[0];
    unsigned count = vmfs_cluster_blocks(super);

    if (!read_cluster(walk, first, count, &walk->home))
        return 0;
    if (!is_valid(walk, 0) && !restore(walk, 0))
        return 0;
    if (le16toh(chunk->header.type) != VMFS_BLOCK_CHUNK)
        return 0;

    uint32_t slot = le32toh(chunk->header.mirror_slot);
    walk->unmirrored += !slot;
    if (slot && !read_cluster(walk, vmfs_mirror_place(super, first, slot), count, &walk->mirror))
        return 0;

    for (unsigned n = 0; n < count; n++) {
        bool is_used = fsck_chunk_uses(chunk, n);
        bool is_good = is_valid(walk, n);

        if (is_used && !is_good)
            (void)restore(walk, n);
        else if (is_used && slot)
            compare(walk, n);
        else if (!is_good && slot)
            restore_unused(walk, n);
    }
    return slot;
}

/* Returns false if the group's chunk map is lost. */
static bool
check_head(struct walk *walk, uint64_t group)
{
    const struct vmfs_super *super = &walk->fsck->super;
    uint64_t first = vmfs_group_block(super, group, 0);
    unsigned count = VMFS_GROUP_CHUNKMAP + 1;

    if (!read_cluster(walk, first, count, &walk->home) ||
        !read_cluster(walk, vmfs_mirror_place(super, first, 0), count, &walk->mirror))
        return false;

    for (unsigned n = VMFS_GROUP_BITMAP; n < count; n++) {
        if (is_valid(walk, n))
            compare(walk, n);
        else
            (void)restore(walk, n);
    }
    return is_valid(walk, VMFS_GROUP_CHUNKMAP);
}

/* Whether the area that has 'slot' knows it as used.  The chunk's own has given out 'given'. */
static bool
is_given(struct walk *walk, uint32_t slot, uint32_t given)
{
    const struct vmfs_super *super = &walk->fsck->super;
    struct vmfs_mirror_slot where = vmfs_mirror_slot_decode(super, slot);
    if (where.lender == VMFS_GROUP_NONE)
        return where.index <= given;

    const struct vmfs_disk_summary *summary = (const void *)walk->mirror.blocks[0];
    uint64_t block = vmfs_group_block(super, where.lender, VMFS_GROUP_SUMMARY);
    if (!read_cluster(walk, block, 1, &walk->mirror) ||
        vmfs_block_check(super, summary, block, VMFS_BLOCK_SUMMARY, NULL))
        return true; /* that is reported by itself */
    return summary->mirror_lent && where.index <= le32toh(summary->mirror_slots);
}

static void
check_group(struct walk *walk, uint64_t group)
{
    struct fsck *fsck = walk->fsck;
    if (!check_head(walk, group))
        return;

    const struct vmfs_disk_summary *summary = (const void *)walk->home.blocks[VMFS_GROUP_SUMMARY];
    const struct vmfs_disk_bitmap map =
        *(struct vmfs_disk_bitmap *)walk->home.blocks[VMFS_GROUP_CHUNKMAP];
    uint32_t given = is_valid(walk, VMFS_GROUP_SUMMARY) ? le32toh(summary->mirror_slots)
                                                        : UINT32_MAX;
    bool is_flagged = given != UINT32_MAX && le32toh(summary->flags) & VMFS_SUMMARY_MIRRORED;
    uint32_t end = fsck->super.group_clusters;
    uint64_t first = vmfs_group_block(&fsck->super, group, 0);

    for (uint32_t n = bits_find(map.bits, 0, end, true); n < end && !fsck->error;
         n = bits_find(map.bits, n + 1, end, true)) {
        uint64_t header = first + (uint64_t)n * fsck->cluster_blocks;
        uint32_t slot = check_chunk(walk, header);
        if (!walk->compares || fsck->error)
            continue;

        if (!is_given(walk, slot, given))
            fsck_tell(fsck, FSCK_ERROR, "mirror-damaged", header, 0,
                      "group %" PRIu64 ": mirror slot %u is in use, but counts as free", group,
                      slot);
        if (!slot && is_flagged && is_valid(walk, 0))
            fsck_tell(fsck, FSCK_ERROR, "mirror-damaged", header, 0,
                      "group %" PRIu64 " counts as mirrored, but has a chunk without a mirror",
                      group);
    }
}

static void
check_fixed(struct walk *walk, uint64_t block)
{
    const struct vmfs_super *super = &walk->fsck->super;
    if (!vmfs_mirror_is_kept(super, block) || !read_cluster(walk, block, 1, &walk->home) ||
        !read_cluster(walk, vmfs_mirror_of_fixed(super, block), 1, &walk->mirror))
        return;

    if (is_valid(walk, 0))
        compare(walk, 0);
    else
        (void)restore(walk, 0);
}

/* Returns NULL if there is nothing to do, or no memory. */
static struct walk *
begin_walk(struct fsck *fsck)
{
    /* In the later rounds of a repair, only a replay can bring more blocks into use. */
    if (!vmfs_has_mirror(&fsck->super) || (fsck->repairing && !fsck->result->journals_replayed))
        return NULL;

    struct walk *walk = aligned_alloc(_Alignof(struct walk), sizeof *walk);
    if (!walk) {
        fsck->error = -ENOMEM;
        return NULL;
    }

    walk->fsck = fsck;
    walk->compares = !fsck->repairing && !fsck->was_interrupted;
    walk->unmirrored = 0;
    return walk;
}

void
fsck_fixed_mirrors(struct fsck *fsck)
{
    CLEANUP_FREE struct walk *walk = begin_walk(fsck);
    if (!walk)
        return;

    check_fixed(walk, VMFS_VOLUME_BLOCK);
    for (unsigned slot = 0; slot < fsck->super.slot_count; slot++)
        check_fixed(walk, VMFS_SLOT_BLOCK(slot));
}

void
fsck_mirrors(struct fsck *fsck)
{
    CLEANUP_FREE struct walk *walk = begin_walk(fsck);
    if (!walk)
        return;

    for (uint64_t group = 0; group < fsck->groups_begun && !fsck->error; group++) {
        fsck_progress(fsck, 2, "mirrors", group, fsck->groups_begun);
        check_group(walk, group);
    }

    if (walk->unmirrored)
        fsck_tell(fsck, FSCK_NOTE, "mirror-full", 0, 0,
                  "%" PRIu64
                  " clusters of metadata have no mirror; a mount adds it where there is room",
                  walk->unmirrored);
}
