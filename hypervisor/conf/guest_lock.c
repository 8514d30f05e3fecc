/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_lock.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/read_batch.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define BAR_MARK "user.botella.changing"
#define PATH_SIZE (GUEST_PATH_SIZE + GUEST_NAME_SIZE + 16)
#define PAUSE_MAX_MS 128U

struct guest_lock {
    int fd;
    bool bars; /* the folder has BAR_MARK, and we must remove it */
    char volume[PATH_SIZE], locks[PATH_SIZE], path[PATH_SIZE], folder[PATH_SIZE];
};

static int
open_file(const struct guest_lock *lock)
{
    const int flags = O_RDONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    int fd = open(lock->path, flags, 0600);
    if (fd < 0 && errno == ENOENT && (!mkdir(lock->locks, 0700) || errno == EEXIST))
        fd = open(lock->path, flags, 0600);
    return fd < 0 ? -errno : fd;
}

/* -EAGAIN: it is held, or its last holder has removed the file that we opened. */
static int
attempt(struct guest_lock *lock)
{
    read_batch_begin(lock->volume);
    int fd = open_file(lock);
    read_batch_end(lock->volume);
    if (fd < 0)
        return fd == -ESTALE || fd == -EBUSY ? -EAGAIN : fd;

    struct stat st;
    int error = 0;
    if (flock(fd, LOCK_EX | LOCK_NB) || fstat(fd, &st))
        error = -errno;
    else if (st.st_nlink == 0)
        error = -ENOENT;
    if (error) {
        close(fd);
        return error == -ESTALE || error == -ENOENT || error == -EBUSY ? -EAGAIN : error;
    }

    lock->fd = fd;
    return 0;
}

/* Polls, since a blocking flock() has no time limit. */
static int
acquire(struct guest_lock *lock, uint64_t wait_ms)
{
    uint64_t until_ms = array_time_ms() + wait_ms;
    for (unsigned pause_ms = 4;; pause_ms = MIN_OF(2 * pause_ms, PAUSE_MAX_MS)) {
        int error = attempt(lock);
        if (error != -EAGAIN)
            return error;

        array_time_ask_path(lock->volume);
        if (array_time_ms() >= until_ms)
            return -EBUSY;
        clock_sleep_ms(pause_ms + arc4random_uniform(pause_ms));
    }
}

static int
new_lock(const char *volume, const char *name, uint64_t wait_ms, struct guest_lock **ret_lock)
{
    if (strlen(volume) >= GUEST_PATH_SIZE)
        return -ENAMETOOLONG;

    struct guest_lock *lock = calloc(1, sizeof *lock);
    if (!lock)
        return -ENOMEM;
    snprintf(lock->volume, PATH_SIZE, "%s", volume);
    snprintf(lock->locks, PATH_SIZE, "%s/" GUEST_LOCK_FOLDER, volume);
    snprintf(lock->path, PATH_SIZE, "%s/" GUEST_LOCK_FOLDER "/%s", volume, name);
    snprintf(lock->folder, PATH_SIZE, "%s/vms/%s", volume, name);

    int error = acquire(lock, wait_ms);
    if (error) {
        free(lock);
        return error;
    }

    *ret_lock = lock;
    return 0;
}

static int
lock_within(const char *volume, const char *name, uint64_t wait_ms, struct guest_lock **ret_lock,
            char *why, size_t why_size)
{
    if (text_check_name(name)) {
        snprintf(why, why_size, "\"%.64s\" cannot be a guest's name: 1 to 63 of A-Z a-z 0-9 . _ -",
                 name);
        return -EINVAL;
    }

    int error = new_lock(volume, name, wait_ms, ret_lock);
    if (error == -EBUSY)
        snprintf(why, why_size,
                 "another command is still changing guest %s; see botella tasks, and try again",
                 name);
    else if (error)
        snprintf(why, why_size, "cannot lock %s/" GUEST_LOCK_FOLDER "/%s: %s", volume, name,
                 bot_strerror(error));
    return error;
}

int
guest_lock(const char *volume, const char *name, struct guest_lock **ret_lock, char *why,
           size_t why_size)
{
    return lock_within(volume, name, GUEST_LOCK_WAIT_MS, ret_lock, why, why_size);
}

int
guest_try_lock(const char *volume, const char *name, struct guest_lock **ret_lock, char *why,
               size_t why_size)
{
    return lock_within(volume, name, 0, ret_lock, why, why_size);
}

int
guest_lock_bar_starts(struct guest_lock *lock)
{
    lock->bars = lsetxattr(lock->folder, BAR_MARK, "1", 1, 0) == 0;
    return lock->bars ? 0 : -errno;
}

void
guest_lock_allow_starts(struct guest_lock *lock)
{
    if (lock->bars)
        (void)lremovexattr(lock->folder, BAR_MARK);
    lock->bars = false;
}

bool
guest_lock_bars_start(const char *volume, const char *name)
{
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    char folder[PATH_SIZE], why[1];
    snprintf(folder, sizeof folder, "%s/vms/%s", volume, name);
    if (lgetxattr(folder, BAR_MARK, NULL, 0) < 0)
        return false;

    /* If the lock is free, the mark is that of a dead command: the unlock removes it. */
    int error = guest_try_lock(volume, name, &lock, why, sizeof why);
    if (!error)
        lock->bars = true;
    return error == -EBUSY;
}

void
guest_unlock(struct guest_lock *lock)
{
    if (!lock)
        return;

    guest_lock_allow_starts(lock);

    /* The lock file of a guest that no longer exists would stay for ever. */
    read_batch_begin(lock->volume);
    bool is_gone = access(lock->folder, F_OK) && errno == ENOENT;
    read_batch_end(lock->volume);
    if (is_gone)
        (void)unlink(lock->path);

    /* close() alone would leave it to a child that has not reached exec() yet. */
    (void)flock(lock->fd, LOCK_UN);
    close(lock->fd);
    free(lock);
}

static void *
run_unlock(void *lock)
{
    guest_unlock(lock);
    return NULL;
}

void
guest_unlock_soon(struct guest_lock *lock)
{
    pthread_t thread;
    if (lock && !pthread_create(&thread, NULL, run_unlock, lock))
        pthread_detach(thread);
    else
        guest_unlock(lock);
}

const char *
guest_lock_volume(const struct guest_lock *lock)
{
    return lock->volume;
}

const char *
guest_lock_folder(const struct guest_lock *lock)
{
    return lock->folder;
}
