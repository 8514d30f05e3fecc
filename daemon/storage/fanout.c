/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/storage/fanout.h"

#include "base/runner.h"
#include "base/table.h"

#include <errno.h>
#include <string.h>

void
fanout_answer(void *request, const struct rpc_answer *outcome)
{
    if (outcome->error)
        rpc_request_error(request, outcome->error, "%s", outcome->message);
    else
        rpc_request_result(request, json_incref(outcome->result));
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    const struct fanout_pending *pending = data;
    json_t *outcome;
    if (answer->error) {
        const char *message = answer->error == -ENOSYS ? "its botellad is too old"
                                                       : answer->message;
        outcome = json_pack("{s:i, s:o}", "error", answer->error, "message",
                            rpc_json_text(message));
    } else {
        outcome = json_pack("{s:o}", "result", json_deep_copy(answer->result));
    }
    json_object_update_new(pending->call, outcome);

    if (!--pending->fanout->unanswered)
        run_reply(pending->fanout->run, 0);
}

/* Passes on what a step asks the administrator to do. */
static void
on_progress(void *data, json_t *progress)
{
    const struct fanout_pending *pending = data;
    const char *text = rpc_args_text(progress, "ask");
    if (text)
        rpc_request_progress(pending->fanout->request,
                             json_pack("{s:s, s:b}", "text", text, "ask", true));
}

static void
send_call(struct fanout_pending *pending)
{
    const struct fanout *fanout = pending->fanout;
    struct agent *agent = fanout->agent;
    const struct rpc_peer *caller = rpc_request_peer(fanout->request);
    const struct rpc_callback callback = { .progress = on_progress,
                                           .done = on_answer,
                                           .data = pending };
    const char *host = rpc_args_text(pending->call, "host");
    json_t *args = json_deep_copy(json_object_get(pending->call, "args"));

    if (!host)
        rpc_verbs_call(agent->client_verbs, json_str(pending->call, "verb"), args, caller,
                       &callback, NULL);
    else if (strcmp(host, agent->host.name) == 0)
        rpc_verbs_call(agent->verbs, fanout->step_call, args, caller, &callback, NULL);
    else if (agent_call_host(agent, host, fanout->step_call, args, fanout->step_ms, &callback))
        on_answer(pending, &(struct rpc_answer){ .error = -EHOSTUNREACH,
                                                 .message = "it cannot be reached" });
}

static int
send_calls(struct run *run, void *arg)
{
    struct fanout *fanout = arg;
    fanout->run = run;

    /* The extra count keeps calls that are answered at once from ending the wait. */
    fanout->unanswered = json_array_size(fanout->calls) + 1;
    for (size_t i = 0; i < json_array_size(fanout->calls); i++) {
        fanout->pending[i] = (struct fanout_pending){ fanout, json_array_get(fanout->calls, i) };
        send_call(&fanout->pending[i]);
    }
    return --fanout->unanswered ? RUN_LATER : 0;
}

void
fanout_call(struct fanout *fanout, json_t *calls)
{
    fanout->calls = calls;
    (void)run_on_loop(send_calls, fanout);
}
