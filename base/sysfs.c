/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/sysfs.h"

#include "base/scope.h"
#include "base/text.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

char *
sysfs_text(const char *directory, const char *file, char *to, size_t size)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, file);

    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = fd < 0 ? 0 : read(fd, to, size - 1);
    to[MAX_OF(length, 0)] = '\0';

    to[strcspn(to, "\n")] = '\0';
    text_tidy(to);
    return to;
}

uint64_t
sysfs_number(const char *directory, const char *file)
{
    char text[32];
    return strtoull(sysfs_text(directory, file, text, sizeof text), NULL, 10);
}

uint64_t
sysfs_field(const char *text, unsigned n)
{
    for (text += strspn(text, " "); n > 0; n--) {
        text += strcspn(text, " ");
        text += strspn(text, " ");
    }
    return strtoull(text, NULL, 10);
}
