/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "templates/seed_image.h"

#include "base/scope.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <time.h>

#define BLOCK_BYTES (128 * 1024) /* one write for a usual seed; also pads it for read-ahead */

static bool
add_file(struct archive *archive, const char *name, const json_t *text)
{
    size_t size = json_string_length(text);
    struct archive_entry *entry = archive_entry_new();
    if (!entry)
        return false;
    archive_entry_set_pathname(entry, name);
    archive_entry_set_mode(entry, AE_IFREG | 0400);
    archive_entry_set_size(entry, (la_int64_t)size);
    archive_entry_set_mtime(entry, time(NULL), 0);
    bool good = archive_write_header(archive, entry) == ARCHIVE_OK &&
                archive_write_data(archive, json_string_value(text), size) == (la_ssize_t)size;
    archive_entry_free(entry);
    return good;
}

int
seed_image_write(const char *path, const char *label, json_t *files)
{
    const char *name;
    json_t *text;
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (fd < 0)
        return -errno;
    struct archive *archive = archive_write_new();
    if (!archive)
        return -ENOMEM;
    bool good = !archive_write_set_format_iso9660(archive) &&
                !archive_write_set_format_option(archive, "iso9660", "volume-id", label) &&
                !archive_write_set_format_option(archive, "iso9660", "pad", NULL) &&
                !archive_write_set_bytes_per_block(archive, BLOCK_BYTES) &&
                !archive_write_set_bytes_in_last_block(archive, BLOCK_BYTES) &&
                !archive_write_open_fd(archive, fd);
    json_object_foreach(files, name, text)
        good = good && add_file(archive, name, text);
    good = good && !archive_write_close(archive);
    int error = good ? 0 : archive_errno(archive) > 0 ? -archive_errno(archive) : -EIO;
    archive_write_free(archive);
    return error;
}
