/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Many reads or writes of metadata at once, waited for together. */
#ifndef BOTELLA_VMFS_IOBATCH_H
#define BOTELLA_VMFS_IOBATCH_H

#include "lun/lun.h"

#define VMFS_IOBATCH_DEPTH 32u      /* in flight at once */

struct vmfs_io_item {
    uint64_t offset;
    void *data;
    uint32_t size;
    bool fua;                       /* of a write */
    int result;                     /* 0 or the error, afterwards */
    /* inside */
    struct lun_io io;
    struct iovec iov;
    void *batch;
};

/* Runs 'op' (LUN_READ, LUN_WRITE or LUN_UNMAP) for all 'count' items, in any order, at most VMFS_IOBATCH_DEPTH at a time; returns when all
 * have ended, with the first error in order of the items; but with BOT_EUNKNOWN if any is that: then none may simply be written again.  After an
 * error of a write no further ones are started (-ECANCELED); reads go on. */
int vmfs_iobatch_run(struct lun_queue *queue, enum lun_op op, struct vmfs_io_item *items, unsigned count) BOT_CHECK_RESULT;
/* The same with at most 'depth' at a time. */
int vmfs_iobatch_run_deep(struct lun_queue *queue, enum lun_op op, struct vmfs_io_item *items, unsigned count, unsigned depth)
    BOT_CHECK_RESULT;

#endif
