/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Downloading a file from an open snapshot or restore point: files.open, then files.read piece by
 * piece, as fast as the client takes them.  The head waits for the first piece.  After a later
 * failure the connection ends short of Content-Length, which every client reports.
 */
#include "web/handlers.h"

#include "api/bytes.h"
#include "base/log.h"
#include "base/table.h"

#include <errno.h>

#define AHEAD_BYTES ((size_t)128 << 10) /* the next piece is read when less is queued */
#define STALL_MS 120000

struct download {
    json_t *args;
    char disposition[REQUEST_ATTACHMENT_SIZE];
    uint64_t size, done;
    size_t queued; /* at the last tick */
    bool busy;     /* a call is in progress */
};

static void
fail(struct client *client, int error, const char *message)
{
    if (client->phase == CLIENT_STREAMING)
        log_note("download by %s aborted: %s", client->address, message);
    client_fail(client, 0, error, "%s", message);
}

static void
on_read(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    struct download *download = client->now.state;
    struct rpc_buffer bytes = { 0 };
    if (answer->error) {
        fail(client, answer->error, answer->message);
        return;
    }
    const struct response response = { 200, "application/octet-stream", download->disposition,
                                       .size = download->size };
    if (bytes_from_json(json_object_get(answer->result, "data"), &bytes) ||
        bytes.end > download->size - download->done || (!bytes.end && download->size)) {
        fail(client, -EIO, "the file does not have the size that its directory shows");
    } else if (!download->size) {
        client_respond(client, &response);
    } else {
        client_stream_sized(client, &response);
        client_send(client, bytes.data, bytes.end);
        download->done += bytes.end;
        download->busy = false;
    }
    rpc_buffer_free(&bytes);
}

static void
on_tick(struct client *client, uint64_t now_ms)
{
    struct download *download = client->now.state;
    size_t queued = rpc_buffer_pending(&client->now.out);
    (void)now_ms;
    if (queued != download->queued)
        client_set_deadline(client, queued ? STALL_MS : 0);
    download->queued = queued;
    if (download->busy || queued > AHEAD_BYTES)
        return;
    if (download->size && download->done == download->size) {
        client_close_websocket(client, 0, "");
        return;
    }
    json_t *args = json_copy(download->args);
    json_object_set_new(args, "offset", json_integer((json_int_t)download->done));
    download->busy = true;
    link_call(client->now.link, "files.read", args, 0, on_read);
}

static void
on_opened(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    struct download *download = client->now.state;
    const json_t *file = json_object_get(answer->result, "file");
    if (answer->error) {
        fail(client, answer->error, answer->message);
        return;
    }
    /* The browser is offered "-" as the name of a file that has none. */
    request_attachment(text_or_dash(json_str(file, "name")), download->disposition);
    download->size = (uint64_t)json_number(file, "size");
    download->busy = false;
}

static void
on_end(struct client *client)
{
    const struct download *download = client->now.state;
    json_decref(download->args);
}

void
handle_download(struct client *client)
{
    static const struct handler handler = { .tick = on_tick, .end = on_end };
    json_t *args = client_query(client, api_verb_by_call("files.open"));
    struct download *download = args ? client_begin(client, &handler, sizeof *download,
                                                    (struct link_config){ .stream = true })
                                     : NULL;
    if (!download) {
        json_decref(args);
        return;
    }
    download->args = args;
    download->busy = true;
    link_call(client->now.link, "files.open", json_copy(args), 0, on_opened);
}
