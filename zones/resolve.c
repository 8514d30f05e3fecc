/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/resolve.h"

#include "base/json_member.h"
#include "base/scope.h"

#include <errno.h>
#include <stdbool.h>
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

    /* 'to' has the 'used' bytes that are resolved, and 'at' is what remains. */
    for (const char *at = rest; *(at += strspn(at, "/"));) {
        size_t length = strcspn(at, "/");
        size_t parent = used;
        const char *name = at;
        at += length;

        if (length == 1 && name[0] == '.')
            continue;
        if (length == 2 && name[0] == '.' && name[1] == '.') {
            while (used && to[--used] != '/')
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

        /* The link's target takes its place, in front of what remains. */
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

/* Decodes a path of mountinfo, in which a blank is \040.  The root directory becomes "". */
static json_t *
unescape(char *path)
{
    char *to = path;
    for (const char *at = strcmp(path, "/") ? path : ""; *at; to++) {
        bool is_octal = *at == '\\' && strspn(at + 1, "01234567") >= 3;
        *to = (char)(is_octal ? (at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0') : *at);
        at += is_octal ? 4 : 1;
    }
    *to = '\0';
    return json_string_nocheck(path);
}

/* Returns [{ device, root, point }] of the mounts of volumes (proc_pid_mountinfo(5)), or NULL. */
static json_t *
read_mounts(FILE *mountinfo)
{
    CLEANUP_FREE char *line = NULL;
    json_auto_t *mounts = json_array();

    for (size_t size = 0; getline(&line, &size, mountinfo) > 0;) {
        char *fields[5];
        char *rest = line;
        if (!strstr(line, " - fuse.botella "))
            continue;

        for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
            fields[i] = strsep(&rest, " ");
        if (rest && json_array_append_new(mounts, json_pack("{s:o, s:o, s:o}", "device",
                                                            unescape(fields[2]), "root",
                                                            unescape(fields[3]), "point",
                                                            unescape(fields[4]))))
            return NULL;
    }
    return json_incref(mounts);
}

/* If 'path' is below the mount 'bind', adds its names below other mounts of the whole volume. */
static int
add_other_names(const json_t *mounts, const json_t *bind, const char *path, json_t *paths)
{
    const char *point = json_str(bind, "point");
    size_t length = strlen(point);
    size_t i;
    const json_t *whole;

    if (strncmp(path, point, length) != 0 || (path[length] && path[length] != '/'))
        return 0;

    json_array_foreach(mounts, i, whole) {
        char name[3 * PATH_MAX];
        if (whole == bind || *json_str(whole, "root") || !json_same(whole, bind, "device"))
            continue;

        snprintf(name, sizeof name, "%s%s%s", json_str(whole, "point"), json_str(bind, "root"),
                 path + length);
        name[PATH_MAX - 1] = '\0'; /* its beginning tells the volume */
        if (json_array_append_new(paths, json_string_nocheck(name)))
            return -ENOMEM;
    }
    return 0;
}

int
resolve_bind_mounts(FILE *mountinfo, json_t *paths)
{
    json_auto_t *mounts = read_mounts(mountinfo);
    if (!mounts)
        return -ENOMEM;
    if (ferror(mountinfo))
        return -EIO;

    size_t count = json_array_size(paths); /* the names that are added are not examined */
    for (size_t i = 0; i < count; i++) {
        const char *path = json_string_value(json_array_get(paths, i));
        for (size_t n = 0; n < json_array_size(mounts); n++) {
            int error = add_other_names(mounts, json_array_get(mounts, n), path, paths);
            if (error)
                return error;
        }
    }
    return 0;
}
