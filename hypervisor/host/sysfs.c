/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/sysfs.h"

#include "base/scope.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

uint64_t
sysfs_number(const char *directory, const char *file)
{
    char path[PATH_MAX], text[32] = "";
    snprintf(path, sizeof path, "%s/%s", directory, file);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, text, sizeof text - 1) > 0 ? strtoull(text, NULL, 10) : 0;
}
