/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Carries out past_step.h. */
#include "lock/past.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"

#include <errno.h>

#define SEQUENCE_BITS 40 /* of past.coverable; 600 years of heartbeats */
#define SEQUENCE_MASK ((UINT64_C(1) << SEQUENCE_BITS) - 1)

static uint32_t
count_breaks(const struct lockspace *ls)
{
    return ls->resets + ls->past.path_events;
}

static uint64_t
pack(uint64_t sequence, uint32_t breaks)
{
    return (uint64_t)breaks << SEQUENCE_BITS | (sequence & SEQUENCE_MASK);
}

static void
give_up(struct lockspace *ls)
{
    ls_lose(ls, BOT_EREVERTED,
            "the LUN has gone back in time, as when the array reverts it to a snapshot: it lacks "
            "what this host had written");
}

/* --- BEAT ------------------------------------------------------------------------------------ */

static void
raise_durable(struct lockspace *ls, uint64_t sequence)
{
    uint64_t known = ls->past.durable;

    while (sequence > known && !atomic_compare_exchange_weak(&ls->past.durable, &known, sequence))
        ;
}

uint64_t
ls_past_flush_covers(const struct lockspace *ls)
{
    return ls->past.coverable;
}

void
ls_past_flushed(struct lockspace *ls, uint64_t covers)
{
    /* After a break, the BEAT may have been gone before the flush. */
    if (covers == pack(covers, count_breaks(ls)))
        raise_durable(ls, covers & SEQUENCE_MASK);
}

void
ls_past_beat_begins(struct lockspace *ls)
{
    ls->past.sent_breaks = count_breaks(ls);
}

/* The next daemon does not get our doubts, so it gets no sequence that one of them could undo. */
static void
hand_on(struct lockspace *ls)
{
    const struct past *beats = &ls->past.beats;
    uint64_t patience = ls->patience_ms / ls->geometry.beat_interval_ms;
    uint64_t durable = ls->past.durable;

    if (!ls->past.handed_on)
        return;
    if (beats->doubt_count == 0 || durable > beats->doubts[beats->doubt_count - 1].last + patience)
        *ls->past.handed_on = durable;
}

void
ls_past_beat_ends(struct lockspace *ls, int result)
{
    /* A multipath device may have sent any heartbeat twice, and does not say which. */
    if (result < 0 || ls->lun->info.kernel_resends)
        past_doubt(&ls->past.beats, ls->sequence);
    if (result < 0)
        return;

    past_written(&ls->past.beats, ls->sequence, ls->past.sent_breaks);
    ls->past.coverable = pack(ls->sequence, ls->past.sent_breaks);
    if (!ls->lun->info.volatile_cache)
        raise_durable(ls, ls->sequence);
    hand_on(ls);
}

void
ls_past_see_beat(struct lockspace *ls, const uint8_t *block)
{
    const struct past_look look = {
        .generation = ls->self.generation,
        .incarnation = ls->incarnation,
        .durable = ls->past.durable,
        .breaks = count_breaks(ls),
        .is_volatile = ls->lun->info.volatile_cache,
        .is_silent = ls->lun->info.reach == LUN_REACH_BLOCK,
    };
    struct slot_beat seen;

    /* A damaged one says nothing, and the next heartbeat repairs it. */
    if (slot_beat_decode(block, ls->self.slot, ls->geometry.volume_key, &seen) < 0)
        return;

    enum past_verdict verdict = past_see_beat(&ls->past.beats, &look, &seen);
    if (verdict == PAST_REVERTED && !MUTATE(OLD_BEAT_IGNORED))
        give_up(ls);
    if (verdict == PAST_FORGOTTEN)
        ls_power_forgotten(ls);
}

int
ls_past_look(struct lockspace *ls, ls_runner *run)
{
    _Alignas(LOCK_PLACE_BYTES) uint8_t block[LOCK_PLACE_BYTES];
    struct iovec iov = { block, ls->block_bytes };
    struct lun_io io = {
        .op = LUN_READ,
        .offset = ls->geometry.beat_offset + ls->self.slot * (uint64_t)LOCK_PLACE_BYTES,
        .iov = &iov,
        .iovcnt = 1,
    };

    int r = run(ls, ls->beat_queue, &io);
    if (r < 0)
        return r == BOT_EMEDIUM ? 0 : r;

    ls_past_see_beat(ls, block);
    return ls->lost == BOT_EREVERTED ? BOT_EREVERTED : 0;
}

void
ls_past_looked(struct lockspace *ls)
{
    ls->past.looked_resets = ls->resets;
    ls->past.looked_ns = clock_now_ns();
    ls->past.was_shut_out = false;
}

void
ls_past_shut_out(struct lockspace *ls)
{
    ls->past.was_shut_out = true;
}

bool
ls_past_holds_writes(struct lockspace *ls)
{
    uint64_t looked_ns = ls->past.looked_ns;
    if (ls->geometry.lockop != LOCK_BY_RESERVE6 || !looked_ns || ls->beat_stop || ls->lost)
        return false;

    bool is_overdue = clock_now_ns() > looked_ns + ls->geometry.beat_interval_ms * NS_PER_MS;
    if (ls->past.looked_resets == ls->resets && !(ls->past.was_shut_out && is_overdue))
        return false;

    ls_beat_kick(ls);
    return true;
}

/* --- STATE ----------------------------------------------------------------------------------- */

struct slot_state
ls_past_own(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    return ls->own;
}

void
ls_past_see_state(struct lockspace *ls, const struct slot_state *own, const struct slot_state *seen)
{
    if (!ls->beat_started) /* 'own' may be only what a joining host hopes for */
        return;
    if (past_state_is_older(own, seen) && !MUTATE(OLD_STATE_IGNORED))
        give_up(ls);
}

/* --- a restarted daemon ---------------------------------------------------------------------- */

int
ls_past_look_back(struct lockspace *ls, const struct lockspace_options *options)
{
    struct slot_state state;
    struct slot_beat beat;

    if (!options->ended_incarnation)
        return 0;

    int r = ls_read_state(ls, options->ended.slot, &state);
    if (r < 0)
        return slot_is_damaged(r) ? 0 : r;
    if (state.generation != options->ended.generation)
        return state.generation < options->ended.generation ? BOT_EREVERTED : 0;
    if (state.incarnation < options->ended_incarnation)
        return BOT_EREVERTED;
    if (state.incarnation > options->ended_incarnation || !options->durable_beat)
        return 0;

    r = ls_read_beat(ls, options->ended.slot, &beat);
    if (r < 0)
        return slot_is_damaged(r) ? 0 : r;

    bool is_its = beat.generation == state.generation && beat.incarnation == state.incarnation;
    return is_its && beat.sequence < *options->durable_beat ? BOT_EREVERTED : 0;
}
