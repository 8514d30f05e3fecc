/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Is that host dead?  A pure step for each other host.
 *
 *                      network hears it      network silent
 *      BEAT moves      ALIVE                 ISOLATED          told; it goes on; nobody takes its guests
 *      BEAT stands     STORAGE_LOST          SUSPECT           -> after our turn: RECOVERING -> DEAD
 *
 * Only both signs together begin a recovery at once (docs/design.md, section 9).  The lock layer, told of both, begins by itself, host
 * after host; we ask for it only when nobody has done it after a while, the standby first, then the others by rank.  Where the BEAT
 * alone stands still it waits until the lease is over for certain (lock/timeouts.h, 2), and then begins all the same.  (Two
 * hosts that fence at once are safe, but one of the arrays tried stood still when two resets met.)  A smaller party waits
 * longer than a larger one, so that in a partition the larger wins.  Who wins is decided by the array, not here.
 * A host that was recovered three times in an hour is QUARANTINED when it comes back: it gets no guests until somebody releases
 * it.
 */
#ifndef BOTELLA_MIGRATE_JUDGE_STEP_H
#define BOTELLA_MIGRATE_JUDGE_STEP_H

#include <stdbool.h>
#include <stdint.h>

enum judge_state { JUDGE_ALIVE, JUDGE_ISOLATED, JUDGE_STORAGE_LOST, JUDGE_SUSPECT, JUDGE_RECOVERING, JUDGE_DEAD, JUDGE_GONE };

enum judge_event {
    JUDGE_EV_BEAT_LATE,         /* its BEAT stands still for the volume's suspect_ms */
    JUDGE_EV_BEAT_MOVES,
    JUDGE_EV_NET_SILENT,        /* corosync or our ping say so */
    JUDGE_EV_NET_HEARD,
    JUDGE_EV_JOINED,            /* a new generation of it is active */
    JUDGE_EV_LEFT,              /* it left cleanly */
    JUDGE_EV_RECOVERED,         /* its slot is recovered, by us */
    JUDGE_EV_RECOVERED_ELSEWHERE,
    JUDGE_EV_RECOVER_FAILED,
    JUDGE_EV_TICK,
};

enum judge_action {
    JUDGE_DO_TELL = 1 << 0,             /* the state changed: event for people */
    JUDGE_DO_RECOVER = 1 << 1,          /* ask the volumes to recover its slot */
    JUDGE_DO_TAKE_GUESTS = 1 << 2,      /* its guests want a new host; we are the one to see to it */
};

struct judge_self {             /* about us and the party we are in; may change at any time */
    bool armed;                 /* failover is switched on */
    bool standby;
    unsigned rank;              /* our place among the hosts that are alive, 0 first */
    unsigned heard, hosts;      /* hosts in our party with us, and hosts that the volume has active */
};

#define JUDGE_PATIENCE_MS       3000    /* for the lock layer */
#define JUDGE_TURN_MS           1500    /* between ranks */
#define JUDGE_MINORITY_MS       2000    /* what a smaller party waits longer */
#define JUDGE_ORPHANS_MS        5000    /* guests recovered elsewhere and still nobody's after that: we see to them */
#define JUDGE_RETRY_MS          1000
#define JUDGE_FLAPS_MAX            3
#define JUDGE_FLAPS_NS  (3600ull * 1000000000ull)

struct judge {
    enum judge_state state;
    bool beat_late, net_silent;
    bool unwitnessed;           /* in: it was already down when this host came up, which does not count against it */
    bool quarantined;
    bool orphans_due;           /* recovered elsewhere: look after its guests later */
    uint64_t since_ns;          /* of this state */
    uint64_t suspected_ns;      /* when both signs were there first; for the timeline */
    uint64_t quarantined_ns;    /* since when; 0: it is not */
    uint64_t deaths_ns[JUDGE_FLAPS_MAX];
};

void judge_init(struct judge *judge, uint64_t now_ns);

/* Takes 'event'; returns actions (enum judge_action, or'ed).  Call with JUDGE_EV_TICK at least every 50 ms while a host is
 * SUSPECT, every second otherwise. */
unsigned judge_step(struct judge *judge, const struct judge_self *self, enum judge_event event, uint64_t now_ns);

/* How long after suspicion it is our turn, ms. */
uint32_t judge_turn_ms(const struct judge_self *self);

/* Ends a quarantine. */
void judge_release(struct judge *judge);

const char *judge_state_name(enum judge_state state);

#endif
