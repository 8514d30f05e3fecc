/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Serves the calls of storage/.  They block, so each runs on a thread of its own. */
#include "daemon/parts.h"

#include "api/args.h"
#include "base/table.h"
#include "storage/calls.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Counted separately, so that queries that wait for a hung volume cannot prevent fencing. */
#define QUERIES_MAX 32
#define CHANGES_MAX 8
#define STACK_BYTES (256 << 10)

struct storage {
    struct agent *agent;
    struct loop_inbox *inbox;
    struct job *jobs;
    bool closing;
};

/* While the thread runs, 'op', 'args', 'error' and 'result' are its alone. */
struct job {
    struct job *next;
    struct storage *storage;
    struct rpc_request *request;
    const char *call;
    bool mutates;
    pthread_t thread;
    char run_dir[HOST_PATH_SIZE], state_dir[HOST_PATH_SIZE];
    char relayed_to[ROSTER_NAME_SIZE]; /* this host, if the caller is on another one */
    struct storage_op op;
    json_t *args, *result;
    int error;
};

struct progress {
    struct job *job;
    json_t *body;
};

static void
job_free(struct job *job)
{
    if (job->op.cancel_fd >= 0)
        close(job->op.cancel_fd);
    storage_op_clear(&job->op);
    json_decref(job->args);
    json_decref(job->result);
    free(job);
}

static void
job_cancel(void *data)
{
    const struct job *job = data;
    (void)eventfd_write(job->op.cancel_fd, 1);
}

static void
job_answer(struct job *job)
{
    if (job->storage->closing && job->op.cancelled && job->mutates)
        rpc_request_error(job->request, BOT_EUNKNOWN,
                          "botellad was stopped during %s: the outcome is unknown", job->call);
    else if (job->storage->closing && job->op.cancelled)
        rpc_request_error(job->request, -ESHUTDOWN, "botellad was stopped during %s", job->call);
    else if (job->error)
        rpc_request_error(job->request, job->error, "%s", job->op.message);
    else
        rpc_request_result(job->request, json_incref(job->result));
}

static void
on_done(void *data)
{
    struct job *job = data, **link = &job->storage->jobs;
    if (!job->storage->closing)
        pthread_join(job->thread, NULL); /* posting this was its last action */
    while (*link != job)
        link = &(*link)->next;
    *link = job->next;
    job_answer(job);
    job_free(job);
}

/* The job still exists: its end is posted later. */
static void
on_progress(void *data)
{
    struct progress *progress = data;
    rpc_request_progress(progress->job->request, progress->body);
    free(progress);
}

/* On the job's thread. */
static void
post_progress(void *data, json_t *body)
{
    struct job *job = data;
    struct progress *progress = malloc(sizeof *progress);
    if (!progress)
        return;
    *progress = (struct progress){ job, json_deep_copy(body) };
    if (!progress->body || loop_inbox_post(job->storage->inbox, on_progress, progress)) {
        json_decref(progress->body);
        free(progress);
    }
}

static void *
job_thread(void *data)
{
    struct job *job = data;
    if (job->relayed_to[0])
        storage_warn(&job->op, "the volume is not mounted here; \"this host\" below is %s",
                     job->relayed_to);
    job->error = storage_run(&job->op, job->call, job->args, &job->result);
    if (!job->error && job->relayed_to[0])
        json_object_set_new(job->result, "answered_by", json_string(job->relayed_to));
    if (loop_inbox_post(job->storage->inbox, on_done, job))
        abort(); /* the caller would wait forever */
    return NULL;
}

static int
job_start(struct job *job)
{
    pthread_attr_t attr;
    sigset_t all, before;
    job->op.cancel_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (job->op.cancel_fd < 0)
        return -errno;
    int error = -pthread_attr_init(&attr);
    if (error)
        return error;
    pthread_attr_setstacksize(&attr, STACK_BYTES);
    sigfillset(&all); /* signals are for the loop */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    error = -pthread_create(&job->thread, &attr, job_thread, job);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attr);
    return error;
}

/* A slot may carry another name than the roster, so a host is also matched by its UUID. */
static void
add_host_uuid(const struct host *host, json_t *args)
{
    const char *name = rpc_args_text(args, "host");
    const struct roster_host *known = name ? roster_find(host->roster, name) : NULL;
    if (known)
        json_object_set_new(args, "host_uuid", json_string(known->uuid));
}

static struct job *
job_new(struct storage *storage, struct rpc_request *request, const struct api_verb *verb,
        const json_t *args)
{
    const struct host *host = &storage->agent->host;
    const char *from = rpc_request_peer(request)->host;
    struct job *job = malloc(sizeof *job);
    if (!job)
        return NULL;
    *job = (struct job){
        .storage = storage,
        .request = request,
        .call = verb->call,
        .mutates = api_mutates(verb, args),
        .op = { job->run_dir, job->state_dir, -1, post_progress, job },
        .args = json_deep_copy(args),
    };
    if (!job->args) {
        job_free(job);
        return NULL;
    }
    add_host_uuid(host, job->args);
    snprintf(job->run_dir, sizeof job->run_dir, "%s", host->run_dir);
    snprintf(job->state_dir, sizeof job->state_dir, "%s", host->state_dir);
    if (from[0] && strcmp(from, host->name))
        snprintf(job->relayed_to, sizeof job->relayed_to, "%s", host->name);
    return job;
}

static int
count_jobs(const struct storage *storage, bool mutating)
{
    int count = 0;
    for (const struct job *job = storage->jobs; job; job = job->next)
        count += job->mutates == mutating;
    return count;
}

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct storage *storage = data;
    const struct api_verb *verb = api_verb_by_call(rpc_request_verb(request));
    bool mutates = api_mutates(verb, args);
    int limit = mutates ? CHANGES_MAX : QUERIES_MAX;
    if (count_jobs(storage, mutates) >= limit) {
        rpc_request_error(request, -EBUSY,
                          "the limit of %d concurrent storage %s is reached; try again later",
                          limit, mutates ? "changes" : "queries");
        return;
    }
    struct job *job = job_new(storage, request, verb, args);
    int error = job ? job_start(job) : -ENOMEM;
    if (error) {
        rpc_request_error(request, error, "cannot start %s: %s", verb->call, bot_strerror(error));
        if (job)
            job_free(job);
        return;
    }
    job->next = storage->jobs;
    storage->jobs = job;
    if (!mutates) /* a change runs to its end, so that the audit log has its outcome */
        rpc_request_on_gone(request, job_cancel, job);
}

static void
storage_close(void *self)
{
    struct storage *storage = self;
    storage->closing = true;
    for (struct job *job = storage->jobs; job; job = job->next)
        job_cancel(job);
    for (struct job *job = storage->jobs; job; job = job->next)
        pthread_join(job->thread, NULL);
    loop_inbox_close(storage->inbox); /* answers and frees the jobs */
    free(storage);
}

static int
storage_open(struct agent *agent, void **ret_self)
{
    struct storage *storage = calloc(1, sizeof *storage);
    if (!storage)
        return -ENOMEM;
    storage->agent = agent;
    int error = loop_inbox_open(agent->loop, &storage->inbox);
    for (size_t i = 0; !error && storage_call_at(i); i++)
        error = rpc_verbs_add(agent->verbs, storage_call_at(i), on_call, storage);
    if (error) {
        storage_close(storage);
        return error;
    }
    *ret_self = storage;
    return 0;
}

const struct agent_part part_storage = {
    .name = "storage",
    .open = storage_open,
    .close = storage_close,
};
