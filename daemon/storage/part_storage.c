/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Serves the calls of storage/.  They block, so each runs on a thread of its own. */
#include "daemon/parts.h"

#include "api/args.h"
#include "base/runner.h"
#include "base/table.h"
#include "storage/calls.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Counted separately, so that queries that wait for a hung volume cannot prevent fencing. */
#define QUERIES_MAX 32
#define CHANGES_MAX 8

struct storage {
    struct agent *agent;
    struct runner queries, changes;
};

/* While the thread runs, 'op', 'args' and 'result' are its alone. */
struct job {
    struct rpc_request *request;
    const char *call;
    char run_dir[HOST_PATH_SIZE], state_dir[HOST_PATH_SIZE];
    char relayed_to[ROSTER_NAME_SIZE]; /* this host, if the caller is on another one */
    struct storage_op op;
    json_t *args, *result;
};

static void
job_free(void *data)
{
    struct job *job = data;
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
on_done(void *data, const struct rpc_answer *outcome)
{
    struct job *job = data;
    if (outcome->error)
        rpc_request_error(job->request, outcome->error, "%s",
                          outcome->message[0] ? outcome->message : job->op.message);
    else
        rpc_request_result(job->request, json_incref(job->result));
    job_free(job);
}

static void
post_progress(void *data, json_t *body)
{
    (void)data;
    run_progress(body);
}

static int
job_work(void *data)
{
    struct job *job = data;
    if (job->relayed_to[0])
        storage_warn(&job->op, "the volume is not mounted here; \"this host\" below is %s",
                     job->relayed_to);
    int error = storage_run(&job->op, job->call, job->args, &job->result);
    if (!error && job->relayed_to[0])
        json_object_set_new(job->result, "answered_by", json_string(job->relayed_to));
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
        .request = request,
        .call = verb->call,
        .op = { job->run_dir, job->state_dir, eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), post_progress,
                job },
        .args = json_deep_copy(args),
    };
    if (!job->args || job->op.cancel_fd < 0) {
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

static void
on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct storage *storage = data;
    const struct api_verb *verb = api_verb_by_call(rpc_request_verb(request));
    bool mutates = api_mutates(verb, args);
    struct job *job = job_new(storage, request, verb, args);
    const struct run_config config = {
        .arg = job,
        .done = on_done,
        .request = request,
        .cancellable = !mutates, /* the audit log needs the outcome of a change */
        .thread = { job_work, job_cancel, .drop = job_free },
    };
    if (job)
        run_start(mutates ? &storage->changes : &storage->queries, &config);
    else
        rpc_request_error(request, -ENOMEM, "out of memory or file descriptors");
}

static void
storage_close(void *self)
{
    struct storage *storage = self;
    runner_stop(&storage->queries);
    runner_stop(&storage->changes);
    free(storage);
}

static int
storage_open(struct agent *agent, void **ret_self)
{
    struct storage *storage = calloc(1, sizeof *storage);
    if (!storage)
        return -ENOMEM;
    storage->agent = agent;
    storage->queries = (struct runner){ agent->loop, QUERIES_MAX, "storage queries" };
    storage->changes = (struct runner){ agent->loop, CHANGES_MAX, "storage changes" };
    int error = 0;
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
