/* SPDX-License-Identifier: GPL-2.0-or-later */
/* SFTP through libssh2.  libcurl has only the text form of a listing, not its attributes. */
#include "backup/target/driver.h"

#include "backup/target/listing.h"
#include "backup/target/ssh.h"
#include "base/scope.h"

#include <errno.h>
#include <libssh2_sftp.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define WRITE_BYTES ((size_t)1 << 20)  /* in flight */
#define READ_BYTES ((size_t)512 << 10) /* the library reads ahead four times as much */

struct sftp {
    struct ssh ssh;
    LIBSSH2_SFTP *channel;
    struct driver_config *config;
};

struct full_path {
    char text[DRIVER_PATH_SIZE];
    unsigned length;
};

static struct full_path
path_of(const struct sftp *sftp, const char *path)
{
    const char *root = sftp->ssh.config->url.path;
    struct full_path full;
    snprintf(full.text, sizeof full.text, "%s%s%s", root, *path || !*root ? "/" : "", path);
    full.length = (unsigned)strlen(full.text);
    return full;
}

/* Returns the last error; 'unspecific' if the server gives no reason. */
static int
failure(const struct sftp *sftp, int unspecific)
{
    if (libssh2_session_last_errno(sftp->ssh.session) != LIBSSH2_ERROR_SFTP_PROTOCOL)
        return ssh_lost(&sftp->ssh);

    switch (libssh2_sftp_last_error(sftp->channel)) {
    case LIBSSH2_FX_NO_SUCH_FILE:
    case LIBSSH2_FX_NO_SUCH_PATH:
        return -ENOENT;
    case LIBSSH2_FX_PERMISSION_DENIED:
        return -EACCES;
    case LIBSSH2_FX_NO_CONNECTION:
    case LIBSSH2_FX_CONNECTION_LOST:
        return ssh_lost(&sftp->ssh);
    case LIBSSH2_FX_OP_UNSUPPORTED:
        return -ENOTSUP;
    case LIBSSH2_FX_WRITE_PROTECT:
        return -EROFS;
    case LIBSSH2_FX_NO_SPACE_ON_FILESYSTEM:
    case LIBSSH2_FX_QUOTA_EXCEEDED:
        return -ENOSPC;
    default:
        return target_fail(&sftp->ssh.config->detail, unspecific, "%sthe server gives no reason",
                           unspecific == -EIO ? "" : "presumably: ");
    }
}

/* Returns 0 if the server does not tell. */
static unsigned long
type_of(const LIBSSH2_SFTP_ATTRIBUTES *attributes)
{
    bool is_known = attributes->flags & LIBSSH2_SFTP_ATTR_PERMISSIONS;
    return is_known ? attributes->permissions & LIBSSH2_SFTP_S_IFMT : 0;
}

static int
sftp_size(void *self, const char *path, uint64_t *ret_size)
{
    const struct sftp *sftp = self;
    struct full_path full = path_of(sftp, path);
    LIBSSH2_SFTP_ATTRIBUTES attributes = { 0 };
    if (libssh2_sftp_stat_ex(sftp->channel, full.text, full.length, LIBSSH2_SFTP_STAT, &attributes))
        return failure(sftp, -ENOENT);

    if (type_of(&attributes) == LIBSSH2_SFTP_S_IFDIR)
        return -EISDIR;
    if (!type_of(&attributes) || !(attributes.flags & LIBSSH2_SFTP_ATTR_SIZE))
        return target_fail(&sftp->ssh.config->detail, -ENOTSUP,
                           "the server does not report the type and size of files");
    *ret_size = attributes.filesize;
    return 0;
}

static int
sftp_connect(struct driver_config *config, void **ret_self)
{
    struct sftp *sftp = calloc(1, sizeof *sftp);
    if (!sftp)
        return -ENOMEM;
    *ret_self = sftp;
    sftp->config = config;

    int error = ssh_begin(&sftp->ssh, config);
    if (error)
        return error;
    sftp->channel = libssh2_sftp_init(sftp->ssh.session);
    if (!sftp->channel)
        return ssh_lost(&sftp->ssh);

    /* The library does not tell which extensions the server has announced. */
    const char *banner = libssh2_session_banner_get(sftp->ssh.session);
    if (!banner || !strstr(banner, "OpenSSH"))
        config->lacks_flush = true;

    /* The root must be a directory. */
    uint64_t size;
    error = sftp_size(sftp, "", &size);
    if (!error)
        return -ENOTDIR;
    return error == -EISDIR ? 0 : error;
}

static void
sftp_disconnect(void *self)
{
    struct sftp *sftp = self;
    if (sftp->channel)
        libssh2_sftp_shutdown(sftp->channel);
    ssh_end(&sftp->ssh);
    free(sftp);
}

static LIBSSH2_SFTP_HANDLE *
open_handle(const struct sftp *sftp, const char *path, unsigned long flags, int type)
{
    struct full_path full = path_of(sftp, path);
    return libssh2_sftp_open_ex(sftp->channel, full.text, full.length, flags, 0600, type);
}

/* Returns 'error', or else that of closing. */
static int
close_handle(const struct sftp *sftp, LIBSSH2_SFTP_HANDLE *handle, int error)
{
    int code = libssh2_sftp_close_handle(handle);
    if (code && !error)
        return failure(sftp, -EIO);
    return error;
}

/* A server that cannot flush is not asked again, and that is no error. */
static int
flush(struct sftp *sftp, LIBSSH2_SFTP_HANDLE *file)
{
    if (sftp->config->lacks_flush || !libssh2_sftp_fsync(file))
        return 0;

    int error = failure(sftp, -EIO);
    if (error != -ENOTSUP && error != -EACCES) /* the latter: sftp-server -p or -P */
        return error;
    sftp->config->lacks_flush = true;
    return 0;
}

static int
sftp_write_file(void *self, const char *path, const void *data, size_t size)
{
    const unsigned long flags = LIBSSH2_FXF_WRITE | LIBSSH2_FXF_CREAT | LIBSSH2_FXF_TRUNC;
    LIBSSH2_SFTP_HANDLE *file = open_handle(self, path, flags, LIBSSH2_SFTP_OPENFILE);
    if (!file)
        return failure(self, -ENOENT);

    int error = 0;
    for (size_t done = 0; !error && done < size;) {
        ssize_t count = libssh2_sftp_write(file, (const char *)data + done,
                                           MIN_OF(size - done, WRITE_BYTES));
        if (count < 0)
            error = failure(self, -ENOSPC);
        else
            done += (size_t)count;
    }

    if (!error)
        error = flush(self, file);
    return close_handle(self, file, error);
}

static int
sftp_read_file(void *self, const char *path, uint64_t offset, void *data, size_t size)
{
    LIBSSH2_SFTP_HANDLE *file = open_handle(self, path, LIBSSH2_FXF_READ, LIBSSH2_SFTP_OPENFILE);
    if (!file)
        return failure(self, -ENOENT);

    int error = 0;
    libssh2_sftp_seek64(file, offset);
    for (size_t done = 0; !error && done < size;) {
        ssize_t count = libssh2_sftp_read(file, (char *)data + done,
                                          MIN_OF(size - done, READ_BYTES));
        if (count > 0)
            done += (size_t)count;
        else if (!count || count == LIBSSH2_ERROR_SFTP_PROTOCOL)
            error = -ENODATA; /* some servers refuse a read beyond the end */
        else
            error = failure(self, -EIO);
    }

    return close_handle(self, file, error);
}

static int
add_entries(const struct sftp *sftp, LIBSSH2_SFTP_HANDLE *directory, struct target_listing *listing)
{
    for (;;) {
        LIBSSH2_SFTP_ATTRIBUTES attributes;
        char name[PATH_MAX];
        int length = libssh2_sftp_readdir(directory, name, sizeof name, &attributes);
        if (length < 0)
            return failure(sftp, -EIO);
        if (length == 0)
            return 0;

        bool has_size = type_of(&attributes) == LIBSSH2_SFTP_S_IFREG &&
                        (attributes.flags & LIBSSH2_SFTP_ATTR_SIZE);
        int error = listing_add(listing, name, type_of(&attributes) == LIBSSH2_SFTP_S_IFDIR,
                                has_size ? attributes.filesize : LISTING_UNKNOWN);
        if (error)
            return error;
    }
}

static int
sftp_list(void *self, const char *path, struct target_listing *listing)
{
    LIBSSH2_SFTP_HANDLE *directory = open_handle(self, path, 0, LIBSSH2_SFTP_OPENDIR);
    if (!directory)
        return failure(self, -ENOENT);

    int error = add_entries(self, directory, listing);
    return close_handle(self, directory, error);
}

static int
outcome(const struct sftp *sftp, int code)
{
    return code ? failure(sftp, -ENOENT) : 0;
}

static int
sftp_rename_file(void *self, const char *from, const char *to)
{
    const struct sftp *sftp = self;
    struct full_path source = path_of(sftp, from), destination = path_of(sftp, to);
    return outcome(sftp, libssh2_sftp_rename_ex(sftp->channel, source.text, source.length,
                                                destination.text, destination.length, 0));
}

static int
sftp_unlink_file(void *self, const char *path)
{
    const struct sftp *sftp = self;
    struct full_path full = path_of(sftp, path);
    return outcome(sftp, libssh2_sftp_unlink_ex(sftp->channel, full.text, full.length));
}

static int
sftp_make_directory(void *self, const char *path)
{
    const struct sftp *sftp = self;
    struct full_path full = path_of(sftp, path);
    return outcome(sftp, libssh2_sftp_mkdir_ex(sftp->channel, full.text, full.length, 0700));
}

static int
sftp_remove_directory(void *self, const char *path)
{
    const struct sftp *sftp = self;
    struct full_path full = path_of(sftp, path);
    return outcome(sftp, libssh2_sftp_rmdir_ex(sftp->channel, full.text, full.length));
}

const struct driver driver_sftp = {
    .open = sftp_connect,
    .close = sftp_disconnect,
    .write = sftp_write_file,
    .rename = sftp_rename_file,
    .read = sftp_read_file,
    .size = sftp_size,
    .list = sftp_list,
    .unlink = sftp_unlink_file,
    .mkdir = sftp_make_directory,
    .rmdir = sftp_remove_directory,
};
