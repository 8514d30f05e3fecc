/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writes that need transactions: see data.c.
 *
 * Work goes in chunks that do not cross a MiB of the file, so that each step is bounded.  A chunk holds the range of its whole
 * units against other writes of this kind; map and transaction are held only while metadata changes.
 *
 * Failure modes: without space what there is room for is written, whole clusters, and its size returned.  An I/O error leaves the units
 * as they were said to be.
 */
#include "vmfs/data/data.h"

#include "base/clock.h"
#include "base/scope.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <string.h>

#define UNIT VMFS_UNIT_BYTES

struct chunk {
    struct vmfs_inode *inode;
    uint64_t from, to;              /* bytes of the file */
    uint64_t unit_from, unit_to;    /* the same, whole units */
    const uint8_t *data;            /* NULL: zeros */
    bool grow;                      /* the file ends at 'to' at least */
};

/* --- mapping ------------------------------------------------------------------------------------------------------------------- */

/* Begins a transaction for a write to 'length' clusters from 'logical' on. */
static int
begin_write(const struct vmfs_access *access, uint64_t logical, uint64_t length, struct vmfs_tx **ret_tx)
{
    uint64_t end = MAX_OF((logical + length) << access->inode->vol->super.cluster_shift, le64toh(access->tree.inode->inode->size));
    int err = vmfs_tx_begin(access->inode->vol, VMFS_OP_BLOCKS, ret_tx);
    if (!err && (end > VMFS_SMALL_BYTES || !access->inode->lock->may_use_reserve))
        vmfs_tx_set_use(*ret_tx, end > VMFS_SMALL_BYTES ? VMFS_USE_LARGE : VMFS_USE_SMALL);
    return err;
}

/* Maps up to 'length' clusters from 'logical' on, a hole, under the map lock. */
static int
allocate(const struct vmfs_access *access, uint64_t logical, uint64_t length)
{
    struct vmfs_goal goal = { .inode = access->inode->number, .logical = logical };
    struct vmfs_extent before, extent = { .logical = logical };
    struct vmfs_tx *tx;
    if (logical > 0 && vmfs_extents_lookup(&access->tree, logical - 1, 1, &before) == 0 && before.physical)
        goal.physical = before.physical + 1;
    int err = begin_write(access, logical, length, &tx);
    if (err)
        return err;
    uint32_t want = (uint32_t)MIN_OF(length, (uint64_t)UINT32_MAX), got = 0;
    err = vmfs_alloc_clusters(tx, &goal, want, false, &extent.physical, &got);
    extent.length = got;
    if (!err)
        err = vmfs_extents_insert(tx, &access->tree, &extent);
    if (!err)
        err = vmfs_tx_check(tx);
    if (err)
        vmfs_tx_abort(tx);
    else
        vmfs_inode_changed(access->inode, vmfs_tx_commit(tx));
    return err;
}

/* Writes the copy of a cluster to its place, which was allocated in 'tx'. */
static int
write_copy(struct vmfs_tx *tx, uint64_t physical, const uint8_t *data, uint32_t size)
{
    struct vmfs_volume *vol = vmfs_tx_volume(tx);
    int err = lun_write(vol->queue, physical << vol->super.cluster_shift, data, size, false);
    if (err == BOT_EUNKNOWN)
        vmfs_alloc_lost(tx, physical, 1);
    return err;
}

/* Moves a cluster that a snapshot shares to a new place of our own, in a transaction that is open while the data goes out:
 * were the place taken in a transaction before, a crash would lose it. */
static int
copy_shared(const struct vmfs_access *access, const struct vmfs_extent *old)
{
    struct vmfs_volume *vol = access->inode->vol;
    uint32_t size = vmfs_cluster_bytes(vol), got;
    CLEANUP_FREE uint8_t *data = aligned_alloc(UNIT, size);
    struct vmfs_extent new = { .logical = old->logical, .length = 1, .mask = old->mask, .base = old->base };
    struct vmfs_goal goal = { .inode = access->inode->number, .logical = old->logical };
    struct vmfs_tx *tx;
    int err = data ? 0 : -ENOMEM;
    if (!err && old->mask)
        err = lun_read(vol->queue, old->physical << vol->super.cluster_shift, data, size);
    if (!err)
        err = begin_write(access, old->logical, 1, &tx);
    if (err)
        return err;
    err = vmfs_alloc_clusters(tx, &goal, 1, false, &new.physical, &got);
    if (!err && old->mask)
        err = write_copy(tx, new.physical, data, size);
    if (!err)
        err = vmfs_extents_replace(tx, &access->tree, &new);
    if (!err)
        err = vmfs_tx_check(tx);
    if (err)
        vmfs_tx_abort(tx);
    else
        vmfs_inode_changed(access->inode, vmfs_tx_commit(tx));
    return err;
}

int
vmfs_data_allocate(struct vmfs_inode *inode, uint64_t *from, uint64_t to, bool copy)
{
    struct vmfs_access access;
    int err = vmfs_access_map(&access, inode, true);
    if (err)
        return err;
    while (!err && *from < to) {
        struct vmfs_extent extent;
        err = vmfs_extents_lookup(&access.tree, *from, to - *from, &extent);
        if (err)
            break;
        if (!extent.physical)
            err = allocate(&access, *from, extent.length);
        else if (copy && !extent.in_place)
            err = copy_shared(&access, &extent);
        else
            *from += extent.length;
    }
    vmfs_access_unmap(&access);
    return err;
}

/* --- one chunk ------------------------------------------------------------------------------------------------------------------ */

/* The units of cluster 'cluster' that lie in the chunk. */
static uint64_t
chunk_mask(const struct chunk *chunk, uint64_t cluster, uint64_t full)
{
    unsigned shift = chunk->inode->vol->super.cluster_shift;
    uint64_t begin = cluster << shift, end = begin + (1ull << shift), mask = full;
    if (chunk->unit_from > begin)
        mask &= ~0ull << (chunk->unit_from - begin) / UNIT;
    if (chunk->unit_to < end)
        mask &= ~0ull >> (64 - (chunk->unit_to - begin) / UNIT);
    return mask;
}

/* Whether all of the chunk is said to be written, and the size is right. */
static int
is_marked(const struct chunk *chunk, const struct vmfs_tree *tree, bool *ret_marked)
{
    unsigned shift = tree->vol->super.cluster_shift;
    uint64_t full = vmfs_mask_full(tree->vol), to = ((chunk->unit_to - 1) >> shift) + 1;
    bool marked = !chunk->grow || chunk->to <= le64toh(tree->inode->inode->size);
    for (uint64_t at = chunk->unit_from >> shift; marked && at < to;) {
        struct vmfs_extent extent;
        int err = vmfs_extents_lookup(tree, at, to - at, &extent);
        if (err)
            return err;
        uint64_t want = extent.length > 1 ? full : chunk_mask(chunk, at, full);
        marked = extent.physical && (extent.mask & want) == want;
        at += extent.length;
    }
    *ret_marked = marked;
    return 0;
}

static int
write_marks(const struct chunk *chunk, struct vmfs_tx *tx, const struct vmfs_tree *tree)
{
    unsigned shift = tree->vol->super.cluster_shift;
    uint64_t full = vmfs_mask_full(tree->vol), to = ((chunk->unit_to - 1) >> shift) + 1;
    int err = 0;
    for (uint64_t at = chunk->unit_from >> shift; !err && at < to;) {
        uint64_t mask = chunk_mask(chunk, at, full), length = 1;
        while (mask == full && at + length < to && chunk_mask(chunk, at + length, full) == full)
            length++;
        err = vmfs_extents_written(tx, tree, at, length, mask);
        at += length;
    }
    if (!err && chunk->grow && chunk->to > le64toh(tree->inode->inode->size))
        vmfs_tx_set(tx, tree->inode, inode->size, htole64(chunk->to));
    if (!err)
        vmfs_inode_touch(tx, tree, true, true);
    return err;
}

/* The data is there: say so. */
static int
mark(const struct chunk *chunk)
{
    struct vmfs_access access;
    struct vmfs_tx *tx;
    bool marked = false;
    int err = vmfs_access_map(&access, chunk->inode, true);
    if (err)
        return err;
    err = is_marked(chunk, &access.tree, &marked);
    if (!err && !marked) {
        err = begin_write(&access, 0, 0, &tx);
        if (!err) {
            err = write_marks(chunk, tx, &access.tree);
            if (err)
                vmfs_tx_abort(tx);
            else
                vmfs_inode_changed(chunk->inode, vmfs_tx_commit(tx));
        }
    }
    vmfs_access_unmap(&access);
    return err;
}

/* Whether the unit that begins at byte 'at' of the file is written; under the map lock. */
static int
is_written(const struct vmfs_tree *tree, uint64_t at, bool *ret_written)
{
    unsigned shift = tree->vol->super.cluster_shift;
    struct vmfs_extent extent;
    int err = vmfs_extents_lookup(tree, at >> shift, 1, &extent);
    if (!err)
        *ret_written = extent.physical && (extent.mask >> (at & ((1ull << shift) - 1)) / UNIT & 1);
    return err;
}

/* What is written for the chunk: whole units, but of a first or last one that is written already only the blocks that are meant.
 * Others may be writing the rest of it in place, and hold no range. */
static int
find_span(const struct chunk *chunk, uint64_t *ret_from, uint64_t *ret_to)
{
    uint64_t block = chunk->inode->vol->super.block_bytes;
    bool first = false, last = false;
    struct vmfs_access access;
    int err = vmfs_access_map(&access, chunk->inode, false);
    if (err)
        return err;
    err = is_written(&access.tree, chunk->unit_from, &first);
    if (!err)
        err = is_written(&access.tree, chunk->unit_to - UNIT, &last);
    vmfs_access_unmap(&access);
    *ret_from = first ? ROUND_DOWN(chunk->from, block) : chunk->unit_from;
    *ret_to = last ? ROUND_UP(chunk->to, block) : chunk->unit_to;
    return err;
}

/* Fills up [from, to) around the data, which lacks less than a unit at each end, from the file. */
static int
fill_edges(const struct chunk *chunk, uint64_t from, uint64_t to, uint8_t *buffer)
{
    uint64_t first_end = MIN_OF(ROUND_DOWN(from, UNIT) + UNIT, to), last = MAX_OF(ROUND_DOWN(to - 1, UNIT), from);
    int err = 0;
    if (chunk->from != from)
        err = vmfs_data_read(chunk->inode, from, first_end, buffer);
    if (!err && chunk->to != to && (last != from || chunk->from == from))
        err = vmfs_data_read(chunk->inode, last, to, buffer + (last - from));
    return err;
}

static int
send_chunk(const struct chunk *chunk)
{
    uint64_t from, to;
    int err = find_span(chunk, &from, &to);
    if (err)
        return err;
    if (chunk->data && chunk->from == from && chunk->to == to)
        return vmfs_data_write_mapped(chunk->inode, from, to, chunk->data);
    CLEANUP_FREE uint8_t *buffer = aligned_alloc(UNIT, ROUND_UP(to - from, (uint64_t)UNIT));
    if (!buffer)
        return -ENOMEM;
    err = fill_edges(chunk, from, to, buffer);
    if (err)
        return err;
    uint8_t *at = buffer + (chunk->from - from);
    if (chunk->data)
        memcpy(at, chunk->data, chunk->to - chunk->from);
    else
        memset(at, 0, chunk->to - chunk->from);
    return vmfs_data_write_mapped(chunk->inode, from, to, buffer);
}

/* '*ret_mapped': the cluster before which it all is mapped. */
static int
try_chunk(const struct chunk *chunk, uint64_t *ret_mapped)
{
    unsigned shift = chunk->inode->vol->super.cluster_shift;
    *ret_mapped = chunk->unit_from >> shift;
    int err = vmfs_data_allocate(chunk->inode, ret_mapped, ((chunk->unit_to - 1) >> shift) + 1, true);
    if (!err)
        err = send_chunk(chunk);
    chunk->inode->unflushed.written = true;
    return err ? err : mark(chunk);
}

/* If there is not enough space for all, 'chunk' becomes what there is room for. */
static int
write_chunk(struct chunk *chunk)
{
    unsigned shift = chunk->inode->vol->super.cluster_shift;
    struct vmfs_range range = { .leads = false };
    chunk->unit_from = ROUND_DOWN(chunk->from, UNIT);
    chunk->unit_to = ROUND_UP(chunk->to, UNIT);
    uint64_t mapped;
    unsigned tries = 0;
    int err;
    vmfs_ranges_lock(&chunk->inode->ranges, &range, chunk->unit_from, chunk->unit_to);
    do
        err = try_chunk(chunk, &mapped);
    while (vmfs_space_again(chunk->inode->vol, err, &tries));
    if (err == -ENOSPC && mapped << shift > chunk->from && mapped << shift < chunk->to) {
        chunk->to = chunk->unit_to = mapped << shift;
        err = try_chunk(chunk, &mapped);
    }
    (void)vmfs_ranges_unlock(&chunk->inode->ranges, &range);
    return err;
}

ssize_t
vmfs_data_write(struct vmfs_inode *inode, uint64_t offset, const uint8_t *data, size_t size)
{
    size_t done = 0;
    while (done < size) {
        uint64_t from = offset + done, to = MIN_OF(offset + size, ROUND_DOWN(from, VMFS_MIB) + VMFS_MIB);
        struct chunk chunk = { .inode = inode, .from = from, .to = to, .data = data + done, .grow = true };
        int err = write_chunk(&chunk);
        if (err)
            return done && err == -ENOSPC ? (ssize_t)done : err;
        done += chunk.to - from;
        if (chunk.to < to)
            break;
    }
    return (ssize_t)done;
}

int
vmfs_data_zero(struct vmfs_inode *inode, uint64_t from, uint64_t to)
{
    struct chunk chunk = { .inode = inode, .from = from, .to = to };
    struct vmfs_access access;
    struct vmfs_extent extent;
    bool written = false;
    assert(from < to && ROUND_DOWN(from, UNIT) == ROUND_DOWN(to - 1, UNIT));
    int err = vmfs_access_map(&access, inode, false);
    if (err)
        return err;
    err = is_written(&access.tree, ROUND_DOWN(from, UNIT), &written);
    if (!err)
        err = vmfs_extents_lookup(&access.tree, from >> inode->vol->super.cluster_shift, 1, &extent);
    vmfs_access_unmap(&access);
    return err || !(written || extent.base) ? err : write_chunk(&chunk);
}
