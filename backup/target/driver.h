/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What target.c needs from a protocol.  Paths are valid and relative to the root.
 *
 * Each operation returns 0 or an error of target.h.  It may leave the cause in 'config->detail' if
 * it knows more than the error says.  After -ENOTCONN or -ETIMEDOUT only close() is called.
 * -ENOENT and -ENODATA may be guesses: request.c verifies them.
 */
#ifndef BOTELLA_BACKUP_TARGET_DRIVER_H
#define BOTELLA_BACKUP_TARGET_DRIVER_H

#include "backup/target/url.h"
#include "base/credentials.h"

#include <pthread.h>
#include <stdatomic.h>

/* Room for the root, a path and the suffix of a partial file. */
#define DRIVER_PATH_SIZE (2 * TARGET_URL_MAX + 2 * TARGET_PATH_MAX + 64)

/* Outlives the connection. */
struct driver_config {
    struct target_url url;
    struct credentials credentials;
    unsigned timeout_s;
    struct target_error detail;
    atomic_bool can_retain;  /* set by open() */
    atomic_bool lacks_flush; /* set by open() or write(), and never cleared */
};

struct driver {
    bool concurrent;       /* needs no lock, never reconnects and leaves no detail */
    pthread_mutex_t *lock; /* for all targets of this driver; NULL: one per target */
    /* Connects and checks the root.  If it fails after setting '*ret_self', close() is called. */
    int (*open)(struct driver_config *config, void **ret_self);
    void (*close)(void *self);
    /* Creates a file and flushes it. */
    int (*write)(void *self, const char *path, const void *data, size_t size);
    /* Within a directory.  May return -EEXIST instead of replacing.  NULL if write() itself is
     * atomic and replaces. */
    int (*rename)(void *self, const char *from, const char *to);
    /* 'size' is not 0. */
    int (*read)(void *self, const char *path, uint64_t offset, void *data, size_t size);
    /* -EISDIR for a directory.  Follows symbolic links. */
    int (*size)(void *self, const char *path, uint64_t *ret_size);
    /* All names, or an error.  Entries may be LISTING_UNKNOWN. */
    int (*list)(void *self, const char *path, struct target_listing *listing);
    int (*unlink)(void *self, const char *path);
    int (*mkdir)(void *self, const char *path);
    int (*rmdir)(void *self, const char *path);
    /* Called only with 'config->can_retain'. */
    int (*retain)(void *self, const char *path, int64_t until_s);
    int (*retention)(void *self, const char *path, struct target_retention *retention);
};

extern const struct driver driver_directory, driver_smb, driver_nfs, driver_ftp, driver_sftp,
    driver_s3;

#endif
