/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/history/queue.h"

#include "base/scope.h"
#include "base/worker.h"

#include <assert.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <time.h>

#define CLOSE_S 5

/* Jobs may outlive history_queue_close(), so each holds a reference. */
struct history_queue {
    atomic_uint references;
    pthread_mutex_t mutex; /* over 'store' */
    struct history_store *store;
    /* The rest is the loop's. */
    struct worker *worker;
    struct waiter {
        history_done *done;
        void *data;
    } waiters[HISTORY_QUEUE_MAX];
    unsigned first, count; /* 'waiters' is a ring, in the order of the jobs */
};

struct job {
    struct history_queue *queue;
    history_op *op;
    json_t *input, *result;
};

static void
release(struct history_queue *queue)
{
    if (--queue->references)
        return;
    history_store_free(queue->store);
    pthread_mutex_destroy(&queue->mutex);
    free(queue);
}

static void
fail(struct waiter waiter, const char *why)
{
    json_t *result = json_pack("{s:s}", "error", why);
    waiter.done(waiter.data, result);
    json_decref(result);
}

static struct waiter
pop(struct history_queue *queue)
{
    assert(queue->count > 0);

    struct waiter waiter = queue->waiters[queue->first];
    queue->first = (queue->first + 1) % HISTORY_QUEUE_MAX;
    queue->count--;
    return waiter;
}

static void
work(void *arg)
{
    struct job *job = arg;
    SCOPED_LOCK(&job->queue->mutex);
    if (job->queue->store)
        job->result = history_store_run(job->queue->store, job->op, job->input);
}

static void
drop(void *arg)
{
    struct job *job = arg;
    json_decref(job->input);
    json_decref(job->result);
    release(job->queue);
    free(job);
}

static void
finish(void *arg)
{
    struct job *job = arg;
    struct waiter waiter = pop(job->queue);
    if (job->result)
        waiter.done(waiter.data, job->result);
    else
        fail(waiter, "out of memory");
    drop(job);
}

void
history_queue_run(struct history_queue *queue, history_op *op, json_t *input, history_done *done,
                  void *data)
{
    const struct waiter waiter = { .done = done, .data = data };
    struct job *job = NULL;
    if (queue->worker && queue->count < HISTORY_QUEUE_MAX)
        job = malloc(sizeof *job);
    if (!job) {
        json_decref(input);
        goto refuse;
    }

    /* The thread gets a copy, so that it shares no JSON with the loop. */
    *job = (struct job){ .queue = queue, .op = op, .input = json_deep_copy(input) };
    queue->references++;
    json_decref(input);
    if (worker_submit(queue->worker, work, finish, drop, job)) {
        drop(job);
        goto refuse;
    }

    queue->waiters[(queue->first + queue->count) % HISTORY_QUEUE_MAX] = waiter;
    queue->count++;
    return;

refuse:
    fail(waiter, "too many requests are waiting");
}

unsigned
history_queue_length(const struct history_queue *queue)
{
    return queue->count;
}

int
history_queue_open(qb_loop_t *loop, const char *path, struct history_queue **ret_queue)
{
    struct history_queue *queue = calloc(1, sizeof *queue);
    if (!queue)
        return -ENOMEM;

    queue->references = 1;
    pthread_mutex_init(&queue->mutex, NULL);
    queue->store = history_store_new(path);

    int error = queue->store ? worker_open(loop, &queue->worker) : -ENOMEM;
    if (error)
        release(queue);
    else
        *ret_queue = queue;
    return error;
}

static void
write_and_close(struct history_queue *queue, const json_t *last)
{
    const struct timespec until = { .tv_sec = time(NULL) + CLOSE_S };
    if (pthread_mutex_timedlock(&queue->mutex, &until))
        return;

    if (last)
        json_decref(history_store_run(queue->store, history_write, last));
    history_store_free(queue->store);
    queue->store = NULL;
    pthread_mutex_unlock(&queue->mutex);
}

void
history_queue_close(struct history_queue *queue, json_t *last)
{
    if (queue) {
        worker_close(queue->worker);
        queue->worker = NULL;
        while (queue->count)
            fail(pop(queue), "botellad is stopping");
        write_and_close(queue, last);
        release(queue);
    }
    json_decref(last);
}
