/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/guest_define.h"

#include "base/conf.h"
#include "base/file.h"
#include "base/maximums.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_lock.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_stage.h"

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
    if (bytes > GUEST_DISK_BYTES_MAX)
        return complain(-EINVAL, why, why_size, "disk %u: " GUEST_DISK_REFUSAL, n);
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
        if (fd < 0 || ftruncate(fd, (off_t)bytes) || (foreign && fsync(fd)))    /* the stage syncs its own */
            return complain(-errno, why, why_size, "%s: %s", path, strerror(errno));
        if (foreign && (error = file_sync_folder_of(path)))
            return complain(error, why, why_size, "%s: %s", folder, bot_strerror(error));
    }
    return 0;
}

/* Removes the disks that were made on other volumes; the rest goes with the stage. */
static void
undo(const char *directory, const struct guest_conf *conf, unsigned made)
{
    char path[PATH_SIZE], folder[PATH_SIZE];
    for (unsigned n = 0; n < made; n++)
        if (conf->disks[n].volume[0] && !guest_disk_path(directory, conf, n, path, sizeof path) && !unlink(path))
            (void)rmdir(foreign_folder(conf, n, path, folder));
}

static int
build(const char *volume, const struct guest_conf *conf, const char *text, json_t *disks, char *why, size_t why_size)
{
    char directory[GUEST_STAGE_PATH_SIZE];
    struct guest_stage *stage = NULL;
    unsigned made = 0;
    int error = guest_stage_open(volume, &stage, why, why_size);
    if (!error)
        error = guest_stage_add(stage, conf->name, directory, why, why_size);
    if (!error)
        error = make_disks(directory, conf, disks, &made, why, why_size);
    if (!error)
        error = guest_stage_publish(stage, conf->name, text, why, why_size);
    if (error && error != BOT_EUNKNOWN)     /* which leaves the guest published */
        undo(directory, conf, made);
    guest_stage_close(stage);
    return error;
}

int
guest_define(const char *volume, const char *name, json_t *conf, json_t *disks, struct guest_conf *ret_conf, char *why,
             size_t why_size)
{
    char path[PATH_SIZE], said[4096] = "";
    CLEANUP_FREE char *text = NULL;
    struct guest_conf_text collected = { said, sizeof said, 0 };
    struct guest_conf_report report = { guest_conf_collect, &collected };
    if (text_check_name(name))
        return complain(-EINVAL, why, why_size, "\"%.64s\" cannot be a guest's name: 1 to 63 of A-Z a-z 0-9 . _ -", name);
    if ((conf && !json_is_object(conf)) || (disks && !json_is_array(disks)))
        return complain(-EINVAL, why, why_size, "\"conf\" is not an object, or \"disks\" is not an array");
    int error = make_text(name, conf, disks, &text, why, why_size);
    if (error)
        return error;
    error = guest_conf_parse(text, strlen(text), "the definition", &report, ret_conf);
    if (error)      /* of what the caller gave, not of a file */
        return complain(error == BOT_ECONFIG ? -EINVAL : error, why, why_size, "%s", said);
    snprintf(path, sizeof path, "%s/vms", volume);
    error = file_make_shared_folder(path, 0755);
    if (error)
        return complain(error, why, why_size, "%s: %s", path, bot_strerror(error));
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    error = guest_lock(volume, name, &lock, why, why_size);
    return error ? error : build(volume, ret_conf, text, disks, why, why_size);
}
