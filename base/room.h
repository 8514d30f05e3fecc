/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether new files fit on a volume, which a verb asks before it changes anything. */
#ifndef BOTELLA_BASE_ROOM_H
#define BOTELLA_BASE_ROOM_H

#include "base/recycle.h"

#include <stddef.h>

#define ROOM_FILES 4u               /* small files of a new guest, disk or snapshot */
#define ROOM_FILES_BYTES (1u << 20) /* they fit into this with any cluster size */
#define ROOM_MESSAGE "not enough space on volume %s: %s needed, %s free"

/* Checks for 'bytes' of data, or with 0 only for ROOM_FILES, which have a reserve.  The recycle bin
 * counts as free.  Returns -ENOSPC with 'why', or 0: other errors are for the writes to find.
 * Blocks on the volume. */
int room_check(const char *mount_point, uint64_t bytes, char *why,
               size_t why_size) BOT_CHECK_RESULT;

#endif
