/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A thread sends operations down when their time has come, in the order in which they came. */
#include "base/clock.h"
#include "base/scope.h"
#include "lun/filter/filter.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>

struct delay {
    struct filter filter;
    pthread_t thread;
    pthread_cond_t cond;
    unsigned ops;
    uint64_t delay_ns;
    struct filter_io *first, **end; /* time_ns: when to send it */
    bool stopping;
};

static void
delay_submit(struct filter *filter, struct filter_io *io)
{
    struct delay *delay = (struct delay *)filter;
    bool wait = false;
    {
        SCOPED_LOCK(&filter->mutex);
        wait = delay->delay_ns > 0 && filter_matches(delay->ops, io->lower.op);
        if (wait) {
            io->time_ns = clock_now_ns() + delay->delay_ns;
            io->next = NULL;
            *delay->end = io;
            delay->end = &io->next;
            pthread_cond_signal(&delay->cond);
        }
    }
    if (!wait)
        filter_pass(io);
}

/* With the mutex held: waits until the first operation is due, or something else happens. */
static void
wait_for(struct delay *delay, uint64_t until_ns)
{
    uint64_t now = clock_now_ns();
    uint64_t left = until_ns > now ? until_ns - now : 0;
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    left += (uint64_t)ts.tv_nsec;
    ts.tv_sec += (time_t)(left / NS_PER_S);
    ts.tv_nsec = (long)(left % NS_PER_S);
    pthread_cond_timedwait(&delay->cond, &delay->filter.mutex, &ts);
}

static void *
run(void *arg)
{
    struct delay *delay = arg;
    pthread_mutex_lock(&delay->filter.mutex);
    while (!delay->stopping) {
        struct filter_io *io = delay->first;
        if (!io) {
            pthread_cond_wait(&delay->cond, &delay->filter.mutex);
            continue;
        }
        if (io->time_ns > clock_now_ns()) {
            wait_for(delay, io->time_ns);
            continue;
        }
        delay->first = io->next;
        if (!delay->first)
            delay->end = &delay->first;
        pthread_mutex_unlock(&delay->filter.mutex);
        filter_pass(io);
        pthread_mutex_lock(&delay->filter.mutex);
    }
    pthread_mutex_unlock(&delay->filter.mutex);
    return NULL;
}

static void
delay_close(struct filter *filter)
{
    struct delay *delay = (struct delay *)filter;
    pthread_mutex_lock(&filter->mutex);
    delay->stopping = true;
    pthread_cond_signal(&delay->cond);
    pthread_mutex_unlock(&filter->mutex);
    pthread_join(delay->thread, NULL);
    pthread_cond_destroy(&delay->cond);
}

static const struct filter_ops delay_ops = { .name = "delay", .submit = delay_submit, .close = delay_close };

int
filter_delay_open(struct lun *lower, struct lun **ret_lun)
{
    struct delay *delay = calloc(1, sizeof *delay);
    if (!delay)
        return -ENOMEM;
    filter_init(&delay->filter, &delay_ops, lower);
    delay->end = &delay->first;
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&delay->cond, &attr);
    pthread_condattr_destroy(&attr);
    int error = -pthread_create(&delay->thread, NULL, run, delay);
    if (error < 0) {
        free(delay);
        return error;
    }
    *ret_lun = &delay->filter.lun;
    return 0;
}

void
filter_delay_set_us(struct lun *lun, unsigned ops, uint64_t delay_us)
{
    struct delay *delay = (struct delay *)lun;
    SCOPED_LOCK(&delay->filter.mutex);
    delay->ops = ops;
    delay->delay_ns = delay_us * 1000;
}

void
filter_delay_set(struct lun *lun, unsigned ops, uint64_t delay_ms)
{
    filter_delay_set_us(lun, ops, delay_ms * 1000);
}
