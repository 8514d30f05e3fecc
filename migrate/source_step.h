/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Live migration, seen from the host that gives: a pure step.
 *
 * The guest's run record is the commit point:  held(S) -> granted(S,D) -> held(D)  (docs/design.md, section 9).  This machine
 * never lets the source's memory run again once the record may say held(D), and never grants before QEMU here has said
 * "completed" and QEMU there is paused with all state, because up to then QEMU resumes the source by itself.
 *
 *   IDLE -> PREPARING -> CHECKPOINT -> COPYING -> SWITCHOVER -> FINISHING -> WAITING -> GRANTING -> GRANTED -> DONE
 *                                                                                          |          |
 *              any of those before GRANTING: failure -> RESUMING -> FAILED              DOUBT ----> TAKING_BACK
 *
 *   GRANTING, GRANTED and DOUBT: only the record tells.  Read it: held(D) -> CONFIRMING; granted(S,D) -> tell D again, and wait: the
 *   source stays stopped; held(S) or returned(S,D) -> take it back.  That is needed for held(S) too: a grant whose outcome is
 *   unknown may still be on its way to the LUN.  -> RESUMING only when the take-back is certain.
 *
 *   CONFIRMING: the record has left, and QEMU here ends.  But that does not say that the guest runs, or has its memory: only D's word
 *   makes the outcome SOURCE_MOVED.  D is asked until it tells, or has been silent for confirm_ms.  -> DONE.
 *
 * No clock, no I/O: time comes with each event, what to do comes back as actions.
 */
#ifndef BOTELLA_MIGRATE_SOURCE_STEP_H
#define BOTELLA_MIGRATE_SOURCE_STEP_H

#include <stdbool.h>
#include <stdint.h>

#define SOURCE_STATES(X)                                                                                                \
    X(IDLE) X(PREPARING) X(CHECKPOINT) X(COPYING) X(SWITCHOVER) X(FINISHING) X(WAITING) X(GRANTING) X(GRANTED)          \
    X(DOUBT) X(TAKING_BACK) X(CONFIRMING) X(CANCELLING) X(RESUMING) X(DONE) X(FAILED)

enum source_state {
#define X(name) SOURCE_##name,
    SOURCE_STATES(X)
#undef X
};

#define SOURCE_EVENTS(X)                                                                                                \
    X(START)            /* begin */                                                                                     \
    X(PREPARED)         /* D runs a QEMU that waits for our memory */                                                   \
    X(CHECKPOINTED)     /* what we asked to be written home is there; at SWITCHOVER: left to the grant */               \
    X(PRE_SWITCHOVER)   /* QEMU here: stopped, disks still ours */                                                      \
    X(COMPLETED)        /* QEMU here: all state sent, D has confirmed it (return path) */                               \
    X(QEMU_FAILED)      /* QEMU here: migration failed or was cancelled: it can run, or be started again */             \
    X(QEMU_GONE)        /* QEMU here died */                                                                            \
    X(D_READY)          /* D: paused with all state */                                                                  \
    X(D_REFUSED)        /* D answered: no (prepare), or gave up */                                                      \
    X(D_LOST)           /* no channel to D, or the network says that it is silent */                                   \
    X(GRANT_OK)         /* record: granted(S,D) */                                                                      \
    X(GRANT_FAILED)     /* record certainly still held(S) */                                                            \
    X(GRANT_UNKNOWN)                                                                                                    \
    X(D_RUNS)           /* D says: held(D), and the guest continues from the migrated memory */                         \
    X(D_COLD)           /* D says: held(D), but the memory is lost */                                                   \
    X(D_BUSY)           /* D says: neither yet */                                                                       \
    X(RECORD_HELD)      /* record read: held(S) */                                                                      \
    X(RECORD_GRANTED)   /* record read: granted(S,D) */                                                                 \
    X(RECORD_RETURNED)  /* record read: returned(S,D) */                                                                \
    X(RECORD_MOVED)     /* record read: held(D), or anybody else's */                                                   \
    X(RECORD_UNREADABLE)                                                                                                \
    X(TAKEN_BACK)       /* record: held(S) again */                                                                     \
    X(TAKE_BACK_FAILED)                                                                                                 \
    X(RESUMED)          /* QEMU here runs */                                                                            \
    X(RESUME_FAILED)                                                                                                    \
    X(CANCEL)           /* somebody asked to stop it */                                                                 \
    X(CHECKPOINT_FAILED)                                                                                                \
    X(SENT)             /* QEMU here has sent more memory */                                                            \
    X(TICK)             /* nothing but time */

enum source_event {
#define X(name) SOURCE_EV_##name,
    SOURCE_EVENTS(X)
#undef X
};

#define SOURCE_ACTIONS(X)                                                                                               \
    X(PREPARE_D, 0)     /* ask D to start a QEMU that waits for our memory */                                           \
    X(CHECKPOINT, 1)    /* write the guest's metadata home, flush */                                                    \
    X(MIGRATE, 2)       /* QMP migrate */                                                                               \
    X(CONTINUE, 3)      /* QMP migrate-continue from pre-switchover */                                                  \
    X(CANCEL_QEMU, 4)   /* QMP migrate_cancel */                                                                        \
    X(ASK_D, 5)         /* is D paused with all state?  In CONFIRMING: does the guest continue there? */                \
    X(GRANT, 6)         /* flush, drop caches, record: granted(S,D) */                                                  \
    X(TELL_D, 7)        /* D may accept and run */                                                                      \
    X(READ_RECORD, 8)                                                                                                   \
    X(TAKE_BACK, 9)     /* record: held(S) with a new token, from held(S), returned(S,D), or granted(S,D) with D dead */                     \
    X(ABORT_D, 10)      /* D shall throw its QEMU away, and give a grant back */                                        \
    X(RESUME, 11)       /* QMP cont here, if it does not run */                                                         \
    X(QUIT, 12)         /* QEMU here ends: the guest is D's */                                                          \
    X(REPORT, 13)       /* over: tell who asked */                                                                      \
    X(PAUSE, 14)        /* stop the CPUs, so that the copy ends; RESUME undoes it */

enum source_action {
#define X(name, bit) SOURCE_DO_##name = 1 << (bit),
    SOURCE_ACTIONS(X)
#undef X
};

/* Why it ended as it did; for people and for the exit code. */
enum source_outcome {
    SOURCE_MOVED,               /* the guest continues at D */
    SOURCE_REBOOTED,            /* D has it, but without its memory */
    SOURCE_UNCONFIRMED,         /* it has left, and D has not told what became of it */
    SOURCE_KEPT,                /* failed; the guest runs here as before */
    SOURCE_CANCELLED,           /* asked for; the guest runs here as before */
    SOURCE_DIED,                /* QEMU here died: a matter for restart in place */
    SOURCE_STOPPED,             /* held here but QEMU would not resume: a matter for restart in place */
};

/* Longest time in a state, ms; 0 = as long as it takes. */
struct source_deadlines {
    uint32_t prepare_ms, checkpoint_ms, copy_ms, finish_ms, ready_ms, grant_ms, accept_ms, confirm_ms, cancel_ms;
};

struct source {
    enum source_state state;
    enum source_outcome outcome;
    struct source_deadlines deadlines;
    uint64_t entered_ns;        /* the present state */
    uint64_t asked_ns;          /* last time D was asked, told, or the record read; in COPYING: memory was sent */
    uint64_t heard_ns;          /* last time D said that it is busy */
    uint64_t extra_ns;          /* added to the present state's deadline */
    bool pause_at_limit;        /* after copy_ms, pause the guest rather than cancel */
    bool timed_out;             /* copy_ms has passed */
    bool cancelled;
    bool d_ready;               /* D has said so before our QEMU completed */
    bool qemu_ran_out;          /* QEMU here died: nothing to resume */
};

extern const struct source_deadlines source_deadlines_default;
/* The defaults for a guest whose QEMU needs 'start_ms' more to start, and 'scan_ms' more to go through its memory. */
struct source_deadlines source_deadlines_for(uint32_t start_ms, uint32_t scan_ms);

/* A migration that has not begun. */
void source_init(struct source *source, const struct source_deadlines *deadlines);

/* A restarted botellad: begins where only the record and QEMU know more.  'completed': QEMU here says postmigrate. */
unsigned source_adopt(struct source *source, const struct source_deadlines *deadlines, bool completed, uint64_t now_ns);

/* Takes 'event' at 'now_ns' (clock_now_ns()) and returns the actions to carry out (enum source_action, or'ed).  Call with
 * SOURCE_EV_TICK at least every 100 ms. */
unsigned source_step(struct source *source, enum source_event event, uint64_t now_ns);

/* Extends the present deadline by time that a slow array has cost (base/array_time.h).  The limit of the copy stays. */
void source_extend(struct source *source, uint64_t ns);

/* True when the step is in a state in which QEMU here may run or be resumed by itself (S1 depends on it). */
bool source_may_run(const struct source *source);

/* True when the run record is another host's for certain. */
bool source_has_left(const struct source *source);

/*
 * Whether D, which the network does not hear, is to be taken for lost (SOURCE_EV_D_LOST).  Only after a second without any sign of life:
 * what QEMU sends may drown the hosts' pings, so that memory gets through ('sent_ns': when it was last seen to; 0: never) is one, and so is
 * that all of it has, or that D was ready.  (QEMU's own connection notices a dead host only after a quarter of an hour.)
 */
bool source_misses_dest(const struct source *source, uint64_t sent_ns, uint64_t now_ns);

/*
 * How long the guest's CPUs stood still: they stopped here at 'stop_ns' (0: not seen), D was told of the grant at 'told_ns', and
 * says that from then on it took it 'took_ns' until they ran there (negative: they ran before this question came).  Returns false if
 * that is not known: 'took_ns' is NULL when D's answer to that question was lost.
 */
bool source_downtime(uint64_t stop_ns, uint64_t told_ns, const int64_t *took_ns, int64_t *ret_ns);

const char *source_state_name(enum source_state state);
const char *source_event_name(enum source_event event);

#endif
