/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/pool.h"

#include "base/scope.h"

#include <pthread.h>

#define ITEMS 40 /* more than a pack's worth, to cover its transfer */
#define ITEMS_PACED 2
#define THREADS_MAX 8
#define ONE_THREAD_RATE (20U << 20) /* stored bytes per second that one thread surely delivers */

struct thread {
    struct backup_pool *pool;
    pthread_t id;
    struct backup_codec *codec;
    uint8_t *raw;
    bool started;
};

struct backup_pool {
    const struct backup_pool_ops *ops;
    void *arg;
    struct thread threads[THREADS_MAX];
    struct backup_item items[ITEMS];
    unsigned ahead;    /* items in use, at most */
    uint64_t finished; /* finished <= taken <= submitted */

    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t has_work, has_result;
    uint64_t taken, submitted;
    bool done[ITEMS], closing;
};

static void *
run_thread(void *arg)
{
    struct thread *thread = arg;
    struct backup_pool *pool = thread->pool;
    pthread_mutex_lock(&pool->mutex);
    while (!pool->closing) {
        if (pool->taken == pool->submitted) {
            pthread_cond_wait(&pool->has_work, &pool->mutex);
            continue;
        }

        unsigned index = pool->taken++ % ITEMS;
        struct backup_item *item = &pool->items[index];
        pthread_mutex_unlock(&pool->mutex);

        item->error = pool->ops->work(pool->arg, item, thread->codec, thread->raw);

        pthread_mutex_lock(&pool->mutex);
        pool->done[index] = true;
        pthread_cond_signal(&pool->has_result);
    }
    pthread_mutex_unlock(&pool->mutex);
    return NULL;
}

static bool
start_thread(struct backup_pool *pool, struct thread *thread, const struct backup_key *key)
{
    thread->pool = pool;
    thread->codec = backup_codec_new(key);
    thread->raw = aligned_alloc(4096, BACKUP_DATA_FRAME_MAX);
    if (!thread->codec || !thread->raw)
        return false;

    thread->started = pthread_create(&thread->id, NULL, run_thread, thread) == 0;
    return thread->started;
}

struct backup_pool *
backup_pool_new(const struct backup_pool_ops *ops, void *arg, const struct backup_key *key,
                uint64_t bwlimit)
{
    bool paced = bwlimit && bwlimit <= ONE_THREAD_RATE;
    /* More threads than CPUs, as they also wait for the volume. */
    long count = paced ? 1 : MIN_OF(sysconf(_SC_NPROCESSORS_ONLN) + 2, (long)THREADS_MAX);

    struct backup_pool *pool = calloc(1, sizeof *pool);
    if (!pool)
        return NULL;
    pool->ops = ops;
    pool->arg = arg;
    pool->ahead = paced ? ITEMS_PACED : ITEMS;
    pthread_mutex_init(&pool->mutex, NULL);
    pthread_cond_init(&pool->has_work, NULL);
    pthread_cond_init(&pool->has_result, NULL);

    for (unsigned i = 0; i < ITEMS; i++) {
        pool->items[i].stored = malloc(BACKUP_STORED_MAX(BACKUP_DATA_FRAME_MAX));
        if (!pool->items[i].stored)
            goto fail;
    }
    for (long i = 0; i < count; i++)
        if (!start_thread(pool, &pool->threads[i], key))
            goto fail;
    return pool;

fail:
    backup_pool_free(pool);
    return NULL;
}

void
backup_pool_free(struct backup_pool *pool)
{
    if (!pool)
        return;

    pthread_mutex_lock(&pool->mutex);
    pool->closing = true;
    pthread_cond_broadcast(&pool->has_work);
    pthread_mutex_unlock(&pool->mutex);

    for (unsigned i = 0; i < THREADS_MAX; i++) {
        if (pool->threads[i].started)
            pthread_join(pool->threads[i].id, NULL);
        backup_codec_free(pool->threads[i].codec);
        free(pool->threads[i].raw);
    }

    for (unsigned i = 0; i < ITEMS; i++)
        free(pool->items[i].stored);
    pthread_cond_destroy(&pool->has_work);
    pthread_cond_destroy(&pool->has_result);
    pthread_mutex_destroy(&pool->mutex);
    free(pool);
}

static int
finish_oldest(struct backup_pool *pool, struct target_error *why)
{
    unsigned index = pool->finished++ % ITEMS;

    pthread_mutex_lock(&pool->mutex);
    while (!pool->done[index])
        pthread_cond_wait(&pool->has_result, &pool->mutex);
    pool->done[index] = false;
    pthread_mutex_unlock(&pool->mutex);

    return pool->ops->finish(pool->arg, &pool->items[index], why);
}

int
backup_pool_next(struct backup_pool *pool, struct backup_item **ret_item, struct target_error *why)
{
    *ret_item = &pool->items[pool->submitted % ITEMS];
    return pool->submitted - pool->finished == pool->ahead ? finish_oldest(pool, why) : 0;
}

void
backup_pool_submit(struct backup_pool *pool)
{
    SCOPED_LOCK(&pool->mutex);
    pool->submitted++;
    pthread_cond_signal(&pool->has_work);
}

int
backup_pool_drain(struct backup_pool *pool, struct target_error *why)
{
    int error = 0;
    while (!error && pool->finished < pool->submitted)
        error = finish_oldest(pool, why);
    return error;
}
