/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table of verbs that a side serves: a plain array, for there are some dozens at most. */
#include "base/rpc_private.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct rpc_verbs {
    struct verb {
        const char *name;
        rpc_handler *handler;
        void *data;
    } *list;
    size_t count;
    rpc_gate *gate;
    void *gate_data;
};

void
rpc_verbs_set_gate(struct rpc_verbs *verbs, rpc_gate *gate, void *data)
{
    verbs->gate = gate;
    verbs->gate_data = data;
}

bool
rpc_verbs_admit(const struct rpc_verbs *verbs, struct rpc_request *request)
{
    return !verbs->gate || verbs->gate(request, request->args, verbs->gate_data);
}

void
rpc_request_set_filter(struct rpc_request *request, rpc_filter *filter, void *data)
{
    request->filter = filter;
    request->filter_data = data;
}

bool
rpc_verbs_find(const struct rpc_verbs *verbs, const char *name, rpc_handler **ret_handler, void **ret_data)
{
    for (size_t i = 0; verbs && i < verbs->count; i++)
        if (!strcmp(verbs->list[i].name, name)) {
            *ret_handler = verbs->list[i].handler;
            *ret_data = verbs->list[i].data;
            return true;
        }
    return false;
}

json_t *
rpc_verbs_names(const struct rpc_verbs *verbs)
{
    json_t *names = json_array();
    for (size_t i = 0; names && i < verbs->count; i++)
        if (json_array_append_new(names, json_string(verbs->list[i].name))) {
            json_decref(names);
            return NULL;
        }
    return names;
}

int
rpc_verbs_add(struct rpc_verbs *verbs, const char *name, rpc_handler *handler, void *data)
{
    rpc_handler *other;
    void *other_data;
    if (rpc_verbs_find(verbs, name, &other, &other_data))
        return -EEXIST;
    struct verb *list = reallocarray(verbs->list, verbs->count + 1, sizeof *list);
    if (!list)
        return -ENOMEM;
    verbs->list = list;
    list[verbs->count++] = (struct verb){ name, handler, data };
    return 0;
}

int
rpc_verbs_replace(struct rpc_verbs *verbs, const char *name, rpc_handler *handler, void *data)
{
    for (size_t i = 0; i < verbs->count; i++)
        if (!strcmp(verbs->list[i].name, name)) {
            verbs->list[i] = (struct verb){ name, handler, data };
            return 0;
        }
    return -ENOENT;
}

static void
handle_verbs(struct rpc_request *request, json_t *args, void *data)
{
    (void)args;
    rpc_request_result(request, rpc_verbs_names(data));
}

static void
handle_ping(struct rpc_request *request, json_t *args, void *data)
{
    (void)data;
    rpc_request_result(request, json_incref(args));
}

static void
handle_events(struct rpc_request *request, json_t *args, void *data)
{
    (void)data;
    json_t *on = json_object_get(args, "on");
    if (!json_is_boolean(on)) {
        rpc_request_error(request, -EINVAL, "rpc.events wants {\"on\":true} or {\"on\":false}");
        return;
    }
    struct rpc_conn *conn = rpc_request_conn(request);
    if (conn)
        rpc_conn_subscribe(conn, json_is_true(on), NULL);
    rpc_request_result(request, NULL);
}

struct rpc_verbs *
rpc_verbs_new(void)
{
    struct rpc_verbs *verbs = calloc(1, sizeof *verbs);
    if (!verbs)
        return NULL;
    if (rpc_verbs_add(verbs, "rpc.verbs", handle_verbs, verbs) || rpc_verbs_add(verbs, "rpc.ping", handle_ping, NULL) ||
        rpc_verbs_add(verbs, "rpc.events", handle_events, NULL)) {
        rpc_verbs_free(verbs);
        return NULL;
    }
    return verbs;
}

void
rpc_verbs_free(struct rpc_verbs *verbs)
{
    if (!verbs)
        return;
    free(verbs->list);
    free(verbs);
}
