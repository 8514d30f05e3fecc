/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Compare-and-write from reads, writes and reservations (lock/intent_states.c).
 *
 * Hosts below MEMBERS raise a flag in their intent block; the others have no slot, and their key is
 * their flag.  Hosts 0 and 1 change one block.  Host 2 wants another one, so it matters only when
 * it evicts.  Any host may stop anywhere, and any rival may be taken for dead.
 */
#ifndef MEMBERS
#define MEMBERS 1 /* of hosts 0 and 1; host 2 is one */
#endif
#define N 3
#define is_member(h) (h < MEMBERS || h == 2)
#define DOWN 0
#define UP 1
#define ALL 2 /* it evicts, and is everybody's rival */
#ifdef MUTANT_REGISTERS_ARMED
#define may_register(h) true
#else
#define may_register(h) !armed[h]
#endif

byte flag[N];
bool compared[N]; /* the block has not changed since the host read it */
bool key[N];
bool sent[N], admitted[N]; /* its write is on the wire; in the array, past the reservation */
bool armed[N], registered[N]; /* it is writing; it has registered since its attempt began */

active proctype array()
{
    byte h;
end:
    do
    :: atomic {
        if :: h = 0 :: h = 1 fi;
        if
        :: sent[h] -> sent[h] = false; admitted[h] = key[h]
        :: admitted[h] -> assert(compared[h]); compared[0] = false; compared[1] = false; admitted[h] = false
        :: is_member(h) && key[h] -> key[h] = false /* a recoverer, which drains nothing */
        :: is_member(h) && !key[h] && may_register(h) -> key[h] = true; registered[h] = true
        :: else
        fi;
        h = 0
       }
    od
}

inline drain()
{
#ifdef MUTANT_NO_DRAIN
    skip
#else
    d_step { admitted[0] = false; admitted[1] = false }
#endif
}

inline evict(h)
{
#ifndef MUTANT_QUIET_EVICTION
    flag[me] = (is_member(me) -> ALL : DOWN);
#endif
    atomic { key[me] -> key[h] = false };
    drain()
}

proctype changer(byte me)
{
    byte other = 1 - me, tries, rivals, drained;
    bool listed, third;
    do
    :: tries == 2 - me -> break
    :: else ->
        d_step {
            tries++;
            registered[me] = false;
            if :: is_member(me) -> flag[me] = UP :: else -> key[me] = true fi
        }
survey:
        if
        :: d_step { key[me] -> listed = key[other]; third = key[2] }
        :: goto lower
        fi;
        rivals = (flag[other] != DOWN || !is_member(other) && listed);
        rivals = rivals + 2 * (flag[2] == ALL);
        if
        :: rivals & 1 && listed -> drained = 0; evict(other); goto survey
        :: rivals & 2 && third -> drained = 0; evict(2); goto survey
        :: else
        fi;
        if
        :: rivals & ~drained -> drain(); drained = rivals; goto survey
        :: else
        fi;
        compared[me] = true;
        if
        :: d_step {
#ifndef MUTANT_OLD_SURVEY
            !registered[me] ->
#endif
            armed[me] = true }
        :: goto lower
        fi;
        sent[me] = true;
#ifndef MUTANT_LOWERS_IN_DOUBT
        !sent[me] && !admitted[me];
#endif
#if REACH == 1
        assert(compared[me] || tries < 2); /* a second attempt has landed */
#elif REACH == 2
        assert(compared[me] || !rivals); /* a write has landed past a flag */
#endif
lower:
        skip;
        d_step {
            armed[me] = false; registered[me] = true;
            listed = false; third = false; rivals = 0; drained = 0;
            if :: is_member(me) -> flag[me] = DOWN :: else -> key[me] = false fi
        }
    od
}

proctype bystander(byte me)
{
end:
    !is_member(1); /* a member's flag outlasts its key */
    evict(1);
    flag[me] = DOWN
}

init
{
    atomic {
        key[0] = is_member(0); key[1] = is_member(1); key[2] = true;
        run changer(0); run changer(1); run bystander(2)
    }
}
