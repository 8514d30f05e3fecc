/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/files/tree.h"

#include "api/bytes.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define PAGE_ENTRIES 500
#define ANSWER_BYTES (512U << 10) /* of a page or a read; in base64 it still fits a message */
#define YEAR_9999_S 253402214400LL

static const char *
type_of(int64_t mode)
{
    if (S_ISDIR(mode))
        return "directory";
    if (S_ISREG(mode))
        return "file";
    if (S_ISLNK(mode))
        return "link";
    return "special";
}

static json_t *
entry_of(const char *name, const struct guestfs_status *status)
{
    if (status->inode == -1)
        return json_pack("{s:o, s:s, s:i}", "name", files_name_text(name), "type", "unreadable",
                         "size", 0);

    json_int_t seconds = status->mtime[0] < 0 ? 0 : MIN_OF(status->mtime[0], YEAR_9999_S);
    return json_pack("{s:o, s:s, s:I, s:i, s:I, s:I, s:I}", "name", files_name_text(name), "type",
                     type_of(status->mode), "size", (json_int_t)MAX_OF(status->size, (int64_t)0),
                     "mode", (int)(status->mode & ALLPERMS), "uid", (json_int_t)status->uid, "gid",
                     (json_int_t)status->gid, "mtime_ms",
                     seconds * 1000 + status->mtime[1] / 1000000 % 1000);
}

static int
parse_path(struct files_tree *tree, const json_t *args, struct files_path *ret_path)
{
    const char *wrong = files_path_parse(json_str(args, "path"), ret_path);
    return wrong ? files_tree_fail(tree, -EINVAL, "%s", wrong) : 0;
}

static int
failed_on(struct files_tree *tree, const char *what, const struct files_path *path)
{
    json_auto_t *text = files_path_text(path);
    return files_tree_failed(tree, what, text ? json_string_value(text) : "");
}

/* Parses the path in 'args', mounts its filesystem, and returns the entry of what it leads to.
 * '*ret_entry' is NULL for the top, which lists the filesystems. */
static int
look_up(struct files_tree *tree, const json_t *args, struct files_path *ret_path,
        json_t **ret_entry)
{
    *ret_entry = NULL;
    int error = parse_path(tree, args, ret_path);
    if (error || !ret_path->filesystem[0])
        return error;

    error = files_tree_mount(tree, ret_path);
    if (error)
        return error;

    struct guestfs_status *status = tree->library.statns(tree->g, ret_path->inside);
    if (!status)
        return failed_on(tree, "cannot access", ret_path);
    *ret_entry = entry_of(strrchr(ret_path->inside, '/') + 1, status);
    tree->library.free_statns(status);

    if (!*ret_entry)
        return files_tree_fail(tree, -ENOMEM, "out of memory");
    return 0;
}

/* The names are read for the first page, and kept for the others. */
static int
read_names(struct files_tree *tree, const struct files_path *path, size_t offset)
{
    if (offset && tree->names && !strcmp(tree->listed.filesystem, path->filesystem) &&
        !strcmp(tree->listed.inside, path->inside))
        return 0;

    files_strings_free(tree->names);
    tree->names = tree->library.ls(tree->g, path->inside);
    if (!tree->names)
        return failed_on(tree, "cannot list", path);

    tree->listed = *path;
    for (tree->name_count = 0; tree->names[tree->name_count];)
        tree->name_count++;
    return 0;
}

/* Adds entries for the cached names from 'offset' on, as many as fit into one answer. */
static int
add_page(struct files_tree *tree, size_t offset, json_t *entries)
{
    char *names[PAGE_ENTRIES + 1] = { 0 };
    size_t count = MIN_OF(tree->name_count - offset, (size_t)PAGE_ENTRIES);
    const char *directory = tree->listed.inside;
    memcpy(names, tree->names + offset, count * sizeof *names);

    struct guestfs_statuses *statuses = tree->library.lstatnslist(tree->g, directory, names);
    char **targets = statuses ? tree->library.readlinklist(tree->g, directory, names) : NULL;
    int error = targets ? 0 : failed_on(tree, "cannot list", &tree->listed);

    size_t bytes = 0;
    for (size_t i = 0; targets && !error && i < count && bytes < ANSWER_BYTES; i++) {
        json_t *entry = NULL;
        if (i < statuses->count && targets[i])
            entry = entry_of(names[i], &statuses->items[i]);
        if (entry && *targets[i])
            json_object_set_new(entry, "target", files_name_text(targets[i]));

        bytes += json_dumpb(entry, NULL, 0, JSON_COMPACT);
        if (json_array_append_new(entries, entry))
            error = files_tree_fail(tree, -EIO, "the appliance has sent an incomplete listing");
    }

    if (statuses)
        tree->library.free_statns_list(statuses);
    files_strings_free(targets);
    return error;
}

int
files_tree_list(struct files_tree *tree, const json_t *args, json_t *result)
{
    json_auto_t *entry = NULL;
    struct files_path path;
    int error = look_up(tree, args, &path, &entry);
    if (error)
        return error;

    json_auto_t *entries = json_array();
    size_t offset = (size_t)json_number(args, "offset");
    size_t total = 1;
    if (!entry) {
        total = json_array_size(tree->filesystems);
        for (size_t i = offset; i < total; i++)
            json_array_append(entries, json_array_get(tree->filesystems, i));
    } else if (!json_says(entry, "type", "directory")) {
        /* Anything else is listed as the only entry of its directory. */
        char *slash = strrchr(path.inside, '/');
        if (slash == path.inside)
            slash++; /* The root keeps its slash. */
        *slash = '\0';
        if (!offset)
            json_array_append(entries, entry);
    } else {
        error = read_names(tree, &path, offset);
        total = tree->name_count;
        if (!error && offset < total)
            error = add_page(tree, offset, entries);
    }

    offset += json_array_size(entries);
    json_object_update_new(result,
                           json_pack("{s:o, s:O, s:I, s:o*}", "directory", files_path_text(&path),
                                     "entries", entries, "total", (json_int_t)total, "next_offset",
                                     offset < total ? json_integer((json_int_t)offset) : NULL));
    return error;
}

int
files_tree_open(struct files_tree *tree, const json_t *args, json_t *result)
{
    json_auto_t *entry = NULL;
    struct files_path path;
    int error = look_up(tree, args, &path, &entry);
    if (error)
        return error;

    if (!json_says(entry, "type", "file")) {
        json_auto_t *text = files_path_text(&path);
        return files_tree_fail(tree, -EINVAL, "%.400s is not a regular file",
                               text ? json_string_value(text) : "the path");
    }

    json_object_set(result, "file", entry);
    return 0;
}

/* botellad passes on only paths that files_tree_open() has accepted: a FIFO would never answer. */
int
files_tree_read(struct files_tree *tree, const json_t *args, json_t *result)
{
    struct files_path path;
    int error = parse_path(tree, args, &path);
    if (error)
        return error;
    error = files_tree_mount(tree, &path);
    if (error)
        return error;

    size_t size = 0;
    CLEANUP_FREE char *data = tree->library.pread(tree->g, path.inside, ANSWER_BYTES,
                                                  json_number(args, "offset"), &size);
    if (!data)
        return failed_on(tree, "cannot read", &path);

    if (json_object_set_new(result, "data", bytes_to_json(data, size)))
        return files_tree_fail(tree, -ENOMEM, "out of memory");
    return 0;
}
