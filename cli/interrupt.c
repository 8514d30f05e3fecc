/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/interrupt.h"

#include "base/table.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* A task that has just ended cannot be cancelled either, but its outcome is on the way. */
static bool
has_ended(struct command *command)
{
    json_t *task = NULL, *args = json_pack("{s:s}", "task", command->task);
    bool ended = command_call_aside(command, "task.show", args, &task) == 0 &&
                 !json_says(task, "state", "running");
    json_decref(task);
    return ended;
}

static void
cancel_task(void *arg)
{
    struct command *command = arg;
    const char *task = command->task;
    json_t *result = NULL;
    if (!task[0]) {
        fprintf(stderr, "waiting for botellad; press Ctrl-C again to exit without cancelling\n");
        command->task_known = cancel_task;
        return;
    }
    fprintf(stderr, "cancelling task %s; press Ctrl-C again to exit without waiting\n", task);
    int error = command_call_aside(command, "task.cancel",
                                   json_pack("{s:s, s:b}", "task", task, "no_wait", true), &result);
    json_decref(result);
    if (!error || has_ended(command))
        return;
    fprintf(stderr, "Task %s continues. To follow it: botella task wait %s\n", task, task);
    raise(SIGINT);
}

void
interrupt_cancels_task(struct command *command)
{
    command->task[0] = '\0';
    command_on_interrupt(command, cancel_task, command);
}

void
interrupt_restore(struct command *command)
{
    struct signalfd_siginfo late;
    sigset_t set;
    if (!command->interrupted)
        return;
    /* A Ctrl-C that came with the answer must not hide the outcome. */
    (void)!read(command->interrupt_fd, &late, sizeof late);
    close(command->interrupt_fd);
    command->interrupted = NULL;
    command->task_known = NULL;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    (void)sigprocmask(SIG_UNBLOCK, &set, NULL);
}
