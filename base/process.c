/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Starting and finding processes.
 *
 * Between fork and exec only what is async-signal-safe is done: everything is prepared before.  The child tells what
 * failed through a pipe that closes by itself when exec succeeds.
 */
#include "base/process.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/thread.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#define FD_HIGH 512         /* descriptors are moved up here before they go to their places */
#define OUTPUT_MAX (1u << 20)

/* --- starting ----------------------------------------------------------------------------------------------------- */

/* Reads "0-3,6"; false if it is not that. */
static bool
read_cpus(const char *text, cpu_set_t *set)
{
    CPU_ZERO(set);
    while (*text) {
        char *end;
        unsigned long first = strtoul(text, &end, 10), last = first;
        if (end == text)
            return false;
        if (*end == '-')
            last = strtoul(end + 1, &end, 10);
        for (unsigned long cpu = first; cpu <= last && cpu < CPU_SETSIZE; cpu++)
            CPU_SET(cpu, set);
        if (*end && *end != ',')
            return false;
        text = *end ? end + 1 : end;
    }
    return true;
}

/* Moves 'fd' out of the way of the places to be filled. */
static int
move_up(int fd)
{
    return fcntl(fd, F_DUPFD_CLOEXEC, FD_HIGH);
}

/* In the child: puts descriptors in their places.  Returns the pipe's new number or -1 with errno set. */
static int
place_fds(const struct process_options *options, int pipe_fd)
{
    int moved[PROCESS_FDS_MAX];
    pipe_fd = move_up(pipe_fd);
    int output = move_up(options->output);
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (pipe_fd < 0 || output < 0 || null < 0)
        return -1;
    for (size_t i = 0; i < options->fd_count; i++)
        if ((moved[i] = move_up(options->fds[i])) < 0)
            return -1;
    null = move_up(null);
    if (null < 0 || dup2(null, 0) < 0 || dup2(output, 1) < 0 || dup2(output, 2) < 0)
        return -1;
    for (size_t i = 0; i < options->fd_count; i++)
        if (dup2(moved[i], PROCESS_FD_FIRST + (int)i) < 0)
            return -1;
    return pipe_fd;
}

static int
enter_cgroups(const struct process_options *options)
{
    for (size_t i = 0; i < options->cgroup_count; i++)
        if (write(options->cgroup_fds[i], "0", 1) != 1)
            return -1;
    return 0;
}

/* The kernel counts locked memory (of io_uring) and processes for each user, that is for all guests together: what one may have
 * its control group says. */
static int
drop_rights(const struct process_options *options)
{
    static const struct rlimit all = { RLIM_INFINITY, RLIM_INFINITY };
    if (!options->uid)
        return 0;
    (void)setrlimit(RLIMIT_MEMLOCK, &all);
    (void)setrlimit(RLIMIT_NPROC, &all);
    if (setgroups(options->group_count, options->groups) || setresgid(options->gid, options->gid, options->gid) ||
        setresuid(options->uid, options->uid, options->uid))
        return -1;
    return 0;
}

static int
enter_ruleset(int ruleset)
{
    return ruleset > 0 && (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || syscall(SYS_landlock_restrict_self, ruleset, 0)) ? -1 : 0;
}

/* systemd's soft limit is 1024, and QEMU needs several descriptors for each queue of each disk. */
static void
allow_all_descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit))
        return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
}

static void
reset_oom_score(void)
{
    CLEANUP_CLOSE int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)!write(fd, "0", 1);
}

static void
default_signals(void)
{
    for (int signal = 1; signal < 32; signal++)
        if (signal != SIGKILL && signal != SIGSTOP)
            (void)sigaction(signal, &(struct sigaction){ .sa_handler = SIG_DFL }, NULL);
    sigset_t none;
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

static void
child(const struct process_options *options, const cpu_set_t *cpus, int pipe_fd)
{
    default_signals();
    allow_all_descriptors();
    if (!options->keeps_oom_score)
        reset_oom_score();
    (void)setsid();
    (void)umask(077);
    if (enter_cgroups(options) == 0 && (!cpus || sched_setaffinity(0, sizeof *cpus, cpus) == 0) &&
        enter_ruleset(options->ruleset) == 0) {
        int moved = place_fds(options, pipe_fd);
        if (moved >= 0) {
            pipe_fd = moved;
            (void)close_range(PROCESS_FD_FIRST + (unsigned)options->fd_count, (unsigned)moved - 1, 0);
            (void)close_range((unsigned)moved + 1, ~0u, 0);
            if (drop_rights(options) == 0)
                execv(options->argv[0], options->argv);
        }
    }
    int error = errno;
    (void)!write(pipe_fd, &error, sizeof error);
    _exit(127);
}

/* Waits for what the child tells: nothing when it became the program. */
static int
hear_child(int pipe_fd, pid_t pid)
{
    int error = 0;
    ssize_t got;
    do
        got = read(pipe_fd, &error, sizeof error);
    while (got < 0 && errno == EINTR);
    if (got == 0)
        return 0;
    (void)waitpid(pid, NULL, 0);
    return got == sizeof error && error ? -error : -EIO;
}

int
process_start(const struct process_options *options, struct process *ret_process)
{
    cpu_set_t cpus;
    bool pinned = options->cpus && *options->cpus;
    if (options->fd_count > PROCESS_FDS_MAX || (pinned && !read_cpus(options->cpus, &cpus)))
        return -EINVAL;
    int ends[2];
    if (pipe2(ends, O_CLOEXEC))
        return -errno;
    CLEANUP_CLOSE int from_child = ends[0];
    CLEANUP_CLOSE int to_parent = ends[1];
    struct process_options with_output = *options;
    CLEANUP_CLOSE int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0)
        return -errno;
    if (options->output < 0)
        with_output.output = null;
    pid_t pid = fork();
    if (pid < 0)
        return -errno;
    if (pid == 0)
        child(&with_output, pinned ? &cpus : NULL, to_parent);
    close(to_parent);
    to_parent = -1;
    int error = hear_child(from_child, pid);
    if (error)
        return error;
    struct process process = { pid, 0, (int)syscall(SYS_pidfd_open, pid, 0) };
    if (process.pidfd < 0)
        error = -errno;
    /* It may have ended already; then it is a zombie of ours and its time of start does not matter any more. */
    else if (process_start_ticks(pid, &process.start_ticks) == -ESRCH)
        process.start_ticks = 0;
    if (error) {
        kill(pid, SIGKILL);
        (void)waitpid(pid, NULL, 0);
        return error;
    }
    *ret_process = process;
    return 0;
}

/* --- finding ------------------------------------------------------------------------------------------------------ */

int
process_start_ticks(pid_t pid, uint64_t *ret_ticks)
{
    char path[64], text[1024];
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? -1 : read(fd, text, sizeof text - 1);
    if (got <= 0)
        return fd >= 0 || errno == ENOENT ? -ESRCH : -errno;
    text[got] = '\0';
    /* The name in parentheses may have anything in it: fields are counted from the last one. */
    char *after = strrchr(text, ')');
    char state = 0;
    unsigned long long ticks = 0;
    if (!after || sscanf(after + 1, " %c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %*d %*d %llu",
                         &state, &ticks) != 2)
        return -EIO;
    if (state == 'Z' || state == 'X')
        return -ESRCH;
    *ret_ticks = ticks;
    return 0;
}

int
process_find(pid_t pid, uint64_t start_ticks, struct process *ret_process)
{
    if (pid <= 1)
        return -ESRCH;
    /* First the pidfd, then the check: what was checked is what the pidfd stands for. */
    CLEANUP_CLOSE int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (fd < 0)
        return -errno;
    uint64_t ticks = 0;
    int error = process_start_ticks(pid, &ticks);
    if (error)
        return error;
    if (ticks != start_ticks)
        return -ESRCH;
    *ret_process = (struct process){ pid, ticks, fd };
    fd = -1;
    return 0;
}

int
process_signal(const struct process *process, int signal)
{
    if (process->pidfd < 0)
        return -ESRCH;
    return syscall(SYS_pidfd_send_signal, process->pidfd, signal, NULL, 0) ? -errno : 0;
}

bool
process_ended(struct process *process, int *ret_status)
{
    if (process->pidfd < 0)
        return true;
    if (poll(&(struct pollfd){ .fd = process->pidfd, .events = POLLIN }, 1, 0) <= 0)
        return false;
    int status = -1;
    if (waitpid(process->pid, &status, WNOHANG) != process->pid)
        status = -1;
    if (ret_status)
        *ret_status = status;
    return true;
}

bool
process_wait(struct process *process, unsigned ms, int *ret_status)
{
    uint64_t end = clock_now_ms() + ms, now;
    while (process->pidfd >= 0 && (now = clock_now_ms()) < end &&
           poll(&(struct pollfd){ .fd = process->pidfd, .events = POLLIN }, 1, (int)(end - now)) <= 0)
        ;
    return process_ended(process, ret_status);
}

void
process_forget(struct process *process)
{
    if (process->pidfd >= 0)
        close(process->pidfd);
    *process = (struct process)PROCESS_NONE;
}

/* A process that hangs in the kernel, on a dead file server say, exits long after SIGKILL. */
static void *
reap(void *data)
{
    struct process *process = data;
    while (!process_wait(process, 60000, NULL))
        continue;
    process_forget(process);
    free(process);
    return NULL;
}

void
process_abandon(struct process *process)
{
    struct process *copy = process_ended(process, NULL) ? NULL : malloc(sizeof *copy);
    if (copy)
        *copy = *process;
    if (copy && !thread_detach(reap, copy))
        process->pidfd = -1;
    else
        free(copy);
    process_forget(process);
}

void
process_discard(struct process *process)
{
    (void)process_signal(process, SIGKILL);
    process_abandon(process);
}

const char *
process_status_text(int status, char *to, size_t size)
{
    if (status == -1)
        snprintf(to, size, "unknown status");
    else if (WIFSIGNALED(status))
        snprintf(to, size, "signal %d (%s)", WTERMSIG(status), strsignal(WTERMSIG(status)));
    else
        snprintf(to, size, "status %d", WEXITSTATUS(status));
    return to;
}

int
process_run(char *const *argv, uint32_t limit_ms, char **ret_text, int *ret_status)
{
    CLEANUP_CLOSE int fd = memfd_create("output", MFD_CLOEXEC);
    CLEANUP_FREE char *text = malloc(OUTPUT_MAX + 1);
    if (fd < 0 || !text)
        return -ENOMEM;
    struct process process = PROCESS_NONE;
    int error = process_start(&(struct process_options){ .argv = argv, .output = fd }, &process);
    if (error)
        return error;
    int status = 0;
    if (!process_wait(&process, limit_ms, &status)) {
        (void)process_signal(&process, SIGKILL);
        (void)process_wait(&process, 5000, NULL);
        error = -ETIMEDOUT;
    }
    process_forget(&process);
    if (error)
        return error;
    ssize_t got = pread(fd, text, OUTPUT_MAX, 0);
    if (got < 0)
        return -errno;
    text[got] = '\0';
    *ret_text = text;
    text = NULL;
    *ret_status = status;
    return 0;
}

int
process_output(char *const *argv, uint32_t limit_ms, char **ret_text)
{
    CLEANUP_FREE char *text = NULL;
    int status, error = process_run(argv, limit_ms, &text, &status);
    if (error || status)
        return error ? error : BOT_EQEMU;
    *ret_text = text;
    text = NULL;
    return 0;
}
