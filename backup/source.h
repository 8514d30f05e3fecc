/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reads snapshots on a volume for a backup.  That fails for a moment while the guest's host changes
 * its snapshots, or is being recovered, so each call is repeated for up to a minute.  For any
 * thread.
 */
#ifndef BOTELLA_BACKUP_SOURCE_H
#define BOTELLA_BACKUP_SOURCE_H

#include "base/err.h"

#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

/* The attempts of one call. */
struct backup_retry {
    const atomic_bool *cancel; /* ends them; may be NULL */
    int fd;                    /* of any file on the volume */
    uint64_t until_ms;         /* starts at 0 */
};

/* Waits and returns true if a call that has given the negative 'error' should be repeated. */
bool backup_retry_after(struct backup_retry *retry, int error);
/* Whether 'error' says that the file or its snapshot was deleted. */
bool backup_source_is_gone(int error);

/* Returns the number of bytes, which is below 'size' only at the end of the file, or an error. */
ssize_t backup_source_read(const atomic_bool *cancel, int fd, void *to, size_t size,
                           uint64_t offset) BOT_CHECK_RESULT;
/* As lseek().  Returns the position, -ENXIO if there is no more data, or another error. */
int64_t backup_source_seek(const atomic_bool *cancel, int fd, uint64_t offset,
                           int whence) BOT_CHECK_RESULT;

#endif
