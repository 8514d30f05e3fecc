/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What all protocols share: validation, locking, reconnecting and messages. */
#include "backup/target/target.h"

#include "backup/target/listing.h"
#include "backup/target/request.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#define DEFAULT_TIMEOUT_S 60
#define PAUSE_MIN_MS 1000
#define PAUSE_MAX_MS 15000
#define CANCEL_POLL_MS 50

struct target {
    const struct driver *driver;
    void *connection; /* NULL after it was lost */
    pthread_mutex_t mutex;
    char name[TARGET_URL_MAX];
    struct driver_config config;
    struct target_retry retry;
    atomic_bool gave_up; /* a call has waited in vain, and the target has not answered since */
};

/* The progress of one call through an outage. */
struct backoff {
    uint64_t limit_ms; /* how long it may wait; 0: not at all */
    uint64_t until_ms; /* 0 before the first pause */
    uint64_t pause_ms; /* the last pause; it doubles */
};

static const char *const action_texts[] = {
    [PUT] = "write",    [GET] = "read",      [SIZE] = "read",
    [LIST] = "list",    [REMOVE] = "remove", [MKDIR] = "create",
    [RMDIR] = "remove", [RETAIN] = "lock",   [RETENTION] = "read the lock of",
};

static const struct driver *const drivers[] = {
    [TARGET_DIRECTORY] = &driver_directory,
    [TARGET_SMB] = &driver_smb,
    [TARGET_NFS] = &driver_nfs,
    [TARGET_FTP] = &driver_ftp,
    [TARGET_FTPS] = &driver_ftp,
    [TARGET_SFTP] = &driver_sftp,
    [TARGET_S3] = &driver_s3,
    [TARGET_S3_HTTP] = &driver_s3,
};

static pthread_mutex_t *
mutex_of(struct target *target)
{
    return target->driver->lock ? target->driver->lock : &target->mutex;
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

/* Fills '*why' for the driver's error 'raw', and returns the error of target.h. */
static int
explain(const struct target *target, int raw, const char *action, const char *path,
        const char *doubt, struct target_error *why)
{
    int error = request_error(raw);
    const char *detail = *doubt ? doubt : target->config.detail.text;
    if (raw == REQUEST_ENOROOT)
        detail = "its directory has disappeared";
    if (!*detail && error != raw)
        detail = bot_strerror(raw);

    target_fail(why, error, "cannot %s %s%s%s: %s%s%s%s", action, path, *path ? " on " : "",
                target->name, cause_of(error), *detail ? " (" : "", detail, *detail ? ")" : "");
    for (char *at = why->text; *at; at++) /* a server's text ends up in logs and on terminals */
        if ((unsigned char)*at < ' ')
            *at = ' ';
    return error;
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
    if (target->connection)
        return 0;

    int error = target->driver->open(&target->config, &target->connection);
    if (error)
        disconnect(target);
    return error;
}

static bool
is_cancelled(const struct target *target)
{
    return target->retry.cancelled && target->retry.cancelled();
}

/* Returns whether to try again after '*error'.  If not, it may change that and '*why'. */
static bool
pause_for_retry(struct target *target, struct backoff *backoff, int *error,
                struct target_error *why)
{
    if (!request_is_outage(*error)) {
        target->gave_up = false;
        return false;
    }
    if (!backoff->limit_ms || target->gave_up)
        return false;

    struct target_error text = *why;
    uint64_t now_ms = clock_now_ms();
    if (!backoff->until_ms)
        backoff->until_ms = now_ms + backoff->limit_ms;
    if (now_ms >= backoff->until_ms) {
        target->gave_up = true;
        target_fail(why, 0, "%s; gave up after %" PRIu64 " s", text.text, backoff->limit_ms / 1000);
        return false;
    }

    uint64_t left_ms = backoff->until_ms - now_ms;
    target_fail(&text, 0, "retrying for %" PRIu64 " s: %s", (left_ms + 999) / 1000, why->text);
    if (target->retry.report && !is_cancelled(target))
        target->retry.report(target->retry.arg, text.text);

    backoff->pause_ms = MIN_OF(backoff->pause_ms ? 2 * backoff->pause_ms : PAUSE_MIN_MS,
                               (uint64_t)PAUSE_MAX_MS);
    while (!is_cancelled(target)) {
        if (clock_now_ms() - now_ms >= MIN_OF(backoff->pause_ms, left_ms))
            return true;
        clock_sleep_ms(CANCEL_POLL_MS);
    }
    *error = target_fail(why, -ECANCELED, "cancelled");
    return false;
}

static int
attempt_connected(struct target *target, struct request *request)
{
    int error = ensure_connected(target);
    if (error)
        return error == -ENOENT ? REQUEST_ENOROOT : error;

    request->connection = target->connection;
    error = request_attempt(request);
    if (request->is_lost)
        disconnect(target);
    return error;
}

/* Returns the driver's error. */
static int
attempt(struct target *target, struct request *request, struct target_error *why)
{
    const char *action = action_texts[request->action];

    if (target->driver->concurrent) {
        request->connection = target->connection;
        int error = request_attempt(request);
        if (error)
            explain(target, error, action, request->path, request->doubt, why);
        return error;
    }

    SCOPED_LOCK(mutex_of(target));
    bool was_connected = target->connection;
    int error = attempt_connected(target, request);
    if (was_connected && request_error(error) == -ENOTCONN) /* servers close idle connections */
        error = attempt_connected(target, request);
    if (error)
        explain(target, error, action, request->path, request->doubt, why);
    return error;
}

static int
run(struct target *target, struct request *request, struct target_error *why)
{
    bool has_valid_path = target_path_valid(request->path) &&
                          (*request->path || request->action == LIST);
    off_t end;
    bool has_valid_range = !ckd_add(&end, request->offset, request->size);
    if (!has_valid_path || !has_valid_range)
        return target_fail(why, -EINVAL, "cannot %s an invalid path or range on %s",
                           action_texts[request->action], target->name);
    request->driver = target->driver;
    request->config = &target->config;

    struct backoff backoff = { .limit_ms = target->retry.call_ms };
    struct target_error cause; /* a call that succeeds in the end leaves '*why' alone */
    int error;
    do {
        error = attempt(target, request, &cause);
        /* A lock file must not reappear after others have had time to see that it is missing, and
         * a removed local directory cannot. */
        if (request->is_replacing || (target->driver->concurrent && error == REQUEST_ENOROOT))
            backoff.limit_ms = 0;
    } while (pause_for_retry(target, &backoff, &error, &cause));

    if (error)
        *why = cause;
    return request_error(error);
}

static int
connect_first(struct target *target, struct target_error *why)
{
    SCOPED_LOCK(mutex_of(target));
    int error = ensure_connected(target);
    if (error == -ENOENT && !target->config.detail.text[0])
        target_fail(&target->config.detail, error, "the target directory must exist");
    return error ? explain(target, error, "open", "", "", why) : 0;
}

static int
set_up(struct target *target, const char *url, const char *credentials, struct target_error *why)
{
    struct driver_config *config = &target->config;
    int error = target_url_parse(url, &config->url, why);
    target->driver = drivers[config->url.kind]; /* target_close() needs one in any case */
    if (error)
        return error;
    error = credentials_read(credentials, &config->credentials, why->text, sizeof why->text);
    if (error)
        return error;
    text_copy(target->name, url);

    struct backoff backoff = { .limit_ms = target->driver->concurrent ? 0 : target->retry.open_ms };
    do
        error = connect_first(target, why);
    while (pause_for_retry(target, &backoff, &error, why));
    return error;
}

int
target_open(const char *url, const struct target_options *options, struct target **ret_target,
            struct target_error *why)
{
    static const struct target_options defaults;
    if (!options)
        options = &defaults;

    struct target *target = calloc(1, sizeof *target);
    if (!target)
        return target_fail(why, -ENOMEM, "out of memory");
    pthread_mutex_init(&target->mutex, NULL);
    target->config.timeout_s = options->timeout_s ? options->timeout_s : DEFAULT_TIMEOUT_S;
    target->retry = options->retry;

    int error = set_up(target, url, options->credentials, why);
    if (error) {
        target_close(target);
        return error;
    }
    *ret_target = target;
    return 0;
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
    return run(target, &request, why);
}

int
target_get(struct target *target, const char *path, uint64_t offset, void *data, size_t size,
           struct target_error *why)
{
    struct request request = {
        .action = GET, .path = path, .out = data, .offset = offset, .size = size
    };
    return run(target, &request, why);
}

int
target_size(struct target *target, const char *path, uint64_t *ret_size, struct target_error *why)
{
    struct request request = { .action = SIZE, .path = path, .out = ret_size };
    return run(target, &request, why);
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
    struct request request = { .action = LIST, .path = path, .out = ret_listing };
    int error = run(target, &request, why);
    if (error)
        target_listing_free(ret_listing);
    listing_sort(ret_listing);
    return error;
}

int
target_remove(struct target *target, const char *path, struct target_error *why)
{
    return run(target, &(struct request){ .action = REMOVE, .path = path }, why);
}

int
target_lock(struct target *target, const char *path, struct target_error *why)
{
    return run(target, &(struct request){ .action = MKDIR, .path = path }, why);
}

static int
ensure_directory(struct target *target, const char *path, struct target_error *why)
{
    int error = target_lock(target, path, why);
    return error == -EEXIST || error == BOT_EUNKNOWN ? 0 : error;
}

int
target_mkdir(struct target *target, const char *path, struct target_error *why)
{
    int error = *path ? ensure_directory(target, path, why) : 0;
    if (error != -ENOENT)
        return error;

    /* A parent is missing, so each level is created from the top. */
    char prefix[TARGET_PATH_MAX + 1];
    for (const char *end = path; *end;) {
        end = strchrnul(end + 1, '/');
        snprintf(prefix, sizeof prefix, "%.*s", (int)(end - path), path);
        error = ensure_directory(target, prefix, why);
        if (error)
            return error;
    }
    return 0;
}

int
target_rmdir(struct target *target, const char *path, struct target_error *why)
{
    return run(target, &(struct request){ .action = RMDIR, .path = path }, why);
}

bool
target_is_durable(const struct target *target)
{
    return !target->config.lacks_flush;
}

bool
target_can_retain(const struct target *target)
{
    return target->config.can_retain;
}

int
target_retain(struct target *target, const char *path, int64_t until_s, struct target_error *why)
{
    return run(target, &(struct request){ .action = RETAIN, .path = path, .in = &until_s }, why);
}

int
target_retention(struct target *target, const char *path, struct target_retention *ret_retention,
                 struct target_error *why)
{
    struct request request = { .action = RETENTION, .path = path, .out = ret_retention };
    return run(target, &request, why);
}
