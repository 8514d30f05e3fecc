/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lock/beat_step.h"

#include "base/mutate.h"
#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

struct beat_out {
    struct beat_action *actions;
    unsigned count;
};

static const unsigned peer_moves[] = {
    [BEAT_ABSENT] = 1u << BEAT_ALIVE,
    [BEAT_ALIVE] = 1u << BEAT_LATE | 1u << BEAT_ABSENT,
    [BEAT_LATE] = 1u << BEAT_ALIVE | 1u << BEAT_DUE | 1u << BEAT_ABSENT,
    [BEAT_DUE] = 1u << BEAT_ALIVE | 1u << BEAT_LATE | 1u << BEAT_ABSENT,
};

static void
beat_invariant(const struct beat_state *state, uint64_t now_ns)
{
    assert(state->lease_start_ns <= now_ns && state->streak_since_ns <= now_ns && state->scanned_ns <= now_ns);
    for (unsigned i = 0; i < state->config.slot_count; i++) {
        const struct beat_peer *peer = &state->peers[i];
        assert(peer->phase == BEAT_ABSENT || peer->state.state != LOCK_SLOT_FREE);
        assert(peer->phase != BEAT_DUE || peer->due_since_ns != 0);
        assert(peer->phase == BEAT_ABSENT || i != state->config.self.slot);
        assert(peer->still_since_ns <= now_ns);
    }
}

static void
beat_move(struct beat_peer *peer, enum beat_peer_phase phase)
{
    assert(peer_moves[peer->phase] & 1u << phase);
    peer->phase = phase;
}

static void
beat_out(struct beat_out *out, enum beat_act act, unsigned slot, uint32_t generation, int error)
{
    assert(out->count < BEAT_ACTIONS_MAX);
    out->actions[out->count++] = (struct beat_action){ .act = act, .slot = slot, .generation = generation, .error = error };
}

static void
beat_lose(struct beat_state *state, struct beat_out *out, int error)
{
    if (state->lost != 0)
        return;
    state->lost = error;
    beat_out(out, BEAT_ACT_LOST, state->config.self.slot, state->config.self.generation, error);
}

static bool
beat_has_slot(const struct beat_state *state)
{
    return state->config.self.slot != LOCK_SLOT_NONE;
}

/* It has had all the time that an outage could excuse (timeouts.h, 3). */
static bool
beat_is_overdue(const struct beat_state *state, const struct beat_peer *peer)
{
    return peer->observed_ns >= state->config.dead_ns + state->config.grace_ns;
}

/* The others may have had the same trouble: they get time again. */
static void
beat_start_anew(struct beat_state *state, uint64_t now_ns)
{
    if (MUTATE(JUDGE_AFTER_GAP))
        return;
    state->streak_since_ns = now_ns;
    for (unsigned i = 0; i < state->config.slot_count; i++) {
        state->peers[i].still_since_ns = now_ns;
        if (beat_is_overdue(state, &state->peers[i]))
            continue;
        state->peers[i].due_since_ns = 0;
        if (state->peers[i].phase == BEAT_DUE)
            beat_move(&state->peers[i], BEAT_LATE);
    }
}

uint64_t
beat_lease_end_ns(const struct beat_state *state)
{
    return state->lost ? 0 : state->lease_start_ns + state->config.lease_ns;
}

void
beat_voice(const struct beat_state *state, uint64_t silent, struct netlease_voice *ret_voice)
{
    const struct beat_config *config = &state->config;
    uint64_t end_ns = beat_lease_end_ns(state);
    *ret_voice = (struct netlease_voice){ 0 };
    if (!end_ns)
        return;
    *ret_voice = (struct netlease_voice){ .start_ns = state->lease_start_ns, .sure_ns = end_ns, .until_ns = end_ns };
    if (!config->network_counts)
        return;
    ret_voice->sure_ns = state->lease_start_ns + config->suspect_ns - config->suspect_ns / 16;
    for (unsigned i = 0; i < config->slot_count; i++)
        if (i != config->self.slot && state->peers[i].phase != BEAT_ABSENT && (state->peers[i].silent || silent >> i & 1))
            ret_voice->until_ns = ret_voice->sure_ns;
}

/* --- judging ------------------------------------------------------------------------------------------------------ */

static bool
beat_recoverer_is_over(const struct beat_state *state, const struct slot_state *slot)
{
    struct lock_view view;
    beat_view(state, &view);
    if (lock_host_equal(slot->recoverer, state->config.self))
        return true;                        /* ours, of before a restart, or tried again after an error */
    return lock_view_life(&view, slot->recoverer) == LOCK_LIFE_GONE;     /* recover_step.h says why fenced is not enough */
}

/* How long 'peer' stood still for sure: until the last good scan began, not until now. */
static uint64_t
beat_still_ns(const struct beat_state *state, const struct beat_peer *peer)
{
    return state->looked_ns > peer->still_since_ns ? state->looked_ns - peer->still_since_ns : 0;
}

bool
beat_may_recover(const struct beat_state *state, unsigned slot, uint32_t generation, uint64_t now_ns)
{
    const struct beat_config *config = &state->config;
    if (state->lost || state->suspended_ns || !beat_has_slot(state) || slot >= config->slot_count || slot == config->self.slot)
        return false;
    const struct beat_peer *peer = &state->peers[slot];
    if (!peer->seen || peer->state.generation != generation || peer->state.state == LOCK_SLOT_FREE)
        return false;
    /* Our own I/O must have been good for as long as we judge, up to this moment. */
    if (state->scanned_ns == 0 || now_ns - state->scanned_ns > config->gap_ns)
        return false;
    if (peer->state.state == LOCK_SLOT_RECOVERING)
        return beat_recoverer_is_over(state, &peer->state);
    if ((config->network_counts && peer->forced_generation == generation) || beat_is_overdue(state, peer))
        return true;
    if (peer->away && now_ns - state->resumed_ns < config->grace_ns && !MUTATE(NO_GRACE))
        return false;
    uint64_t still_ns = beat_still_ns(state, peer);
    uint64_t good_ns = state->looked_ns > state->streak_since_ns ? state->looked_ns - state->streak_since_ns : 0;
    if (still_ns >= config->dead_ns && good_ns >= config->dead_ns)
        return true;
    bool silent = peer->silent && now_ns < peer->silent_until_ns;
    bool suspect = (config->network_counts && silent) || peer->observed_ns >= config->dead_ns;
    return suspect && still_ns >= config->suspect_ns && good_ns >= config->suspect_ns;
}

bool
beat_may_recover_now(const struct beat_state *state, const struct slot_state *seen, uint64_t now_ns)
{
    return beat_may_recover(state, seen->slot, seen->generation, now_ns)
        && state->peers[seen->slot].state.incarnation == seen->incarnation;
}

/* How long to wait for our turn, so that not everybody recovers the same host. */
static uint64_t
beat_turn_ns(const struct beat_state *state)
{
    unsigned rank = 0, others = 0, heard = 0;
    for (unsigned i = 0; i < state->config.slot_count; i++) {
        const struct beat_peer *peer = &state->peers[i];
        if (peer->phase != BEAT_ALIVE)
            continue;
        others++;
        if (!peer->silent)
            heard++;
        if (i < state->config.self.slot && !peer->silent)
            rank++;
    }
    uint64_t turn_ns = rank * (state->config.beat_ns / 2);
    return 2 * heard < others ? turn_ns + 2 * state->config.beat_ns : turn_ns;
}

static void
beat_judge_peer(struct beat_state *state, unsigned slot, uint64_t now_ns, struct beat_out *out)
{
    struct beat_peer *peer = &state->peers[slot];
    const struct beat_config *config = &state->config;
    uint32_t generation = peer->state.generation;
    if (peer->phase == BEAT_ALIVE) {
        bool late = beat_still_ns(state, peer) >= config->suspect_ns || beat_is_overdue(state, peer);
        if (peer->state.state != LOCK_SLOT_RECOVERING && !late)
            return;
        beat_move(peer, BEAT_LATE);
        beat_out(out, BEAT_ACT_LATE, slot, generation, 0);
    }
    if (peer->phase == BEAT_LATE || peer->phase == BEAT_DUE) {
        if (!beat_may_recover(state, slot, generation, now_ns)) {
            if (peer->phase == BEAT_DUE)
                beat_move(peer, BEAT_LATE);
            peer->due_since_ns = 0;
            return;
        }
        if (peer->phase == BEAT_LATE) {
            beat_move(peer, BEAT_DUE);
            peer->due_since_ns = now_ns;
        }
        if (now_ns - peer->due_since_ns >= beat_turn_ns(state))
            beat_out(out, BEAT_ACT_RECOVER, slot, generation, 0);
    }
}

static void
beat_judge(struct beat_state *state, uint64_t now_ns, struct beat_out *out)
{
    if (state->lost || state->scanned_ns == 0)
        return;
    for (unsigned i = 0; i < state->config.slot_count; i++)
        if (state->peers[i].phase != BEAT_ABSENT)
            beat_judge_peer(state, i, now_ns, out);
}

/* --- events ------------------------------------------------------------------------------------------------------- */

static void
beat_check_lease(struct beat_state *state, uint64_t now_ns, struct beat_out *out)
{
    const struct beat_config *config = &state->config;
    if (!beat_has_slot(state) || state->lost)
        return;
    bool expired = now_ns >= beat_lease_end_ns(state);
    if (state->suspended_ns ? now_ns - state->suspended_ns >= config->suspend_ns : expired && config->suspend_ns == 0) {
        beat_lose(state, out, BOT_ELEASE);
        return;
    }
    if (!expired || state->expired)
        return;
    state->expired = true;
    state->lapses++;
    state->lapsed_ns = now_ns;
    for (unsigned i = 0; i < config->slot_count; i++)
        state->peers[i].away = 2;               /* the first move that we see may be from before its own outage */
    if (!state->suspended_ns)
        beat_out(out, BEAT_ACT_SUSPENDED, config->self.slot, config->self.generation, 0);
    state->suspended_ns = state->suspended_ns ? state->suspended_ns : now_ns;
}

static void
beat_on_proven(struct beat_state *state, uint32_t lapse, uint64_t now_ns, struct beat_out *out)
{
    beat_check_lease(state, now_ns, out);
    if (state->lost || !state->suspended_ns || state->expired || lapse != state->lapses)
        return;
    state->suspended_ns = 0;
    state->resumed_ns = now_ns;
    beat_out(out, BEAT_ACT_RESUMED, state->config.self.slot, state->config.self.generation, 0);
}

static void
beat_on_renewed(struct beat_state *state, uint64_t start_ns, uint64_t now_ns, struct beat_out *out)
{
    assert(start_ns <= now_ns);
    state->renewed = true;
    if (!MUTATE(LEASE_COMES_BACK))
        beat_check_lease(state, now_ns, out);   /* a renewal that ends after the lease comes too late */
    if (!state->lost && start_ns > state->lease_start_ns)
        state->lease_start_ns = start_ns;
    state->expired = state->expired && now_ns >= beat_lease_end_ns(state);
}

/* Our own slot must be as we left it. */
static void
beat_see_self(struct beat_state *state, const struct beat_sight *sight, struct beat_out *out)
{
    struct beat_peer *self = &state->peers[state->config.self.slot];
    if (!sight->state_valid)
        return;
    self->seen = true;
    self->state = sight->state;
    bool mine = sight->state.state == LOCK_SLOT_ACTIVE && sight->state.generation == state->config.self.generation
        && sight->state.incarnation == state->config.incarnation;
    if (!mine)
        beat_lose(state, out, BOT_EFENCED);
}

/*
 * Another host may have fenced, replayed and freed between two looks of ours, so that RECOVERING was never seen.  Who leaves
 * beats to its end and can be heard; who was recovered stood still for suspect_ms in its recoverer's eyes, which see it stand
 * still a little earlier or later than ours.
 */
static void
beat_see_absent(const struct beat_state *state, struct beat_peer *peer, unsigned slot, struct beat_out *out)
{
    if (peer->phase == BEAT_ABSENT)
        return;
    bool recovered = peer->state.state == LOCK_SLOT_RECOVERING || peer->phase != BEAT_ALIVE || peer->silent ||
                     peer->forced_generation == peer->state.generation ||
                     beat_still_ns(state, peer) >= state->config.suspect_ns / 2;
    beat_out(out, recovered ? BEAT_ACT_RECOVERED : BEAT_ACT_LEFT, slot, peer->state.generation, 0);
    beat_move(peer, BEAT_ABSENT);
    peer->matches = false;
    peer->moved_ns = 0;
    peer->due_since_ns = 0;
    peer->silent = false;
}

static void
beat_see_moving(struct beat_peer *peer, unsigned slot, uint64_t now_ns, bool by_beat, struct beat_out *out)
{
    peer->still_since_ns = peer->counted_ns = now_ns;
    peer->observed_ns = 0;
    if (by_beat)
        peer->moved_ns = now_ns;
    if (peer->state.state == LOCK_SLOT_RECOVERING)
        return;                                 /* a fenced host that still tries: late, or due, all the same */
    peer->due_since_ns = 0;
    if (peer->phase == BEAT_LATE || peer->phase == BEAT_DUE) {
        beat_move(peer, BEAT_ALIVE);
        beat_out(out, BEAT_ACT_BACK, slot, peer->state.generation, 0);
    }
}

static void
beat_see_beat(struct beat_peer *peer, const struct beat_sight *sight, unsigned slot, uint64_t now_ns, struct beat_out *out)
{
    bool matches = sight->beat_valid && sight->beat_generation == peer->state.generation
        && sight->beat_incarnation == peer->state.incarnation;
    if (!matches || (peer->matches && sight->beat_sequence <= peer->sequence))
        return;                                 /* nothing new; an old block that landed late is no news either */
    peer->matches = true;
    peer->sequence = sight->beat_sequence;
    beat_see_moving(peer, slot, now_ns, true, out);
}

static void
beat_see_peer(struct beat_state *state, const struct beat_sight *sight, unsigned slot, uint64_t now_ns, struct beat_out *out)
{
    struct beat_peer *peer = &state->peers[slot];
    if (state->looked_ns > state->lapsed_ns && peer->away > 0 && sight->beat_valid && sight->beat_sequence > peer->sequence && peer->matches)
        peer->away--;
    if (!sight->state_valid) {          /* the life that we know may go on all the same */
        if (peer->phase != BEAT_ABSENT)
            beat_see_beat(peer, sight, slot, now_ns, out);
        return;
    }
    const struct slot_state *seen = &sight->state;
    bool same_life = peer->phase != BEAT_ABSENT && peer->state.generation == seen->generation
        && seen->state != LOCK_SLOT_FREE;
    if (!same_life)
        beat_see_absent(state, peer, slot, out);
    bool restarted = same_life && peer->state.incarnation != seen->incarnation;
    if (same_life && memcmp(peer->state.host_uuid, seen->host_uuid, 16) != 0 && !MUTATE(WORD_OF_SLOT)) {
        peer->silent = false;               /* an heir: what was said is about the dead host */
        peer->forced_generation = 0;
    }
    peer->state = *seen;
    peer->seen = true;
    if (seen->state == LOCK_SLOT_FREE)
        return;
    if (!same_life) {
        beat_move(peer, BEAT_ALIVE);
        peer->matches = false;
        peer->still_since_ns = peer->counted_ns = now_ns;
        peer->observed_ns = 0;
        beat_out(out, BEAT_ACT_JOINED, slot, seen->generation, 0);
    } else if (restarted) {
        peer->matches = false;
        beat_see_moving(peer, slot, now_ns, false, out);
    }
    beat_see_beat(peer, sight, slot, now_ns, out);
}

/* What the time from 'from_ns' to the start of a good scan counts for. */
static uint64_t
beat_credit_ns(const struct beat_state *state, uint64_t from_ns, uint64_t start_ns)
{
    return state->renewed && start_ns > from_ns ? MIN_OF(start_ns - from_ns, state->config.gap_ns) : 0;
}

static void
beat_add_up(struct beat_state *state, uint64_t start_ns)
{
    state->observed_ns += beat_credit_ns(state, state->looked_ns, start_ns);
    for (struct beat_peer *peer = state->peers; peer < state->peers + state->config.slot_count; peer++) {
        peer->observed_ns += state->suspended_ns ? 0 : beat_credit_ns(state, peer->counted_ns, start_ns);
        peer->counted_ns = MAX_OF(peer->counted_ns, start_ns);
    }
    state->renewed = false;
}

static void
beat_see_damage(struct beat_peer *peer, const struct beat_sight *sight, uint64_t now_ns)
{
    if (sight->state_damaged) {
        if (!peer->damaged_ns)
            peer->damaged_ns = now_ns;
        peer->damaged_for_ns = now_ns - peer->damaged_ns;
    } else if (sight->state_valid) {
        peer->damaged_ns = peer->damaged_for_ns = 0;
    }
}

uint64_t
beat_damaged_slots(const struct beat_state *state)
{
    uint64_t slots = 0;
    for (unsigned i = 0; i < state->config.slot_count; i++)
        if (state->peers[i].damaged_for_ns >= state->config.suspect_ns)
            slots |= 1ull << i;
    return slots;
}

static void
beat_on_scanned(struct beat_state *state, const struct beat_event *event, uint64_t now_ns, struct beat_out *out)
{
    /* From the end of the scan before to the start of this one nobody looked; the scan itself may have been slow too. */
    if (state->scanned_ns == 0 || now_ns - state->scanned_ns > state->config.gap_ns)
        beat_start_anew(state, now_ns);
    beat_add_up(state, event->start_ns);
    state->scanned_ns = now_ns;
    state->looked_ns = event->start_ns;
    bool whole = true;
    for (unsigned i = 0; i < state->config.slot_count; i++) {
        whole = whole && event->sights[i].state_valid;
        beat_see_damage(&state->peers[i], &event->sights[i], now_ns);
        if (beat_has_slot(state) && i == state->config.self.slot)
            beat_see_self(state, &event->sights[i], out);
        else
            beat_see_peer(state, &event->sights[i], i, now_ns, out);
    }
    if (whole)
        state->whole_ns = event->start_ns;
}

unsigned
beat_step(struct beat_state *state, const struct beat_event *event, uint64_t now_ns,
          struct beat_action ret_actions[BEAT_ACTIONS_MAX])
{
    struct beat_out out = { .actions = ret_actions };
    switch (event->kind) {
    case BEAT_EVENT_TICK:
        break;
    case BEAT_EVENT_RENEWED:
        beat_on_renewed(state, event->start_ns, now_ns, &out);
        break;
    case BEAT_EVENT_RENEW_FAILED:
    case BEAT_EVENT_SCAN_FAILED:
        beat_start_anew(state, now_ns);
        break;
    case BEAT_EVENT_SCANNED:
        beat_on_scanned(state, event, now_ns, &out);
        break;
    case BEAT_EVENT_FENCED:
        beat_lose(state, &out, event->error);
        break;
    case BEAT_EVENT_NETWORK:
        assert(event->slot < LOCK_SLOTS_MAX);
        state->peers[event->slot].silent = event->silent_until_ns != 0;
        state->peers[event->slot].silent_until_ns = event->silent_until_ns;
        break;
    case BEAT_EVENT_PROVEN:
        beat_on_proven(state, event->lapse, now_ns, &out);
        break;
    }
    beat_check_lease(state, now_ns, &out);
    if (event->kind == BEAT_EVENT_SCANNED || event->kind == BEAT_EVENT_NETWORK)
        beat_judge(state, now_ns, &out);        /* nothing else is news of the others */
    beat_invariant(state, now_ns);
    return out.count;
}

void
beat_init(struct beat_state *state, const struct beat_config *config, uint64_t lease_start_ns)
{
    assert(config->slot_count >= 1 && config->slot_count <= LOCK_SLOTS_MAX);
    assert(config->gap_ns < config->suspect_ns && config->suspect_ns < config->lease_ns
           && config->lease_ns < config->dead_ns);
    *state = (struct beat_state){
        .config = *config, .lease_start_ns = lease_start_ns, .streak_since_ns = lease_start_ns,
    };
}

void
beat_view(const struct beat_state *state, struct lock_view *ret_view)
{
    *ret_view = (struct lock_view){ 0 };
    for (unsigned i = 0; i < state->config.slot_count; i++) {
        if (!state->peers[i].seen)
            continue;
        ret_view->slots[i].state = state->peers[i].state.state;
        ret_view->slots[i].generation = state->peers[i].state.generation;
    }
}
