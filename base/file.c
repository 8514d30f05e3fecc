/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/file.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>

#define STALE_TRIES 100

static int
read_once(const char *path, size_t max, char **ret_text, size_t *ret_size)
{
    /* O_NONBLOCK: a FIFO in the file's place must not hang us. */
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return -errno;
    struct stat st;
    if (fstat(fd, &st))
        return -errno;
    size_t capacity = st.st_size > 0 && (size_t)st.st_size < max ? (size_t)st.st_size + 1 : max < 4096 ? max + 1 : 4096;
    CLEANUP_FREE char *text = malloc(capacity + 1);
    size_t size = 0;
    while (text) {
        ssize_t n = read(fd, text + size, capacity - size);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return -errno;
        if (n == 0)
            break;
        size += (size_t)n;
        if (size > max)
            return -EFBIG;
        if (size < capacity)
            continue;
        capacity = MIN_OF(capacity * 2, max + 1);
        char *more = realloc(text, capacity + 1);
        if (!more)
            return -ENOMEM;
        text = more;
    }
    if (!text)
        return -ENOMEM;
    text[size] = '\0';
    *ret_text = text;
    *ret_size = size;
    text = NULL;
    return 0;
}

/* On a volume, a file that another host replaces is gone even for those who have it open. */
int
file_read(const char *path, size_t max, char **ret_text, size_t *ret_size)
{
    int error = read_once(path, max, ret_text, ret_size);
    for (unsigned i = 0; error == -ESTALE && i < STALE_TRIES; i++) {
        usleep(i * 200);
        error = read_once(path, max, ret_text, ret_size);
    }
    return error;
}

int
file_sync_folder_of(const char *path)
{
    CLEANUP_FREE char *folder = strdup(path);
    if (!folder)
        return -ENOMEM;
    char *slash = strrchr(folder, '/');
    if (slash)
        slash[slash == folder] = '\0';
    CLEANUP_CLOSE int fd = open(slash ? folder : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 || fsync(fd) ? -errno : 0;
}

static int
write_all(int fd, const char *text, size_t size)
{
    while (size) {
        ssize_t n = write(fd, text, size);
        if (n < 0 && errno != EINTR)
            return -errno;
        if (n > 0) {
            text += n;
            size -= (size_t)n;
        }
    }
    return 0;
}

int
file_replace(const char *path, const void *text, size_t size, mode_t mode)
{
    return file_replace_for(path, text, size, mode, (uid_t)-1, (gid_t)-1);
}

static int
replace(const char *path, const void *text, size_t size, mode_t mode, uid_t uid, gid_t gid, bool syncs)
{
    char temporary[PATH_MAX];
    /* Hidden, or a snapshot of a guest's folder would include it. */
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    if (snprintf(temporary, sizeof temporary, "%.*s.%s.XXXXXX", (int)(name - path), path,
                 name + (*name == '.')) >= (int)sizeof temporary)
        return -ENAMETOOLONG;
    CLEANUP_CLOSE int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return -errno;
    int error = fchown(fd, uid, gid) || fchmod(fd, mode) ? -errno : 0;
    if (!error)
        error = write_all(fd, text, size);
    if (!error && ((syncs && fsync(fd)) || rename(temporary, path)))
        error = -errno;
    if (error) {
        unlink(temporary);
        return error;
    }
    return syncs ? file_sync_folder_of(path) : 0;
}

int
file_replace_for(const char *path, const void *text, size_t size, mode_t mode, uid_t uid, gid_t gid)
{
    return replace(path, text, size, mode, uid, gid, true);
}

int
file_replace_unsynced(const char *path, const void *text, size_t size, mode_t mode)
{
    return replace(path, text, size, mode, (uid_t)-1, (gid_t)-1, false);
}

int
file_append_line(const char *path, const char *line, off_t limit)
{
    const int flags = O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW;
    char old[PATH_MAX + 2], last, newline = '\n';
    CLEANUP_CLOSE int fd = open(path, flags, 0600);
    if (fd < 0)
        return -errno;
    off_t size = lseek(fd, 0, SEEK_END);
    /* A line that was cut short must not swallow the next one. */
    bool is_cut = size > 0 && pread(fd, &last, 1, size - 1) == 1 && last != '\n';
    const struct iovec parts[] = { { &newline, is_cut }, { (char *)line, strlen(line) }, { &newline, 1 } };
    ssize_t written = writev(fd, parts, ARRAY_SIZE(parts));
    if (written != (ssize_t)(is_cut + strlen(line) + 1))
        return written < 0 ? -errno : -ENOSPC;
    snprintf(old, sizeof old, "%s.1", path);
    if (size + written >= limit && rename(path, old) == 0) {
        close(fd);
        fd = open(path, flags, 0600);
    }
    return 0;
}

int
file_remove(const char *path)
{
    return unlink(path) ? -errno : file_sync_folder_of(path);
}

int
file_make_folder(const char *path, mode_t mode)
{
    char part[PATH_MAX];
    size_t size = strlen(path);
    if (size == 0 || size >= sizeof part)
        return size ? -ENAMETOOLONG : -ENOENT;
    struct stat st;
    if (!stat(path, &st) && S_ISDIR(st.st_mode))
        return 0;               /* even a mkdir() that fails may wait for the disk */
    memcpy(part, path, size + 1);
    for (size_t i = 1; i <= size; i++) {
        if (part[i] != '/' && part[i] != '\0')
            continue;
        char keep = part[i];
        part[i] = '\0';
        if (mkdir(part, mode) && errno != EEXIST)
            return -errno;
        part[i] = keep;
    }
    if (stat(path, &st))
        return -errno;
    return S_ISDIR(st.st_mode) ? 0 : -ENOTDIR;
}

int
file_make_shared_folder(const char *path, mode_t mode)
{
    bool failed = mkdir(path, mode) ? errno != EEXIST : chmod(path, mode) != 0;
    return failed ? -errno : 0;
}

int
file_check_writable(const char *path)
{
    struct statvfs disk;
    if (statvfs(path, &disk) || access(path, W_OK))
        return -errno;
    return (disk.f_blocks && !disk.f_bavail) || (disk.f_files && !disk.f_favail) ? -ENOSPC : 0;
}
