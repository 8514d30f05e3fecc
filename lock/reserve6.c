/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Compare-and-write for arrays that have none: RESERVE(6), read, compare, write, RELEASE(6) (SPC-2, 7.21 and 7.17).
 *
 *      hold the session -> RESERVE -> READ -> same? -- yes --> WRITE -> RELEASE -> let the session go
 *           |                 |                 '----- no ------------->'
 *           |                 '- conflict: another host has it for a moment: again; for too long: it hangs: LUN RESET
 *           '- nothing else of this host may be in flight: see below
 *
 * A reservation can be broken at any time: by a LUN RESET of a host that has waited too long for us.  Then the array keeps a
 * unit attention for our session and gives it to the NEXT command, whichever that is.  If that were some guest's read, our
 * WRITE after it would be carried out though we have no reservation any more, over the change of another host.  So
 * nothing else may be on the session between RESERVE and WRITE (guard_hold(); the beat thread is kept out by ls->reserve6), and
 * the READ and the WRITE are sent with 'once': a unit attention makes us abandon and start over.
 *
 * After a WRITE with an unknown outcome a LUN RESET makes sure that it can not land later, when the reservation is gone.  If there
 * is none to be had, the reservation is not released: others break it, by a LUN RESET of theirs, and that ends the WRITE too.
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lock/past.h"
#include "lock/timeouts.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define RESERVE6_RESET_TRIES 3

struct reserve6_try {
    struct lockspace *ls;
    uint64_t offset;
    const uint8_t *expected, *desired;
    uint64_t until_ns;              /* gives up */
    uint64_t conflict_since_ns;     /* 0: the last RESERVE went through */
};

/* The heartbeat waits for a change to end, so none of its commands may take as long as data may. */
static int
reserve6_run(struct lockspace *ls, enum lun_op op)
{
    struct lun_io io = { .op = op, .once = true, .timeout_ms = lock_beat_timeout_ms(&ls->geometry) };
    return lun_run(ls->data, &io);
}

static int
reserve6_transfer(struct lockspace *ls, enum lun_op op, uint64_t offset, uint8_t *block)
{
    struct iovec iov = { block, ls->block_bytes };
    struct lun_io io = {
        .op = op, .offset = offset, .iov = &iov, .iovcnt = 1, .once = true, .timeout_ms = lock_beat_timeout_ms(&ls->geometry),
    };
    int r = lun_run(ls->data, &io);
    return r < 0 ? r : 0;
}

uint64_t
ls_reserve6_patience_ns(const struct lockspace *ls)
{
    return ls->geometry.lease_ms / 8 * NS_PER_MS;
}

int
ls_reserve6_break(struct lockspace *ls, struct lun_queue *queue, ls_runner *run)
{
    log_warn("lock: another host has reserved the LUN for %u ms: breaking its reservation by a LUN RESET",
             ls->geometry.lease_ms / 8);
    struct lun_io io = { .op = LUN_RESET, .once = true };
    int r = run(ls, queue, &io);
    return r < 0 && r != BOT_EUNKNOWN && r != BOT_EATTENTION ? r : 0;
}

/* Gets the reservation: 0, BOT_ERESERVED (try again), or an error. */
static int
reserve6_reserve(struct reserve6_try *t)
{
    int r = reserve6_run(t->ls, LUN_RESERVE6);
    uint64_t now_ns = clock_now_ns();
    if (r != BOT_ERESERVED) {
        t->conflict_since_ns = 0;
        return r;
    }
    ls_past_shut_out(t->ls);
    if (t->conflict_since_ns == 0)
        t->conflict_since_ns = now_ns;
    if (now_ns - t->conflict_since_ns < ls_reserve6_patience_ns(t->ls))
        return r;
    t->conflict_since_ns = 0;
    int broken = ls_reserve6_break(t->ls, t->ls->data, ls_fence_wait);
    return broken < 0 ? broken : BOT_ERESERVED;
}

/* Ends a WRITE of ours whose outcome is unknown, if there is one; the reader of the block decides what became of it.  False: it
 * may still land. */
static bool
reserve6_end_write(struct lockspace *ls)
{
    int r = -EIO;
    if (atomic_load(&ls->resets) != ls->hanging_resets)
        ls->hanging = false;                    /* somebody else's reset has ended it */
    for (unsigned i = 0; i < RESERVE6_RESET_TRIES && ls->hanging; i++) {
        r = reserve6_run(ls, LUN_RESET);
        ls->hanging = r < 0;
    }
    if (ls->hanging)
        log_warn("lock: a write may still land, and LUN RESET fails (%s): the LUN stays reserved until a reset ends both",
                 bot_strerror(r));
    return !ls->hanging;
}

/* With the reservation: compares and writes.  BOT_EATTENTION: abandoned, start over. */
static int
reserve6_change(struct reserve6_try *t)
{
    struct lockspace *ls = t->ls;
    uint8_t block[LOCK_PLACE_BYTES] __attribute__((aligned(LOCK_PLACE_BYTES)));
    int r = reserve6_transfer(ls, LUN_READ, t->offset, block);
    if (r < 0)
        return r == BOT_EUNKNOWN ? -EIO : r;
    if (memcmp(block, t->expected, SLOT_BLOCK_BYTES) != 0)
        return BOT_EMISCOMPARE;
    memset(block, 0, sizeof block);
    memcpy(block, t->desired, SLOT_BLOCK_BYTES);
    r = lockspace_check(ls);
    if (r < 0 && ls->self.slot != LOCK_SLOT_NONE && ls->beat_started)
        return r;
    uint32_t resets = atomic_load(&ls->resets);
    r = reserve6_transfer(ls, LUN_WRITE, t->offset, block);
    if (r == BOT_EUNKNOWN) {
        ls->hanging = true;
        ls->hanging_resets = resets;
        (void)reserve6_end_write(ls);           /* what it could not end keeps the reservation, see reserve6_once() */
    }
    return r;
}

/* One try with the session for ourselves. */
static int
reserve6_once(struct reserve6_try *t)
{
    struct lockspace *ls = t->ls;
    if (ls_past_holds_writes(ls))
        return BOT_ERESERVED;
    int r = ls->guard ? guard_hold(ls->guard, ls->geometry.lease_ms / 4) : 0;
    if (r < 0)
        return BOT_ERESERVED;                   /* something of ours is under way for long: a little later */
    r = reserve6_end_write(ls) ? reserve6_reserve(t) : BOT_ERESERVED;
    if (r == 0) {
        r = reserve6_change(t);
        int released = ls->hanging ? 0 : reserve6_run(ls, LUN_RELEASE6);
        if (released < 0 && released != BOT_EATTENTION)
            log_warn("lock: RELEASE(6) failed (%s): others break the reservation", bot_strerror(released));
    }
    if (ls->guard)
        guard_resume(ls->guard);
    return r;
}

int
ls_reserve6_caw(struct lockspace *ls, uint64_t offset, const uint8_t *expected, const uint8_t *desired)
{
    struct reserve6_try t = {
        .ls = ls, .offset = offset, .expected = expected, .desired = desired,
        .until_ns = clock_now_ns() + ls->geometry.lease_ms / 2 * NS_PER_MS,
    };
    unsigned seed = (unsigned)(clock_now_ns() ^ ls_tokens(ls) ^ ls->self.slot * 2654435761u);
    for (;;) {
        while (atomic_load(&ls->beat_waits) && !ls->lost && !ls->stop)
            clock_sleep_ms(1);          /* a change may hold it for long, and let it go for a moment only */
        pthread_mutex_lock(&ls->reserve6);
        int r = reserve6_once(&t);
        pthread_mutex_unlock(&ls->reserve6);
        if (r != BOT_ERESERVED && r != BOT_EATTENTION)
            return r;
        if (clock_now_ns() >= t.until_ns)
            return -EIO;
        clock_sleep_ms(1 + (unsigned)rand_r(&seed) % 8);
    }
}
