/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/source.h"

#include "base/array_time.h"
#include "base/clock.h"

#include <errno.h>
#include <unistd.h>

#define RETRY_MS 60000
#define PAUSE_MS 100

static bool
may_pass(int error)
{
    return error == -EIO || error == -EAGAIN || error == -EINTR || error == -EBUSY ||
           error == -ETIMEDOUT;
}

bool
backup_retry_after(struct backup_retry *retry, int error)
{
    if (!may_pass(error) || (retry->cancel && atomic_load(retry->cancel)))
        return false;

    array_time_ask_fd(retry->fd);
    if (!retry->until_ms)
        retry->until_ms = array_time_ms() + RETRY_MS;
    if (array_time_ms() >= retry->until_ms)
        return false;

    clock_sleep_ms(PAUSE_MS);
    return true;
}

bool
backup_source_is_gone(int error)
{
    return error == -ENOENT || error == -ESTALE;
}

ssize_t
backup_source_read(const atomic_bool *cancel, int fd, void *to, size_t size, uint64_t offset)
{
    struct backup_retry retry = { .cancel = cancel, .fd = fd };
    size_t done = 0;

    while (done < size) {
        ssize_t got = pread(fd, (char *)to + done, size - done, (off_t)(offset + done));
        int error = got < 0 ? -errno : 0;
        if (got == 0)
            break;

        if (!error)
            done += (size_t)got;
        else if (!backup_retry_after(&retry, error))
            return error;
    }
    return (ssize_t)done;
}

int64_t
backup_source_seek(const atomic_bool *cancel, int fd, uint64_t offset, int whence)
{
    struct backup_retry retry = { .cancel = cancel, .fd = fd };
    for (;;) {
        off_t found = lseek(fd, (off_t)offset, whence);
        if (found >= 0)
            return found;

        int error = -errno;
        if (!backup_retry_after(&retry, error))
            return error;
    }
}
