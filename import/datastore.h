/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Mounts a VMFS datastore read-only, visible to this process and its children only.
 *
 * vmfs-fuse runs in a jail and reads a loop device, because it would send SCSI RESERVE to a real
 * one.  It cannot mount there, so this process does.  libfuse 2 then asks "fusermount" for the
 * descriptor, and in the jail that is this program: datastore_fusermount().
 */
#ifndef BOTELLA_IMPORT_DATASTORE_H
#define BOTELLA_IMPORT_DATASTORE_H

#include "import/child.h"

struct datastore {
    char path[64]; /* the mount point; "": none */
    struct child server;
};

/* datastore_close() follows either way. */
int datastore_open(struct job *job, const char *source, uint64_t offset, unsigned version,
                   struct datastore *datastore) BOT_CHECK_RESULT;
void datastore_close(struct datastore *datastore);

/* Returns the exit status. */
int datastore_fusermount(void);

#endif
