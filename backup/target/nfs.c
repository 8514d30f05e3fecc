/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * NFS version 3 through libnfs.
 *
 * The asynchronous calls are used because the synchronous ones leave pointers to their stack behind
 * when the connection fails.  The library must not reconnect: after a restart of the server it
 * would commit a file whose unstable writes were lost.
 */
#include "backup/target/driver.h"

#include "backup/target/listing.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/time.h>

#include <nfsc/libnfs.h>

#define SLICE_BYTES ((size_t)4 << 20) /* the library copies what is in flight */

struct nfs {
    struct driver_config *config;
    struct nfs_context *context; /* NULL: the connection has failed */
    const char *below;           /* the root's path within the export */
    bool skips_nested;           /* does not ask for the exports below ours */
    /* The call in progress: */
    bool done;
    int status;
    void *handle;
    void *out; /* where to copy the result, if that is not a handle */
    size_t out_size;
};

static void
on_done(int status, struct nfs_context *context, void *result, void *data)
{
    struct nfs *nfs = data;
    (void)context;
    nfs->done = true;
    nfs->status = status;
    nfs->handle = result;
    if (status >= 0 && nfs->out)
        memcpy(nfs->out, result, nfs->out_size);
}

static void
on_read(int status, struct nfs_context *context, void *result, void *data)
{
    struct nfs *nfs = data;
    nfs->out_size = status > 0 ? MIN_OF((size_t)status, nfs->out_size) : 0;
    if (!nfs->out_size)
        nfs->out = NULL;
    on_done(status, context, result, data);
}

static void
drop_context(struct nfs *nfs)
{
    if (nfs->context)
        nfs_destroy_context(nfs->context);
    nfs->context = NULL;
}

/* Returns the error of a call that has failed.  A failed read or write is -EFAULT like a lost
 * connection; only the text has the server's status. */
static int
translate(const struct nfs *nfs)
{
    static const struct {
        const char *text;
        int error;
    } statuses[] = {
        { "NFS3ERR_NOSPC", -ENOSPC }, { "NFS3ERR_DQUOT", -EDQUOT }, { "NFS3ERR_ROFS", -EROFS },
        { "NFS3ERR_ACCES", -EACCES }, { "NFS3ERR_FBIG", -EFBIG },   { "NFS3ERR_IO", -EIO },
    };

    const char *text = nfs_get_error(nfs->context);
    if (nfs->status != -EFAULT && nfs->status != -EINTR)
        return nfs->status;
    for (size_t i = 0; text && i < ARRAY_SIZE(statuses); i++)
        if (strstr(text, statuses[i].text))
            return statuses[i].error;
    return target_fail(&nfs->config->detail, -ENOTCONN, "%s", text ? text : "");
}

/* Serves the connection until the call is done.  Returns only errors of the connection. */
static int
await_done(struct nfs *nfs)
{
    while (!nfs->done) {
        struct pollfd watch = { .fd = nfs_get_fd(nfs->context),
                                .events = (short)nfs_which_events(nfs->context) };
        int ready = TEMP_FAILURE_RETRY(poll(&watch, 1, (int)nfs->config->timeout_s * 1000));
        if (ready == 0)
            return -ETIMEDOUT;
        if (ready < 0 || nfs_service(nfs->context, watch.revents) < 0)
            return -ENOTCONN;
    }
    return 0;
}

/* Waits for the call whose start has returned 'started'.  Returns its count, or an error. */
static int
finish(struct nfs *nfs, int started)
{
    int error = started ? -ENOTCONN : await_done(nfs);
    if (error == -ENOTCONN && nfs_get_error(nfs->context))
        target_fail(&nfs->config->detail, error, "%s", nfs_get_error(nfs->context));
    if (!error)
        error = nfs->status < 0 ? translate(nfs) : nfs->status;

    nfs->out = NULL;
    if (error == -ENOTCONN || error == -ETIMEDOUT)
        drop_context(nfs);
    nfs->done = false;
    return error;
}

static const char *
path_of(const struct nfs *nfs, const char *path, char to[DRIVER_PATH_SIZE])
{
    snprintf(to, DRIVER_PATH_SIZE, "%s/%s", nfs->below, path);
    return to;
}

static int
stat_path(struct nfs *nfs, const char *path, struct nfs_stat_64 *status)
{
    char full[DRIVER_PATH_SIZE];
    nfs->out = status;
    nfs->out_size = sizeof *status;
    return finish(nfs, nfs_stat64_async(nfs->context, path_of(nfs, path, full), on_done, nfs));
}

/* Mounts, on a new connection, the part of the URL's path that comes before nfs->below. */
static int
try_mount(struct nfs *nfs)
{
    const struct driver_config *config = nfs->config;
    char export[TARGET_URL_MAX];
    int length = (int)(nfs->below - config->url.path);
    if (length)
        snprintf(export, sizeof export, "%.*s", length, config->url.path);
    else
        snprintf(export, sizeof export, "/");

    drop_context(nfs);
    nfs->context = nfs_init_context();
    if (!nfs->context)
        return -ENOMEM;

    if (nfs->skips_nested) /* the library has no function for this option */
        nfs_destroy_url(nfs_parse_url_dir(nfs->context, "nfs://-/-?auto-traverse-mounts=0"));
    nfs_set_timeout(nfs->context, -1);
    nfs_set_autoreconnect(nfs->context, 0);
    nfs_set_dircache(nfs->context, 0);
    if (config->credentials.uid >= 0)
        nfs_set_uid(nfs->context, (int)config->credentials.uid);
    if (config->credentials.gid >= 0)
        nfs_set_gid(nfs->context, (int)config->credentials.gid);

    return finish(nfs, nfs_mount_async(nfs->context, config->url.host, export, on_done, nfs));
}

/* The library drops the connection to a server that has no MOUNTPROC3_EXPORT. */
static int
mount_export(struct nfs *nfs)
{
    int error = try_mount(nfs);
    if (error != -ENOTCONN || !strstr(nfs->config->detail.text, "failed to decode"))
        return error;

    nfs->skips_nested = true;
    nfs->config->detail.text[0] = 0;
    return try_mount(nfs);
}

/* The URL does not say where the export ends, and some servers refuse to mount a subdirectory.  So
 * after each refusal the path is shortened by one name. */
static int
mount_longest_path(struct nfs *nfs)
{
    const char *path = nfs->config->url.path;
    nfs->below = path + strlen(path);

    for (;;) {
        int error = mount_export(nfs);
        if (!error || !nfs->context)
            return error;
        if (nfs->below == path)
            return target_fail(
                &nfs->config->detail, -EACCES,
                "the server does not export this path to this host with NFS version 3");
        nfs->below = memrchr(path, '/', (size_t)(nfs->below - path));
    }
}

static int
nfs_connect(struct driver_config *config, void **ret_self)
{
    struct nfs *nfs = calloc(1, sizeof *nfs);
    if (!nfs)
        return -ENOMEM;
    *ret_self = nfs;
    nfs->config = config;

    int error = mount_longest_path(nfs);
    if (error)
        return error;

    struct nfs_stat_64 status = { 0 };
    error = stat_path(nfs, "", &status);
    if (error)
        return error;
    return S_ISDIR(status.nfs_mode) ? 0 : -ENOTDIR;
}

static void
nfs_disconnect(void *self)
{
    drop_context(self);
    free(self);
}

/* Returns 'error', or else that of closing, which commits a file that was written. */
static int
close_file(struct nfs *nfs, struct nfsfh *file, int error)
{
    if (!nfs->context) /* the library has no way to free the handle without its connection */
        return error;
    int closed = finish(nfs, nfs_close_async(nfs->context, file, on_done, nfs));
    return error ? error : closed;
}

static int
nfs_write_file(void *self, const char *path, const void *data, size_t size)
{
    struct nfs *nfs = self;
    char full[DRIVER_PATH_SIZE];
    int error = finish(nfs, nfs_create_async(nfs->context, path_of(nfs, path, full),
                                             O_WRONLY | O_TRUNC, 0600, on_done, nfs));
    if (error)
        return error;

    struct nfsfh *file = nfs->handle;
    for (size_t done = 0; !error && done < size;) {
        int count = finish(nfs, nfs_pwrite_async(nfs->context, file, done,
                                                 MIN_OF(size - done, SLICE_BYTES),
                                                 (const char *)data + done, on_done, nfs));
        if (count <= 0)
            error = count ? count : -EIO;
        else
            done += (size_t)count;
    }

    if (!error)
        error = finish(nfs, nfs_fsync_async(nfs->context, file, on_done, nfs));
    return close_file(nfs, file, error);
}

static int
nfs_read_file(void *self, const char *path, uint64_t offset, void *data, size_t size)
{
    struct nfs *nfs = self;
    char full[DRIVER_PATH_SIZE];
    int error =
        finish(nfs, nfs_open_async(nfs->context, path_of(nfs, path, full), O_RDONLY, on_done, nfs));
    if (error)
        return error;

    struct nfsfh *file = nfs->handle;
    for (size_t done = 0; !error && done < size;) {
        nfs->out = (char *)data + done;
        nfs->out_size = MIN_OF(size - done, SLICE_BYTES);
        int count = finish(nfs, nfs_pread_async(nfs->context, file, offset + done, nfs->out_size,
                                                on_read, nfs));
        if (count <= 0)
            error = count ? count : -ENODATA;
        else
            done += nfs->out_size;
    }

    return close_file(nfs, file, error);
}

static int
nfs_rename_file(void *self, const char *from, const char *to)
{
    struct nfs *nfs = self;
    char old[DRIVER_PATH_SIZE], new[DRIVER_PATH_SIZE];
    return finish(nfs, nfs_rename_async(nfs->context, path_of(nfs, from, old),
                                        path_of(nfs, to, new), on_done, nfs));
}

static int
nfs_size(void *self, const char *path, uint64_t *ret_size)
{
    struct nfs_stat_64 status = { 0 };
    int error = stat_path(self, path, &status);
    *ret_size = status.nfs_size;
    if (error)
        return error;
    return S_ISDIR(status.nfs_mode) ? -EISDIR : 0;
}

static int
nfs_list(void *self, const char *path, struct target_listing *listing)
{
    struct nfs *nfs = self;
    char full[DRIVER_PATH_SIZE];
    int error = finish(nfs,
                       nfs_opendir_async(nfs->context, path_of(nfs, path, full), on_done, nfs));
    if (error)
        return error;

    /* The whole directory has been read.  An entry whose attributes were missing has mode 0. */
    while (!error) {
        const struct nfsdirent *entry = nfs_readdir(nfs->context, nfs->handle);
        if (!entry)
            break;
        error = listing_add(listing, entry->name, S_ISDIR(entry->mode),
                            S_ISREG(entry->mode) ? entry->size : LISTING_UNKNOWN);
    }

    nfs_closedir(nfs->context, nfs->handle);
    return error;
}

static int
nfs_unlink_file(void *self, const char *path)
{
    struct nfs *nfs = self;
    char full[DRIVER_PATH_SIZE];
    return finish(nfs, nfs_unlink_async(nfs->context, path_of(nfs, path, full), on_done, nfs));
}

static int
nfs_make_directory(void *self, const char *path)
{
    struct nfs *nfs = self;
    char full[DRIVER_PATH_SIZE];
    return finish(nfs,
                  nfs_mkdir2_async(nfs->context, path_of(nfs, path, full), 0700, on_done, nfs));
}

static int
nfs_remove_directory(void *self, const char *path)
{
    struct nfs *nfs = self;
    char full[DRIVER_PATH_SIZE];
    return finish(nfs, nfs_rmdir_async(nfs->context, path_of(nfs, path, full), on_done, nfs));
}

const struct driver driver_nfs = {
    .open = nfs_connect,
    .close = nfs_disconnect,
    .write = nfs_write_file,
    .rename = nfs_rename_file,
    .read = nfs_read_file,
    .size = nfs_size,
    .list = nfs_list,
    .unlink = nfs_unlink_file,
    .mkdir = nfs_make_directory,
    .rmdir = nfs_remove_directory,
};
