/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The guard is forked from a process with threads, so it uses async-signal-safe calls only. */
#include "hypervisor/agent/thaw_guard.h"

#include "base/scope.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#define RENEW 'r'
#define DISMISS 'd'
#define ATTEMPTS 100
#define REPLY_MS 5000
#define PAUSE_MS 1000
#define READS_MAX 256
/* The agent works in order: when it echoes this number, it has carried out the thaw. */
#define TOKEN "7246001958"

static const char request[] = "\xff{\"execute\":\"guest-fsfreeze-thaw\"}\n"
                              "{\"execute\":\"guest-sync\",\"arguments\":{\"id\":" TOKEN "}}\n";

static bool
readable(int fd, int timeout_ms)
{
    struct pollfd wanted = { .fd = fd, .events = POLLIN };
    return poll(&wanted, 1, timeout_ms) > 0;
}

/* Waits for botellad's word; each renewal begins the wait again.  Returns false if botellad has
 * been silent for 'timeout_ms', or has closed its end. */
static bool
is_dismissed(int fd, int timeout_ms)
{
    char byte = RENEW;
    while (byte == RENEW)
        if (!readable(fd, timeout_ms) || read(fd, &byte, 1) != 1)
            return false;
    return true;
}

static bool
receives_token(int fd)
{
    char bytes[512];
    size_t matched = 0;

    for (unsigned n = 0; n < READS_MAX && readable(fd, REPLY_MS); n++) {
        ssize_t got = read(fd, bytes, sizeof bytes);
        if (got <= 0)
            return false;
        for (ssize_t i = 0; i < got; i++) {
            matched = bytes[i] == TOKEN[matched] ? matched + 1 : 0;
            if (!TOKEN[matched])
                return true;
        }
    }
    return false;
}

/* Returns true if the guest is thawed, or its QEMU is gone. */
static bool
thaw(const struct sockaddr_un *address)
{
    CLEANUP_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (connect(fd, (const struct sockaddr *)address, sizeof *address))
        return errno == ENOENT || errno == ECONNREFUSED;

    if (send(fd, request, sizeof request - 1, MSG_NOSIGNAL) <= 0)
        return false;
    return receives_token(fd);
}

static _Noreturn void
guard(int fd, const struct sockaddr_un *address, int timeout_ms)
{
    /* It must not keep botellad's locks and sockets, nor end with its process group. */
    if (fd > 0)
        (void)close_range(0, (unsigned)fd - 1, 0);
    (void)close_range((unsigned)fd + 1, ~0u, 0);
    (void)setsid();
    (void)prctl(PR_SET_NAME, "botella-thaw");

    for (unsigned n = 0; n < ATTEMPTS; n++) {
        if (is_dismissed(fd, n ? 0 : timeout_ms))
            break;
        if (thaw(address))
            break;
        (void)poll(NULL, 0, PAUSE_MS);
    }
    _exit(0);
}

/* Forks twice, so that nobody has to wait for the guard, which has all signals blocked.  The first
 * child shares our descriptors: closing copies at its exit could wait for a volume. */
static int
spawn(int fd, const struct sockaddr_un *address, int timeout_ms)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);

    pid_t child = (pid_t)syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0);
    if (child == 0) {
        pid_t grandchild = _Fork();
        if (grandchild == 0)
            guard(fd, address, timeout_ms);
        _exit(grandchild < 0);
    }

    int error = 0;
    int status = 0;
    if (child < 0)
        error = -errno;
    else if (waitpid(child, &status, 0) == child && status)
        error = -EAGAIN; /* The second fork has failed. */

    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

int
thaw_guard_start(const struct sockaddr_un *address, uint32_t timeout_ms)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair))
        return -errno;

    int error = spawn(pair[1], address, (int)timeout_ms);
    close(pair[1]);
    if (error) {
        close(pair[0]);
        return error;
    }
    return pair[0];
}

void
thaw_guard_renew(int fd)
{
    (void)send(fd, &(char){ RENEW }, 1, MSG_NOSIGNAL);
}

void
thaw_guard_dismiss(int fd)
{
    (void)send(fd, &(char){ DISMISS }, 1, MSG_NOSIGNAL);
    close(fd);
}
