/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a process on any host uses files on a mounted volume. */
#ifndef BOTELLA_BASE_FILE_USE_H
#define BOTELLA_BASE_FILE_USE_H

#include "base/err.h"

#include <stddef.h>

/* mount.botella answers with the name of a host that uses the file, or with an empty value. */
#define FILE_USE_XATTR "trusted.botella.used-by"
#define FILE_USE_HOST_SIZE 64
/* Arguments: the file, the host. */
#define FILE_USE_MESSAGE "%s is in use on host %s: stop the guest or program that has it open"

/*
 * Checks the file 'path', or all non-empty regular files below that directory.  A file is in use
 * if it is open for writing, has a QEMU image lock, or belongs to a guest that runs on another
 * host.  On other filesystems, and on mounts older than 0.3.0, only QEMU's write lock is seen.
 *
 * Returns 0 if nothing is in use or 'path' does not exist, and -EBUSY if something is.  Any other
 * error means that it is not known.  'why' is set on every error.  Needs CAP_SYS_ADMIN.
 *
 * Blocks; a refusal takes some seconds, since closing a file is asynchronous.  To exclude a process
 * that opens a file afterwards, rename 'path' out of reach and check it again.
 */
int file_check_unused(const char *path, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
