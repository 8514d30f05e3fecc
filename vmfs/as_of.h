/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How recent this thread's reads must be.  A reader that does not hold a lock reads its record from
 * the LUN to validate the cache.  If the reader only has to see the changes that were complete at
 * some instant, any validation that began after that instant will do.
 */
#ifndef BOTELLA_VMFS_AS_OF_H
#define BOTELLA_VMFS_AS_OF_H

#include <stdint.h>

#define VMFS_ANY_TIME 1 /* whatever is cached will do */

/* Such readers also cache the data of files up to this size. */
#define VMFS_SMALL_FILE_BYTES 8192u

/* 'ns' is of clock_now_ns().  0, the default: every read validates for itself. */
void vmfs_set_as_of(uint64_t ns);
uint64_t vmfs_as_of(void);

#endif
