/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/health/isolation_step.h"

#include "base/scope.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

static void
enter(struct isolation_state *state, enum isolation_phase phase, uint64_t now_ms)
{
    state->phase = phase;
    state->entered_ms = now_ms;
    if (!isolation_is_leaving(state))
        state->taker[0] = '\0';
}

/* Each attempt pauses the guest, so they become rarer. */
static void
fail(struct isolation_state *state, uint64_t now_ms)
{
    unsigned doublings = MIN_OF(state->failures, ISOLATION_DOUBLINGS_MAX);
    state->retry_ms = now_ms + ((uint64_t)ISOLATION_RETRY_MS << doublings);
    state->failures++;
    enter(state, ISOLATION_HERE, now_ms);
}

static bool
may_offer(const struct isolation_state *state, const struct isolation_facts *facts, uint64_t now_ms)
{
    if (facts->guest != ISOLATION_GUEST_RUNS || !facts->may_leave || facts->others_leave)
        return false;
    return now_ms - state->unreachable_ms >= ISOLATION_OFFER_MS && now_ms >= state->retry_ms;
}

bool
isolation_is_fresh(const struct isolation_state *state, uint64_t asked_ms, uint64_t now_ms)
{
    return state->phase == ISOLATION_OFFERED && asked_ms >= state->entered_ms &&
           asked_ms <= now_ms && now_ms - asked_ms <= ISOLATION_FRESH_MS;
}

static enum isolation_action
step_here(struct isolation_state *state, const struct isolation_facts *facts, uint64_t now_ms)
{
    if (facts->guest == ISOLATION_GUEST_DOWN || !facts->is_unreachable)
        return ISOLATION_FORGET;

    enum isolation_phase phase = may_offer(state, facts, now_ms) ? ISOLATION_OFFERED
                                                                 : ISOLATION_HERE;
    if (phase != state->phase)
        enter(state, phase, now_ms);
    if (!facts->taker || !isolation_is_fresh(state, facts->accepted_ms, now_ms)) {
        state->taker[0] = '\0';
        return ISOLATION_WAIT;
    }

    if (strcmp(state->taker, facts->taker) != 0) {
        snprintf(state->taker, sizeof state->taker, "%s", facts->taker);
        state->first_accepted_ms = facts->accepted_ms;
    }
    if (facts->accepted_ms < state->first_accepted_ms + ISOLATION_STEADY_MS)
        return ISOLATION_WAIT;

    enter(state, ISOLATION_SAVING, now_ms);
    return ISOLATION_SUSPEND;
}

static enum isolation_action
step_saving(struct isolation_state *state, const struct isolation_facts *facts, uint64_t now_ms)
{
    if (facts->is_saving)
        return !facts->is_unreachable || facts->has_lost_taker ? ISOLATION_CANCEL : ISOLATION_WAIT;

    if (facts->guest == ISOLATION_GUEST_DOWN)
        enter(state, ISOLATION_LEFT, now_ms);
    else
        fail(state, now_ms);
    return ISOLATION_WAIT;
}

static enum isolation_action
step_left(struct isolation_state *state, const struct isolation_facts *facts, uint64_t now_ms)
{
    if (facts->guest == ISOLATION_GUEST_RUNS) {
        fail(state, now_ms);
        return ISOLATION_WAIT;
    }

    bool is_over = facts->is_settled || now_ms - state->entered_ms >= ISOLATION_LEFT_MS;
    return is_over ? ISOLATION_FORGET : ISOLATION_WAIT;
}

enum isolation_action
isolation_step(struct isolation_state *state, const struct isolation_facts *facts, uint64_t now_ms)
{
    assert(now_ms);
    assert(!facts->is_saving || state->phase == ISOLATION_SAVING);

    if (!facts->is_unreachable)
        state->unreachable_ms = 0;
    else if (!state->unreachable_ms)
        state->unreachable_ms = now_ms;

    switch (state->phase) {
    case ISOLATION_SAVING:
        return step_saving(state, facts, now_ms);
    case ISOLATION_LEFT:
        return step_left(state, facts, now_ms);
    default:
        return step_here(state, facts, now_ms);
    }
}
