/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reservations and registrations as a target keeps them (SPC-4, 5.13; RESERVE(6): SPC-2, 7.21), for the backends that
 * have no array behind them.  Pure: no clock, no lock, no I/O; plain data that may live in shared memory.
 */
#ifndef BOTELLA_LUN_EMULATED_RESERVATION_H
#define BOTELLA_LUN_EMULATED_RESERVATION_H

#include "lun/lun.h"

#define RESERVATION_NEXUSES_MAX 256

struct reservation_entry {
    uint64_t nexus;                 /* lun_nexus() */
    uint64_t key;                   /* never 0 */
};

struct reservation {
    uint32_t generation;            /* PRGENERATION */
    uint32_t resets;                /* number of LOGICAL UNIT RESETs */
    uint32_t held;                  /* 0 or 1 */
    uint32_t type;                  /* enum lun_pr_type, if held */
    uint64_t holder;                /* nexus; 0 for types 7 and 8 */
    uint64_t reserve6;              /* nexus that holds a RESERVE(6), or 0 */
    uint32_t count;
    uint32_t spare;
    struct reservation_entry entries[RESERVATION_NEXUSES_MAX];
};

/* The nexuses whose commands in flight an operation must see the end of. */
struct reservation_victims {
    bool all;                       /* all but ours (LUN RESET) */
    unsigned count;
    uint64_t nexuses[RESERVATION_NEXUSES_MAX];
};

/* What a session has seen, to notice what others do to it. */
struct reservation_view {
    bool registered, held;
    uint32_t resets;
};

/* Carries out one of the PR operations, RESERVE6, RELEASE6 or RESET of 'io' as 'nexus'.  PREEMPT_ABORT and RESET fill in
 * '*ret_victims' (others leave it empty).  Returns 0, BOT_ERESERVED, -EINVAL (illegal request), -ENOSPC (no room). */
int reservation_apply(struct reservation *r, uint64_t nexus, struct lun_io *io,
                      struct reservation_victims *ret_victims) BOT_CHECK_RESULT;

/* Whether 'op' of 'nexus' may be carried out (SPC-4 table 33, SBC-3 table 13): 0 or BOT_ERESERVED. */
int reservation_check(const struct reservation *r, uint64_t nexus, enum lun_op op) BOT_CHECK_RESULT;

/* Ends a nexus: a RESERVE(6) of it is gone, registrations stay. */
void reservation_nexus_lost(struct reservation *r, uint64_t nexus);

/* Compares with what 'view' last saw and updates it.  Returns a mask of 1 << enum lun_event: LUN_EVENT_RESET,
 * LUN_EVENT_REGISTRATIONS_LOST. */
unsigned reservation_look(const struct reservation *r, uint64_t nexus, struct reservation_view *view);

#endif
