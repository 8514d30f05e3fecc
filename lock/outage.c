/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Riding through a storage outage (docs/guide/outages.md).
 *
 *      lease expires     LUN is back
 *           |                 |-- read STATE -- heartbeats ..............................>
 *           |                                       |-- compare-and-write of STATE
 *           |                                                |-- check for power loss --|
 *           '---------- suspended: the guard holds all I/O, nobody is fenced -----------' resumed
 *
 * The lease is not what keeps a fenced host out: the array does that.  So a host may wait for any
 * length of time, as long as it proves afterwards that nobody has recovered its slot.  Paths and
 * registrations come back by the usual rules (paths.c, fence.c).
 *
 * The compare-and-write runs on a thread of its own.  It may have to wait for a new session's quiet
 * time (LUN_CAW_QUIET_MS), and other hosts must see heartbeats meanwhile.
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "lock/timeouts.h"

#include <errno.h>

#define WAIT_STEP_MS 1000

void
lockspace_ride_through(struct lockspace *ls, uint64_t limit_ms)
{
    if (ls->read_only)
        return;
    bool suspends = limit_ms > 0 && ls->geometry.fence == LOCK_FENCE_PR;
    uint64_t limit_ns = limit_ms > UINT64_MAX / NS_PER_MS ? UINT64_MAX : limit_ms * NS_PER_MS;
    pthread_mutex_lock(&ls->mutex);
    ls->beat.config.suspend_ns = suspends ? limit_ns : 0;
    ls->outage.suspends = suspends;
    ls->outage.retries = limit_ms > 0;
    ls->outage.limit_ms = limit_ms;
    bool give_up = !suspends && ls->outage.suspended;
    pthread_mutex_unlock(&ls->mutex);
    if (give_up)
        ls_lose(ls, BOT_ELEASE, "the volume was unmounted while the LUN was unreachable");
}

uint64_t
lockspace_ride_limit_ms(const struct lockspace *ls)
{
    return ls->outage.limit_ms;
}

void
lockspace_give_up(struct lockspace *ls, int error, const char *why)
{
    ls_lose(ls, error, why);
}

int
ls_rights(const struct lockspace *ls)
{
    /* In this order: a late renewal suspends first and extends the lease then. */
    uint64_t end_ns = ls->lease_end_ns;
    bool suspended = ls->outage.suspended && !MUTATE(WRITES_SUSPENDED);
    if (!ls->lost && !ls->read_only && !suspended && clock_now_ns() < end_ns)
        return 0;
    int r = lockspace_check(ls);
    return r < 0 ? r : -EAGAIN;
}

bool
lockspace_is_suspended(const struct lockspace *ls)
{
    return ls->outage.suspends && ls_rights(ls) == -EAGAIN;
}

bool
lockspace_is_unresumed(const struct lockspace *ls)
{
    uint64_t end_ns = ls->lease_end_ns; /* in the order of ls_rights() */
    return ls->outage.suspended || (ls->outage.suspends && clock_now_ns() >= end_ns);
}

void
lockspace_wait_resumed(struct lockspace *ls)
{
    while (lockspace_is_suspended(ls)) {
        SCOPED_LOCK(&ls->mutex);
        bool expired = ls->outage.suspended || clock_now_ns() >= ls->lease_end_ns;
        if (expired && !ls->lost)
            ls_wait(ls, &ls->changed, WAIT_STEP_MS);
    }
}

uint64_t
ls_outage_since_ns(const struct lockspace *ls, uint64_t since_ns)
{
    return lockspace_is_suspended(ls) ? clock_now_ns() : MAX_OF(since_ns, ls->outage.resumed_ns);
}

uint64_t
lockspace_deadline_ms(const struct lockspace *ls, uint64_t since_ms, uint64_t timeout_ms)
{
    uint64_t start_ms = ls_outage_since_ns(ls, since_ms * NS_PER_MS) / NS_PER_MS;
    return start_ms + timeout_ms + (start_ms > since_ms ? lock_grace_ms(&ls->geometry) : 0);
}

int
ls_may_beat(struct lockspace *ls)
{
    if (!ls_fence_may_beat(ls))
        return BOT_EATTENTION;
    int r = lockspace_check(ls);
    uint64_t start_ns = clock_now_ns();
    if (r < 0 || start_ns < ls->lease_end_ns)
        return r;
    /* Without a lease the slot may be another host's.  And a heartbeat that has no path yet would
     * keep this thread from letting one in. */
    if (ls_fence_look_at_state(ls) < 0 || !ls_paths_can_beat(ls))
        return BOT_EATTENTION;
    bool recent = clock_now_ns() - start_ns < lock_beat_timeout_ms(&ls->geometry) * NS_PER_MS;
    return recent && ls->outage.suspends && !ls->lost ? 0 : BOT_EATTENTION;
}

/* --- the proof ------------------------------------------------------------------------------- */

static void *
prove(void *arg)
{
    struct lockspace *ls = arg;
    int r = MUTATE(RESUME_UNPROVEN) ? 0 : ls_touch_state(ls);
    if (r == 0)
        ls_power_doubt(ls);
    else
        log_warn("lock: the slot could not be confirmed: %s", bot_strerror(r));
    SCOPED_LOCK(&ls->mutex);
    if (r == 0)
        ls->outage.proven = ls->outage.proves;
    ls->outage.proving = false;
    ls->kicked = ls->kicked || r == 0;
    pthread_cond_broadcast(&ls->beat_cond);
    return NULL;
}

static void
join_prover(struct lockspace *ls)
{
    if (ls->outage.thread_started)
        pthread_join(ls->outage.thread, NULL);
    ls->outage.thread_started = false;
}

/* Returns the number of the lease expiry after which the slot was confirmed, if that is the latest
 * one.  Else returns 0, and sees to a proof. */
static uint32_t
proven_lapse(struct lockspace *ls)
{
    pthread_mutex_lock(&ls->mutex);
    uint32_t lapse = ls->beat.lapses;
    bool proven = ls->outage.proven == lapse, begin = !proven && !ls->outage.proving;
    if (begin) {
        ls->outage.proving = true;
        ls->outage.proves = lapse;
    }
    pthread_mutex_unlock(&ls->mutex);
    if (begin) {
        join_prover(ls);
        ls->outage.thread_started = pthread_create(&ls->outage.thread, NULL, prove, ls) == 0;
    }
    if (begin && !ls->outage.thread_started) {
        SCOPED_LOCK(&ls->mutex);
        ls->outage.proving = false;
    }
    return proven ? lapse : 0;
}

/* --- after each heartbeat round -------------------------------------------------------------- */

/* Whether this round saw the slot, our key and the reservation, and nothing needs repair. */
static bool
round_is_good(const struct lockspace *ls)
{
    for (unsigned i = 0; i < LS_PARTS; i++)
        if (!ls->parts[i].used || ls->parts[i].result < 0)
            return false;
    const struct lun_pr *keys = &ls->parts[LS_KEYS].pr;
    const struct lun_pr *reservation = &ls->parts[LS_RESERVATION].pr;
    bool registered = false;
    for (unsigned i = 0; i < keys->key_count && i < LUN_PR_KEYS_MAX; i++)
        registered = registered || keys->keys[i] == ls->key;
    return registered && reservation->held && !ls->registering && !ls->lost;
}

/* After a power loss no path may be registered before a heartbeat has told of it (power.c).  If the
 * only path in use takes no writes, that never ends; mounting again does. */
static void
look_at_deadlock(struct lockspace *ls)
{
    uint64_t now_ns = clock_now_ns();
    bool stuck = ls->outage.suspended && ls->power.untold && ls->parts[LS_STATES].result >= 0;
    if (!stuck || ls->outage.stuck_ns == 0)
        ls->outage.stuck_ns = stuck ? now_ns : 0;
    if (stuck && now_ns - ls->outage.stuck_ns >= 2 * NS_PER_MS * ls->geometry.lease_ms)
        ls_lose(ls, BOT_ELEASE, "the array has lost its power, and takes no heartbeat since");
}

void
ls_outage_look(struct lockspace *ls)
{
    const struct ls_part *renew = &ls->parts[LS_RENEW];
    bool renewed = renew->used && renew->result >= 0;
    uint32_t lapse = ls->outage.suspended && round_is_good(ls) ? proven_lapse(ls) : 0;
    if (lapse && (!ls_power_is_watched(ls) || ls_power_is_settled(ls)))
        ls_beat_feed(ls, &(struct beat_event){ .kind = BEAT_EVENT_PROVEN, .lapse = lapse });
    look_at_deadlock(ls);
    if (!renewed || ls->outage.suspended) {
        ls->outage.failing = true;
        return;
    }
    if (ls->outage.failing)
        ls->outage.count++;
    ls->outage.failing = false;
    ls->outage.good_ns = renew->start_ns;
    guard_retry_failed(ls->guard);
}

void
ls_outage_end(struct lockspace *ls)
{
    if (ls->outage.retries)
        lockspace_ride_through(ls, 0);
}

void
ls_outage_close(struct lockspace *ls)
{
    join_prover(ls);
}
