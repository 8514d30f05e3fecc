/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How a guest gets off a host that is about to go down: a pure step.
 *
 *      suspend --- fails, or takes too long ---> shut down --- times out ---> cut its power
 *
 * The suspension is given up early enough for the shutdown to have its whole timeout, but at most
 * half of the time that was left.  One that cannot end by then is not begun.
 */
#ifndef BOTELLA_DAEMON_OPERATIONS_DEPART_STEP_H
#define BOTELLA_DAEMON_OPERATIONS_DEPART_STEP_H

#include <stdint.h>

#define DEPART_NEVER UINT64_MAX
#define DEPART_MS_PER_GIB 5000 /* to save memory; for all guests of a host together */

enum depart_phase {
    DEPART_BEGUN,
    DEPART_SAVING,
    DEPART_UNSAVED, /* the suspension has failed, or is not wanted */
    DEPART_SHUTTING,
    DEPART_CUT,
};

enum depart_guest {
    DEPART_GUEST_RUNS,
    DEPART_GUEST_PAUSED,
    DEPART_GUEST_CHANGES, /* it is starting, migrating or shutting down */
    DEPART_GUEST_ENDS,    /* its QEMU does */
    DEPART_GUEST_DOWN,
};

struct depart_facts {
    enum depart_phase phase;
    enum depart_guest guest;
    uint64_t began_ms;
    uint64_t stop_ms;      /* by when it must be off, or DEPART_NEVER */
    uint64_t shutdown_ms;  /* its shutdown.timeout */
    uint64_t memory_bytes; /* its own, and that of the guests that are being saved */
};

enum depart_action {
    DEPART_WAIT,
    DEPART_SUSPEND,
    DEPART_CANCEL,
    DEPART_SHUT_DOWN,
    DEPART_CUT_POWER,
    DEPART_DONE,
};

enum depart_action depart_next(const struct depart_facts *facts, uint64_t now_ms);

#endif
