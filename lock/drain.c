/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Waiting for the commands that the array had admitted before their host lost its key
 * (timeouts.h, 5).  A LUN RESET would be faster, but it also aborts the commands of healthy hosts.
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "lock/timeouts.h"

#include <errno.h>

#define POLL_MS 20

/* The time in which our own I/O has worked.  An array that is stalled completes nothing. */
static uint64_t
observed_ns(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    return ls->beat_started ? ls->beat.observed_ns : clock_now_ns();
}

int
ls_drain(struct lockspace *ls, void (*meanwhile)(struct lockspace *ls))
{
    uint64_t ns = MUTATE(NO_DRAIN) ? 0 : lock_drain_ms(&ls->geometry, &ls->lun->info) * NS_PER_MS;
    uint64_t until_ns = clock_now_ns() + ns;
    uint64_t goal_ns = observed_ns(ls) + ns;

    while (clock_now_ns() < until_ns || (!ls->beat_stop && observed_ns(ls) < goal_ns)) {
        if (ls->lost || (ls->stop && (meanwhile || lockspace_is_suspended(ls))))
            return ls->lost ? ls->lost : -ESHUTDOWN;

        if (meanwhile)
            meanwhile(ls);
        clock_sleep_ms(POLL_MS);
    }
    return 0;
}

int
ls_drain_predecessor(struct lockspace *ls)
{
    const struct lock_geometry *g = &ls->geometry;
    const struct lun_info *info = &ls->lun->info;

    /* No login of ours has ended what our last daemon sent over a path that is down. */
    if (g->fence == LOCK_FENCE_TIME && info->path_count > 1)
        ls_sleep(ls, g->fence_wait_ms);

    bool waits = g->fence == LOCK_FENCE_PR && ls->cleaned && !lock_abort_suffices(g, info);
    int r = waits ? ls_drain(ls, NULL) : 0;

    while (!r && info->kernel_resends && lun_has_doubts(ls->data)) {
        clock_sleep_ms(POLL_MS);
        r = ls->lost;
    }
    return r;
}
