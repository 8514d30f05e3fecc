/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/templates/browse.h"

#include "base/read_batch.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_conf.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#define FOLDER_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define ENTRIES_MAX 1000
#define BATCH_ENTRIES 32 /* a read batch expires */

/* Replaces '*fd' by its subfolder 'name'.  'path' is for messages.  The caller closes '*fd'. */
static int
descend(struct work *work, int *fd, const char *name, const char *path)
{
    struct stat above, st;
    if (strcmp(name, "..") == 0)
        return op_fail(&work->op, -EINVAL, "a path cannot contain \"..\"");
    if (!fstatat(*fd, name, &st, AT_SYMLINK_NOFOLLOW) && S_ISLNK(st.st_mode))
        return op_fail(&work->op, BOT_EREFUSED, "%.500s is a symbolic link, which is not followed",
                       path);

    int below = openat(*fd, name, FOLDER_FLAGS);
    if (below < 0)
        return op_fail_at(&work->op, -errno, path);

    bool is_same = !fstat(*fd, &above) && !fstat(below, &st) && above.st_dev == st.st_dev;
    close(*fd);
    *fd = below;
    return is_same ? 0 : op_fail(&work->op, BOT_EREFUSED, "%.500s is on another filesystem", path);
}

int
browse_open(struct work *work, char ret_path[PATH_MAX])
{
    const char *given = json_str(work->op.args, "path");
    char words[PATH_MAX], *rest = words;
    struct stat top, above;
    size_t used = 0;

    if (!work->volume)
        return op_fail(&work->op, -ENOENT, "volume %.100s is not mounted on any reachable host",
                       json_text(work->op.args, "volume"));
    if (snprintf(words, sizeof words, "%s", given) >= (int)sizeof words)
        return op_fail(&work->op, -ENAMETOOLONG, "the path is too long");

    int fd = open(work->volume->mount_point, FOLDER_FLAGS);
    if (fd < 0)
        return op_fail_at(&work->op, -errno, work->volume->mount_point);
    bool is_mounted = !fstat(fd, &top) && !fstatat(fd, "..", &above, 0) &&
                      top.st_dev != above.st_dev;
    ret_path[0] = '\0';
    if (!is_mounted) {
        close(fd);
        return op_fail(&work->op, -ENODEV, "volume %s is not mounted", work->volume->label);
    }

    while (rest) {
        const char *name = strsep(&rest, "/");
        if (!*name || strcmp(name, ".") == 0)
            continue;

        used += (size_t)snprintf(ret_path + used, PATH_MAX - used, "%s%s", used ? "/" : "", name);
        int error = descend(work, &fd, name, ret_path);
        if (error) {
            close(fd);
            return error;
        }
    }
    return fd;
}

static bool
has_definition(int parent, const char *name)
{
    CLEANUP_CLOSE int fd = openat(parent, name, FOLDER_FLAGS);
    struct stat st;
    return fd >= 0 && !fstatat(fd, GUEST_CONF_NAME, &st, AT_SYMLINK_NOFOLLOW) &&
           S_ISREG(st.st_mode);
}

static const char *
type_of(mode_t mode)
{
    if (S_ISDIR(mode))
        return "directory";
    if (S_ISREG(mode))
        return "file";
    return S_ISLNK(mode) ? "link" : "other";
}

/* Returns NULL if it has gone. */
static json_t *
describe(int folder, const char *name)
{
    char target[256] = "";
    struct stat st;
    if (fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW)) {
        if (errno == ENOENT)
            return NULL;
        return json_pack("{s:o, s:s}", "name", rpc_json_text(name), "type", "unreadable");
    }

    json_t *entry = json_pack("{s:o, s:s, s:I}", "name", rpc_json_text(name), "type",
                              type_of(st.st_mode), "modified_ms",
                              (json_int_t)st.st_mtim.tv_sec * 1000);
    if (S_ISREG(st.st_mode))
        json_object_update_new(entry, json_pack("{s:I, s:I}", "size_bytes", (json_int_t)st.st_size,
                                                "used_bytes", (json_int_t)st.st_blocks * 512));
    if (S_ISLNK(st.st_mode) && readlinkat(folder, name, target, sizeof target - 1) > 0)
        json_object_set_new(entry, "target", rpc_json_text(target));
    if (S_ISDIR(st.st_mode) && has_definition(folder, name))
        json_object_set_new(entry, "guest", json_true());
    return entry;
}

static int
is_listed(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static int
by_name(const struct dirent **one, const struct dirent **other)
{
    return strcmp((*one)->d_name, (*other)->d_name);
}

int
browse_files(struct work *work)
{
    const char *from = rpc_args_text(work->op.args, "from");
    char path[PATH_MAX];
    struct dirent **names;
    CLEANUP_CLOSE int fd = browse_open(work, path);
    if (fd < 0)
        return fd;
    int count = scandirat(fd, ".", &names, is_listed, by_name);
    if (count < 0)
        return op_fail_at(&work->op, -errno, path);

    json_t *entries = json_array();
    work->op.result = json_pack("{s:s, s:s, s:s, s:o, s:i}", "volume", work->volume->label,
                                "mount_point", work->volume->mount_point, "path", path, "entries",
                                entries, "total", count);

    int seen = 0;
    for (int i = 0; i < count; i++) {
        const char *name = names[i]->d_name;
        bool is_wanted = work->op.result && (!from || strcmp(name, from) >= 0);
        if (is_wanted) {
            if (seen < ENTRIES_MAX) {
                if (seen % BATCH_ENTRIES == 0)
                    read_batch_begin(work->volume->mount_point);
                json_array_append_new(entries, describe(fd, name));
            } else if (seen == ENTRIES_MAX) {
                json_object_set_new(work->op.result, "next", rpc_json_text(name));
            }
            seen++;
        }
        free(names[i]);
    }

    read_batch_end(work->volume->mount_point);
    free(names);
    return work->op.result ? 0 : op_fail(&work->op, -ENOMEM, "out of memory");
}
