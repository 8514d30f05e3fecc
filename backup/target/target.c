/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What all protocols share: validation, locking, reconnecting, atomic writes and messages. */
#include "backup/target/target.h"

#include "backup/target/driver.h"
#include "backup/target/listing.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#define DEFAULT_TIMEOUT_S 60

struct target {
    const struct driver *driver;
    void *connection; /* NULL after it was lost */
    pthread_mutex_t mutex;
    char name[TARGET_URL_MAX];
    struct driver_config config;
};

enum action { PUT, GET, SIZE, LIST, REMOVE, MKDIR, RMDIR };

static const char *const action_texts[] = {
    [PUT] = "write",     [GET] = "read",     [SIZE] = "read",    [LIST] = "list",
    [REMOVE] = "remove", [MKDIR] = "create", [RMDIR] = "remove",
};

struct request {
    enum action action;
    const char *path;
    const void *in;
    void *out;
    uint64_t offset;
    size_t size;
    char partial[TARGET_PATH_MAX + 32];
};

static const struct driver *const drivers[] = {
    [TARGET_DIRECTORY] = &driver_directory,
    [TARGET_SMB] = &driver_smb,
    [TARGET_NFS] = &driver_nfs,
    [TARGET_FTP] = &driver_curl,
    [TARGET_FTPS] = &driver_curl,
    [TARGET_SFTP] = &driver_curl,
};

static pthread_mutex_t *
mutex_of(struct target *target)
{
    return target->driver->lock ? target->driver->lock : &target->mutex;
}

static int
normalize(int error)
{
    switch (-error) {
    case EDQUOT:
        return -ENOSPC;
    case EPERM:
        return -EACCES;
    case ECONNREFUSED:
    case ECONNRESET:
    case ECONNABORTED:
    case EHOSTUNREACH:
    case EHOSTDOWN:
    case ENETUNREACH:
    case ENETRESET:
    case EPIPE:
    case ESTALE:
        return -ENOTCONN;
    default:
        return error;
    }
}

static const char *
cause_of(int error)
{
    switch (error) {
    case -ENOSPC:
        return "the target is full";
    case -EROFS:
        return "the target is read-only";
    case -EACCES:
        return "permission denied, or the target is read-only";
    case -ENOTCONN:
        return "the target is unreachable";
    case -ETIMEDOUT:
        return "the server does not respond";
    case -ENODATA:
        return "the file is shorter than expected";
    case BOT_EAUTH:
        return "authentication failed";
    default:
        return bot_strerror(error);
    }
}

static int
explain(const struct target *target, int raw, const char *action, const char *path,
        struct target_error *why)
{
    int error = normalize(raw);
    const char *detail = target->config.detail.text;
    if (!*detail && error != raw)
        detail = bot_strerror(raw);
    target_fail(why, error, "cannot %s %s%s%s: %s%s%s%s", action, path, *path ? " on " : "",
                target->name, cause_of(error), *detail ? " (" : "", detail, *detail ? ")" : "");
    for (char *at = why->text; *at; at++) /* a server's text ends up in logs and on terminals */
        if ((unsigned char)*at < ' ')
            *at = ' ';
    return error;
}

static bool
is_lost(int error)
{
    return normalize(error) == -ENOTCONN || error == -ETIMEDOUT;
}

static void
disconnect(struct target *target)
{
    if (target->connection)
        target->driver->close(target->connection);
    target->connection = NULL;
}

static int
ensure_connected(struct target *target)
{
    target->config.detail.text[0] = 0;
    int error = target->connection ? 0 : target->driver->open(&target->config, &target->connection);
    if (error)
        disconnect(target);
    return error;
}

static int
put(struct target *target, const struct request *request)
{
    const struct driver *driver = target->driver;
    void *self = target->connection;
    int error = driver->write(self, request->partial, request->in, request->size);
    if (!error)
        error = driver->rename(self, request->partial, request->path);
    if (error == -EEXIST && !(error = driver->unlink(self, request->path)))
        error = driver->rename(self, request->partial, request->path);
    if (!error || is_lost(error))
        return error;
    struct target_error detail = target->config.detail;
    int removed = driver->unlink(self, request->partial);
    if (!driver->concurrent) {
        target->config.detail = detail;
        if (is_lost(removed))
            disconnect(target);
    }
    return error;
}

static int
perform(struct target *target, const struct request *request)
{
    const struct driver *driver = target->driver;
    void *self = target->connection;
    uint64_t size;
    switch (request->action) {
    case PUT:
        return put(target, request);
    case GET:
        if (!request->size)
            return driver->size(self, request->path, &size);
        return driver->read(self, request->path, request->offset, request->out, request->size);
    case SIZE:
        return driver->size(self, request->path, request->out);
    case LIST:
        target_listing_free(request->out);
        return driver->list(self, request->path, request->out);
    case REMOVE:
        return driver->unlink(self, request->path);
    case MKDIR:
        return driver->mkdir(self, request->path);
    case RMDIR:
        return driver->rmdir(self, request->path);
    }
    return -EINVAL;
}

static int
attempt(struct target *target, const struct request *request)
{
    int error = ensure_connected(target);
    if (error == -ENOENT) /* of the root; the caller must not conclude that an object is missing */
        return -ESTALE;
    if (!error)
        error = perform(target, request);
    if (is_lost(error))
        disconnect(target);
    return error;
}

static int
run(struct target *target, const struct request *request, struct target_error *why)
{
    const char *action = action_texts[request->action];
    int error;
    if (!target_path_valid(request->path) || (!*request->path && request->action != LIST) ||
        request->offset > INT64_MAX || request->size > INT64_MAX - request->offset)
        return target_fail(why, -EINVAL, "cannot %s an invalid path or range on %s", action,
                           target->name);
    if (target->driver->concurrent) {
        error = perform(target, request);
        return error ? explain(target, error, action, request->path, why) : 0;
    }
    SCOPED_LOCK(mutex_of(target));
    error = attempt(target, request);
    if (normalize(error) == -ENOTCONN)
        error = attempt(target, request);
    return error ? explain(target, error, action, request->path, why) : 0;
}

static int
connect_first(struct target *target, struct target_error *why)
{
    SCOPED_LOCK(mutex_of(target));
    int error = ensure_connected(target);
    if (error == -ENOENT && !target->config.detail.text[0])
        target_fail(&target->config.detail, error, "the target directory must exist");
    return error ? explain(target, error, "open", "", why) : 0;
}

int
target_open(const char *url, const struct target_options *options, struct target **ret_target,
            struct target_error *why)
{
    struct target *target = calloc(1, sizeof *target);
    if (!target)
        return target_fail(why, -ENOMEM, "out of memory");
    struct driver_config *config = &target->config;
    pthread_mutex_init(&target->mutex, NULL);
    config->timeout_s = options && options->timeout_s ? options->timeout_s : DEFAULT_TIMEOUT_S;
    int error = target_url_parse(url, &config->url, why);
    target->driver = drivers[config->url.kind];
    if (!error)
        error = credentials_read(options ? options->credentials : NULL, &config->credentials, why);
    if (!error) {
        text_copy(target->name, url);
        error = connect_first(target, why);
    }
    if (error)
        target_close(target);
    else
        *ret_target = target;
    return error;
}

void
target_close(struct target *target)
{
    if (!target)
        return;
    pthread_mutex_lock(mutex_of(target));
    disconnect(target);
    pthread_mutex_unlock(mutex_of(target));
    pthread_mutex_destroy(&target->mutex);
    explicit_bzero(target, sizeof *target);
    free(target);
}

const char *
target_name(const struct target *target)
{
    return target->name;
}

int
target_put(struct target *target, const char *path, const void *data, size_t size,
           struct target_error *why)
{
    struct request request = { .action = PUT, .path = path, .in = data, .size = size };
    uint64_t unique;
    if (getrandom(&unique, sizeof unique, 0) != sizeof unique)
        return target_fail(why, -EIO, "cannot get random numbers: %m");
    snprintf(request.partial, sizeof request.partial, "%s.%016" PRIx64 TARGET_PARTIAL_SUFFIX, path,
             unique);
    return run(target, &request, why);
}

int
target_get(struct target *target, const char *path, uint64_t offset, void *data, size_t size,
           struct target_error *why)
{
    const struct request request = { GET, path, .out = data, .offset = offset, .size = size };
    return run(target, &request, why);
}

int
target_size(struct target *target, const char *path, uint64_t *ret_size, struct target_error *why)
{
    return run(target, &(struct request){ SIZE, path, .out = ret_size }, why);
}

int
target_get_all(struct target *target, const char *path, size_t max, void **ret_data,
               size_t *ret_size, struct target_error *why)
{
    uint64_t size = 0;
    int error = target_size(target, path, &size, why);
    if (error)
        return error;
    if (size > max || size >= SIZE_MAX)
        return target_fail(why, -EFBIG, "cannot read %s on %s: it is larger than %zu bytes", path,
                           target->name, max);
    char *data = malloc(size + 1);
    if (!data)
        return target_fail(why, -ENOMEM, "out of memory");
    error = size ? target_get(target, path, 0, data, size, why) : 0;
    if (error) {
        free(data);
        return error;
    }
    data[size] = 0;
    *ret_data = data;
    *ret_size = size;
    return 0;
}

int
target_list(struct target *target, const char *path, struct target_listing *ret_listing,
            struct target_error *why)
{
    *ret_listing = (struct target_listing){ 0 };
    int error = run(target, &(struct request){ LIST, path, .out = ret_listing }, why);
    if (error)
        target_listing_free(ret_listing);
    listing_sort(ret_listing);
    return error;
}

int
target_remove(struct target *target, const char *path, struct target_error *why)
{
    return run(target, &(struct request){ REMOVE, path }, why);
}

int
target_lock(struct target *target, const char *path, struct target_error *why)
{
    return run(target, &(struct request){ MKDIR, path }, why);
}

int
target_mkdir(struct target *target, const char *path, struct target_error *why)
{
    char prefix[TARGET_PATH_MAX + 1];
    int error = *path ? target_lock(target, path, why) : 0;
    if (error != -ENOENT)
        return error == -EEXIST ? 0 : error;
    for (const char *end = path; *end;) {
        end = strchrnul(end + 1, '/');
        snprintf(prefix, sizeof prefix, "%.*s", (int)(end - path), path);
        error = target_lock(target, prefix, why);
        if (error && error != -EEXIST)
            return error;
    }
    return 0;
}

int
target_rmdir(struct target *target, const char *path, struct target_error *why)
{
    return run(target, &(struct request){ RMDIR, path }, why);
}
