/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/access/checker.h"

#include "base/helper.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>

#define REAP_MS 5

static void
reap(void *data)
{
    struct checker *checker = data;
    checker->timer = 0;
    rpc_conn_close(checker->conn);
    checker->conn = NULL;
    (void)process_signal(&checker->process, SIGKILL);
    if (!process_ended(&checker->process, NULL)) {
        agent_timer(checker->agent, &checker->timer, REAP_MS, reap, checker);
        return;
    }
    process_forget(&checker->process);
    /* 'done' may start the checker again, or free it. */
    const struct checker ended = *checker;
    checker->running = false;
    checker->result = NULL;
    ended.done(ended.arg, &(struct rpc_answer){ ended.error, ended.message, ended.result });
    json_decref(ended.result);
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct checker *checker = data;
    checker->error = answer->error;
    checker->result = json_incref(answer->result);
    snprintf(checker->message, sizeof checker->message, "%s", answer->message);
    agent_timer(checker->agent, &checker->timer, REAP_MS, reap, checker);
}

static void
on_closed(void *data, int error)
{
    (void)error;
    ((struct checker *)data)->conn = NULL;
}

static int
start_process(struct checker *checker)
{
    int fd = helper_start(HELPER_LOGIN, -1, &checker->process);
    if (fd < 0)
        return fd;
    checker->running = true;
    const struct rpc_conn_config config = {
        .loop = checker->agent->loop,
        .fd = fd,
        .closed = on_closed,
        .data = checker,
    };
    int error = fcntl(fd, F_SETFL, O_NONBLOCK) ? -errno : 0;

    if (!error)
        error = rpc_conn_open(&config, &checker->conn);
    if (error)
        close(fd);
    return error;
}

int
checker_start(struct checker *checker, const char *call, json_t *args, uint64_t timeout_ms)
{
    const struct rpc_callback callback = { .done = on_answer, .data = checker };
    int error = start_process(checker);
    if (!error)
        error = rpc_conn_call(checker->conn, call, json_incref(args), timeout_ms, &callback);
    json_decref(args);
    if (error)
        checker_abort(checker);
    return error;
}

void
checker_abort(struct checker *checker)
{
    if (!checker->running)
        return;
    rpc_conn_close(checker->conn);
    checker->conn = NULL;
    agent_timer_stop(checker->agent, &checker->timer);
    (void)process_signal(&checker->process, SIGKILL);
    (void)process_wait(&checker->process, 100, NULL);
    process_forget(&checker->process);
    json_decref(checker->result);
    checker->result = NULL;
    checker->running = false;
}
