/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Adaptive polling: whether a thread should poll for its next event before it sleeps.  It polls
 * only while nearly all recent waits were short, so an idle or slow LUN costs no CPU time.
 */
#ifndef BOTELLA_LUN_BUSY_POLL_H
#define BOTELLA_LUN_BUSY_POLL_H

#include <stdint.h>

#define BUSY_POLL_MAX_NS 100000u

struct busy_poll {
    unsigned score; /* rises with short waits, and falls faster with long ones */
};

#define BUSY_POLL_SCORE_ON 16u
#define BUSY_POLL_SCORE_MAX 32u
#define BUSY_POLL_PENALTY 4u

/* How long to poll in a wait of at most 'timeout_ns'; 0: sleep at once. */
static inline uint64_t
busy_poll_budget(const struct busy_poll *poll, uint64_t timeout_ns)
{
    return poll->score >= BUSY_POLL_SCORE_ON && timeout_ns > BUSY_POLL_MAX_NS ? BUSY_POLL_MAX_NS
                                                                              : 0;
}

/* A wait took 'waited_ns' in all. */
static inline void
busy_poll_note(struct busy_poll *poll, uint64_t waited_ns)
{
    if (waited_ns <= BUSY_POLL_MAX_NS)
        poll->score += poll->score < BUSY_POLL_SCORE_MAX;
    else
        poll->score -= poll->score < BUSY_POLL_PENALTY ? poll->score : BUSY_POLL_PENALTY;
}

#endif
