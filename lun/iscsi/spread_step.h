/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which of several equally good paths takes a read or write.  No I/O.
 *
 * The one with the fewest bytes under way does, weighted by latency where that differs much, so a
 * slow path gets less.  A path whose thread has requests of its own gets none from another thread,
 * unless that one's path is slow.
 */
#ifndef BOTELLA_LUN_ISCSI_SPREAD_STEP_H
#define BOTELLA_LUN_ISCSI_SPREAD_STEP_H

#include <stdbool.h>
#include <stdint.h>

struct spread_path {
    bool is_usable;
    bool is_engaged;     /* its thread is another one, and has taken requests lately */
    uint64_t bytes;      /* under way, or about to be sent */
    uint64_t latency_ns; /* 0: not known */
};

/* 'own' is the caller's usable path, which wins a tie. */
unsigned spread_choose(const struct spread_path *paths, unsigned count, unsigned own,
                       uint64_t bytes);

#endif
