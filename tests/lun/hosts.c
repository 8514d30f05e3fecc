/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/scope.h"
#include "base/text.h"
#include "tests/lun/memory.h"
#include "tests/lun/hosts.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* memory:SIZE is one store for the whole program. */
static int
open_memory(const char *size, const struct lun_options *options, struct lun **ret_lun)
{
    static struct memory_store *store;
    struct memory_options m = { .volatile_cache = true };
    if (!store && (text_size(size, &m.size_bytes) < 0 || memory_store_create(&m, &store) < 0))
        return -EINVAL;
    return memory_lun_open(store, options, ret_lun);
}

static void
on_event(void *arg, enum lun_event event, unsigned path)
{
    struct host *host = arg;
    host->events |= 1u << event;
    if (event == LUN_EVENT_PATH_BACK && host->allow_back) {
        (void)!lun_path_allow(host->data, path, true);
        (void)!lun_path_allow(host->beat, path, true);
    }
}

void
host_open_options(struct host *host, const char *source, const struct lun_options *options)
{
    char why[256] = "";
    *host = (struct host){ 0 };
    int error = strncmp(source, "memory:", 7) == 0 ? open_memory(source + 7, options, &host->lun) :
                lun_open(source, options, &host->lun, why, sizeof why);
    if (error < 0)
        fail_msg("cannot open %s: %s (%s)", source, why, bot_strerror(error));
    struct lun_queue_options queue = { .role = "data", .event = on_event, .arg = host };
    assert_int_equal(lun_queue_open(host->lun, &queue, &host->data), 0);
    queue.role = "beat";
    assert_int_equal(lun_queue_open(host->lun, &queue, &host->beat), 0);
    (void)check_all(host);
    host_forget_events(host);
}

void
host_open(struct host *host, const char *source, const char *id)
{
    host_open_options(host, source, &(struct lun_options){ .host_id = id, .threads = 2 });
}

void
host_close(struct host *host)
{
    lun_queue_close(host->data);
    lun_queue_close(host->beat);
    lun_close(host->lun);
}

bool
host_saw(struct host *host, enum lun_event event)
{
    return host->events >> event & 1;
}

void
host_forget_events(struct host *host)
{
    host->events = 0;
}

int
pr_run(struct lun_queue *queue, enum lun_op op, struct lun_pr *pr)
{
    int result = 0;
    for (int i = 0; i < 5; i++) {
        struct lun_io io = { .op = op, .pr = pr };
        result = lun_run(queue, &io);
        if (result != BOT_EATTENTION)
            break;
    }
    return result;
}

int
check_all(struct host *host)
{
    struct lun_queue *queues[] = { host->data, host->beat };
    int result = 0;
    for (int q = 0; q < 2; q++)
        for (int i = 0; i < 8; i++) {
            struct lun_io io = { .op = LUN_CHECK };
            result = lun_run(queues[q], &io);
            if (result != BOT_EATTENTION)
                break;
        }
    return result;
}

static void
batch_done(struct lun_io *io, int result)
{
    struct batch *batch = io->arg;
    SCOPED_LOCK(&batch->mutex);
    int *slot = &batch->results[io - batch->ios];
    batch->twice |= *slot != INT_MIN;
    *slot = result;
    batch->done++;
    pthread_cond_signal(&batch->cond);
}

void
batch_begin(struct batch *batch, unsigned count)
{
    *batch = (struct batch){ .count = count };
    batch->ios = calloc(count, sizeof *batch->ios);
    batch->iov = calloc(count, sizeof *batch->iov);
    batch->results = calloc(count, sizeof *batch->results);
    assert_true(batch->ios && batch->iov && batch->results);
    for (unsigned i = 0; i < count; i++)
        batch->results[i] = INT_MIN;
    pthread_mutex_init(&batch->mutex, NULL);
    pthread_cond_init(&batch->cond, NULL);
}

void
batch_add(struct batch *batch, struct lun_queue *queue, enum lun_op op, uint64_t offset, void *data, size_t size)
{
    unsigned n = batch->added++;
    assert_true(n < batch->count);
    batch->iov[n] = (struct iovec){ data, size };
    batch->ios[n] = (struct lun_io){ .op = op, .offset = offset, .iov = &batch->iov[n], .iovcnt = 1, .done = batch_done,
                                     .arg = batch };
    lun_submit(queue, &batch->ios[n]);
}

void
batch_wait(struct batch *batch)
{
    pthread_mutex_lock(&batch->mutex);
    while (batch->done < batch->added)
        pthread_cond_wait(&batch->cond, &batch->mutex);
    pthread_mutex_unlock(&batch->mutex);
    assert_false(batch->twice);
}

void
batch_end(struct batch *batch)
{
    pthread_mutex_destroy(&batch->mutex);
    pthread_cond_destroy(&batch->cond);
    free(batch->ios);
    free(batch->iov);
    free(batch->results);
}
