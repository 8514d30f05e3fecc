/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/pool.h"

#include "base/clock.h"
#include "base/log.h"

#include <errno.h>

#define RETRY_MS 250u
#define LEAVE_MS 30000u

/* Our own codes say that the rights are lost, or that the write may still land.  After a flush that the array has tried in vain, the
 * next one may succeed without the data. */
static bool
may_repeat(const struct vmfs_pool_wait *wait, int err)
{
    return err < 0 && err > BOT_EUNKNOWN && !(wait->flush && (err == -EIO || err == -ENOSPC));
}

static bool
has_time(struct vmfs_volume *vol, int err, uint64_t waited_ms)
{
    uint64_t leave_ms = atomic_load(&vol->leave_ms), lease_ms = vol->super.lease_ms;
    if (atomic_load(&vol->failed) || (leave_ms && clock_now_ms() >= leave_ms))
        return false;
    if (err == -ENOSPC)
        return true;
    uint64_t limit_ms = lockspace_ride_limit_ms(vol->ls);
    return limit_ms > 0 && (waited_ms < lease_ms || waited_ms - lease_ms < limit_ms);
}

static void
set_stalls(struct vmfs_volume *vol, struct vmfs_pool_wait *wait, bool stalls)
{
    if (stalls && !wait->stalls && atomic_fetch_add(&vol->pool_stalls, 1) == 0)
        log_err("volume %s is suspended: its journal cannot be written", vol->super.label);
    if (!stalls && wait->stalls)
        atomic_fetch_sub(&vol->pool_stalls, 1);
    wait->stalls = stalls;
}

bool
vmfs_pool_again(struct vmfs_volume *vol, int err, struct vmfs_pool_wait *wait)
{
    if (!err && !wait->waits)
        return false;
    uint64_t now_ms = clock_now_ms(), waited_ms = wait->waits ? now_ms - wait->since_ms : 0;
    bool again = may_repeat(wait, err) && has_time(vol, err, waited_ms);
    set_stalls(vol, wait, again && wait->blocks && waited_ms >= vol->super.lease_ms);
    if (again && !wait->waits) {
        wait->since_ms = now_ms;
        if (atomic_fetch_add(&vol->pool_waits, 1) == 0)
            log_err("volume %s: %s", vol->super.label,
                    err == -ENOSPC ? "the array has no space left for this LUN: writes wait until its pool is extended"
                                   : "the array refuses a write of metadata: changes wait until it succeeds");
    } else if (!again && wait->waits && atomic_fetch_sub(&vol->pool_waits, 1) == 1 && !err) {
        log_note("volume %s: the array accepts writes of metadata again", vol->super.label);
    }
    wait->waits = again;
    if (again)
        clock_sleep_ms(RETRY_MS);
    return again;
}

bool
vmfs_pool_is_stalled(const struct vmfs_volume *vol)
{
    return atomic_load(&vol->pool_stalls) > 0;
}

void
vmfs_pool_leave(struct vmfs_volume *vol)
{
    uint64_t not_yet = 0;
    atomic_compare_exchange_strong(&vol->leave_ms, &not_yet, clock_now_ms() + LEAVE_MS);
}
