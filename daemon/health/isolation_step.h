/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a guest leaves a host that has lost its networks.  A pure step for each guest.
 *
 *      HERE <---> OFFERED ---> SAVING ---> LEFT ---> another host has it: forgotten
 *       ^                        |          |
 *       '---- failed, cancelled -'----------' it runs here again
 *
 * The step grants nothing.  The run record keeps the guest from running twice.  It also says all
 * the time that the guest should run, so failover resumes it wherever this procedure breaks off.
 */
#ifndef BOTELLA_DAEMON_HEALTH_ISOLATION_STEP_H
#define BOTELLA_DAEMON_HEALTH_ISOLATION_STEP_H

#include <stdint.h>

#define ISOLATION_OFFER_MS 20000 /* from the loss of the guest's last uplink */
/* For so long one host must keep accepting.  The links of a switch that has been restarted do not
 * all return at the same moment. */
#define ISOLATION_STEADY_MS 10000
#define ISOLATION_FRESH_MS 20000   /* the age of an offer up to which its answer counts */
#define ISOLATION_LEFT_MS 180000   /* for so long a suspended guest is followed */
#define ISOLATION_RETRY_MS 120000  /* after a failure; it doubles with each further one ... */
#define ISOLATION_DOUBLINGS_MAX 4U /* ... so often */
#define ISOLATION_HOST_SIZE 64

enum isolation_phase { ISOLATION_HERE, ISOLATION_OFFERED, ISOLATION_SAVING, ISOLATION_LEFT };

enum isolation_guest {
    ISOLATION_GUEST_RUNS, /* or would, if this host had the lease of a witness */
    ISOLATION_GUEST_BUSY, /* it is paused, or starts, ends or migrates */
    ISOLATION_GUEST_DOWN, /* on this host */
};

struct isolation_facts {
    enum isolation_guest guest;
    bool is_unreachable; /* all of its uplinks here are down, or its lease has ended */
    bool may_leave;      /* it can be suspended, and failover would resume it */
    bool others_leave;   /* the takers' answers do not allow for the guests that are on their way */

    const char *taker;    /* a host whose last answer accepts it; NULL: none */
    uint64_t accepted_ms; /* that answer is to the offer of this time */

    bool is_saving;      /* its suspension has not ended yet */
    bool has_lost_taker; /* the host that it is suspended for has failed */
    bool is_settled;     /* its run record names another host, or it is no longer wanted */
};

/* All zero: a guest about which nothing is known yet. */
struct isolation_state {
    enum isolation_phase phase;
    uint64_t entered_ms;
    uint64_t unreachable_ms; /* since when; 0: it is not */
    char taker[ISOLATION_HOST_SIZE];
    uint64_t first_accepted_ms; /* of the unbroken series of the taker's answers */
    unsigned failures;
    uint64_t retry_ms;
};

enum isolation_action {
    ISOLATION_WAIT,
    ISOLATION_SUSPEND, /* for state->taker */
    ISOLATION_CANCEL,  /* the suspension, if that is still possible */
    ISOLATION_FORGET,
};

/* 'now_ms' is not 0. */
enum isolation_action isolation_step(struct isolation_state *state,
                                     const struct isolation_facts *facts, uint64_t now_ms);

/* Whether an answer to the offer of 'asked_ms' counts.  It stays on the volume when its botellad
 * dies, and may be from before a reboot of this host. */
bool isolation_is_fresh(const struct isolation_state *state, uint64_t asked_ms, uint64_t now_ms);

static inline bool
isolation_is_leaving(const struct isolation_state *state)
{
    return state->phase == ISOLATION_SAVING || state->phase == ISOLATION_LEFT;
}

#endif
