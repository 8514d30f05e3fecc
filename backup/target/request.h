/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One attempt at a request, on an open connection.
 *
 * Callers delete data because something is absent, and servers and libraries say "not found" for
 * many other failures.  So -ENOENT is passed on only if a complete listing of a parent lacks the
 * name, and -ENODATA only if the file's size agrees.
 */
#ifndef BOTELLA_BACKUP_TARGET_REQUEST_H
#define BOTELLA_BACKUP_TARGET_REQUEST_H

#include "backup/target/driver.h"

#include <errno.h>

/* The root has disappeared, which says nothing about the objects in it. */
#define REQUEST_ENOROOT (-ENOMEDIUM)

enum action { PUT, GET, SIZE, LIST, REMOVE, MKDIR, RMDIR, RETAIN, RETENTION };

struct request {
    enum action action;
    const char *path;
    const void *in; /* PUT: the data; RETAIN: the time, an int64_t */
    /* GET: the data; SIZE: a uint64_t; LIST: a target_listing; RETENTION: a target_retention */
    void *out;
    uint64_t offset; /* GET */
    size_t size;     /* PUT, GET */
    /* Set for each attempt: */
    const struct driver *driver;
    struct driver_config *config;
    void *connection;
    /* Left by the attempts: */
    char doubt[TARGET_PATH_MAX + 80];   /* why an answer was not believed, or "" */
    char partial[TARGET_PATH_MAX + 32]; /* PUT: the temporary file, or "" */
    bool is_replacing;                  /* PUT: the old object may have been removed */
    bool is_lost;                       /* the connection must be closed */
    bool was_interrupted;               /* an attempt may have had its effect */
};

/* Returns 0 or a driver's error, which request_error() has yet to map. */
int request_attempt(struct request *request) BOT_CHECK_RESULT;
/* Maps a driver's error to one of target.h. */
int request_error(int error);
/* Whether 'error' is one of the connection. */
bool request_is_outage(int error);

#endif
