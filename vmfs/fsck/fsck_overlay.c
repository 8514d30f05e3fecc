/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/fsck/fsck_overlay.h"

#include "base/scope.h"
#include "lun/iov.h"
#include "vmfs/fsck/readcache.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define OVERLAY_BLOCK   4096u
#define OVERLAY_BUCKETS 4096u

struct overlay_block {
    struct overlay_block *next;
    uint64_t number;
    uint8_t data[OVERLAY_BLOCK];
};

struct overlay {
    struct lun lun;
    struct lun_queue queue;
    struct lun_queue *lower;
    struct readcache *cache;
    pthread_mutex_t mutex;
    struct overlay_block *buckets[OVERLAY_BUCKETS];
};

/* An operation on its way below. */
struct overlay_io {
    struct lun_io below;
    struct lun_io *above;
    struct overlay *overlay;
    int result;                 /* of the operation above when the one below succeeds; reads: 0, or of one that needs nothing from below */
};

static struct overlay *
of_queue(struct lun_queue *queue)
{
    return CONTAINER_OF(queue, struct overlay, queue);
}

static struct overlay_block *
find(struct overlay *overlay, uint64_t number)
{
    struct overlay_block *block = overlay->buckets[number % OVERLAY_BUCKETS];
    while (block && block->number != number)
        block = block->next;
    return block;
}

static struct overlay_block *
find_or_make(struct overlay *overlay, uint64_t number)
{
    struct overlay_block *block = find(overlay, number);
    if (block)
        return block;
    block = malloc(sizeof *block);
    if (!block)
        return NULL;
    block->number = number;
    block->next = overlay->buckets[number % OVERLAY_BUCKETS];
    overlay->buckets[number % OVERLAY_BUCKETS] = block;
    return block;
}

/* Copies between the overlay's blocks and [offset, offset + size) at 'data'; to the overlay only whole blocks. */
static int
copy(struct overlay *overlay, uint64_t offset, uint8_t *data, size_t size, bool keep)
{
    while (size > 0) {
        uint64_t number = offset / OVERLAY_BLOCK;
        size_t inside = offset % OVERLAY_BLOCK;
        size_t part = MIN_OF(size, OVERLAY_BLOCK - inside);
        struct overlay_block *block = keep ? find_or_make(overlay, number) : find(overlay, number);
        if (keep && !block)
            return -ENOMEM;
        if (keep)
            memcpy(block->data + inside, data, part);
        else if (block)
            memcpy(data, block->data + inside, part);
        data += part;
        offset += part;
        size -= part;
    }
    return 0;
}

static int
copy_all(struct overlay *overlay, const struct lun_io *io, bool keep)
{
    uint64_t offset = io->offset;
    int error = 0;
    for (int i = 0; i < io->iovcnt && !error; i++) {
        if (keep && (offset % OVERLAY_BLOCK || io->iov[i].iov_len % OVERLAY_BLOCK))
            return -EINVAL;
        error = copy(overlay, offset, io->iov[i].iov_base, io->iov[i].iov_len, keep);
        offset += io->iov[i].iov_len;
    }
    return error;
}

static void
below_done(struct lun_io *below, int result)
{
    struct overlay_io *io = below->arg;
    struct lun_io *above = io->above;
    if (result >= 0 && above->op == LUN_READ) {
        SCOPED_LOCK(&io->overlay->mutex);
        (void)copy_all(io->overlay, above, false);
    }
    if (result >= 0 && (above->op != LUN_READ || io->result))
        result = io->result;
    free(io);
    above->done(above, result);
}

/* How many bytes a read has if all of it was written here, else 0: what is below may be lost. */
static int
written_bytes(struct overlay *overlay, const struct lun_io *io)
{
    size_t size = iov_size(io->iov, io->iovcnt);
    SCOPED_LOCK(&overlay->mutex);
    for (uint64_t at = io->offset; at < io->offset + size; at += OVERLAY_BLOCK)
        if (!find(overlay, at / OVERLAY_BLOCK))
            return 0;
    return (int)size;
}

/* Completions must come from the queue's thread: what needs nothing from below becomes a test-unit-ready there. */
static void
submit(struct lun_queue *queue, struct lun_io *above)
{
    struct overlay *overlay = of_queue(queue);
    struct overlay_io *io = calloc(1, sizeof *io);
    if (!io) {
        above->done(above, -ENOMEM);
        return;
    }
    io->above = above;
    io->overlay = overlay;
    io->below = (struct lun_io){ .op = LUN_CHECK, .done = below_done, .arg = io };
    switch (above->op) {
    case LUN_READ:
        io->result = written_bytes(overlay, above);
        if (io->result)
            break;
        io->below.op = LUN_READ;
        io->below.offset = above->offset;
        io->below.iov = above->iov;
        io->below.iovcnt = above->iovcnt;
        break;
    case LUN_WRITE: {
        SCOPED_LOCK(&overlay->mutex);
        int error = io->result = copy_all(overlay, above, true);
        for (int i = 0; !error && i < above->iovcnt; i++)
            io->result += (int)above->iov[i].iov_len;
        break;
    }
    case LUN_FLUSH:
    case LUN_CHECK:
        break;
    default:
        io->result = -EOPNOTSUPP;
    }
    lun_submit(overlay->lower, &io->below);
}

static int
info(struct lun *lun, struct lun_info *ret_info)
{
    *ret_info = lun->info;
    return 0;
}

static const struct lun_ops overlay_ops = { .name = "overlay", .info = info, .submit = submit };

int
overlay_open(struct lun *lower_lun, struct lun_queue *lower, struct lun **ret_lun, struct lun_queue **ret_queue)
{
    struct overlay *overlay = calloc(1, sizeof *overlay);
    struct readcache *cache = readcache_new(lower);
    if (!overlay || !cache) {
        free(overlay);
        readcache_free(cache);
        return -ENOMEM;
    }
    overlay->cache = cache;
    overlay->lun = *lower_lun;
    overlay->lun.ops = &overlay_ops;
    overlay->queue = (struct lun_queue){ .ops = &overlay_ops, .lun = &overlay->lun };
    overlay->lower = lower;
    pthread_mutex_init(&overlay->mutex, NULL);
    *ret_lun = &overlay->lun;
    *ret_queue = &overlay->queue;
    return 0;
}

void
overlay_close(struct lun *lun, struct lun_queue *queue)
{
    struct overlay *overlay = of_queue(queue);
    assert(lun == &overlay->lun);
    (void)lun;
    for (size_t i = 0; i < OVERLAY_BUCKETS; i++)
        while (overlay->buckets[i]) {
            struct overlay_block *block = overlay->buckets[i];
            overlay->buckets[i] = block->next;
            free(block);
        }
    readcache_free(overlay->cache);
    pthread_mutex_destroy(&overlay->mutex);
    free(overlay);
}

int
overlay_read(struct lun_queue *queue, uint64_t number, void *data)
{
    struct overlay *overlay = of_queue(queue);
    pthread_mutex_lock(&overlay->mutex);
    const struct overlay_block *block = find(overlay, number);
    if (block)
        memcpy(data, block->data, OVERLAY_BLOCK);
    pthread_mutex_unlock(&overlay->mutex);
    return block ? 0 : readcache_read(overlay->cache, number, data);
}

void
overlay_ahead(struct lun_queue *queue, uint64_t number)
{
    readcache_ahead(of_queue(queue)->cache, number);
}

int
overlay_each(struct lun_queue *queue, int (*each)(void *arg, uint64_t block, const void *data), void *arg)
{
    struct overlay *overlay = of_queue(queue);
    uint8_t below[OVERLAY_BLOCK] __attribute__((aligned(4096))), copy[OVERLAY_BLOCK] __attribute__((aligned(4096)));
    for (size_t i = 0; i < OVERLAY_BUCKETS; i++)
        for (const struct overlay_block *block = overlay->buckets[i]; block; block = block->next) {
            memcpy(copy, block->data, sizeof copy);
            if (!lun_read(overlay->lower, block->number * OVERLAY_BLOCK, below, sizeof below) && !memcmp(below, copy, sizeof copy))
                continue;
            int error = each(arg, block->number, copy);
            if (error)
                return error;
        }
    return 0;
}
