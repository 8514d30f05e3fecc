/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Backup targets: a tree of write-once objects in a directory, on a file server or in a bucket.
 *
 *      /PATH, file:///PATH             nfs://HOST/EXPORT[/PATH]
 *      smb://HOST[:PORT]/SHARE[/PATH]  ftp://, ftps://, sftp://HOST[:PORT]/PATH
 *      s3://, s3+http://HOST[:PORT]/BUCKET[/PREFIX]
 *
 * Every call blocks, so only a worker process uses this header.  It links BACKUP_TARGET_LIBS;
 * botellad and botella may use url.h only.  The process must ignore SIGPIPE.
 *
 * A 'path' is relative to the target's root: names of [A-Za-z0-9._+=@-] that do not begin with
 * "." or "-", joined by "/".  "" is the root.  SMB servers ignore case.
 *
 * Threads may share a target.  Calls on a network target run one at a time.
 *
 * A call returns 0 or a negative error, and then '*why' names the object, the target and the cause:
 *
 *      -ENOENT     no such object or directory     -ENOSPC     full, or over quota
 *      -EEXIST     see target_lock()               -EROFS, -EACCES     not writable or readable
 *      BOT_EAUTH   login or server identity        -ETIMEDOUT  no progress for 'timeout_s'
 *      -ENOTCONN   server unreachable or gone      BOT_ECONFIG bad URL or credentials file
 *      -ENODATA    shorter than the range          -EFBIG, -ENOTEMPTY, -EINVAL, -EIO, ...
 *
 * -ENOENT and -ENODATA are verified (request.h), and a listing is complete or an error.
 *
 * After a lost connection a call reconnects at once, and then as struct target_retry says.
 */
#ifndef BOTELLA_BACKUP_TARGET_TARGET_H
#define BOTELLA_BACKUP_TARGET_TARGET_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TARGET_PATH_MAX 512
/* An interrupted target_put() can leave a file whose name ends in this. */
#define TARGET_PARTIAL_SUFFIX ".partial"

struct target;

struct target_error {
    char text[1024]; /* never contains a secret */
};

/* Waiting for an unreachable target, with back-off; all zero: no waiting.  Once a call has given
 * up, later ones do not wait until the target has answered again. */
struct target_retry {
    uint64_t open_ms, call_ms; /* for how long: in target_open(), and in each later call */
    bool (*cancelled)(void);   /* ends the wait with -ECANCELED; may be NULL */
    /* Before each pause, on the caller's thread; may be NULL. */
    void (*report)(void *arg, const char *text);
    void *arg;
};

struct target_options {
    const char *credentials; /* a file of mode 0600 (credentials.h), or NULL for anonymous access */
    unsigned timeout_s;      /* 0: 60 */
    struct target_retry retry;
};

struct target_entry {
    char *name;
    bool is_directory;
    uint64_t size;
};

struct target_listing {
    struct target_entry *entries; /* sorted by strcmp() */
    size_t count;
};

/* Times in seconds since 1970. */
struct target_retention {
    int64_t until_s; /* 0: the object has never had one */
    int64_t now_s;   /* by the server's clock */
    bool is_final;   /* nobody can shorten it: S3's compliance mode */
};

/* Connects and logs in.  The root must exist (-ENOENT): a share that is not mounted must not fill
 * the local disk.  'options' may be NULL. */
int target_open(const char *url, const struct target_options *options, struct target **ret_target,
                struct target_error *why) BOT_CHECK_RESULT;
/* Accepts NULL. */
void target_close(struct target *target);
/* The URL, for messages.  A URL never contains a password. */
const char *target_name(const struct target *target);

/* Stores an object under a temporary name, flushes it as far as the protocol can, and renames it.
 * Readers see all of it or nothing.  The directory must exist.  An existing object is replaced; on
 * SMB, SFTP and some FTP servers it is missing for a moment.  Each call costs several round trips:
 * prefer objects of some MiB. */
int target_put(struct target *target, const char *path, const void *data, size_t size,
               struct target_error *why) BOT_CHECK_RESULT;
/* Reads exactly 'size' bytes at 'offset'. */
int target_get(struct target *target, const char *path, uint64_t offset, void *data, size_t size,
               struct target_error *why) BOT_CHECK_RESULT;
/* Reads a whole object of at most 'max' bytes.  The caller frees '*ret_data', which has a NUL after
 * its '*ret_size' bytes. */
int target_get_all(struct target *target, const char *path, size_t max, void **ret_data,
                   size_t *ret_size, struct target_error *why) BOT_CHECK_RESULT;
/* -EISDIR for a directory. */
int target_size(struct target *target, const char *path, uint64_t *ret_size,
                struct target_error *why) BOT_CHECK_RESULT;

/* Lists a directory, including partial files.  Names that are not valid in a 'path' are skipped. */
int target_list(struct target *target, const char *path, struct target_listing *ret_listing,
                struct target_error *why) BOT_CHECK_RESULT;
void target_listing_free(struct target_listing *listing);

/* Removes an object; -ENOENT if there is none. */
int target_remove(struct target *target, const char *path,
                  struct target_error *why) BOT_CHECK_RESULT;
/* Creates a directory and its parents.  An existing one is no error. */
int target_mkdir(struct target *target, const char *path,
                 struct target_error *why) BOT_CHECK_RESULT;
/* Removes an empty directory. */
int target_rmdir(struct target *target, const char *path,
                 struct target_error *why) BOT_CHECK_RESULT;

/* Creates the directory 'path' exclusively, the one atomic test-and-set that every protocol has:
 * of concurrent callers one gets 0, the others -EEXIST.  Its parent must exist.  Put the holder's
 * identity into an object inside; release with target_remove() and target_rmdir().
 * BOT_EUNKNOWN: it exists, and the reply that would have told who created it was lost. */
int target_lock(struct target *target, const char *path, struct target_error *why) BOT_CHECK_RESULT;

/* Whether the server confirms that what target_put() has stored is on stable storage.  An SFTP
 * server may refuse that only at the first write. */
bool target_is_durable(const struct target *target);

/* Whether the target is a bucket with Object Lock.  If not, the next two fail with -ENOTSUP. */
bool target_can_retain(const struct target *target);
/* Makes it impossible to remove or change an object before 'until_s': those calls then fail with
 * BOT_EREFUSED.  This cannot be undone.  A later date that the object has already stays. */
int target_retain(struct target *target, const char *path, int64_t until_s,
                  struct target_error *why) BOT_CHECK_RESULT;
int target_retention(struct target *target, const char *path,
                     struct target_retention *ret_retention,
                     struct target_error *why) BOT_CHECK_RESULT;

#endif
