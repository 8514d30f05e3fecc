/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/mount/claim.h"

#include "base/err.h"
#include "vmfs/mount/exit_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <uuid/uuid.h>

static bool
names_another(int fd, const char *own)
{
    char other[UUID_STR_LEN] = "";
    return pread(fd, other, sizeof other - 1, 0) == sizeof other - 1 && strcmp(other, own) != 0;
}

/* Locks the claim file 'fd', and stores the volume's UUID in it. */
static int
lock_and_sign(const char *ctl_path, int fd, const char own[UUID_STR_LEN])
{
    int err = exit_file_lock_claim(ctl_path, fd);
    if (err)
        return err;
    return pwrite(fd, own, UUID_STR_LEN - 1, 0) == UUID_STR_LEN - 1 ? 0 : -EIO;
}

int
claim_volume(const char *ctl_path, const char *run_dir, const uint8_t uuid[16], int *ret_fd,
             char *why, size_t why_size)
{
    char path[PATH_MAX + 16];
    char own[UUID_STR_LEN];
    snprintf(path, sizeof path, "%s.mounted", ctl_path);
    uuid_unparse_lower(uuid, own);

    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int err = fd < 0 ? -errno : lock_and_sign(ctl_path, fd, own);
    if (!err) {
        *ret_fd = fd;
        return 0;
    }

    *ret_fd = -1;
    if (err == -EWOULDBLOCK && names_another(fd, own))
        snprintf(why, why_size,
                 "another volume that is mounted on this host has the control socket %.300s, as it "
                 "has the same label: give this one its own, -o ctl=%.300s/volume-NAME.sock",
                 ctl_path, run_dir);
    else if (err == -EWOULDBLOCK)
        snprintf(why, why_size, "already mounted on this host");
    else if (err == -ETIMEDOUT)
        snprintf(
            why, why_size,
            "the daemon of the previous mount is still leaving the volume: see the system log");
    else
        snprintf(why, why_size, "%.500s: %s", path, bot_strerror(err));

    if (fd >= 0)
        close(fd);
    return err;
}
