/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/probe/caw_check.h"

#include "base/scope.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define AT_ONCE   8
#define BLOCK_MAX 4096

struct check {
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    unsigned left, wins;
    int error;
    struct lun_io ios[AT_ONCE];
    struct iovec iov[AT_ONCE][2];
    uint8_t old[BLOCK_MAX] __attribute__((aligned(4096)));
    uint8_t new[AT_ONCE][BLOCK_MAX] __attribute__((aligned(4096)));
};

static void
on_done(struct lun_io *io, int result)
{
    struct check *c = io->arg;
    SCOPED_LOCK(&c->mutex);
    if (result >= 0)
        c->wins++;
    else if (result != BOT_EMISCOMPARE && c->error == 0)
        c->error = result;
    if (--c->left == 0)
        pthread_cond_signal(&c->cond);
}

static int
round_run(struct check *c, struct lun_queue *queue, uint64_t offset)
{
    uint32_t block = queue->lun->info.block_bytes;
    int error = lun_read(queue, offset, c->old, block);
    if (error < 0)
        return error;
    c->left = AT_ONCE;
    c->wins = 0;
    c->error = 0;
    for (unsigned i = 0; i < AT_ONCE; i++) {
        /* 32 random bytes in front: no two are ever the same, nor the same as what was there */
        if (getrandom(c->new[i], 32, 0) != 32)
            return -EIO;
        c->iov[i][0] = (struct iovec){ c->old, block };
        c->iov[i][1] = (struct iovec){ c->new[i], block };
        c->ios[i] = (struct lun_io){ .op = LUN_CAW, .offset = offset, .iov = c->iov[i], .iovcnt = 2, .done = on_done, .arg = c };
    }
    for (unsigned i = 0; i < AT_ONCE; i++)
        lun_submit(queue, &c->ios[i]);
    pthread_mutex_lock(&c->mutex);
    while (c->left > 0)
        pthread_cond_wait(&c->cond, &c->mutex);
    pthread_mutex_unlock(&c->mutex);
    return c->wins > 1 ? 0 : c->error < 0 ? c->error : 1;
}

int
lun_caw_check(struct lun_queue *queue, uint64_t offset, unsigned rounds)
{
    struct check *c = aligned_alloc(4096, ROUND_UP(sizeof *c, (size_t)4096));
    if (!c)
        return -ENOMEM;
    memset(c, 0, sizeof *c);
    pthread_mutex_init(&c->mutex, NULL);
    pthread_cond_init(&c->cond, NULL);
    int result = 1;
    for (unsigned i = 0; i < rounds && result == 1; i++)
        result = round_run(c, queue, offset);
    pthread_cond_destroy(&c->cond);
    pthread_mutex_destroy(&c->mutex);
    free(c);
    return result;
}
