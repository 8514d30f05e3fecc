/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/console.h"

#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <termios.h>

static int
socket_address(const char *path, struct sockaddr_un *ret_address)
{
    *ret_address = (struct sockaddr_un){ .sun_family = AF_UNIX };
    if (strlen(path) >= sizeof ret_address->sun_path)
        return -ENAMETOOLONG;
    text_copy(ret_address->sun_path, path);
    return 0;
}

int
console_listen(const char *path)
{
    struct sockaddr_un address;
    int error = socket_address(path, &address);
    if (error)
        return error;
    CLEANUP_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || (unlink(path) && errno != ENOENT) || bind(fd, (struct sockaddr *)&address, sizeof address) ||
        chmod(path, 0600) || listen(fd, 4))
        return -errno;
    int keep = fd;
    fd = -1;
    return keep;
}

/* --- attaching ---------------------------------------------------------------------------------------------------- */

static int
write_all(int fd, const char *data, size_t size)
{
    while (size) {
        ssize_t put = write(fd, data, size);
        if (put < 0 && errno == EAGAIN)
            (void)poll(&(struct pollfd){ .fd = fd, .events = POLLOUT }, 1, -1);
        else if (put < 0 && errno != EINTR)
            return -errno;
        if (put > 0) {
            data += put;
            size -= (size_t)put;
        }
    }
    return 0;
}

/* Moves what is there from 'from' to 'to'.  Returns bytes moved, 0 at the end, or -errno; stops at the escape key,
 * told in '*ret_escaped' (NULL: there is none). */
static ssize_t
move_bytes(int from, int to, bool *ret_escaped)
{
    char data[4096];
    ssize_t got = read(from, data, sizeof data);
    if (got < 0)
        return errno == EAGAIN || errno == EINTR ? 1 : errno == ECONNRESET || errno == EIO ? 0 : -errno;
    char *escape = ret_escaped ? memchr(data, CONSOLE_ESCAPE, (size_t)got) : NULL;
    if (escape)
        *ret_escaped = true;
    int error = write_all(to, data, escape ? (size_t)(escape - data) : (size_t)got);
    return error == -EPIPE ? 0 : error ? error : got;
}

static int
talk(int console, int in, int out, bool until_close, enum console_end *ret_end)
{
    bool escaped = false;
    struct pollfd fds[2] = { { .fd = console, .events = POLLIN }, { .fd = in, .events = POLLIN } };
    while (true) {
        if (poll(fds, 2, -1) < 0 && errno != EINTR)
            return -errno;
        ssize_t moved = fds[0].revents ? move_bytes(console, out, NULL) : 1;
        if (moved <= 0) {
            *ret_end = CONSOLE_CLOSED;
            return (int)moved;
        }
        moved = fds[1].revents ? move_bytes(in, console, &escaped) : 1;
        if (escaped) {
            *ret_end = CONSOLE_ESCAPED;
            return 0;
        }
        if (moved < 0)
            return (int)moved;
        if (moved == 0 && !until_close) {
            *ret_end = CONSOLE_NO_INPUT;
            return 0;
        }
        if (moved == 0)
            fds[1].fd = -1;
    }
}

int
console_attach(const char *path, int in, int out, int until_close, enum console_end *ret_end)
{
    struct sockaddr_un address;
    int error = socket_address(path, &address);
    if (error)
        return error;
    CLEANUP_CLOSE int console = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (console < 0 || connect(console, (struct sockaddr *)&address, sizeof address))
        return -errno;
    /* A death by SIGPIPE would leave the terminal raw. */
    struct sigaction pipe_before;
    (void)sigaction(SIGPIPE, &(struct sigaction){ .sa_handler = SIG_IGN }, &pipe_before);
    struct termios before, raw;
    bool terminal = tcgetattr(in, &before) == 0;
    if (terminal) {
        raw = before;
        cfmakeraw(&raw);
        (void)tcsetattr(in, TCSADRAIN, &raw);
    }
    error = talk(console, in, out, until_close, ret_end);
    if (terminal)
        (void)tcsetattr(in, TCSADRAIN, &before);
    (void)sigaction(SIGPIPE, &pipe_before, NULL);
    return error;
}

/* --- the log ------------------------------------------------------------------------------------------------------ */

/* Returns how many bytes at the beginning of the log go: about half, whole lines where it has any. */
static off_t
bytes_to_drop(int fd, off_t size, uint64_t limit)
{
    off_t drop = size - (off_t)(limit / 2);
    char data[4096];
    ssize_t got = pread(fd, data, sizeof data, drop);
    char *newline = got > 0 ? memchr(data, '\n', (size_t)got) : NULL;
    return newline ? drop + (newline - data) + 1 : drop;
}

/* Keeps the bytes from 'drop' on by writing them to the beginning; only if nothing is written meanwhile. */
static int
rewrite(int fd, off_t size, off_t drop)
{
    size_t keep = (size_t)(size - drop);
    CLEANUP_FREE char *data = malloc(keep ? keep : 1);
    struct stat st;
    if (!data)
        return -ENOMEM;
    for (size_t have = 0; have < keep;) {
        ssize_t got = pread(fd, data + have, keep - have, drop + (off_t)have);
        if (got <= 0)
            return got ? -errno : -EAGAIN;
        have += (size_t)got;
    }
    if (fstat(fd, &st) || st.st_size != size)
        return -EAGAIN;
    if (ftruncate(fd, 0))
        return -errno;
    return write_all(fd, data, keep);
}

int
console_log_trim(const char *path, uint64_t limit)
{
    CLEANUP_CLOSE int fd = open(path, O_RDWR | O_APPEND | O_CLOEXEC | O_NOFOLLOW);
    struct stat st;
    if (fd < 0 || fstat(fd, &st))
        return -errno;
    if ((uint64_t)st.st_size <= limit)
        return 0;
    off_t drop = bytes_to_drop(fd, st.st_size, limit);
    /* Whole blocks only: the log then begins within a line. */
    off_t whole = drop / st.st_blksize * st.st_blksize;
    if (whole > 0 && fallocate(fd, FALLOC_FL_COLLAPSE_RANGE, 0, whole) == 0)
        return 0;
    int error = rewrite(fd, st.st_size, drop);
    return error == -EAGAIN ? 0 : error;
}
