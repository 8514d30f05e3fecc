/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes the metadata of a repair so that it survives torn writes.  See repair_safe.c. */
#ifndef BOTELLA_VMFS_FSCK_REPAIR_SAFE_H
#define BOTELLA_VMFS_FSCK_REPAIR_SAFE_H

#include "vmfs/fsck/repair_private.h"

struct repair_batch {
    uint8_t blocks[VMFS_REPAIR_BLOCKS][VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    struct lun_queue *queue;
    unsigned count;
};

/* Makes 'batch' empty and clears the repair area. */
int repair_batch_begin(struct repair_batch *batch, struct lun_queue *queue) BOT_CHECK_RESULT;
/* Adds a valid metadata block, which is written by the next flush at the latest. */
int repair_batch_add(struct repair_batch *batch, const void *data) BOT_CHECK_RESULT;
/* Writes what was added, and flushes the LUN. */
int repair_batch_flush(struct repair_batch *batch) BOT_CHECK_RESULT;

/* After an interrupted repair: writes to 'queue' each copy whose home on the LUN is damaged. */
int repair_restore_torn(struct repair *r, const struct vmfs_super *super,
                        struct lun_queue *queue) BOT_CHECK_RESULT;

#endif
