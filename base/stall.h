/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Notices that a long copy has stopped making progress: a migration, a move of disks, or the saving
 * of memory.  No clock: callers pass array_time_ms(), so that a slow array is no stall.
 */
#ifndef BOTELLA_BASE_STALL_H
#define BOTELLA_BASE_STALL_H

#include <stdbool.h>
#include <stdint.h>

#define STALL_MS 60000

/* All zero at first. */
struct stall {
    bool has_begun;
    uint64_t position; /* any number that changes with progress */
    uint64_t since_ms; /* when it last did */
};

/* Notes the present 'position', and returns for how long it has been the same. */
static inline uint64_t
stall_note(struct stall *stall, uint64_t position, uint64_t now_ms)
{
    if (!stall->has_begun || position != stall->position)
        *stall = (struct stall){ .has_begun = true, .position = position, .since_ms = now_ms };
    return now_ms - stall->since_ms;
}

#endif
