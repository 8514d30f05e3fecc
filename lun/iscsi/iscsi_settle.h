/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How long who opens a LUN waits for its paths.
 *
 *      begun          first path up               others may follow until here
 *      |------ t ------|------- t + 300 ms --------|
 *
 * A portal that is dead says nothing, and is given up after seconds, at every login; nobody waits for that while another one works.  What
 * comes later is a path like one that was lost and is back: its unit's identity is compared, and it carries writes once it was allowed to.
 */
#ifndef BOTELLA_LUN_ISCSI_ISCSI_SETTLE_H
#define BOTELLA_LUN_ISCSI_ISCSI_SETTLE_H

#include "base/clock.h"

#include <stdbool.h>
#include <stdint.h>

#define ISCSI_SETTLE_NS (300 * NS_PER_MS)

struct iscsi_settle {
    uint64_t begun_ns;
    uint64_t first_ns;              /* when a path was first seen to work; 0: none yet */
};

/* When to go on without the paths that do not work yet; UINT64_MAX: not before one does.  'any_up': whether one works. */
static inline uint64_t
iscsi_settle_until_ns(struct iscsi_settle *settle, bool any_up, uint64_t now_ns)
{
    if (settle->first_ns == 0 && any_up)
        settle->first_ns = now_ns;
    return settle->first_ns == 0 ? UINT64_MAX : settle->first_ns + (settle->first_ns - settle->begun_ns) + ISCSI_SETTLE_NS;
}

#endif
