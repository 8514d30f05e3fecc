/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Backups and replication recognize the base of their next run by the inode number of
 * FOLDER/.snapshots/SNAPSHOT/FILE, which stands for the file and the snapshot.  A move changes that
 * number, so it notes the earlier ones in an extended attribute of the copy.  A clone inherits the
 * attribute, but has other numbers, so nothing in it applies.  File I/O on a volume.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_SNAPSHOT_IDENTITY_H
#define BOTELLA_HYPERVISOR_FILES_SNAPSHOT_IDENTITY_H

#include "base/err.h"

#include <stddef.h>
#include <stdint.h>

#define SNAPSHOT_ALIASES_MAX 64

struct snapshot_alias {
    uint64_t inode, identity;
};

/* Returns the identity of the snapshot's file 'path', whose inode number is 'inode'. */
uint64_t snapshot_identity(const char *path, uint64_t inode);
/* Replaces the notes of the file 'path'.  Returns 0 or a negative error. */
int snapshot_identity_set(const char *path, const struct snapshot_alias *aliases,
                          size_t count) BOT_CHECK_RESULT;

#endif
