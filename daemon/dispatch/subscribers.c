/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/subscribers.h"

#include "base/json_member.h"
#include "daemon/access/authorize.h"
#include "daemon/calls/calls.h"
#include "daemon/calls/viewer.h"
#include "daemon/inventory/inventory.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define HINT_MS 150
/* Never delivered: it makes the filter look at each subscriber. */
#define PROBE "subscribers.probe"

static bool
may_get(void *data, struct rpc_conn *conn, const json_t *context, const char *name,
        const json_t *event)
{
    struct subscribers *subscribers = data;
    struct agent *agent = subscribers->agent;
    const char *token = rpc_args_text(context, "token");
    json_t *identity = token ? identity_of_token(agent, subscribers->sessions, token)
                             : json_incref(json_object_get(context, "identity"));
    if (!identity) {
        rpc_conn_event(conn, "session.ended", json_object());
        rpc_conn_subscribe(conn, false, NULL);
        return false;
    }

    if (strcmp(name, PROBE) == 0) {
        json_decref(identity);
        subscribers->present = true;
        return false;
    }

    struct viewer viewer;
    viewer_init(&viewer, agent, identity, false);
    char why[ACCESS_WHY_SIZE];
    bool gets;
    if (event && authorize_check_settings(agent, identity, why))
        gets = false;
    else if (event)
        gets = viewer.rights.cluster ||
               viewer_sees_event(&viewer, inventory_table(agent->inventory), event);
    else
        gets = json_flag(context, "hints");
    viewer_clear(&viewer);
    return gets;
}

static void
on_tick(void *data)
{
    struct subscribers *subscribers = data;
    struct agent *agent = subscribers->agent;
    uint64_t changes = inventory_table(agent->inventory)->changes;

    subscribers->timer = 0;
    subscribers->present = false;
    rpc_server_hint(agent->server, PROBE);

    if (subscribers->agent->calls->changed || changes != subscribers->changes)
        rpc_server_hint(agent->server, "cluster.changed");
    subscribers->agent->calls->changed = false;
    subscribers->changes = changes;

    if (subscribers->present)
        agent_timer(agent, &subscribers->timer, HINT_MS, on_tick, subscribers);
}

/* Returns the context of a subscription, or NULL if the caller is not authenticated. */
static json_t *
context_of(const struct subscribers *subscribers, struct rpc_conn *conn, const json_t *args)
{
    json_t *token = json_object_get(args, "auth");
    json_t *identity = token ? identity_of_token(subscribers->agent, subscribers->sessions,
                                                 json_string_value(token))
                             : identity_of_process(conn);
    if (!identity)
        return NULL;
    return json_pack("{s:O*, s:o, s:b}", "token", token, "identity", identity, "hints",
                     json_flag(args, "hints"));
}

static void
on_subscribe(struct rpc_request *request, json_t *args, void *data)
{
    struct subscribers *subscribers = data;
    struct rpc_conn *conn = rpc_request_conn(request);
    const json_t *on = json_object_get(args, "on");
    uid_t uid = rpc_request_peer(request)->uid;

    if (!json_is_boolean(on) || !conn) {
        rpc_request_error(request, -EINVAL, "rpc.events wants {\"on\":true} or {\"on\":false}");
        return;
    }

    bool is_root = !json_object_get(args, "auth") && (uid == 0 || uid == geteuid());
    bool needs_context = json_is_true(on) && !is_root;
    json_t *context = needs_context ? context_of(subscribers, conn, args) : NULL;
    if (needs_context && !context) {
        rpc_conn_subscribe(conn, false, NULL);
        rpc_request_error(request, BOT_EAUTH, IDENTITY_INVALID);
        return;
    }

    rpc_conn_subscribe(conn, json_is_true(on), context);
    if (context && !subscribers->timer) {
        subscribers->changes = inventory_table(subscribers->agent->inventory)->changes;
        subscribers->agent->calls->changed = false;
        agent_timer(subscribers->agent, &subscribers->timer, HINT_MS, on_tick, subscribers);
    }
    rpc_request_result(request, NULL);
}

int
subscribers_open(struct subscribers *subscribers, struct agent *agent,
                 const struct sessions *sessions)
{
    *subscribers = (struct subscribers){ .agent = agent, .sessions = sessions };
    rpc_server_set_filter(agent->server, may_get, subscribers);
    return rpc_verbs_replace(agent->client_verbs, "rpc.events", on_subscribe, subscribers);
}

void
subscribers_stop(struct subscribers *subscribers)
{
    if (subscribers->agent)
        agent_timer_stop(subscribers->agent, &subscribers->timer);
}
