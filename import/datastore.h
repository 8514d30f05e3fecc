/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Mounts a VMFS datastore read-only, visible to this process and its children only.
 *
 * Its server (import/esx/server.h) runs in a jail.  It cannot mount there, so this process does. It
 * gets block devices as read-only loop devices.
 */
#ifndef BOTELLA_IMPORT_DATASTORE_H
#define BOTELLA_IMPORT_DATASTORE_H

#include "import/child.h"
#include "import/esx/lvm.h"

struct datastore {
    char path[64]; /* the mount point; "": none */
    struct child server;
    int fds[2 * ESX_EXTENTS_MAX]; /* of each block device, and of its loop device */
    size_t fd_count;
};

/* Which datastore to open, and how. */
struct datastore_source {
    const char *device;      /* the absolute path of its first LUN, or of an image of that */
    const char *extents;     /* those of its other LUNs, separated by commas; may be "" */
    unsigned version;        /* of VMFS, for messages */
    bool ignore_locks, warm; /* as in struct import_args */
};

/* datastore_close() follows either way. */
int datastore_open(struct job *job, const struct datastore_source *source,
                   struct datastore *datastore) BOT_CHECK_RESULT;
/* Only mounts it, for another server.  Returns the descriptor of the FUSE connection. */
int datastore_mount(struct datastore *datastore, struct why *why) BOT_CHECK_RESULT;
void datastore_close(struct datastore *datastore);

/* If any access to the datastore has failed since the last call, even one that its caller ignored,
 * returns an error and gives the cause.  Otherwise, and without a datastore, returns 'error'. */
int datastore_explain(const struct datastore *datastore, int error,
                      struct why *why) BOT_CHECK_RESULT;

/* Checks on the LUN that no file among the keys of 'files' is locked or has been modified.  A lock
 * that is ignored becomes a note of 'machine'. */
int datastore_verify(const struct datastore *datastore, json_t *files, json_t *machine,
                     struct why *why) BOT_CHECK_RESULT;

#endif
