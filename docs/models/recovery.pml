/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Recovery of a slot: fence, election by compare-and-write, list again, replay, free.  After lock/recover_step.c, with
 * lock/fence.c and lock/join.c for the victim.  README says what is left out.
 *
 *      victim      a daemon whose guests write; it loses its session, comes back by its rule (nothing under way, REGISTER, read
 *                  STATE, go on), believes in a reset of the array at any time, and is restarted once, at any time, as the
 *                  next incarnation
 *      recoverer   two of them; each may stop for ever at any step; at any moment one of the two may be fenced and recovered
 *                  itself (if it is not dead it goes on, without a key)
 *      late        a compare-and-write whose reply was lost lands later, or never
 *
 * A write of the victim is on the wire, then admitted (the array has looked at its registration), then landed.  A wait
 * is one step that ends what was admitted; nothing else depends on time.
 */
mtype = { ACTIVE, RECOVERING, FREE };

typedef image { mtype st; byte inc, rec, tok };

image state;                    /* STATE of the victim's slot */
byte key;                       /* registered for the victim's nexus: 0, or its incarnation */
byte stage;                     /* of the victim's write: 0 none, 1 on the wire, 2 admitted */
bool session = true;            /* the victim's */
byte mine = 1;                  /* incarnation of its daemon */
bool lost, open = true;         /* its guard: its rights are gone; it lets writes through */

byte late_key;                  /* -DKERNEL: a registration without an answer: 0, or the victim's incarnation */

bool rkey[3] = true;            /* recoverers 1 and 2: its key is registered */
bool gone[3];                   /* its slot was recovered */
image from[3], to[3];           /* what each compares with, and writes */
image late[3], late_from[3];    /* compare-and-writes whose outcome is open; token 0: none */

/* what happened */
byte replaying;                 /* who began to replay last; 0: nobody yet */
bool replayed;                  /* a replay was carried out to its end */

/* -DREACH=1, 2, 3: the model must be able to get there, or its assertions say nothing. */
#define LAND    1
#define RESTART 2
#define FREED   3
#ifndef REACH
#define REACH   0
#endif
#define REACHED(what) assert(REACH != what)

#define COPY(a, b) a.st = b.st; a.inc = b.inc; a.rec = b.rec; a.tok = b.tok
#define SAME(a, b) (a.tok == b.tok)

/* A token that nobody remembers is as good as one that was never used. */
#define IN_USE(t) (state.tok == t || from[1].tok == t || from[2].tok == t || to[1].tok == t || to[2].tok == t \
    || late[1].tok == t || late[2].tok == t || late_from[1].tok == t || late_from[2].tok == t)
inline fresh(t)
{
    t = 1;
    do
    :: IN_USE(t) -> t++
    :: else -> break
    od
}

inline land(i)
{
    if
    :: SAME(state, late_from[i]) ->
        assert(late[i].st != FREE || replayed);
        COPY(state, late[i])
    :: else
    fi;
    late[i].tok = 0;
    late_from[i].tok = 0
}

inline recovered(i)
{
#ifndef MUTANT_RECOVERER_NOT_FENCED
    rkey[i] = false;
#endif
    gone[i] = true;
    late[i].tok = 0;
    late_from[i].tok = 0
}

proctype array()
{
end:
    do
    :: d_step { stage == 1 && session -> stage = (key != 0 -> 2 : 0) }
    :: d_step { stage == 2 ->
            assert(replaying == 0);         /* nothing of the victim lands beside a replay or after it */
            REACHED(LAND);
            stage = 0 }
    :: d_step { late[1].tok != 0 && rkey[1] -> land(1) }
#ifdef KERNEL
    :: d_step { late_key != 0 -> session = true; key = late_key; late_key = 0 }
    :: d_step { late_key != 0 -> late_key = 0 }
#endif
    :: d_step { !gone[1] && !gone[2] -> recovered(1) }
    :: d_step { !gone[1] && !gone[2] -> recovered(2) }
    od
}

/* --- the victim ------------------------------------------------------------------------------------------------------- */

proctype guests()
{
end:
    do
    :: d_step { !lost && open && session && stage == 0 -> stage = 1 }
    od
}

proctype victim()
{
    bool ours;
    byte t;

end:
    do
    :: d_step { !lost && session && key == 0 -> lost = true }       /* conflict, or the key was looked for: fenced */
    :: !lost ->
        /* Its path is back (fence_path()), or registrations are lost for a reason that is no fence (fence_register_again()). */
#ifndef MUTANT_REGISTER_WITH_WRITES
        d_step { stage == 0 -> open = false };
#endif
        d_step { session = true; key = mine };
#ifdef MUTANT_REGISTER_BLINDLY
        ours = true;
#else
        ours = (state.st == ACTIVE && state.inc == mine);
#endif
        d_step { lost = !ours; open = true; ours = false }
#ifdef KERNEL
    :: !lost && late_key == 0 ->
        /* The same, and the path falls silent: the registration may still take effect (lun_late_keys()). */
        d_step { stage == 0 -> open = false };
        late_key = mine;
#ifndef MUTANT_LATE_KEY
        (late_key == 0);
#endif
        ours = (state.st == ACTIVE && state.inc == mine);
        d_step { lost = !ours; open = true; ours = false }
#endif
    :: mine == 1 && (late_key == 0) ->
        /* The daemon ends, in the middle of anything, and another joins.  Its login ends the session of the same name. */
        d_step { session = true; stage = 0; open = false; lost = false; mine = 2 };
        ours = (state.st == ACTIVE && state.inc == 1);
        if
        :: ours ->
            key = 2;
            d_step {
                if
                :: state.st == ACTIVE && state.inc == 1 ->
                    fresh(t);
                    state.inc = 2;
                    state.tok = t;
                    REACHED(RESTART)
                :: else -> lost = true
                fi;
                t = 0;
                ours = false;
                open = true
            }
        :: else -> lost = true              /* it takes another slot: not in here */
        fi
#ifdef MUTANT_HEARTBEAT_IN_STATE
    :: d_step { !lost && session -> state.st = ACTIVE; state.inc = mine; state.rec = 0; fresh(t); state.tok = t; t = 0 }
#endif
    od
}

/* --- the recoverers ----------------------------------------------------------------------------------------------------- */

inline expel() { d_step { session = false; stage = 0 } }

/* Whether the slot is not ours to recover. */
#define NOT_OURS (state.st == FREE || (state.st == RECOVERING && state.rec != self && !gone[state.rec]))

/* STATE: from -> to.  result: 0 good, 1 miscompare or unknown (read it), 2 refused (no key). */
inline caw()
{
    if
    :: d_step { !rkey[self] -> result = 2 }
    :: d_step { rkey[self] && !SAME(state, from[self]) -> result = 1 }
    :: d_step { rkey[self] && SAME(state, from[self]) ->
            assert(to[self].st != FREE || replayed);
            COPY(state, to[self]);
            result = 0 }
    :: d_step { rkey[self] && SAME(state, from[self]) ->            /* its reply is lost */
            assert(to[self].st != FREE || replayed);
            COPY(state, to[self]);
            result = 1 }
    :: d_step { rkey[self] && SAME(state, from[self]) && !late_used && self == 1 -> /* it is on its way for long */
            late_used = true;
            COPY(late[self], to[self]);
            COPY(late_from[self], from[self]);
            result = 1 }
    fi
}

/* What ends the victim's commands: EXPEL (its sessions), WAIT (for the array, where ABORT is not enough), or ABORT. */
#ifdef WAIT
#define ABORT_IS_NOT_ENOUGH true
#else
#define ABORT_IS_NOT_ENOUGH false
#endif
#ifdef MUTANT_END_BEFORE_ELECTION
#define ELECT_NEXT if :: cut -> goto elect :: else -> goto end_commands fi
#else
#define ELECT_NEXT goto elect
#endif

proctype recoverer(byte self)
{
    byte result, tries, found, t;
    bool expelled, expel_tried, cut, elected, late_used;

again:
    tries++;
    if                                      /* READ */
    :: d_step { NOT_OURS -> t = 0 }; goto done
    :: d_step { !NOT_OURS -> COPY(from[self], state) }
    fi;
list:
    if
    :: !rkey[self] -> goto done             /* our own key is missing: fenced */
    :: atomic { rkey[self] && key != 0 -> found = key; cut = false }
    :: atomic { rkey[self] && key == 0 && !elected -> ELECT_NEXT }
    :: atomic { rkey[self] && key == 0 && elected && !cut -> goto end_commands }
    :: atomic { rkey[self] && key == 0 && elected && cut -> goto replay }
    fi;
    if
    :: !expel_tried ->
        expel_tried = true;
#ifdef EXPEL
        expel();
        expelled = true
#endif
    :: else
    fi;
    d_step {                                /* PREEMPT, AND ABORT if not expelled */
        if
        :: rkey[self] && key == found ->
            key = 0;
#ifndef MUTANT_NO_ABORT
            stage = (expelled || ABORT_IS_NOT_ENOUGH -> stage : 0)
#endif
        :: else
        fi;
        found = 0
    };
    goto list;
end_commands:                               /* no key is left, and the slot is ours to recover */
#ifdef EXPEL
    expel();
#endif
#ifdef WAIT
    atomic { stage = (stage == 2 -> 0 : stage) };
#endif
    cut = true;
    goto list;
elect:
    atomic { to[self].tok = 0; fresh(t); to[self].st = RECOVERING; to[self].inc = from[self].inc; to[self].rec = self; to[self].tok = t; t = 0 };
#ifdef MUTANT_REPLAY_FIRST
    replaying = self;
#endif
elect_again:
    caw();
    if
    :: result == 0
    :: result == 1 ->                       /* ELECT_READ */
        if
        :: atomic { SAME(state, to[self]) -> goto elected_now }
        :: atomic { SAME(state, from[self]) -> goto elect_again }
        :: atomic { !SAME(state, to[self]) && !SAME(state, from[self]) && (NOT_OURS || state.inc != from[self].inc) -> goto done }
        :: atomic { !SAME(state, to[self]) && !SAME(state, from[self]) && !NOT_OURS && state.inc == from[self].inc ->
                COPY(from[self], state);
                result = 0;
                goto list }
        fi
    :: result == 2 -> goto done
    fi;
elected_now:
    atomic { COPY(from[self], to[self]); elected = true; result = 0 };
#ifdef MUTANT_LIST_ONCE
#ifdef EXPEL
    expel();
#endif
#ifdef WAIT
    atomic { stage = (stage == 2 -> 0 : stage) };
#endif
    goto replay;
#endif
    goto list;
replay:
    /* The writes of a replay need our key; as long as we have it STATE must be ours. */
    if
    :: !rkey[self] -> goto done
    :: d_step { rkey[self] ->
            assert(state.st == RECOVERING && state.rec == self);
            replaying = self }
    fi;
    if
    :: !rkey[self] -> goto done
    :: d_step { rkey[self] ->
            assert(state.st == RECOVERING && state.rec == self && replaying == self);
            replayed = true }
    fi;
    atomic { to[self].tok = 0; fresh(t); to[self].st = FREE; to[self].inc = 0; to[self].rec = 0; to[self].tok = t; t = 0 };
free_again:
    caw();
    if
    :: result == 0
    :: result == 1 ->                       /* FREE_READ */
        if
        :: atomic { SAME(state, to[self]) || state.st == FREE -> skip }
        :: atomic { state.st != FREE && SAME(state, from[self]) -> goto free_again }
        :: atomic { state.st != FREE && !SAME(state, from[self]) && !SAME(state, to[self]) -> goto done }
        fi
    :: result == 2 -> goto done
    fi;
    REACHED(FREED);
done:
    atomic {
        from[self].tok = 0; to[self].tok = 0; from[self].inc = 0; to[self].inc = 0; from[self].st = 0; to[self].st = 0;
        to[self].rec = 0; from[self].rec = 0; result = 0; expelled = false; expel_tried = false; cut = false; elected = false
    };
    if
    :: tries < 2 && self == 2 && rkey[self] -> goto again     /* tried again later */
    :: true
    fi
}

init
{
    atomic {
        state.st = ACTIVE; state.inc = 1; state.tok = 1; key = 1;
        run array();
        run guests();
        run victim();
        run recoverer(1);
        run recoverer(2)
    }
}
