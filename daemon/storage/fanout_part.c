/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/storage/fanout_part.h"

#include <errno.h>
#include <stdlib.h>

void
fanout_part_start(struct fanout_part *part, struct op *op)
{
    if (op_start(op, &part->tasks, OP_CANCELLABLE))
        rpc_request_progress(op->request, json_pack("{s:{}}", "begun"));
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
