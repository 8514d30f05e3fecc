/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Requests without a connection: a handler is called from the same process. */
#include "base/rpc_private.h"

#include <errno.h>
#include <stdlib.h>

struct rpc_request *
rpc_request_new(const char *verb, json_t *args, const struct rpc_peer *peer,
                const struct rpc_callback *callback)
{
    struct rpc_request *request = calloc(1, sizeof *request);
    json_t *name = json_string(verb);
    if (!request || !name || !args) {
        free(request);
        json_decref(name);
        json_decref(args);
        callback->done(callback->data, &(struct rpc_answer){ -ENOMEM, "out of memory", NULL });
        return NULL;
    }
    request->from = peer->kind;
    request->message = (struct rpc_message){ .name = json_string_value(name), .root = name };
    request->args = args;
    request->local = *callback;
    request->peer = *peer;
    return request;
}

void
rpc_verbs_call(struct rpc_verbs *verbs, const char *verb, json_t *args, const struct rpc_peer *peer,
               const struct rpc_callback *callback, struct rpc_request **ret_request)
{
    rpc_handler *handler;
    void *data;
    struct rpc_request *request = rpc_request_new(verb, args, peer, callback);
    if (!request)
        return;
    if (ret_request)
        *ret_request = request;
    if (rpc_verbs_find(verbs, verb, &handler, &data))
        handler(request, args, data);
    else
        rpc_request_error(request, -ENOSYS, "%.100s is not available on this host", verb);
}

bool
rpc_request_cancel(struct rpc_request *request)
{
    if (!request->gone)
        return false;
    request->gone(request->gone_data);
    return true;
}
