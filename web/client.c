/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "web/client.h"

#include "api/bytes.h"
#include "base/clock.h"
#include "base/scope.h"
#include "web/server.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>

#define PIECE_BYTES ((size_t)64 << 10)
#define SMALL_BYTES ((size_t)16 << 10)
#define STALL_MS 30000 /* without progress in sending a response */
#define IDLE_MS 75000

#define SECURITY_HEADERS                                                                  \
    "Content-Security-Policy: default-src 'none'; script-src 'self'; "                    \
    "style-src 'self'; img-src 'self' data:; font-src 'self'; "                           \
    "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'\r\n" \
    "X-Content-Type-Options: nosniff\r\n"                                                 \
    "Referrer-Policy: same-origin\r\n"                                                    \
    "Cross-Origin-Resource-Policy: same-origin\r\n"                                       \
    "Cross-Origin-Opener-Policy: same-origin\r\n"

/* --- the request ------------------------------------------------------------------------------ */

bool
client_header(const struct client *client, enum lws_token_indexes token, char *to, size_t size)
{
    *to = '\0';
    if (lws_hdr_copy(client->wsi, to, (int)size, token) >= 0)
        return true;
    *to = '\0';
    return false;
}

json_t *
client_query(struct client *client, const struct api_verb *verb)
{
    char pair[SERVER_HEADER_BYTES], why[200];
    json_t *args = json_object();
    int length;
    for (int i = 0; (length = lws_hdr_copy_fragment(client->wsi, pair, sizeof pair,
                                                    WSI_TOKEN_HTTP_URI_ARGS, i)) >= 0;
         i++) {
        if (!length && i >= WSI_TOKEN_COUNT)
            break;
        if (length && request_add_parameter(verb, pair, args, why, sizeof why)) {
            client_fail(client, 0, -EINVAL, "%s", why);
            json_decref(args);
            return NULL;
        }
    }
    return args;
}

void *
client_begin(struct client *client, const struct handler *handler, size_t size,
             struct link_config link)
{
    struct exchange *now = &client->now;
    link.token = now->token;
    link.data = client;
    now->state = calloc(1, size ? size : 1);
    now->link = now->state ? link_open(&client->server->links, &link) : NULL;
    if (!now->link) {
        client_fail(client, 0, -ENOMEM, "out of memory");
        return NULL;
    }
    now->handler = handler;
    return now->state;
}

void
client_set_deadline(struct client *client, uint64_t ms)
{
    client->deadline_ms = ms ? clock_now_ms() + ms : 0;
}

void
client_pause(struct client *client, bool paused)
{
    if (client->wsi && client->now.paused != paused)
        lws_rx_flow_control(client->wsi, !paused);
    client->now.paused = paused;
}

static void
end_handler(struct client *client)
{
    struct exchange *now = &client->now;
    const struct handler *handler = now->handler;
    now->handler = NULL;
    if (handler && handler->end)
        handler->end(client);
    link_close(now->link);
    now->link = NULL;
    rpc_buffer_free(&now->in);
}

void
client_reset(struct client *client)
{
    end_handler(client);
    free(client->now.state);
    rpc_buffer_free(&client->now.out);
    scope_close(&client->now.file);
    client->now = (struct exchange){ .file = -1 };
}

void
client_drop(struct client *client)
{
    client->phase = CLIENT_CLOSING;
    client->deadline_ms = 1;
}

/* --- queueing --------------------------------------------------------------------------------- */

static void
queue(struct client *client, const void *data, size_t size)
{
    if (bytes_append(&client->now.out, data, size))
        client_drop(client);
    if (client->wsi)
        lws_callback_on_writable(client->wsi);
}

static const char *
reason_of(unsigned status)
{
    static const struct {
        unsigned status;
        const char *text;
    } reasons[] = {
        { 200, "OK" },
        { 201, "Created" },
        { 202, "Accepted" },
        { 400, "Bad Request" },
        { 401, "Unauthorized" },
        { 403, "Forbidden" },
        { 404, "Not Found" },
        { 405, "Method Not Allowed" },
        { 409, "Conflict" },
        { 413, "Content Too Large" },
        { 429, "Too Many Requests" },
        { 503, "Service Unavailable" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(reasons); i++)
        if (reasons[i].status == status)
            return reasons[i].text;
    return "Error";
}

static bool
may_respond(const struct client *client)
{
    return client->phase == CLIENT_RECEIVING || client->phase == CLIENT_WAITING;
}

static void
queue_head(struct client *client, const struct response *response, enum client_phase phase)
{
    struct exchange *now = &client->now;
    char head[2048], length[64] = "";
    now->last = now->last || phase == CLIENT_STREAMING || now->received < now->length;
    if (phase != CLIENT_STREAMING || response->size)
        snprintf(length, sizeof length, "Content-Length: %zu\r\n", response->size);
    snprintf(head, sizeof head,
             "HTTP/1.1 %u %s\r\nContent-Type: %s\r\nCache-Control: %s\r\n%s%s%s" SECURITY_HEADERS
             "%s\r\n",
             response->status, reason_of(response->status), response->type,
             response->cache ? response->cache : "no-store", length,
             now->last ? "Connection: close\r\n" : "",
             response->status == 401 ? "WWW-Authenticate: Bearer\r\n" : "",
             response->headers ? response->headers : "");
    client->phase = phase;
    client_pause(client, false);
    client_set_deadline(client, phase == CLIENT_STREAMING ? 0 : STALL_MS);
    queue(client, head, strlen(head));
}

void
client_respond(struct client *client, const struct response *response)
{
    static const char busy[] = "{\"error\":{\"code\":\"ENOBUFS\",\"number\":-105,\"message\":"
                               "\"too many large responses are in progress; try again\"}}\n";
    static const struct response refusal = { 503, "application/json", "Retry-After: 1\r\n",
                                             .body = busy, .size = sizeof busy - 1 };
    if (!may_respond(client))
        return;
    if (response->size > SMALL_BYTES && !server_has_memory(client->server, response->size))
        response = &refusal;
    queue_head(client, response, CLIENT_RESPONDING);
    if (client->now.method != LWSHUMETH_HEAD)
        queue(client, response->body, response->size);
}

void
client_respond_file(struct client *client, const struct response *response, int fd)
{
    client->now.file = fd;
    client->now.file_left = client->now.method == LWSHUMETH_HEAD ? 0 : response->size;
    queue_head(client, response, CLIENT_RESPONDING);
}

void
client_respond_json(struct client *client, unsigned status, const char *headers, const json_t *json)
{
    CLEANUP_FREE char *text = json_dumps(json ? json : json_null(), JSON_COMPACT | JSON_ENCODE_ANY);
    if (!text) {
        client_drop(client);
        return;
    }
    size_t length = strlen(text);
    text[length] = '\n';
    client_respond(client, &(struct response){ status, "application/json", headers, .body = text,
                                               .size = length + 1 });
}

static void
respond_error(struct client *client, unsigned status, const char *headers, int error,
              const char *message)
{
    json_t *body = json_pack("{s:o}", "error", rpc_error_body(error, message));
    client_respond_json(client, status, headers, body);
    json_decref(body);
}

void
client_fail(struct client *client, unsigned status, int error, const char *format, ...)
{
    char message[2048];
    va_list list;
    va_start(list, format);
    vsnprintf(message, sizeof message, format, list);
    va_end(list);
    if (!status)
        status = request_status_of(error);
    if (may_respond(client))
        respond_error(client, status, NULL, error, message);
    else
        client_close_websocket(client, status < 500 ? 4000 + status : CLOSE_UNAVAILABLE, message);
}

void
client_fail_method(struct client *client, const char *allowed)
{
    char header[80], message[80];
    snprintf(header, sizeof header, "Allow: %s\r\n", allowed);
    snprintf(message, sizeof message, "wrong method; use %s", allowed);
    respond_error(client, 405, header, -EINVAL, message);
}

void
client_stream_sized(struct client *client, const struct response *response)
{
    if (may_respond(client))
        queue_head(client, response, CLIENT_STREAMING);
}

void
client_stream(struct client *client, const char *type)
{
    client_stream_sized(client, &(struct response){ 200, type });
}

void
client_send(struct client *client, const void *data, size_t size)
{
    if (size && (client->phase == CLIENT_STREAMING || client->phase == CLIENT_WEBSOCKET))
        queue(client, data, size);
}

void
client_close_websocket(struct client *client, unsigned code, const char *reason)
{
    struct exchange *now = &client->now;
    if (client->phase != CLIENT_WEBSOCKET && client->phase != CLIENT_STREAMING)
        return;
    now->close_code = client->phase == CLIENT_WEBSOCKET ? code : 0;
    snprintf(now->close_reason, sizeof now->close_reason, "%s", reason);
    for (char *at = now->close_reason; *at; at++) /* it must be UTF-8, also if it was cut */
        if (*at < ' ' || *at > '~')
            *at = '?';
    client->phase = CLIENT_CLOSING;
    client_pause(client, false);
    client_set_deadline(client, STALL_MS);
    queue(client, NULL, 0);
}

/* --- writing ---------------------------------------------------------------------------------- */

static int
write_queued(struct client *client, bool websocket)
{
    struct exchange *now = &client->now;
    const char *data = now->out.data + now->out.at;
    size_t pending = rpc_buffer_pending(&now->out);
    const char *newline = now->text ? memchr(data, '\n', pending) : NULL;
    size_t size = newline ? (size_t)(newline - data) : MIN_OF(pending, PIECE_BYTES);
    CLEANUP_FREE unsigned char *piece = malloc(LWS_PRE + size);
    if (!piece)
        return -1;
    memcpy(piece + LWS_PRE, data, size);
    rpc_buffer_take(&now->out, size + (newline != NULL));
    return lws_write(client->wsi, piece + LWS_PRE, size,
                     !websocket  ? LWS_WRITE_HTTP
                     : now->text ? LWS_WRITE_TEXT
                                 : LWS_WRITE_BINARY);
}

static bool
refill(struct exchange *now)
{
    size_t size = (size_t)MIN_OF(now->file_left, (uint64_t)SMALL_BYTES);
    char *room = rpc_buffer_room(&now->out, size);
    ssize_t n = room ? read(now->file, room, size) : 0;
    if (n <= 0)
        return false;
    now->out.end += (size_t)n;
    now->file_left -= (uint64_t)n;
    return true;
}

static int
complete(struct client *client)
{
    bool last = client->now.last;
    bool unread = client->now.received < client->now.length && !client->now.body_ended;
    client_reset(client);
    if (unread) { /* closing now would reset the connection, and the client miss the response */
        client->phase = CLIENT_LINGERING;
        client_set_deadline(client, client->server->config->request_timeout_ms);
        return 0;
    }
    client->phase = last ? CLIENT_CLOSING : CLIENT_IDLE;
    client_set_deadline(client, last ? STALL_MS : IDLE_MS);
    return last || lws_http_transaction_completed(client->wsi) ? -1 : 0;
}

int
client_write(struct client *client)
{
    struct exchange *now = &client->now;
    bool responding = client->phase == CLIENT_RESPONDING;
    bool closing = client->phase == CLIENT_CLOSING;
    bool websocket = client->phase == CLIENT_WEBSOCKET || now->close_code;
    if (responding || closing)
        end_handler(client);
    if (closing && !rpc_buffer_pending(&now->out)) {
        if (websocket)
            lws_close_reason(client->wsi, now->close_code, (unsigned char *)now->close_reason,
                             strlen(now->close_reason));
        return -1;
    }
    if (now->file_left && !refill(now))
        return -1;
    if (rpc_buffer_pending(&now->out) && write_queued(client, websocket) < 0)
        return -1;
    if (responding)
        client_set_deadline(client, STALL_MS);
    if (rpc_buffer_pending(&now->out) || now->file_left || closing)
        lws_callback_on_writable(client->wsi);
    else if (responding)
        return complete(client);
    return 0;
}
