/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/secret_file.h"

#include "base/encoding.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <sys/mman.h>

#define LINE_BYTES_MAX 16384

__attribute__((format(printf, 4, 5))) static int
fail(char *why, size_t why_size, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(why, why_size, format, args);
    va_end(args);
    return error;
}

void
secret_file_clear(struct secret_file *file)
{
    if (file->whole)
        explicit_bzero(file->whole, (size_t)(file->text - file->whole) + file->size);
    free(file->whole);
    *file = (struct secret_file){ 0 };
}

int
secret_file_check(const struct secret_kind *kind, const char *path, const struct stat *status,
                  char *why, size_t why_size)
{
    bool is_stream = S_ISFIFO(status->st_mode) || S_ISSOCK(status->st_mode);

    if (!(S_ISREG(status->st_mode) || (kind->may_be_pipe && is_stream)) ||
        status->st_size > SECRET_FILE_BYTES_MAX)
        return fail(why, why_size, BOT_ECONFIG, "%s %s must be a regular file of at most %d KiB",
                    kind->name, path, SECRET_FILE_BYTES_MAX >> 10);
    if (kind->must_own && status->st_uid != geteuid())
        return fail(why, why_size, BOT_ECONFIG, "%s %s belongs to another user: run chown %u on it",
                    kind->name, path, (unsigned)geteuid());
    if (status->st_mode & 077)
        return fail(why, why_size, BOT_ECONFIG,
                    "%s %s must have mode 0600, but is accessible to other users: run chmod 600 "
                    "on it",
                    kind->name, path);
    return 0;
}

int
secret_file_decode(const struct secret_kind *kind, const char *path, const char *data, size_t size,
                   struct secret_file *ret_file, char *why, size_t why_size)
{
    char *whole = encoding_narrow(data, size, &size);
    if (!whole)
        return fail(why, why_size, BOT_ECONFIG,
                    "%s %s is neither UTF-8 nor valid UTF-16: save it as UTF-8", kind->name, path);

    char *text = encoding_skip_bom(whole);
    *ret_file =
        (struct secret_file){ .whole = whole, .text = text, .size = size - (size_t)(text - whole) };
    return 0;
}

/* Reads until the end, or until '*status' has a size above the limit. */
static int
read_all(int fd, char *to, struct stat *status)
{
    if (fcntl(fd, F_SETFL, 0))
        return -errno;

    for (status->st_size = 0; status->st_size <= SECRET_FILE_BYTES_MAX;) {
        ssize_t count = read(fd, to + status->st_size,
                             (size_t)(SECRET_FILE_BYTES_MAX + 1 - status->st_size));
        if (count < 0 && errno == EINTR)
            continue;
        if (count <= 0)
            return count ? -errno : 0;
        status->st_size += count;
    }
    return 0;
}

int
secret_file_read(const struct secret_kind *kind, const char *path, struct secret_file *ret_file,
                 char *why, size_t why_size)
{
    struct stat status;
    CLEANUP_FREE char *data = malloc(SECRET_FILE_BYTES_MAX + 1);

    /* O_NONBLOCK: a FIFO in the file's place must not hang a daemon. */
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | (kind->may_be_pipe ? 0 : O_NONBLOCK));
    if (!data || fd < 0 || fstat(fd, &status))
        return fail(why, why_size, -errno, "cannot open the %s %s: %m", kind->name, path);

    if (secret_file_check(kind, path, &status, why, why_size))
        return BOT_ECONFIG;

    int error = read_all(fd, data, &status);
    if (error) {
        fail(why, why_size, error, "cannot read the %s %s: %s", kind->name, path, strerror(-error));
        goto out;
    }

    /* Only now is the size of a pipe known, or that of a file that has grown. */
    error = secret_file_check(kind, path, &status, why, why_size);
    if (error)
        goto out;
    error = secret_file_decode(kind, path, data, (size_t)status.st_size, ret_file, why, why_size);

out:

    explicit_bzero(data, SECRET_FILE_BYTES_MAX + 1);
    return error;
}

/* In UTF-16 the byte of a newline can be half of another character. */
static bool
is_whole_line(const char *data, size_t size)
{
    const char *wide = memchr(data, '\0', size) ? encoding_wide(data, size) : NULL;
    if (!wide)
        return size && data[size - 1] == '\n';
    return size % 2 == 0 && memcmp(data + size - 2, strstr(wide, "LE") ? "\n" : "\0\n", 2) == 0;
}

int
secret_file_hold(const char *text, char *path, size_t path_size)
{
    int fd = memfd_create("secret", MFD_CLOEXEC);
    if (fd < 0)
        return -errno;

    if (fchmod(fd, 0600) || dprintf(fd, "%s", text) < 0) {
        int error = -errno;
        close(fd);
        return error;
    }

    snprintf(path, path_size, "/proc/%d/fd/%d", (int)getpid(), fd);
    return 0;
}

void
secret_read_line(FILE *from, char *to, size_t size)
{
    static const struct secret_kind kind = { .name = "line" };
    CLEANUP_SECRET struct secret_file line = { 0 };
    char data[LINE_BYTES_MAX], why[100];
    size_t length = 0;

    while (length < sizeof data) {
        int byte = getc(from);
        if (byte == EOF)
            break;
        data[length++] = (char)byte;
        if ((byte == '\n' || !byte) && is_whole_line(data, length))
            break;
    }

    *to = '\0';
    if (length < sizeof data &&
        secret_file_decode(&kind, "", data, length, &line, why, sizeof why) == 0 && line.text) {
        line.text[strcspn(line.text, "\r\n")] = '\0';
        if (strlen(line.text) < size)
            text_copy_into(to, size, line.text);
    }

    explicit_bzero(data, length);
}

/* Returns the length of 'text' without what surrounds it, and its start. */
static size_t
find_core(const char *text, const char **ret_start)
{
    const char *end = text + strlen(text);
    const char *last = NULL; /* the end of the last byte that is no blank */
    *ret_start = text;

    for (const char *at = text; at < end;) {
        size_t blank = *at == '\r' || *at == '\n' ? 1 : text_blank(at, end);
        if (blank) {
            at += blank;
            continue;
        }
        if (!last)
            *ret_start = at;
        last = ++at;
    }
    return last ? (size_t)(last - *ret_start) : 0;
}

char *
secret_trim(char *text)
{
    const char *start;
    size_t length = find_core(text, &start);
    size_t before = strlen(text);
    memmove(text, start, length);
    memset(text + length, 0, before - length);
    return text;
}

bool
secret_has_outer_blank(const char *text)
{
    const char *start;
    return find_core(text, &start) != strlen(text);
}
