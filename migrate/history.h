/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster's failover history from the timelines (timeline.h) of its hosts.  No I/O.
 *
 * Every host that notices a failure keeps a timeline, on its own monotonic clock.  Timelines about
 * the same host that began at about the same wall-clock time are one failover.  Its times are those
 * of the host that did the recovery; what only other hosts know is converted to that host's clock.
 */
#ifndef BOTELLA_MIGRATE_HISTORY_H
#define BOTELLA_MIGRATE_HISTORY_H

#include <jansson.h>

/* 'parts' maps host names to arrays of timelines; 'unreachable' lists the hosts without a part.
 * Returns the failovers, oldest first.  Each is a timeline with these further members: "by",
 * "seen_by", "unreachable", and "zero_ns", the time named "zero" from which the others count.
 * The result is the caller's, and NULL without memory. */
json_t *history_merge(json_t *parts, json_t *unreachable);

#endif
