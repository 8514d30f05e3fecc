/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fencing a dead host and recovering its slot, as a pure step: (state, event) -> action.  No clock, no thread, no I/O.
 *
 *      READ -----> LIST ---> EXPEL ---> PREEMPT (each key of (slot, generation), of all incarnations)
 *     (STATE)       ^  |  any left         |
 *                   '--+-------------------'
 *                      | none left      not elected yet
 *                      |--------------------------------> ELECT: STATE -> recovering, by compare-and-write
 *                      |                                    |
 *                      |<---- LIST again -------------------'
 *                      |
 *                      '--> EXPEL, or WAIT, as needed --> LIST once more --> REPLAY --> FREE (generation + 1) --> DONE
 *
 * What ends the victim's commands: EXPEL (lun_expel(): the array ends its sessions) where the backend can; then the preempt
 * needs no ABORT, and nobody else is disturbed.  Else our own PREEMPT AND ABORT, if the probe has shown that to be enough and no other
 * registration has changed since our first list: the abort of another recoverer may still be running when the key is gone.  Else a wait.
 *
 * fence = time: no LIST, PREEMPT; WAIT, then it must still stand still, then ELECT, REPLAY, FREE.
 *
 * Why all that begins anew with the election: a host (or a restarted daemon of the victim, or a path that came back) may
 * register a key between our list and our compare-and-write.  Its rule is to read STATE after having registered and before
 * it writes anything.  If it read 'active', that was before the election; so after the election its key is there to be found,
 * or another recoverer has preempted it, perhaps without ABORT and without having come to more.  Either way its commands
 * end by what we do after the election, and by nothing that anybody did before.  (docs/models/recovery.pml: a list after the
 * election alone is not enough, and neither is what a recoverer before us has done.)
 *
 * Kernels.  A host that reaches the LUN through its kernel may lose a registration with a path, and the array may carry it out after our list.
 * That host sends no write until it cannot (lun_late_keys(); docs/models/recovery.pml, -DKERNEL).
 * Such a registration may also be of an attempt to join that failed: so LIST looks for the victim's joining key, too, once elected.
 *
 * Idempotent throughout: whoever is interrupted anywhere can be followed by another, who begins at READ.
 *
 *      what READ finds                               then
 *      another generation, or free                   DONE: BOT_ESTALE (recovered elsewhere, or it left)
 *      active                                        fence
 *      recovering, its recoverer over (or we)        fence
 *      recovering, its recoverer not over            DONE: BOT_ELOCKED (back off)
 *      our own key missing in LIST                   DONE: BOT_EFENCED (the array says WE are out)
 *      by the first LIST it may not be recovered     DONE: BOT_EREFUSED (it beats again, or is heard; or we stood still)
 *      LIST finds a key of a later incarnation       before the election: READ again.  Its daemon was restarted, and lives, if
 *                                                    STATE says so too: DONE: BOT_EREFUSED; else fence it as the others
 *
 * 'Over' is: its slot has been recovered too.  That it is dead or fenced is not enough: its journal may hold a transaction
 * that moved something of the victim's (a free queue) into its own slot.  Replay takes the victim's half of it only while
 * STATE names that recoverer, and its own half in any case; so its journal must have been replayed before the victim's STATE
 * names another, or both would own what was moved.
 */
#ifndef BOTELLA_LOCK_RECOVER_STEP_H
#define BOTELLA_LOCK_RECOVER_STEP_H

#include "lock/life.h"
#include "lock/slot.h"

enum recover_phase {
    RECOVER_IDLE,
    RECOVER_READ,
    RECOVER_LIST,
    RECOVER_EXPEL,          /* before the first preempt, and once elected */
    RECOVER_PREEMPT,
    RECOVER_WAIT,
    RECOVER_ELECT,
    RECOVER_ELECT_READ,     /* after an open outcome or a miscompare */
    RECOVER_REPLAY,
    RECOVER_FREE,
    RECOVER_FREE_READ,
    RECOVER_DONE,
};

struct recover_state {
    enum recover_phase phase;
    struct lock_host self, victim;
    uint64_t own_key;
    enum lock_fence_kind fence;
    bool aborts;                    /* our PREEMPT AND ABORT is enough, as far as we have seen */
    unsigned preempts;
    uint32_t generation;            /* of the reservations, before the first preempt */
    uint32_t defer_ms;              /* once, for a recoverer that has been faster and need not wait */
    uint64_t token;                 /* of the next image */
    struct slot_state state;        /* STATE as read, or as we wrote it */
    struct slot_state desired;
    uint64_t doubted;               /* a key of a later incarnation than STATE's: STATE was read again because of it */
    uint64_t preempting;            /* the key; 0: none (then EXPEL is the one after) */
    bool expel_tried, expelled;     /* before the first preempt; it worked */
    bool cut;                       /* nothing of the victim's life can land any more: EXPEL or WAIT did it, if LIST agrees */
    bool elected;
    bool stands;                    /* that was not EXPEL: its sessions are there still, and our registration has to keep them out (fence.c) */
    bool fenced_told;
    unsigned failures;
    int result;
};

enum recover_event_kind {
    RECOVER_EVENT_BEGIN,
    RECOVER_EVENT_READ,         /* result, slot_state */
    RECOVER_EVENT_LISTED,       /* result, keys, key_count, generation */
    RECOVER_EVENT_EXPELLED,     /* result */
    RECOVER_EVENT_PREEMPTED,    /* result */
    RECOVER_EVENT_WAITED,       /* result */
    RECOVER_EVENT_CAW,          /* result: of ELECT or FREE */
    RECOVER_EVENT_REPLAYED,     /* result */
};

struct recover_event {
    enum recover_event_kind kind;
    int result;
    const struct slot_state *slot_state;
    const uint64_t *keys;
    uint32_t key_count, generation;
    bool may;           /* beat_may_recover() says so, at this moment */
};

enum recover_act {
    RECOVER_ACT_READ,       /* read the victim's STATE */
    RECOVER_ACT_LIST,       /* read the keys */
    RECOVER_ACT_EXPEL,      /* lun_expel() the victim's host: state->state.host_uuid */
    RECOVER_ACT_PREEMPT,    /* PREEMPT state->preempting, AND ABORT if not state->expelled */
    RECOVER_ACT_WAIT,       /* lock_drain_ms() */
    RECOVER_ACT_CAW,        /* STATE from state->state to state->desired */
    RECOVER_ACT_REPLAY,     /* the victim is fenced and the slot is ours to recover: state->state */
    RECOVER_ACT_DONE,       /* state->result: 0, BOT_ESTALE, BOT_ELOCKED, BOT_EREFUSED (it is back), BOT_EFENCED, ... */
};

struct recover_action {
    enum recover_act act;
    uint32_t delay_ms;      /* wait so long first */
    bool fenced;            /* for the timeline: from now on nothing of the victim lands; told once */
};

struct recover_config {
    struct lock_host self, victim;
    uint64_t own_key;
    const struct lock_geometry *geometry;
    const struct lun_info *info;
    uint64_t token;         /* it and the 1023 numbers after it were never used */
};

void recover_init(struct recover_state *state, const struct recover_config *config);

struct recover_action recover_step(struct recover_state *state, const struct recover_event *event,
                                   const struct lock_view *view);

#endif
