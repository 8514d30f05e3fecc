/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/block/workers.h"

#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>

struct job_list {
    struct worker_job *first, **end;
};

struct workers {
    void (*finished)(void *arg);
    void *arg;

    pthread_mutex_t mutex;          /* guards the rest */
    pthread_cond_t cond;
    pthread_t threads[WORKERS_MAX];
    unsigned most, count, idle;
    struct job_list waiting, done;
    unsigned waiting_count;
    bool stopping;
};

static void
list_append(struct job_list *list, struct worker_job *job)
{
    job->next = NULL;
    *list->end = job;
    list->end = &job->next;
}

static struct worker_job *
list_pop(struct job_list *list)
{
    struct worker_job *job = list->first;
    if (job && !(list->first = job->next))
        list->end = &list->first;
    return job;
}

static void *
work(void *arg)
{
    struct workers *w = arg;
    pthread_mutex_lock(&w->mutex);
    for (;;) {
        struct worker_job *job = list_pop(&w->waiting);
        if (!job) {
            if (w->stopping)
                break;
            w->idle++;
            pthread_cond_wait(&w->cond, &w->mutex);
            w->idle--;
            continue;
        }
        w->waiting_count--;
        pthread_mutex_unlock(&w->mutex);
        job->work(job);
        pthread_mutex_lock(&w->mutex);
        list_append(&w->done, job);
        w->finished(w->arg);
    }
    pthread_mutex_unlock(&w->mutex);
    return NULL;
}

/* With the mutex. */
static int
start_thread(struct workers *w)
{
    sigset_t all, old;      /* signals are for the program's own threads */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &old);
    int error = -pthread_create(&w->threads[w->count], NULL, work, w);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    w->count += error == 0;
    return error;
}

void
workers_push(struct workers *w, struct worker_job *job)
{
    SCOPED_LOCK(&w->mutex);
    assert(!w->stopping);
    list_append(&w->waiting, job);
    w->waiting_count++;
    if (w->waiting_count > w->idle && w->count < w->most)
        (void)start_thread(w);      /* else it waits for one of those that there are */
    pthread_cond_signal(&w->cond);
}

void
workers_reap(struct workers *w)
{
    for (;;) {
        pthread_mutex_lock(&w->mutex);
        struct worker_job *job = list_pop(&w->done);
        pthread_mutex_unlock(&w->mutex);
        if (!job)
            return;
        job->done(job);
    }
}

void
workers_allow(struct workers *w, unsigned most)
{
    assert(most <= WORKERS_MAX);
    SCOPED_LOCK(&w->mutex);
    w->most = MAX_OF(w->most, most);
}

int
workers_open(unsigned most, void (*finished)(void *arg), void *arg, struct workers **ret_workers)
{
    assert(most > 0 && most <= WORKERS_MAX);
    struct workers *w = calloc(1, sizeof *w);
    if (!w)
        return -ENOMEM;
    w->most = most;
    w->finished = finished;
    w->arg = arg;
    w->waiting.end = &w->waiting.first;
    w->done.end = &w->done.first;
    pthread_mutex_init(&w->mutex, NULL);
    pthread_cond_init(&w->cond, NULL);
    pthread_mutex_lock(&w->mutex);
    int error = start_thread(w);
    pthread_mutex_unlock(&w->mutex);
    if (error < 0) {
        workers_close(w);
        return error;
    }
    *ret_workers = w;
    return 0;
}

void
workers_close(struct workers *w)
{
    if (!w)
        return;
    pthread_mutex_lock(&w->mutex);
    w->stopping = true;
    pthread_cond_broadcast(&w->cond);
    pthread_mutex_unlock(&w->mutex);
    for (unsigned i = 0; i < w->count; i++)
        pthread_join(w->threads[i], NULL);
    pthread_cond_destroy(&w->cond);
    pthread_mutex_destroy(&w->mutex);
    free(w);
}
