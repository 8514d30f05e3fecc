/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/agent/qga.h"

#include "base/clock.h"
#include "base/text.h"
#include "hypervisor/agent/qga_reply.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define RETRY_MS 50

struct call {
    struct call *next;
    struct qga *qga;
    const char *command;
    qga_arguments *arguments; /* may be NULL */
    bool sent;
    qb_loop_timer_handle deadline;
    qga_done *done;
    void *arg;
};

struct qga {
    qb_loop_t *loop;
    struct sockaddr_un address;
    struct call *calls; /* the first one is in progress */
    unsigned count;
    int fd; /* the connection of the first call; -1: none */
    struct qga_stream stream;
    uint32_t token;
    qb_loop_timer_handle timer; /* until the next attempt to connect */
    bool closing;
};

static void start(void *arg);

/* If this fails, the call ends at its deadline. */
static void
start_in(struct qga *qga, uint64_t ms)
{
    if (qb_loop_timer_add(qga->loop, QB_LOOP_MED, ms * NS_PER_MS, qga, start, &qga->timer))
        qga->timer = 0;
}

static void
disconnect(struct qga *qga)
{
    if (qga->timer)
        (void)qb_loop_timer_del(qga->loop, qga->timer);
    if (qga->fd >= 0) {
        (void)qb_loop_poll_del(qga->loop, qga->fd);
        close(qga->fd);
    }
    qga->timer = 0;
    qga->fd = -1;
    qga_stream_clear(&qga->stream);
}

/* The callback comes last: it may free the client. */
static void
finish(struct call *call, int error, const json_t *result, const char *why)
{
    struct qga *qga = call->qga;
    const struct call copy = *call;

    struct call **link = &qga->calls;
    while (*link != call)
        link = &(*link)->next;
    *link = call->next;
    qga->count--;

    /* Only the first call has a connection. */
    if (link == &qga->calls) {
        disconnect(qga);
        if (qga->calls)
            start_in(qga, 0);
    }

    if (call->deadline)
        (void)qb_loop_timer_del(qga->loop, call->deadline);
    free(call);

    const struct qga_outcome outcome = {
        .error = error, .sent = copy.sent, .result = result, .why = why
    };
    copy.done(copy.arg, &outcome);
}

static void
on_deadline(void *arg)
{
    struct call *call = arg;
    call->deadline = 0;
    finish(call, -ETIMEDOUT, NULL, "the guest agent did not respond in time");
}

static void
on_reply(struct call *call, json_t *reply)
{
    const json_t *error = json_object_get(reply, "error");
    if (error) {
        char text[160], why[200];
        qga_text(json_object_get(error, "desc"), text, sizeof text);
        snprintf(why, sizeof why, "the guest agent reports \"%s\"", text);
        finish(call, BOT_EREFUSED, NULL, why);
    } else {
        finish(call, 0, json_object_get(reply, "return"), "");
    }
    json_decref(reply);
}

/* A line this short always fits into the buffer of a new connection. */
static void
send_line(struct qga *qga, const char *line)
{
    if (send(qga->fd, line, strlen(line), MSG_NOSIGNAL) != (ssize_t)strlen(line))
        finish(qga->calls, -EPIPE, NULL, "the channel to the guest agent was closed");
}

static void
send_command(struct call *call)
{
    json_t *arguments = call->arguments ? call->arguments(call->arg) : NULL;
    json_auto_t *command = json_pack("{s:s, s:o*}", "execute", call->command, "arguments",
                                     arguments);

    /* Two bytes stay free for the newline and the NUL. */
    char line[1024] = "";
    size_t length = json_dumpb(command, line, sizeof line - 2, JSON_COMPACT);
    if (!length || length > sizeof line - 2) {
        finish(call, -ENOMEM, NULL, "out of memory");
        return;
    }
    line[length] = '\n';

    call->sent = true;
    send_line(call->qga, line);
}

/* Reads once, so that a guest that floods the channel does not hold up the loop. */
static int32_t
on_readable(int32_t fd, int32_t revents, void *arg)
{
    struct qga *qga = arg;
    struct call *call = qga->calls;
    uint8_t bytes[16384];
    (void)revents;

    ssize_t got = recv(fd, bytes, sizeof bytes, 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return 0;
    if (got <= 0) {
        finish(call, -ECONNRESET, NULL, "the channel to the guest agent was closed");
        return 0;
    }

    json_t *reply = NULL;
    switch (qga_stream_feed(&qga->stream, bytes, (size_t)got, &reply)) {
    case QGA_MORE:
        break;
    case QGA_SYNCED:
        send_command(call);
        break;
    case QGA_REPLY:
        on_reply(call, reply);
        break;
    case QGA_INVALID:
        finish(call, BOT_EPROTO, NULL, "the guest agent's reply is malformed or too long");
        break;
    }
    return 0;
}

static int
connect_once(struct qga *qga)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -errno;

    int error;
    if (connect(fd, (struct sockaddr *)&qga->address, sizeof qga->address))
        error = -errno;
    else
        error = qb_loop_poll_add(qga->loop, QB_LOOP_MED, fd, POLLIN, qga, on_readable);
    if (error) {
        close(fd);
        return error;
    }

    qga->fd = fd;
    return 0;
}

/* Connects for the first call and sends the sync.  The command follows its reply. */
static void
start(void *arg)
{
    struct qga *qga = arg;
    qga->timer = 0;

    int error = connect_once(qga);
    if (error == -EAGAIN) {
        start_in(qga, RETRY_MS); /* other clients fill the socket's backlog */
        return;
    }
    if (error) {
        char why[128];
        snprintf(why, sizeof why, "cannot connect to the guest agent: %s", bot_strerror(error));
        finish(qga->calls, error, NULL, why);
        return;
    }

    /* 0xff makes the agent drop a command that an earlier client left unfinished. */
    char line[128];
    qga->stream.token = ++qga->token;
    snprintf(line, sizeof line,
             "\xff{\"execute\":\"guest-sync-delimited\",\"arguments\":{\"id\":%u}}\n", qga->token);
    send_line(qga, line);
}

int
qga_call(struct qga *qga, const char *command, uint32_t timeout_ms, qga_done *done, void *arg)
{
    return qga_call_with(qga, command, NULL, timeout_ms, done, arg);
}

int
qga_call_with(struct qga *qga, const char *command, qga_arguments *arguments, uint32_t timeout_ms,
              qga_done *done, void *arg)
{
    if (qga->closing)
        return -ECANCELED;

    struct call *call = malloc(sizeof *call);
    if (!call)
        return -ENOMEM;
    *call = (struct call){
        .qga = qga, .command = command, .arguments = arguments, .done = done, .arg = arg
    };
    if (qb_loop_timer_add(qga->loop, QB_LOOP_MED, timeout_ms * NS_PER_MS, call, on_deadline,
                          &call->deadline)) {
        free(call);
        return -ENOMEM;
    }

    struct call **link = &qga->calls;
    while (*link)
        link = &(*link)->next;
    *link = call;
    if (qga->count++ == 0)
        start_in(qga, 0);
    return 0;
}

unsigned
qga_queued(const struct qga *qga)
{
    return qga->count;
}

const struct sockaddr_un *
qga_address(const struct qga *qga)
{
    return &qga->address;
}

struct qga *
qga_new(qb_loop_t *loop, const char *path)
{
    struct qga *qga;
    if (strlen(path) >= sizeof qga->address.sun_path)
        return NULL;
    qga = malloc(sizeof *qga);
    if (!qga)
        return NULL;

    /* Tokens differ from those of an earlier botellad, whose replies may still come. */
    *qga = (struct qga){ .loop = loop, .fd = -1, .token = (uint32_t)clock_now_ns() };
    qga->address.sun_family = AF_UNIX;
    text_copy(qga->address.sun_path, path);
    return qga;
}

void
qga_free(struct qga *qga)
{
    if (!qga)
        return;

    qga->closing = true;
    for (struct call *call = qga->calls, *next; call; call = next) {
        next = call->next;
        finish(call, -ECANCELED, NULL, "the guest has stopped or left this host");
    }
    free(qga);
}
