/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * copy_file_range(2) without copying.  cp asks for one range of data after the other, so an empty
 * file first becomes a clone that has nothing yet, of a hidden snapshot of the source.  Then each
 * range maps that snapshot's clusters, as long as the source still has them.
 */
#include "base/scope.h"
#include "vmfs/inode/bypass.h"
#include "vmfs/inode/inode.h"
#include "vmfs/inode/name.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>

#define UNIT VMFS_UNIT_BYTES
#define SOURCE_BYTES_MIN (16ULL << 20) /* less is not worth a snapshot */
#define CALL_BYTES_MAX (1ULL << 30)

struct share {
    struct vmfs_inode *from, *to;
    uint32_t epoch;   /* of the snapshot; 0: 'to' is not its clone */
    uint64_t at, end; /* bytes still to do */
    uint64_t next;    /* where 'piece' ends */
    uint64_t units;   /* of its clusters that are meant */
    struct vmfs_extent piece;
};

/* --- becoming a clone ------------------------------------------------------------------------- */

static bool
is_blank(const struct vmfs_disk_inode *disk)
{
    return S_ISREG(le32toh(disk->mode)) && disk->nlink && !disk->flags && !disk->root.level &&
           !disk->root.count && !disk->snapshots && !disk->dead.head && !disk->origin_epoch &&
           !disk->clusters;
}

static int
read_target(const struct vmfs_tree *tree, void *arg)
{
    const struct vmfs_disk_inode *disk = tree->inode->inode;
    struct share *share = arg;
    bool is_clone = le64toh(disk->origin_inode) == share->from->number &&
                    le32toh(disk->origin_generation) == share->from->generation;

    share->epoch = is_clone ? le32toh(disk->origin_epoch) : 0;
    return share->epoch || is_blank(disk) ? 0 : -EOPNOTSUPP;
}

/* The snapshot keeps all of the source, so this must look like the start of a complete copy. */
static bool
is_whole_copy(const struct share *share)
{
    struct stat st;
    uint64_t data, hole;

    if (vmfs_stat(share->from, &st) || (uint64_t)st.st_size < SOURCE_BYTES_MIN)
        return false;
    if (vmfs_seek(share->from, 0, SEEK_DATA, &data) || share->at > data)
        return false;
    if (vmfs_seek(share->from, data, SEEK_HOLE, &hole))
        return false;
    return share->end >= MIN_OF(hole, share->at + CALL_BYTES_MAX);
}

static int
attach_trees(const struct share *share, struct vmfs_tree *from, uint32_t epoch,
             struct vmfs_tree *to)
{
    if (!is_blank(to->inode->inode))
        return -EOPNOTSUPP;

    struct vmfs_tx *tx;
    int err = vmfs_tx_begin(share->to->vol, VMFS_OP_BLOCKS, &tx);
    if (err)
        return err;
    err = vmfs_snap_attach(tx, from, epoch, to);
    if (err) {
        vmfs_tx_abort(tx);
        return err;
    }

    uint64_t lsn = vmfs_tx_commit(tx);
    vmfs_inode_changed(share->from, lsn);
    vmfs_inode_changed(share->to, lsn);
    return 0;
}

static int
attach_to(const struct share *share, uint32_t epoch)
{
    struct vmfs_access access[2] = { { .inode = share->from }, { .inode = share->to } };
    int err = vmfs_access_begin_all(access, 2);
    if (err)
        return err;

    err = attach_trees(share, &access[0].tree, epoch, &access[1].tree);
    vmfs_access_end_all(access, 2);
    return err;
}

static int
attach(struct share *share)
{
    const struct vmfs_files files = { .count = 1, .inodes = { share->from } };
    char label[32];
    char name[VMFS_SNAPSHOT_NAME_MAX + 1];
    struct vmfs_snapshot_info snapshot;

    if (!is_whole_copy(share))
        return -EOPNOTSUPP;

    snprintf(label, sizeof label, "copy-%llu", (unsigned long long)share->to->number);
    int err = vmfs_files_take_unseen(&files, label, name);
    if (err)
        return err;

    err = vmfs_snapshot_find(share->from, name, 0, &snapshot);
    if (!err)
        err = attach_to(share, snapshot.epoch);
    if (!err)
        share->epoch = snapshot.epoch;

    /* A deleted snapshot stays for as long as it has a clone. */
    int deleted = vmfs_snapshot_delete(share->from, name);
    return err ? err : deleted;
}

/* --- one extent ------------------------------------------------------------------------------- */

static uint64_t
low_bits(uint64_t count)
{
    return count >= 64 ? UINT64_MAX : (1ULL << count) - 1;
}

static int
read_piece(const struct vmfs_tree *tree, void *arg)
{
    struct share *share = arg;
    struct vmfs_disk_snapshot snapshot;
    unsigned shift = tree->vol->super.cluster_shift;
    uint64_t size = le64toh(tree->inode->inode->size);
    uint64_t cluster = share->at >> shift;
    uint64_t begin = cluster << shift;
    uint64_t end = share->end >= size ? size : ROUND_DOWN(share->end, UNIT);

    /* Only what the source has not changed since the snapshot can be shared. */
    uint64_t changed = UINT64_MAX;
    uint64_t changed_length;
    int err = vmfs_snap_find_origin(tree, share->epoch, &snapshot);
    if (!err)
        err = vmfs_snap_diff(tree, &snapshot, NULL, cluster, &changed, &changed_length);
    if (err && err != -ENOENT)
        return err;
    if (changed == cluster || end <= share->at)
        return -EOPNOTSUPP;

    /* The piece is either a run of whole clusters, or some units of one cluster. */
    uint64_t whole = share->at == begin ? MIN_OF((end - begin) >> shift, changed - cluster) : 0;
    err = vmfs_snap_lookup(tree, &snapshot, cluster, MAX_OF(whole, (uint64_t)1), &share->piece);
    if (err)
        return err;

    share->next = MIN_OF(end, (cluster + share->piece.length) << shift);
    if (whole)
        share->units = vmfs_mask_full(tree->vol);
    else
        share->units = low_bits((share->next - begin + UNIT - 1) / UNIT) &
                       ~low_bits((share->at - begin) / UNIT);
    share->piece.mask &= share->units;
    return share->piece.base && !whole ? -EOPNOTSUPP : 0;
}

static int
map_piece(struct vmfs_tx *tx, const struct vmfs_tree *tree, void *arg)
{
    struct share *share = arg;
    const struct vmfs_extent *piece = &share->piece;
    struct vmfs_extent old;

    int err = vmfs_extents_lookup(tree, piece->logical, piece->length, &old);
    if (err)
        return err;
    if (old.length != piece->length || old.base || old.mask & share->units)
        return -EOPNOTSUPP;

    if (piece->mask) {
        err = vmfs_extents_share(tx, tree, piece);
        if (err)
            return err;
    }

    if (share->next > le64toh(tree->inode->inode->size))
        vmfs_tx_set(tx, tree->inode, inode->size, htole64(share->next));
    vmfs_inode_touch(tx, tree, true, true);
    return 0;
}

static int
share_piece(struct share *share)
{
    struct vmfs_inode *to = share->to;

    int err = vmfs_inode_read(share->from, read_piece, share);
    if (err)
        return err;
    err = vmfs_lock_begin(to->vol, to->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(to->vol));
    if (err)
        return err;

    vmfs_inode_close_gate(to);
    err = vmfs_inode_change_begun(to, map_piece, share);
    vmfs_gate_open(&to->gate);
    vmfs_lock_close(to->vol, to->lock, VMFS_LOCK_WRITE);
    return err;
}

/* The target has written the beginning of this cluster, so the rest of it is copied. */
static size_t
copy_to_boundary(const struct share *share)
{
    uint64_t cluster_bytes = vmfs_cluster_bytes(share->to->vol);
    size_t size = MIN_OF(share->end, ROUND_UP(share->at, cluster_bytes)) - share->at;
    if (!size)
        return 0;
    CLEANUP_FREE void *data = aligned_alloc(UNIT, cluster_bytes);
    if (!data)
        return 0;

    ssize_t done = vmfs_read(share->from, share->at, data, size);
    if (done > 0)
        done = vmfs_write(share->to, share->at, data, (size_t)done);
    return done > 0 ? (size_t)done : 0;
}

size_t
vmfs_share(struct vmfs_inode *from, struct vmfs_inode *to, uint64_t offset, uint64_t length)
{
    struct share share = {
        .from = from,
        .to = to,
        .at = offset,
        .end = offset + MIN_OF(length, CALL_BYTES_MAX),
    };

    if (to->vol->read_only || from->number == to->number || offset % UNIT || offset > INT64_MAX)
        return 0;
    if (vmfs_inode_read(to, read_target, &share))
        return 0;
    if (!share.epoch && attach(&share))
        return 0;

    while (share.at < share.end && share.at % UNIT == 0 && share_piece(&share) == 0)
        share.at = share.next;
    return share.at > offset ? share.at - offset : copy_to_boundary(&share);
}
