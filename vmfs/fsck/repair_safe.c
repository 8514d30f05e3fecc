/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Protection against torn writes.  A repair has no journal, and a LUN writes only sectors
 * atomically: a power failure can leave half of a metadata block, which loses all that it leads
 * to.  So metadata is written in batches, each first to the repair area and then to its home.
 *
 * A copy is written only when the write to its home is due, so completing that write is always
 * in order.  The area is cleared before VMFS_INCOMPAT_REPAIR is set: while that bit is set, it
 * holds nothing of an earlier repair.
 */
#include "vmfs/fsck/repair_safe.h"

#include <endian.h>
#include <string.h>

static uint64_t
home_of(const void *data)
{
    return le64toh(((const struct vmfs_disk_header *)data)->block);
}

int
repair_batch_begin(struct repair_batch *batch, struct lun_queue *queue)
{
    memset(batch, 0, sizeof *batch);
    batch->queue = queue;

    int error = lun_write(queue, VMFS_REPAIR_OFFSET, batch->blocks, sizeof batch->blocks, false);
    if (error)
        return error;
    return lun_flush(queue);
}

int
repair_batch_flush(struct repair_batch *batch)
{
    unsigned count = batch->count;
    batch->count = 0;

    /* The copies are durable before any home is written. */
    if (count) {
        int error = lun_write(batch->queue, VMFS_REPAIR_OFFSET, batch->blocks,
                              count * sizeof batch->blocks[0], false);
        if (!error)
            error = lun_flush(batch->queue);
        if (error)
            return error;
    }

    for (unsigned i = 0; i < count; i++) {
        int error = lun_write(batch->queue, home_of(batch->blocks[i]) << VMFS_BLOCK_SHIFT,
                              batch->blocks[i], VMFS_BLOCK_BYTES, false);
        if (error)
            return error;
    }
    return lun_flush(batch->queue);
}

int
repair_batch_add(struct repair_batch *batch, const void *data)
{
    memcpy(batch->blocks[batch->count++], data, VMFS_BLOCK_BYTES);
    return batch->count == VMFS_REPAIR_BLOCKS ? repair_batch_flush(batch) : 0;
}

/* Reads 'block' from the LUN; zeros where the array has lost it. */
static void
read_lower(struct repair *r, uint64_t block, void *data)
{
    int error = lun_read(r->lower, block << VMFS_BLOCK_SHIFT, data, VMFS_BLOCK_BYTES);
    if (!error)
        return;
    (void)fsck_is_lost(r->fsck, block, error);
    memset(data, 0, VMFS_BLOCK_BYTES);
}

int
repair_restore_torn(struct repair *r, const struct vmfs_super *super, struct lun_queue *queue)
{
    uint8_t copy[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    uint8_t home[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    int error = 0;

    for (unsigned i = 0; i < VMFS_REPAIR_BLOCKS && !error && !r->fsck->error; i++) {
        read_lower(r, (VMFS_REPAIR_OFFSET >> VMFS_BLOCK_SHIFT) + i, copy);
        uint64_t block = home_of(copy);
        if (block >= super->size_bytes >> VMFS_BLOCK_SHIFT ||
            vmfs_block_check(super, copy, block, 0, NULL))
            continue;

        read_lower(r, block, home);
        if (!r->fsck->error && vmfs_block_check(super, home, block, 0, NULL))
            error = lun_write(queue, block << VMFS_BLOCK_SHIFT, copy, sizeof copy, false);
    }
    return error ? error : r->fsck->error;
}
