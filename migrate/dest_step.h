/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Live migration, seen from the host that gets: a pure step.
 *
 *   OPENING -> RECEIVING -> READY -> ACCEPTING -> STARTING -> RUNNING
 *                                        |             \-> (cont fails for good) COLD: the guest is ours, its memory is lost
 *          any of those before ACCEPTING: ABORTING -> GONE
 *
 * QEMU here is paused until the record says held(D).  Whoever says "abort" after that is too late: the answer is that the guest
 * runs here, or is started cold.  Told to abort while the record is granted to us, we give it back, and only then throw QEMU away.  If the source
 * falls silent while we are READY, the record tells: granted to us -> take it; held(S) -> keep waiting, until it is nobody's
 * (the source's slot was recovered: then this is a failover and our copy is thrown away).  GONE still answers: "accept" or
 * "abort" make it give back a grant that landed late.  A botellad that knows nothing of a migration answers like GONE.
 */
#ifndef BOTELLA_MIGRATE_DEST_STEP_H
#define BOTELLA_MIGRATE_DEST_STEP_H

#include <stdbool.h>
#include <stdint.h>

#define DEST_STATES(X) X(OPENING) X(RECEIVING) X(READY) X(ACCEPTING) X(RETURNING) X(STARTING) X(RUNNING) X(COLD) X(GONE)

enum dest_state {
#define X(name) DEST_##name,
    DEST_STATES(X)
#undef X
};

#define DEST_EVENTS(X)                                                                                                  \
    X(OPENED)           /* QEMU here listens for memory */                                                              \
    X(OPEN_FAILED)                                                                                                      \
    X(STATE_COMPLETE)   /* QEMU here: paused with all state */                                                          \
    X(QEMU_GONE)        /* QEMU here died, or its migration failed */                                                   \
    X(ACCEPT)           /* the source says: granted */                                                                  \
    X(ABORT)            /* the source says: throw it away */                                                            \
    X(SOURCE_LOST)      /* no channel to the source */                                                                  \
    X(ACCEPTED)         /* record: held(D) */                                                                           \
    X(ACCEPT_FAILED)    /* record was not granted to us */                                                              \
    X(ACCEPT_UNKNOWN)                                                                                                   \
    X(RETURNED)         /* record: returned(S,D) */                                                                     \
    X(RETURN_FAILED)    /* record was not granted to us: nothing to give back */                                        \
    X(RECORD_GRANTED)   /* record read: granted to us */                                                                \
    X(RECORD_MINE)      /* record read: held(D) */                                                                      \
    X(RECORD_THEIRS)    /* record read: held(S), S alive */                                                             \
    X(RECORD_OTHER)     /* record read: anything else: nobody's, or a third host's */                                   \
    X(RECORD_UNREADABLE)                                                                                                \
    X(RUNS)             /* QMP cont succeeded */                                                                        \
    X(CONT_FAILED)                                                                                                      \
    X(TICK)

enum dest_event {
#define X(name) DEST_EV_##name,
    DEST_EVENTS(X)
#undef X
};

#define DEST_ACTIONS(X)                                                                                                 \
    X(OPEN, 0)          /* start QEMU for incoming, disks opened weakly */                                              \
    X(TELL_PREPARED, 1)                                                                                                 \
    X(TELL_READY, 2)                                                                                                    \
    X(TELL_REFUSED, 3)                                                                                                  \
    X(ACCEPT, 4)        /* record: held(D), from granted(S,D); reload metadata */                                       \
    X(RETURN, 5)        /* record: returned(S,D) */                                                                     \
    X(READ_RECORD, 6)                                                                                                   \
    X(CONT, 7)          /* QMP cont */                                                                                  \
    X(TELL_RUNS, 8)                                                                                                     \
    X(KILL, 9)          /* end QEMU here */                                                                             \
    X(START_COLD, 10)   /* the guest is ours but its memory is lost: start it from its disks */                         \
    X(ASK_SOURCE, 11)   /* does this migration still exist?  The source answers ACCEPT, ABORT, or nothing new */        \
    X(TELL_COLD, 12)

enum dest_action {
#define X(name, bit) DEST_DO_##name = 1 << (bit),
    DEST_ACTIONS(X)
#undef X
};

struct dest_deadlines {
    uint32_t open_ms, receive_ms, accept_ms, cont_ms;   /* 0: as long as it takes */
    unsigned cont_tries;
};

struct dest {
    enum dest_state state;
    struct dest_deadlines deadlines;
    uint64_t extra_ns;          /* added to the present state's deadline */
    uint64_t entered_ns, asked_ns;
    unsigned tries;             /* of cont */
    bool accept_wanted;         /* the source has granted before QEMU here reported its state complete */
    bool accept_unknown;        /* the last accept has ended without an outcome */
    bool qemu_gone;
};

extern const struct dest_deadlines dest_deadlines_default;
/* As source_deadlines_for(). */
struct dest_deadlines dest_deadlines_for(uint32_t start_ms, uint32_t scan_ms);

/* Begins: returns DEST_DO_OPEN. */
unsigned dest_init(struct dest *dest, const struct dest_deadlines *deadlines, uint64_t now_ns);

/* A restarted botellad found an incoming QEMU, 'complete': paused with all state. */
unsigned dest_adopt(struct dest *dest, const struct dest_deadlines *deadlines, bool complete, uint64_t now_ns);

/* Takes 'event' at 'now_ns'; returns the actions (enum dest_action, or'ed).  Call with DEST_EV_TICK every 100 ms. */
unsigned dest_step(struct dest *dest, enum dest_event event, uint64_t now_ns);

/* True when QEMU here may run: the record says held(D) for certain. */
bool dest_may_run(const struct dest *dest);

/* Extends the present deadline by time that a slow array has cost (base/array_time.h). */
void dest_extend(struct dest *dest, uint64_t ns);

const char *dest_state_name(enum dest_state state);
const char *dest_event_name(enum dest_event event);

#endif
