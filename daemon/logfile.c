/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/logfile.h"

#include "base/log.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

static void
reopen(struct logfile *file)
{
    char last = '\n';
    file->fd = open(file->path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file->fd < 0)
        return;
    file->size = lseek(file->fd, 0, SEEK_END);
    /* A line that was cut short must not swallow the next one. */
    if (file->size > 0 && pread(file->fd, &last, 1, file->size - 1) == 1 && last != '\n' &&
        write(file->fd, "\n", 1) == 1)
        file->size++;
}

void
logfile_open(struct logfile *file, const char *path, off_t limit)
{
    *file = (struct logfile){ .limit = limit };
    snprintf(file->path, sizeof file->path, "%s", path);
    reopen(file);
}

void
logfile_append(struct logfile *file, const char *line)
{
    char old[PATH_MAX + 2], newline = '\n';
    size_t length = strlen(line);
    const struct iovec parts[] = { { (char *)line, length }, { &newline, 1 } };
    if (file->fd < 0)
        reopen(file);
    bool failed = file->fd < 0 || writev(file->fd, parts, 2) != (ssize_t)length + 1;
    if (failed && !file->failed)
        log_warn("cannot write to %s: %m", file->path);
    file->failed = failed;
    file->size += (off_t)length + 1;
    snprintf(old, sizeof old, "%s.1", file->path);
    if (failed || (file->size >= file->limit && rename(file->path, old) == 0)) {
        logfile_close(file);
        reopen(file);
    }
}

void
logfile_close(struct logfile *file)
{
    if (file->fd >= 0)
        close(file->fd);
    file->fd = -1;
}
