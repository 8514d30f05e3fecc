/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which points a replica keeps.  Pure.
 *
 * Unlike a backup's retention, it counts no points or periods, which a sender could use up.  It
 * keeps the replica as it was at fixed times on the receiver's clock, so nothing that arrives
 * later displaces those.
 *
 * A gap between two points may be a jump of the clock.  It ages the older points only once the
 * clock has run on for as long as the gap, or for 'keep_ms'.  A step back cancels such a gap.
 */
#ifndef BOTELLA_SITES_KEEP_H
#define BOTELLA_SITES_KEEP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SITE_KEEP_LAST 3

/* Whether to keep point 'index' of those stored at 'times_ms', latest arrival first. */
bool site_keeps(const int64_t *times_ms, size_t count, size_t index, int64_t now_ms,
                int64_t keep_ms);
/* How much of the time between two cycles counts where only the last point is kept.  A gap that no
 * objective explains counts for little. */
int64_t site_time_passed(int64_t from_ms, int64_t to_ms, int64_t keep_ms);

#endif
