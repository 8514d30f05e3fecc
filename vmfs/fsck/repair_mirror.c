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
    uint64_t needed = vmfs_mirror_growth_needed(&r->fsck->super, first_host, chunks);
    char size[32];

    snprintf(r->fsck->result->why, sizeof r->fsck->result->why,
             "the end of the volume has no room for the mirror; enlarge the LUN by %s, and run "
             "botella volume grow",
             text_format_size(needed, size, sizeof size));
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

/* A chunk whose slot is in the area of another group. */
struct loan {
    uint64_t header; /* 0: it must give the slot up */
    uint32_t slot;
};

struct rewrite {
    struct fsck_cluster home, mirror;
    struct writes homes, mirrors; /* of blocks in those two */
    struct fsck_heads *heads;
    struct fsck *fsck;
    struct lun_queue *queue;
    bool erases_all;                           /* also the slots above the highest in use */
    struct fsck_array loans;                   /* of the whole volume */
    uint32_t slot_of[VMFS_GROUP_CLUSTERS_MAX]; /* by cluster of the group */
    uint8_t taken[VMFS_BODY_BYTES];            /* a bit for each slot of its area */
    uint32_t lent;                             /* how many of those are loans */
    bool has_bare_chunk;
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

/* Calls 'each' for the valid chunk headers of 'group'. */
static void
each_header(struct rewrite *work, uint64_t group,
            void (*each)(struct rewrite *, uint64_t header, uint32_t slot))
{
    struct fsck *fsck = work->fsck;
    struct fsck_heads *heads = work->heads;
    uint32_t from = 0;

    do {
        fsck_read_heads(fsck, group, fsck->chunkmaps[group], &from, heads);
        for (const struct vmfs_io_item *item = heads->items; item < heads->items + heads->count;
             item++) {
            const struct vmfs_disk_header *header = item->data;
            uint64_t block = item->offset >> VMFS_BLOCK_SHIFT;
            if (item->result && !fsck_is_lost(fsck, block, item->result))
                return;
            if (!item->result && !vmfs_block_check(&fsck->super, header, block, 0, NULL))
                each(work, block, le32toh(header->mirror_slot));
        }
    } while (heads->count);
}

static void
note_loan(struct rewrite *work, uint64_t header, uint32_t slot)
{
    struct fsck *fsck = work->fsck;
    uint64_t lender = vmfs_mirror_slot_decode(&fsck->super, slot).lender;
    if (lender >= fsck->groups_begun || !fsck->chunkmaps[lender])
        return;

    struct loan *loan = fsck_array_add(fsck, &work->loans, sizeof *loan);
    if (loan)
        *loan = (struct loan){ .header = header, .slot = slot };
}

static int
by_slot(const void *a, const void *b)
{
    const struct loan *x = a;
    const struct loan *y = b;
    return (x->slot > y->slot) - (x->slot < y->slot);
}

static void
find_loans(struct rewrite *work)
{
    struct fsck *fsck = work->fsck;
    for (uint64_t group = 0; group < fsck->groups_begun && !fsck->error; group++)
        if (fsck->chunkmaps[group])
            each_header(work, group, note_loan);

    struct loan *loans = work->loans.items;
    if (work->loans.count)
        qsort(loans, work->loans.count, sizeof *loans, by_slot);
    for (size_t i = 1; i < work->loans.count; i++)
        if (loans[i].slot == loans[i - 1].slot)
            loans[i].header = 0;
}

static uint32_t *
slot_of(struct rewrite *work, uint64_t header)
{
    const struct vmfs_super *super = &work->fsck->super;
    uint64_t first = vmfs_group_first_cluster(super, vmfs_group_of_block(super, header));
    return &work->slot_of[vmfs_cluster_of_block(super, header) - first];
}

static void
keep_own_slot(struct rewrite *work, uint64_t header, uint32_t slot)
{
    if (slot >= work->fsck->super.mirror.area_clusters || bits_get(work->taken, slot))
        return;

    *slot_of(work, header) = slot;
    bits_set(work->taken, slot, true);
}

/* Chunks keep the slots that they have, unless two name the same. */
static void
keep_slots(struct rewrite *work, uint64_t group)
{
    const struct vmfs_super *super = &work->fsck->super;
    const struct loan *loans = work->loans.items;

    memset(work->slot_of, 0, sizeof work->slot_of);
    memset(work->taken, 0, sizeof work->taken);
    bits_set(work->taken, 0, true);
    work->lent = 0;

    for (size_t i = 0; i < work->loans.count; i++) {
        struct vmfs_mirror_slot where = vmfs_mirror_slot_decode(super, loans[i].slot);
        if (!loans[i].header)
            continue;

        if (where.lender == group) {
            bits_set(work->taken, where.index, true);
            work->lent++;
        }
        if (vmfs_group_of_block(super, loans[i].header) == group)
            *slot_of(work, loans[i].header) = loans[i].slot;
    }
    each_header(work, group, keep_own_slot);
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

    struct vmfs_disk_summary wanted = *summary;
    bool is_mirrored = vmfs_has_full_mirror(super) && !work->has_bare_chunk;
    wanted.mirror_slots = htole32(highest);
    wanted.mirror_lent = htole32(work->lent);
    wanted.flags = htole32(is_mirrored ? VMFS_SUMMARY_MIRRORED : 0);
    if (is_valid(work, VMFS_GROUP_SUMMARY) && memcmp(summary, &wanted, sizeof wanted) != 0) {
        *summary = wanted;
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

    keep_slots(work, group);
    work->has_bare_chunk = false;
    int error = fsck->error;
    for (uint32_t n = bits_find(map, 0, end, true); n < end && !error;
         n = bits_find(map, n + 1, end, true)) {
        uint32_t slot = work->slot_of[n] ? work->slot_of[n] : take_slot(work);
        work->has_bare_chunk |= !slot;
        error = rewrite_chunk(work, first + (uint64_t)n * fsck->cluster_blocks, slot);
    }

    uint32_t highest = fsck->super.mirror.area_clusters - 1;
    while (!bits_get(work->taken, highest))
        highest--;

    /* Free slots may hold the mirrors of chunks that a lost journal had made. */
    uint32_t slots = work->erases_all ? fsck->super.mirror.area_clusters : highest;
    for (uint32_t slot = 1; slot < slots && !error; slot++)
        if (!bits_get(work->taken, slot))
            error = erase_slot(work, group, slot);
    if (error)
        return error;

    return rewrite_head(work, group, highest);
}

static int
rewrite_fixed(struct rewrite *work, uint64_t block)
{
    uint64_t place = vmfs_mirror_of_fixed(&work->fsck->super, block);
    if (!place)
        return 0;

    int error = fsck_read_cluster(work->queue, block, 1, &work->home);
    if (!error)
        error = fsck_read_cluster(work->queue, place, 1, &work->mirror);
    if (error)
        return error;

    if (is_valid(work, 0))
        copy_block(work, 0);
    else
        erase_block(work, 0);
    return run_writes(work);
}

static int
rewrite_all(struct rewrite *work)
{
    struct fsck *fsck = work->fsck;
    if (vmfs_has_full_mirror(&fsck->super))
        find_loans(work);

    int error = fsck->error ? fsck->error : rewrite_fixed(work, VMFS_VOLUME_BLOCK);
    for (unsigned slot = 0; slot < fsck->super.slot_count && !error; slot++)
        error = rewrite_fixed(work, VMFS_SLOT_BLOCK(slot));
    for (uint64_t group = 0; group < fsck->groups_begun && !error; group++)
        if (fsck->chunkmaps[group])
            error = rewrite_group(work, group);
    return error;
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

    int error = rewrite_all(work);
    free(work->loans.items);
    return error ? error : lun_flush(r->lower);
}
