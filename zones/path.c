/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/path.h"

#include <limits.h>
#include <string.h>

/* Writes "/a/b/" into 'to'.  Returns false if 'path' is not absolute or too long. */
static bool
normalize(const char *path, char to[PATH_MAX + 2])
{
    size_t used = 1;
    if (*path != '/' || strlen(path) > PATH_MAX)
        return false;
    to[0] = '/';
    while (*(path += strspn(path, "/"))) {
        size_t length = strcspn(path, "/");
        if (length == 2 && strncmp(path, "..", 2) == 0) {
            for (used -= used > 1; to[used - 1] != '/';)
                used--;
        } else if (length != 1 || *path != '.') {
            memcpy(to + used, path, length);
            used += length;
            to[used++] = '/';
        }
        path += length;
    }
    to[used] = '\0';
    return true;
}

bool
path_is_below(const char *path, const char *folder)
{
    char inner[PATH_MAX + 2], outer[PATH_MAX + 2];
    return normalize(path, inner) && normalize(folder, outer) &&
           strncmp(inner, outer, strlen(outer)) == 0;
}
