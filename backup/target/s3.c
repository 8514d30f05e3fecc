/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * S3 buckets.
 *
 * A directory is a prefix with at least one key, which an empty object MARKER provides.  Some
 * servers also list prefixes without one: MinIO while delete markers are left there, SeaweedFS
 * until it has cleaned up.  No client can remove those, so they count as absent.
 *
 * Object Lock protects versions, not names: whoever has our keys can still hide a locked version
 * behind a delete marker or a newer version.  So in such a bucket a file is the OLDEST version of
 * its key, and delete markers are ignored.  Replacing or removing a file deletes its versions, the
 * oldest last, which the server refuses while that one is locked.
 */
#include "backup/target/s3_http.h"

#include "backup/target/listing.h"
#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define MARKER ".directory"
#define PAGES_MAX 10000
#define KNOWN_MAX 100000

struct bucket {
    struct s3_http http;
    struct driver_config *config;
    char root[TARGET_URL_MAX + 1]; /* "" or "PREFIX/" */
    bool has_locks, has_default_retention;
    json_t *known; /* by key: the version that was the oldest when it was last listed */
};

struct key {
    char text[DRIVER_PATH_SIZE];
};

#define CLEANUP_LISTING __attribute__((cleanup(s3_listing_clear)))

static struct key
key_of(const struct bucket *bucket, const char *path, const char *suffix)
{
    struct key key;
    snprintf(key.text, sizeof key.text, "%s%s%s", bucket->root, path, *path ? suffix : "");
    return key;
}

static const char *
or_null(const char *text)
{
    return *text ? text : NULL;
}

/* --- listings --------------------------------------------------------------------------------- */

enum extent {
    ONE_LEVEL, /* all that begins with the prefix, up to the next slash */
    ANY_KEY,   /* one key that begins with it, at any depth */
};

static int
fetch_page(struct bucket *bucket, const char *prefix, enum extent extent,
           struct s3_listing *listing)
{
    const struct s3_field delimiter = { "delimiter", extent == ONE_LEVEL ? "/" : NULL };
    const struct s3_field limit = { "max-keys", extent == ANY_KEY ? "1" : NULL };
    const struct s3_request versions = {
        .method = "GET",
        .query = { delimiter,
                   { "encoding-type", "url" },
                   { "key-marker", or_null(listing->next) },
                   limit,
                   { "prefix", prefix },
                   { "version-id-marker", or_null(listing->next_version) },
                   { "versions", "" } },
    };
    const struct s3_request objects = {
        .method = "GET",
        .query = { { "continuation-token", or_null(listing->next) },
                   delimiter,
                   { "encoding-type", "url" },
                   { "list-type", "2" },
                   limit,
                   { "prefix", prefix } },
    };

    int error = s3_http_send(&bucket->http, bucket->has_locks ? &versions : &objects);
    if (error)
        return error;

    error = s3_listing_parse(listing, bucket->has_locks, bucket->http.body, bucket->http.size);
    if (error == BOT_EPROTO)
        target_fail(&bucket->config->detail, error, "the listing is malformed or cut off");
    return error;
}

static int
fetch_pages(struct bucket *bucket, const char *prefix, enum extent extent,
            struct s3_listing *listing)
{
    for (unsigned pages = 0;; pages++) {
        int error = pages < PAGES_MAX ? fetch_page(bucket, prefix, extent, listing) : -E2BIG;
        if (error == -E2BIG)
            return target_fail(&bucket->config->detail, -EREMOTEIO, "the listing is too long");
        if (error)
            return error;
        if (!listing->is_truncated || (extent == ANY_KEY && listing->count))
            break;
    }

    for (size_t i = 0; i < listing->count; i++)
        if (strncmp(listing->entries[i].key, prefix, strlen(prefix)) != 0)
            return target_fail(&bucket->config->detail, BOT_EPROTO,
                               "the listing has keys of another directory");
    return 0;
}

/* Returns the last such entry, which is the oldest, or NULL. */
static const struct s3_entry *
find(const struct s3_listing *listing, enum s3_kind kind, const char *key)
{
    for (size_t i = listing->count; i-- > 0;)
        if (listing->entries[i].kind == kind && strcmp(listing->entries[i].key, key) == 0)
            return &listing->entries[i];
    return NULL;
}

/* Looks for MARKER first, as some servers read the whole tree to answer the other question. */
static int
has_keys(struct bucket *bucket, const char *prefix, bool *ret_has_keys)
{
    CLEANUP_LISTING struct s3_listing listing = { 0 };
    struct key marker;
    snprintf(marker.text, sizeof marker.text, "%s" MARKER, prefix);

    int error = fetch_pages(bucket, marker.text, ONE_LEVEL, &listing);
    if (!error && !find(&listing, S3_OBJECT, marker.text)) {
        s3_listing_clear(&listing);
        error = fetch_pages(bucket, prefix, ANY_KEY, &listing);
    }
    *ret_has_keys = listing.count;
    return error;
}

/* MinIO lists nothing below a prefix if an object has its name. */
static bool
is_hidden(const struct s3_listing *listing, const char *prefix)
{
    struct key name;
    snprintf(name.text, sizeof name.text, "%.*s", (int)strlen(prefix) - 1, prefix);
    return find(listing, S3_OBJECT, name.text) || find(listing, S3_DELETE_MARKER, name.text);
}

static int
drop_empty_prefixes(struct bucket *bucket, struct s3_listing *listing)
{
    for (size_t i = listing->count; i-- > 0;) {
        const struct s3_entry *entry = &listing->entries[i];
        if (entry->kind != S3_PREFIX)
            continue;

        bool exists;
        int error = has_keys(bucket, entry->key, &exists);
        if (error)
            return error;
        if (!exists && !is_hidden(listing, entry->key))
            s3_listing_remove(listing, i);
    }
    return 0;
}

/* The oldest version of a key is listed last, so that is the one that stays. */
static int
remember_versions(struct bucket *bucket, const struct s3_listing *listing)
{
    if (json_object_size(bucket->known) > KNOWN_MAX)
        json_object_clear(bucket->known);

    for (size_t i = 0; i < listing->count; i++) {
        const struct s3_entry *entry = &listing->entries[i];
        if (entry->kind != S3_OBJECT)
            continue;
        json_t *version = json_string_nocheck(entry->version);
        if (json_object_set_new_nocheck(bucket->known, entry->key, version)) {
            json_object_clear(bucket->known);
            return -ENOMEM;
        }
    }
    return 0;
}

/* Lists all that begins with 'prefix', up to the next slash. */
static int
fetch_listing(struct bucket *bucket, const char *prefix, struct s3_listing *listing)
{
    int error = fetch_pages(bucket, prefix, ONE_LEVEL, listing);
    if (error)
        return error;
    error = drop_empty_prefixes(bucket, listing);
    if (error || !bucket->has_locks)
        return error;
    return remember_versions(bucket, listing);
}

static int
s3_size(void *self, const char *path, uint64_t *ret_size)
{
    struct bucket *bucket = self;
    if (!*path)
        return -EISDIR;

    CLEANUP_LISTING struct s3_listing listing = { 0 };
    const struct key key = key_of(bucket, path, "");
    int error = fetch_listing(bucket, key.text, &listing);
    if (error)
        return error;

    const struct s3_entry *file = find(&listing, S3_OBJECT, key.text);
    if (file) {
        *ret_size = file->size;
        return 0;
    }
    json_object_del(bucket->known, key.text);
    return find(&listing, S3_PREFIX, key_of(bucket, path, "/").text) ? -EISDIR : -ENOENT;
}

/* For a directory whose listing is empty: returns 0 for the root, -ENOENT for any other, and
 * -ENOTDIR for one that is hidden. */
static int
explain_empty(struct bucket *bucket, const char *path)
{
    CLEANUP_LISTING struct s3_listing listing = { 0 };
    struct key key = key_of(bucket, path, "/");
    if (!*key.text)
        return 0;

    key.text[strlen(key.text) - 1] = 0;
    int error = fetch_listing(bucket, key.text, &listing);
    if (error)
        return error;

    if (is_hidden(&listing, key_of(bucket, path, "/").text))
        return target_fail(&bucket->config->detail, -ENOTDIR,
                           "it is hidden by an object %.600s; delete all versions of that",
                           key.text);
    return *path ? -ENOENT : 0;
}

static int
s3_list(void *self, const char *path, struct target_listing *names)
{
    struct bucket *bucket = self;
    CLEANUP_LISTING struct s3_listing listing = { 0 };
    const struct key prefix = key_of(bucket, path, "/");
    int error = fetch_listing(bucket, prefix.text, &listing);
    if (error)
        return error;
    if (!listing.count)
        return explain_empty(bucket, path);

    /* Backwards, so that a file gets the size of its oldest version. */
    json_auto_t *seen = json_object();
    for (size_t i = listing.count; i-- > 0;) {
        struct s3_entry *entry = &listing.entries[i];
        char *name = entry->key + strlen(prefix.text);
        if (entry->kind == S3_DELETE_MARKER || json_object_get(seen, name))
            continue;
        if (json_object_set_new_nocheck(seen, name, json_true()))
            return -ENOMEM;

        if (entry->kind == S3_PREFIX)
            name[strcspn(name, "/")] = 0;
        error = listing_add(names, name, entry->kind == S3_PREFIX, entry->size);
        if (error)
            return error;
    }
    return 0;
}

/* --- reading ---------------------------------------------------------------------------------- */

/* Sends a request about the file 'path'.  Its last parameter becomes the version. */
static int
send_for_file(struct bucket *bucket, const char *path, struct s3_request request)
{
    const struct key key = key_of(bucket, path, "");
    bool was_known = json_object_get(bucket->known, key.text);
    request.key = key.text;

    for (;;) {
        /* s3_size() looks the oldest version up. */
        if (bucket->has_locks && !was_known) {
            int error = s3_size(bucket, path, &(uint64_t){ 0 });
            if (error)
                return error;
        }

        const char *version = json_string_value(json_object_get(bucket->known, key.text));
        request.query[S3_FIELDS_MAX - 1] = (struct s3_field){ "versionId", version };
        int error = s3_http_send(&bucket->http, &request);

        /* Another process may have replaced it.  That may be read, but must not be locked. */
        if (error != -ENOENT || !was_known || strcmp(request.method, "GET") != 0)
            return error;
        was_known = false;
    }
}

static int
s3_read(void *self, const char *path, uint64_t offset, void *data, size_t size)
{
    struct bucket *bucket = self;
    const struct s3_http *http = &bucket->http;

    char range[64];
    snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, offset, offset + size - 1);
    const struct s3_request request = { .method = "GET", .range = range, .size = size };
    int error = send_for_file(bucket, path, request);
    if (error)
        return error;
    if (http->size < size)
        return -ENODATA;

    char expected[32];
    snprintf(expected, sizeof expected, "bytes %" PRIu64 "-", offset);
    if (offset && strncmp(s3_http_header(http, "Content-Range"), expected, strlen(expected)) != 0)
        return target_fail(&bucket->config->detail, BOT_EPROTO, "the server ignores the range");

    memcpy(data, http->body, size);
    return 0;
}

/* --- retention -------------------------------------------------------------------------------- */

static int64_t
server_time_s(const struct bucket *bucket)
{
    return time(NULL) + bucket->http.skew_s;
}

/* Amazon and MinIO have one code for an object and one for a bucket.  Ceph and SeaweedFS use the
 * second for both. */
static bool
reports_no_lock(const struct s3_http *http)
{
    return strcmp(http->error.code, "NoSuchObjectLockConfiguration") == 0 ||
           strstr(http->error.code, "ObjectLockConfigurationNotFound");
}

/* Evaluates the reply to GetObjectRetention, whose outcome is 'error'. */
static int
read_retention(struct bucket *bucket, int error, struct target_retention *retention)
{
    const struct s3_http *http = &bucket->http;
    *retention = (struct target_retention){ .now_s = server_time_s(bucket) };

    if (error && reports_no_lock(http)) {
        bucket->config->detail.text[0] = 0;
        return 0;
    }
    if (error)
        return error;
    return s3_retention_parse(http->body, http->size, &retention->until_s, &retention->is_final);
}

static int
s3_retention(void *self, const char *path, struct target_retention *retention)
{
    const struct s3_request request = { .method = "GET", .query = { { "retention", "" } } };
    return read_retention(self, send_for_file(self, path, request), retention);
}

static bool
is_refusal(int error)
{
    return error == -EACCES || error == -EREMOTEIO;
}

static int
s3_retain(void *self, const char *path, int64_t until_s)
{
    struct bucket *bucket = self;
    char date[S3_DATE_SIZE], body[256];
    int size = snprintf(body, sizeof body,
                        "<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
                        "<Mode>COMPLIANCE</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
                        s3_date_format(until_s, date));
    const struct s3_request request = {
        .method = "PUT",
        .query = { { "retention", "" } },
        .body = body,
        .size = (size_t)size,
    };

    int error = send_for_file(bucket, path, request);
    /* Not -ENOENT: the caller would try again, and lock what has taken its place. */
    if (error == -ENOENT)
        return target_fail(&bucket->config->detail, -EIO, "it was deleted or replaced meanwhile");
    if (!is_refusal(error))
        return error;

    /* A longer retention cannot be shortened, and serves as well. */
    const struct target_error cause = bucket->config->detail;
    struct target_retention retention;
    int found = s3_retention(bucket, path, &retention);
    if (found && found != -ENOENT)
        return found;
    bool is_longer = !found && retention.is_final && retention.until_s >= until_s;
    target_fail(&bucket->config->detail, 0, "%s", is_longer ? "" : cause.text);
    return is_longer ? 0 : error;
}

/* --- changes ---------------------------------------------------------------------------------- */

/* BOT_EREFUSED: it is locked. */
static int
delete_entry(struct bucket *bucket, const struct s3_entry *entry)
{
    const struct s3_field version = { "versionId", or_null(entry->version) };
    const struct s3_request request = { .method = "DELETE",
                                        .key = entry->key,
                                        .query = { version } };
    int error = s3_http_send(&bucket->http, &request);
    if (!is_refusal(error) || !bucket->has_locks)
        return error == -ENOENT ? 0 : error;

    /* The refusal does not tell whether a lock is its cause. */
    const struct target_error cause = bucket->config->detail;
    const struct s3_request ask = {
        .method = "GET",
        .key = entry->key,
        .query = { { "retention", "" }, version },
    };
    struct target_retention retention;
    int ask_error = read_retention(bucket, s3_http_send(&bucket->http, &ask), &retention);
    if (ask_error || retention.until_s < retention.now_s)
        return target_fail(&bucket->config->detail, error, "%s", cause.text);

    char date[S3_DATE_SIZE];
    return target_fail(&bucket->config->detail, BOT_EREFUSED, "it is locked until %s",
                       s3_date_format(retention.until_s, date));
}

/* Deletes the versions of 'key' from entry 'first' on. */
static int
delete_versions(struct bucket *bucket, const struct s3_listing *listing, const char *key,
                size_t first)
{
    for (size_t i = first; i < listing->count; i++) {
        const struct s3_entry *entry = &listing->entries[i];
        if (entry->kind == S3_PREFIX || strcmp(entry->key, key) != 0)
            continue;
        int error = delete_entry(bucket, entry);
        if (error)
            return error;
    }

    json_object_del(bucket->known, key);
    return 0;
}

static int
s3_unlink(void *self, const char *path)
{
    CLEANUP_LISTING struct s3_listing listing = { 0 };
    const struct key key = key_of(self, path, "");
    int error = fetch_listing(self, key.text, &listing);
    if (error)
        return error;

    if (!find(&listing, S3_OBJECT, key.text))
        return find(&listing, S3_PREFIX, key_of(self, path, "/").text) ? -EISDIR : -ENOENT;
    return delete_versions(self, &listing, key.text, 0);
}

/* Checks that 'path' can be created. */
static int
check_parent(struct bucket *bucket, const char *path)
{
    if (bucket->has_default_retention)
        return target_fail(&bucket->config->detail, BOT_ECONFIG,
                           "the bucket's default retention would also lock temporary files; "
                           "remove it, and use --lock-for");

    const char *slash = strrchr(path, '/');
    if (!slash)
        return 0;

    char parent[TARGET_PATH_MAX + 1];
    bool exists;
    snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
    int error = has_keys(bucket, key_of(bucket, parent, "/").text, &exists);
    if (error || exists)
        return error;

    error = s3_size(bucket, parent, &(uint64_t){ 0 });
    if (!error)
        return -ENOTDIR;
    return error == -EISDIR ? 0 : error;
}

static bool
has_content(struct bucket *bucket, const struct s3_entry *entry, const void *data, size_t size)
{
    if (entry->size != size)
        return false;

    const struct s3_request request = {
        .method = "GET",
        .key = entry->key,
        .query = { { "versionId", entry->version } },
        .size = size,
    };
    if (s3_http_send(&bucket->http, &request) || bucket->http.size != size)
        return false;
    return !size || memcmp(bucket->http.body, data, size) == 0;
}

/* Makes the version that was just written the oldest.  A locked one may stay if it is the same. */
static int
supersede(struct bucket *bucket, const char *key, const void *data, size_t size)
{
    char version[S3_TOKEN_SIZE];
    snprintf(version, sizeof version, "%s", s3_http_header(&bucket->http, "x-amz-version-id"));
    CLEANUP_LISTING struct s3_listing listing = { 0 };
    int error = fetch_listing(bucket, key, &listing);
    if (error)
        return error;

    size_t ours = 0;
    while (ours < listing.count && (strcmp(listing.entries[ours].key, key) != 0 ||
                                    strcmp(listing.entries[ours].version, version) != 0))
        ours++;
    if (ours == listing.count)
        return target_fail(&bucket->config->detail, -EIO, "the new version is not listed");

    error = delete_versions(bucket, &listing, key, ours + 1);
    if (!error)
        return json_object_set_new(bucket->known, key, json_string(version)) ? -ENOMEM : 0;
    if (error != BOT_EREFUSED)
        return error;

    /* The oldest version is locked and remains the file, so ours is withdrawn. */
    const struct target_error cause = bucket->config->detail;
    bool is_same = has_content(bucket, find(&listing, S3_OBJECT, key), data, size);
    error = delete_entry(bucket, &listing.entries[ours]);
    if (error || is_same)
        return error;
    return target_fail(&bucket->config->detail, BOT_EREFUSED, "%s", cause.text);
}

static int
s3_write(void *self, const char *path, const void *data, size_t size)
{
    struct bucket *bucket = self;
    int error = check_parent(bucket, path);
    if (error)
        return error;

    const struct key key = key_of(bucket, path, "");
    const struct s3_request request = {
        .method = "PUT", .key = key.text, .body = data, .size = size
    };
    error = s3_http_send(&bucket->http, &request);
    if (error || !bucket->has_locks)
        return error;
    return supersede(bucket, key.text, data, size);
}

static int
s3_mkdir(void *self, const char *path)
{
    struct bucket *bucket = self;
    int error = s3_size(bucket, path, &(uint64_t){ 0 });
    if (!error || error == -EISDIR)
        return -EEXIST;
    if (error != -ENOENT)
        return error;
    error = check_parent(bucket, path);
    if (error)
        return error;

    const struct key key = key_of(bucket, path, "/" MARKER);
    struct s3_request request = { .method = "PUT", .key = key.text, .is_exclusive = true };
    error = s3_http_send(&bucket->http, &request);
    if (error == -ENOTSUP) { /* a server without conditional writes */
        request.is_exclusive = false;
        error = s3_http_send(&bucket->http, &request);
    }

    /* The marker may be that of our own first attempt. */
    return error == -EEXIST && bucket->http.was_repeated ? BOT_EUNKNOWN : error;
}

/* Delete markers that others have left would keep the prefix in existence, too. */
static int
s3_rmdir(void *self, const char *path)
{
    CLEANUP_LISTING struct s3_listing listing = { 0 };
    const struct key marker = key_of(self, path, "/" MARKER);
    int error = fetch_listing(self, key_of(self, path, "/").text, &listing);
    if (error)
        return error;
    if (!listing.count)
        return -ENOENT;

    for (size_t i = 0; i < listing.count; i++)
        if (listing.entries[i].kind != S3_DELETE_MARKER &&
            strcmp(listing.entries[i].key, marker.text) != 0)
            return -ENOTEMPTY;

    for (size_t i = 0; !error && i < listing.count; i++)
        error = delete_entry(self, &listing.entries[i]);
    return error;
}

/* --- the bucket ------------------------------------------------------------------------------- */

/* If the question is refused, there is no telling which versions count, so that is an error. */
static int
detect_locks(struct bucket *bucket)
{
    const struct s3_http *http = &bucket->http;
    struct target_error *detail = &bucket->config->detail;

    const struct s3_request request = { .method = "GET", .query = { { "object-lock", "" } } };
    int error = s3_http_send(&bucket->http, &request);
    if (error == -ENOTSUP || reports_no_lock(http)) {
        detail->text[0] = 0;
        return 0;
    }
    if (error == -EACCES) { /* also Garage's answer to wrong keys */
        const struct target_error cause = *detail;
        return target_fail(detail, error,
                           "%.400s; check the keys, and that they are allowed "
                           "s3:GetBucketObjectLockConfiguration",
                           cause.text);
    }
    if (error)
        return error;

    error = s3_lock_configuration_parse(http->body, http->size, &bucket->has_locks,
                                        &bucket->has_default_retention);
    if (error)
        return target_fail(detail, error, "this is not an S3 server");
    return 0;
}

/* Of the causes of -ENOENT, only a missing bucket leaves a detail. */
static int
inspect_bucket(struct bucket *bucket)
{
    int error = detect_locks(bucket);

    /* A server may answer that question without looking at the bucket. */
    if (!error && !bucket->has_locks)
        error = s3_size(bucket, MARKER, &(uint64_t){ 0 });
    if (error == -ENOENT && !bucket->config->detail.text[0])
        return 0;
    return error;
}

static int
s3_open(struct driver_config *config, void **ret_self)
{
    struct bucket *bucket = calloc(1, sizeof *bucket);
    if (!bucket)
        return -ENOMEM;
    *ret_self = bucket;
    bucket->config = config;
    const char *prefix = strchr(config->url.path + 1, '/');
    if (prefix)
        snprintf(bucket->root, sizeof bucket->root, "%s/", prefix + 1);

    int error = s3_http_open(&bucket->http, config);
    if (error)
        return error;
    bucket->known = json_object();
    if (!bucket->known)
        return -ENOMEM;

    error = inspect_bucket(bucket);
    if (error)
        return error;

    /* 'config' outlives the connection, so it tells what an earlier one has found. */
    if (config->can_retain && !bucket->has_locks)
        return target_fail(&config->detail, BOT_ECONFIG, "the bucket has lost its Object Lock");
    config->can_retain = bucket->has_locks;
    return 0;
}

static void
s3_close(void *self)
{
    struct bucket *bucket = self;
    s3_http_close(&bucket->http);
    json_decref(bucket->known);
    free(bucket);
}

const struct driver driver_s3 = {
    .open = s3_open,
    .close = s3_close,
    .write = s3_write,
    .read = s3_read,
    .size = s3_size,
    .list = s3_list,
    .unlink = s3_unlink,
    .mkdir = s3_mkdir,
    .rmdir = s3_rmdir,
    .retain = s3_retain,
    .retention = s3_retention,
};
