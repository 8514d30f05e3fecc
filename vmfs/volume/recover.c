/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/recover.h"

#include "base/clock.h"
#include "lock/timeouts.h"

#include <errno.h>
#include <stdio.h>

/* Waits until the slot is recovered: its lease must run out first.  One whose heartbeat moves is alive. */
static int
recover_slot(struct lockspace *ls, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info, char *why,
             size_t why_size)
{
    uint64_t end_ms = clock_now_ms() + 4 * (uint64_t)super->lease_ms + 2 * (uint64_t)super->suspect_ms + 10000;
    struct lock_slot_info now[LOCK_SLOTS_MAX];
    int error;
    while ((error = lockspace_recover(ls, slot, info->generation, LOCK_GUEST_PATIENCE_MS)) == BOT_EREFUSED && clock_now_ms() < end_ms) {
        (void)lockspace_slots(ls, now, LOCK_SLOTS_MAX);
        if (now[slot].beat_sequence != info->beat_sequence)
            break;
        clock_sleep_ms(super->beat_interval_ms);
    }
    if (error == BOT_EREFUSED)
        snprintf(why, why_size, "host %s has the volume mounted (slot %u)", info->host_name, slot);
    return error == BOT_EREFUSED ? -EBUSY : error;
}

int
vmfs_recover_all(struct lockspace *ls, const struct vmfs_super *super, char *why, size_t why_size)
{
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    int count = lockspace_slots(ls, slots, LOCK_SLOTS_MAX), error = count < 0 ? count : 0;
    for (int slot = 0; slot < count && !error; slot++)
        if (!slots[slot].mine && slots[slot].state != LOCK_SLOT_FREE)
            error = recover_slot(ls, super, (unsigned)slot, &slots[slot], why, why_size);
    return error;
}
