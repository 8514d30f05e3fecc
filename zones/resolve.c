/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/resolve.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as in Linux */

int
resolve_path(const char *path, char to[PATH_MAX])
{
    char rest[PATH_MAX], link[PATH_MAX];
    unsigned links = 0;
    size_t used = 0;
    if (snprintf(rest, sizeof rest, "%s", path) >= PATH_MAX)
        return -ENAMETOOLONG;
    for (const char *at = rest; *(at += strspn(at, "/"));) {
        size_t length = strcspn(at, "/"), parent = used;
        const char *name = at;
        at += length;
        if (length <= 2 && strncmp(name, "..", length) == 0) {
            while (length == 2 && used && to[--used] != '/')
                continue;
            continue;
        }
        if (used + 1 + length >= PATH_MAX)
            return -ENAMETOOLONG;
        used += (size_t)snprintf(to + used, PATH_MAX - used, "/%.*s", (int)length, name);
        ssize_t size = readlink(to, link, sizeof link);
        if (size < 0 && errno != EINVAL && errno != ENOENT && errno != ENOTDIR)
            return -errno;
        if (size <= 0)
            continue;
        if (++links > LINKS_MAX)
            return -ELOOP;
        if ((size_t)size + strlen(at) >= sizeof link)
            return -ENAMETOOLONG;
        memcpy(link + size, at, strlen(at) + 1);
        at = memcpy(rest, link, strlen(link) + 1);
        used = *at == '/' ? 0 : parent;
    }
    snprintf(to + used, PATH_MAX - used, "%s", used ? "" : "/");
    return 0;
}
