/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/storage/fanout_part.h"

#include <errno.h>
#include <stdlib.h>

static int
work(void *arg)
{
    const struct fanout_task *task = arg;
    return task->work(task->job);
}

static void
cancel(void *arg)
{
    *((struct fanout_task *)arg)->cancelled = true;
}

static void
drop(void *arg)
{
    const struct fanout_task *task = arg;
    task->drop(task->job);
}

static void
on_done(void *arg, const struct rpc_answer *outcome)
{
    const struct fanout_task *task = arg;
    const char *why = *outcome->message ? outcome->message : task->why;
    fanout_answer(task->request, &(struct rpc_answer){ outcome->error, why, *task->result });
    drop(arg);
}

void
fanout_part_start(struct fanout_part *part, struct fanout_task *task)
{
    const struct run_config config = {
        task, on_done, task->request, .cancellable = true, .thread = { work, cancel, .drop = drop },
    };
    if (run_start(&part->tasks, &config))
        rpc_request_progress(config.request, json_pack("{s:{}}", "begun"));
}

void
fanout_part_close(void *self)
{
    struct fanout_part *part = self;
    runner_stop(&part->tasks);
    runner_stop(&part->steps);
    free(part);
}

int
fanout_part_open(const struct fanout_part *model, const struct fanout_verb *verbs, void **ret_self)
{
    struct fanout_part *part = malloc(sizeof *part);
    int error = 0;
    if (!part)
        return -ENOMEM;
    *part = *model;
    for (const struct fanout_verb *verb = verbs; !error && verb->call; verb++) {
        error = rpc_verbs_add(part->agent->verbs, verb->call, verb->handler, part);
        if (!error && verb->for_peers)
            error = rpc_verbs_add(part->agent->peer_verbs, verb->call, verb->handler, part);
    }
    if (error)
        free(part);
    else
        *ret_self = part;
    return error;
}
