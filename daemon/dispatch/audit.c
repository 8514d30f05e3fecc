/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The audit log: who asked for which change, when, and with what outcome. */
#include "daemon/dispatch/call.h"

#include "api/args.h"
#include "base/clock.h"
#include "base/rpc_message.h"

#include <errno.h>
#include <stdlib.h>

static const char *
outcome_of(const struct call *call, int error)
{
    if (error == -EACCES && !call->args)
        return "denied";
    if (error)
        return error == BOT_EUNKNOWN ? "unknown" : error == -ECANCELED ? "cancelled" : "failed";
    return call->no_wait && call->route.host[0] ? "started" : "done";
}

void
audit_call(struct logfile *file, const struct call *call, const char *self)
{
    const char *message = call->message;
    int error = call->error ? call->error : api_incomplete(call->result, &message);
    json_t *record =
        json_pack("{s:I, s:s, s:I, s:s*, s:s, s:o, s:s, s:s*, s:s, s:I}", "time_ms",
                  (json_int_t)(clock_wall_ns() / (int64_t)NS_PER_MS), "actor", call->actor, "uid",
                  (json_int_t)call->caller.uid, "via", call->via[0] ? call->via : NULL, "call",
                  call->verb->call, "args", api_known_args(call->verb, call->args, API_PRIVATE),
                  "host", call->route.host[0] ? call->route.host : self, "task",
                  call->task_id[0] ? call->task_id : NULL, "outcome", outcome_of(call, error),
                  "duration_ms", (json_int_t)(clock_now_ms() - call->began_ms));
    bool quotes_secret = false;
    for (const struct api_param *param = call->verb->params; param->key; param++)
        quotes_secret |= param->flags & API_PRIVATE && json_object_get(call->args, param->key);
    /* A message may repeat the argument that it is about. */
    if (error)
        json_object_set_new(record, "error",
                            rpc_error_body(error, quotes_secret ? bot_strerror(error) : message));
    char *line = json_dumps(record, JSON_COMPACT);
    if (line)
        logfile_append(file, line);
    free(line);
    json_decref(record);
}
