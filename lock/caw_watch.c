/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Watches over the array's compare-and-write.
 *
 * The Linux target stops to carry out compare-and-writes one after the other, for everybody and without a word, when one meets
 * a preempt or a reset (docs/internals/lun.md).  Everything is done that none does; but if it happens, two hosts can own the same lock.
 * So after each fence that this host has made or seen, it tries in the volume's scratch area whether two of several
 * compare-and-writes sent at once win (lun/probe/caw_check.h):
 *
 *      SOUND --a fence, made or seen--> DOUBTED --no two win--> SOUND
 *                                          |
 *                                          '----two win-------> BROKEN --reset, or path back: the array was restarted--> DOUBTED
 *
 * Guests start elsewhere just then, and need the array more: the test is made in parts, with pauses in between.  But a fence that was
 * not made in time, or by means that may have met something under way, is followed by all of it before anybody is elected.  While it
 * is BROKEN nothing is taken over any more: no lock, no slot (BOT_ECAW).  What a host owns it keeps, its guests run on, for nobody can
 * take it away.
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lun/probe/caw_check.h"

#include <errno.h>

#define CAW_ROUNDS   24
#define CAW_PART     2          /* so many rounds of them in passing, each of some 30 commands */
#define CAW_TRIES    5
#define CAW_RETRY_MS 100

static bool
caw_is_watched(const struct lockspace *ls)
{
    return ls->geometry.scratch_offset != 0 && ls->geometry.lockop == LOCK_BY_CAW && ls->geometry.fence == LOCK_FENCE_PR
        && !ls->read_only;
}

void
ls_caw_doubt(struct lockspace *ls)
{
    if (!caw_is_watched(ls))
        return;
    pthread_mutex_lock(&ls->mutex);
    atomic_store(&ls->caw_doubted, true);
    pthread_cond_broadcast(&ls->recover_cond);
    pthread_mutex_unlock(&ls->mutex);
}

void
ls_caw_array_back(struct lockspace *ls)
{
    if (atomic_load(&ls->caw_broken))
        ls_caw_doubt(ls);
}

int
ls_caw_usable(const struct lockspace *ls)
{
    return atomic_load(&ls->caw_broken) ? BOT_ECAW : 0;
}

static void
caw_found(struct lockspace *ls, bool sound)
{
    bool was_broken = atomic_exchange(&ls->caw_broken, !sound);
    if (!sound && !was_broken) {
        log_err("lock: the array lets two compare-and-writes win at once: locks can not be trusted any more.  Nothing is taken over "
                "from now on.  Stop the guests, then restart the array's target (on Linux: reload its configuration)");
        ls_event(ls, LOCKSPACE_CAW_BROKEN, ls->self.slot);
    } else if (sound && was_broken) {
        log_note("lock: the array's compare-and-write is sound again");
        ls_event(ls, LOCKSPACE_CAW_SOUND, ls->self.slot);
    }
}

/* 1: no two have won; 0: two have; or an error.  Each round keeps the rules that all compare-and-writes keep. */
static int
caw_try(struct lockspace *ls, unsigned rounds)
{
    int found = lockspace_check(ls);
    for (unsigned i = 0; i < rounds && found >= 0; i++) {
        found = ls_caw_may(ls);
        if (found == 0)
            found = lun_caw_check(guard_queue(ls->guard), ls->geometry.scratch_offset, 1);
        if (found == 0)
            return 0;
    }
    return found < 0 ? found : 1;
}

/* Goes on with the test, for 'rounds' at most.  A doubt that comes while it is made is about what has happened since: it begins anew. */
static int
caw_go_on(struct lockspace *ls, unsigned rounds)
{
    if (atomic_exchange(&ls->caw_doubted, false))
        ls->caw_left = CAW_ROUNDS;
    rounds = MIN_OF(rounds, ls->caw_left);
    int found = caw_try(ls, rounds);
    if (found < 0) {
        atomic_store(&ls->caw_doubted, true);
        return found;
    }
    ls->caw_left = found ? ls->caw_left - rounds : 0;
    if (ls->caw_left == 0)
        caw_found(ls, found);
    return found;
}

bool
ls_caw_is_open(const struct lockspace *ls)
{
    return atomic_load(&ls->caw_doubted) || ls->caw_left > 0;
}

int
ls_caw_look(struct lockspace *ls, bool in_passing)
{
    int found = 1;
    for (unsigned i = 0; i < CAW_TRIES && ls_caw_is_open(ls); i++) {
        found = caw_go_on(ls, in_passing ? CAW_PART : CAW_ROUNDS);
        if (found >= 0 && in_passing)
            break;
        if (found >= 0)
            continue;
        if (ls->lost || ls->stop)
            return found;
        ls_sleep(ls, CAW_RETRY_MS);
    }
    return found < 0 ? found : ls_caw_usable(ls);
}
