/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/calls/defer.h"

#include "base/clock.h"
#include "base/mirror.h"
#include "base/scope.h"

#include <errno.h>
#include <stdlib.h>

#define POLL_MS 2
#define DEFER_MS (2ULL * MIRROR_PATIENCE_MS)

struct deferred {
    struct agent *agent;
    rpc_handler *handler;
    struct rpc_request *request;
    json_t *args;
    void *data;
    uint64_t until_ms; /* files may keep changing */
    qb_loop_timer_handle timer;
};

/* The request whose handler is being called again, and which must not be deferred once more. */
static const struct rpc_request *resumed;

static void
cancel(void *arg)
{
    CLEANUP_FREE struct deferred *call = arg;
    agent_timer_stop(call->agent, &call->timer);
    rpc_request_error(call->request, -ECANCELED, "the connection was closed");
}

static void
resume(void *arg)
{
    struct deferred *call = arg;
    call->timer = 0;

    if (mirror_is(MIRROR_ANY_TOPIC, MIRROR_BEHIND) && clock_now_ms() < call->until_ms) {
        agent_timer(call->agent, &call->timer, POLL_MS, resume, call);
        return;
    }

    rpc_request_on_gone(call->request, NULL, NULL);
    resumed = call->request;
    call->handler(call->request, call->args, call->data);
    resumed = NULL;
    free(call);
}

bool
calls_defer(struct agent *agent, rpc_handler *handler, struct rpc_request *request, json_t *args,
            void *data)
{
    if (request == resumed || !rpc_request_conn(request) ||
        !mirror_is(MIRROR_ANY_TOPIC, MIRROR_BEHIND))
        return false;

    struct deferred *call = malloc(sizeof *call);
    if (!call) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return true;
    }

    *call = (struct deferred){
        .agent = agent,
        .handler = handler,
        .request = request,
        .args = args,
        .data = data,
        .until_ms = clock_now_ms() + DEFER_MS,
    };
    agent_timer(agent, &call->timer, POLL_MS, resume, call);
    rpc_request_on_gone(request, cancel, call);
    return true;
}
