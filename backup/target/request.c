/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/request.h"

#include "backup/target/listing.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

/* Another process may create or remove an object between two of our calls. */
#define RACE_ROUNDS 3
#define ABSENT_NAME "absent" TARGET_PARTIAL_SUFFIX

int
request_error(int error)
{
    switch (-error) {
    case EDQUOT:
        return -ENOSPC;
    case EPERM:
        return -EACCES;
    case EAGAIN: /* NFS3ERR_JUKEBOX; a CIFS mount that is reconnecting */
    case ECONNREFUSED:
    case ECONNRESET:
    case ECONNABORTED:
    case EHOSTUNREACH:
    case EHOSTDOWN:
    case ENETDOWN:
    case ENETUNREACH:
    case ENETRESET:
    case EPIPE:
    case ESTALE:
    case -REQUEST_ENOROOT:
        return -ENOTCONN;
    default:
        return error;
    }
}

bool
request_is_outage(int error)
{
    return request_error(error) == -ENOTCONN || error == -ETIMEDOUT;
}

/* --- what exists ------------------------------------------------------------------------------ */

/* Returns 0 for a file, -EISDIR, or an error. */
static int
probe(const struct request *request, const char *path)
{
    struct target_error detail = request->config->detail;
    uint64_t size;
    int error = request->driver->size(request->connection, path, &size);
    if (!request->driver->concurrent && !request_is_outage(error))
        request->config->detail = detail; /* of the failure that is being looked into */
    return error;
}

static const char *
join(char to[DRIVER_PATH_SIZE], const char *directory, const char *name)
{
    snprintf(to, DRIVER_PATH_SIZE, "%.*s%s%.*s", TARGET_PATH_MAX, directory, *directory ? "/" : "",
             TARGET_PATH_MAX, name);
    return to;
}

/* Returns the last name of 'path'. */
static const char *
split(const char *path, char parent[DRIVER_PATH_SIZE])
{
    const char *slash = strrchr(path, '/');
    snprintf(parent, DRIVER_PATH_SIZE, "%.*s", slash ? (int)(slash - path) : 0, path);
    return slash ? slash + 1 : path;
}

static int
list_names(const struct request *request, const char *path, struct target_listing *listing)
{
    target_listing_free(listing);
    int error = request->driver->list(request->connection, path, listing);
    if (error || listing->count)
        return error;

    /* Servers omit what they cannot stat, so a directory without search permission looks empty. */
    char inside[DRIVER_PATH_SIZE];
    error = probe(request, join(inside, path, ABSENT_NAME));
    return error == -ENOENT ? 0 : error;
}

/* Returns -ENOENT if 'path' is certainly absent, and 0 if it or an inaccessible parent is listed.
 * It climbs to the nearest parent that can be listed. */
static int
confirm_absent(const struct request *request, const char *path)
{
    char child[DRIVER_PATH_SIZE], parent[DRIVER_PATH_SIZE];
    snprintf(child, sizeof child, "%s", path);

    while (*child) {
        struct target_listing listing = { 0 };
        const char *name = split(child, parent);
        int error = list_names(request, parent, &listing);
        bool is_listed = false;
        for (size_t i = 0; i < listing.count; i++)
            is_listed |= strcmp(listing.entries[i].name, name) == 0;
        target_listing_free(&listing);

        if (!error)
            return is_listed ? 0 : -ENOENT;
        if (error != -ENOENT)
            return error;
        memcpy(child, parent, sizeof child);
    }
    return REQUEST_ENOROOT;
}

static int
inaccessible(struct request *request, const char *path)
{
    snprintf(request->doubt, sizeof request->doubt, "%.*s or a parent is listed, but inaccessible",
             TARGET_PATH_MAX, path);
    return -EACCES;
}

/* --- listing ---------------------------------------------------------------------------------- */

/* Looks up an entry that was listed without attributes.  -ENOENT: it has been removed since. */
static int
complete_entry(struct request *request, struct target_entry *entry)
{
    char path[DRIVER_PATH_SIZE];
    join(path, request->path, entry->name);

    int error = -ENOENT;
    for (unsigned round = 0; round < RACE_ROUNDS; round++) {
        error = request->driver->size(request->connection, path, &entry->size);
        if (error != -ENOENT)
            break;
        int absent = confirm_absent(request, path);
        if (absent)
            return absent;
    }

    /* The root may hold other users' directories, such as lost+found.  Listing one will fail. */
    bool is_foreign = !*request->path && (error == -ENOENT || error == -EACCES);
    if (error == -EISDIR || is_foreign) {
        *entry = (struct target_entry){ .name = entry->name, .is_directory = true };
        return 0;
    }
    return error == -ENOENT ? inaccessible(request, path) : error;
}

static int
list(struct request *request)
{
    struct target_listing *listing = request->out;
    int error = list_names(request, request->path, listing);
    if (error)
        return error;

    for (size_t i = listing->count; i-- > 0;) {
        struct target_entry *entry = &listing->entries[i];
        if (entry->size != LISTING_UNKNOWN)
            continue;

        error = complete_entry(request, entry);
        if (error == -ENOENT) {
            free(entry->name);
            *entry = listing->entries[--listing->count];
        } else if (error) {
            return error;
        }
    }
    return 0;
}

/* --- the other actions ------------------------------------------------------------------------ */

/* Many servers have one answer for most failures. */
static bool
is_refusal(int error)
{
    return error == -EACCES || error == -ENOENT;
}

/* Gives the partial file its name.  Where a rename does not replace, the old file goes first. */
static int
publish(struct request *request)
{
    const struct driver *driver = request->driver;
    int error = driver->rename(request->connection, request->partial, request->path);
    if (is_refusal(error)) {
        /* If both files exist, the refusal is taken to mean that the name is in use. */
        int found = probe(request, request->path);
        if (!found)
            found = probe(request, request->partial);
        if (!found)
            error = -EEXIST;
        else if (request_is_outage(found))
            error = found;
    }
    if (error != -EEXIST)
        return error;

    request->is_replacing = true;
    error = driver->unlink(request->connection, request->path);
    if (error)
        return error;
    return driver->rename(request->connection, request->partial, request->path);
}

/* Returns only errors of the connection. */
static int
remove_partial(struct request *request)
{
    struct target_error detail = request->config->detail;
    const char *path = request->partial;
    int error = *path ? request->driver->unlink(request->connection, path) : 0;
    if (request_is_outage(error))
        return error;

    if (!request->driver->concurrent)
        request->config->detail = detail;
    request->partial[0] = 0;
    return 0;
}

/* Each attempt has its own temporary file: the server may still be writing the previous one. */
static int
put(struct request *request)
{
    if (!request->driver->rename)
        return request->driver->write(request->connection, request->path, request->in,
                                      request->size);

    int error = remove_partial(request);
    if (error)
        return error;

    uint64_t unique;
    if (getrandom(&unique, sizeof unique, 0) != sizeof unique)
        return -EIO;
    snprintf(request->partial, sizeof request->partial, "%s.%016" PRIx64 TARGET_PARTIAL_SUFFIX,
             request->path, unique);

    error = request->driver->write(request->connection, request->partial, request->in,
                                   request->size);
    if (!error)
        error = publish(request);
    if (!error || request_is_outage(error))
        return error;

    request->is_lost = remove_partial(request) != 0;
    if (!is_refusal(error))
        return error;
    return request->is_lost ? -ENOTCONN : -ENOENT; /* to be confirmed */
}

static int
get(struct request *request)
{
    if (!request->size)
        return probe(request, request->path);

    int error = request->driver->read(request->connection, request->path, request->offset,
                                      request->out, request->size);
    if (error != -ENODATA)
        return error;

    uint64_t size = 0;
    error = request->driver->size(request->connection, request->path, &size);
    if (error)
        return error;
    if (size < request->offset + request->size)
        return -ENODATA;
    snprintf(request->doubt, sizeof request->doubt, "the server has sent only part of the file");
    return -EIO;
}

static int
make_directory(const struct request *request)
{
    int error = request->driver->mkdir(request->connection, request->path);
    if (!is_refusal(error))
        return error;

    int found = probe(request, request->path);
    return !found || found == -EISDIR ? -EEXIST : found;
}

/* Looks first: some servers, such as Impacket's, remove a directory with all that is in it. */
static int
remove_directory(const struct request *request)
{
    struct target_listing listing = { 0 };
    int error = list_names(request, request->path, &listing);
    if (!error && listing.count)
        error = -ENOTEMPTY;
    target_listing_free(&listing);
    if (error)
        return error;

    return request->driver->rmdir(request->connection, request->path);
}

static int
perform(struct request *request)
{
    switch (request->action) {
    case PUT:
        return put(request);
    case GET:
        return get(request);
    case SIZE:
        return request->driver->size(request->connection, request->path, request->out);
    case LIST:
        return list(request);
    case REMOVE:
        return request->driver->unlink(request->connection, request->path);
    case MKDIR:
        return make_directory(request);
    case RMDIR:
        return remove_directory(request);
    case RETAIN:
        if (!request->config->can_retain)
            return -ENOTSUP;
        return request->driver->retain(request->connection, request->path,
                                       *(const int64_t *)request->in);
    case RETENTION:
        if (!request->config->can_retain)
            return -ENOTSUP;
        return request->driver->retention(request->connection, request->path, request->out);
    }
    return -EINVAL;
}

/* As confirm_absent(), for the directory in which something was to be created. */
static int
confirm_no_parent(const struct request *request)
{
    char parent[DRIVER_PATH_SIZE];
    split(request->path, parent);
    int found = probe(request, parent);
    if (found == -ENOENT)
        return confirm_absent(request, parent);
    return found == -EISDIR ? 0 : found;
}

/* Passes -ENOENT on only once it is confirmed.  While the listing disagrees, it tries again. */
static int
perform_and_confirm(struct request *request)
{
    bool creates = request->action == PUT || request->action == MKDIR;

    for (unsigned round = 0; round < RACE_ROUNDS; round++) {
        int error = perform(request);
        if (error != -ENOENT)
            return error;
        error = creates ? confirm_no_parent(request) : confirm_absent(request, request->path);
        if (error)
            return error;
    }

    return creates ? -EACCES : inaccessible(request, request->path);
}

int
request_attempt(struct request *request)
{
    request->is_lost = false;
    int error = perform_and_confirm(request);
    if (request_is_outage(error))
        request->is_lost = request->was_interrupted = true;

    /* An interrupted attempt may be what has removed or created it. */
    bool removes = request->action == REMOVE || request->action == RMDIR;
    if (request->was_interrupted && removes && error == -ENOENT)
        return 0;
    if (request->was_interrupted && request->action == MKDIR && error == -EEXIST)
        return BOT_EUNKNOWN;
    return error;
}
