/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/file_rights.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int
file_rights_open_folder(const char *path)
{
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

int
file_rights_open(int folder, const char *file)
{
    struct open_how how = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS };
    long fd = syscall(SYS_openat2, folder, file, &how, sizeof how);
    return fd < 0 ? -errno : (int)fd;
}

/* fchmod() does not take what was opened without rights to it. */
static int
set_mode(int fd, mode_t mode)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return chmod(path, mode) ? -errno : 0;
}

static int
set_owner(int fd, uid_t uid, gid_t gid)
{
    return fchownat(fd, "", uid, gid, AT_EMPTY_PATH) ? -errno : 0;
}

int
file_rights_lend(int fd, const struct file_user *user, mode_t bits)
{
    struct stat st;
    if (fstat(fd, &st))
        return -errno;
    bool grouped = st.st_gid == user->gid;
    mode_t mode = st.st_mode & 07777;
    /* What is the user's own he can open himself. */
    if (st.st_uid == user->uid || (mode >> (grouped ? 3 : 0) & bits) == bits)
        return 0;
    int error = 0;
    if (!grouped) {
        mode &= ~(mode_t)070;
        error = set_mode(fd, mode);
        if (!error)
            error = set_owner(fd, (uid_t)-1, user->gid);
    }
    if (!error)
        error = set_mode(fd, mode | bits << 3);
    return error ? error : 1;
}

int
file_rights_give(int fd, const struct file_user *user)
{
    struct stat st;
    if (fstat(fd, &st))
        return -errno;
    if (st.st_uid == user->uid)
        return 0;
    int error = set_owner(fd, user->uid, user->gid);
    return error ? error : 1;
}
