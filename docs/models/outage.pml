/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A host is suspended in a storage outage and resumes.  After lock/outage.c; README says what is left out.
 *
 *      host        its guest writes and flushes; the LUN goes away, twice at most, and its lease expires
 *      recoverer   fences it, is elected by compare-and-write and replays, at any time
 *      array       keeps the write of a session that is over until the next login; may lose its power while it is away
 */
bool owned = true;              /* STATE of the host's slot */
byte token;                     /* of that STATE */
bool key = true;                /* the host's is registered */
bool away;                      /* the LUN, for the host */
bool suspended, lost;
byte outages;

bool sent;                      /* a write that the array has admitted */
bool doubt;                     /* the same, of a session that the host has given up */
bool dirty;                     /* acknowledged and not flushed */
bool power_lost;                /* as PRGENERATION and the BEATs tell */

/* what happened */
bool replaying;
bool forgotten;                 /* the array has dropped what it had acknowledged */
bool confirmed;                 /* the host has changed its STATE since the LUN last went away */
bool taken;                     /* the slot was recovered while the host was suspended, and before that */

#define RESUMED 1
#define FENCED  2
#define POWER   3
#ifndef REACH
#define REACH   0
#endif
#define REACHED(what) assert(REACH != what)

active proctype array()
{
end:
    do
    :: d_step { sent && !away -> assert(!replaying); assert(!doubt); sent = false; dirty = true }
    :: d_step { doubt -> assert(!replaying); doubt = false }
    :: d_step { !away && outages < 2 -> outages++; away = true; confirmed = false; doubt = doubt || sent; sent = false }
    :: d_step { away && suspended -> away = false }
    :: d_step { away && !power_lost -> power_lost = true; forgotten = dirty; doubt = false }
    od
}

active proctype guest()
{
end:
    do
    :: d_step { !suspended && !lost && !away && !sent ->
            assert(!forgotten);                     /* no guest goes on as if nothing were lost */
            assert(!taken);                         /* nor one that was restarted elsewhere meanwhile */
            if
            :: key -> sent = true
            :: else -> lost = true
            fi }
    :: d_step { !suspended && !lost && !away && !sent -> dirty = false }
    od
}

active proctype host()
{
    byte seen, lapse;

end:
    do
    :: d_step { away && !suspended && !lost -> suspended = true }
    :: d_step { suspended && !away && !lost -> lapse = outages };
#ifndef MUTANT_NO_LOGIN
        doubt = doubt && away;                      /* a login ends the commands of the last session */
#endif
#ifdef MUTANT_UNPROVEN
        key = true;
#else
        d_step { lost = !owned; seen = token };    /* read STATE */
        key = key || !lost;                         /* REGISTER */
        d_step {                                    /* compare-and-write */
            if
            :: !lost && key && owned && token == seen -> token = (token + 1) % 4; confirmed = true
#ifdef MUTANT_NO_COMPARE
            :: !lost && key -> skip
#endif
            :: else -> lost = true; REACHED(FENCED)
            fi;
            seen = 0
        };
#endif
#ifndef MUTANT_NO_POWER_CHECK
        d_step {
            if
            :: power_lost && dirty -> lost = true; REACHED(POWER)
            :: else -> power_lost = false
            fi
        };
#endif
        d_step {
            if
#ifdef MUTANT_OLD_PROOF
            :: !lost -> suspended = false
#else
            :: !lost && lapse == outages -> suspended = false; REACHED(RESUMED)
#endif
            :: else
            fi;
            lapse = 0
        }
    od
}

active proctype recoverer()
{
    byte seen;

again:
    seen = token;
    key = false;                                    /* PREEMPT */
    if
    :: d_step { token == seen -> owned = false; token = (token + 1) % 4; taken = suspended && !confirmed }
    :: d_step { token != seen -> seen = 0 }; goto again
    fi;
    d_step { key = false; sent = false; doubt = false };    /* list again, and end its sessions */
    replaying = true
}
