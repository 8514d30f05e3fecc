/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Compares what should be with what is, and raises an alarm for each difference that lasts, whether
 * or not its cause is known.  No I/O and no clock.
 *
 * Each host judges its own mounts and settings, and all guests and volumes that it may see, so a
 * host that has failed is judged by the others.
 */
#ifndef BOTELLA_DAEMON_STATE_COMPARE_H
#define BOTELLA_DAEMON_STATE_COMPARE_H

#include "daemon/state/table.h"

#define COMPARE_GRACE_MS 20000 /* for a difference without a known cause */
#define COMPARE_GUESTS_MAX 500 /* a report must fit into a message */

struct roster;
struct volume;

struct compare_input {
    const struct inventory_table *table;
    json_t *volumes; /* those of the cluster, as catalog_seen() */
    /* What this host should mount: { MOUNT POINT: { uuid?, label?, why?, in_fstab? } }.  "why" is
     * the error of the last attempt. */
    json_t *mounts;
    json_t *settings; /* { NAME: { why, zone } } of those that are not in effect here */
    uint64_t now_ms;
    const struct volume *mounted; /* the first on this host */
    const json_t *plan;           /* plan_placed(); NULL if there is no other host */
    /* The jobs and sites that this host answers for: [{ job or site, max_age_ms, snapshots?, why?,
     * guests: [{ guest, uuid?, volume_uuid?, age_ms, damaged? }] }], with the age of each guest's
     * newest point. */
    const json_t *protections;
    const struct roster *roster; /* NULL if this host is no member */
};

/* A point from the future proves nothing either.  A limit of 0 is none. */
static inline bool
compare_is_late(json_int_t age_ms, json_int_t max_age_ms)
{
    return max_age_ms && llabs(age_ms) > max_age_ms;
}

/* '*since' (NULL at first) has when each difference began. */
void compare_step(json_t **since, const struct compare_input *input, json_t *status);

#endif
