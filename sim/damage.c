/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sim/damage.h"

#include "lock/slot_mend_step.h"
#include "sim/client.h"
#include "sim/oracle_private.h"
#include "sim/verdict.h"

#include <string.h>

#define STRIKES_MAX 4

/* Of the first volume. */
static struct {
    unsigned strikes_left;
    bool was_unreadable[SIM_SLOTS_MAX], was_restored[SIM_SLOTS_MAX];
    uint64_t beaten[SIM_SLOTS_MAX]; /* the last daemon of which a BEAT has landed */
} damage;

void
damage_reset(void)
{
    memset(&damage, 0, sizeof damage);
}

static bool
is_state(unsigned slot, const uint8_t *block, struct slot_state *ret_state)
{
    return slot_state_decode(block, (uint16_t)slot, sim.config.geometry.volume_key, ret_state) == 0;
}

static uint64_t
daemon_of(uint32_t generation, uint32_t incarnation)
{
    return (uint64_t)generation << 32 | incarnation;
}

/* --- the fault ------------------------------------------------------------------------------- */

static void
spoil(unsigned place)
{
    uint8_t block[SIM_BLOCK] = { 0 };
    unsigned kind = sim_random(3);

    for (unsigned i = 0; kind > 0 && i < SIM_BLOCK; i += 31)
        block[i] = (uint8_t)sim_random(256);

    TRACE("fault: place %u is damaged%s", place, kind == 2 ? ", and unreadable" : "");
    array_overwrite(place, block, kind == 2);
}

static void
strike(void *arg, uint64_t slot)
{
    unsigned state = SIM_PLACE_STATE + (unsigned)slot, beat = SIM_PLACE_BEAT + (unsigned)slot;

    (void)arg;
    (void)fiber_enter(0);
    if (sim.healing || damage.strikes_left == 0 || array_is_unreadable(state))
        return;

    damage.strikes_left--;
    spoil(state);
    damage.was_unreadable[slot] |= array_is_unreadable(state);

    bool hits_beat = sim_chance(256);
    if (hits_beat)
        spoil(beat);

    /* No host can see a sign of life that is destroyed. */
    const struct slot_state *lost = oracle_slot((unsigned)slot);
    if (hits_beat || damage.beaten[slot] < daemon_of(lost->generation, lost->incarnation))
        verdict_power_lost((unsigned)slot, true, array_block(beat));
}

static void
plan_strike(unsigned slot, uint64_t within_us)
{
    fiber_at(fiber_now_ns() + sim_between_ns(0, within_us), FIBER_NO_HOST, strike, NULL, slot);
}

void
damage_begin(void)
{
    const struct lock_geometry *g = &sim.config.geometry;

    if (sim.seed % 8 != 1 && sim.seed % 8 != 2)
        return;

    damage.strikes_left = 1 + sim_random(STRIKES_MAX);
    plan_strike(sim_random(g->slot_count), 3000ULL * g->lease_ms);
    plan_strike(sim_random(sim.config.hosts), 3000ULL * g->lease_ms);
}

static void
restore(void *arg, uint64_t value)
{
    (void)arg;
    (void)value;
    (void)fiber_enter(0);

    for (unsigned slot = 0; slot < sim.config.geometry.slot_count; slot++) {
        uint8_t block[SIM_BLOCK];
        struct slot_state state;

        if (is_state(slot, array_block(SIM_PLACE_STATE + slot), &state))
            continue;

        TRACE("STATE %u is back", slot);
        slot_state_encode(oracle_slot(slot), block);
        array_overwrite(SIM_PLACE_STATE + slot, block, false);
        damage.was_restored[slot] = true;
        oracle_see_restore(SIM_PLACE_STATE + slot);
    }
}

void
damage_end(uint64_t at_ns)
{
    damage.strikes_left = 0;
    fiber_at(at_ns, FIBER_NO_HOST, restore, NULL, 0);
}

bool
damage_has_hit(unsigned slot)
{
    struct slot_state state;
    return !is_state(slot, array_block(SIM_PLACE_STATE + slot), &state);
}

bool
damage_was_restored(unsigned slot)
{
    return damage.was_restored[slot];
}

bool
damage_is_over(void)
{
    for (unsigned slot = 0; slot < sim.config.geometry.slot_count; slot++)
        if (damage_has_hit(slot))
            return false;
    return true;
}

/* --- the checks ------------------------------------------------------------------------------ */

static bool
any_member_knows_later(const struct slot_state *state)
{
    for (unsigned i = 0; i < sim.config.hosts; i++) {
        if (!sim.hosts[i].up || !oracle_is_member(i))
            continue;
        if (client_lockspace(i)->view.slots[state->slot].generation > state->generation)
            return true;
    }
    return false;
}

/* Returns whether 'new' passes over a generation, and may. */
static bool
passes_over(const struct slot_state *lost, const struct slot_state *new)
{
    bool is_unused = damage.beaten[lost->slot] < daemon_of(lost->generation, 0);

    if (new->state == LOCK_SLOT_FREE && lost->state == LOCK_SLOT_FREE)
        return new->generation >= lost->generation;
    if (new->state == LOCK_SLOT_FREE)
        return is_unused && new->generation > lost->generation;

    /* A restarted daemon had not come as far as its first BEAT. */
    if (new->generation == lost->generation && new->incarnation < lost->incarnation)
        return new->state == LOCK_SLOT_RECOVERING && lost->state == LOCK_SLOT_ACTIVE &&
               damage.beaten[lost->slot] <= daemon_of(new->generation, new->incarnation);

    /* The slot had been freed, which no member has seen: it is recovered once more. */
    return new->state == LOCK_SLOT_RECOVERING && is_unused &&
           lost->generation == slot_generation_next(new->generation) &&
           !any_member_knows_later(new);
}

static void
see_beat(unsigned slot, const uint8_t *data)
{
    struct slot_beat beat;

    if (slot_beat_decode(data, (uint16_t)slot, sim.config.geometry.volume_key, &beat) < 0)
        return;

    uint64_t daemon = daemon_of(beat.generation, beat.incarnation);
    if (daemon > damage.beaten[slot])
        damage.beaten[slot] = daemon;
}

bool
damage_see_write(const struct array_task *task, unsigned place, const uint8_t *old,
                 const uint8_t *data)
{
    unsigned slot = place - SIM_PLACE_STATE;
    struct slot_state new;

    if (fiber_context() != 0)
        return false;
    if (place >= SIM_PLACE_BEAT) {
        see_beat(place - SIM_PLACE_BEAT, data);
        return false;
    }

    if (mend_mark_id(data)) {
        TRACE("STATE %u is marked by host %d", slot, task->sender.host);
        oracle_see_mark(place, data);
        if (!is_state(slot, old, &new))
            return true;

        bool is_blind = task->op == LUN_WRITE && damage.was_unreadable[slot];
        if (oracle_compared_before_restore(place, data))
            damage_end(fiber_now_ns() + sim.config.geometry.lease_ms * SIM_MS); /* once more */
        else if (!is_blind)
            sim_fail("host %d puts a mark over the sound STATE %u", task->sender.host, slot);
        return true;
    }
    if (!is_state(slot, data, &new))
        return false;

    /* What a STATE has just become is what other hosts do not know yet. */
    bool is_news = new.state != oracle_slot(slot)->state;
    if (damage.strikes_left > 0 && sim_chance(is_news ? 400 : 30))
        plan_strike(slot, 30000);

    bool replaces_mark = mend_mark_id(old) || oracle_compared_before_restore(place, data);
    if (!replaces_mark || !passes_over(oracle_slot(slot), &new))
        return false;

    TRACE("STATE %u is repaired as %s %u by host %d", slot, lock_slot_state_name(new.state),
          new.generation, task->sender.host);
    oracle->slots[slot] = new;
    oracle_see_repair(place, data);
    return true;
}
