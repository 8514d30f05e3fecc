/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A connection on the loop: bytes to lines to messages, calls in both directions.
 *
 *      in:  transport -> struct rpc_buffer in -> line -> call: struct rpc_request -> handler
 *                                                   `-> answer: struct pending -> done()
 *      out: line -> struct rpc_buffer out -> transport, as it takes them
 *
 * Life: one reference is the owner's (until rpc_conn_close() or the connection ends by itself), one is held by each
 * unanswered request, one while callbacks run.  Ended means: taken off the loop, transport closed, pending calls told
 * BOT_EUNKNOWN; the shell stays until the last reference goes.
 *
 * Back-pressure: while the peer has too much unread or too many calls open, we neither read nor parse; what had been
 * read before waits in 'in' (at most one line and one chunk).  A TLS transport may hold bytes that poll does not
 * show, so resuming reads soon, from the loop, instead of waiting for POLLIN.
 */
#include "base/rpc_parts.h"
#include "base/rpc_private.h"

#include "base/clock.h"
#include "base/loop.h"
#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define CHUNK        (16u << 10)
#define READS_A_TURN 4          /* chunks of one peer before others have their turn */
#define CONN_MAGIC   0x52504331u

/* A call made by us that waits for its answer. */
struct pending {
    struct pending *next;
    struct rpc_conn *conn;
    json_int_t id;
    struct rpc_callback callback;
    qb_loop_timer_handle timer;
    bool timed;
    struct rpc_deadline deadline;
    struct rpc_buffer parts;
};

struct rpc_conn {
    unsigned magic;
    unsigned references;
    struct rpc_conn_config config;
    int fd;                     /* transport of ops == NULL */
    struct rpc_buffer in, out;
    size_t allowance;           /* of 'out' beyond RPC_OUT_MAX, until it is empty: results in parts */
    size_t scanned;             /* bytes of 'in' from its front known to hold no newline */
    struct pending *pending;
    struct rpc_request *requests;
    unsigned inflight;
    json_int_t next_id;
    int polled;                 /* events the loop watches for */
    unsigned missed;            /* events dropped since the last "rpc.missed" */
    int broken;                 /* error to end with, found where ending at once is not possible */
    bool kicked;                /* on_kick() will run */
    qb_loop_timer_handle kick_timer;
    bool ended;
    bool abandoned;             /* the owner has closed it, or was told that it ended */
    bool eof;                   /* the peer sends nothing any more, but may still read */
    bool closing;               /* end when 'out' is empty */
    bool wants_events;
    qb_loop_timer_handle slow_timer;    /* runs while a patient peer has open calls */
    json_t *event_context;
};

static void conn_kick(struct rpc_conn *conn);
static int32_t on_poll(int32_t fd, int32_t events, void *data);

/* ---- life ---- */

static void
conn_unref(struct rpc_conn *conn)
{
    assert(conn->magic == CONN_MAGIC && conn->references > 0);
    if (--conn->references)
        return;
    assert(conn->ended && !conn->pending && !conn->requests);
    rpc_buffer_free(&conn->in);
    rpc_buffer_free(&conn->out);
    json_decref(conn->event_context);
    conn->magic = 0;
    free(conn);
}

static void
pending_finish(struct pending *pending, const struct rpc_answer *answer)
{
    if (pending->timed)
        qb_loop_timer_del(pending->conn->config.loop, pending->timer);
    pending->callback.done(pending->callback.data, answer);
    rpc_buffer_free(&pending->parts);
    free(pending);
}

/* Takes everything off the loop and tells all who wait.  The owner's reference is not touched. */
static void
conn_end(struct rpc_conn *conn)
{
    if (conn->ended)
        return;
    conn->ended = true;
    conn->references++;
    (void)qb_loop_poll_del(conn->config.loop, conn->config.fd);
    if (conn->slow_timer)
        qb_loop_timer_del(conn->config.loop, conn->slow_timer);
    if (conn->kicked && !qb_loop_timer_del(conn->config.loop, conn->kick_timer))
        conn->references--;     /* the loop may not run again */
    conn->config.ops->close(conn->config.transport);
    while (conn->pending) {
        struct pending *pending = conn->pending;
        conn->pending = pending->next;
        pending_finish(pending,
                       &(struct rpc_answer){ BOT_EUNKNOWN, "the connection was lost before the answer", NULL });
    }
    for (struct rpc_request *request; (request = conn->requests);) {
        conn->requests = request->next;
        request->next = NULL;
        request->conn = NULL;
        conn->references--;
        if (request->gone)
            request->gone(request->gone_data);
    }
    conn_unref(conn);
}

/* Ends a connection that its owner did not close, and tells the owner. */
static void
conn_fail(struct rpc_conn *conn, int error)
{
    if (conn->ended)
        return;
    conn_end(conn);
    if (!conn->abandoned) {
        conn->abandoned = true;
        if (conn->config.closed)
            conn->config.closed(conn->config.data, error);
    }
    conn_unref(conn);
}

void
rpc_conn_close(struct rpc_conn *conn)
{
    if (!conn)
        return;
    assert(conn->magic == CONN_MAGIC);
    conn->abandoned = true;
    if (conn->ended)
        return;                 /* called from a callback of conn_fail(), which drops the owner's reference */
    conn_end(conn);
    conn_unref(conn);
}

/* ---- out ---- */

static bool
may_read(const struct rpc_conn *conn)
{
    return !conn->eof && !conn->closing && conn->inflight < RPC_INFLIGHT_MAX &&
           rpc_buffer_pending(&conn->out) < RPC_OUT_PAUSE;
}

static void
conn_watch(struct rpc_conn *conn)
{
    if (conn->ended)
        return;
    bool write = rpc_buffer_pending(&conn->out) > 0 ||
                 (conn->config.ops->wants_write && conn->config.ops->wants_write(conn->config.transport));
    int events = (may_read(conn) ? POLLIN : 0) | (write ? POLLOUT : 0);
    if (events == conn->polled)
        return;
    if (qb_loop_poll_mod(conn->config.loop, QB_LOOP_MED, conn->config.fd, events, conn, on_poll) == 0)
        conn->polled = events;
}

/* Queues a finished line.  Takes it over. */
static int
conn_send_line(struct rpc_conn *conn, char *line, size_t size)
{
    char *room = NULL;
    int error = conn->ended || conn->broken ? -ENOTCONN : 0;
    if (!error && rpc_buffer_pending(&conn->out) + size > RPC_OUT_MAX + conn->allowance)
        error = -ENOBUFS;
    if (!error && !(room = rpc_buffer_room(&conn->out, size)))
        error = -ENOMEM;
    if (!error) {
        memcpy(room, line, size);
        conn->out.end += size;
        conn_kick(conn);
    }
    free(line);
    return error;
}

/* Sends an answer; if it cannot be sent, the connection ends, for the peer would wait for ever. */
static void
conn_send_answer(struct rpc_conn *conn, enum rpc_kind kind, json_int_t id, json_t *body, bool in_parts)
{
    json_auto_t *whole = json_incref(body);
    const char *why = "the answer exceeds the message limit of 1 MiB";
    char *line;
    size_t size;
    int error = rpc_message_line(kind, id, NULL, body, &line, &size);
    if (error == -EMSGSIZE && in_parts) {
        bool is_behind = rpc_buffer_pending(&conn->out) > RPC_RESULT_MAX;
        why = is_behind ? "too many large answers are unread" : RPC_RESULT_TOO_LARGE;
        error = is_behind ? -EMSGSIZE : rpc_parts_make(id, whole, &line, &size);
        if (!error)
            conn->allowance = rpc_buffer_pending(&conn->out) + size;
    }
    if (error == -EMSGSIZE)
        error = rpc_message_line(RPC_ERROR, id, NULL, rpc_error_body(error, why), &line, &size);
    if (!error)
        error = conn_send_line(conn, line, size);
    if (error && error != -ENOTCONN && !conn->ended && !conn->broken) {
        conn->broken = error;
        conn_kick(conn);
    }
}

static void
conn_flush(struct rpc_conn *conn)
{
    while (rpc_buffer_pending(&conn->out)) {
        ssize_t n = conn->config.ops->write(conn->config.transport, conn->out.data + conn->out.at,
                                            rpc_buffer_pending(&conn->out));
        if (n == -EINTR)
            continue;
        if (n == -EAGAIN)
            return;
        if (n < 0) {
            conn->broken = (int)n;
            return;
        }
        assert((size_t)n <= rpc_buffer_pending(&conn->out));
        rpc_buffer_take(&conn->out, (size_t)n);
    }
    conn->allowance = 0;
    if (conn->missed) {
        unsigned missed = conn->missed;
        conn->missed = 0;
        rpc_conn_event(conn, "rpc.missed", json_pack("{s:I}", "count", (json_int_t)missed));
    }
}

void
rpc_conn_event(struct rpc_conn *conn, const char *name, json_t *body)
{
    char *line;
    size_t size;
    if (conn->missed || rpc_buffer_pending(&conn->out) >= RPC_OUT_PAUSE) {
        json_decref(body);
        conn->missed++;
        return;
    }
    if (rpc_message_line(RPC_EVENT, 0, name, body, &line, &size) || conn_send_line(conn, line, size))
        conn->missed++;
}

/* ---- requests ---- */

static void
request_free(struct rpc_request *request)
{
    struct rpc_conn *conn = request->conn;
    if (conn) {
        for (struct rpc_request **at = &conn->requests; *at; at = &(*at)->next)
            if (*at == request) {
                *at = request->next;
                break;
            }
        bool paused = !may_read(conn);
        conn->inflight--;
        if (paused || conn->eof)
            conn_kick(conn);
    }
    rpc_message_clear(&request->message);
    json_decref(request->args);
    free(request);
    if (conn)
        conn_unref(conn);
}

void
rpc_request_result(struct rpc_request *request, json_t *result)
{
    if (request->conn)
        conn_send_answer(request->conn, RPC_RESULT, request->message.id,
                         request->filter ? request->filter(request, result, request->filter_data) : json_incref(result),
                         request->from != RPC_PEER_STRANGER && json_is_true(json_object_get(request->message.root, "parts")));
    else if (request->local.done)
        request->local.done(request->local.data, &(struct rpc_answer){ 0, "", result ? result : json_null() });
    json_decref(result);
    request_free(request);
}

void
rpc_request_error(struct rpc_request *request, int error, const char *format, ...)
{
    char text[1024];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    assert(error < 0);
    if (request->conn)
        conn_send_answer(request->conn, RPC_ERROR, request->message.id, rpc_error_body(error, text), false);
    else if (request->local.done)
        request->local.done(request->local.data, &(struct rpc_answer){ error, text, NULL });
    request_free(request);
}

void
rpc_request_progress(struct rpc_request *request, json_t *progress)
{
    char *line;
    size_t size;
    struct rpc_conn *conn = request->conn;
    if (request->local.progress && progress)
        request->local.progress(request->local.data, progress);
    if (!conn || rpc_buffer_pending(&conn->out) >= RPC_OUT_PAUSE) {
        json_decref(progress);
        return;
    }
    if (rpc_message_line(RPC_PROGRESS, request->message.id, NULL, progress, &line, &size) == 0)
        (void)conn_send_line(conn, line, size); /* progress may be lost; the answer may not */
}

const struct rpc_peer *
rpc_request_peer(const struct rpc_request *request)
{
#define NOBODY(kind_) [kind_] = { .kind = (kind_), .pid = -1, .uid = (uid_t)-1, .gid = (gid_t)-1 }
    static const struct rpc_peer gone[] = { NOBODY(RPC_PEER_LOCAL), NOBODY(RPC_PEER_HOST), NOBODY(RPC_PEER_STRANGER) };
#undef NOBODY
    if (request->local.done)
        return &request->peer;
    return request->conn ? &request->conn->config.peer : &gone[request->from];
}

const char *
rpc_request_verb(const struct rpc_request *request)
{
    return request->message.name;
}

struct rpc_conn *
rpc_request_conn(struct rpc_request *request)
{
    return request->conn;
}

void
rpc_request_on_gone(struct rpc_request *request, void (*gone)(void *data), void *data)
{
    request->gone = gone;
    request->gone_data = data;
}

/* ---- in ---- */

static void conn_watch_latency(struct rpc_conn *conn);

static void
on_slow_timer(void *data)
{
    struct rpc_conn *conn = data;
    uint64_t latency_ms = array_time_latency_ms();
    conn->slow_timer = 0;
    if (!conn->inflight)
        return;
    if (latency_ms)
        rpc_conn_event(conn, RPC_SLOW_EVENT, json_pack("{s:I}", "latency_ms", (json_int_t)latency_ms));
    conn_watch_latency(conn);
}

/* Without a timer, the peer's timeouts run in real time. */
static void
conn_watch_latency(struct rpc_conn *conn)
{
    if (!conn->slow_timer)
        (void)qb_loop_timer_add(conn->config.loop, QB_LOOP_MED, ARRAY_TIME_REPORT_MS * NS_PER_MS, conn, on_slow_timer,
                                &conn->slow_timer);
}

/* Starts a call of the peer.  Takes over the message. */
static void
conn_serve(struct rpc_conn *conn, struct rpc_message *message)
{
    rpc_handler *handler;
    void *data;
    struct rpc_request *request = calloc(1, sizeof *request);
    json_t *args = message->body ? json_incref(message->body) : json_object();
    if (!request || !args) {
        free(request);
        json_decref(args);
        rpc_message_clear(message);
        conn->broken = -ENOMEM;
        return;
    }
    *request = (struct rpc_request){ .next = conn->requests, .conn = conn, .from = conn->config.peer.kind, .message = *message,
                                      .args = args };
    conn->requests = request;
    conn->references++;
    conn->inflight++;
    if (json_is_true(json_object_get(message->root, "patient")))
        conn_watch_latency(conn);
    if (!rpc_verbs_find(conn->config.verbs, message->name, &handler, &data))
        rpc_request_error(request, -ENOSYS, "there is no verb %.100s here", message->name);
    else if (rpc_verbs_admit(conn->config.verbs, request))
        handler(request, args, data);
}

/* Ends or continues the call of ours that 'message' answers.  An answer nobody waits for (any more) is dropped. */
static void
conn_answered(struct rpc_conn *conn, struct rpc_message *message)
{
    struct pending **at = &conn->pending;
    while (*at && (*at)->id != message->id)
        at = &(*at)->next;
    struct pending *pending = *at;
    int taken = pending ? rpc_parts_take(&pending->parts, message) : 0;
    if (!pending || taken > 0)
        return;
    if (!taken && message->kind == RPC_PROGRESS) {
        if (pending->callback.progress)
            pending->callback.progress(pending->callback.data, message->body);
        return;
    }
    *at = pending->next;
    struct rpc_answer answer = { 0, "", message->body };
    if (taken) {
        answer = (struct rpc_answer){ BOT_EUNKNOWN, "the parts of the answer cannot be joined", NULL };
    } else if (message->kind == RPC_ERROR) {
        answer.result = NULL;
        answer.error = rpc_error_read(message->body, &answer.message);
    }
    pending_finish(pending, &answer);
}

/* Tells the peer that it talks garbage, and ends the connection when that is written. */
static void
conn_refuse(struct rpc_conn *conn, const char *why)
{
    conn_send_answer(conn, RPC_ERROR, -1, rpc_error_body(BOT_EPROTO, why), false);
    conn->closing = true;
    conn_kick(conn);
}

static void
conn_line(struct rpc_conn *conn, const char *line, size_t size)
{
    struct rpc_message message;
    const char *why;
    size_t blank = 0;
    while (blank < size && strchr(" \t\r", line[blank]) && line[blank])
        blank++;
    if (blank == size)
        return;
    if (rpc_message_parse(line, size, &message, &why)) {
        conn_refuse(conn, why);
        return;
    }
    if (message.kind == RPC_CALL) {
        conn_serve(conn, &message);
        return;
    }
    uint64_t latency_ms = rpc_message_latency_ms(&message);
    for (struct pending *pending = conn->pending; latency_ms && pending; pending = pending->next)
        rpc_deadline_extend(&pending->deadline, latency_ms, clock_now_ms());
    if (message.kind != RPC_EVENT)
        conn_answered(conn, &message);
    else if (conn->config.event && !latency_ms)
        conn->config.event(conn->config.data, message.name, message.body);
    rpc_message_clear(&message);
}

/* Handles the whole lines in 'in'. */
static void
conn_lines(struct rpc_conn *conn)
{
    while (!conn->ended && !conn->broken && may_read(conn)) {
        char *front = conn->in.data + conn->in.at;
        size_t size = rpc_buffer_pending(&conn->in);
        char *newline = size > conn->scanned ? memchr(front + conn->scanned, '\n', size - conn->scanned) : NULL;
        if ((newline ? (size_t)(newline - front) : size) >= RPC_LINE_MAX) {
            conn_refuse(conn, "the request exceeds the message limit of 1 MiB");
            return;
        }
        if (!newline) {
            conn->scanned = size;
            return;
        }
        conn->scanned = 0;
        size_t length = (size_t)(newline - front);
        conn_line(conn, front, length);
        rpc_buffer_take(&conn->in, length + 1);
    }
}

static void
conn_read(struct rpc_conn *conn)
{
    for (int turn = 0; turn < READS_A_TURN; turn++) {
        conn_lines(conn);
        if (conn->ended || conn->broken || !may_read(conn))
            return;
        char *room = rpc_buffer_room(&conn->in, CHUNK);
        if (!room) {
            conn->broken = -ENOMEM;
            return;
        }
        ssize_t n = conn->config.ops->read(conn->config.transport, room, CHUNK);
        if (n == -EAGAIN || n == -EINTR)
            return;
        if (n < 0) {
            conn->broken = (int)n;
            return;
        }
        if (n == 0) {
            conn->eof = true;
            return;
        }
        conn->in.end += (size_t)n;
    }
    conn_kick(conn);            /* there may be more, and a TLS transport does not show it to poll */
}

/* Ends the connection if its time has come. */
static void
conn_judge(struct rpc_conn *conn)
{
    if (conn->ended)
        return;
    bool drained = rpc_buffer_pending(&conn->out) == 0;
    if (conn->broken)
        conn_fail(conn, conn->broken);
    else if (conn->closing && drained)
        conn_fail(conn, BOT_EPROTO);
    else if (conn->eof && drained && !conn->inflight)
        conn_fail(conn, 0);
    else
        conn_watch(conn);
}

static void
conn_work(struct rpc_conn *conn)
{
    conn->references++;
    if (!conn->ended && !conn->broken)
        conn_flush(conn);
    if (!conn->ended && !conn->broken && may_read(conn))
        conn_read(conn);
    if (!conn->ended && !conn->broken)
        conn_flush(conn);
    conn_judge(conn);
    conn_unref(conn);
}

static void
on_kick(void *data)
{
    struct rpc_conn *conn = data;
    conn->kicked = false;
    conn_work(conn);
    conn_unref(conn);
}

/* Has conn_work() run soon, from the loop: callers may be in the middle of something. */
static void
conn_kick(struct rpc_conn *conn)
{
    if (conn->kicked || conn->ended)
        return;
    if (loop_soon(conn->config.loop, on_kick, conn, &conn->kick_timer)) {
        conn_watch(conn);       /* no memory: at least what is queued goes out when poll says so */
        return;
    }
    conn->kicked = true;
    conn->references++;
}

static int32_t
on_poll(int32_t fd, int32_t events, void *data)
{
    struct rpc_conn *conn = data;
    (void)fd;
    /* The peer is gone altogether, and we were not going to find out by reading. */
    if ((events & (POLLHUP | POLLERR | POLLNVAL)) && !may_read(conn) && !conn->broken)
        conn->broken = -ECONNRESET;
    conn_work(conn);
    return 0;
}

/* ---- calls ---- */

static void
on_timeout(void *data)
{
    struct pending *pending = data;
    struct rpc_conn *conn = pending->conn;
    uint64_t left_ms = rpc_deadline_left_ms(&pending->deadline, clock_now_ms());
    if (left_ms && !qb_loop_timer_add(conn->config.loop, QB_LOOP_MED, left_ms * NS_PER_MS, pending, on_timeout, &pending->timer))
        return;
    struct pending **at = &conn->pending;
    while (*at != pending)
        at = &(*at)->next;
    *at = pending->next;
    pending->timed = false;
    conn->references++;
    pending_finish(pending, &(struct rpc_answer){ BOT_EUNKNOWN, "no answer in time", NULL });
    conn_unref(conn);
}

int
rpc_conn_call(struct rpc_conn *conn, const char *verb, json_t *args, uint64_t timeout_ms,
              const struct rpc_callback *callback)
{
    assert(conn->magic == CONN_MAGIC && callback->done);
    char *line;
    size_t size;
    json_int_t id = conn->next_id++;
    int error = rpc_message_line(RPC_CALL, id, verb, args, &line, &size);
    if (error)
        return error;
    struct pending *pending = calloc(1, sizeof *pending);
    if (!pending) {
        free(line);
        return -ENOMEM;
    }
    *pending = (struct pending){ .next = conn->pending, .conn = conn, .id = id, .callback = *callback };
    if (timeout_ms) {
        pending->deadline = rpc_deadline_new(timeout_ms, clock_now_ms());
        error = qb_loop_timer_add(conn->config.loop, QB_LOOP_MED, timeout_ms * NS_PER_MS, pending, on_timeout,
                                  &pending->timer);
        pending->timed = !error;
    }
    if (error)
        free(line);
    else
        error = conn_send_line(conn, line, size);
    if (error) {
        if (pending->timed)
            qb_loop_timer_del(conn->config.loop, pending->timer);
        free(pending);
        return error;
    }
    conn->pending = pending;
    return 0;
}

int
rpc_conn_open(const struct rpc_conn_config *config, struct rpc_conn **ret_conn)
{
    struct rpc_conn *conn = calloc(1, sizeof *conn);
    if (!conn)
        return -ENOMEM;
    *conn = (struct rpc_conn){
        .magic = CONN_MAGIC, .references = 1, .config = *config, .fd = config->fd, .next_id = 1,
    };
    if (!conn->config.ops) {
        conn->config.ops = &rpc_socket_ops;
        conn->config.transport = &conn->fd;
    }
    conn->polled = POLLIN;
    int error = qb_loop_poll_add(config->loop, QB_LOOP_MED, config->fd, POLLIN, conn, on_poll);
    if (error) {
        free(conn);
        return error;
    }
    conn_kick(conn);            /* a TLS transport may have read ahead */
    *ret_conn = conn;
    return 0;
}

const struct rpc_peer *
rpc_conn_peer(const struct rpc_conn *conn)
{
    return &conn->config.peer;
}

bool
rpc_conn_wants_events(const struct rpc_conn *conn)
{
    return conn->wants_events;
}

void
rpc_conn_subscribe(struct rpc_conn *conn, bool on, json_t *context)
{
    json_decref(conn->event_context);
    conn->event_context = context;
    conn->wants_events = on;
}

const json_t *
rpc_conn_event_context(const struct rpc_conn *conn)
{
    return conn->event_context;
}

int
rpc_conn_groups(const struct rpc_conn *conn, gid_t **ret_groups)
{
    return rpc_socket_groups(conn->fd, ret_groups);
}
