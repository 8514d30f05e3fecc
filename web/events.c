/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The event stream, as a WebSocket or as server-sent events.  botellad filters it for the token. */
#include "web/handlers.h"

#include "base/clock.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>

#define ALIVE_MS 15000
#define CALL_MS 60000
#define BACKLOG_MAX ((size_t)256 << 10)

struct events {
    uint64_t check_ms; /* when the login is checked again; 0: a call is in progress */
};

static void
emit(struct client *client, const char *name, json_t *data)
{
    bool is_sse = !client->now.text;
    json_t *message = json_pack("{s:s, s:O*}", "event", name, "data", data);
    CLEANUP_FREE char *line = json_dumps(message, JSON_COMPACT);
    json_decref(message);
    if (!line || rpc_buffer_pending(&client->now.out) > BACKLOG_MAX) {
        client_close_websocket(client, CLOSE_UNAVAILABLE, "events were not read fast enough");
        return;
    }
    if (is_sse)
        client_send(client, "data: ", 6);
    client_send(client, line, strlen(line));
    client_send(client, "\n\n", is_sse ? 2 : 1);
}

static void
on_lost(void *data, const struct rpc_answer *answer)
{
    client_fail(data, 0, answer->error, "%s", answer->message);
}

static void
on_event(void *data, const char *name, json_t *body)
{
    struct client *client = data;
    if (strcmp(name, "session.ended") == 0)
        client_fail(client, 0, BOT_EAUTH, "the login has expired or was revoked");
    else if (strcmp(name, "rpc.missed") == 0)
        client_close_websocket(client, CLOSE_UNAVAILABLE, "events were lost");
    else if (strcmp(name, "cluster.event") == 0 && rpc_args_text(body, "event"))
        emit(client, rpc_args_text(body, "event"), body);
    else
        emit(client, name, body);
}

static void
confirm(struct client *client, const struct rpc_answer *answer, const char *event)
{
    struct events *events = client->now.state;
    if (answer->error) {
        on_lost(client, answer);
        return;
    }
    client_stream(client, "text/event-stream");
    emit(client, event, NULL);
    events->check_ms = clock_now_ms() + ALIVE_MS;
}

static void
on_subscribed(void *data, const struct rpc_answer *answer)
{
    confirm(data, answer, "stream.open");
}

static void
on_checked(void *data, const struct rpc_answer *answer)
{
    confirm(data, answer, "stream.alive");
}

static void
on_tick(struct client *client, uint64_t now_ms)
{
    struct events *events = client->now.state;
    if (!events->check_ms || now_ms < events->check_ms)
        return;
    events->check_ms = 0;
    link_call(client->now.link, "session.show", NULL, CALL_MS, on_checked);
}

void
handle_events(struct client *client)
{
    static const struct handler handler = { .tick = on_tick };
    const struct link_config link = { .stream = true, .event = on_event, .lost = on_lost };
    client->now.text = client->phase == CLIENT_WEBSOCKET;
    if (client_begin(client, &handler, sizeof(struct events), link))
        link_call(client->now.link, "rpc.events",
                  json_pack("{s:b, s:b}", "on", true, "hints", true), CALL_MS, on_subscribed);
}
