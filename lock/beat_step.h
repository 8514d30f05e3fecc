/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Our own lease and our view of the others, as a pure step: (state, event, now) -> actions.  No clock, no thread, no I/O.
 * All times are of this host's monotonic clock; lock/timeouts.h says why it is safe.
 *
 *      another host, as we see it
 *
 *                  BEAT moves                stood still for S              silent on the network, or stood still for D
 *          ABSENT ----------> ALIVE --------------------------> LATE ------------------------------------> DUE
 *            ^                  ^                                |                                          |
 *            |                  '------------ BEAT moves --------'------------------ BEAT moves ------------'
 *            '---- STATE is free, or in another generation
 *
 *      DUE means: we may recover it.  Several hosts see this at about the same time; so that they do not all do the
 *      same work, each waits for its turn: by its rank among the living, and longer if it hears fewer than half of them (in
 *      a partition the larger party starts first).
 *
 *      ourselves:  JOINED --- fenced, slot in other hands, or the lease expires and we may not wait ---> LOST, for ever
 *                   |  ^                                                                                  ^
 *     lease expires v  | renewed, and the slot is confirmed after that                                    |
 *                 SUSPENDED --- fenced, slot in other hands, or we have waited for too long --------------'
 *
 *      While suspended we recover nobody.  After that, hosts that have not come back yet are spared for grace_ns.
 */
#ifndef BOTELLA_LOCK_BEAT_STEP_H
#define BOTELLA_LOCK_BEAT_STEP_H

#include "lock/life.h"
#include "lock/netlease.h"
#include "lock/slot.h"

struct beat_config {
    unsigned slot_count;
    struct lock_host self;              /* slot LOCK_SLOT_NONE: we only look (read-only) */
    uint32_t incarnation;
    uint64_t beat_ns, suspect_ns, lease_ns, dead_ns, gap_ns, grace_ns;
    uint64_t suspend_ns;                /* how long we may stay suspended; 0: an expired lease is lost */
    bool network_counts;                /* late and silent is enough (fence = pr) */
};

/* What one scan saw of a slot. */
struct beat_sight {
    bool state_valid, beat_valid;       /* could be read and decoded */
    bool state_damaged;                 /* the scan included it, and its block is invalid or unreadable */
    struct slot_state state;
    uint32_t beat_generation, beat_incarnation;
    uint64_t beat_sequence;
};

enum beat_peer_phase { BEAT_ABSENT, BEAT_ALIVE, BEAT_LATE, BEAT_DUE };

struct beat_peer {
    enum beat_peer_phase phase;
    bool seen;                          /* 'state' was read at least once */
    struct slot_state state;
    bool matches;                       /* BEAT is of STATE's generation and incarnation */
    uint64_t sequence;                  /* the highest of this incarnation */
    uint64_t still_since_ns;            /* WE see it stand still since then, without a gap in what we see */
    uint64_t counted_ns, observed_ns;   /* up to then we saw the same BEAT for so long in all, gaps left out */
    uint64_t moved_ns;                  /* when we saw it move; 0: never */
    bool silent;                        /* the network says so */
    uint64_t silent_until_ns;           /* and that counts so long */
    uint64_t due_since_ns;
    unsigned away;                      /* after our lease expired: its BEAT must move so often until it counts as back */
    uint64_t damaged_ns, damaged_for_ns;    /* since when scans find STATE damaged (0: they do not), and for how long */
    uint32_t forced_generation;         /* an administrator wants this life to end; 0: none */
};

struct beat_state {
    struct beat_config config;
    int lost;                           /* 0, or why we have no rights any more */
    uint64_t lease_start_ns;            /* start of the last good renewal */
    uint64_t suspended_ns, resumed_ns;  /* since when; 0: we are not.  When the last suspension ended; 0: none has */
    uint32_t lapses;                    /* how often the lease has expired */
    uint64_t lapsed_ns;                 /* when it did last */
    bool expired;                       /* and it was not renewed since */
    uint64_t streak_since_ns;           /* our own I/O is good since then */
    uint64_t observed_ns;               /* and has been good for so long in all */
    bool renewed;                       /* since the last scan */
    uint64_t scanned_ns, looked_ns;     /* end and start of the last good scan; 0: none yet */
    uint64_t whole_ns;                  /* start of the last one in which every STATE could be read; 0: none yet */
    struct beat_peer peers[LOCK_SLOTS_MAX];
};

enum beat_event_kind {
    BEAT_EVENT_TICK,
    BEAT_EVENT_RENEWED,         /* start_ns: the renewal that began then is good */
    BEAT_EVENT_RENEW_FAILED,    /* or its outcome is unknown */
    BEAT_EVENT_SCANNED,         /* start_ns, sights[slot_count]: ended now */
    BEAT_EVENT_SCAN_FAILED,
    BEAT_EVENT_FENCED,          /* a write got RESERVATION CONFLICT, or our key is gone: error */
    BEAT_EVENT_NETWORK,         /* slot, silent_until_ns (0: it is heard) */
    BEAT_EVENT_PROVEN,          /* lapse: our slot was confirmed after that expiry */
};

struct beat_event {
    enum beat_event_kind kind;
    uint64_t start_ns;
    const struct beat_sight *sights;
    unsigned slot;
    uint64_t silent_until_ns;
    uint32_t lapse;
    int error;
};

enum beat_act {
    BEAT_ACT_JOINED,            /* slot, generation: news */
    BEAT_ACT_LEFT,              /* its generation is over, cleanly as far as we saw */
    BEAT_ACT_RECOVERED,         /* its generation is over, and we saw it being recovered */
    BEAT_ACT_LATE,
    BEAT_ACT_BACK,
    BEAT_ACT_RECOVER,           /* start recovery of (slot, generation), if not under way */
    BEAT_ACT_LOST,              /* error; once */
    BEAT_ACT_SUSPENDED,
    BEAT_ACT_RESUMED,
};

struct beat_action {
    enum beat_act act;
    unsigned slot;
    uint32_t generation;
    int error;
};

#define BEAT_ACTIONS_MAX (LOCK_SLOTS_MAX * 4)

/* Begins: the STATE that made us a member was written from 'lease_start_ns' on. */
void beat_init(struct beat_state *state, const struct beat_config *config, uint64_t lease_start_ns);

/* Takes 'event' at 'now_ns' in; stores up to BEAT_ACTIONS_MAX actions; returns how many. */
unsigned beat_step(struct beat_state *state, const struct beat_event *event, uint64_t now_ns,
                   struct beat_action ret_actions[BEAT_ACTIONS_MAX]);

/* Until when we may write: not later than this.  0 once we are lost. */
uint64_t beat_lease_end_ns(const struct beat_state *state);

/*
 * Until when this host's guests may be heard on the network (lock/netlease.h).
 *
 *      sure        S after the start of the last good renewal, less a sixteenth for clocks that go wrong; the lease where fencing
 *                  does not ask the network
 *      until       the end of the lease; but no longer than 'sure' while a living host is silent: it may hear nothing of us
 *                  either, and fence us as soon as our BEAT stood still for S
 *
 * 'silent': a bit for each slot whose silence is not in 'state' yet.  All 0 once we are lost.
 */
void beat_voice(const struct beat_state *state, uint64_t silent, struct netlease_voice *ret_voice);

/* Whether 'slot' in 'generation' may be recovered now, whoever asks: it is dead, or late and silent, or an administrator wants
 * it to go (the last two only where the array fences). */
bool beat_may_recover(const struct beat_state *state, unsigned slot, uint32_t generation, uint64_t now_ns);

/* The same for a STATE that was just read: if it is of a later incarnation than the one that stands still in our eyes, its
 * daemon was restarted, and lives. */
bool beat_may_recover_now(const struct beat_state *state, const struct slot_state *seen, uint64_t now_ns);

/* A bit for each slot whose STATE has been damaged for S.  A single bad read proves nothing. */
uint64_t beat_damaged_slots(const struct beat_state *state);

/* What lock_view_life() wants. */
void beat_view(const struct beat_state *state, struct lock_view *ret_view);

#endif
