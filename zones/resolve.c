/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/resolve.h"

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
        char *fields[5], *rest = line;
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

static const char *
member(const json_t *mount, const char *key)
{
    return json_string_value(json_object_get(mount, key));
}

static int
add_other_names(const json_t *mounts, const json_t *bind, const char *path, json_t *paths)
{
    const char *point = member(bind, "point");
    size_t i, length = strlen(point);
    const json_t *whole;
    if (strncmp(path, point, length) != 0 || (path[length] && path[length] != '/'))
        return 0;
    json_array_foreach(mounts, i, whole) {
        char name[3 * PATH_MAX];
        if (whole == bind || *member(whole, "root") ||
            strcmp(member(whole, "device"), member(bind, "device")) != 0)
            continue;
        snprintf(name, sizeof name, "%s%s%s", member(whole, "point"), member(bind, "root"),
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
    int error = !mounts ? -ENOMEM : ferror(mountinfo) ? -EIO : 0;
    for (size_t i = 0, count = json_array_size(paths); i < count; i++)
        for (size_t n = 0; !error && n < json_array_size(mounts); n++)
            error = add_other_names(mounts, json_array_get(mounts, n),
                                    json_string_value(json_array_get(paths, i)), paths);
    return error;
}
