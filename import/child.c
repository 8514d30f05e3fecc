/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/child.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "import/fd.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#define OUTPUT_MAX (16 << 20)
#define CHECK_MS 1000
#define EXIT_NO_JAIL 125

/* Either a program or a function. */
struct work {
    const char *program;
    const char *const *argv;
    child_function *function;
    const json_t *args;
};

void
child_progress(uint64_t done, uint64_t total)
{
    static uint64_t last_ms;
    if (!total || clock_now_ms() - last_ms < 100)
        return;
    last_ms = clock_now_ms();
    dprintf(STDOUT_FILENO, "(%.2f/100%%)\r", 100 * (double)done / (double)total); /* as qemu-img */
}

static int
run_function(const struct work *work)
{
    struct why why = { "" };
    json_t *result = NULL;
    int error = work->function(work->args, &result, &why);
    json_t *answer = json_pack("{s:i, s:o, s:o?}", "error", error, "message",
                               rpc_json_text(why.text), "result", result);
    char *text = json_dumps(answer, JSON_COMPACT);
    return !text || dprintf(STDOUT_FILENO, "%s", text) < 0;
}

static int
child_main(const struct jail *jail, const struct work *work, bool isolated, int output, int errors)
{
    static const char *const environment[] = { "LC_ALL=C", "PATH=/bin", NULL };
    if (dup2(output, STDOUT_FILENO) < 0 || dup2(errors, STDERR_FILENO) < 0 ||
        (jail->fuse_fd && dup2(jail->fuse_fd, JAIL_FUSE_FD) < 0))
        return EXIT_NO_JAIL;
    closefrom(jail->fuse_fd ? JAIL_FUSE_FD + 1 : JAIL_FUSE_FD);
    const char *failed = jail_enter(jail, work->program, isolated);
    if (failed) {
        dprintf(STDERR_FILENO, "cannot set up the sandbox: %s: %m", failed);
        return EXIT_NO_JAIL;
    }
    if (!work->program)
        return run_function(work);
    execve(work->program, (char *const *)work->argv, (char *const *)environment);
    dprintf(STDERR_FILENO, "%s: %m", work->program);
    return EXIT_NO_JAIL;
}

static int
start(struct job *job, const struct jail *jail, const struct work *work, struct child *ret_child)
{
    int ends[2];
    bool isolated;
    CLEANUP_CLOSE int errors = memfd_create("stderr", MFD_CLOEXEC);
    if (errors < 0 || pipe2(ends, O_CLOEXEC))
        return WHY_ERRNO(&job->why, "cannot start a process");
    CLEANUP_CLOSE int from_child = ends[0];
    CLEANUP_CLOSE int to_parent = ends[1];
    pid_t pid = jail_fork(&isolated);
    if (pid < 0)
        return WHY_ERRNO(&job->why, "cannot start a process");
    if (!pid)
        _exit(child_main(jail, work, isolated, to_parent, errors));
    *ret_child = (struct child){ pid, fd_keep(&from_child), fd_keep(&errors) };
    return 0;
}

int
child_start(struct job *job, const struct jail *jail, child_function *function, const json_t *args,
            struct child *ret_child)
{
    return start(job, jail, &(struct work){ .function = function, .args = args }, ret_child);
}

static int
start_qemu_img(struct job *job, const struct jail *jail, const char *const *argv,
               struct child *ret_child)
{
    static const char *const folders[] = {
        "/usr/local/bin",
        "/usr/local/sbin",
        "/usr/bin",
        "/usr/sbin",
    };
    char path[PATH_MAX], program[PATH_MAX];
    for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
        snprintf(path, sizeof path, "%s/%s", folders[i], argv[0]);
        if (!access(path, X_OK) && realpath(path, program))
            return start(job, jail, &(struct work){ program, argv }, ret_child);
    }
    return WHY(&job->why, -ENOPKG, "%s is not installed: install the package qemu-utils", argv[0]);
}

/* Returns the wait status. */
static int
reap(struct child *child, struct why *why)
{
    char text[600];
    int status = 0;
    while (waitpid(child->pid, &status, 0) < 0 && errno == EINTR)
        continue;
    off_t from = MAX_OF(lseek(child->errors, 0, SEEK_END) - (off_t)sizeof text + 1, (off_t)0);
    ssize_t size = pread(child->errors, text, sizeof text - 1, from);
    while (size > 0 && text[size - 1] == '\n')
        size--;
    if (why)
        why_set(why, "%.*s", size < 0 ? 0 : (int)size, text);
    close(child->output);
    close(child->errors);
    child->pid = 0;
    return status;
}

void
child_stop(struct child *child, struct why *why)
{
    if (!child->pid)
        return;
    kill(child->pid, SIGKILL);
    (void)reap(child, why);
}

/* Takes what ends with a carriage return out of 'text': that is progress. */
static size_t
take_progress(struct job *job, char *text, size_t size)
{
    char *end = memrchr(text, '\r', size);
    if (!end)
        return size;
    *end++ = '\0';
    const char *number = strrchr(text, '(');
    if (number)
        job_progress(job, strtod(number + 1, NULL));
    size -= (size_t)(end - text);
    memmove(text, end, size);
    return size;
}

static int
collect(struct job *job, const struct child *child, json_t **ret_json)
{
    struct pollfd fds[] = { { child->output, POLLIN }, { HELPER_FD, POLLIN } };
    CLEANUP_FREE char *text = malloc(OUTPUT_MAX);
    size_t size = 0;
    if (!text)
        return WHY(&job->why, -ENOMEM, "out of memory");
    while (size < OUTPUT_MAX) {
        if (poll(fds, ARRAY_SIZE(fds), CHECK_MS) < 0 && errno != EINTR)
            return WHY_ERRNO(&job->why, "poll");
        int error = job_check(job);
        if (error)
            return error;
        if (!fds[0].revents)
            continue;
        ssize_t got = read(child->output, text + size, OUTPUT_MAX - size);
        if (got <= 0) {
            if (ret_json)
                *ret_json = json_loadb(text, size, 0, NULL);
            return 0;
        }
        size = take_progress(job, text, size + (size_t)got);
    }
    return WHY(&job->why, -EFBIG, "the description of the source exceeds %d MiB", OUTPUT_MAX >> 20);
}

static int
finish(struct job *job, struct child *child, json_t **ret_json)
{
    int error = collect(job, child, ret_json);
    if (error) {
        child_stop(child, NULL);
        return error;
    }
    int status = reap(child, &job->why);
    if (WIFSIGNALED(status))
        return WHY(&job->why, -EIO, "the reading process died of signal %d: %s", WTERMSIG(status),
                   job->why.text);
    return WEXITSTATUS(status) == EXIT_NO_JAIL ? -ENOEXEC : WEXITSTATUS(status);
}

int
child_qemu_img(struct job *job, const struct jail *jail, const char *const *argv, json_t **ret_json)
{
    struct child child = { 0 };
    int error = start_qemu_img(job, jail, argv, &child);
    return error ? error : finish(job, &child, ret_json);
}

int
child_call(struct job *job, const struct jail *jail, child_function *function, const json_t *args,
           json_t **ret_result)
{
    struct child child = { 0 };
    json_auto_t *answer = NULL;
    int error = child_start(job, jail, function, args, &child);
    if (!error)
        error = finish(job, &child, &answer);
    if (error < 0)
        return error;
    if (error || !answer)
        return WHY(&job->why, -EIO, "the reading process has failed: %s", job->why.text);
    error = (int)json_integer_value(json_object_get(answer, "error"));
    if (error)
        return WHY(&job->why, error < 0 ? error : -EIO, "%s", json_str(answer, "message"));
    *ret_result = json_incref(json_object_get(answer, "result"));
    return 0;
}
