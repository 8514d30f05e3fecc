/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/iobatch.h"

#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <string.h>

struct iobatch {
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    unsigned in_flight;
    unsigned wake_at;               /* whoever waits goes on when no more than so many are in flight */
    bool failed;
};

static void
iobatch_done(struct lun_io *io, int result)
{
    struct vmfs_io_item *item = io->arg;
    struct iobatch *batch = item->batch;

    if (result >= 0)
        result = io->op == LUN_UNMAP || (uint32_t)result == item->size ? 0 : -EIO;
    SCOPED_LOCK(&batch->mutex);
    item->result = result;
    batch->failed |= result < 0 && io->op == LUN_WRITE;
    assert(batch->in_flight > 0);
    if (--batch->in_flight == batch->wake_at)
        pthread_cond_signal(&batch->cond);
}

static void
iobatch_wait(struct iobatch *batch, unsigned most)
{
    batch->wake_at = most;
    while (batch->in_flight > most)
        pthread_cond_wait(&batch->cond, &batch->mutex);
}

static void
iobatch_start(struct iobatch *batch, struct lun_queue *queue, enum lun_op op, struct vmfs_io_item *item)
{
    memset(&item->io, 0, sizeof(item->io));
    item->batch = batch;
    item->iov = (struct iovec){ .iov_base = item->data, .iov_len = item->size };
    item->io.op = op;
    item->io.fua = op == LUN_WRITE && item->fua;
    item->io.offset = item->offset;
    item->io.iov = &item->iov;
    item->io.iovcnt = op != LUN_UNMAP;
    item->io.length = item->size;
    item->io.done = iobatch_done;
    item->io.arg = item;
    lun_submit(queue, &item->io);
}

int
vmfs_iobatch_run(struct lun_queue *queue, enum lun_op op, struct vmfs_io_item *items, unsigned count)
{
    return vmfs_iobatch_run_deep(queue, op, items, count, VMFS_IOBATCH_DEPTH);
}

int
vmfs_iobatch_run_deep(struct lun_queue *queue, enum lun_op op, struct vmfs_io_item *items, unsigned count, unsigned depth)
{
    struct iobatch batch = { .in_flight = 0 };
    int result = 0;

    pthread_mutex_init(&batch.mutex, NULL);
    pthread_cond_init(&batch.cond, NULL);
    pthread_mutex_lock(&batch.mutex);
    for (unsigned i = 0; i < count; i++) {
        if (batch.in_flight == depth)
            iobatch_wait(&batch, depth / 2);    /* not woken for each */
        items[i].result = -ECANCELED;
        if (batch.failed)
            continue;
        batch.in_flight++;
        pthread_mutex_unlock(&batch.mutex);
        iobatch_start(&batch, queue, op, &items[i]);
        pthread_mutex_lock(&batch.mutex);
    }
    iobatch_wait(&batch, 0);
    pthread_mutex_unlock(&batch.mutex);
    pthread_cond_destroy(&batch.cond);
    pthread_mutex_destroy(&batch.mutex);
    for (unsigned i = 0; i < count; i++)
        if (items[i].result == BOT_EUNKNOWN || (result == 0 && items[i].result != -ECANCELED))
            result = items[i].result;
    return result;
}
