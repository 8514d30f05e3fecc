/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Uploading an ISO image: iso.upload starts a task on a host that has the volume, iso.write feeds
 * it piece by piece, and task.wait gives the outcome.  Nothing is stored on this host.
 */
#include "web/handlers.h"

#include "api/bytes.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>

#define PIECE_BYTES ((size_t)192 << 10)
#define STALL_MS 45000 /* less than botellad waits for the next piece */
#define CALL_MS 300000

struct upload {
    json_t *begun; /* the result of iso.upload; NULL: not yet, or the task has ended */
    bool expects;  /* the client waits for "100 Continue" */
    bool busy;     /* a call is in progress */
    uint64_t sent;
};

static void
on_finished(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    struct upload *upload = client->now.state;
    const json_t *failure = json_object_get(answer->result, "error");
    const char *message = answer->message;
    int error = failure ? rpc_error_read(failure, &message) : answer->error;
    json_decref(upload->begun);
    upload->begun = NULL;
    if (error)
        client_fail(client, 0, error, "%s", message);
    else
        client_respond_json(client, 200, NULL, json_object_get(answer->result, "result"));
}

static void
on_written(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    struct upload *upload = client->now.state;
    /* -EPIPE: the task has ended, and knows why. */
    if (answer->error == -EPIPE || (!answer->error && upload->sent == client->now.length))
        link_call(client->now.link, "task.wait",
                  json_pack("{s:s}", "task", json_str(upload->begun, "task")), 0, on_finished);
    else if (answer->error)
        client_fail(client, 0, answer->error, "%s", answer->message);
    else
        upload->busy = false;
}

static void
on_tick(struct client *client, uint64_t now_ms)
{
    struct upload *upload = client->now.state;
    struct rpc_buffer *in = &client->now.in;
    size_t size = MIN_OF(rpc_buffer_pending(in), PIECE_BYTES);
    (void)now_ms;
    if (upload->busy || !size)
        return;
    json_t *args = json_pack("{s:s, s:s, s:o}", "host", json_str(upload->begun, "host"), "stream",
                             json_str(upload->begun, "stream"), "data",
                             bytes_to_json(in->data + in->at, size));
    rpc_buffer_take(in, size);
    upload->sent += size;
    upload->busy = true;
    link_call(client->now.link, "iso.write", args, CALL_MS, on_written);
    client_pause(client, rpc_buffer_pending(in) >= PIECE_BYTES);
    if (client->phase == CLIENT_RECEIVING)
        client_set_deadline(client, STALL_MS);
}

static void
on_begun(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    struct upload *upload = client->now.state;
    if (answer->error) {
        client_fail(client, 0, answer->error, "%s", answer->message);
        return;
    }
    upload->begun = json_incref(answer->result);
    upload->busy = false;
    if (upload->expects && client->phase == CLIENT_RECEIVING)
        http_continue(client);
}

static void
on_piece(struct client *client, const char *data, size_t size)
{
    const struct upload *upload = client->now.state;
    struct rpc_buffer *in = &client->now.in;
    client_set_deadline(client, STALL_MS);
    if (bytes_append(in, data, size))
        client_drop(client);
    else if (!upload->begun || rpc_buffer_pending(in) >= PIECE_BYTES)
        client_pause(client, true);
}

static void
on_end(struct client *client)
{
    struct upload *upload = client->now.state;
    if (upload->begun && upload->sent < client->now.length)
        link_call(client->now.link, "task.cancel",
                  json_pack("{s:s, s:b}", "task", json_str(upload->begun, "task"), "no_wait", 1), 0,
                  NULL);
    json_decref(upload->begun);
}

void
handle_upload(struct client *client)
{
    static const struct handler handler = { .receive = on_piece, .tick = on_tick, .end = on_end };
    struct exchange *now = &client->now;
    if (now->method != LWSHUMETH_PUT) {
        client_fail_method(client, "PUT, DELETE");
        return;
    }
    if (!now->length) {
        client_fail(client, 411, -EINVAL, "send the image as the body, with its Content-Length");
        return;
    }
    json_t *args = client_query(client, api_verb_by_call("iso.upload"));
    struct upload *upload = args ? client_begin(client, &handler, sizeof *upload,
                                                (struct link_config){ .stream = true })
                                 : NULL;
    if (!upload) {
        json_decref(args);
        return;
    }
    upload->busy = true;
    upload->expects = lws_hdr_total_length(client->wsi, WSI_TOKEN_HTTP_EXPECT);
    json_object_set_new(args, "name", rpc_json_text(now->route.name));
    json_object_set_new(args, "size", json_integer((json_int_t)now->length));
    json_object_set_new(args, "no_wait", json_true());
    client_set_deadline(client, STALL_MS);
    link_call(now->link, "iso.upload", args, CALL_MS, on_begun);
}
