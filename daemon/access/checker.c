/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/access/checker.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>

#define PROGRAM "botella-login"
#define REAP_MS 5

/* The one of the same build tree or installation comes first. */
static void
find_program(char path[PATH_MAX])
{
    static const char *const places[] = { "../access", "../libexec/botella" };
    char self[PATH_MAX] = "";
    const char *folder = readlink("/proc/self/exe", self, sizeof self - 1) > 0 ? dirname(self)
                                                                               : NULL;
    for (size_t i = 0; folder && i < ARRAY_SIZE(places); i++)
        if (snprintf(path, PATH_MAX, "%s/%s/" PROGRAM, folder, places[i]) < PATH_MAX &&
            access(path, X_OK) == 0)
            return;
    snprintf(path, PATH_MAX, "%s", BOTELLA_LIBEXECDIR "/" PROGRAM);
}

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
    char path[PATH_MAX];
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return -errno;
    find_program(path);
    const struct process_options options = {
        .argv = (char *[]){ path, NULL },
        .fds = &ends[1],
        .fd_count = 1,
        .output = -1,
    };
    const struct rpc_conn_config config = {
        .loop = checker->agent->loop,
        .fd = ends[0],
        .closed = on_closed,
        .data = checker,
    };
    int error = fcntl(ends[0], F_SETFL, O_NONBLOCK) ? -errno : 0;
    if (!error)
        error = process_start(&options, &checker->process);
    checker->running = !error;
    close(ends[1]);
    if (!error)
        error = rpc_conn_open(&config, &checker->conn);
    if (error)
        close(ends[0]);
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
