/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Files beyond plain reading and writing: size, space, durability, holes.
 *
 * A truncation closes the file's gate: no I/O is under way then, and none begins.  A discard holds only its range.  Both go from the
 * end of the range to its beginning in bounded transactions; a truncation sets the size in each of them to what is left, so
 * that a crash leaves a file that is merely longer than wanted, and nothing beyond its end.
 */
#include "vmfs/data/data.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/data/first.h"
#include "vmfs/data/fold.h"
#include "vmfs/data/unheld.h"
#include "vmfs/inode/bypass.h"
#include "vmfs/meta/flush.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/vlock.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <string.h>

#define UNIT VMFS_UNIT_BYTES
#define SEEK_STEP 256u              /* extents looked at before others get the map again */
#define ALLOCATE_STEP 16384u        /* clusters mapped before others get the map again */

/* --- taking away ---------------------------------------------------------------------------------------------------------------- */

/* One transaction for clusters [from, to), of which no first write or fold is in flight. */
static int
change_range(struct vmfs_inode *inode, uint64_t from, uint64_t to, vmfs_changer *changer, void *arg)
{
    unsigned shift = inode->vol->super.cluster_shift;
    struct vmfs_range range = { .leads = false };
    vmfs_ranges_lock(&inode->ranges, &range, from << shift, to > UINT64_MAX >> shift ? UINT64_MAX : to << shift);
    vmfs_bypass_off(inode);
    int err = vmfs_inode_change_once(inode, changer, arg);
    (void)vmfs_ranges_unlock(&inode->ranges, &range);
    return err;
}

static int
look_up(struct vmfs_inode *inode, uint64_t cluster, uint64_t length, struct vmfs_extent *ret_extent)
{
    struct vmfs_access access;
    int err = vmfs_access_map(&access, inode, false);
    if (err)
        return err;
    err = vmfs_extents_lookup(&access.tree, cluster, length, ret_extent);
    vmfs_access_unmap(&access);
    return err;
}

struct cut {
    uint64_t from, to;      /* clusters; to UINT64_MAX: the end */
    uint64_t left;          /* what is still to do is [from, left) */
    bool resize;
    uint64_t size;          /* resize: the size in the end */
};

/* One transaction's worth of unmapping. */
static int
cut_step(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct cut *cut = arg;
    unsigned shift = tree->vol->super.cluster_shift;
    uint64_t size = le64toh(tree->inode->inode->size);
    int err = vmfs_extents_punch(tx, tree, cut->from, cut->to, &cut->left);
    if (err)
        return err;
    if (cut->resize) {
        uint64_t now = cut->left > cut->from ? MIN_OF(size, cut->left << shift) : cut->size;
        vmfs_tx_set(tx, tree->inode, inode->size, htole64(now));
    }
    vmfs_inode_touch(tx, tree, true, true);
    return 0;
}

static int
cut_clusters(struct vmfs_inode *inode, struct cut *cut)
{
    int err;
    do {
        unsigned tries = 0;
        do
            err = change_range(inode, cut->from, cut->to, cut_step, cut);
        while (vmfs_space_again(inode->vol, err, &tries));
        cut->to = cut->left;
    } while (!err && cut->left > cut->from);
    return err;
}

struct clear {
    uint64_t cluster, mask;
};

static int
clear_units(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    const struct clear *clear = arg;
    struct vmfs_extent extent;
    int err = vmfs_extents_lookup(tree, clear->cluster, 1, &extent);
    if (!err && extent.base)
        return -EBUSY;
    if (err || !extent.physical || !(extent.mask & clear->mask))
        return err;
    err = vmfs_extents_clear(tx, tree, clear->cluster, clear->mask);
    if (!err)
        vmfs_inode_touch(tx, tree, true, true);
    return err;
}

static int
write_zeros(struct vmfs_inode *inode, uint64_t from, uint64_t to, unsigned flags)
{
    CLEANUP_FREE void *zeros = calloc(1, to - from);
    const struct vmfs_io io = { .inode = inode, .offset = from, .size = to - from, .data = zeros };
    ssize_t result = zeros ? vmfs_first_write(&io, flags | VMFS_FIRST_KEEP_SIZE) : -ENOMEM;
    return result < 0 ? (int)result : 0;
}

/* Takes the whole units [from, to) out of their cluster's mask, which a pair must first be folded or copied for. */
static int
unmark(struct vmfs_inode *inode, uint64_t from, uint64_t to)
{
    struct clear clear = { .cluster = from >> inode->vol->super.cluster_shift };
    unsigned tries = 0;
    int err;
    clear.mask = (~0ull >> (64 - (to - from) / UNIT)) << from % vmfs_cluster_bytes(inode->vol) / UNIT;
    do {
        err = vmfs_fold(inode, clear.cluster);
        if (!err)
            err = change_range(inode, clear.cluster, clear.cluster + 1, clear_units, &clear);
    } while (err == -EBUSY ? !(err = write_zeros(inode, from, to, VMFS_FIRST_WHOLE)) : vmfs_space_again(inode->vol, err, &tries));
    return err;
}

/* Makes [from, to), which lies in one cluster and is not all of it, read as zero: whole units lose their mark, parts of units
 * are written over.  So is a pair that no snapshot shares, which saves its fold, unless the file is to end there. */
static int
clear_in_cluster(struct vmfs_inode *inode, uint64_t from, uint64_t to, bool is_end)
{
    uint64_t cluster = vmfs_cluster_bytes(inode->vol);
    uint64_t first = MIN_OF(ROUND_UP(from, UNIT), to), last = MAX_OF(ROUND_DOWN(to, UNIT), first);
    struct vmfs_extent extent;
    int err = look_up(inode, from / cluster, 1, &extent);
    if (err || !extent.physical)
        return err;
    if (extent.base && extent.in_place && !is_end)
        return write_zeros(inode, from, to, 0);
    uint64_t written = extent.base ? UINT64_MAX : extent.mask;
    if (from < first && written >> from % cluster / UNIT & 1)
        err = write_zeros(inode, from, first, 0);
    if (!err && last < to && written >> last % cluster / UNIT & 1)
        err = write_zeros(inode, last, to, 0);
    return err || first == last ? err : unmark(inode, first, last);
}

/* Makes [from, to) read as zero and gives its whole clusters back. The gate is entered or closed, the lock begun. */
static int
punch(struct vmfs_inode *inode, uint64_t from, uint64_t to)
{
    uint64_t cluster = vmfs_cluster_bytes(inode->vol);
    uint64_t first = ROUND_UP(from, cluster), last = ROUND_DOWN(to, cluster);
    if (first > last)
        return clear_in_cluster(inode, from, to, false);
    int err = 0;
    if (from < first)
        err = clear_in_cluster(inode, from, first, false);
    if (!err && last < to)
        err = clear_in_cluster(inode, last, to, false);
    if (err || first == last)
        return err;
    struct cut cut = { .from = first / cluster, .to = last / cluster };
    return cut_clusters(inode, &cut);
}

/* --- size --------------------------------------------------------------------------------------------------------------------- */

static int
get_size(struct vmfs_inode *inode, uint64_t *ret_size)
{
    struct vmfs_access access;
    int err = vmfs_access_map(&access, inode, false);
    if (err)
        return err;
    if (S_ISREG(le32toh(access.tree.inode->inode->mode)))
        *ret_size = le64toh(access.tree.inode->inode->size);
    else
        err = S_ISDIR(le32toh(access.tree.inode->inode->mode)) ? -EISDIR : -EINVAL;
    vmfs_access_unmap(&access);
    return err;
}

static int
set_size(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    vmfs_tx_set(tx, tree->inode, inode->size, htole64(*(uint64_t *)arg));
    vmfs_inode_touch(tx, tree, true, true);
    return 0;
}

/* What lies between the new end and the end of its cluster goes first: it must not come back when the file grows again. */
static int
shrink(struct vmfs_inode *inode, uint64_t size)
{
    uint64_t cluster = vmfs_cluster_bytes(inode->vol), end = ROUND_UP(size, cluster);
    struct cut cut = { .from = end / cluster, .to = UINT64_MAX, .resize = true, .size = size };
    int err = size < end ? clear_in_cluster(inode, size, end, true) : 0;
    return err ? err : cut_clusters(inode, &cut);
}

int
vmfs_truncate(struct vmfs_inode *inode, uint64_t size)
{
    struct vmfs_volume *vol = inode->vol;
    uint64_t old;
    if (size > vmfs_file_max(vol))
        return -EFBIG;
    if (vol->read_only)
        return -EROFS;
    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err)
        return err;
    vmfs_inode_close_gate(inode);
    err = get_size(inode, &old);
    if (!err)
        err = size < old ? shrink(inode, size) : vmfs_inode_change_begun(inode, set_size, &size);
    vmfs_gate_open(&inode->gate);
    int end = vmfs_lock_end(vol, inode->lock, VMFS_LOCK_WRITE);
    return err ? err : end;
}

/* --- space -------------------------------------------------------------------------------------------------------------------- */

static int
grow_to(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    uint64_t size = *(uint64_t *)arg;
    if (size > le64toh(tree->inode->inode->size))
        vmfs_tx_set(tx, tree->inode, inode->size, htole64(size));
    vmfs_inode_touch(tx, tree, true, true);
    return 0;
}

/* A lower bound of the space that is still needed to map 'bytes' of the file. */
static uint64_t
still_needed(struct vmfs_inode *inode, uint64_t bytes)
{
    struct vmfs_access access;
    if (vmfs_access_map(&access, inode, false))
        return 0;
    const struct vmfs_disk_inode *disk = access.tree.inode->inode;
    uint64_t mapped = (le64toh(disk->clusters) << inode->vol->super.cluster_shift) + (disk->origin_inode ? le64toh(disk->size) : 0);
    vmfs_access_unmap(&access);
    return bytes - MIN_OF(bytes, mapped);
}

/* Maps the beginning of 'arg', a hole, with nothing written. */
static int
fill_hole(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_extent *hole = arg;
    struct vmfs_goal goal = { .inode = tree->inode->block - 1, .logical = hole->logical };
    struct vmfs_extent before, extent;
    uint32_t got = 0;
    int err = vmfs_extents_lookup(tree, hole->logical, hole->length, &extent);
    if (err || extent.physical)
        return err;
    if (hole->logical > 0 && vmfs_extents_lookup(tree, hole->logical - 1, 1, &before) == 0 && before.physical)
        goal.physical = before.physical + 1;
    vmfs_tx_set_use(tx, vmfs_first_use(tree, (extent.logical + extent.length) << tree->vol->super.cluster_shift));
    err = vmfs_alloc_clusters(tx, &goal, (uint32_t)extent.length, false, &extent.physical, &got);
    extent.length = got;
    return err ? err : vmfs_extents_insert(tx, tree, &extent);
}

/* Maps all of [from, to).  Each group that becomes full on the way may have to be waited for: only tries that get no further are
 * counted. */
static int
allocate(struct vmfs_inode *inode, uint64_t from, uint64_t to)
{
    unsigned shift = inode->vol->super.cluster_shift;
    uint64_t at = from >> shift, end = ((to - 1) >> shift) + 1;
    unsigned tries = 0;
    int err = 0;
    while (at < end && (!err || vmfs_space_again_for(inode->vol, err, &tries, still_needed(inode, to - from)))) {
        struct vmfs_extent extent;
        err = look_up(inode, at, MIN_OF(end - at, (uint64_t)ALLOCATE_STEP), &extent);
        if (!err && extent.physical) {
            at += extent.length;
            tries = 0;
        } else if (!err) {
            err = change_range(inode, at, at + extent.length, fill_hole, &extent);
        }
    }
    return err;
}

static int
change_space(struct vmfs_inode *inode, int mode, uint64_t from, uint64_t to)
{
    int err = 0;
    if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
        err = punch(inode, from, to);
    if (!err && !(mode & FALLOC_FL_PUNCH_HOLE))
        err = allocate(inode, from, to);
    if (!err && !(mode & FALLOC_FL_KEEP_SIZE))
        err = vmfs_inode_change_begun(inode, grow_to, &to);
    else if (!err)
        inode->written_ns = clock_wall_ns();
    return err;
}

int
vmfs_fallocate(struct vmfs_inode *inode, int mode, uint64_t offset, uint64_t length)
{
    struct vmfs_volume *vol = inode->vol;
    uint64_t size;
    if (mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
        return -EOPNOTSUPP;
    if ((mode & FALLOC_FL_PUNCH_HOLE) && (mode & ~FALLOC_FL_KEEP_SIZE) != FALLOC_FL_PUNCH_HOLE)
        return -EOPNOTSUPP;
    if (length == 0)
        return -EINVAL;
    uint64_t limit = mode & FALLOC_FL_PUNCH_HOLE ? INT64_MAX : vmfs_file_max(vol);
    if (offset > limit || length > limit - offset)
        return -EFBIG;
    if (vol->read_only)
        return -EROFS;
    if (mode & FALLOC_FL_PUNCH_HOLE)
        mode |= FALLOC_FL_KEEP_SIZE;
    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err)
        return err;
    bool is_discard = mode & FALLOC_FL_KEEP_SIZE && mode != FALLOC_FL_KEEP_SIZE;
    if (is_discard)
        vmfs_gate_enter(&inode->gate);
    else
        vmfs_inode_close_gate(inode);
    err = get_size(inode, &size);
    if (!err)
        err = change_space(inode, mode, offset, offset + length);
    if (is_discard)
        vmfs_gate_leave(&inode->gate);
    else
        vmfs_gate_open(&inode->gate);
    int end = vmfs_lock_end(vol, inode->lock, VMFS_LOCK_WRITE);
    return err ? err : end;
}

/* --- durability --------------------------------------------------------------------------------------------------------------- */

/* What is being written now may have been read already, and whoever did so wants to keep it: so it counts, though nobody was told yet. */
static struct vmfs_unflushed *
unflushed_of(struct vmfs_inode *inode)
{
    if (vmfs_gate_is_used(&inode->gate))
        vmfs_flush_count_reads(inode->vol, &inode->unflushed);
    return &inode->unflushed;
}

/* If the last change of 'inode' is not known, it is none of those to come: their commits need not be waited for. */
static uint64_t
last_change_of(struct vmfs_inode *inode)
{
    uint64_t unknown = UINT64_MAX;
    if (inode->lsn == unknown)
        atomic_compare_exchange_strong(&inode->lsn, &unknown, vmfs_journal_last_lsn(inode->vol));
    return inode->lsn;
}

int
vmfs_fsync(struct vmfs_inode *inode, bool data_only)
{
    struct vmfs_volume *vol = inode->vol;
    int err = vmfs_check(vol);
    if (err || vol->read_only)
        return err;
    inode->fsyncs++;
    if (!data_only && inode->written_ns)
        err = vmfs_inode_write_times(inode);
    if (err == BOT_ELOCKED)
        err = 0;                /* given away just now: everything is at home */
    /* The commit flushes the LUN: mostly that is good for the data, too. */
    bool flushes = vol->lun->info.volatile_cache && vmfs_lock_is_held(vol, inode->lock);
    if (flushes)
        vmfs_flush_note(vol, unflushed_of(inode));
    uint64_t lsn = last_change_of(inode);
    if (!err && lsn != 0)
        err = vmfs_sync(vol, lsn);
    /* What is not ours was flushed when it was given away: nothing is sent to the LUN for it any more. */
    if (!err && flushes && vmfs_lock_is_held(vol, inode->lock))
        err = vmfs_flush_run(vol, &inode->unflushed);
    return err;
}

bool
vmfs_fsync_try(struct vmfs_flush *flush)
{
    struct vmfs_inode *inode = flush->inode;
    struct vmfs_volume *vol = inode->vol;
    if (vmfs_check(vol) || vol->read_only || !vmfs_is_durable(vol, inode->lsn) || !vmfs_lock_is_held(vol, inode->lock))
        return false;
    inode->fsyncs++;
    if (vol->lun->info.volatile_cache)
        vmfs_flush_submit(vol, unflushed_of(inode), flush);
    else
        flush->done(flush, 0);
    return true;
}

/* --- holes ---------------------------------------------------------------------------------------------------------------------- */

struct seek {
    uint32_t snapshot;          /* its epoch, or 0 */
    uint64_t offset;
    bool data;
    uint64_t found;
    bool is_partial;            /* 'found' is only where to go on */
};

/* Finds the first unit from seek->offset on in [cluster, + length) that is written, or that is not; UINT64_MAX if none. */
static uint64_t
seek_extent(const struct seek *seek, const struct vmfs_volume *vol, const struct vmfs_extent *extent)
{
    unsigned shift = vol->super.cluster_shift;
    uint64_t begin = extent->logical << shift, mask = extent->base ? vmfs_mask_full(vol) : extent->physical ? extent->mask : 0;
    uint64_t from = MAX_OF(begin, seek->offset);
    if (mask == 0 || mask == vmfs_mask_full(vol))
        return (mask != 0) == seek->data ? from : UINT64_MAX;
    for (uint64_t unit = (from - begin) / UNIT; unit < (1ull << shift) / UNIT; unit++)
        if ((mask >> unit & 1) == seek->data)
            return MAX_OF(from, begin + unit * UNIT);
    return UINT64_MAX;
}

static int
seek_in(const struct vmfs_tree *tree, void *arg)
{
    struct seek *seek = arg;
    struct vmfs_disk_snapshot snapshot;
    unsigned shift = tree->vol->super.cluster_shift;
    if (!S_ISREG(le32toh(tree->inode->inode->mode)))
        return -EINVAL;
    if (!seek->snapshot && vmfs_unheld_lags(tree))
        return -EBUSY;
    int err = seek->snapshot ? vmfs_snap_find(tree, NULL, seek->snapshot, &snapshot) : 0;
    if (err)
        return err;
    uint64_t size = le64toh(seek->snapshot ? snapshot.size : tree->inode->inode->size);
    if (seek->offset >= size)
        return -ENXIO;
    uint64_t end = ((size - 1) >> shift) + 1;
    seek->is_partial = false;
    for (uint64_t at = seek->offset >> shift, steps = 0; at < end; steps++) {
        struct vmfs_extent extent;
        if (steps == SEEK_STEP) {
            seek->is_partial = true;
            seek->found = at << shift;
            return 0;
        }
        err = seek->snapshot ? vmfs_snap_lookup(tree, &snapshot, at, end - at, &extent)
                             : vmfs_extents_lookup(tree, at, end - at, &extent);
        if (err)
            return err;
        seek->found = seek_extent(seek, tree->vol, &extent);
        if (seek->found < size)
            return 0;
        at += extent.length;
    }
    if (seek->data)
        return -ENXIO;
    seek->found = size;
    return 0;
}

static int
seek_confirmed(const struct vmfs_tree *tree, void *arg)
{
    return vmfs_snap_confirm(tree, ((const struct seek *)arg)->snapshot, seek_in(tree, arg));
}

int
vmfs_seek(struct vmfs_inode *inode, uint64_t offset, int whence, uint64_t *ret_offset)
{
    return vmfs_snapshot_seek(inode, 0, offset, whence, ret_offset);
}

int
vmfs_snapshot_seek(struct vmfs_inode *inode, uint32_t epoch, uint64_t offset, int whence, uint64_t *ret_offset)
{
    struct seek seek = { .snapshot = epoch, .offset = offset, .data = whence == SEEK_DATA };
    if (whence != SEEK_DATA && whence != SEEK_HOLE)
        return -EINVAL;
    int err;
    while (!(err = vmfs_inode_read(inode, seek_confirmed, &seek)) && seek.is_partial)
        seek.offset = seek.found;
    if (err == -ENXIO && !seek.data && seek.offset > offset) {          /* it was truncated meanwhile */
        seek.found = seek.offset;
        err = 0;
    }
    if (!err)
        *ret_offset = seek.found;
    return err;
}
