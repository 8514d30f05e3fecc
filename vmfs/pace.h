/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Background work gives way to guests: after each step it rests for a multiple of the time that the
 * step took.  A busy array makes the steps slower, so this also yields to other hosts' guests.
 */
#ifndef BOTELLA_VMFS_PACE_H
#define BOTELLA_VMFS_PACE_H

#include "base/clock.h"
#include "vmfs/core.h"

#define VMFS_PACE_BUSY_MS 100U
#define VMFS_PACE_BUSY_PARTS 32U

static inline void
vmfs_pace_note_io(struct vmfs_volume *vol)
{
    uint64_t now_ms = clock_now_ms();
    if (vol->io_ms != now_ms)
        vol->io_ms = now_ms;
}

/* How long to rest after a step.  Without other I/O, the work gets one in 'parts' of the time. */
static inline uint64_t
vmfs_pace_rest_ns(const struct vmfs_volume *vol, uint64_t worked_ns, unsigned parts)
{
    bool is_busy = vol->io_ms + VMFS_PACE_BUSY_MS > clock_now_ms();
    return worked_ns * ((is_busy ? VMFS_PACE_BUSY_PARTS : parts) - 1);
}

#endif
