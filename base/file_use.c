/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/file_use.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define QEMU_WRITE_LOCK_BYTE 101

/* The result of a check that has met 'error'. */
static int
failed(const char *path, int error, char *why, size_t why_size)
{
    if (error == -ENOENT)
        return 0;
    snprintf(why, why_size, "cannot check whether %s is in use: %s", path, bot_strerror(error));
    return error;
}

static int
check_image_lock(const char *path, char *why, size_t why_size)
{
    struct flock lock = { .l_type = F_WRLCK, .l_start = QEMU_WRITE_LOCK_BYTE, .l_len = 1 };
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || fcntl(fd, F_OFD_GETLK, &lock))
        return failed(path, -errno, why, why_size);
    if (lock.l_type == F_UNLCK)
        return 0;
    snprintf(why, why_size, "%s is in use: stop the guest or program that has locked it", path);
    return -EBUSY;
}

static int
check_file(const char *path, char *why, size_t why_size)
{
    char host[FILE_USE_HOST_SIZE] = "";
    ssize_t length = lgetxattr(path, FILE_USE_XATTR, host, sizeof host - 1);
    if (length < 0 && (errno == ENODATA || errno == EOPNOTSUPP))
        return check_image_lock(path, why, why_size);
    if (length < 0)
        return failed(path, -errno, why, why_size);
    if (length == 0)
        return 0;
    snprintf(why, why_size, FILE_USE_MESSAGE, path, host);
    return -EBUSY;
}

static int
check_entry(const FTSENT *entry, char *why, size_t why_size)
{
    if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR || entry->fts_info == FTS_NS)
        return failed(entry->fts_path, -entry->fts_errno, why, why_size);
    if (entry->fts_info != FTS_F)
        return 0;
    /* The caller may hold lock files open. */
    bool skip = entry->fts_level != FTS_ROOTLEVEL && entry->fts_statp->st_size == 0;
    return skip ? 0 : check_file(entry->fts_path, why, why_size);
}

int
file_check_unused(const char *path, char *why, size_t why_size)
{
    CLEANUP_FREE char *root = strdup(path);
    char *const roots[] = { root, NULL };
    FTS *walk = root ? fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL) : NULL;
    if (!walk)
        return failed(path, -errno, why, why_size);
    const FTSENT *entry;
    int error = 0;
    while (!error && (entry = fts_read(walk)))
        error = check_entry(entry, why, why_size);
    if (!error && errno)
        error = failed(path, -errno, why, why_size);
    fts_close(walk);
    return error;
}
