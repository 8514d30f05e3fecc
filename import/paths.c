/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/paths.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char *
paths_folder(const char *path, char to[PATH_MAX])
{
    const char *slash = strrchr(path, '/');
    int length = !slash || slash == path ? 1 : (int)(slash - path);
    snprintf(to, PATH_MAX, "%.*s", length, slash ? path : ".");
    return to;
}

const char *
paths_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

const char *
paths_join(const char *folder, const char *name, char to[PATH_MAX])
{
    if (snprintf(to, PATH_MAX, "%s/%s", strcmp(folder, "/") ? folder : "", name) >= PATH_MAX)
        *to = '\0';
    return to;
}

bool
paths_is_inside(const json_t *roots, const char *path)
{
    char existing[PATH_MAX], real[PATH_MAX];
    struct stat st;
    size_t i;
    const json_t *root;
    snprintf(existing, sizeof existing, "%s", path);
    while (!realpath(existing, real)) {
        char *slash = strrchr(existing, '/');
        if (!slash || slash == existing || !strcmp(slash, "/..") ||
            (!lstat(existing, &st) && S_ISLNK(st.st_mode)))
            return false;
        *slash = '\0';
    }
    json_array_foreach(roots, i, root) {
        size_t length = json_string_length(root);
        if (!strncmp(real, json_string_value(root), length) &&
            (length == 1 || !real[length] || real[length] == '/'))
            return true;
    }
    return false;
}

int
paths_refuse(const char *path, struct why *why)
{
    return WHY(why, BOT_EREFUSED,
               "%s leads outside the source's folder; if it belongs to the guest, name its folder "
               "with --allow",
               path);
}

/* Corrects the letter case of the last component of 'path', if exactly one entry matches. */
static bool
match_case(char *path)
{
    char folder[PATH_MAX], *name = strrchr(path, '/') + 1;
    struct stat st;
    unsigned matches = 0;
    if (!lstat(path, &st))
        return true;
    DIR *dir = opendir(paths_folder(path, folder));
    for (const struct dirent *entry; dir && (entry = readdir(dir));) {
        if (!strcasecmp(entry->d_name, name)) {
            memcpy(name, entry->d_name, strlen(name));
            matches++;
        }
    }
    if (dir)
        closedir(dir);
    return matches == 1;
}

/* Writes FOLDER/NAME, and returns whether that exists. */
static bool
find(const char *folder, const char *name, char to[PATH_MAX])
{
    if (!*paths_join(folder, name, to))
        return false;
    for (char *slash = to + strlen(to) - strlen(name); (slash = strchr(slash, '/')); slash++) {
        *slash = '\0';
        bool found = match_case(to);
        *slash = '/';
        if (!found)
            return false;
    }
    return match_case(to);
}

static bool
relocate(const json_t *roots, const char *foreign, char to[PATH_MAX])
{
    size_t i;
    const json_t *root;
    for (const char *slash = strchr(foreign, '/'); slash; slash = strchr(slash + 1, '/'))
        json_array_foreach(roots, i, root)
            if (slash[1] && slash[1] != '/' && find(json_string_value(root), slash + 1, to))
                return true;
    return false;
}

int
paths_resolve(const json_t *roots, const char *folder, const char *reference,
              char ret_path[PATH_MAX], struct why *why)
{
    char name[PATH_MAX], path[PATH_MAX];
    struct stat st;
    if (!*reference || snprintf(name, sizeof name, "%s", reference) >= (int)sizeof name)
        return WHY(why, BOT_ECONFIG, "a file name is empty or too long");
    for (char *at = name; (at = strchr(at, '\\'));)
        *at = '/';
    if (strstr(name, "://"))
        return WHY(why, BOT_EREFUSED, "%s is a URL: download the file, and name the copy", name);
    bool foreign = name[0] == '/' ? lstat(name, &st) != 0 : !strncmp(name + 1, ":/", 2);
    if (foreign && !relocate(roots, name, path))
        return WHY(why, -ENOENT, "%s is missing: name the folder that holds it with --allow",
                   reference);
    if (!foreign && name[0] == '/')
        memcpy(path, name, sizeof path);
    else if (!foreign)
        (void)find(folder, name, path);
    if (!paths_is_inside(roots, path))
        return paths_refuse(reference, why);
    if (!realpath(path, ret_path) || stat(ret_path, &st))
        return errno == ENOENT ? WHY(why, -ENOENT, "%s is missing", reference)
                               : WHY_ERRNO(why, reference);
    if (!S_ISREG(st.st_mode) && !S_ISBLK(st.st_mode))
        return WHY(why, BOT_ECONFIG, "%s is neither a file nor a block device", reference);
    return foreign;
}
