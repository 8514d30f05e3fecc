/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_define.h"

#include "base/conf.h"
#include "base/file.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_update.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uuid/uuid.h>

#define PATH_SIZE 2048

static int __attribute__((format(printf, 4, 5)))
complain(int error, char *why, size_t why_size, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(why, why_size, format, args);
    va_end(args);
    return error;
}

/* --- making ------------------------------------------------------------------------------------------------------- */

/* Takes size and file of element 'n' of 'disks'. */
static int
read_disk(const json_t *disk, unsigned n, uint64_t *ret_size, char file[GUEST_PATH_SIZE], char *why, size_t why_size)
{
    const json_t *size = json_is_object(disk) ? json_object_get(disk, "size") : disk;
    const char *name = json_is_object(disk) ? json_string_value(json_object_get(disk, "file")) : NULL;
    uint64_t bytes = 0;
    if (json_is_integer(size))
        bytes = json_integer_value(size) > 0 ? (uint64_t)json_integer_value(size) : 0;
    else if (!json_is_string(size) || text_size(json_string_value(size), &bytes))
        bytes = 0;
    if (!bytes || bytes % 4096 || bytes > INT64_MAX)
        return complain(-EINVAL, why, why_size, "disk %u needs a size, a multiple of 4096 bytes such as 10G", n);
    *ret_size = bytes;
    if (name)
        snprintf(file, GUEST_PATH_SIZE, "%s", name);
    else
        snprintf(file, GUEST_PATH_SIZE, "disk%u.img", n);
    return 0;
}

static int
write_key(FILE *to, const char *key, const char *value)
{
    char *quoted = conf_quote(value);
    bool good = quoted && !strpbrk(key, "\n=#") && !strchr(value, '\n') && fprintf(to, "%s = %s\n", key, quoted) > 0;
    free(quoted);
    return good ? 0 : -EINVAL;
}

/* Writes the definition as text; '*ret_text' is malloc()ed. */
static int
make_text(const char *name, json_t *conf, json_t *disks, char **ret_text, char *why, size_t why_size)
{
    char *text = NULL, uuid[37], file[GUEST_PATH_SIZE], key_name[32];
    size_t size, n;
    uuid_t binary;
    const char *key;
    json_t *value;
    FILE *to = open_memstream(&text, &size);
    if (!to)
        return -ENOMEM;
    uuid_generate(binary);
    uuid_unparse_lower(binary, uuid);
    fprintf(to, "version = %d\nname = %s\n", GUEST_CONF_VERSION, name);
    if (!json_object_get(conf, "uuid"))
        fprintf(to, "uuid = %s\n", uuid);
    int error = 0;
    json_object_foreach (conf, key, value)
        if (!error && (!json_is_string(value) || write_key(to, key, json_string_value(value))))
            error = complain(-EINVAL, why, why_size, "\"conf\": %.64s must be a single-line string", key);
    json_array_foreach (disks, n, value) {
        uint64_t bytes;
        snprintf(key_name, sizeof key_name, "disk.%zu.file", n);
        if (!error)
            error = read_disk(value, (unsigned)n, &bytes, file, why, why_size);
        if (!error && !json_object_get(conf, key_name))
            error = write_key(to, key_name, file);
    }
    if (fclose(to))
        error = -ENOMEM;
    if (error) {
        free(text);
        return error;
    }
    *ret_text = text;
    return 0;
}

/* Writes the path of disk 'n' into 'path'. */
static int
find_disk(const char *directory, const struct guest_conf *conf, unsigned n, char path[PATH_SIZE], char *why, size_t why_size)
{
    int error = guest_disk_path(directory, conf, n, path, PATH_SIZE);
    if (error == -ENODEV)
        return complain(error, why, why_size, "disk.%u: volume %s is not mounted on this host", n, conf->disks[n].volume);
    return error ? complain(error, why, why_size, "disk.%u: %s", n, bot_strerror(error)) : 0;
}

/* Writes MOUNT/disks/UUID, of disk 'n' at 'path' on another volume, into 'to'; returns 'to'. */
static const char *
foreign_folder(const struct guest_conf *conf, size_t n, const char *path, char to[PATH_SIZE])
{
    snprintf(to, PATH_SIZE, "%.*s", (int)(strlen(path) - strlen(conf->disks[n].file) - 1), path);
    return to;
}

/* '*made' counts the disks that were created. */
static int
make_disks(const char *directory, const struct guest_conf *conf, json_t *disks, unsigned *made, char *why, size_t why_size)
{
    size_t n;
    json_t *disk;
    json_array_foreach (disks, n, disk) {
        uint64_t bytes = 0;
        char path[PATH_SIZE], folder[PATH_SIZE], file[GUEST_PATH_SIZE];
        int error = read_disk(disk, (unsigned)n, &bytes, file, why, why_size);
        if (error)
            return error;
        if (n >= GUEST_DISKS_MAX || !conf->disks[n].present)
            return complain(-EINVAL, why, why_size, "there is no disk.%zu to create", n);
        error = find_disk(directory, conf, (unsigned)n, path, why, why_size);
        if (error)
            return error;
        bool foreign = conf->disks[n].volume[0];
        if (foreign && (error = file_make_folder(foreign_folder(conf, n, path, folder), 0711)))
            return complain(error, why, why_size, "%s: %s", folder, bot_strerror(error));
        CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
        *made += fd >= 0;
        if (fd < 0 || ftruncate(fd, (off_t)bytes) || fsync(fd))
            return complain(-errno, why, why_size, "%s: %s", path, strerror(errno));
        if (foreign && (error = file_sync_folder_of(path)))
            return complain(error, why, why_size, "%s: %s", folder, bot_strerror(error));
    }
    return 0;
}

/* Takes away again what was made. */
static void
undo(const char *directory, const struct guest_conf *conf, unsigned made)
{
    char path[PATH_SIZE], folder[PATH_SIZE];
    for (unsigned n = 0; n < made; n++)
        if (!guest_disk_path(directory, conf, n, path, sizeof path) && !unlink(path) && conf->disks[n].volume[0])
            (void)rmdir(foreign_folder(conf, n, path, folder));
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, directory);
    (void)unlink(path);
    (void)rmdir(directory);
}

/* A guest has that name, or one that was deleted has left something. */
static int
complain_taken(const char *directory, const char *name, const char *volume, char *why, size_t why_size)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, directory);
    return access(path, F_OK) ? complain(-EEXIST, why, why_size, "there is a folder %s already, without guest.conf: move or remove it", directory)
                              : complain(-EEXIST, why, why_size, "there is a guest %s on %s already", name, volume);
}

int
guest_define(const char *volume, const char *name, json_t *conf, json_t *disks, char *why, size_t why_size)
{
    char directory[PATH_SIZE / 2], path[PATH_SIZE], said[4096] = "";
    CLEANUP_FREE char *text = NULL;
    CLEANUP_FREE struct guest_conf *parsed = malloc(sizeof *parsed);
    struct guest_conf_text collected = { said, sizeof said, 0 };
    struct guest_conf_report report = { guest_conf_collect, &collected };
    if (!parsed)
        return -ENOMEM;
    if (text_check_name(name))
        return complain(-EINVAL, why, why_size, "\"%.64s\" cannot be a guest's name: 1 to 63 of A-Z a-z 0-9 . _ -", name);
    if ((conf && !json_is_object(conf)) || (disks && !json_is_array(disks)))
        return complain(-EINVAL, why, why_size, "\"conf\" is not an object, or \"disks\" is not an array");
    int error = make_text(name, conf, disks, &text, why, why_size);
    if (error)
        return error;
    error = guest_conf_parse(text, strlen(text), "the definition", &report, parsed);
    if (error)      /* of what the caller gave, not of a file */
        return complain(error == BOT_ECONFIG ? -EINVAL : error, why, why_size, "%s", said);
    snprintf(path, sizeof path, "%s/vms", volume);
    error = file_make_folder(path, 0755);
    if (error)
        return complain(error, why, why_size, "%s: %s", path, bot_strerror(error));
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    error = guest_lock(volume, name, &lock, why, why_size);
    if (error)
        return error;
    snprintf(directory, sizeof directory, "%s/vms/%s", volume, name);
    if (mkdir(directory, 0750))
        return errno == EEXIST ? complain_taken(directory, name, volume, why, why_size)
                               : complain(-errno, why, why_size, "%s: %s", directory, strerror(errno));
    unsigned made = 0;
    error = make_disks(directory, parsed, disks, &made, why, why_size);
    if (!error)     /* last: a directory without it is not a guest */
        error = guest_conf_create(lock, text, why, why_size);
    if (error)
        undo(directory, parsed, made);
    return error;
}
