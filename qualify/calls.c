/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "qualify/checks.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <stdio.h>

const char *
qualify_host(const struct qualify *q, size_t n)
{
    return json_string_value(json_array_get(q->hosts, n % json_array_size(q->hosts)));
}

json_t *
qualify_call(const struct qualify *q, size_t host, const char *step, json_t *args)
{
    json_t *all = json_pack("{s:s, s:i, s:i}", "step", step, "index", (int)host, "count",
                            (int)json_array_size(q->hosts));
    json_object_update(all, q->op.args);
    json_object_update_new(all, args);
    if (q->is_repeating)
        json_object_set_new(all, "again", json_true());
    return json_pack("{s:s, s:o}", "host", qualify_host(q, host), "args", all);
}

int
qualify_together(struct qualify *q, json_t *calls, json_t **ret_results)
{
    json_auto_t *results = json_array();
    int outcome = json_array_size(calls) ? 0 : op_reword(&q->op, BOT_EUNKNOWN, "out of memory");
    json_t *call;
    size_t i;
    q->call(q, calls);
    json_array_foreach(calls, i, call) {
        json_t *result = json_object_get(call, "result");
        const char *who = json_text(call, json_object_get(call, "host") ? "host" : "verb");
        int error = (int)json_number(call, "error");
        json_array_append(results, result ? result : json_null());
        q->stalled_ms = MAX_OF(q->stalled_ms, json_number(result, "stalled_ms"));
        if (rpc_args_text(result, "unsafe"))
            outcome = op_reword(&q->op, UNSAFE, "%s: %s", who, json_text(result, "unsafe"));
        else if (!outcome && !result)
            outcome = op_reword(&q->op, error < 0 ? error : BOT_EUNKNOWN, "%s: %s", who,
                                json_text(call, "message"));
    }
    json_decref(calls);
    if (ret_results)
        *ret_results = json_incref(results);
    return outcome;
}

static int
call_one(struct qualify *q, json_t *call, json_t **ret_result)
{
    json_auto_t *results = NULL;
    int outcome = qualify_together(q, json_pack("[o]", call), &results);
    if (ret_result)
        *ret_result = json_incref(json_array_get(results, 0));
    return outcome;
}

int
qualify_step(struct qualify *q, size_t host, const char *step, json_t *args, json_t **ret_result)
{
    return call_one(q, qualify_call(q, host, step, args), ret_result);
}

int
qualify_everywhere(struct qualify *q, const char *step, json_t *args, json_t **ret_results)
{
    json_t *calls = json_array();
    for (size_t host = 0; host < json_array_size(q->hosts); host++)
        json_array_append_new(calls, qualify_call(q, host, step, json_incref(args)));
    json_decref(args);
    return qualify_together(q, calls, ret_results);
}

int
qualify_verb(struct qualify *q, const char *verb, json_t *args, json_t **ret_result)
{
    json_t *all = json_pack("{s:s, s:s}", "guest", QUALIFY_NAME, "volume", q->uuid);
    json_object_update_new(all, args);
    return call_one(q, json_pack("{s:s, s:o}", "verb", verb, "args", all), ret_result);
}
