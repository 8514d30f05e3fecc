/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/holders.h"

#include "base/scope.h"
#include "base/sysfs.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

static bool
is_idle_partition(const char *name)
{
    char path[PATH_MAX], uuid[256];

    snprintf(path, sizeof path, "/sys/class/block/%s", name);
    if (fnmatch("part[0-9]*-*", sysfs_text(path, "dm/uuid", uuid, sizeof uuid), 0) != 0)
        return false;

    /* The kernel refuses this while it is mounted, swapped to or part of another device. */
    snprintf(path, sizeof path, "/dev/%s", name);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_EXCL | O_CLOEXEC);
    return fd >= 0;
}

enum vmfs_holders
vmfs_holders_of(const char *node)
{
    enum vmfs_holders holders = VMFS_HOLDERS_NONE;
    char path[PATH_MAX];
    struct stat st;

    if (stat(node, &st) || !S_ISBLK(st.st_mode))
        return holders;

    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/holders", major(st.st_rdev),
             minor(st.st_rdev));
    DIR *folder = opendir(path);
    if (!folder)
        return holders;

    while (holders != VMFS_HOLDERS_OTHERS) {
        const struct dirent *entry = readdir(folder);
        if (!entry)
            break;
        if (entry->d_name[0] == '.')
            continue;
        holders = is_idle_partition(entry->d_name) ? VMFS_HOLDERS_PARTITIONS : VMFS_HOLDERS_OTHERS;
    }
    closedir(folder);
    return holders;
}
