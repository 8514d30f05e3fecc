/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/runner.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/loop.h"
#include "base/scope.h"
#include "base/stall.h"
#include "base/table.h"
#include "base/text.h"
#include "base/thread.h"
#include "base/time_limit.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

#define POLL_MS 500
#define EXIT_MS 1000 /* for a killed process to exit */
#define STOP_MS 100
#define WAIT_MAX_MS ((uint64_t)UINT32_MAX)
#define STOPPING "botellad is stopping"

struct run {
    struct run *next;
    struct runner *runner;
    struct run_config config;
    qb_loop_timer_handle timer, poll_timer;
    json_t *progress; /* the latest */
    bool ending;      /* 'timer' no longer is the deadline */
    bool cancelled, timed_out;
    int error;
    char message[1024];
    json_t *result;

    /* A thread. */
    struct loop_inbox *inbox;
    pthread_mutex_t mutex; /* over 'reply', 'waiting', 'abandoned', and posting to 'inbox' */
    pthread_cond_t replied;
    int (*step)(struct run *run, void *arg);
    void *step_arg;
    int reply;
    bool waiting, abandoned;
    atomic_uint_fast64_t copy_steps; /* odd during one */
    struct stall stall;

    /* A process. */
    struct process process;
    struct rpc_conn *conn;
    int socket; /* of 'conn' */
    int output; /* of a call without a name */
    int status;
    bool exited;
};

static _Thread_local struct run *current;

static void cancel_process(struct run *run);

static void
stop_timer(const struct run *run, qb_loop_timer_handle *timer)
{
    if (*timer)
        (void)qb_loop_timer_del(run->runner->loop, *timer);
    *timer = 0;
}

static void
set_timer(struct run *run, qb_loop_timer_handle *timer, uint64_t ms, void (*fn)(void *data))
{
    stop_timer(run, timer);
    if (qb_loop_timer_add(run->runner->loop, QB_LOOP_MED, ms * NS_PER_MS, run, fn, timer))
        abort(); /* the caller would wait forever */
}

static void
run_free(struct run *run)
{
    process_forget(&run->process);
    scope_close(&run->output);
    json_decref(run->progress);
    json_decref(run->result);
    pthread_mutex_destroy(&run->mutex);
    pthread_cond_destroy(&run->replied);
    free(run);
}

static void
detach(struct run *run)
{
    struct run **link = &run->runner->first;
    while (*link != run)
        link = &(*link)->next;
    *link = run->next;
    run->runner->count--;
    stop_timer(run, &run->timer);
    stop_timer(run, &run->poll_timer);
    if (run->config.request && run->config.cancellable)
        rpc_request_on_gone(run->config.request, NULL, NULL);
}

static void
deliver(struct run *run)
{
    detach(run);
    /* A helper that is cancelled may still answer, with a report of what it has left undone. */
    if (run->timed_out && (run->error == -ECANCELED || (!run->error && run->config.process.call))) {
        char time[32], detail[sizeof run->message];
        text_copy(detail, run->message);
        run->error = -ETIMEDOUT;
        snprintf(run->message, sizeof run->message, "cancelled after %s without progress%s%.900s",
                 text_duration(run->config.idle_ms, time, sizeof time), *detail ? ": " : "",
                 detail);
    }
    run->config.done(run->config.arg,
                     &(struct rpc_answer){ run->error, run->message, run->result });
    run_free(run);
}

static void
cancel(void *data)
{
    struct run *run = data;
    if (run->ending)
        return;
    run->ending = run->cancelled = true;
    stop_timer(run, &run->timer);
    if (!run->config.thread.work)
        cancel_process(run);
    else if (run->config.thread.cancel)
        run->config.thread.cancel(run->config.arg);
}

static void
on_idle(void *data)
{
    struct run *run = data;
    run->timer = 0;
    run->timed_out = true;
    cancel(run);
}

static void
on_progress(void *data, json_t *progress)
{
    struct run *run = data;
    if (run->config.idle_ms && !run->ending && !json_equal(progress, run->progress)) {
        json_decref(run->progress);
        run->progress = json_deep_copy(progress);
        uint64_t wait_ms = (uint64_t)json_integer_value(json_object_get(progress, "wait_ms"));
        uint64_t bytes = (uint64_t)json_integer_value(json_object_get(progress, "total_bytes"));
        wait_ms += time_limit_ms(0, TIME_LIMIT_COPY, bytes / 100); /* until the next percent */
        set_timer(run, &run->timer, run->config.idle_ms + MIN_OF(wait_ms, WAIT_MAX_MS), on_idle);
    }
    if (run->config.observe)
        run->config.observe(run->config.arg, progress);
    if (run->config.request)
        rpc_request_progress(run->config.request, json_incref(progress));
}

/* --- on a thread ------------------------------------------------------------------------------ */

void
run_reply(struct run *run, int result)
{
    SCOPED_LOCK(&run->mutex);
    run->reply = result;
    run->waiting = false;
    pthread_cond_signal(&run->replied);
}

static void
on_step(void *data)
{
    struct run *run = data;
    int result = run->abandoned ? -ESHUTDOWN : run->step(run, run->step_arg);
    if (result != RUN_LATER)
        run_reply(run, result);
}

int
run_on_loop(int (*step)(struct run *run, void *arg), void *arg)
{
    struct run *run = current;
    SCOPED_LOCK(&run->mutex);
    run->step = step;
    run->step_arg = arg;
    run->waiting = true;
    int error = run->abandoned ? -ESHUTDOWN : loop_inbox_post(run->inbox, on_step, run);
    while (!error && run->waiting)
        pthread_cond_wait(&run->replied, &run->mutex);
    return error ? error : run->reply;
}

static int
progress_step(struct run *run, void *progress)
{
    json_auto_t *copy = json_deep_copy(progress);
    on_progress(run, copy);
    return 0;
}

void
run_progress(const json_t *progress)
{
    (void)run_on_loop(progress_step, (void *)progress);
}

void
run_copying(bool is_in_step)
{
    if (current && current->copy_steps % 2 != is_in_step)
        current->copy_steps++;
}

static void
watch_copy(struct run *run)
{
    uint64_t steps = run->copy_steps;
    if (stall_note(&run->stall, steps, array_time_ms()) < STALL_MS || steps % 2 == 0)
        return;

    void (*stalled)(void *arg) = run->config.thread.stalled;
    cancel(run);
    if (run->config.request && run->config.cancellable)
        rpc_request_on_gone(run->config.request, NULL, NULL);
    run->config.request = NULL;
    run->config.thread.stalled = NULL;
    stalled(run->config.arg);
}

static void
on_poll(void *data)
{
    struct run *run = data;
    run->poll_timer = 0;
    set_timer(run, &run->poll_timer, POLL_MS, on_poll);

    if (run->config.thread.stalled)
        watch_copy(run);
    if (run->config.thread.poll) {
        json_auto_t *progress = run->config.thread.poll(run->config.arg);
        on_progress(run, progress);
    }
}

static void
drop(struct run *run)
{
    run->config.thread.drop(run->config.arg);
    run_free(run);
}

static void
on_worked(void *data)
{
    struct run *run = data;
    pthread_mutex_lock(&run->mutex); /* waits until the thread has let go of the run */
    bool abandoned = run->abandoned;
    pthread_mutex_unlock(&run->mutex);
    if (abandoned) {
        drop(run);
        return;
    }
    loop_inbox_close(run->inbox);
    deliver(run);
}

static void *
thread_main(void *data)
{
    struct run *run = current = data;
    run->error = run->config.thread.work(run->config.arg);
    pthread_mutex_lock(&run->mutex);
    bool abandoned = run->abandoned;
    if (!abandoned && loop_inbox_post(run->inbox, on_worked, run))
        abort(); /* the caller would wait forever */
    pthread_mutex_unlock(&run->mutex);
    if (abandoned)
        drop(run);
    return NULL;
}

static int
start_thread(struct run *run)
{
    int error = loop_inbox_open(run->runner->loop, &run->inbox);
    if (!error)
        error = thread_detach(thread_main, run);
    if (error)
        loop_inbox_close(run->inbox);
    return error;
}

static void
abandon_thread(struct run *run)
{
    struct loop_inbox *inbox = run->inbox;
    struct rpc_request *request = run->config.request;
    cancel(run);
    detach(run);
    pthread_mutex_lock(&run->mutex);
    run->abandoned = true; /* the thread may free the run from now on */
    pthread_mutex_unlock(&run->mutex);
    loop_inbox_close(inbox);
    if (request)
        rpc_request_error(request, BOT_EUNKNOWN, STOPPING ": the outcome is unknown");
}

/* --- in a process ----------------------------------------------------------------------------- */

static void
hang_up(struct run *run)
{
    struct rpc_conn *conn = run->conn;
    run->conn = NULL;
    rpc_conn_close(conn);
}

static void
read_output(struct run *run)
{
    run->result = lseek(run->output, 0, SEEK_SET) ? NULL : json_loadfd(run->output, 0, NULL);
    const char *failure = rpc_args_text(run->result, "error");
    if (run->result)
        run->error = failure ? -EIO : 0;
    snprintf(run->message, sizeof run->message, "%s", failure ? failure : "");
}

static void
explain_loss(struct run *run)
{
    const char *name = helper_name(run->config.process.helper);
    char text[64];
    int code = WIFEXITED(run->status) ? WEXITSTATUS(run->status) : 0;
    if (run->timed_out) {
        snprintf(run->message, sizeof run->message, "%s: timed out", name);
    } else if (run->runner->stopped || run->cancelled) {
        run->error = -ECANCELED;
        snprintf(run->message, sizeof run->message, "%s", run->cancelled ? "cancelled" : STOPPING);
    } else if (code == PROCESS_NOT_FOUND || code == PROCESS_NOT_EXECUTABLE) {
        run->error = code == PROCESS_NOT_FOUND ? -ENOENT : -ENOEXEC;
        snprintf(run->message, sizeof run->message, "cannot start %s: %s", name,
                 code == PROCESS_NOT_FOUND ? bot_strerror(-ENOENT) : "it is not executable");
    } else if (run->status || !run->message[0]) {
        snprintf(run->message, sizeof run->message, "%s exited unexpectedly: %s%s", name,
                 WIFSIGNALED(run->status) ? "killed by " : "",
                 process_status_text(run->status, text, sizeof text));
    }
}

static void
finish_process(void *data)
{
    struct run *run = data;
    run->timer = 0;
    hang_up(run);
    if (!run->exited) {
        (void)qb_loop_poll_del(run->runner->loop, run->process.pidfd);
        if (!process_ended(&run->process, &run->status))
            process_abandon(&run->process);
    }
    if (run->output >= 0)
        read_output(run);
    if (run->error == BOT_EUNKNOWN)
        explain_loss(run);
    deliver(run);
}

static void
kill_process(void *data)
{
    struct run *run = data;
    run->timer = 0;
    (void)process_signal(&run->process, SIGKILL);
    set_timer(run, &run->timer, EXIT_MS, finish_process);
}

static void
cancel_process(struct run *run)
{
    if (!run->config.process.watches_socket)
        (void)process_signal(&run->process, SIGTERM);
    else if (run->conn)
        rpc_conn_event(run->conn, "cancel", json_object());
    set_timer(run, &run->timer, array_time_scale(run->config.process.grace_ms), kill_process);
}

static void
await_exit(void *data)
{
    struct run *run = data;
    run->timer = 0;
    hang_up(run);
    if (run->exited)
        finish_process(run);
    else
        set_timer(run, &run->timer, array_time_scale(run->config.process.grace_ms), kill_process);
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct run *run = data;
    run->ending = true;
    run->error = answer->error;
    run->result = json_incref(answer->result);
    snprintf(run->message, sizeof run->message, "%s", answer->message);
    set_timer(run, &run->timer, 0, await_exit);
}

static void
on_closed(void *data, int error)
{
    (void)error;
    ((struct run *)data)->conn = NULL;
}

/* Its answer may still be unread.  The shutdown lets the connection end after that, even if a
 * child of the process has inherited the socket. */
static int32_t
on_exited(int32_t fd, int32_t events, void *data)
{
    struct run *run = data;
    (void)events;
    (void)qb_loop_poll_del(run->runner->loop, fd);
    (void)process_ended(&run->process, &run->status);
    run->ending = run->exited = true;
    if (run->conn)
        (void)shutdown(run->socket, SHUT_RD);
    else
        set_timer(run, &run->timer, 0, finish_process);
    return 0;
}

/* Unlike a message, a file has no size limit. */
static int
start_with_files(struct run *run, int log)
{
    char path[PATH_MAX];
    CLEANUP_FREE char *text = json_dumps(run->config.process.args, JSON_COMPACT);
    CLEANUP_CLOSE int input = memfd_create("helper-input", MFD_CLOEXEC);
    run->output = memfd_create("helper-output", MFD_CLOEXEC);
    if (input < 0 || run->output < 0)
        return -errno;
    if (!text || pwrite(input, text, strlen(text), 0) != (ssize_t)strlen(text))
        return -ENOMEM;
    const struct process_options options = {
        .argv = (char *[]){ helper_path(run->config.process.helper, path), NULL },
        .fds = (int[]){ input, run->output },
        .fd_count = 2,
        .output = log,
    };
    return process_start(&options, &run->process);
}

static int
start_with_socket(struct run *run, int log)
{
    int fd = run->socket = helper_start(run->config.process.helper, log, &run->process);
    if (fd < 0)
        return fd;
    const struct rpc_conn_config config = {
        .loop = run->runner->loop, .fd = fd, .closed = on_closed, .data = run
    };
    int error = fcntl(fd, F_SETFL, O_NONBLOCK) ? -errno : rpc_conn_open(&config, &run->conn);
    if (error) {
        close(fd);
        return error;
    }
    return rpc_conn_call(run->conn, run->config.process.call, json_incref(run->config.process.args),
                         0, &(struct rpc_callback){ on_answer, on_progress, run });
}

static int
start_process(struct run *run)
{
    int log = run->config.process.quiet ? -1 : STDERR_FILENO;
    run->error = BOT_EUNKNOWN;
    int error = run->config.process.call ? start_with_socket(run, log) : start_with_files(run, log);
    if (!error)
        error = qb_loop_poll_add(run->runner->loop, QB_LOOP_MED, run->process.pidfd, POLLIN, run,
                                 on_exited);
    if (error && run->process.pid) {
        hang_up(run);
        stop_timer(run, &run->timer);
        process_discard(&run->process);
    }
    return error;
}

static void
stop_process(struct run *run)
{
    if (!run->exited && !run->config.process.watches_socket) {
        (void)process_signal(&run->process, SIGKILL);
        (void)poll(&(struct pollfd){ .fd = run->process.pidfd, .events = POLLIN }, 1, STOP_MS);
    }
    stop_timer(run, &run->timer);
    finish_process(run);
}

/* --- starting and stopping -------------------------------------------------------------------- */

static int
start(struct runner *runner, const struct run_config *config)
{
    if (runner->stopped)
        return -ESHUTDOWN;
    if (runner->limit && runner->count >= runner->limit)
        return -EBUSY;
    struct run *run = malloc(sizeof *run);
    if (!run)
        return -ENOMEM;
    *run = (struct run){
        .next = runner->first,
        .runner = runner,
        .config = *config,
        .mutex = PTHREAD_MUTEX_INITIALIZER,
        .replied = PTHREAD_COND_INITIALIZER,
        .process = PROCESS_NONE,
        .output = -1,
        .status = -1,
    };
    int error = config->thread.work ? start_thread(run) : start_process(run);
    if (error) {
        run_free(run);
        return error;
    }
    runner->first = run;
    runner->count++;
    if (config->ret_run)
        *config->ret_run = run;
    if (config->thread.poll || config->thread.stalled)
        set_timer(run, &run->poll_timer, POLL_MS, on_poll);
    if (config->idle_ms)
        set_timer(run, &run->timer, config->idle_ms, on_idle);
    if (config->request && config->cancellable)
        rpc_request_on_gone(config->request, cancel, run);
    return 0;
}

bool
run_start(struct runner *runner, const struct run_config *config)
{
    char why[200] = STOPPING;
    int error = start(runner, config);
    if (!error)
        return true;
    if (error == -EBUSY && runner->limit)
        snprintf(why, sizeof why,
                 "the limit of %u concurrent %s is reached on this host; try again later",
                 runner->limit, runner->what);
    else if (!runner->stopped)
        snprintf(why, sizeof why, "cannot start %s: %s",
                 config->thread.work ? "a thread" : helper_name(config->process.helper),
                 bot_strerror(error));
    config->done(config->arg, &(struct rpc_answer){ error, why, NULL });
    return false;
}

void
run_cancel(struct run *run)
{
    cancel(run);
}

int
run_call_process(struct run *run, const char *call, json_t *args,
                 const struct rpc_callback *callback)
{
    if (run->conn)
        return rpc_conn_call(run->conn, call, args, 0, callback);
    json_decref(args);
    return -ENOTCONN;
}

void
runner_stop(struct runner *runner)
{
    runner->stopped = true;
    for (struct run *run = runner->first, *next; run; run = next) {
        next = run->next;
        if (run->config.thread.work)
            abandon_thread(run);
        else
            stop_process(run);
    }
}
