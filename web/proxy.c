/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest's screen or serial port over a WebSocket, through console.open, console.read and
 * console.write (daemon/streams/console.c).  At most one read and one write are in progress, so a
 * slow side slows down the other.
 *
 * When the stream ends, the console is opened again wherever the guest runs now.  A serial port
 * then simply continues.  An RFB session cannot, so the viewer is told to reconnect.
 */
#include "web/handlers.h"

#include "api/bytes.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <string.h>

#define BUFFER_BYTES ((size_t)64 << 10)
#define CALL_MS 20000
#define RETRY_MS 500
#define STOPPED_MS 5000      /* a migrating guest may briefly seem to run nowhere */
#define UNREACHABLE_MS 60000 /* time for a failover */

struct proxy {
    char volume[512];
    json_t *stream;    /* the arguments that name it; NULL: not open */
    uint64_t ended_ms; /* when the last stream has ended; 0: this is the first */
    uint64_t open_ms;  /* when to open it; 0: that is in progress */
    bool reading, writing;
};

static void
close_stream(struct client *client)
{
    struct proxy *proxy = client->now.state;
    if (proxy->stream)
        link_call(client->now.link, "console.close", proxy->stream, 1, NULL);
    proxy->stream = NULL;
}

/* Whether the guest may be running on another host, now or soon. */
static bool
may_have_moved(int error)
{
    return error == BOT_ENOTRUNNING || error == -EBUSY || error == -ETIMEDOUT ||
           error == -ECANCELED || request_status_of(error) == 502;
}

static void
on_stream_error(struct client *client, const struct rpc_answer *answer)
{
    struct proxy *proxy = client->now.state;
    if (answer->error == -EUSERS) {
        client_close_websocket(client, CLOSE_TAKEN_OVER, answer->message);
    } else if (answer->error != -EPIPE && !may_have_moved(answer->error)) {
        client_fail(client, 0, answer->error, "%s", answer->message);
    } else if (proxy->stream) {
        close_stream(client);
        proxy->ended_ms = proxy->open_ms = clock_now_ms();
    }
}

static void
on_read(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    struct rpc_buffer bytes = { 0 };
    ((struct proxy *)client->now.state)->reading = false;
    if (answer->error)
        on_stream_error(client, answer);
    else if (bytes_from_json(json_object_get(answer->result, "data"), &bytes))
        client_fail(client, 0, BOT_EPROTO, "botellad has sent malformed data");
    else
        client_send(client, bytes.data, bytes.end);
    rpc_buffer_free(&bytes);
}

static void
on_written(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    ((struct proxy *)client->now.state)->writing = false;
    if (answer->error)
        on_stream_error(client, answer);
}

static void
on_opened(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    struct proxy *proxy = client->now.state;
    const json_t *result = answer->result;
    uint64_t now_ms = clock_now_ms();
    uint64_t patience_ms = answer->error == BOT_ENOTRUNNING ? STOPPED_MS : UNREACHABLE_MS;
    if (!answer->error) {
        proxy->stream = json_pack("{s:s, s:s, s:s*, s:s}", "guest", json_str(result, "guest"),
                                  "host", json_str(result, "host"), "volume",
                                  rpc_args_text(result, "volume"), "stream",
                                  json_str(result, "stream"));
        if (proxy->ended_ms && client->now.route.kind == ROUTE_SCREEN)
            client_close_websocket(client, CLOSE_MOVED, "the guest has moved; connect again");
    } else if (proxy->ended_ms && may_have_moved(answer->error) &&
               now_ms < proxy->ended_ms + patience_ms) {
        proxy->open_ms = now_ms + MAX_OF((uint64_t)RETRY_MS, (now_ms - proxy->ended_ms) / 8);
    } else {
        client_fail(client, 0, answer->error, "%s", answer->message);
    }
}

static void
open_stream(struct client *client)
{
    struct proxy *proxy = client->now.state;
    const struct route *route = &client->now.route;
    proxy->open_ms = 0;
    link_call(client->now.link, "console.open",
              json_pack("{s:o, s:s*, s:s}", "guest", rpc_json_text(route->name), "volume",
                        proxy->volume[0] ? proxy->volume : NULL, "device",
                        route->kind == ROUTE_SCREEN ? "screen" : "serial"),
              CALL_MS, on_opened);
}

static void
write_input(struct client *client)
{
    struct proxy *proxy = client->now.state;
    struct rpc_buffer *in = &client->now.in;
    size_t size = MIN_OF(rpc_buffer_pending(in), BUFFER_BYTES);
    json_t *args = json_copy(proxy->stream);
    json_object_set_new(args, "data", bytes_to_json(in->data + in->at, size));
    rpc_buffer_take(in, size);
    proxy->writing = true;
    link_call(client->now.link, "console.write", args, CALL_MS, on_written);
}

static void
on_tick(struct client *client, uint64_t now_ms)
{
    struct proxy *proxy = client->now.state;
    struct exchange *now = &client->now;
    if (!proxy->stream) {
        if (proxy->open_ms && now_ms >= proxy->open_ms && !proxy->reading && !proxy->writing)
            open_stream(client);
        return;
    }
    if (!proxy->reading && rpc_buffer_pending(&now->out) < BUFFER_BYTES) {
        proxy->reading = true;
        link_call(now->link, "console.read", json_copy(proxy->stream), CALL_MS, on_read);
    }
    if (!proxy->writing && rpc_buffer_pending(&now->in))
        write_input(client);
    client_pause(client, rpc_buffer_pending(&now->in) >= BUFFER_BYTES);
}

static void
on_input(struct client *client, const char *data, size_t size)
{
    struct rpc_buffer *in = &client->now.in;
    if (bytes_append(in, data, size))
        client_drop(client);
    else if (rpc_buffer_pending(in) >= BUFFER_BYTES)
        client_pause(client, true);
}

static void
on_lost(void *data, const struct rpc_answer *answer)
{
    client_fail(data, 0, answer->error, "%s", answer->message);
}

void
handle_console(struct client *client)
{
    static const struct handler handler = { .receive = on_input,
                                            .tick = on_tick,
                                            .end = close_stream };
    const struct link_config link = { .stream = true, .lost = on_lost };
    json_t *query = client_query(client, api_verb_by_call("console.open"));
    struct proxy *proxy = query ? client_begin(client, &handler, sizeof *proxy, link) : NULL;
    if (proxy && rpc_args_text(query, "volume"))
        snprintf(proxy->volume, sizeof proxy->volume, "%s", rpc_args_text(query, "volume"));
    if (proxy)
        open_stream(client);
    json_decref(query);
}
