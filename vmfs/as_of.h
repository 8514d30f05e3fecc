/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How recent this thread's reads must be.  A reader that does not hold a lock reads its record from
 * the LUN to validate the cache.  If the reader only has to see the changes that were complete at
 * some instant, any validation that began after that instant will do.
 */
#ifndef BOTELLA_VMFS_AS_OF_H
#define BOTELLA_VMFS_AS_OF_H

#include <stdbool.h>
#include <stdint.h>

#define VMFS_ANY_TIME 1 /* whatever is cached will do */

/* Such readers also cache the data of files up to this size. */
#define VMFS_SMALL_FILE_BYTES 8192u

/* 'ns' is of clock_now_ns().  0, the default: every read validates for itself. */
void vmfs_set_as_of(uint64_t ns);
uint64_t vmfs_as_of(void);

#define VMFS_JOIN_NS 2000000000ULL

/* The instant for a reader that asks at 'now_ns' to join a batch that began at 'began_ns'.  That
 * comes from another process, so it counts only if it is in the recent past. */
static inline uint64_t
vmfs_as_of_joined(uint64_t began_ns, uint64_t now_ns)
{
    bool recent = began_ns > VMFS_ANY_TIME && began_ns < now_ns && now_ns - began_ns < VMFS_JOIN_NS;
    return recent ? began_ns : now_ns;
}

#endif
