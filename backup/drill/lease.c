/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/drill/lease.h"

#include "base/scope.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>

#define TRIES_MAX 16

/* The file gets its name only when it is locked, so that botellad never sees it as a leftover. */
static int
try_take(const char *run_dir, struct lease *lease)
{
    uint32_t number;
    if (getrandom(&number, sizeof number, 0) != sizeof number)
        return -errno;
    snprintf(lease->id, sizeof lease->id, "%05x", number & 0xfffff);
    snprintf(lease->path, sizeof lease->path, "%s/trials/%s", run_dir, lease->id);

    char interim[PATH_MAX];
    snprintf(interim, sizeof interim, "%s/trials/.%s", run_dir, lease->id);
    int fd = open(interim, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;

    int error = flock(fd, LOCK_EX | LOCK_NB) || link(interim, lease->path) ? -errno : 0;
    unlink(interim);
    if (error)
        close(fd);
    else
        lease->fd = fd;
    return error;
}

int
lease_take(const char *run_dir, struct lease *ret_lease)
{
    char folder[PATH_MAX];
    snprintf(folder, sizeof folder, "%s/trials", run_dir);
    ret_lease->fd = -1;
    if (mkdir(folder, 0700) && errno != EEXIST)
        return -errno;

    int error = -EEXIST;
    for (unsigned tries = 0; error == -EEXIST && tries < TRIES_MAX; tries++)
        error = try_take(run_dir, ret_lease);
    return error;
}

void
lease_release(struct lease *lease)
{
    if (lease->fd < 0)
        return;

    unlink(lease->path);
    close(lease->fd);
    lease->fd = -1;
}

bool
lease_is_revoked(const struct lease *lease, char *why, size_t why_size)
{
    ssize_t size = pread(lease->fd, why, why_size - 1, 0);
    if (size <= 0)
        return false;

    why[size] = '\0';
    return true;
}

static int
open_lease(const char *run_dir, const char *id)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/trials/%s", run_dir, id);
    return open(path, O_RDWR | O_CLOEXEC);
}

static bool
is_locked(int fd)
{
    return flock(fd, LOCK_SH | LOCK_NB) != 0;
}

bool
lease_is_held(const char *run_dir, const char *id)
{
    CLEANUP_CLOSE int fd = open_lease(run_dir, id);
    return fd < 0 ? errno != ENOENT : is_locked(fd);
}

static DIR *
open_folder(const char *run_dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/trials", run_dir);
    return opendir(path);
}

/* Returns NULL after the last one. */
static const char *
next_id(DIR *folder)
{
    for (const struct dirent *entry; (entry = readdir(folder));)
        if (entry->d_name[0] != '.')
            return entry->d_name;
    return NULL;
}

unsigned
lease_revoke_all(const char *run_dir, const char *why)
{
    DIR *folder = open_folder(run_dir);
    if (!folder)
        return 0;

    unsigned count = 0;
    for (const char *id; (id = next_id(folder));) {
        CLEANUP_CLOSE int fd = open_lease(run_dir, id);
        bool is_valid = fd >= 0 && is_locked(fd) && lseek(fd, 0, SEEK_END) == 0;
        if (is_valid && write(fd, why, strlen(why)) > 0)
            count++;
    }

    closedir(folder);
    return count;
}

void
lease_sweep(const char *run_dir, void (*clean)(const char *id))
{
    DIR *folder = open_folder(run_dir);
    if (!folder)
        return;

    for (const char *id; (id = next_id(folder));) {
        if (lease_is_held(run_dir, id))
            continue;
        clean(id);
        unlinkat(dirfd(folder), id, 0);
    }

    closedir(folder);
}
