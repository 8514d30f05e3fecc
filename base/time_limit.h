/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Time limits for work that grows with a guest's memory or a disk's size, as pure functions.  The
 * manual lists them in docs/reference/time-limits.md.  A slow array stretches them further
 * (array_time.h).
 */
#ifndef BOTELLA_BASE_TIME_LIMIT_H
#define BOTELLA_BASE_TIME_LIMIT_H

#include <jansson.h>
#include <stdint.h>

#define TIME_LIMIT_MAX_MS UINT32_C(2000000000) /* 23 days; two of them fit into 32 bits */

enum time_limit_work {
    TIME_LIMIT_SCAN, /* QEMU goes through its page tables or dirty bitmaps */
    TIME_LIMIT_MAP,  /* it maps or frees memory */
    TIME_LIMIT_PIN,  /* it also clears and pins every page, as for passthrough */
    TIME_LIMIT_COPY, /* a disk is read and written */
};

/* Returns 'base_ms' plus the allowance for each whole GiB, at most TIME_LIMIT_MAX_MS. */
uint32_t time_limit_ms(uint32_t base_ms, enum time_limit_work work, uint64_t bytes);

/*
 * Returns the timeout for a call to mount.botella: 'usual_ms', or 0 (none) if the work depends on
 * the size of files or of the volume.  No caller knows that size, and the work would go on after a
 * timeout.  Such a call still ends when mount.botella does.  'args' may be NULL.
 */
uint64_t time_limit_volume_call_ms(const char *call, const json_t *args, uint64_t usual_ms);

#endif
