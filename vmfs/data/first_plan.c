/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/first_private.h"

#include "vmfs/format/partial.h"
#include "vmfs/space/metamap.h"
#include "vmfs/tree/pair.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#define UNIT       VMFS_UNIT_BYTES
#define HUGE_BYTES ((size_t)2 << 20)

/* --- buffers -------------------------------------------------------------------------------------------------------------------- */

/* NULL: the arena is used up. */
static uint8_t *
spare_get(struct vmfs_firsts *firsts)
{
    SCOPED_LOCK(&firsts->mutex);
    struct first_spare *spare = firsts->spares;
    if (spare) {
        firsts->spares = spare->next;
        return (uint8_t *)spare;
    }
    if (!firsts->arena && (firsts->arena = aligned_alloc(HUGE_BYTES, FIRST_ARENA_BYTES)))
        (void)madvise(firsts->arena, FIRST_ARENA_BYTES, MADV_HUGEPAGE);
    if (!firsts->arena || firsts->arena_used == FIRST_ARENA_BYTES)
        return NULL;
    uint8_t *buffer = firsts->arena + firsts->arena_used;
    firsts->arena_used += vmfs_cluster_bytes(firsts->vol);
    return buffer;
}

static uint8_t *
buffer_get(struct vmfs_firsts *firsts)
{
    uint8_t *buffer = spare_get(firsts);
    return buffer ? buffer : aligned_alloc(UNIT, vmfs_cluster_bytes(firsts->vol));
}

static void
buffer_put(struct vmfs_firsts *firsts, uint8_t *buffer)
{
    struct first_spare *spare = (void *)buffer;
    if (!buffer)
        return;
    SCOPED_LOCK(&firsts->mutex);
    if (!firsts->arena || (uintptr_t)buffer - (uintptr_t)firsts->arena >= FIRST_ARENA_BYTES) {
        free(buffer);
        return;
    }
    spare->next = firsts->spares;
    firsts->spares = spare;
}

void
first_free(struct vmfs_first *first)
{
    struct vmfs_firsts *firsts = first->io->inode->vol->firsts;
    for (unsigned i = 0; i < first->count; i++)
        buffer_put(firsts, first->runs[i].copy);
    free(first);
}

struct vmfs_first *
first_new(struct vmfs_io *io)
{
    unsigned shift = io->inode->vol->super.cluster_shift;
    uint64_t from = io->offset >> shift, to = ((io->offset + io->size - 1) >> shift) + 1;
    struct vmfs_first *first = malloc(sizeof *first + (to - from) * sizeof first->runs[0]);
    if (first)
        *first = (struct vmfs_first){ .io = io, .range = { .from = from << shift, .to = to << shift, .leads = true } };
    return first;
}

/* --- what there is to do -------------------------------------------------------------------------------------------------------- */

/* The units of a cluster that are written. */
static uint64_t
units_of(const struct vmfs_io *io, uint64_t cluster, uint64_t full)
{
    unsigned shift = io->inode->vol->super.cluster_shift;
    uint64_t begin = cluster << shift, end = begin + (1ull << shift), to = io->offset + io->size, units = full;
    if (io->offset > begin)
        units &= ~0ull << (io->offset - begin) / UNIT;
    if (to < end)
        units &= ~0ull >> (64 - (to - begin) / UNIT);
    return units;
}

/* 'units' of a shared cluster have to be copied; with them goes what is between them and the data. */
static int
plan_copy(struct vmfs_first *first, struct first_run *run, uint64_t units)
{
    struct vmfs_volume *vol = first->io->inode->vol;
    uint64_t begin = run->logical << vol->super.cluster_shift, from, to;
    if (!units)
        return 0;
    (void)first_part_of(first, run, &from, &to);
    run->from = MIN_OF(to, begin + (unsigned)__builtin_ctzll(units) * (uint64_t)UNIT);
    run->to = MAX_OF(from, begin + (64 - (unsigned)__builtin_clzll(units)) * (uint64_t)UNIT);
    run->copy = buffer_get(vol->firsts);
    return run->copy ? 0 : -ENOMEM;
}

/* A shared cluster becomes the base of a short write, or passes its own base on. */
static int
plan_shared(struct vmfs_first *first, struct first_run *run, const struct vmfs_extent *extent)
{
    struct vmfs_volume *vol = first->io->inode->vol;
    uint64_t full = vmfs_mask_full(vol);
    if (extent->mask == full && 2 * __builtin_popcountll(run->units) <= __builtin_popcountll(full) && vol->folds)
        run->base = vmfs_base_make(&vol->super, extent->physical, extent->birth);
    if (run->base) {
        run->mask = run->units;
        return 0;
    }
    run->base = run->mask == full ? 0 : extent->base;
    return plan_copy(first, run, extent->mask & ~run->units);
}

/* Sets run->half if the pair has places for the write that no snapshot reads.  A rollback writes in order to get clusters of its own. */
static int
plan_in_pair(struct vmfs_first *first, struct first_run *run, const struct vmfs_tree *tree, const struct vmfs_extent *extent)
{
    struct vmfs_pair pair;
    if (!extent->base || !vmfs_has_fast_cow(&tree->vol->super) || tree->inode->inode->rollback_epoch)
        return 0;
    int err = vmfs_pair_look(tree, extent, &pair);
    uint64_t mask = err ? 0 : vmfs_pair_place(&pair, run->units, vmfs_mask_full(tree->vol));
    if (!mask)
        return err;
    run->place = run->old;
    run->mask = mask;
    run->half = mask & run->units ? run->old : vmfs_base_cluster(extent->base);
    first->changes = first->changes || mask != extent->mask;
    return vmfs_metamap_check(tree, run->half, 1);
}

static int
plan_run(struct vmfs_first *first, const struct vmfs_tree *tree, const struct vmfs_extent *extent, uint64_t length)
{
    struct vmfs_extent before;
    uint64_t units = units_of(first->io, extent->logical, vmfs_mask_full(tree->vol));
    struct first_run *run = &first->runs[first->count++];
    *run = (struct first_run){ .logical = extent->logical, .length = length, .old = extent->physical, .units = units,
                         .mask = units | (extent->physical ? extent->mask : 0) };
    if (extent->physical && extent->in_place) {
        run->place = run->old;
        first->changes = first->changes || run->mask != extent->mask;
        return vmfs_metamap_check(tree, run->old, length);
    }
    int err = plan_in_pair(first, run, tree, extent);
    if (err || run->half)
        return err;
    first->changes = true;
    if (extent->physical)
        return plan_shared(first, run, extent);
    err = run->logical ? vmfs_extents_lookup(tree, run->logical - 1, 1, &before) : 0;
    if (!err && run->logical && before.physical)
        run->near = before.physical + 1;
    return err;
}

static int
plan(struct vmfs_first *first, const struct vmfs_tree *tree)
{
    const struct vmfs_io *io = first->io;
    unsigned shift = tree->vol->super.cluster_shift;
    uint64_t to = io->offset + io->size, end = ((to - 1) >> shift) + 1;
    int err = 0;
    first->changes = to > le64toh(tree->inode->inode->size);
    for (uint64_t at = io->offset >> shift; !err && at < end;) {
        struct vmfs_extent extent;
        err = vmfs_extents_lookup(tree, at, end - at, &extent);
        if (err)
            break;
        uint64_t length = extent.length;
        if (at << shift < io->offset)
            length = 1;                 /* the first one, and the last one, may be written in part */
        else if (length > 1 && (at + length) << shift > to)
            length--;
        err = plan_run(first, tree, &extent, length);
        at += length;
    }
    return err;
}

static int
look(struct vmfs_first *first, bool wait)
{
    struct vmfs_access access;
    struct vmfs_inode *inode = first->io->inode;
    int err = wait ? vmfs_access_map(&access, inode, false) : vmfs_access_map_cached(&access, inode);
    if (err)
        return err;
    err = plan(first, &access.tree);
    vmfs_access_unmap(&access);
    return err;
}

/* --- places --------------------------------------------------------------------------------------------------------------------- */

void
first_unpromise(struct vmfs_first *first, struct vmfs_tx *tx)
{
    for (unsigned i = 0; i < first->count; i++) {
        const struct first_run *run = &first->runs[i];
        if (!run->place || run->place == run->old)
            continue;
        if (first->lost)
            vmfs_alloc_lost(tx, run->place, (uint32_t)run->length);
        else
            vmfs_alloc_unpromise(tx, run->place, (uint32_t)run->length);
    }
}

/* What did not get all its clusters in one piece becomes two runs. */
static void
split(struct vmfs_first *first, unsigned i, uint32_t got)
{
    struct first_run *run = &first->runs[i];
    memmove(run + 2, run + 1, (first->count - i - 1) * sizeof *run);
    first->count++;
    run[1] = run[0];
    run[1].logical += got;
    run[1].length -= got;
    if (run->old)
        run[1].old += got;
    run[1].place = run[1].near = 0;
    run->length = got;
}

static int
promise(struct vmfs_first *first, struct vmfs_tx *tx, bool wait)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    int err = 0;
    for (unsigned i = 0; i < first->count && !err; i++) {
        struct first_run *run = &first->runs[i];
        struct vmfs_goal goal = { .inode = first->io->inode->number, .logical = run->logical, .physical = run->near };
        uint32_t got = 0;
        if (run->place)
            continue;
        err = vmfs_alloc_promise(tx, &goal, (uint32_t)run->length, &run->place, &got);
        if (!err && got < run->length)
            split(first, i, got);
        if (!err)
            err = vmfs_metamap_ask(vol, run->place, run->length, wait);
    }
    return err;
}

static int
take_places(struct vmfs_first *first, bool wait)
{
    struct vmfs_volume *vol = first->io->inode->vol;
    struct vmfs_tx *tx;
    unsigned i = 0;
    while (i < first->count && first->runs[i].place)
        i++;
    if (i == first->count)
        return 0;
    int err = wait ? vmfs_tx_begin(vol, 0, &tx) : vmfs_tx_try(vol, &tx);
    if (err)
        return err;
    err = promise(first, tx, wait);
    if (err)
        first_unpromise(first, tx);
    first->promised = !err;
    vmfs_tx_abort(tx);
    return err;
}

int
first_plan(struct vmfs_first *first, bool wait)
{
    int err = look(first, wait);
    return err ? err : take_places(first, wait);
}
