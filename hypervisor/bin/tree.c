/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/tree.h"

#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define FOLDER_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

/* Turns errno into a result; a missing file is no error.  ESTALE means that another host has just
 * removed it. */
static int
unless_missing(void)
{
    return errno == ENOENT || errno == ESTALE ? 0 : -errno;
}

const char *
tree_path(char to[PATH_MAX], const char *format, ...)
{
    va_list list;
    va_start(list, format);
    if (vsnprintf(to, PATH_MAX, format, list) >= PATH_MAX)
        *to = '\0';
    va_end(list);
    return to;
}

int
tree_each(int parent, const char *name, tree_visitor *visit, void *arg)
{
    struct dirent **entries;
    CLEANUP_CLOSE int fd = openat(parent, name, FOLDER_FLAGS);
    if (fd < 0)
        return unless_missing();
    int count = scandirat(fd, ".", &entries, NULL, versionsort);
    if (count < 0)
        return unless_missing();

    int error = 0;
    for (int i = 0; i < count; i++) {
        if (!error && strcmp(entries[i]->d_name, ".") && strcmp(entries[i]->d_name, ".."))
            error = visit(arg, fd, entries[i]);
        free(entries[i]);
    }
    free(entries);
    return error;
}

static int
measure_one(void *arg, int folder, const struct dirent *entry)
{
    struct tree_size *sum = arg;
    struct stat st;

    if (fstatat(folder, entry->d_name, &st, AT_SYMLINK_NOFOLLOW))
        return unless_missing();
    if (S_ISDIR(st.st_mode))
        return tree_each(folder, entry->d_name, measure_one, sum);

    sum->files++;
    sum->used_bytes += (uint64_t)st.st_blocks * 512;
    if (strcmp(entry->d_name, GUEST_CONF_NAME))
        sum->size_bytes += (uint64_t)st.st_size;
    return 0;
}

int
tree_measure(const char *path, struct tree_size *sum)
{
    return tree_each(AT_FDCWD, path, measure_one, sum);
}

static int
remove_one(void *arg, int folder, const struct dirent *entry)
{
    (void)arg;
    return tree_remove(folder, entry->d_name);
}

int
tree_remove(int parent, const char *name)
{
    if (!unlinkat(parent, name, 0))
        return 0;
    if (errno != EISDIR)
        return unless_missing();

    int error = tree_each(parent, name, remove_one, NULL);
    if (error)
        return error;
    return unlinkat(parent, name, AT_REMOVEDIR) ? unless_missing() : 0;
}

struct merging {
    int to;
    const char *skip;
    bool dry_run;
};

static int
merge_one(void *arg, int folder, const struct dirent *entry)
{
    const struct merging *merging = arg;
    const char *name = entry->d_name;
    struct stat st;

    if (merging->skip && !strcmp(name, merging->skip))
        return 0;

    if (fstatat(merging->to, name, &st, AT_SYMLINK_NOFOLLOW)) {
        if (errno != ENOENT || merging->dry_run)
            return unless_missing();
        return renameat2(folder, name, merging->to, name, RENAME_NOREPLACE) ? -errno : 0;
    }

    /* The name exists on both sides, which is allowed only for two folders. */
    if (!S_ISDIR(st.st_mode) || entry->d_type != DT_DIR)
        return -EEXIST;
    CLEANUP_CLOSE int to = openat(merging->to, name, FOLDER_FLAGS);
    if (to < 0)
        return -errno;
    struct merging below = { .to = to, .dry_run = merging->dry_run };
    return tree_each(folder, name, merge_one, &below);
}

int
tree_merge(const char *from, const char *to, const char *skip, bool dry_run)
{
    CLEANUP_CLOSE int fd = open(to, FOLDER_FLAGS);
    if (fd < 0)
        return dry_run ? unless_missing() : -errno;

    struct merging merging = { .to = fd, .skip = skip, .dry_run = dry_run };
    int error = tree_each(AT_FDCWD, from, merge_one, &merging);
    if (error || dry_run)
        return error;
    return fsync(fd) ? -errno : 0;
}
