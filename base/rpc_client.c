/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Clients of a UNIX socket: on a loop, and a small blocking one for tools. */
#include "base/rpc_parts.h"
#include "base/rpc_private.h"

#include "base/clock.h"
#include "base/scope.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#define CHUNK (16u << 10)

struct rpc_client {
    int fd;
    struct rpc_buffer in, parts;
    size_t scanned;             /* bytes of 'in' known to hold no newline */
    json_int_t next_id;
    bool lost;                  /* the connection is of no use any more */
    json_t *auth;               /* NULL: none is sent */
    char message[1024];
};

int
rpc_unix_connect(const char *path)
{
    struct sockaddr_un address;
    int error = rpc_unix_address(path, &address);
    if (error)
        return error;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    if (connect(fd, (struct sockaddr *)&address, sizeof address)) {
        error = -errno;
        close(fd);
        return error;
    }
    return fd;
}

int
rpc_connect_unix(const char *path, struct rpc_conn_config *config, struct rpc_conn **ret_conn)
{
    int fd = rpc_unix_connect(path);
    if (fd < 0)
        return fd;
    config->fd = fd;
    config->ops = NULL;
    config->transport = NULL;
    config->peer.kind = RPC_PEER_LOCAL;
    int error = rpc_conn_open(config, ret_conn);
    if (error)
        close(fd);
    return error;
}

int
rpc_client_open(const char *path, struct rpc_client **ret_client)
{
    int fd = rpc_unix_connect(path);
    return fd < 0 ? fd : rpc_client_adopt(fd, ret_client);
}

int
rpc_client_adopt(int fd, struct rpc_client **ret_client)
{
    struct rpc_client *client = calloc(1, sizeof *client);
    if (!client) {
        close(fd);
        return -ENOMEM;
    }
    client->fd = fd;
    client->next_id = 1;
    *ret_client = client;
    return 0;
}

int
rpc_client_set_auth(struct rpc_client *client, const char *token)
{
    json_decref(client->auth);
    client->auth = rpc_json_text(token);
    return client->auth ? 0 : -ENOMEM;
}

/* Notes 'text' as the last message and returns 'error'. */
static int
say(struct rpc_client *client, int error, const char *text)
{
    snprintf(client->message, sizeof client->message, "%s", text);
    return error;
}

static int
lose(struct rpc_client *client, int error, const char *text)
{
    client->lost = true;
    return say(client, error, text);
}

/* Waits until 'deadline_ms' (0 = for ever) for 'events'; 'hooks' may be NULL.  Returns 0 or -ETIMEDOUT. */
static int
wait_for(struct rpc_client *client, short events, uint64_t deadline_ms, const struct rpc_client_hooks *hooks)
{
    bool both = hooks && hooks->ready;
    for (;;) {
        int left = -1;
        if (deadline_ms) {
            uint64_t now = clock_now_ms();
            left = now >= deadline_ms ? 0 : (int)MIN_OF(deadline_ms - now, 1000000000ull);
        }
        struct pollfd p[2] = { { .fd = client->fd, .events = events }, { .fd = both ? hooks->fd : -1, .events = POLLIN } };
        int n = poll(p, 2, left);
        if (n > 0 && p[1].revents)
            hooks->ready(hooks->data);
        if (n > 0 && p[0].revents)
            return 0;
        if (n == 0)
            return -ETIMEDOUT;
        if (n < 0 && errno != EINTR)
            return -errno;
    }
}

/* Writes all of 'line'.  A server that neither reads nor answers ends in the time-out. */
static int
send_line(struct rpc_client *client, const char *line, size_t size, uint64_t deadline_ms)
{
    while (size) {
        ssize_t n = send(client->fd, line, size, MSG_NOSIGNAL);
        if (n >= 0) {
            line += n;
            size -= (size_t)n;
        } else if (errno == EAGAIN) {
            if (wait_for(client, POLLOUT, deadline_ms, NULL))
                return lose(client, BOT_EUNKNOWN, "the call could not be handed over in time");
        } else if (errno != EINTR) {
            return lose(client, BOT_EUNKNOWN, "the connection was lost");
        }
    }
    return 0;
}

/* Gets the next message, waiting until 'deadline_ms'.  Returns 0, -ETIMEDOUT, BOT_EUNKNOWN or BOT_EPROTO. */
static int
next_message(struct rpc_client *client, uint64_t deadline_ms, const struct rpc_client_hooks *hooks, struct rpc_message *ret_message)
{
    for (;;) {
        char *front = client->in.data + client->in.at;
        size_t size = rpc_buffer_pending(&client->in);
        char *newline = size > client->scanned ? memchr(front + client->scanned, '\n', size - client->scanned) : NULL;
        if (newline) {
            const char *why;
            size_t length = (size_t)(newline - front);
            int error = rpc_message_parse(front, length, ret_message, &why);
            client->scanned = 0;
            rpc_buffer_take(&client->in, length + 1);
            return error ? lose(client, error, why) : 0;
        }
        client->scanned = size;
        if (size >= RPC_LINE_MAX)
            return lose(client, BOT_EPROTO, "a line of the answer is too long");
        if (wait_for(client, POLLIN, deadline_ms, hooks))
            return -ETIMEDOUT;
        char *room = rpc_buffer_room(&client->in, CHUNK);
        if (!room)
            return lose(client, -ENOMEM, "out of memory");
        ssize_t n = recv(client->fd, room, CHUNK, 0);
        if (n > 0)
            client->in.end += (size_t)n;
        else if (n == 0 || (errno != EAGAIN && errno != EINTR))
            return lose(client, BOT_EUNKNOWN, "the connection was lost before the answer");
    }
}

/* The same during a call ('deadline' NULL = for ever).  Reports of a slow array are handled here. */
static int
next_of_call(struct rpc_client *client, struct rpc_deadline *deadline, const struct rpc_client_hooks *hooks,
             struct rpc_message *ret_message)
{
    for (;;) {
        uint64_t now_ms = clock_now_ms(), left_ms = deadline ? rpc_deadline_left_ms(deadline, now_ms) : 0;
        int error = next_message(client, deadline ? now_ms + left_ms : 0, hooks, ret_message);
        if (error == -ETIMEDOUT && left_ms)
            continue;
        uint64_t latency_ms = error ? 0 : rpc_message_latency_ms(ret_message);
        if (!latency_ms)
            return error;
        rpc_message_clear(ret_message);
        if (deadline)
            rpc_deadline_extend(deadline, latency_ms, clock_now_ms());
        if (hooks && hooks->slow)
            hooks->slow(hooks->data, latency_ms);
    }
}

/* Looks whether 'message' ends call 'id'.  Returns true and the outcome if so. */
static bool
take_answer(struct rpc_client *client, json_int_t id, struct rpc_message *message,
            const struct rpc_client_hooks *hooks, int *ret_error, json_t **ret_result)
{
    if (message->kind == RPC_EVENT) {
        if (hooks && hooks->event)
            hooks->event(hooks->data, message->name, message->body);
        return false;
    }
    if (message->kind == RPC_ERROR && message->id == -1) {
        const char *text;
        int error = rpc_error_read(message->body, &text);
        *ret_error = lose(client, error, text);
        return true;
    }
    if (message->kind == RPC_CALL || message->id != id)
        return false;
    int taken = rpc_parts_take(&client->parts, message);
    if (taken) {
        *ret_error = taken < 0 ? lose(client, BOT_EUNKNOWN, "the parts of the answer cannot be joined") : 0;
        return taken < 0;
    }
    if (message->kind == RPC_PROGRESS) {
        if (hooks && hooks->progress)
            hooks->progress(hooks->data, message->body);
        return false;
    }
    *ret_error = 0;
    if (message->kind == RPC_RESULT) {
        *ret_result = json_incref(message->body);
    } else {
        const char *text;
        int error = rpc_error_read(message->body, &text);
        *ret_error = say(client, error, text);
    }
    return true;
}

int
rpc_client_call(struct rpc_client *client, const char *verb, json_t *args, uint64_t timeout_ms,
                const struct rpc_client_hooks *hooks, json_t **ret_result)
{
    char *line;
    size_t size;
    client->message[0] = '\0';
    if (client->lost) {
        json_decref(args);
        return say(client, -ENOTCONN, "the connection was lost before");
    }
    if (client->auth) {
        json_t *given = args;
        args = given ? json_copy(given) : json_object();
        json_decref(given);
        if (json_object_set(args, "auth", client->auth)) {
            json_decref(args);
            return say(client, -ENOMEM, "out of memory");
        }
    }
    json_int_t id = client->next_id++;
    int error = rpc_message_line(RPC_CALL, id, verb, args, &line, &size);
    if (error)
        return say(client, error, error == -EMSGSIZE ? "the request exceeds the message limit of 1 MiB" : "the request cannot be encoded");
    struct rpc_deadline deadline = rpc_deadline_new(timeout_ms, clock_now_ms());
    error = send_line(client, line, size, timeout_ms ? deadline.until_ms : 0);
    free(line);
    rpc_buffer_free(&client->parts);            /* of a call that has timed out */
    bool answered = false;
    while (!error && !answered) {
        struct rpc_message message;
        error = next_of_call(client, timeout_ms ? &deadline : NULL, hooks, &message);
        if (error == -ETIMEDOUT)
            return say(client, BOT_EUNKNOWN, "no answer in time");
        if (error)
            return error;
        answered = take_answer(client, id, &message, hooks, &error, ret_result);
        rpc_message_clear(&message);
    }
    return error;
}

int
rpc_client_wait(struct rpc_client *client, uint64_t timeout_ms, const struct rpc_client_hooks *hooks)
{
    uint64_t deadline_ms = timeout_ms ? clock_now_ms() + timeout_ms : 0;
    for (;;) {
        struct rpc_message message;
        if (client->lost)
            return BOT_EUNKNOWN;
        int error = next_message(client, deadline_ms, hooks, &message);
        if (error)
            return error;
        bool event = message.kind == RPC_EVENT;
        if (event && hooks && hooks->event)
            hooks->event(hooks->data, message.name, message.body);
        rpc_message_clear(&message);
        if (event)
            return 0;
    }
}

void
rpc_client_abort(struct rpc_client *client)
{
    (void)shutdown(client->fd, SHUT_RDWR);
}

const char *
rpc_client_message(const struct rpc_client *client)
{
    return client->message;
}

void
rpc_client_close(struct rpc_client *client)
{
    if (!client)
        return;
    close(client->fd);
    rpc_buffer_free(&client->in);
    rpc_buffer_free(&client->parts);
    json_decref(client->auth);
    free(client);
}
