/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/judge_step.h"

#include "base/clock.h"
#include "base/mutate.h"

#include <assert.h>
#include <string.h>

void
judge_init(struct judge *judge, uint64_t now_ns)
{
    *judge = (struct judge){ .state = JUDGE_ALIVE, .since_ns = now_ns };
}

uint32_t
judge_turn_ms(const struct judge_self *self)
{
    uint32_t turn_ms = JUDGE_PATIENCE_MS + (self->standby ? 0 : JUDGE_TURN_MS * (self->rank + 1));
    /* Exactly half may go on at its turn: with two hosts each is half, and the array lets one win. */
    if (2 * self->heard < self->hosts)
        turn_ms += JUDGE_MINORITY_MS;
    return turn_ms;
}

static unsigned
enter(struct judge *judge, enum judge_state state, uint64_t now_ns)
{
    if (judge->state == state)
        return 0;
    judge->state = state;
    judge->since_ns = now_ns;
    if (state == JUDGE_SUSPECT)
        judge->suspected_ns = now_ns;
    return JUDGE_DO_TELL;
}

/* The state that the two signs give. */
static enum judge_state
signs(const struct judge *judge)
{
    if (judge->beat_late)
        return judge->net_silent || MUTATE(JUDGE_ONE_SIGN) ? JUDGE_SUSPECT : JUDGE_STORAGE_LOST;
    return judge->net_silent ? JUDGE_ISOLATED : JUDGE_ALIVE;
}

static void
count_death(struct judge *judge, uint64_t now_ns)
{
    memmove(judge->deaths_ns + 1, judge->deaths_ns, sizeof judge->deaths_ns - sizeof judge->deaths_ns[0]);
    judge->deaths_ns[0] = now_ns;
    uint64_t oldest = judge->deaths_ns[JUDGE_FLAPS_MAX - 1];
    if (oldest && now_ns - oldest < JUDGE_FLAPS_NS && !judge->quarantined) {
        judge->quarantined = true;
        judge->quarantined_ns = now_ns;
    }
}

static unsigned
died(struct judge *judge, bool by_us, uint64_t now_ns)
{
    unsigned actions = enter(judge, JUDGE_DEAD, now_ns);
    if (actions && !judge->unwitnessed)
        count_death(judge, now_ns);
    judge->orphans_due = !by_us;
    return actions | (by_us ? JUDGE_DO_TAKE_GUESTS : 0);
}

static unsigned
tick(struct judge *judge, const struct judge_self *self, uint64_t now_ns)
{
    uint64_t age_ns = now_ns - judge->since_ns;
    if (judge->state == JUDGE_SUSPECT && self->armed && age_ns >= judge_turn_ms(self) * NS_PER_MS)
        return enter(judge, JUDGE_RECOVERING, now_ns) | JUDGE_DO_RECOVER;
    if (judge->state == JUDGE_DEAD && judge->orphans_due && self->armed &&
        age_ns >= (JUDGE_ORPHANS_MS + judge_turn_ms(self)) * NS_PER_MS) {
        judge->orphans_due = false;
        return JUDGE_DO_TAKE_GUESTS;
    }
    return 0;
}

unsigned
judge_step(struct judge *judge, const struct judge_self *self, enum judge_event event, uint64_t now_ns)
{
    switch (event) {
    case JUDGE_EV_BEAT_LATE:  judge->beat_late = true; break;
    case JUDGE_EV_BEAT_MOVES: judge->beat_late = false; break;
    case JUDGE_EV_NET_SILENT: judge->net_silent = true; break;
    case JUDGE_EV_NET_HEARD:  judge->net_silent = false; break;
    case JUDGE_EV_JOINED:
        judge->beat_late = false;
        judge->orphans_due = false;
        return enter(judge, signs(judge), now_ns);
    case JUDGE_EV_LEFT:
        judge->beat_late = false;
        return enter(judge, JUDGE_GONE, now_ns);
    case JUDGE_EV_RECOVERED:
        return died(judge, true, now_ns);
    case JUDGE_EV_RECOVERED_ELSEWHERE:
        return judge->state == JUDGE_DEAD ? 0 : died(judge, false, now_ns);
    case JUDGE_EV_RECOVER_FAILED:
        /* It beats again, or the array is slow: look at the signs anew; a turn later we try again. */
        return judge->state == JUDGE_RECOVERING ? enter(judge, signs(judge), now_ns) : 0;
    case JUDGE_EV_TICK:
        return tick(judge, self, now_ns);
    }
    /* A recovery that has begun is finished or fails; the dead and the gone come back by joining. */
    if (judge->state == JUDGE_RECOVERING || judge->state == JUDGE_DEAD || judge->state == JUDGE_GONE)
        return 0;
    return enter(judge, signs(judge), now_ns) | tick(judge, self, now_ns);
}

void
judge_release(struct judge *judge)
{
    judge->quarantined = false;
    judge->quarantined_ns = 0;
    memset(judge->deaths_ns, 0, sizeof judge->deaths_ns);
}

const char *
judge_state_name(enum judge_state state)
{
    static const char *const names[] = { "alive", "isolated", "storage-lost", "suspect", "recovering", "dead", "gone" };
    assert(state <= JUDGE_GONE);
    return names[state];
}
