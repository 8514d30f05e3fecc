/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/exit_file.h"

#include "base/clock.h"
#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define NOTICE_MS 1000 /* a daemon notices within this time that its directory was unmounted */
#define LEAVE_MS 120000
#define POLL_MS 10

/* The content is one of these, or the result. */
enum { SERVING = 1, LEAVING = 2 };

static void
path_of(const char *ctl_path, char path[PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s.exit", ctl_path);
}

static void
store(const struct exit_file *file, int32_t state)
{
    if (file->fd >= 0 && pwrite(file->fd, &state, sizeof state, 0) != sizeof state)
        log_warn("%s cannot be written: %s", file->path, strerror(errno));
}

static int32_t
load(int fd)
{
    int32_t state;
    return pread(fd, &state, sizeof state, 0) == sizeof state ? state : SERVING;
}

int
exit_file_open(struct exit_file *file, const char *ctl_path, bool resume)
{
    char path[PATH_MAX];
    path_of(ctl_path, path);
    if (!resume && unlink(path) && errno != ENOENT)
        return -errno;

    file->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file->fd < 0)
        return -errno;
    if (flock(file->fd, LOCK_EX) || !realpath(path, file->path)) {
        int err = -errno;
        exit_file_close(file);
        return err;
    }

    store(file, SERVING);
    return 0;
}

void
exit_file_set_leaving(const struct exit_file *file)
{
    store(file, LEAVING);
}

void
exit_file_set_result(const struct exit_file *file, int result)
{
    store(file, result);
    if (file->fd >= 0)
        unlink(file->path);
}

void
exit_file_close(struct exit_file *file)
{
    if (file->fd >= 0)
        close(file->fd);
    file->fd = -1;
}

static bool
is_leaving(const char *ctl_path)
{
    char path[PATH_MAX];
    path_of(ctl_path, path);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;

    int32_t state = load(fd);
    close(fd);
    return state != SERVING;
}

int
exit_file_lock_claim(const char *ctl_path, int claim)
{
    uint64_t begun_ms = clock_now_ms();
    uint64_t until_ms = begun_ms + NOTICE_MS;

    while (flock(claim, LOCK_EX | LOCK_NB)) {
        if (errno != EWOULDBLOCK)
            return -errno;

        uint64_t now_ms = clock_now_ms();
        if (is_leaving(ctl_path))
            until_ms = now_ms + NOTICE_MS;
        if (now_ms >= until_ms)
            return -EWOULDBLOCK;
        if (now_ms - begun_ms >= LEAVE_MS)
            return -ETIMEDOUT;
        clock_sleep_ms(POLL_MS);
    }
    return 0;
}

int
exit_file_wait(int fd)
{
    while (flock(fd, LOCK_SH))
        if (errno != EINTR)
            return -errno;

    int32_t state = load(fd);
    return state > 0 ? -ESRCH : state;
}
