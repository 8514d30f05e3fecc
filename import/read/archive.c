/* SPDX-License-Identifier: GPL-2.0-or-later */
/* OVA files and compressed disks, through libarchive. */
#include "import/read/package.h"

#include "base/file.h"
#include "base/scope.h"
#include "import/child.h"
#include "import/read/xml.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define BLOCK (64 << 10)

struct reader {
    struct archive *archive;
    struct archive_entry *entry;
    const char *name; /* of 'entry' */
    int fd;
    uint64_t offset, size, position;
    unsigned count;
    char input[BLOCK], output[BLOCK];
};

static la_ssize_t
read_input(struct archive *archive, void *data, const void **ret_buffer)
{
    struct reader *reader = data;
    ssize_t got = pread(reader->fd, reader->input,
                        MIN_OF(sizeof reader->input, reader->size - reader->position),
                        (off_t)(reader->offset + reader->position));
    if (got < 0)
        archive_set_error(archive, errno, "%m");
    else
        reader->position += (uint64_t)got;
    child_progress(reader->position, reader->size);
    *ret_buffer = reader->input;
    return got;
}

static la_int64_t
skip_input(struct archive *archive, void *data, la_int64_t wanted)
{
    struct reader *reader = data;
    uint64_t skipped = MIN_OF((uint64_t)wanted, reader->size - reader->position);
    (void)archive;
    reader->position += skipped;
    return (la_int64_t)skipped;
}

static void
reader_close(struct reader **reader)
{
    if (!*reader)
        return;
    archive_read_free((*reader)->archive);
    scope_close(&(*reader)->fd);
    free(*reader);
}

#define CLEANUP_READER __attribute__((cleanup(reader_close)))

static int
damaged(const struct reader *reader, struct why *why)
{
    const char *text = archive_error_string(reader->archive);
    return WHY(why, BOT_ECORRUPT, "the archive is truncated or damaged: %s",
               text ? text : "unexpected end");
}

enum contents { ARCHIVE, COMPRESSED_FILE, PLAIN_FILE };

/* 'size' 0: the whole file.  '*ret_reader' is set even on failure. */
static int
reader_open(const char *path, uint64_t offset, uint64_t size, enum contents contents,
            struct reader **ret_reader, struct why *why)
{
    struct stat st;
    struct reader *reader = *ret_reader = calloc(1, sizeof *reader);
    if (!reader)
        return WHY(why, -ENOMEM, "out of memory");
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* libarchive converts names to the locale's encoding */
    reader->fd = open(path, O_RDONLY | O_CLOEXEC);
    if (reader->fd < 0 || fstat(reader->fd, &st) || !(reader->archive = archive_read_new()))
        return WHY_ERRNO(why, path);
    reader->offset = offset;
    reader->size = size ? size : (uint64_t)st.st_size;
    if (contents != PLAIN_FILE) {
        archive_read_support_filter_gzip(reader->archive);
        archive_read_support_filter_bzip2(reader->archive);
        archive_read_support_filter_xz(reader->archive);
        archive_read_support_filter_zstd(reader->archive);
    }
    if (contents == ARCHIVE) {
        archive_read_support_format_tar(reader->archive);
        archive_read_support_format_zip_streamable(reader->archive);
    } else {
        archive_read_support_format_raw(reader->archive);
    }
    if (archive_read_open2(reader->archive, reader, NULL, read_input, skip_input, NULL) ==
        ARCHIVE_OK)
        return 0;
    const char *text = archive_error_string(reader->archive);
    if (text && strstr(text, "Unrecognized"))
        return WHY(why, BOT_EMAGIC,
                   "not a tar or zip archive; if it is a compressed disk image, "
                   "decompress it first");
    return damaged(reader, why);
}

static bool
leads_out(const char *name)
{
    return *name == '/' || !strcmp(name, "..") || has_prefix(name, "../") || strstr(name, "/../") ||
           has_suffix(name, "/..");
}

/* Moves to the next file.  Returns 1, 0 at the end, or an error. */
static int
reader_next(struct reader *reader, struct why *why)
{
    for (int status;
         (status = archive_read_next_header(reader->archive, &reader->entry)) != ARCHIVE_EOF;) {
        const char *name = status == ARCHIVE_OK || status == ARCHIVE_WARN
                               ? archive_entry_pathname(reader->entry)
                               : NULL;
        if (!name)
            return damaged(reader, why);
        if (++reader->count > PACKAGE_MEMBERS_MAX)
            return WHY(why, -E2BIG, "the archive has more than %d members", PACKAGE_MEMBERS_MAX);
        while (has_prefix(name, "./"))
            name += 2;
        if (leads_out(name))
            return WHY(why, BOT_EREFUSED, "the member %s leads outside the archive", name);
        /* macOS adds a member ._NAME for each file. */
        if (archive_entry_filetype(reader->entry) == AE_IFDIR || has_prefix(paths_name(name), "._"))
            continue;
        if (archive_entry_filetype(reader->entry) != AE_IFREG ||
            archive_entry_hardlink(reader->entry))
            return WHY(why, BOT_EREFUSED, "the member %s is a link or a special file", name);
        reader->name = name;
        return 1;
    }
    return 0;
}

static bool
is_in_place(const struct reader *reader)
{
    return archive_filter_count(reader->archive) == 1 &&
           (archive_format(reader->archive) & ARCHIVE_FORMAT_BASE_MASK) == ARCHIVE_FORMAT_TAR &&
           !archive_entry_sparse_count(reader->entry);
}

/* Appends the data of the current member to 'fd', with holes for zeros. */
static int
copy_member(struct reader *reader, int fd, struct why *why)
{
    char *data = reader->output;
    off_t end = lseek(fd, 0, SEEK_END);
    for (la_ssize_t size; (size = archive_read_data(reader->archive, data, BLOCK)); end += size) {
        if (size < 0)
            return damaged(reader, why);
        if (!data[0] && !memcmp(data, data + 1, (size_t)size - 1))
            continue;
        for (ssize_t done = 0, put; done < size; done += put)
            if ((put = pwrite(fd, data + done, (size_t)(size - done), end + done)) < 0)
                return WHY_ERRNO(why, "cannot unpack onto the volume");
    }
    return ftruncate(fd, end) ? WHY_ERRNO(why, "cannot unpack onto the volume") : 0;
}

int
package_append(const struct package_file *file, bool decompress, int fd, struct why *why)
{
    CLEANUP_READER struct reader *reader = NULL;
    if (!file->size)
        return 0;
    int error = reader_open(file->path, file->offset, file->size,
                            decompress ? COMPRESSED_FILE : PLAIN_FILE, &reader, why);
    if (error)
        return error;
    if (archive_read_next_header(reader->archive, &reader->entry) != ARCHIVE_OK)
        return damaged(reader, why);
    return copy_member(reader, fd, why);
}

static int
unpack_member(struct reader *reader, const char *scratch, struct why *why)
{
    char path[PATH_MAX], folder[PATH_MAX];
    int error = file_make_folder(paths_folder(paths_join(scratch, reader->name, path), folder),
                                 0700);
    if (error)
        return WHY(why, error, "cannot unpack %s: %s", reader->name, bot_strerror(error));
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return WHY(why, -errno, "cannot unpack %s: %m", reader->name);
    return copy_member(reader, fd, why);
}

/* A VMDK descriptor finds its extents by name, so they must be files. */
static bool
is_disk_descriptor(const struct reader *reader, off_t offset)
{
    char head[32] = "";
    return pread(reader->fd, head, sizeof head - 1, offset) > 0 &&
           has_prefix(head, "# Disk DescriptorFile");
}

int
package_scan(struct package *package, const char *scratch, struct why *why)
{
    CLEANUP_READER struct reader *reader = NULL;
    json_auto_t *members = json_object();
    int status = reader_open(package->archive, 0, 0, ARCHIVE, &reader, why);
    while (!status && (status = reader_next(reader, why)) == 1) {
        la_int64_t offset = archive_filter_bytes(reader->archive, 0);
        if (!scratch && (!is_in_place(reader) || is_disk_descriptor(reader, offset)))
            return 0;
        if (json_object_get(members, reader->name))
            return WHY(why, BOT_ECORRUPT, "the archive has two members %s", reader->name);
        json_object_set_new(members, reader->name,
                            json_pack("{s:I, s:I}", "offset", (json_int_t)offset, "size",
                                      (json_int_t)archive_entry_size(reader->entry)));
        if (!package->descriptor[0] && has_suffix(reader->name, ".ovf")) {
            snprintf(package->descriptor, sizeof package->descriptor, "%s",
                     paths_name(reader->name));
            paths_folder(reader->name, package->folder);
        }
        status = scratch ? unpack_member(reader, scratch, why) : 0;
    }
    if (!status)
        package->members = json_incref(members);
    return status;
}

static int
read_descriptor(struct reader *reader, json_t **ret_source, struct why *why)
{
    CLEANUP_FREE char *text = malloc(XML_BYTES_MAX + 1);
    size_t size = 0;
    if (!text)
        return WHY(why, -ENOMEM, "out of memory");
    for (la_ssize_t got = 1; got && size <= XML_BYTES_MAX; size += (size_t)got)
        if ((got = archive_read_data(reader->archive, text + size, XML_BYTES_MAX + 1 - size)) < 0)
            return damaged(reader, why);
    int error = xml_read(text, size, ret_source, why);
    if (!error && !member_is(*ret_source, "format", "ovf"))
        error = WHY(why, BOT_EMAGIC, "not an OVF descriptor");
    return error ? WHY(why, error, "%s: %s", reader->name, why->text) : 0;
}

int
package_describe(const char *archive, json_t **ret_source, struct why *why)
{
    CLEANUP_READER struct reader *reader = NULL;
    json_auto_t *source = NULL;
    int status = reader_open(archive, 0, 0, ARCHIVE, &reader, why);
    while (!status && (status = reader_next(reader, why)) == 1) {
        status = !source && has_suffix(reader->name, ".ovf") ? read_descriptor(reader, &source, why)
                                                             : 0;
        /* Only a plain tar file can be checked to its end without reading all of it. */
        if (source && !is_in_place(reader))
            break;
    }
    if (status)
        return status;
    if (!source)
        return WHY(why, BOT_EMAGIC,
                   "the archive has no .ovf file: unpack it, and import its .vmx "
                   "file or its disk image");
    member_set_text(source, "format", "ova");
    *ret_source = json_incref(source);
    return 0;
}
