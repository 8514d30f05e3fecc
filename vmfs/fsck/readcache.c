/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A piece has one place, by its number: those that lie beside each other never push each other out. */
#include "vmfs/fsck/readcache.h"

#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define BLOCK_BYTES  4096u
#define PIECE_BYTES  65536u
#define PIECE_BLOCKS (PIECE_BYTES / BLOCK_BYTES)
#define PIECES       512u
#define RUN_MAX      8u             /* pieces beside each other that are read by one operation */
#define BUSY_MAX     64u            /* pieces on their way */

struct piece {
    uint64_t number;
    uint8_t *data;                  /* NULL: holds nothing yet */
    bool busy;                      /* on its way; with the cache's mutex */
    int error;
};

struct run {
    struct readcache *cache;
    uint64_t first;
    unsigned count;
    struct lun_io io;
    struct iovec iov[RUN_MAX];
};

struct readcache {
    struct lun_queue *queue;
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    unsigned busy;
    uint64_t next;                  /* told ahead, not begun: 'next_count' pieces from here on */
    unsigned next_count;
    struct piece pieces[PIECES];
};

static struct piece *
place_of(struct readcache *cache, uint64_t number)
{
    return &cache->pieces[number % PIECES];
}

struct readcache *
readcache_new(struct lun_queue *queue)
{
    struct readcache *cache = calloc(1, sizeof *cache);
    if (!cache)
        return NULL;
    cache->queue = queue;
    pthread_mutex_init(&cache->mutex, NULL);
    pthread_cond_init(&cache->cond, NULL);
    return cache;
}

static void
wait_for(struct readcache *cache, const struct piece *piece)
{
    SCOPED_LOCK(&cache->mutex);
    while (piece->busy)
        pthread_cond_wait(&cache->cond, &cache->mutex);
}

void
readcache_free(struct readcache *cache)
{
    if (!cache)
        return;
    for (unsigned i = 0; i < PIECES; i++) {
        wait_for(cache, &cache->pieces[i]);
        free(cache->pieces[i].data);
    }
    pthread_cond_destroy(&cache->cond);
    pthread_mutex_destroy(&cache->mutex);
    free(cache);
}

/* --- reading ------------------------------------------------------------------------------------------------------------------ */

static void
finish(struct run *run, int error)
{
    struct readcache *cache = run->cache;
    SCOPED_LOCK(&cache->mutex);
    for (unsigned i = 0; i < run->count; i++) {
        struct piece *piece = place_of(cache, run->first + i);
        piece->error = error;
        piece->busy = false;
    }
    cache->busy -= run->count;
    free(run);
    pthread_cond_signal(&cache->cond);
}

static void
run_done(struct lun_io *io, int result)
{
    struct run *run = io->arg;
    finish(run, result == (int)(run->count * PIECE_BYTES) ? 0 : -EIO);
}

/* Begins to read 'count' pieces from 'first' on, whose places are not busy.  Without memory they count as not readable. */
static void
begin(struct readcache *cache, uint64_t first, unsigned count)
{
    struct run *run = calloc(1, sizeof *run);
    bool room = run;
    for (unsigned i = 0; i < count; i++) {
        struct piece *piece = place_of(cache, first + i);
        piece->number = first + i;
        piece->error = -ENOMEM;
        if (!piece->data)
            piece->data = aligned_alloc(BLOCK_BYTES, PIECE_BYTES);
        room = room && piece->data;
        if (room)
            run->iov[i] = (struct iovec){ piece->data, PIECE_BYTES };
    }
    if (!room) {
        free(run);
        return;
    }
    run->cache = cache;
    run->first = first;
    run->count = count;
    run->io = (struct lun_io){ .op = LUN_READ, .offset = first * PIECE_BYTES, .iov = run->iov, .iovcnt = (int)count, .done = run_done,
                               .arg = run };
    pthread_mutex_lock(&cache->mutex);
    for (unsigned i = 0; i < count; i++)
        place_of(cache, first + i)->busy = true;
    cache->busy += count;
    pthread_mutex_unlock(&cache->mutex);
    lun_submit(cache->queue, &run->io);
}

static void
begin_next(struct readcache *cache)
{
    if (cache->next_count)
        begin(cache, cache->next, cache->next_count);
    cache->next_count = 0;
}

static bool
has(struct readcache *cache, uint64_t number)
{
    const struct piece *piece = place_of(cache, number);
    return piece->data && piece->number == number;
}

/* Whether the LUN has all of piece 'number'. */
static bool
is_whole(const struct readcache *cache, uint64_t number)
{
    return number < cache->queue->lun->info.size_bytes / PIECE_BYTES;
}

int
readcache_read(struct readcache *cache, uint64_t number, void *data)
{
    uint64_t wanted = number / PIECE_BLOCKS;
    const struct piece *piece = place_of(cache, wanted);
    if (!is_whole(cache, wanted))
        return lun_read(cache->queue, number * BLOCK_BYTES, data, BLOCK_BYTES);
    if (wanted - cache->next < cache->next_count)
        begin_next(cache);
    wait_for(cache, piece);
    if (!has(cache, wanted)) {
        begin(cache, wanted, 1);
        wait_for(cache, piece);
    }
    /* One block that cannot be read does not take the others along. */
    if (piece->error)
        return lun_read(cache->queue, number * BLOCK_BYTES, data, BLOCK_BYTES);
    memcpy(data, piece->data + number % PIECE_BLOCKS * BLOCK_BYTES, BLOCK_BYTES);
    return 0;
}

void
readcache_ahead(struct readcache *cache, uint64_t number)
{
    uint64_t wanted = number / PIECE_BLOCKS;
    const struct piece *piece = place_of(cache, wanted);
    /* Not if what is told already comes to the same place: that begins first. */
    if (!is_whole(cache, wanted) || (wanted - cache->next) % PIECES < cache->next_count)
        return;
    pthread_mutex_lock(&cache->mutex);
    bool can = !piece->busy && cache->busy < BUSY_MAX;
    pthread_mutex_unlock(&cache->mutex);
    if (!can || has(cache, wanted))
        return;
    if (wanted != cache->next + cache->next_count || cache->next_count == RUN_MAX)
        begin_next(cache);
    if (!cache->next_count++)
        cache->next = wanted;
}
