/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/snapshot/repair.h"

#include "base/scope.h"
#include "vmfs/data/data.h"
#include "vmfs/space/metamap.h"
#include "vmfs/tree/snaptable.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <string.h>

#define SECTOR_BYTES 512U
#define SECTORS (VMFS_REPAIR_BYTES / SECTOR_BYTES)
#define HOLE 0 /* as a place on the LUN */

/* The range, as a snapshot or the file has it. */
struct version {
    alignas(VMFS_UNIT_BYTES) uint8_t data[VMFS_REPAIR_BYTES];
    uint64_t places[SECTORS]; /* on the LUN */
};

struct repair {
    alignas(VMFS_UNIT_BYTES) uint8_t good[VMFS_REPAIR_BYTES];
    struct version damaged, later;
    struct vmfs_inode *inode;
    const struct vmfs_tree *tree;
    struct vmfs_disk_snapshot snapshot;
    uint64_t offset;
    bool is_damaged[SECTORS];
};

static int
load_segment(struct vmfs_volume *vol, const struct vmfs_segment *segment, struct version *version)
{
    size_t first = (size_t)((uint8_t *)segment->iov.iov_base - version->data) / SECTOR_BYTES;
    for (size_t i = 0; i < segment->bytes / SECTOR_BYTES; i++)
        version->places[first + i] = segment->lun.offset + i * SECTOR_BYTES;
    return lun_read(vol->queue, segment->lun.offset, segment->iov.iov_base, segment->bytes);
}

/* A 'snapshot' of NULL stands for the file. */
static int
load(const struct repair *repair, const struct vmfs_disk_snapshot *snapshot,
     struct version *ret_version)
{
    struct vmfs_io io = {
        .inode = repair->inode,
        .offset = repair->offset,
        .size = VMFS_REPAIR_BYTES,
        .data = ret_version->data,
        .from = snapshot,
    };
    memset(ret_version, 0, sizeof *ret_version);

    int err = vmfs_data_plan_read(&io, repair->tree);
    assert(!io.bounce);
    for (unsigned i = 0; !err && i < io.segment_count; i++)
        err = load_segment(repair->inode->vol, &io.segments[i], ret_version);

    vmfs_data_unplan(&io);
    return err;
}

static bool
is_same_sector(const uint8_t *one, const uint8_t *other, unsigned sector)
{
    size_t at = (size_t)sector * SECTOR_BYTES;
    return memcmp(one + at, other + at, SECTOR_BYTES) == 0;
}

static int
find_damage(struct repair *repair)
{
    for (unsigned i = 0; i < SECTORS; i++) {
        repair->is_damaged[i] = !is_same_sector(repair->damaged.data, repair->good, i);
        if (repair->is_damaged[i] && repair->damaged.places[i] == HOLE)
            return -ENXIO;
    }
    return 0;
}

/* Whether repair->later has a copy of its own of that sector's damage. */
static bool
has_copy(const struct repair *repair, unsigned sector)
{
    const struct version *damaged = &repair->damaged, *later = &repair->later;
    return repair->is_damaged[sector] && later->places[sector] != HOLE &&
           later->places[sector] != damaged->places[sector] &&
           is_same_sector(damaged->data, later->data, sector);
}

/* A fold (vmfs/data/fold.h) makes copies too.  Returns -EEXIST if a write may have made this one.
 */
static int
check_unwritten(const struct repair *repair, const struct vmfs_disk_snapshot *later,
                unsigned sector)
{
    uint64_t offset = repair->offset + (uint64_t)sector * SECTOR_BYTES;
    uint64_t cluster = offset >> repair->inode->vol->super.cluster_shift;
    uint64_t steps = 1, first, count;

    int err = vmfs_snap_diff_some(repair->tree, &repair->snapshot, later, cluster, &steps, &first,
                                  &count);
    if (err)
        return err == -ENOENT ? 0 : err;
    return count && first == cluster ? -EEXIST : 0;
}

/* Writes the good data over those blocks of the LUN that have a 'chosen' sector of 'version'.  Each
 * run of them is one request, as the guest waits. */
static int
write_good(const struct repair *repair, const struct version *version, const bool chosen[SECTORS])
{
    struct vmfs_volume *vol = repair->inode->vol;
    unsigned per_block = vol->super.block_bytes / SECTOR_BYTES, shift = vol->super.cluster_shift;
    const uint64_t *places = version->places;

    for (unsigned first = 0, end; first < SECTORS; first = end) {
        for (end = first + 1; end < SECTORS && chosen[first] && chosen[end]; end++)
            if (places[end] != places[end - 1] + SECTOR_BYTES)
                break;
        if (!chosen[first])
            continue;

        first = ROUND_DOWN(first, per_block);
        end = ROUND_UP(end, per_block);
        uint64_t from = places[first], size = (uint64_t)(end - first) * SECTOR_BYTES;
        assert(from != HOLE);

        uint64_t clusters = ((from + size - 1) >> shift) - (from >> shift) + 1;
        int err = vmfs_metamap_check(repair->tree, from >> shift, clusters);
        if (!err)
            err = lun_write(vol->queue, from, repair->good + (size_t)first * SECTOR_BYTES, size,
                            false);
        if (err)
            return err;
    }
    return 0;
}

enum pass { CHECK, WRITE };

static int
visit(struct repair *repair, const struct vmfs_disk_snapshot *later, enum pass pass)
{
    bool is_copy[SECTORS];
    int err = load(repair, later, &repair->later);

    for (unsigned i = 0; !err && i < SECTORS; i++) {
        is_copy[i] = has_copy(repair, i);
        err = is_copy[i] ? check_unwritten(repair, later, i) : 0;
    }
    return err || pass == CHECK ? err : write_good(repair, &repair->later, is_copy);
}

/* Visits the newer snapshots, and then the file. */
static int
visit_later(struct repair *repair, enum pass pass)
{
    struct vmfs_snap_place place;
    int err = vmfs_snaptable_begin(repair->tree, &place);

    while (!err && place.buf) {
        const struct vmfs_disk_snapshot *snapshot = vmfs_snap_entry(&place);
        bool is_later = le32toh(snapshot->epoch) > le32toh(repair->snapshot.epoch);
        bool is_deleted = le32toh(snapshot->flags) & VMFS_SNAPSHOT_DELETED;

        err = is_later && !is_deleted ? visit(repair, snapshot, pass) : 0;
        if (err)
            vmfs_snaptable_put(repair->tree, &place);
        else
            err = vmfs_snaptable_advance(repair->tree, &place);
    }
    return err ? err : visit(repair, NULL, pass);
}

/* The gate is closed and the map locked, so nothing moves or frees the data.  The snapshot is
 * written last, so that after a crash its checksum still shows the damage. */
static int
run(struct repair *repair, uint32_t epoch)
{
    struct lun_queue *queue = repair->inode->vol->queue;

    int err = vmfs_snap_find(repair->tree, NULL, epoch, &repair->snapshot);
    if (!err)
        err = load(repair, &repair->snapshot, &repair->damaged);
    if (!err)
        err = find_damage(repair);
    if (!err)
        err = visit_later(repair, CHECK);
    if (err)
        return err;

    err = visit_later(repair, WRITE);
    if (!err)
        err = lun_flush(queue);
    if (!err)
        err = write_good(repair, &repair->damaged, repair->is_damaged);
    return err ? err : lun_flush(queue);
}

int
vmfs_snapshot_repair(struct vmfs_inode *inode, uint32_t epoch, uint64_t offset,
                     const uint8_t good[VMFS_REPAIR_BYTES])
{
    struct vmfs_volume *vol = inode->vol;
    if (offset % VMFS_REPAIR_BYTES || offset > vmfs_file_max(vol))
        return -EINVAL;
    if (vol->read_only)
        return -EROFS;
    if (vmfs_check(vol))
        return -EIO;

    CLEANUP_FREE struct repair *repair = aligned_alloc(alignof(struct repair), sizeof *repair);
    if (!repair)
        return -ENOMEM;

    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err)
        return err == BOT_ELOCKED ? -EBUSY : err;

    struct vmfs_access access;
    vmfs_gate_close(&inode->gate);
    err = vmfs_access_map(&access, inode, false);
    if (!err) {
        repair->inode = inode;
        repair->tree = &access.tree;
        repair->offset = offset;
        memcpy(repair->good, good, VMFS_REPAIR_BYTES);
        err = run(repair, epoch);
        vmfs_access_unmap(&access);
    }

    vmfs_gate_open(&inode->gate);
    vmfs_lock_close(vol, inode->lock, VMFS_LOCK_WRITE);
    return err;
}
