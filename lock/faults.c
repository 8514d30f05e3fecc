/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The record of the array's errors, from which logs and alarms name a cause.  It decides nothing.
 *
 * An outage fails requests too, and they are retried (guard_retry.c).  So an error counts only when
 * a later heartbeat has shown that the LUN was reachable.  While heartbeats fail, the record is the
 * array's answer to them, if there is one.
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lun/reply.h"

#include <errno.h>
#include <stdio.h>

static const char *
request_name(enum lun_op op)
{
    switch (op) {
    case LUN_READ:
        return "read";
    case LUN_WRITE:
        return "write";
    case LUN_FLUSH:
        return "flush";
    case LUN_CAW:
        return "lock operation";
    default:
        return "query of the reservation";
    }
}

static void
describe(struct lockspace_fault *fault, const char *name, const struct lun_io *io, int error)
{
    char cause[128];
    char place[40] = "";

    lun_reply_text(io, error, cause, sizeof cause);
    if (io->op == LUN_READ || io->op == LUN_WRITE || io->op == LUN_CAW)
        snprintf(place, sizeof place, " at byte %llu", (unsigned long long)io->offset);

    *fault = (struct lockspace_fault){ .error = error, .count = 1, .last_ns = clock_now_ns() };
    snprintf(fault->why, sizeof fault->why, "a %s%s of the LUN failed: %s", name, place, cause);
}

/* Some errors are part of a protocol, or their sender has a fallback.  Those are no faults. */
static bool
is_fault(const struct lockspace *ls, const struct lun_io *io, int error)
{
    if (io->op == LUN_UNMAP || io->copy_from || error == BOT_EMISCOMPARE || error == BOT_EATTENTION)
        return false;

    bool changes = io->op == LUN_WRITE || io->op == LUN_CAW || io->op == LUN_FLUSH;
    return error != BOT_ERESERVED || (!changes && ls->geometry.fence == LOCK_FENCE_PR);
}

void
ls_fault_note(struct lockspace *ls, const struct lun_io *io, int error, uint32_t outages)
{
    if (!is_fault(ls, io, error))
        return;

    SCOPED_LOCK(&ls->mutex);
    if (outages != ls->outage.count || ls->faults.pending.count++ > 0)
        return;

    describe(&ls->faults.pending, request_name(io->op), io, error);
}

static bool
is_recent(const struct lockspace_fault *fault)
{
    return fault->count > 0 && clock_now_ns() - fault->last_ns < LOCKSPACE_FAULT_MS * NS_PER_MS;
}

/* Makes the pending fault the last one, under the mutex.  Returns whether it is to be logged. */
static bool
confirm_pending(struct lockspace *ls)
{
    struct lockspace_fault *last = &ls->faults.last;
    struct lockspace_fault *pending = &ls->faults.pending;
    bool goes_on = is_recent(last);
    bool due = !goes_on ||
               pending->last_ns - ls->faults.logged_ns >= LOCKSPACE_FAULT_MS * NS_PER_MS;

    if (due)
        ls->faults.logged_ns = pending->last_ns;

    if (goes_on)
        pending->count += last->count;
    *last = *pending;
    pending->count = 0;
    return due;
}

static const struct ls_part *
failed_part(const struct lockspace *ls)
{
    for (unsigned i = 0; i < LS_PARTS; i++) {
        const struct ls_part *part = &ls->parts[i];
        if (part->used && part->result < 0 && is_fault(ls, &part->io, part->result))
            return part;
    }
    return NULL;
}

/* Whether the error is the array's answer, and not the lack of a path. */
static bool
is_answer(const struct ls_part *part)
{
    int error = part->result;
    return part->io.reply || error == -EROFS || error == -ENOSPC || error == BOT_EMEDIUM ||
           (error == -EIO && part->io.op == LUN_WRITE);
}

static bool
was_reachable(const struct lockspace *ls)
{
    const struct ls_part *renew = &ls->parts[LS_RENEW];

    if (ls->read_only)
        return ls->parts[LS_STATES].result >= 0;
    return renew->used && renew->result >= 0 && !ls->outage.suspended;
}

/* Whether the pending fault is older than this round of the beat thread.  The mutex is held. */
static bool
pending_precedes_round(const struct lockspace *ls)
{
    return ls->faults.pending.count > 0 &&
           ls->faults.pending.last_ns < ls->parts[LS_STATES].start_ns;
}

void
ls_faults_look(struct lockspace *ls)
{
    const struct ls_part *failed = failed_part(ls);
    bool reachable = was_reachable(ls);
    struct lockspace_fault news = { 0 };

    pthread_mutex_lock(&ls->mutex);
    bool was_named = ls->faults.outage.count > 0;
    ls->faults.outage.count = 0;
    if (!reachable || ls->faults.in_outage)
        ls->faults.pending.count = 0;
    ls->faults.in_outage = !reachable;

    if (!reachable) {
        if (failed && is_answer(failed)) {
            bool is_renewal = failed == &ls->parts[LS_RENEW];
            const char *name = is_renewal ? "heartbeat" : request_name(failed->io.op);
            describe(&ls->faults.outage, name, &failed->io, failed->result);
        }
        if (!was_named)
            news = ls->faults.outage;
    } else if (pending_precedes_round(ls)) {
        if (confirm_pending(ls))
            news = ls->faults.last;
    }
    pthread_mutex_unlock(&ls->mutex);

    if (news.count > 1)
        log_err("lock: %s; %llu requests have failed", news.why, (unsigned long long)news.count);
    else if (news.count > 0)
        log_err("lock: %s", news.why);

    if (reachable && failed)
        ls_fault_note(ls, &failed->io, failed->result, ls->outage.count);
}

bool
lockspace_last_fault(struct lockspace *ls, bool unconfirmed, struct lockspace_fault *ret_fault)
{
    SCOPED_LOCK(&ls->mutex);
    *ret_fault = ls->faults.in_outage ? ls->faults.outage : ls->faults.last;
    if (unconfirmed && ls->faults.pending.count > 0)
        *ret_fault = ls->faults.pending;
    return is_recent(ret_fault);
}
