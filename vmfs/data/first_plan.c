/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/data/first_private.h"

#include "vmfs/format/partial.h"
#include "vmfs/space/metamap.h"
#include "vmfs/tree/pair.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define UNIT ((uint64_t)VMFS_UNIT_BYTES)

void
first_free(struct vmfs_first *first)
{
    struct vmfs_firsts *firsts = first->io->inode->vol->firsts;
    for (unsigned i = 0; i < first->count; i++)
        first_pad_free(firsts, first->runs[i].pad);
    free(first);
}

struct vmfs_first *
first_new(struct vmfs_io *io)
{
    unsigned shift = io->inode->vol->super.cluster_shift;
    uint64_t from = io->offset >> shift, to = ((io->offset + io->size - 1) >> shift) + 1;
    uint64_t runs = to - from + FIRST_AHEAD;
    unsigned pieces = !io->iov;
    for (size_t bytes = 0; io->iov && bytes < io->size;)
        bytes += io->iov[pieces++].iov_len;
    /* Each run may cut a piece in two; the first and the last one may be padded at both ends. */
    struct vmfs_first *first = malloc(sizeof *first + runs * sizeof first->runs[0] + (pieces + runs + 4) * sizeof *first->iov);
    if (first)
        *first = (struct vmfs_first){ .io = io, .range = { .from = from << shift, .to = to << shift, .leads = true },
                                      .goal.inode = io->inode->number, .whole = { io->data, io->size },
                                      .pieces = io->iov ? io->iov : &first->whole, .piece_count = (int)pieces,
                                      .iov = (struct iovec *)&first->runs[runs] };
    return first;
}

/* --- what there is to do -------------------------------------------------------------------------------------------------------- */

static _Atomic uint64_t *
stream_of(const struct vmfs_inode *inode, uint64_t at)
{
    uint64_t key = inode->number << 24 ^ at >> inode->vol->super.cluster_shift;
    return &inode->vol->firsts->streams[(key * 0x9e3779b97f4a7c15ull >> 40) % FIRST_STREAMS];
}

/* Combined with an entry by XOR, so that another file does not take it for its own. */
static uint64_t
stream_tag(const struct vmfs_inode *inode)
{
    return (inode->number << 20 ^ inode->generation) * 0x9e3779b97f4a7c15ull * UNIT;
}

static uint64_t
stream_entry(const struct vmfs_inode *inode, uint64_t at)
{
    return (at + inode->fsyncs % UNIT) ^ stream_tag(inode);
}

void
first_find_stream(struct vmfs_first *first)
{
    const struct vmfs_io *io = first->io;
    const uint64_t ends[] = { ROUND_DOWN(io->offset, UNIT), io->offset + io->size - 1 };
    uint64_t cluster = vmfs_cluster_bytes(io->inode->vol);
    bool has_filled = false;
    first->goal.is_scattered = io->size <= VMFS_SMALL_BYTES;
    for (unsigned i = 0; i < ARRAY_SIZE(ends); i++) {
        uint64_t stream = *stream_of(io->inode, ends[i]) ^ stream_tag(io->inode), at = ROUND_DOWN(stream, UNIT);
        if (!at || at < ends[0] || at > ends[1])
            continue;
        first->goal.is_scattered = false;
        first->stream = stream_of(io->inode, ends[i]);
        first->is_log = !first->goal.need && stream % UNIT != io->inode->fsyncs % UNIT;
        has_filled = at % cluster == 0;
    }
    if (first->is_log && has_filled && io->size < cluster)
        first->range.to += FIRST_AHEAD * cluster;
}

void
first_note_follower(const struct vmfs_io *io)
{
    uint64_t at = ROUND_UP(io->offset, UNIT), unflushed = stream_entry(io->inode, at);
    if (io->size <= vmfs_cluster_bytes(io->inode->vol) / 4)
        atomic_compare_exchange_strong(stream_of(io->inode, at), &unflushed, unflushed ^ UNIT / 2);
}

static void
note_stream(const struct vmfs_first *first)
{
    const struct vmfs_io *io = first->io;
    const struct first_pad *pad = first->runs[first->count - 1].pad;
    uint64_t at = ROUND_UP(pad ? pad->to : io->offset + io->size, UNIT);
    if (first->stream)
        *first->stream = 0;
    if (io->size <= VMFS_SMALL_BYTES)
        atomic_store_explicit(stream_of(io->inode, at), stream_entry(io->inode, at), memory_order_relaxed);
}

/* The units that are written beyond those of the data.  A log gets the rest of its cluster at once: each later change of the mask would
 * cost its flush a journal commit. */
static uint64_t
units_ahead(const struct vmfs_first *first, const struct first_run *run, const struct vmfs_tree *tree, const struct vmfs_extent *extent)
{
    uint64_t full = vmfs_mask_full(tree->vol), rest = full & ~(run->units | (run->units - 1));
    if ((first->flags & VMFS_FIRST_WHOLE || !run->units) && !extent->in_place)
        return full & ~run->units;
    bool is_inside = (run->logical + 1) << tree->vol->super.cluster_shift <= le64toh(tree->inode->inode->size);
    bool is_in_use = extent->in_place && (extent->mask & (rest | rest >> 1));    /* from the data's last unit on */
    return first->is_log && is_inside && !is_in_use ? rest : 0;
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
        return first_pad_plan(first, run, extent, run->mask, 0);
    }
    run->base = run->mask == full ? 0 : extent->base;
    return first_pad_plan(first, run, extent, run->mask, 0);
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
    err = vmfs_metamap_check(tree, run->half, 1);
    return err ? err : first_pad_plan(first, run, extent, run->units, ~(mask ^ extent->mask));
}

static int
plan_run(struct vmfs_first *first, const struct vmfs_tree *tree, const struct vmfs_extent *extent, uint64_t length)
{
    struct vmfs_extent before;
    uint64_t begin = extent->logical << tree->vol->super.cluster_shift, from, to;
    struct first_run *run = &first->runs[first->count++];
    *run = (struct first_run){ .logical = extent->logical, .length = length, .old = extent->physical };
    first_part_of(first, run, &from, &to);
    run->units = first_units(begin, from, MIN_OF(to, begin + vmfs_cluster_bytes(tree->vol)));
    uint64_t ahead = units_ahead(first, run, tree, extent);
    run->units |= ahead;
    run->mask = run->units | extent->mask;
    if (extent->physical && extent->in_place) {
        run->place = run->old;
        first->changes = first->changes || run->mask != extent->mask;
        int err = vmfs_metamap_check(tree, run->old, length);
        return err ? err : first_pad_plan(first, run, extent, run->units, extent->mask);
    }
    int err = ahead || first->flags & VMFS_FIRST_WHOLE ? 0 : plan_in_pair(first, run, tree, extent);
    if (err || run->half)
        return err;
    first->changes = true;
    if (extent->physical)
        return plan_shared(first, run, extent);
    err = run->logical ? vmfs_extents_lookup(tree, run->logical - 1, 1, &before) : 0;
    if (!err && run->logical && before.physical)
        run->near = before.physical + 1;
    return err ? err : first_pad_plan(first, run, extent, run->units, 0);
}

enum vmfs_use
vmfs_first_use(const struct vmfs_tree *tree, uint64_t end)
{
    if (MAX_OF(end, le64toh(tree->inode->inode->size)) > VMFS_SMALL_BYTES)
        return VMFS_USE_LARGE;
    return tree->lock->may_use_reserve ? VMFS_USE_RECORD : VMFS_USE_SMALL;
}

static int
plan(struct vmfs_first *first, const struct vmfs_tree *tree)
{
    const struct vmfs_io *io = first->io;
    unsigned shift = tree->vol->super.cluster_shift;
    uint64_t to = io->offset + io->size, end = ((to - 1) >> shift) + 1;
    int err = 0;
    first->changes = to > le64toh(tree->inode->inode->size);
    first->use = vmfs_first_use(tree, to);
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
    for (uint64_t at = end; !err && at << shift < first->range.to; at++) {
        struct vmfs_extent extent;
        if ((at + 1) << shift > le64toh(tree->inode->inode->size) || vmfs_extents_lookup(tree, at, 1, &extent) ||
            (extent.physical && (extent.in_place || extent.mask != vmfs_mask_full(tree->vol))))
            break;
        err = plan_run(first, tree, &extent, 1);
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
        struct vmfs_goal goal = first->goal;
        uint32_t got = 0;
        if (run->place)
            continue;
        goal.logical = run->logical;
        goal.physical = run->near;
        goal.is_scattered = goal.is_scattered && run->old;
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
    vmfs_tx_set_use(tx, first->use);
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
    if (!err)
        err = take_places(first, wait);
    if (!err)
        note_stream(first);
    return err;
}
