/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/source_step.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"

#include <assert.h>
#include <stddef.h>

#define ASK_INTERVAL_NS (200 * NS_PER_MS)       /* between questions to D, and between reads of the record */
#define MISSED_NS       NS_PER_S                /* without a sign of life of D */

const struct source_deadlines source_deadlines_default = {
    .prepare_ms = 30000, .checkpoint_ms = 15000, .copy_ms = 0, .finish_ms = 60000,
    .ready_ms = 30000, .grant_ms = 15000, .accept_ms = 5000, .confirm_ms = 15000, .cancel_ms = 15000,
};

struct source_deadlines
source_deadlines_for(uint32_t start_ms, uint32_t scan_ms)
{
    struct source_deadlines deadlines = source_deadlines_default;
    deadlines.prepare_ms += start_ms;
    deadlines.finish_ms += scan_ms;
    deadlines.ready_ms += scan_ms;
    deadlines.cancel_ms += scan_ms;
    return deadlines;
}

/* Allowed moves: bit n of moves[s] = from s to n. */
#define TO(name) (1u << SOURCE_##name)
static const uint32_t moves[] = {
    [SOURCE_IDLE]        = TO(PREPARING),
    [SOURCE_PREPARING]   = TO(CHECKPOINT) | TO(RESUMING) | TO(FAILED),
    [SOURCE_CHECKPOINT]  = TO(COPYING) | TO(RESUMING) | TO(FAILED),
    [SOURCE_COPYING]     = TO(SWITCHOVER) | TO(CANCELLING) | TO(RESUMING) | TO(FAILED),
    [SOURCE_SWITCHOVER]  = TO(FINISHING) | TO(CANCELLING) | TO(RESUMING) | TO(FAILED),
    [SOURCE_FINISHING]   = TO(WAITING) | TO(CANCELLING) | TO(RESUMING) | TO(FAILED),
    [SOURCE_WAITING]     = TO(GRANTING) | TO(RESUMING) | TO(FAILED),
    [SOURCE_GRANTING]    = TO(GRANTED) | TO(DOUBT) | TO(RESUMING) | TO(FAILED),
    [SOURCE_GRANTED]     = TO(DONE) | TO(DOUBT),
    [SOURCE_DOUBT]       = TO(DONE) | TO(CONFIRMING) | TO(GRANTED) | TO(TAKING_BACK) | TO(RESUMING) | TO(FAILED),
    [SOURCE_TAKING_BACK] = TO(RESUMING) | TO(DOUBT) | TO(FAILED),
    [SOURCE_CONFIRMING]  = TO(DONE),
    [SOURCE_CANCELLING]  = TO(RESUMING) | TO(FAILED) | TO(WAITING),
    [SOURCE_RESUMING]    = TO(FAILED),
    [SOURCE_DONE]        = 0,
    [SOURCE_FAILED]      = 0,
};
#undef TO

static void
move(struct source *source, enum source_state to, uint64_t now_ns)
{
    assert(moves[source->state] & 1u << to);
    source->state = to;
    source->entered_ns = now_ns;
    source->asked_ns = now_ns;
    source->extra_ns = 0;
}

void
source_extend(struct source *source, uint64_t ns)
{
    if (source->state != SOURCE_COPYING || source->timed_out)
        source->extra_ns += ns;
}

void
source_init(struct source *source, const struct source_deadlines *deadlines)
{
    *source = (struct source){ .state = SOURCE_IDLE, .outcome = SOURCE_KEPT, .deadlines = *deadlines };
}

unsigned
source_adopt(struct source *source, const struct source_deadlines *deadlines, bool completed, uint64_t now_ns)
{
    source_init(source, deadlines);
    source->entered_ns = source->asked_ns = now_ns;
    source->cancelled = true;
    if (completed) {
        source->state = SOURCE_DOUBT;
        return SOURCE_DO_READ_RECORD;
    }
    source->state = SOURCE_CANCELLING;
    return SOURCE_DO_CANCEL_QEMU | SOURCE_DO_ABORT_D;
}

static bool
late(const struct source *source, uint32_t deadline_ms, uint64_t now_ns)
{
    return deadline_ms && now_ns - source->entered_ns >= deadline_ms * NS_PER_MS + source->extra_ns;
}

/* True once per ASK_INTERVAL_NS. */
static bool
ask_again(struct source *source, uint64_t now_ns)
{
    if (now_ns - source->asked_ns < ASK_INTERVAL_NS)
        return false;
    source->asked_ns = now_ns;
    return true;
}

static unsigned
finish(struct source *source, enum source_state state, enum source_outcome outcome, uint64_t now_ns)
{
    move(source, state, now_ns);
    source->outcome = outcome;
    return SOURCE_DO_REPORT;
}

/* The record is held(S) for certain and D will not get it: run here, or say that nothing is left to run. */
static unsigned
keep(struct source *source, uint64_t now_ns)
{
    if (source->qemu_ran_out)
        return finish(source, SOURCE_FAILED, SOURCE_DIED, now_ns) | SOURCE_DO_ABORT_D;
    move(source, SOURCE_RESUMING, now_ns);
    return SOURCE_DO_RESUME | SOURCE_DO_ABORT_D;
}

/* QEMU may still be sending: stop that first; it resumes by itself. */
static unsigned
cancel(struct source *source, uint64_t now_ns)
{
    move(source, SOURCE_CANCELLING, now_ns);
    return SOURCE_DO_CANCEL_QEMU | SOURCE_DO_ABORT_D;
}

static unsigned
doubt(struct source *source, uint64_t now_ns)
{
    if (source->state != SOURCE_DOUBT)
        move(source, SOURCE_DOUBT, now_ns);
    return SOURCE_DO_READ_RECORD;
}

/* --- before QEMU sends anything --------------------------------------------------------------------------------------- */

static unsigned
step_preparing(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_PREPARED:
        move(source, SOURCE_CHECKPOINT, now_ns);
        return SOURCE_DO_CHECKPOINT;
    case SOURCE_EV_D_REFUSED:
    case SOURCE_EV_D_LOST:
    case SOURCE_EV_CANCEL:
        return keep(source, now_ns);
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.prepare_ms, now_ns) ? keep(source, now_ns) : 0;
    default:
        return 0;
    }
}

static unsigned
step_checkpoint(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_CHECKPOINTED:
        move(source, SOURCE_COPYING, now_ns);
        return SOURCE_DO_MIGRATE;
    case SOURCE_EV_CHECKPOINT_FAILED:
    case SOURCE_EV_D_REFUSED:
    case SOURCE_EV_D_LOST:
    case SOURCE_EV_CANCEL:
        return keep(source, now_ns);
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.checkpoint_ms, now_ns) ? keep(source, now_ns) : 0;
    default:
        return 0;
    }
}

/* --- while QEMU can still go back by itself ------------------------------------------------------------------------------ */

/* A guest that was paused at the limit stays so only while its memory gets through. */
static unsigned
tick_copying(struct source *source, uint64_t now_ns)
{
    if (source->timed_out)
        return now_ns - source->asked_ns >= source->deadlines.finish_ms * NS_PER_MS + source->extra_ns ? cancel(source, now_ns) : 0;
    if (!late(source, source->deadlines.copy_ms, now_ns))
        return 0;
    source->timed_out = true;
    source->asked_ns = now_ns;
    return source->pause_at_limit ? SOURCE_DO_PAUSE : cancel(source, now_ns);
}

static unsigned
step_copying(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_PRE_SWITCHOVER:
        move(source, SOURCE_SWITCHOVER, now_ns);
        return SOURCE_DO_CHECKPOINT;
    case SOURCE_EV_QEMU_FAILED:
        return keep(source, now_ns);
    case SOURCE_EV_D_REFUSED:
    case SOURCE_EV_D_LOST:
    case SOURCE_EV_CANCEL:
        return cancel(source, now_ns);
    case SOURCE_EV_SENT:
        source->asked_ns = now_ns;
        source->extra_ns = 0;
        return 0;
    case SOURCE_EV_TICK:
        return tick_copying(source, now_ns);
    default:
        return 0;
    }
}

static unsigned
step_switchover(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_CHECKPOINTED:
        move(source, SOURCE_FINISHING, now_ns);
        return SOURCE_DO_CONTINUE;
    case SOURCE_EV_QEMU_FAILED:
        return keep(source, now_ns);
    case SOURCE_EV_CHECKPOINT_FAILED:
    case SOURCE_EV_D_REFUSED:
    case SOURCE_EV_D_LOST:
    case SOURCE_EV_CANCEL:
        return cancel(source, now_ns);
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.checkpoint_ms, now_ns) ? cancel(source, now_ns) : 0;
    default:
        return 0;
    }
}

static unsigned
step_finishing(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_COMPLETED:
        move(source, SOURCE_WAITING, now_ns);
        if (!source->d_ready)
            return SOURCE_DO_ASK_D;
        move(source, SOURCE_GRANTING, now_ns);
        return SOURCE_DO_GRANT;
    case SOURCE_EV_D_READY:
        source->d_ready = true;
        return 0;
    case SOURCE_EV_QEMU_FAILED:
        return keep(source, now_ns);
    case SOURCE_EV_D_LOST:      /* the guest stands still, and nothing is granted */
    case SOURCE_EV_CANCEL:
        return cancel(source, now_ns);
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.finish_ms, now_ns) ? cancel(source, now_ns) : 0;
    default:
        return 0;
    }
}

/* migrate_cancel was sent.  It comes too late if QEMU has completed meanwhile: then the record is still ours and nothing is
 * granted, so QEMU here is resumed all the same. */
static unsigned
step_cancelling(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_QEMU_FAILED:
    case SOURCE_EV_COMPLETED:
        return keep(source, now_ns);
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.cancel_ms, now_ns) ? keep(source, now_ns) : 0;
    default:
        return 0;
    }
}

/* --- all state is sent, nothing granted yet -------------------------------------------------------------------------------- */

static unsigned
step_waiting(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_D_READY:
        move(source, SOURCE_GRANTING, now_ns);
        return SOURCE_DO_GRANT;
    case SOURCE_EV_D_REFUSED:
    case SOURCE_EV_D_LOST:      /* nothing is granted: rather run here than stand still until D is back */
    case SOURCE_EV_CANCEL:
        return keep(source, now_ns);
    case SOURCE_EV_TICK:
        if (late(source, source->deadlines.ready_ms, now_ns))
            return keep(source, now_ns);
        return ask_again(source, now_ns) ? SOURCE_DO_ASK_D : 0;
    default:
        return 0;
    }
}

/* --- the record decides -------------------------------------------------------------------------------------------------------- */

static unsigned
take_word(struct source *source, enum source_event word, uint64_t now_ns)
{
    assert(word == SOURCE_EV_D_RUNS || word == SOURCE_EV_D_COLD);
    return finish(source, SOURCE_DONE, word == SOURCE_EV_D_RUNS ? SOURCE_MOVED : SOURCE_REBOOTED, now_ns);
}

static unsigned
step_granting(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_GRANT_OK:
        move(source, SOURCE_GRANTED, now_ns);
        return SOURCE_DO_TELL_D;
    case SOURCE_EV_GRANT_FAILED:
        return keep(source, now_ns);
    case SOURCE_EV_GRANT_UNKNOWN:
        return doubt(source, now_ns);
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.grant_ms, now_ns) ? doubt(source, now_ns) : 0;
    default:
        return 0;
    }
}

static unsigned
step_granted(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_D_RUNS:
    case SOURCE_EV_D_COLD:
        return take_word(source, event, now_ns) | SOURCE_DO_QUIT;
    case SOURCE_EV_D_REFUSED:
    case SOURCE_EV_D_LOST:
        return doubt(source, now_ns);
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.accept_ms, now_ns) ? doubt(source, now_ns) : 0;
    default:
        return 0;
    }
}

/* The record was, or may be, granted and D is silent.  Only a read of the record gets us out of here. */
static unsigned
step_doubt(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_D_RUNS:
    case SOURCE_EV_D_COLD:
        return take_word(source, event, now_ns) | SOURCE_DO_QUIT;
    case SOURCE_EV_RECORD_MOVED:
        move(source, SOURCE_CONFIRMING, now_ns);
        return SOURCE_DO_QUIT | SOURCE_DO_ASK_D;
    case SOURCE_EV_RECORD_HELD:
        /* Not enough: the grant may still be on its way to the LUN.  Taking back changes the record's token, after which that
         * grant's compare fails. */
    case SOURCE_EV_RECORD_RETURNED:
        move(source, SOURCE_TAKING_BACK, now_ns);
        return SOURCE_DO_TAKE_BACK;
    case SOURCE_EV_RECORD_GRANTED:
        /* D may still accept, unless it is dead: then this take-back succeeds, else it is refused and we are back here. */
        move(source, SOURCE_TAKING_BACK, now_ns);
        return SOURCE_DO_TAKE_BACK | SOURCE_DO_TELL_D;
    case SOURCE_EV_TICK:
        return ask_again(source, now_ns) ? SOURCE_DO_READ_RECORD : 0;
    default:
        return 0;
    }
}

static unsigned
step_taking_back(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_TAKEN_BACK:
        return keep(source, now_ns);
    case SOURCE_EV_TAKE_BACK_FAILED:
        move(source, SOURCE_DOUBT, now_ns);     /* read again after a while */
        return 0;
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.grant_ms, now_ns) ? doubt(source, now_ns) : 0;
    default:
        return 0;
    }
}

/* A D that answers may need as long as it would for the guest's last state. */
static bool
is_word_overdue(const struct source *source, uint64_t now_ns)
{
    uint64_t silent_ns = now_ns - MAX_OF(source->heard_ns, source->entered_ns);
    return silent_ns >= source->deadlines.confirm_ms * NS_PER_MS || late(source, source->deadlines.finish_ms, now_ns);
}

static unsigned
step_confirming(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_D_RUNS:
    case SOURCE_EV_D_COLD:
        return take_word(source, event, now_ns);
    case SOURCE_EV_D_BUSY:
        source->heard_ns = now_ns;
        return 0;
    case SOURCE_EV_D_REFUSED:
        return finish(source, SOURCE_DONE, SOURCE_UNCONFIRMED, now_ns);
    case SOURCE_EV_TICK:
        if (is_word_overdue(source, now_ns))
            return finish(source, SOURCE_DONE, SOURCE_UNCONFIRMED, now_ns);
        return ask_again(source, now_ns) ? SOURCE_DO_ASK_D : 0;
    default:
        return 0;
    }
}

static unsigned
step_resuming(struct source *source, enum source_event event, uint64_t now_ns)
{
    switch (event) {
    case SOURCE_EV_RESUMED:
        return finish(source, SOURCE_FAILED, source->cancelled ? SOURCE_CANCELLED : SOURCE_KEPT, now_ns);
    case SOURCE_EV_RESUME_FAILED:
        return finish(source, SOURCE_FAILED, SOURCE_STOPPED, now_ns);
    case SOURCE_EV_TICK:
        return late(source, source->deadlines.cancel_ms, now_ns)
                   ? finish(source, SOURCE_FAILED, SOURCE_STOPPED, now_ns) : 0;
    default:
        return 0;
    }
}

/* QEMU here died.  Up to WAITING the record is held(S) and the guest a matter for restart in place; afterwards D may have it
 * and only the record tells. */
static unsigned
step_qemu_gone(struct source *source, uint64_t now_ns)
{
    source->qemu_ran_out = true;
    switch (source->state) {
    case SOURCE_GRANTING:
    case SOURCE_GRANTED:
    case SOURCE_DOUBT:
    case SOURCE_TAKING_BACK:
    case SOURCE_CONFIRMING:
        return 0;
    default:
        return finish(source, SOURCE_FAILED, SOURCE_DIED, now_ns) | SOURCE_DO_ABORT_D;
    }
}

unsigned
source_step(struct source *source, enum source_event event, uint64_t now_ns)
{
    if (source->state == SOURCE_DONE || source->state == SOURCE_FAILED)
        return 0;
    if (MUTATE(RECLAIM_AFTER_HELD) && event == SOURCE_EV_RECORD_MOVED)
        event = SOURCE_EV_RECORD_RETURNED;
    if (MUTATE(RECLAIM_AFTER_HELD) && event == SOURCE_EV_TAKE_BACK_FAILED)
        event = SOURCE_EV_TAKEN_BACK;
    if (event == SOURCE_EV_CANCEL)
        source->cancelled = true;
    if (event == SOURCE_EV_QEMU_GONE)
        return step_qemu_gone(source, now_ns);
    switch (source->state) {
    case SOURCE_IDLE:
        if (event != SOURCE_EV_START)
            return 0;
        move(source, SOURCE_PREPARING, now_ns);
        return SOURCE_DO_PREPARE_D;
    case SOURCE_PREPARING:   return step_preparing(source, event, now_ns);
    case SOURCE_CHECKPOINT:  return step_checkpoint(source, event, now_ns);
    case SOURCE_COPYING:     return step_copying(source, event, now_ns);
    case SOURCE_SWITCHOVER:  return step_switchover(source, event, now_ns);
    case SOURCE_FINISHING:   return step_finishing(source, event, now_ns);
    case SOURCE_WAITING:     return step_waiting(source, event, now_ns);
    case SOURCE_GRANTING:    return step_granting(source, event, now_ns);
    case SOURCE_GRANTED:     return step_granted(source, event, now_ns);
    case SOURCE_DOUBT:       return step_doubt(source, event, now_ns);
    case SOURCE_TAKING_BACK: return step_taking_back(source, event, now_ns);
    case SOURCE_CONFIRMING:  return step_confirming(source, event, now_ns);
    case SOURCE_CANCELLING:  return step_cancelling(source, event, now_ns);
    case SOURCE_RESUMING:    return step_resuming(source, event, now_ns);
    case SOURCE_DONE:
    case SOURCE_FAILED:
        break;
    }
    return 0;
}

bool
source_may_run(const struct source *source)
{
    switch (source->state) {
    case SOURCE_GRANTING:
    case SOURCE_GRANTED:
    case SOURCE_DOUBT:
    case SOURCE_TAKING_BACK:
    case SOURCE_CONFIRMING:
    case SOURCE_DONE:
        return false;
    default:
        return true;
    }
}

bool
source_has_left(const struct source *source)
{
    return source->state == SOURCE_CONFIRMING || source->state == SOURCE_DONE;
}

bool
source_misses_dest(const struct source *source, uint64_t sent_ns, uint64_t now_ns)
{
    switch (source->state) {
    case SOURCE_COPYING:
    case SOURCE_FINISHING:
    case SOURCE_WAITING:
    case SOURCE_GRANTED:
        return now_ns - MAX_OF(sent_ns, source->entered_ns) >= MISSED_NS;
    default:
        return false;
    }
}

bool
source_downtime(uint64_t stop_ns, uint64_t told_ns, const int64_t *took_ns, int64_t *ret_ns)
{
    if (!took_ns || !stop_ns || told_ns < stop_ns)
        return false;
    int64_t downtime_ns = (int64_t)(told_ns - stop_ns) + *took_ns;
    if (downtime_ns < 0)
        return false;
    *ret_ns = downtime_ns;
    return true;
}

const char *
source_state_name(enum source_state state)
{
    static const char *const names[] = {
#define X(name) #name,
        SOURCE_STATES(X)
#undef X
    };
    return names[state];
}

const char *
source_event_name(enum source_event event)
{
    static const char *const names[] = {
#define X(name) #name,
        SOURCE_EVENTS(X)
#undef X
    };
    return names[event];
}
