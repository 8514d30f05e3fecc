/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/backup/integrity_step.h"

#include "base/scope.h"

#include <assert.h>

#define FRESH_S 5              /* a schedule of this age decides a repair */
#define FILLING_S 5            /* deleted files may still be giving their space back */
#define FAILED_ASK_S 30        /* until the next attempt */
#define LOOK_S 600             /* between two reads of the schedule */
#define PAUSE_S UINT64_C(3600) /* before a scrub, and between two attempts at a repair */

static bool
may(const struct integrity_state *state, enum integrity_action action, uint64_t now_s)
{
    return !state->is_busy[action] && now_s >= state->rests_until_s[action];
}

static bool
is_younger(const struct integrity_state *state, uint64_t now_s, uint64_t limit_s)
{
    return state->read_s && !state->is_outdated && now_s - state->read_s <= limit_s;
}

/* A record from far in the future was made with a wrong clock. */
static bool
is_scrub_due(const struct integrity_state *state, const struct integrity_facts *facts)
{
    const struct integrity_schedule *schedule = &state->schedule;
    uint64_t distance_s = MAX_OF(facts->wall_s, schedule->ended_s) -
                          MIN_OF(facts->wall_s, schedule->ended_s);

    return schedule->every_s && distance_s >= schedule->every_s &&
           facts->now_s - state->since_s >= MIN_OF(schedule->every_s, PAUSE_S);
}

static enum integrity_action
choose(struct integrity_state *state, const struct integrity_facts *facts)
{
    uint64_t now_s = facts->now_s;
    bool is_filling = facts->is_filling && now_s - state->filling_since_s >= FILLING_S;
    if (facts->is_first && is_filling && may(state, INTEGRITY_RELEASE, now_s)) {
        state->rests_until_s[INTEGRITY_RELEASE] = now_s + LOOK_S;
        return INTEGRITY_RELEASE;
    }

    bool wants_repair = facts->has_damaged_guest && may(state, INTEGRITY_REPAIR, now_s);
    if (wants_repair && !is_younger(state, now_s, FRESH_S))
        return INTEGRITY_ASK;
    if (wants_repair && state->schedule.every_s)
        return INTEGRITY_REPAIR;
    if (wants_repair)
        state->rests_until_s[INTEGRITY_REPAIR] = now_s + LOOK_S;

    if (!facts->is_first || !may(state, INTEGRITY_SCRUB, now_s))
        return INTEGRITY_WAIT;
    if (is_younger(state, now_s, LOOK_S))
        return is_scrub_due(state, facts) ? INTEGRITY_SCRUB : INTEGRITY_WAIT;

    bool has_begun = state->read_s || state->is_outdated || now_s - state->since_s >= LOOK_S;
    return has_begun ? INTEGRITY_ASK : INTEGRITY_WAIT;
}

enum integrity_action
integrity_step(struct integrity_state *state, const struct integrity_facts *facts)
{
    if (!facts->is_filling)
        state->rests_until_s[INTEGRITY_RELEASE] = state->filling_since_s = 0;
    else if (!state->filling_since_s)
        state->filling_since_s = facts->now_s;
    if (state->is_outdated)
        state->rests_until_s[INTEGRITY_REPAIR] = 0;

    enum integrity_action action = choose(state, facts);
    if (action == INTEGRITY_WAIT || (action == INTEGRITY_ASK && !may(state, action, facts->now_s)))
        return INTEGRITY_WAIT;

    if (action == INTEGRITY_ASK) {
        state->read_s = 0;
        state->is_outdated = false;
    }
    state->is_busy[action] = true;
    return action;
}

void
integrity_ended(struct integrity_state *state, enum integrity_action action,
                const struct integrity_schedule *schedule, uint64_t now_s)
{
    assert(state->is_busy[action]);
    state->is_busy[action] = false;

    if (action == INTEGRITY_SCRUB) {
        state->since_s = now_s;
        state->is_outdated = true;
    } else if (action == INTEGRITY_ASK && schedule) {
        state->schedule = *schedule;
        state->read_s = now_s;
    } else if (action == INTEGRITY_ASK) {
        state->rests_until_s[INTEGRITY_ASK] = now_s + FAILED_ASK_S;
        state->is_outdated = true;
    }
}

bool
integrity_retries(struct integrity_state *state, uint64_t now_s)
{
    if (now_s - state->retried_s < PAUSE_S)
        return false;

    state->retried_s = now_s;
    return true;
}
