/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The guarded queue: a filter that lets I/O through while this host has its rights.
 *
 *      lun_submit(guard) --- may we? --- no ----> LUN_NOTHING on the lower queue, then done(BOT_ELEASE, BOT_EFENCED, ...)
 *                               '------- yes ---> lower queue ---> done
 *                                                            '---> RESERVATION CONFLICT: on a pr volume we were fenced;
 *                                                                  on a reserve6 volume another host has the LUN for a
 *                                                                  moment, and after a reset we may have to be registered
 *                                                                  again: once more a little later.  So, too, if the kernel
 *                                                                  took a path that is not registered yet (paths.c)
 *
 * While the volume is suspended (outage.c) everything waits.  Otherwise:
 * Reads go straight down on pr volumes.  Writes are counted there, so that none is under way while our key is
 * registered again (see fence.c); they wait until guard_resume().  A flush that was good after a reset is kept until it is known
 * that the array has not lost its power (see power.c); over a device of the kernel each one is (see proof.c).  So is a durable write where it is
 * two commands, the second one a flush: a good one does not tell what the array has lost between them.  On reserve6 volumes everything is
 * counted, so that a change of a lock can have the session for itself (see reserve6.c).  A thread brings back what
 * has to wait.
 */
#include "lock/guard_private.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "lock/past.h"
#include "lock/timeouts.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#define GUARD_RETRY_MS  3
#define GUARD_PATH_MS   20
#define GUARD_POOL_MAX  256

/* Whether I/O may go down, or -EAGAIN: later.  Who looks only has nothing to lose. */
static int
guard_rights(const struct lockspace *ls)
{
    if (MUTATE(NO_GUARD))
        return 0;
    return ls->read_only ? ls->lost : ls_rights(ls);
}

/* With the mutex: whether what waits must go on waiting. */
static bool
guard_is_closed(const struct guard *guard)
{
    return guard->held || (guard->ls->outage.suspended && !guard->ls->lost && !MUTATE(WRITES_SUSPENDED));
}

static struct guard_io *
guard_get(struct guard *guard, struct lun_io *upper)
{
    pthread_mutex_lock(&guard->mutex);
    struct guard_io *io = guard->pool;
    if (io) {
        guard->pool = io->next;
        guard->pool_count--;
    }
    pthread_mutex_unlock(&guard->mutex);
    if (!io)
        io = malloc(sizeof *io);
    if (io)
        *io = (struct guard_io){ .upper = upper, .guard = guard, .since_ns = clock_now_ns() };
    return io;
}

/* Gives 'io' back and counts it out; after that the guard may be gone. */
static void
guard_put(struct guard *guard, struct guard_io *io)
{
    SCOPED_LOCK(&guard->mutex);
    if (guard->pool_count < GUARD_POOL_MAX) {
        io->next = guard->pool;
        guard->pool = io;
        guard->pool_count++;
    } else {
        free(io);
    }
    assert(guard->in_flight > 0);
    if (--guard->in_flight == 0 && guard->stop)         /* else nobody waits for that, and to wake a thread each time is dear */
        pthread_cond_broadcast(&guard->cond);
}

void
guard_may_land(struct guard *guard)
{
    guard->lands_until_ns = clock_now_ns() + guard->ls->landing_ms * NS_PER_MS;
}

/* What is written 'once' is a lock, which RESERVE(6) keeps. */
static void
guard_note_unknown(struct guard *guard, const struct lun_io *upper)
{
    if ((upper->op == LUN_WRITE || upper->op == LUN_UNMAP) && !upper->once)
        guard_may_land(guard);
}

uint64_t
guard_lands_until_ns(const struct guard *guard)
{
    return guard->lands_until_ns;
}

void
guard_finish(struct guard_io *io, int result)
{
    struct guard *guard = io->guard;
    struct lun_io *upper = io->upper;
    if (result == BOT_EUNKNOWN)
        guard_note_unknown(guard, upper);
    guard_put(guard, io);
    upper->done(upper, result);
}

static void
guard_refused(struct lun_io *lower, int result)
{
    (void)result;
    struct guard_io *io = lower->arg;
    guard_finish(io, io->refuse);
}

/* Completes 'io' with 'result' on the queue's thread. */
void
guard_refuse(struct guard_io *io, int result)
{
    io->refuse = result;
    io->lower = (struct lun_io){ .op = LUN_NOTHING, .done = guard_refused, .arg = io };
    lun_submit(io->guard->lower, &io->lower);
}

void
guard_wait(struct guard_io *io, uint64_t delay_ms)
{
    struct guard *guard = io->guard;
    SCOPED_LOCK(&guard->mutex);
    assert(guard->in_flight > 0);
    guard->in_flight--;
    io->due_ns = clock_now_ns() + delay_ms * NS_PER_MS;
    struct guard_io **at = &guard->waiting;     /* in order of arrival */
    while (*at)
        at = &(*at)->next;
    io->next = NULL;
    *at = io;
    pthread_cond_broadcast(&guard->cond);
}

static void guard_send(struct guard_io *io);

/* Whether 'io' is a flush, or a durable write that is none without one (struct lun_info). */
static bool
guard_ends_with_flush(const struct guard *guard, const struct lun_io *io)
{
    return io->op == LUN_FLUSH || (io->op == LUN_WRITE && io->fua && !guard->ls->lun->info.fua_works && !MUTATE(FUA_BELIEVED));
}

static bool
guard_needs_flush(const struct guard *guard, const struct lun_io *io)
{
    return io->op == LUN_UNMAP || (io->op == LUN_WRITE && (!io->fua || guard_ends_with_flush(guard, io)));
}

/* A good flush counts once it is known that no reset before it has cost us anything.  False: it does, or nothing does any more. */
static bool
guard_keep_flush(struct guard_io *io, int result)
{
    struct guard *guard = io->guard;
    struct lockspace *ls = guard->ls;
    if (!ls_power_is_watched(ls))
        return false;
    {
        SCOPED_LOCK(&guard->mutex);
        if (guard->stop || ls->lost || (!guard->proof && (ls->stop || ls_power_is_checked(ls))))
            return false;
        assert(guard->in_flight > 0);
        guard->in_flight--;
        io->look = guard->proof ? atomic_load(&ls->power.looks) + 1 : 0;
        io->good = result;
        io->next = guard->flushes;
        guard->flushes = io;
        pthread_cond_broadcast(&guard->cond);
    }
    if (guard->proof)
        proof_want(guard->proof);
    else
        ls_beat_kick(ls);
    return true;
}

/* Whether the power is known not to have been lost before 'io', a flush that was good, at our cost. */
static bool
guard_is_flushed(const struct guard *guard, const struct guard_io *io)
{
    const struct lockspace *ls = guard->ls;
    bool proven = !guard->proof || (io->look && atomic_load(&ls->power.good) >= io->look);
    return !ls_power_is_watched(ls) || (proven && ls_power_is_checked(ls));
}

/* What becomes of a good flush: 0, or why it does not count; -EAGAIN: that is not known yet. */
static int
guard_judge_flush(const struct guard *guard, const struct guard_io *io)
{
    const struct lockspace *ls = guard->ls;
    bool flushed = guard_is_flushed(guard, io), nobody_looks = guard->stop || (guard->proof ? ls->beat_stop : ls->stop);
    int lost = ls->lost;                /* read behind it: the heartbeat says first that we have lost */
    return lost ? lost : flushed ? 0 : nobody_looks ? BOT_EUNKNOWN : -EAGAIN;
}

/* Takes the flushes out whose outcome is known; '*ret_rest': some stay. */
static struct guard_io *
guard_take_flushes(struct guard *guard, bool *ret_rest)
{
    struct guard_io *taken = NULL;
    SCOPED_LOCK(&guard->mutex);
    for (struct guard_io **at = &guard->flushes; *at;) {
        struct guard_io *io = *at;
        io->refuse = guard_judge_flush(guard, io);
        if (io->refuse == -EAGAIN) {
            at = &io->next;
            continue;
        }
        *at = io->next;
        io->next = taken;
        taken = io;
        guard->in_flight++;
    }
    *ret_rest = guard->flushes != NULL;
    return taken;
}

static void
guard_note_flushed(const struct guard_io *io)
{
    ls_power_flushed(io->guard->ls, io->covers);
    ls_past_flushed(io->guard->ls, io->covers_beat);
}

void
guard_flushes_checked(struct guard *guard)
{
    bool rest;
    for (struct guard_io *io = guard_take_flushes(guard, &rest), *next; io; io = next) {
        next = io->next;
        if (io->refuse == 0)
            guard_note_flushed(io);
        guard_refuse(io, io->refuse < 0 ? io->refuse : io->good);
    }
    if (rest && guard->proof && ls_power_is_checked(guard->ls))     /* else the heartbeat looks first */
        proof_want(guard->proof);
}

int
guard_prove(struct guard *guard)
{
    return guard->proof ? proof_wait(guard->proof) : 0;
}

/* The same for one that is not kept, whose result was 'good'. */
static int
guard_flushed(struct guard_io *io, int good)
{
    int r = guard_judge_flush(io->guard, io);
    if (r < 0)
        return r == -EAGAIN ? BOT_EUNKNOWN : r;
    guard_note_flushed(io);
    return good;
}

/* --- strays ------------------------------------------------------------------------------------------------------------ */

static bool
guard_may_stray(const struct lun_io *upper)
{
    return (upper->op == LUN_WRITE || upper->op == LUN_UNMAP) && !upper->once && !upper->timeout_ms;
}

/* When the time of a write that was sent at once is over. */
static uint64_t
guard_timed_out_ns(const struct guard_io *io)
{
    return io->since_ns + io->guard->ls->geometry.lease_ms * NS_PER_MS;
}

/* False: who asked for it has to be told that its outcome is unknown. */
static bool
guard_keep_stray(struct guard_io *io)
{
    struct guard *guard = io->guard;
    if (!guard_may_stray(io->upper) || !ls_stray_is_kept(guard->ls, io->since_ns))
        return false;
    SCOPED_LOCK(&guard->mutex);
    if (guard->stop || guard->ls->stop || guard->ls->lost)
        return false;
    assert(guard->in_flight > 0);
    guard->in_flight--;
    io->due_ns = MUTATE(STRAYS_AT_ONCE);
    io->refuse = 0;
    io->stray_ns = clock_now_ns();
    io->is_early = io->stray_ns < guard_timed_out_ns(io);       /* given up with its path, and with all others of it */
    io->next = guard->strays;
    guard->strays = io;
    pthread_cond_broadcast(&guard->cond);
    return true;
}

bool
guard_has_strays(struct guard *guard, uint64_t age_ns)
{
    uint64_t now_ns = clock_now_ns();
    SCOPED_LOCK(&guard->mutex);
    for (const struct guard_io *io = guard->strays; io; io = io->next) {
        uint64_t aged_ns = MAX_OF(io->stray_ns, guard_timed_out_ns(io)) + age_ns;
        if (io->due_ns == 0 && (age_ns == 0 || io->is_early || now_ns >= aged_ns))
            return true;
    }
    return false;
}

unsigned
guard_end_strays(struct guard *guard, uint64_t at_ns, int error)
{
    unsigned count = 0;
    SCOPED_LOCK(&guard->mutex);
    for (struct guard_io *io = guard->strays; io; io = io->next) {
        /* The array may be in the middle of a takeover, so it is asked again after the time-out. */
        bool tries_again = error && (io->is_early || at_ns < guard_timed_out_ns(io));
        io->is_early = false;
        if (io->due_ns != 0 || tries_again)
            continue;

        io->due_ns = at_ns;
        io->refuse = error;
        count++;
    }
    return count;
}

/* Takes out the first whose time has come; all if nobody will send them any more. */
static struct guard_io *
guard_take_stray(struct guard *guard)
{
    const struct lockspace *ls = guard->ls;
    uint64_t now_ns = clock_now_ns();
    SCOPED_LOCK(&guard->mutex);
    bool over = guard->stop || ls->stop || ls->lost;
    for (struct guard_io **at = &guard->strays; *at; at = &(*at)->next) {
        struct guard_io *io = *at;
        bool late = ls_stray_left_ms(ls, io->since_ns) == 0;
        if (!over && !late && (io->due_ns == 0 || now_ns < io->due_ns || guard_is_closed(guard)))
            continue;
        if (over || late)
            io->refuse = ls->lost ? ls->lost : BOT_EUNKNOWN;
        *at = io->next;
        guard->in_flight++;
        return io;
    }
    return NULL;
}

void
guard_send_strays(struct guard *guard)
{
    guard_retry_failed(guard);
    for (struct guard_io *io; (io = guard_take_stray(guard));)
        if (io->refuse)
            guard_refuse(io, io->refuse);
        else
            guard_send(io);
}

/* A write that was lost and goes down again has no longer than who waits for it. */
static uint32_t
guard_stray_timeout_ms(const struct guard_io *io)
{
    const struct lockspace *ls = io->guard->ls;
    uint32_t usual_ms = MAX_OF(ls->geometry.fence == LOCK_FENCE_PR ? ls->geometry.lease_ms : 0, ls->lun->timeout_ms);
    uint64_t left_ms = ls_stray_left_ms(ls, io->since_ns);
    return left_ms == 0 ? 1 : left_ms < usual_ms ? (uint32_t)left_ms : usual_ms;
}

/* --- outcomes ---------------------------------------------------------------------------------------------------------- */

/* Compare-and-writes: one that comes late finds another block, and changes nothing. */
static bool
guard_is_harmless(enum lun_op op)
{
    return op != LUN_WRITE && op != LUN_FLUSH && op != LUN_UNMAP;
}

static void
guard_done(struct lun_io *lower, int result)
{
    struct guard_io *io = lower->arg;
    struct guard *guard = io->guard;
    if (guard_is_harmless(lower->op))
        atomic_fetch_sub(&guard->harmless, 1);
    if (guard_needs_flush(guard, lower))
        atomic_fetch_add(&guard->ls->power.ended, 1);
    struct lockspace *ls = guard->ls;
    if (result == BOT_EUNKNOWN && guard_keep_stray(io)) {
        ls_beat_kick(ls);
        return;
    }
    if (result < 0 && guard_keep_failed(io, result))
        return;
    if (result == BOT_EATTENTION && !lower->once && !guard_is_harmless(lower->op)) {
        guard_wait(io, GUARD_PATH_MS);          /* over a path that is not registered */
        return;
    }
    if (guard_ends_with_flush(guard, lower) && result >= 0) {
        if (guard_keep_flush(io, result))
            return;
        result = guard_flushed(io, result);
    }
    if (result == BOT_ERESERVED) {
        bool reset = ls_fence_may_be_reset(guard->ls);
        if (reset && lower->op == LUN_CAW) {
            guard_finish(io, BOT_EATTENTION);   /* not carried out; who sent it looks at everything again */
            return;
        }
        if (guard->reserve6)
            ls_past_shut_out(ls);
        if (guard->reserve6 || reset) {
            if (guard->proof)
                ls_beat_kick(guard->ls);        /* which tells a reset from a fence */
            guard_wait(io, GUARD_RETRY_MS);     /* within the lease's budget: guard_send() looks at it again */
            return;
        }
        if (lower->copy_from) {
            guard_finish(io, result);           /* perhaps only the array's copy manager is refused: a plain write tells */
            return;
        }
        ls_lose(guard->ls, BOT_EFENCED, "the array answered a write with RESERVATION CONFLICT");
        result = BOT_EFENCED;
    }
    guard_finish(io, result);
}

static bool
guard_changes_something(enum lun_op op)
{
    switch (op) {
    case LUN_READ: case LUN_CHECK: case LUN_NOTHING:
    case LUN_PR_READ_KEYS: case LUN_PR_READ_RESERVATION: case LUN_PR_CAPABILITIES:
        return false;
    default:
        return true;
    }
}

/* Sends 'io', which is counted, down; or refuses it. */
static void
guard_send(struct guard_io *io)
{
    struct guard *guard = io->guard;
    io->lower = *io->upper;
    io->lower.done = guard_done;
    io->lower.arg = io;
    bool is_held = guard->reserve6 && guard_changes_something(io->lower.op) && ls_past_holds_writes(guard->ls);
    /* The clock is looked at last. */
    int r = guard_rights(guard->ls);
    if (r == -EAGAIN || (r == 0 && is_held)) {
        guard_wait(io, GUARD_RETRY_MS);
        return;
    }
    if (r < 0) {
        guard_refuse(io, r);
        return;
    }
    if (!guard->reserve6 && !guard_changes_something(io->lower.op)) {
        pthread_mutex_lock(&guard->mutex);
        guard->in_flight--;             /* a read that had to wait: held writes must not wait for it */
        pthread_mutex_unlock(&guard->mutex);
        guard_read(io);
        return;
    }
    io->outages = guard->ls->outage.count;
    if (io->stray_ns)
        io->lower.timeout_ms = guard_stray_timeout_ms(io);
    else
        io->lower.can_shut_out = guard_may_stray(io->upper) && ls_stray_can_shut_out(guard->ls);
    if (guard_ends_with_flush(guard, &io->lower)) {
        io->covers = ls_power_flush_covers(guard->ls);
        io->covers_beat = ls_past_flush_covers(guard->ls);
    }
    if (guard_needs_flush(guard, &io->lower) && atomic_fetch_add(&guard->ls->power.begun, 1) == io->covers)
        io->covers++;                   /* its own flush covers it, too */
    if (guard_is_harmless(io->lower.op))
        atomic_fetch_add(&guard->harmless, 1);
    lun_submit(guard->lower, &io->lower);
}

static void
guard_submit(struct lun_queue *queue, struct lun_io *upper)
{
    struct guard *guard = (struct guard *)queue;
    bool changes = guard_changes_something(upper->op);
    int rights = changes || guard->reserve6 ? -EBUSY : guard_rights(guard->ls);
    if (upper->op == LUN_NOTHING ? rights == 0 || rights == -EAGAIN : rights == 0 && !guard->ls->outage.retries) {
        lun_submit(guard->lower, upper);
        return;
    }
    struct guard_io *io;
    while (!(io = guard_get(guard, upper)))
        clock_sleep_ms(1);          /* no memory for a moment; it must not be completed from here */
    if (rights == 0) {
        guard_read(io);
        return;
    }
    pthread_mutex_lock(&guard->mutex);
    guard->in_flight++;
    bool wait = guard->held;
    pthread_mutex_unlock(&guard->mutex);
    if (guard->ls->read_only && changes && upper->op != LUN_FLUSH)
        guard_refuse(io, -EROFS);
    else if (wait)
        guard_wait(io, 0);
    else
        guard_send(io);
}

/* Sends again what had to wait. */
static void *
guard_thread(void *arg)
{
    struct guard *guard = arg;
    pthread_mutex_lock(&guard->mutex);
    while (!guard->stop || guard->waiting || guard->in_flight > 0 || guard->reading > 0) {     /* what is in flight may have to wait once more */
        uint64_t now_ns = clock_now_ns();
        struct guard_io *io = guard->waiting;
        bool open = !guard_is_closed(guard);
        if (io && open && (io->due_ns <= now_ns || guard->stop)) {
            guard->waiting = io->next;
            guard->in_flight++;
            pthread_mutex_unlock(&guard->mutex);
            guard_send(io);
            pthread_mutex_lock(&guard->mutex);
        } else if (io && open) {
            pthread_mutex_unlock(&guard->mutex);
            clock_sleep_ms(1);
            pthread_mutex_lock(&guard->mutex);
        } else {
            pthread_cond_wait(&guard->cond, &guard->mutex);
        }
    }
    pthread_mutex_unlock(&guard->mutex);
    return NULL;
}

/* With the mutex: whether something is under way; 'only_harmful': that could do harm if it came late. */
static bool
guard_is_busy(const struct guard *guard, bool only_harmful)
{
    return guard->in_flight > (only_harmful ? atomic_load(&guard->harmless) : 0);
}

static int
guard_hold_until(struct guard *guard, uint64_t timeout_ms, bool only_harmful)
{
    uint64_t until_ns = clock_now_ns() + timeout_ms * NS_PER_MS;
    pthread_mutex_lock(&guard->mutex);
    assert(!guard->held);
    guard->held = true;
    while (guard_is_busy(guard, only_harmful) && clock_now_ns() < until_ns) {
        pthread_mutex_unlock(&guard->mutex);
        clock_sleep_ms(1);
        pthread_mutex_lock(&guard->mutex);
    }
    int r = guard_is_busy(guard, only_harmful) ? -ETIMEDOUT : 0;
    if (r < 0)
        guard->held = false;
    pthread_cond_broadcast(&guard->cond);
    pthread_mutex_unlock(&guard->mutex);
    return r;
}

int
guard_hold(struct guard *guard, uint64_t timeout_ms)
{
    return guard_hold_until(guard, timeout_ms, false);
}

int
guard_hold_kernel(struct guard *guard, uint64_t timeout_ms)
{
    return guard_hold_until(guard, timeout_ms, true);
}

void
guard_stop(struct guard *guard)
{
    SCOPED_LOCK(&guard->mutex);
    assert(!guard->held);
    guard->held = true;
}

bool
guard_is_idle(struct guard *guard)
{
    SCOPED_LOCK(&guard->mutex);
    return guard->in_flight == 0;
}

void
guard_wake(struct guard *guard)
{
    SCOPED_LOCK(&guard->mutex);
    pthread_cond_broadcast(&guard->cond);
}

void
guard_resume(struct guard *guard)
{
    SCOPED_LOCK(&guard->mutex);
    assert(guard->held);
    guard->held = false;
    pthread_cond_broadcast(&guard->cond);
}

/* --- the rest of a queue ------------------------------------------------------------------------------------------ */

static int
guard_path_allow(struct lun_queue *queue, unsigned path, bool allow)
{
    return lun_path_allow(((struct guard *)queue)->lower, path, allow);
}

static int
guard_watch(struct lun_queue *queue, struct lun_watch *watch)
{
    return lun_queue_watch(((struct guard *)queue)->lower, watch);
}

static void
guard_queue_close(struct lun_queue *queue)
{
    (void)queue;
    assert(!"the guarded queue belongs to its lockspace");
}

static const struct lun_ops guard_ops = {
    .name = "guard", .submit = guard_submit, .path_allow = guard_path_allow, .watch = guard_watch,
    .queue_close = guard_queue_close,
};

struct lun_queue *
guard_queue(struct guard *guard)
{
    return &guard->queue;
}

int
guard_open(struct lockspace *ls, struct lun_queue *lower, struct guard **ret_guard)
{
    struct guard *guard = calloc(1, sizeof *guard);
    if (!guard)
        return -ENOMEM;
    guard->queue = (struct lun_queue){ .ops = &guard_ops, .lun = ls->lun };
    guard->lower = lower;
    guard->ls = ls;
    guard->reserve6 = ls->geometry.lockop == LOCK_BY_RESERVE6;
    ls->landing_ms = lock_landing_ms(&ls->geometry);
    ls->patience_ms = LOCK_GUEST_PATIENCE_MS;
    pthread_mutex_init(&guard->mutex, NULL);
    pthread_cond_init(&guard->cond, NULL);
    int r = ls_power_is_silent(ls) ? proof_open(ls, &guard->proof) : 0;
    if (r == 0)
        r = -pthread_create(&guard->thread, NULL, guard_thread, guard);
    if (r < 0) {
        proof_close(guard->proof);
        free(guard);
        return r;
    }
    guard->thread_started = true;
    *ret_guard = guard;
    return 0;
}

void
guard_close(struct guard *guard)
{
    if (!guard)
        return;
    pthread_mutex_lock(&guard->mutex);
    guard->stop = true;
    guard->held = false;                /* what waits is refused, or sent: its owner waits for it */
    pthread_cond_broadcast(&guard->cond);
    pthread_mutex_unlock(&guard->mutex);
    guard_flushes_checked(guard);
    guard_send_strays(guard);
    if (guard->thread_started)
        pthread_join(guard->thread, NULL);
    proof_close(guard->proof);
    pthread_mutex_lock(&guard->mutex);
    while (guard->in_flight > 0)
        pthread_cond_wait(&guard->cond, &guard->mutex);
    while (guard->pool) {
        struct guard_io *io = guard->pool;
        guard->pool = io->next;
        free(io);
    }
    pthread_mutex_unlock(&guard->mutex);
    pthread_cond_destroy(&guard->cond);
    pthread_mutex_destroy(&guard->mutex);
    free(guard);
}
