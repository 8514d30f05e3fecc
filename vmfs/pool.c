/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/pool.h"

#include "base/clock.h"
#include "base/log.h"

#include <errno.h>

#define RETRY_MS 250u
#define LEAVE_MS 30000u

bool
vmfs_pool_again(struct vmfs_volume *vol, int err, unsigned *tries)
{
    uint64_t leave_ms = atomic_load(&vol->leave_ms);
    bool again = err == -ENOSPC && !atomic_load(&vol->failed) && (!leave_ms || clock_now_ms() < leave_ms);
    if (again && (*tries)++ == 0 && atomic_fetch_add(&vol->pool_waits, 1) == 0)
        log_err("volume %s: the array has no space left for this LUN: writes wait until its pool is extended", vol->super.label);
    if (again) {
        clock_sleep_ms(RETRY_MS);
    } else if (*tries > 0) {
        *tries = 0;
        if (atomic_fetch_sub(&vol->pool_waits, 1) == 1 && !err)
            log_note("volume %s: the array has space again", vol->super.label);
    }
    return again;
}

void
vmfs_pool_leave(struct vmfs_volume *vol)
{
    uint64_t not_yet = 0;
    atomic_compare_exchange_strong(&vol->leave_ms, &not_yet, clock_now_ms() + LEAVE_MS);
}
