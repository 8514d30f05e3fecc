/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Starting and finding processes.
 *
 * A child must not get copies of our descriptors: closing one of a file on a volume waits for mount.botella, and we wait for
 * the child.  So it begins by sharing our table, and leaves that with only the lowest descriptors.  One of those is a socket, the
 * channel, which brings it the descriptors that it needs and takes back its error.
 *
 * The C library and the sanitizers do not know of this child, and their locks may be held.  Where they would take one, it makes
 * the system call itself.
 */
#include "base/process.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/thread.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#define FD_HIGH 512         /* descriptors are moved up here before they go to their places */
#define OUTPUT_MAX (1u << 20)
#define FDS_COPIED 64       /* the kernel copies a table in units of this many descriptors */
#define FDS_PER_MESSAGE 128
#define IN_CHILD __attribute__((no_sanitize("address", "thread")))

/* The descriptors that a child receives: its input, its output, options->fds, options->cgroup_fds, and any ruleset. */
struct handover {
    int fds[2 + PROCESS_FDS_MAX + PROCESS_CGROUPS_MAX + 1];
    size_t count;
    pid_t parent;
    struct msghdr message;
    struct iovec data;
    char byte;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(FDS_PER_MESSAGE * sizeof(int))];
};

static _Thread_local bool skips_exec_wait;
static _Atomic uint64_t free_slots; /* a bit for each reserved descriptor that is not in use as a channel */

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

bool
process_has_cpus(const char *cpus)
{
    cpu_set_t set;
    if (!*cpus || !read_cpus(cpus, &set))
        return !*cpus;
    for (long cpu = 0, count = sysconf(_SC_NPROCESSORS_CONF); cpu < count && cpu < CPU_SETSIZE; cpu++)
        if (CPU_ISSET((size_t)cpu, &set))
            return true;
    return false;
}

int
process_pin(pid_t pid, const char *cpus)
{
    char path[32];
    cpu_set_t set;
    if (*cpus ? !read_cpus(cpus, &set) : sched_getaffinity(0, sizeof set, &set) != 0)
        return -EINVAL;
    snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
    DIR *threads = opendir(path);
    if (!threads)
        return -errno;
    int error = 0;
    for (const struct dirent *entry; !error && (entry = readdir(threads));)
        if (entry->d_name[0] != '.' && sched_setaffinity((pid_t)strtol(entry->d_name, NULL, 10), sizeof set, &set) && errno != ESRCH)
            error = -errno;
    closedir(threads);
    return error;
}

void
process_reserve_fds(void)
{
    int fd;
    while ((fd = open("/dev/null", O_RDWR | O_CLOEXEC)) >= 0 && fd < FDS_COPIED)
        if (fd > STDERR_FILENO)
            free_slots |= UINT64_C(1) << fd;
    scope_close(&fd);
}

void
process_skip_exec_wait(void)
{
    skips_exec_wait = true;
}

/* Returns a reserved descriptor, or -1. */
static int
take_slot(void)
{
    uint64_t slots = free_slots;
    while (slots && !atomic_compare_exchange_weak(&free_slots, &slots, slots & (slots - 1)))
        continue;
    return slots ? __builtin_ctzll(slots) : -1;
}

static int
send_fds(int channel, const struct process_options *options, int null, struct handover *over)
{
    over->fds[over->count++] = null;
    over->fds[over->count++] = options->output < 0 ? null : options->output;
    for (size_t i = 0; i < options->fd_count; i++)
        over->fds[over->count++] = options->fds[i];
    for (size_t i = 0; i < options->cgroup_count; i++)
        over->fds[over->count++] = options->cgroup_fds[i];
    if (options->ruleset > 0)
        over->fds[over->count++] = options->ruleset;
    over->data = (struct iovec){ &over->byte, 1 };
    over->message = (struct msghdr){ .msg_iov = &over->data, .msg_iovlen = 1, .msg_control = over->control };
    for (size_t at = 0; at < over->count; at += FDS_PER_MESSAGE) {
        size_t bytes = MIN_OF(over->count - at, (size_t)FDS_PER_MESSAGE) * sizeof(int);
        struct cmsghdr *header = over->message.msg_control;
        over->message.msg_controllen = CMSG_SPACE(bytes);
        *header = (struct cmsghdr){ .cmsg_len = CMSG_LEN(bytes), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS };
        memcpy(CMSG_DATA(header), over->fds + at, bytes);
        if (sendmsg(channel, &over->message, MSG_NOSIGNAL) < 0)
            return -errno;
    }
    return 0;
}

/* Moves '*fd' out of the way of the places to be filled.  Like the child's other steps, it returns 0, or -1 with errno set. */
static IN_CHILD int
move_up(int *fd)
{
    int moved = fcntl(*fd, F_DUPFD_CLOEXEC, FD_HIGH);
    if (moved < 0)
        return -1;
    (void)syscall(SYS_close, *fd);
    *fd = moved;
    return 0;
}

static IN_CHILD int
keep_only(int channel)
{
    if (syscall(SYS_close_range, channel + 1, ~0u, CLOSE_RANGE_UNSHARE))
        return -1;
    return channel && syscall(SYS_close_range, 0, channel - 1, 0) ? -1 : 0;
}

static IN_CHILD int
receive_fds(int channel, struct handover *over)
{
    const int *received = (void *)(over->control + CMSG_LEN(0));
    for (size_t i = 0; i < over->count; i++) {
        over->message.msg_controllen = sizeof over->control;
        if (i % FDS_PER_MESSAGE == 0 && syscall(SYS_recvmsg, channel, &over->message, 0) < 0)
            return -1;
        errno = EMFILE;
        over->fds[i] = received[i % FDS_PER_MESSAGE];
        if (over->message.msg_flags & MSG_CTRUNC || move_up(&over->fds[i]))
            return -1;
    }
    return 0;
}

static IN_CHILD int
place_fds(const int *fds, size_t given)
{
    for (size_t to = 0; to < PROCESS_FD_FIRST + given; to++)
        if (syscall(SYS_dup3, fds[to < STDERR_FILENO ? to : to - 1], to, 0) < 0)
            return -1;
    return 0;
}

static IN_CHILD int
enter_cgroups(const int *fds, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (syscall(SYS_write, fds[i], "0", 1L) != 1)
            return -1;
    return 0;
}

/* The kernel counts locked memory (of io_uring) and processes for each user, that is for all guests together: what one may have
 * its control group says. */
static IN_CHILD int
drop_rights(const struct process_options *options)
{
    static const struct rlimit all = { RLIM_INFINITY, RLIM_INFINITY };
    if (!options->uid)
        return 0;
    (void)setrlimit(RLIMIT_MEMLOCK, &all);
    (void)setrlimit(RLIMIT_NPROC, &all);
    if (syscall(SYS_setgroups, options->group_count, options->groups) ||
        syscall(SYS_setresgid, options->gid, options->gid, options->gid) ||
        syscall(SYS_setresuid, options->uid, options->uid, options->uid))
        return -1;
    return 0;
}

static IN_CHILD int
enter_ruleset(int ruleset)
{
    return syscall(SYS_prctl, PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) || syscall(SYS_landlock_restrict_self, ruleset, 0) ? -1 : 0;
}

/* systemd's soft limit is 1024, and QEMU needs several descriptors for each queue of each disk. */
static IN_CHILD void
allow_all_descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit))
        return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
}

static IN_CHILD void
reset_oom_score(void)
{
    long fd = syscall(SYS_openat, AT_FDCWD, "/proc/self/oom_score_adj", O_WRONLY);
    (void)syscall(SYS_write, fd, "0", 1L);
    (void)syscall(SYS_close, fd);
}

/* After drop_rights(), which would undo it. */
static IN_CHILD int
die_with(pid_t parent)
{
    errno = ESRCH;
    return syscall(SYS_prctl, PR_SET_PDEATHSIG, (long)SIGKILL, 0L, 0L, 0L) || syscall(SYS_getppid) != parent ? -1 : 0;
}

static IN_CHILD void
default_signals(void)
{
    static const uint64_t zeros[4]; /* to the kernel, both the default action and the empty set */
    for (int signal = 1; signal < 32; signal++)
        (void)syscall(SYS_rt_sigaction, signal, zeros, NULL, sizeof zeros[0]);
    (void)syscall(SYS_rt_sigprocmask, SIG_SETMASK, zeros, NULL, sizeof zeros[0]);
}

static IN_CHILD void
exit_like_a_shell(const char *program, int error)
{
    const char *const words[] = { "cannot execute ", program, ": ", strerrordesc_np(error), "\n" };
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        for (const char *at = words[i]; at && *at; at++)
            (void)syscall(SYS_write, STDERR_FILENO, at, 1L);
    (void)syscall(SYS_exit_group, error == ENOENT ? PROCESS_NOT_FOUND : PROCESS_NOT_EXECUTABLE);
}

/* Returns only on failure, with errno set. */
static IN_CHILD void
become_program(const struct process_options *options, const cpu_set_t *cpus, struct handover *over, int *channel)
{
    (void)setsid();
    (void)umask(077);
    default_signals();
    allow_all_descriptors();
    if (keep_only(*channel) || move_up(channel) || receive_fds(*channel, over))
        return;
    if (!options->keeps_oom_score)
        reset_oom_score();
    if (enter_cgroups(over->fds + 2 + options->fd_count, options->cgroup_count) ||
        (cpus && sched_setaffinity(0, sizeof *cpus, cpus)) || (options->ruleset > 0 && enter_ruleset(over->fds[over->count - 1])) ||
        place_fds(over->fds, options->fd_count) || drop_rights(options))
        return;
    if (options->dies_with_caller && die_with(over->parent))
        return;
    if (skips_exec_wait)
        (void)syscall(SYS_shutdown, *channel, SHUT_WR);
    (void)syscall(SYS_execve, options->argv[0], options->argv, environ);
    if (skips_exec_wait)
        exit_like_a_shell(options->argv[0], errno);
}

/* Returns the child, or a negative errno.  Its parent must be the calling thread, for PR_SET_PDEATHSIG. */
static IN_CHILD pid_t
clone_child(const struct process_options *options, const cpu_set_t *cpus, struct handover *over, int channel, int *ret_pidfd)
{
    long flags = CLONE_FILES | CLONE_PIDFD | SIGCHLD | (skips_exec_wait ? 0 : CLONE_VFORK);
    pid_t pid = (pid_t)syscall(SYS_clone, flags, 0L, ret_pidfd, 0L, 0L);
    if (pid == 0) {
        become_program(options, cpus, over, &channel);
        (void)syscall(SYS_write, channel, &errno, sizeof errno);
        (void)syscall(SYS_exit_group, 127);
    }
    return pid < 0 ? -errno : pid;
}

/* Waits until the child has only execve() left to do, or has failed. */
static void
await_setup(int channel, int pidfd)
{
    struct pollfd either[] = { { channel, POLLIN }, { pidfd, POLLIN } };
    while (poll(either, ARRAY_SIZE(either), -1) <= 0)
        continue;
}

/* Returns the child, or a negative errno. */
static pid_t
spawn(const struct process_options *options, const cpu_set_t *cpus, int *ret_pidfd)
{
    struct handover over = { .parent = getpid() };
    sigset_t all, before;
    int ends[2];
    CLEANUP_CLOSE int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends))
        return -errno;
    CLEANUP_CLOSE int ours = ends[0];
    CLEANUP_CLOSE int theirs = ends[1];
    int error = send_fds(ours, options, null, &over);
    if (error)
        return error;
    int slot = take_slot();
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t pid = clone_child(options, cpus, &over, slot >= 0 && dup3(theirs, slot, O_CLOEXEC) >= 0 ? slot : theirs, ret_pidfd);
    if (pid > 0 && skips_exec_wait)
        await_setup(ours, *ret_pidfd);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (slot >= 0 && dup3(null, slot, O_CLOEXEC) >= 0)
        free_slots |= UINT64_C(1) << slot;
    if (pid < 0 || read(ours, &error, sizeof error) <= 0)
        return pid;
    (void)TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
    close(*ret_pidfd);
    return error ? -error : -EIO;
}

int
process_start(const struct process_options *options, struct process *ret_process)
{
    cpu_set_t cpus;
    bool pinned = options->cpus && *options->cpus;
    if (options->fd_count > PROCESS_FDS_MAX || options->cgroup_count > PROCESS_CGROUPS_MAX ||
        (pinned && !read_cpus(options->cpus, &cpus)))
        return -EINVAL;
    struct process process = PROCESS_NONE;
    process.pid = spawn(options, pinned ? &cpus : NULL, &process.pidfd);
    if (process.pid < 0)
        return process.pid;
    /* It may have ended already; then it is a zombie of ours and its time of start does not matter any more. */
    if (process_start_ticks(process.pid, &process.start_ticks) == -ESRCH)
        process.start_ticks = 0;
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
