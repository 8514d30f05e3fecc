/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/op_serve.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

static struct op *served;
static struct rpc_message call;
static int cancel_fd = -1;

static void
on_sigterm(int number)
{
    const uint64_t one = 1;
    int saved = errno;
    (void)number;
    served->cancelled = true;
    (void)!write(cancel_fd, &one, sizeof one);
    errno = saved;
}

bool
op_serve_cancelled(void)
{
    return served && served->cancelled;
}

int
op_serve_cancel_fd(void)
{
    return cancel_fd;
}

/* It peeks before it reads, as what follows the line must stay in the socket. */
int
op_serve_receive(struct rpc_message *ret_message)
{
    CLEANUP_FREE char *line = malloc(RPC_LINE_MAX);
    if (!line)
        return -ENOMEM;

    size_t size = 0;
    while (!size || line[size - 1] != '\n') {
        char *at = line + size;
        ssize_t peeked = recv(HELPER_FD, at, RPC_LINE_MAX - size, MSG_PEEK);
        if (peeked <= 0)
            return BOT_EPROTO;

        const char *end = memchr(at, '\n', (size_t)peeked);
        ssize_t got = read(HELPER_FD, at, (size_t)(end ? end + 1 - at : peeked));
        if (got <= 0)
            return BOT_EPROTO;
        size += (size_t)got;
    }

    const char *why;
    return rpc_message_parse(line, size - 1, ret_message, &why);
}

/* 'body' is taken over. */
static int
send_message(enum rpc_kind kind, json_int_t id, json_t *body)
{
    CLEANUP_FREE char *line = NULL;
    size_t size = 0;
    int error = rpc_message_line(kind, id, NULL, body, &line, &size);
    if (error)
        return error;

    for (size_t done = 0; done < size;) {
        ssize_t written = write(HELPER_FD, line + done, size - done);
        if (written < 0) {
            served->cancelled = true;
            return -errno;
        }
        done += (size_t)written;
    }
    return 0;
}

static void
send_progress(const json_t *progress)
{
    send_message(RPC_PROGRESS, call.id, json_incref((json_t *)progress));
}

void
op_serve_answer(struct op *op, json_int_t id, int error)
{
    if (!error) {
        error = send_message(RPC_RESULT, id, json_incref(op->result));
        if (!error)
            return;
        op_reword(op, error, "cannot send the result: %s", bot_strerror(error));
    }
    send_message(RPC_ERROR, id, rpc_error_body(error, op_why(op, error)));
}

static bool
read_call(struct op *op)
{
    struct stat status;
    if (fstat(HELPER_FD, &status) || fcntl(HELPER_FD, F_SETFD, FD_CLOEXEC))
        return false;

    if (S_ISSOCK(status.st_mode)) {
        op->send_progress = send_progress;
        return !op_serve_receive(&call) && call.kind == RPC_CALL;
    }

    FILE *file = fdopen(HELPER_FD, "r"); /* json_loadfd() reads byte by byte */
    if (!file)
        return false;
    call.body = call.root = json_loadf(file, 0, NULL);
    (void)fclose(file);
    return call.body != NULL;
}

int
op_serve(struct op *op, int (*run)(struct op *op, const char *call), enum op_cancel cancel)
{
    served = op;
    signal(SIGPIPE, SIG_IGN);
    if (cancel != OP_BY_SOCKET)
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (cancel == OP_BY_SIGTERM) {
        const struct sigaction action = { .sa_handler = on_sigterm, .sa_flags = SA_RESTART };
        cancel_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        sigaction(SIGTERM, &action, NULL);
    }

    if (!read_call(op)) {
        fprintf(stderr, "%s is started by botellad, not by hand; see: botella --help\n",
                program_invocation_short_name);
        return 2;
    }

    op->args = call.body;
    op->result = json_object();
    int error = run(op, call.name);

    bool failed = false;
    if (call.name) {
        op_serve_answer(op, call.id, error);
    } else {
        if (error)
            json_object_set_new(op->result, "error", rpc_json_text(op_why(op, error)));
        failed = json_dumpfd(op->result, HELPER_FD + 1, JSON_COMPACT) != 0;
    }

    /* The caller closes first, so that a late message of its own cannot make it lose the answer. */
    for (char rest[256]; cancel == OP_BY_SOCKET && read(HELPER_FD, rest, sizeof rest) > 0;)
        continue;

    json_decref(op->result);
    rpc_message_clear(&call);
    return failed;
}
