/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The steps of a repair change only homes.  When they are written, and while the volume still
 * cannot be mounted, the mirrors are made anew from them, one chunk at a time.  Enabling the
 * feature is the same work, so it is a repair too, and is resumed like one.
 */
#include "vmfs/fsck/fsck_mirror.h"

#include "base/scope.h"
#include "base/text.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

/* --- planning --------------------------------------------------------------------------------- */

void
repair_mirrors(struct repair *r)
{
    uint64_t outdated = 0;
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        outdated += strcmp(note->code, "mirror-damaged") == 0;
        if (strcmp(note->code, "block-mirrored") == 0)
            repair_did(r, false, "restore", note->inode,
                       "block %" PRIu64 " is restored from its mirror", note->block);
    }

    if (outdated)
        repair_did(r, false, "mirror", 0, "%" PRIu64 " mirrors are rewritten", outdated);
}

/* The groups from this one on have a free second half, which is room for any layout. */
static uint64_t
first_empty_tail(const struct fsck *fsck)
{
    uint32_t end = fsck->super.group_clusters;
    uint64_t group = fsck->groups_begun;
    while (group > 0 && bits_find(fsck->bitmaps[group - 1], end / 2, end, true) == end)
        group--;
    return group;
}

static uint32_t
most_chunks(const struct fsck *fsck)
{
    uint32_t most = 0;
    for (uint64_t group = 0; group < fsck->groups_begun; group++) {
        uint32_t chunks = bits_count(fsck->chunkmaps[group], 0, fsck->super.group_clusters);
        most = MAX_OF(most, chunks);
    }
    return most;
}

static void
refuse_for_room(struct repair *r, uint64_t first_host, uint32_t chunks)
{
    struct vmfs_super grown = r->fsck->super;
    uint64_t group_bytes = r->fsck->group_bytes;
    char size[32];

    do {
        grown.group_count++;
        grown.size_bytes += group_bytes;
    } while (vmfs_mirror_plan(&grown, first_host, chunks, 1));

    /* Rounded up generously, as the size is printed with few digits. */
    uint64_t needed = grown.size_bytes - r->fsck->super.size_bytes + group_bytes;
    snprintf(r->fsck->result->why, sizeof r->fsck->result->why,
             "the end of the volume has no room for the mirror; enlarge the LUN by %s, and run "
             "botella volume grow",
             text_format_size(needed + needed / 16, size, sizeof size));
    r->error = BOT_EREFUSED;
}

void
repair_enable_mirror(struct repair *r)
{
    struct fsck *fsck = r->fsck;
    struct vmfs_super super = fsck->super;
    if (!r->options->enable_mirror || vmfs_has_mirror(&super) || fsck->result->errors)
        return;

    uint32_t salt;
    if (getrandom(&salt, sizeof salt, 0) != sizeof salt) {
        r->error = -errno;
        return;
    }

    uint64_t first_host = first_empty_tail(fsck);
    uint32_t chunks = most_chunks(fsck);
    if (vmfs_mirror_plan(&super, first_host, chunks, salt)) {
        refuse_for_room(r, first_host, chunks);
        return;
    }

    r->adds_mirror = true;

    /* The next rounds find the areas in use, and mark them. */
    for (unsigned i = 0; i < VMFS_SUPER_COPIES; i++) {
        uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
        uint64_t offset = vmfs_super_offset(i, super.size_bytes);
        vmfs_super_encode(&super, offset, data);
        repair_write(r, offset, data, sizeof data);
    }

    char space[32];
    char distance[32];
    uint64_t clusters = vmfs_mirror_hosted_by(&super, 0, super.group_count);
    repair_did(r, false, "feature", 0,
               "the metadata gets a mirror, which takes %s and is at least %s away",
               text_format_size(clusters << super.cluster_shift, space, sizeof space),
               text_format_size(vmfs_mirror_distance(&super), distance, sizeof distance));
}

/* --- writing ---------------------------------------------------------------------------------- */

struct writes {
    struct vmfs_io_item items[FSCK_CLUSTER_BLOCKS_MAX];
    unsigned count;
};

struct rewrite {
    struct fsck_cluster home, mirror;
    struct writes homes, mirrors; /* of blocks in those two */
    struct fsck_heads *heads;
    struct fsck *fsck;
    struct lun_queue *queue;
    bool erases_all;                           /* also the slots above the highest in use */
    uint16_t slot_of[VMFS_GROUP_CLUSTERS_MAX]; /* by cluster of the group */
    uint8_t taken[VMFS_BODY_BYTES];            /* a bit for each slot */
};

static void
add_write(struct writes *writes, struct fsck_cluster *cluster, unsigned n)
{
    writes->items[writes->count++] = (struct vmfs_io_item){
        .offset = (cluster->first + n) << VMFS_BLOCK_SHIFT,
        .data = cluster->blocks[n],
        .size = VMFS_BLOCK_BYTES,
    };
}

/* A home is written only when its mirror is durable, in case it is torn. */
static int
run_writes(struct rewrite *work)
{
    int error = vmfs_iobatch_run(work->queue, LUN_WRITE, work->mirrors.items, work->mirrors.count);
    if (!error && work->homes.count)
        error = lun_flush(work->queue);
    if (!error)
        error = vmfs_iobatch_run(work->queue, LUN_WRITE, work->homes.items, work->homes.count);

    work->homes.count = 0;
    work->mirrors.count = 0;
    return error;
}

static void
copy_block(struct rewrite *work, unsigned n)
{
    const struct vmfs_super *super = &work->fsck->super;
    if (vmfs_mirror_matches(super, work->mirror.blocks[n], work->home.blocks[n]))
        return;

    memcpy(work->mirror.blocks[n], work->home.blocks[n], VMFS_BLOCK_BYTES);
    vmfs_mirror_flip(super, work->mirror.blocks[n]);
    add_write(&work->mirrors, &work->mirror, n);
}

/* A search must not find an outdated mirror.  Anything else may stay, so a thin LUN stays thin. */
static void
erase_block(struct rewrite *work, unsigned n)
{
    const struct vmfs_disk_header *header = (const void *)work->mirror.blocks[n];
    if (le32toh(header->magic) != VMFS_MAGIC && !work->mirror.is_lost[n])
        return;

    memset(work->mirror.blocks[n], 0, VMFS_BLOCK_BYTES);
    add_write(&work->mirrors, &work->mirror, n);
}

static bool
is_valid(const struct rewrite *work, unsigned n)
{
    return !vmfs_block_check(&work->fsck->super, work->home.blocks[n], work->home.first + n, 0,
                             NULL);
}

static int
rewrite_chunk(struct rewrite *work, uint64_t first, uint32_t slot)
{
    const struct vmfs_super *super = &work->fsck->super;
    const struct vmfs_disk_chunk *chunk = (const void *)work->home.blocks[0];
    unsigned count = vmfs_cluster_blocks(super);

    int error = fsck_read_cluster(work->queue, first, count, &work->home);
    if (!error && slot)
        error = fsck_read_cluster(work->queue, vmfs_mirror_place(super, first, slot), count,
                                  &work->mirror);
    if (error)
        return error;

    for (unsigned n = 0; n < count; n++) {
        struct vmfs_disk_header *header = (void *)work->home.blocks[n];
        bool is_good = is_valid(work, n);

        if (is_good && le32toh(header->mirror_slot) != slot) {
            header->mirror_slot = htole32(slot);
            vmfs_block_seal(header);
            add_write(&work->homes, &work->home, n);
        }
        if (slot && is_good)
            copy_block(work, n);
        else if (slot && !(is_valid(work, 0) && fsck_chunk_uses(chunk, n)))
            erase_block(work, n);
    }
    return run_writes(work);
}

static int
erase_slot(struct rewrite *work, uint64_t group, uint32_t slot)
{
    const struct vmfs_super *super = &work->fsck->super;
    uint64_t place = vmfs_mirror_place(super, vmfs_group_block(super, group, 0), slot);

    int error = fsck_read_cluster(work->queue, place, vmfs_cluster_blocks(super), &work->mirror);
    if (error)
        return error;

    for (unsigned n = 0; n < vmfs_cluster_blocks(super); n++)
        erase_block(work, n);
    return run_writes(work);
}

/* Chunks keep the slots that they have, unless two name the same. */
static void
keep_slots(struct rewrite *work, uint64_t group)
{
    struct fsck *fsck = work->fsck;
    struct fsck_heads *heads = work->heads;
    uint64_t first = vmfs_group_first_cluster(&fsck->super, group);
    uint32_t from = 0;

    memset(work->slot_of, 0, sizeof work->slot_of);
    memset(work->taken, 0, sizeof work->taken);
    bits_set(work->taken, 0, true);

    do {
        fsck_read_heads(fsck, group, fsck->chunkmaps[group], &from, heads);
        for (const struct vmfs_io_item *item = heads->items; item < heads->items + heads->count;
             item++) {
            const struct vmfs_disk_header *header = item->data;
            uint64_t block = item->offset >> VMFS_BLOCK_SHIFT;
            if (item->result && !fsck_is_lost(fsck, block, item->result))
                return;
            if (item->result || vmfs_block_check(&fsck->super, header, block, 0, NULL))
                continue;

            uint32_t slot = le32toh(header->mirror_slot);
            if (!bits_get(work->taken, slot))
                work->slot_of[vmfs_cluster_of_block(&fsck->super, block) - first] = (uint16_t)slot;
            bits_set(work->taken, slot, true);
        }
    } while (heads->count);
}

/* Returns 0 if none is left. */
static uint32_t
take_slot(struct rewrite *work)
{
    uint32_t end = work->fsck->super.mirror.area_clusters;
    uint32_t slot = bits_find(work->taken, 0, end, false);
    if (slot == end)
        return 0;

    bits_set(work->taken, slot, true);
    return slot;
}

static int
rewrite_head(struct rewrite *work, uint64_t group, uint32_t highest)
{
    const struct vmfs_super *super = &work->fsck->super;
    struct vmfs_disk_summary *summary = (void *)work->home.blocks[VMFS_GROUP_SUMMARY];
    uint64_t first = vmfs_group_block(super, group, 0);
    unsigned count = VMFS_GROUP_CHUNKMAP + 1;

    int error = fsck_read_cluster(work->queue, first, count, &work->home);
    if (!error)
        error = fsck_read_cluster(work->queue, vmfs_mirror_place(super, first, 0), count,
                                  &work->mirror);
    if (error)
        return error;

    if (is_valid(work, VMFS_GROUP_SUMMARY) && le32toh(summary->mirror_slots) != highest) {
        summary->mirror_slots = htole32(highest);
        vmfs_block_seal(summary);
        add_write(&work->homes, &work->home, VMFS_GROUP_SUMMARY);
    }
    for (unsigned n = VMFS_GROUP_BITMAP; n < count; n++) {
        if (is_valid(work, n))
            copy_block(work, n);
        else
            erase_block(work, n);
    }
    return run_writes(work);
}

static int
rewrite_group(struct rewrite *work, uint64_t group)
{
    struct fsck *fsck = work->fsck;
    const uint8_t *map = fsck->chunkmaps[group];
    uint64_t first = vmfs_group_block(&fsck->super, group, 0);
    uint32_t end = fsck->super.group_clusters;
    uint32_t highest = 0;

    keep_slots(work, group);
    int error = fsck->error;
    for (uint32_t n = bits_find(map, 0, end, true); n < end && !error;
         n = bits_find(map, n + 1, end, true)) {
        uint32_t slot = work->slot_of[n] ? work->slot_of[n] : take_slot(work);
        highest = MAX_OF(highest, slot);
        error = rewrite_chunk(work, first + (uint64_t)n * fsck->cluster_blocks, slot);
    }

    /* Free slots may hold the mirrors of chunks that a lost journal had made. */
    uint32_t slots = work->erases_all ? fsck->super.mirror.area_clusters : highest;
    for (uint32_t slot = 1; slot < slots && !error; slot++)
        if (!bits_get(work->taken, slot))
            error = erase_slot(work, group, slot);
    if (error)
        return error;

    return rewrite_head(work, group, highest);
}

int
repair_write_mirrors(struct repair *r)
{
    struct fsck *fsck = r->fsck;
    if (!vmfs_has_mirror(&fsck->super))
        return 0;

    CLEANUP_FREE struct rewrite *work = aligned_alloc(_Alignof(struct rewrite), sizeof *work);
    CLEANUP_FREE struct fsck_heads *heads =
        aligned_alloc(VMFS_BLOCK_BYTES, ROUND_UP(sizeof *heads, VMFS_BLOCK_BYTES));
    if (!work || !heads)
        return -ENOMEM;

    memset(work, 0, sizeof *work);
    work->heads = heads;
    work->fsck = fsck;
    work->queue = r->lower;
    work->erases_all = r->result->losses || r->unfinished;

    for (uint64_t group = 0; group < fsck->groups_begun; group++) {
        if (!fsck->chunkmaps[group])
            continue;
        int error = rewrite_group(work, group);
        if (error)
            return error;
    }
    return lun_flush(r->lower);
}
