/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/read/package.h"

#include "base/scope.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static int
find_exactly(const struct package *package, const char *name, struct package_file *ret_file,
             struct why *why)
{
    char key[PATH_MAX];
    struct stat st = { 0 };
    if (*name == '/')
        return WHY(why, BOT_EREFUSED, "%s leads outside the package", name);
    if (!package->archive) {
        int error = paths_resolve(package->roots, package->folder, name, ret_file->path, why);
        if (error < 0)
            return error;
        (void)stat(ret_file->path, &st);
        ret_file->offset = 0;
        ret_file->size = (uint64_t)st.st_size;
        return 0;
    }
    if (has_prefix(name, "../") || strstr(name, "/../") || strstr(name, "://"))
        return WHY(why, BOT_EREFUSED, "%s leads outside the archive", name);
    paths_join(package->folder, has_prefix(name, "./") ? name + 2 : name, key);
    const json_t *member = json_object_get(package->members, has_prefix(key, "./") ? key + 2 : key);
    if (!member)
        return WHY(why, -ENOENT, "%s is missing: is the archive truncated?", name);
    snprintf(ret_file->path, sizeof ret_file->path, "%s", package->archive);
    ret_file->offset = member_number(member, "offset");
    ret_file->size = member_number(member, "size");
    return 0;
}

/* A reference is a URL, but not every producer escapes it. */
int
package_find(const struct package *package, const char *name, struct package_file *ret_file,
             struct why *why)
{
    char decoded[PATH_MAX];
    size_t length = 0;
    int error = find_exactly(package, name, ret_file, why);
    if (error != -ENOENT || !strchr(name, '%'))
        return error;
    for (const char *at = name; *at && length < sizeof decoded - 1; at++) {
        bool escape = *at == '%' && isxdigit((unsigned char)at[1]) &&
                      isxdigit((unsigned char)at[2]);
        decoded[length++] = (char)(escape ? strtol((char[]){ at[1], at[2], 0 }, NULL, 16) : *at);
        at += escape ? 2 : 0;
    }
    decoded[length] = '\0';
    return find_exactly(package, decoded, ret_file, why);
}

static bool
is_compressed(const struct package_file *file)
{
    char head[8] = "";
    CLEANUP_CLOSE int fd = open(file->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || pread(fd, head, sizeof head, (off_t)file->offset) < 0)
        return false;
    return !memcmp(head, "\x1f\x8b\x08", 3) || !memcmp(head, "\3757zXZ\0", 6) ||
           !memcmp(head, "\x28\xb5\x2f\xfd", 4) || !memcmp(head + 4, "1AY&", 4);
}

/* Returns a descriptor of the new file, which is described in '*ret_file'. */
static int
create_scratch(const char *scratch, struct package_file *ret_file, struct why *why)
{
    *ret_file = (struct package_file){ 0 };
    paths_join(scratch, ".unpacked-XXXXXX", ret_file->path);
    int fd = mkostemp(ret_file->path, O_CLOEXEC);
    return fd < 0 ? WHY_ERRNO(why, "cannot unpack onto the volume") : fd;
}

static int
join_chunks(const struct package *package, const json_t *entry, const char *scratch,
            struct package_file *ret_file, struct why *why)
{
    char name[PATH_MAX];
    struct package_file chunk;
    CLEANUP_CLOSE int fd = create_scratch(scratch, ret_file, why);
    int error = fd < 0 ? fd : 0;
    for (unsigned n = 0; !error; n++) {
        snprintf(name, sizeof name, "%s.%09u", json_str(entry, "file"), n);
        error = package_find(package, name, &chunk, why);
        if (error == -ENOENT && n && ret_file->size >= member_number(entry, "chunked_bytes"))
            return 0;
        if (!error) {
            error = package_append(&chunk, false, fd, why);
            ret_file->size += chunk.size;
        }
    }
    return error;
}

static int
prepare_file(const struct package *package, const json_t *entry, const char *scratch,
             json_t *places, struct why *why)
{
    const char *name = json_str(entry, "file");
    struct package_file file = { 0 }, packed;
    bool in_archive = package->archive;
    int error = package_find(package, name, &file, why);
    if (error == -ENOENT && json_object_get(entry, "chunked_bytes")) {
        if (!*scratch)
            return 0;
        error = join_chunks(package, entry, scratch, &file, why);
        in_archive = false;
    }
    if (error)
        return error;
    if (!file.size)
        return WHY(why, BOT_ECORRUPT, "%s is empty", name);
    if (is_compressed(&file)) {
        if (!*scratch)
            return 0;
        packed = file;
        CLEANUP_CLOSE int fd = create_scratch(scratch, &file, why);
        error = fd < 0 ? fd : package_append(&packed, true, fd, why);
        in_archive = false;
    }
    if (error)
        return WHY(why, error, "%s: %s", name, why->text);
    json_object_set_new(places, name,
                        json_pack("{s:s, s:I, s:I}", "path", file.path, "offset",
                                  (json_int_t)file.offset, "size",
                                  (json_int_t)(in_archive ? file.size : 0)));
    return 0;
}

/* Afterwards the package is a folder. */
static int
unpack(struct package *package, const char *scratch, struct why *why)
{
    char folder[PATH_MAX];
    int error = package_scan(package, scratch, why);
    memcpy(folder, package->folder, sizeof folder);
    paths_join(scratch, folder, package->folder);
    package->archive = NULL;
    json_array_clear(package->roots);
    json_array_append_new(package->roots, json_string(scratch));
    return error;
}

int
package_prepare(const json_t *args, json_t **ret_places, struct why *why)
{
    const char *path = json_str(args, "path"), *scratch = json_str(args, "scratch");
    const json_t *files = json_object_get(args, "files");
    json_auto_t *places = json_object(), *roots = json_copy(json_object_get(args, "roots"));
    struct package package = { .roots = roots };
    int error = 0;
    if (json_flag(args, "is_archive")) {
        package.archive = path;
        error = package_scan(&package, NULL, why);
        if (!error && !package.members && *scratch)
            error = unpack(&package, scratch, why);
    } else {
        paths_folder(path, package.folder);
        snprintf(package.descriptor, sizeof package.descriptor, "%s", paths_name(path));
    }
    bool readable = !package.archive || package.members;
    if (!error && *scratch)
        error = package_verify(&package, why);
    for (size_t i = 0; !error && readable && i < json_array_size(files); i++)
        error = prepare_file(&package, json_array_get(files, i), scratch, places, why);
    json_decref(package.members);
    if (!error)
        *ret_places = json_incref(places);
    return error;
}
