/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes selected bytes of a range: read, modify and write while no other I/O of the file runs. */
#include "vmfs/data/data.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/data/first.h"
#include "vmfs/inode/xattr.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

static int
drop_rights(const struct vmfs_io *io)
{
    bool set_id = io->flags & VMFS_IO_DROP_SET_ID;
    struct vmfs_access access;
    int err = vmfs_access_map(&access, io->inode, false);
    if (err)
        return err;

    int lost = vmfs_rights_are_lost(&access.tree, set_id);
    vmfs_access_unmap(&access);
    return lost > 0 ? vmfs_rights_drop(io->inode, set_id) : lost;
}

/* Reads, merges and writes the range.  The gate is closed and the lock begun. */
static ssize_t
merge(const struct vmfs_io *io, vmfs_data_keeper *keeper, void *arg)
{
    const uint8_t *data = io->data;
    size_t room = ROUND_UP(io->size, (size_t)VMFS_UNIT_BYTES);
    CLEANUP_FREE uint8_t *merged = aligned_alloc(VMFS_UNIT_BYTES, room);
    CLEANUP_FREE uint8_t *kept = calloc(1, io->size);
    if (!merged || !kept)
        return -ENOMEM;

    int err = drop_rights(io);
    if (err)
        return err;

    if (keeper(io, kept, arg)) {
        err = vmfs_data_read(io->inode, io->offset, io->offset + room, merged);
        if (err)
            return err;
    }
    for (size_t i = 0; i < io->size; i++)
        if (!kept[i])
            merged[i] = data[i];

    struct vmfs_io write = {
        .inode = io->inode,
        .offset = io->offset,
        .size = io->size,
        .data = merged,
    };
    ssize_t written = vmfs_first_write(&write, 0);
    if (written > 0)
        io->inode->written_ns = clock_wall_ns();
    return written;
}

ssize_t
vmfs_data_merge(const struct vmfs_io *io, vmfs_data_keeper *keeper, void *arg)
{
    struct vmfs_inode *inode = io->inode;
    struct vmfs_volume *vol = inode->vol;
    assert(io->offset % VMFS_UNIT_BYTES == 0 && io->size > 0 && io->size <= VMFS_IO_MAX);

    if (vol->read_only)
        return -EROFS;
    if (vmfs_check(vol))
        return -EIO;
    if (io->offset > vmfs_file_max(vol) - io->size)
        return -EFBIG;

    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err)
        return err == BOT_ELOCKED ? -EIO : err;

    vmfs_gate_close(&inode->gate);
    ssize_t result = merge(io, keeper, arg);
    vmfs_gate_open(&inode->gate);
    vmfs_lock_close(vol, inode->lock, VMFS_LOCK_WRITE);
    return result;
}
