/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/hook.h"

#include "backup/target/url.h"
#include "base/clock.h"
#include "base/scope.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define POLL_MS 20
#define GRACE_MS 2000
#define VARIABLES_MAX 16
#define SEARCH_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

static int
check_program(const char *program, struct target_error *why)
{
    struct stat status;
    if (stat(program, &status))
        return target_fail(why, BOT_ECONFIG, "cannot run %s: %m", program);
    if ((status.st_uid != 0 && status.st_uid != geteuid()) || status.st_mode & 022)
        return target_fail(why, BOT_ECONFIG,
                           "%s must belong to root and must not be writable by others", program);
    return 0;
}

/* Returns 0 or an errno value. */
static int
spawn(const struct hook *hook, int input, int output, pid_t *ret_pid)
{
    char *variables[VARIABLES_MAX + 2] = { (char *)SEARCH_PATH };
    const char *name;
    json_t *value;
    size_t count = 1;
    json_object_foreach((json_t *)hook->environment, name, value) {
        if (count > VARIABLES_MAX)
            break;
        if (asprintf(&variables[count], "%s=%s", name, json_string_value(value)) > 0)
            count++;
    }
    variables[count] = NULL;

    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
    posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);

    /* A session of its own lets await() end the program together with its children. */
    posix_spawnattr_t attributes;
    sigset_t signals;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(&attributes, &signals);
    sigfillset(&signals);
    posix_spawnattr_setsigdefault(&attributes, &signals);

    int error = posix_spawn(ret_pid, hook->program, &actions, &attributes,
                            (char *[]){ (char *)hook->program, NULL }, variables);

    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    while (count > 1)
        free(variables[--count]);
    return error;
}

/* Does not reap it, so that its process group cannot be reused. */
static bool
has_ended(pid_t pid)
{
    siginfo_t info = { 0 };
    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) || info.si_pid;
}

static int
await(const struct hook *hook, pid_t pid, int *ret_status)
{
    uint64_t until = clock_now_ms() + (uint64_t)hook->timeout_ms;
    int error = 0;
    while (!error && !has_ended(pid)) {
        if (hook->cancelled && hook->cancelled(hook->data))
            error = -ECANCELED;
        else if (clock_now_ms() >= until)
            error = -ETIMEDOUT;
        else
            clock_sleep_ms(POLL_MS);
    }

    if (error) {
        kill(-pid, SIGTERM);
        for (until = clock_now_ms() + GRACE_MS; !has_ended(pid) && clock_now_ms() < until;)
            clock_sleep_ms(POLL_MS);
        kill(-pid, SIGKILL);
    }

    if (TEMP_FAILURE_RETRY(waitpid(pid, ret_status, 0)) < 0)
        return -errno;
    return error;
}

static void
keep_output(struct hook *hook, int fd)
{
    off_t start = MAX_OF(lseek(fd, 0, SEEK_END) - (HOOK_OUTPUT_SIZE - 1), 0);
    ssize_t size = MAX_OF(pread(fd, hook->output, HOOK_OUTPUT_SIZE - 1, start), 0);
    while (size && hook->output[size - 1] == '\n')
        size--;
    hook->output[size] = 0;
}

int
hook_run(struct hook *hook, struct target_error *why)
{
    CLEANUP_CLOSE int input = memfd_create("hook-input", MFD_CLOEXEC);
    CLEANUP_CLOSE int output = memfd_create("hook-output", MFD_CLOEXEC);

    hook->output[0] = 0;
    int error = check_program(hook->program, why);
    if (error)
        return error;
    if (input < 0 || output < 0 || json_dumpfd(hook->input, input, JSON_COMPACT) ||
        lseek(input, 0, SEEK_SET))
        return target_fail(why, -EIO, "cannot prepare the input of %s: %m", hook->program);

    pid_t pid;
    error = spawn(hook, input, output, &pid);
    if (error)
        return target_fail(why, BOT_ECONFIG, "cannot run %s: %s", hook->program, strerror(error));

    int status = 0;
    error = await(hook, pid, &status);
    keep_output(hook, output);

    if (error == -ETIMEDOUT)
        return target_fail(why, error, "%s did not finish within hook-timeout", hook->program);
    if (error)
        return target_fail(why, error, "%s: %s", hook->program, bot_strerror(error));
    if (WIFSIGNALED(status))
        return target_fail(why, -EIO, "%s was killed by signal %d", hook->program,
                           WTERMSIG(status));
    if (WEXITSTATUS(status))
        return target_fail(why, -EIO, "%s exited with status %d", hook->program,
                           WEXITSTATUS(status));
    return 0;
}
