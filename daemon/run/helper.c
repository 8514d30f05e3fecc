/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/run/helper.h"

#include "base/clock.h"
#include "base/process.h"
#include "base/scope.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#define POLL_MS 50
#define EXIT_MS 1000

struct helper {
    struct helper *next;
    struct helpers *helpers;
    struct process process;
    int output;
    uint64_t until_ms;
    qb_loop_timer_handle timer;
    helper_done *done;
    void *data;
};

static const char *
name_of(const struct helpers *helpers)
{
    return strrchr(helpers->program, '/') + 1;
}

static void
fail(const struct helpers *helpers, const char *why, helper_done *done, void *data)
{
    json_t *result = json_pack("{s:o}", "error", json_sprintf("%s: %s", name_of(helpers), why));
    done(data, result);
    json_decref(result);
}

/* 'why' is the failure if the program has left no result. */
static void
finish(struct helper *helper, const char *why)
{
    struct helper **link = &helper->helpers->first;
    while (*link != helper)
        link = &(*link)->next;
    *link = helper->next;
    agent_timer_stop(helper->helpers->agent, &helper->timer);
    process_forget(&helper->process);
    json_t *result = lseek(helper->output, 0, SEEK_SET) ? NULL
                                                        : json_loadfd(helper->output, 0, NULL);
    close(helper->output);
    if (result)
        helper->done(helper->data, result);
    else
        fail(helper->helpers, why, helper->done, helper->data);
    json_decref(result);
    free(helper);
}

static void
on_poll(void *data)
{
    struct helper *helper = data;
    bool late = clock_now_ms() >= helper->until_ms;
    char text[64];
    int status;
    helper->timer = 0;
    if (process_ended(&helper->process, &status)) {
        finish(helper, late ? "timed out" : process_status_text(status, text, sizeof text));
        return;
    }
    if (late)
        process_signal(&helper->process, SIGKILL);
    agent_timer(helper->helpers->agent, &helper->timer, POLL_MS, on_poll, helper);
}

static void
find_program(const struct helpers *helpers, char ret_path[PATH_MAX])
{
    char self[PATH_MAX - 128] = "";
    char *tail = readlink("/proc/self/exe", self, sizeof self - 1) > 0
                     ? strstr(self, "/daemon/botellad")
                     : NULL;
    if (tail)
        *tail = '\0';
    snprintf(ret_path, PATH_MAX, "%s/%s", self, helpers->program);
    if (!tail || access(ret_path, X_OK))
        snprintf(ret_path, PATH_MAX, BOTELLA_LIBEXECDIR "/%s", name_of(helpers));
}

static int
start(struct helper *helper, const json_t *input)
{
    char program[PATH_MAX];
    CLEANUP_FREE char *text = json_dumps(input, JSON_COMPACT);
    CLEANUP_CLOSE int file = memfd_create("helper-input", MFD_CLOEXEC);
    helper->output = memfd_create("helper-output", MFD_CLOEXEC);
    if (file < 0 || helper->output < 0)
        return -errno;
    if (!text || pwrite(file, text, strlen(text), 0) != (ssize_t)strlen(text))
        return -ENOMEM;
    find_program(helper->helpers, program);
    const struct process_options options = {
        .argv = (char *[]){ program, NULL },
        .fds = (int[]){ file, helper->output },
        .fd_count = 2,
        .output = STDERR_FILENO,
    };
    return process_start(&options, &helper->process);
}

void
helper_run(struct helpers *helpers, json_t *input, uint64_t timeout_ms, helper_done *done,
           void *data)
{
    unsigned count = 0;
    for (const struct helper *other = helpers->first; other; other = other->next)
        count++;
    struct helper *helper = count < HELPERS_MAX ? malloc(sizeof *helper) : NULL;
    if (!helper) {
        json_decref(input);
        fail(helpers, "too many are running; try again later", done, data);
        return;
    }
    *helper = (struct helper){ .next = helpers->first,
                               .helpers = helpers,
                               .process = PROCESS_NONE,
                               .output = -1,
                               .until_ms = clock_now_ms() + timeout_ms,
                               .done = done,
                               .data = data };
    helpers->first = helper;
    int error = start(helper, input);
    json_decref(input);
    if (error)
        finish(helper, bot_strerror(error));
    else
        agent_timer(helpers->agent, &helper->timer, POLL_MS, on_poll, helper);
}

void
helpers_stop(struct helpers *helpers)
{
    while (helpers->first) {
        process_signal(&helpers->first->process, SIGKILL);
        (void)process_wait(&helpers->first->process, EXIT_MS, NULL);
        finish(helpers->first, "botellad is stopping");
    }
}
