/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dest_step.h"

#include "base/clock.h"
#include "base/mutate.h"

#include <assert.h>

#define ASK_INTERVAL_NS (500 * NS_PER_MS)

const struct dest_deadlines dest_deadlines_default = {
    .open_ms = 30000, .receive_ms = 0, .accept_ms = 5000, .cont_ms = 15000, .cont_tries = 3,
};

struct dest_deadlines
dest_deadlines_for(uint32_t start_ms, uint32_t scan_ms)
{
    struct dest_deadlines deadlines = dest_deadlines_default;
    deadlines.open_ms += start_ms;
    deadlines.cont_ms += scan_ms;
    return deadlines;
}

#define TO(name) (1u << DEST_##name)
static const uint32_t moves[] = {
    [DEST_OPENING]   = TO(RECEIVING) | TO(GONE),
    [DEST_RECEIVING] = TO(READY) | TO(GONE) | TO(RETURNING) | TO(ACCEPTING),
    [DEST_READY]     = TO(ACCEPTING) | TO(RETURNING) | TO(STARTING) | TO(GONE) | TO(COLD),
    [DEST_ACCEPTING] = TO(STARTING) | TO(READY) | TO(COLD) | TO(GONE),
    [DEST_RETURNING] = TO(GONE) | TO(STARTING) | TO(COLD),
    [DEST_STARTING]  = TO(RUNNING) | TO(COLD),
    [DEST_RUNNING]   = 0,
    [DEST_COLD]      = 0,
    [DEST_GONE]      = 0,
};
#undef TO

static void
move(struct dest *dest, enum dest_state to, uint64_t now_ns)
{
    assert(moves[dest->state] & 1u << to);
    dest->state = to;
    dest->entered_ns = dest->asked_ns = now_ns;
    dest->extra_ns = 0;
    dest->accept_unknown = false;
}

void
dest_extend(struct dest *dest, uint64_t ns)
{
    dest->extra_ns += ns;
}

unsigned
dest_init(struct dest *dest, const struct dest_deadlines *deadlines, uint64_t now_ns)
{
    *dest = (struct dest){ .state = DEST_OPENING, .deadlines = *deadlines, .entered_ns = now_ns, .asked_ns = now_ns };
    return DEST_DO_OPEN;
}

unsigned
dest_adopt(struct dest *dest, const struct dest_deadlines *deadlines, bool complete, uint64_t now_ns)
{
    (void)dest_init(dest, deadlines, now_ns);
    dest->state = complete ? DEST_READY : DEST_RECEIVING;
    return DEST_DO_READ_RECORD;
}

static bool
late(const struct dest *dest, uint32_t deadline_ms, uint64_t now_ns)
{
    return deadline_ms && now_ns - dest->entered_ns >= deadline_ms * NS_PER_MS + dest->extra_ns;
}

static bool
ask_again(struct dest *dest, uint64_t now_ns)
{
    if (now_ns - dest->asked_ns < ASK_INTERVAL_NS)
        return false;
    dest->asked_ns = now_ns;
    return true;
}

/* Nothing is ours: QEMU here ends. */
static unsigned
give_up(struct dest *dest, uint64_t now_ns)
{
    move(dest, DEST_GONE, now_ns);
    return DEST_DO_KILL | DEST_DO_TELL_REFUSED;
}

/* The record may be granted to us and we do not want it, or cannot take it. */
static unsigned
give_back(struct dest *dest, uint64_t now_ns)
{
    move(dest, DEST_RETURNING, now_ns);
    return DEST_DO_RETURN;
}

/* The record says held(D): from here on the guest is ours to run, one way or the other. */
static unsigned
ours(struct dest *dest, uint64_t now_ns)
{
    if (dest->qemu_gone) {
        move(dest, DEST_COLD, now_ns);
        return DEST_DO_START_COLD | DEST_DO_TELL_COLD;
    }
    move(dest, DEST_STARTING, now_ns);
    dest->tries = 1;
    return DEST_DO_CONT;
}

static unsigned
step_opening(struct dest *dest, enum dest_event event, uint64_t now_ns)
{
    switch (event) {
    case DEST_EV_OPENED:
        move(dest, DEST_RECEIVING, now_ns);
        return DEST_DO_TELL_PREPARED;
    case DEST_EV_OPEN_FAILED:
    case DEST_EV_QEMU_GONE:
    case DEST_EV_ABORT:
    case DEST_EV_SOURCE_LOST:
        return give_up(dest, now_ns);
    case DEST_EV_TICK:
        return late(dest, dest->deadlines.open_ms, now_ns) ? give_up(dest, now_ns) : 0;
    default:
        return 0;
    }
}

/* The source's channel may come and go while memory flows over QEMU's own connection; QEMU tells when that breaks. */
static unsigned
step_receiving(struct dest *dest, enum dest_event event, uint64_t now_ns)
{
    switch (event) {
    case DEST_EV_STATE_COMPLETE:
        if (dest->accept_wanted) {
            move(dest, DEST_ACCEPTING, now_ns);
            return DEST_DO_ACCEPT;
        }
        move(dest, DEST_READY, now_ns);
        return DEST_DO_TELL_READY;
    case DEST_EV_ACCEPT:
        dest->accept_wanted = true;
        return 0;
    case DEST_EV_QEMU_GONE:
        dest->qemu_gone = true;
        return give_back(dest, now_ns);
    case DEST_EV_ABORT:
        return give_back(dest, now_ns);
    case DEST_EV_RECORD_OTHER:
        return give_up(dest, now_ns);
    case DEST_EV_TICK:
        if (late(dest, dest->deadlines.receive_ms, now_ns))
            return give_back(dest, now_ns);
        return ask_again(dest, now_ns) ? DEST_DO_READ_RECORD | DEST_DO_ASK_SOURCE : 0;
    default:
        return 0;
    }
}

static unsigned
step_ready(struct dest *dest, enum dest_event event, uint64_t now_ns)
{
    switch (event) {
    case DEST_EV_ACCEPT:
    case DEST_EV_RECORD_GRANTED:
        move(dest, DEST_ACCEPTING, now_ns);
        return DEST_DO_ACCEPT | (MUTATE(CONT_BEFORE_HELD) ? DEST_DO_CONT : 0u);
    case DEST_EV_RECORD_MINE:
        return ours(dest, now_ns);
    case DEST_EV_RECORD_OTHER:
        return give_up(dest, now_ns);
    case DEST_EV_QEMU_GONE:
        dest->qemu_gone = true;
        return give_back(dest, now_ns);
    case DEST_EV_ABORT:
        return give_back(dest, now_ns);
    case DEST_EV_SOURCE_LOST:
        return DEST_DO_READ_RECORD;
    case DEST_EV_TICK:
        return ask_again(dest, now_ns) ? DEST_DO_READ_RECORD | DEST_DO_ASK_SOURCE : 0;
    default:
        return 0;
    }
}

/* Only the outcome counts now; what the source says meanwhile comes too late. */
static unsigned
step_accepting(struct dest *dest, enum dest_event event, uint64_t now_ns)
{
    switch (event) {
    case DEST_EV_ACCEPTED:
    case DEST_EV_RECORD_MINE:
        return ours(dest, now_ns);
    case DEST_EV_ACCEPT_FAILED:
        if (dest->qemu_gone)
            return give_up(dest, now_ns);
        move(dest, DEST_READY, now_ns);
        return DEST_DO_READ_RECORD;
    case DEST_EV_RECORD_GRANTED:
        dest->accept_unknown = false;
        return DEST_DO_ACCEPT;
    case DEST_EV_RECORD_THEIRS:
    case DEST_EV_RECORD_OTHER:
        /* The read may be older than the grant, or overlap an accept that is about to succeed. */
        return dest->accept_unknown ? give_up(dest, now_ns) : 0;
    case DEST_EV_QEMU_GONE:
        dest->qemu_gone = true;
        return 0;
    case DEST_EV_ACCEPT_UNKNOWN:
        dest->accept_unknown = true;
        return DEST_DO_READ_RECORD;
    case DEST_EV_TICK:
        return late(dest, dest->deadlines.accept_ms, now_ns) && ask_again(dest, now_ns) ? DEST_DO_READ_RECORD : 0;
    default:
        return 0;
    }
}

static unsigned
step_returning(struct dest *dest, enum dest_event event, uint64_t now_ns)
{
    switch (event) {
    case DEST_EV_RETURNED:
    case DEST_EV_RETURN_FAILED:
    case DEST_EV_RECORD_THEIRS:
    case DEST_EV_RECORD_OTHER:
        return give_up(dest, now_ns);
    case DEST_EV_RECORD_MINE:
        return ours(dest, now_ns);      /* an earlier accept had been carried out after all */
    case DEST_EV_RECORD_GRANTED:
        return DEST_DO_RETURN;
    case DEST_EV_QEMU_GONE:
        dest->qemu_gone = true;
        return 0;
    case DEST_EV_TICK:
        return ask_again(dest, now_ns) ? DEST_DO_READ_RECORD : 0;
    default:
        return 0;
    }
}

/* `cont` has failed, or nobody has said for too long what came of it: again, and then without the memory. */
static unsigned
cont_again(struct dest *dest, uint64_t now_ns)
{
    if (dest->tries++ < dest->deadlines.cont_tries) {
        dest->entered_ns = now_ns;
        dest->extra_ns = 0;
        return DEST_DO_CONT;
    }
    move(dest, DEST_COLD, now_ns);
    return DEST_DO_KILL | DEST_DO_START_COLD | DEST_DO_TELL_COLD;
}

static unsigned
step_starting(struct dest *dest, enum dest_event event, uint64_t now_ns)
{
    switch (event) {
    case DEST_EV_RUNS:
        move(dest, DEST_RUNNING, now_ns);
        return DEST_DO_TELL_RUNS;
    case DEST_EV_CONT_FAILED:
        return cont_again(dest, now_ns);
    case DEST_EV_TICK:
        return late(dest, dest->deadlines.cont_ms, now_ns) ? cont_again(dest, now_ns) : 0;
    case DEST_EV_QEMU_GONE:
        dest->qemu_gone = true;
        move(dest, DEST_COLD, now_ns);
        return DEST_DO_START_COLD | DEST_DO_TELL_COLD;
    default:
        return 0;
    }
}

unsigned
dest_step(struct dest *dest, enum dest_event event, uint64_t now_ns)
{
    switch (dest->state) {
    case DEST_OPENING:   return step_opening(dest, event, now_ns);
    case DEST_RECEIVING: return step_receiving(dest, event, now_ns);
    case DEST_READY:     return step_ready(dest, event, now_ns);
    case DEST_ACCEPTING: return step_accepting(dest, event, now_ns);
    case DEST_RETURNING: return step_returning(dest, event, now_ns);
    case DEST_STARTING:  return step_starting(dest, event, now_ns);
    case DEST_RUNNING:
        /* The source did not hear us, or is told by somebody to abort: the answer is the same. */
        return event == DEST_EV_ACCEPT || event == DEST_EV_ABORT ? DEST_DO_TELL_RUNS : 0;
    case DEST_COLD:
        return event == DEST_EV_ACCEPT || event == DEST_EV_ABORT ? DEST_DO_TELL_COLD : 0;
    case DEST_GONE:
        /* A grant that was on its way when we gave up must not stay with us. */
        return event == DEST_EV_ACCEPT || event == DEST_EV_ABORT ? DEST_DO_RETURN | DEST_DO_TELL_REFUSED : 0;
    }
    return 0;
}

bool
dest_may_run(const struct dest *dest)
{
    return dest->state == DEST_STARTING || dest->state == DEST_RUNNING || dest->state == DEST_COLD;
}

const char *
dest_state_name(enum dest_state state)
{
    static const char *const names[] = {
#define X(name) #name,
        DEST_STATES(X)
#undef X
    };
    return names[state];
}

const char *
dest_event_name(enum dest_event event)
{
    static const char *const names[] = {
#define X(name) #name,
        DEST_EVENTS(X)
#undef X
    };
    return names[event];
}
