/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/files/link.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#define READ_BYTES (256U << 10)
#define CANCEL_MS 250

int
files_link_fill(struct files_link *link, uint64_t until_ms)
{
    struct pollfd ready = { .fd = link->fd, .events = POLLIN };
    do {
        if (link->cancelled && link->cancelled())
            return -ECANCELED;
        if (clock_now_ms() >= until_ms)
            return -ETIMEDOUT;
    } while (poll(&ready, 1, CANCEL_MS) <= 0);

    char *room = rpc_buffer_room(&link->in, READ_BYTES);
    if (!room)
        return -ENOMEM;

    ssize_t got = read(link->fd, room, READ_BYTES);
    if (got <= 0)
        return -EPIPE;
    link->in.end += (size_t)got;
    return 0;
}

int
files_link_receive(struct files_link *link, uint64_t until_ms, struct rpc_message *ret_message)
{
    for (;;) {
        size_t pending = rpc_buffer_pending(&link->in);
        const char *line = pending ? link->in.data + link->in.at : "";
        const char *end = memchr(line, '\n', pending);
        if (end) {
            const char *why;
            int error = rpc_message_parse(line, (size_t)(end - line), ret_message, &why);
            rpc_buffer_take(&link->in, (size_t)(end - line) + 1);
            return error;
        }

        if (pending >= RPC_LINE_MAX)
            return BOT_EPROTO;
        int error = files_link_fill(link, until_ms);
        if (error)
            return error;
    }
}

int
files_link_send(const struct files_link *link, enum rpc_kind kind, json_int_t id, const char *name,
                json_t *body)
{
    CLEANUP_FREE char *line = NULL;
    size_t size = 0;
    int error = rpc_message_line(kind, id, name, body, &line, &size);

    for (size_t done = 0; !error && done < size;) {
        ssize_t sent = send(link->fd, line + done, size - done, MSG_NOSIGNAL);
        if (sent < 0)
            return -EPIPE;
        done += (size_t)sent;
    }
    return error;
}

int
files_link_answer(const struct files_link *link, json_int_t id, json_t *result, int error,
                  const char *message)
{
    if (!error)
        return files_link_send(link, RPC_RESULT, id, NULL, result);
    json_decref(result);
    return files_link_send(link, RPC_ERROR, id, NULL, rpc_error_body(error, message));
}
