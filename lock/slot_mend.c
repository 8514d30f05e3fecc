/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lock/slot_mend.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lock/damage.h"
#include "lock/intent_private.h"
#include "lock/slot_mend_step.h"
#include "lock/seal.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

static uint64_t
state_at(const struct lockspace *ls, unsigned slot)
{
    return ls->geometry.state_offset + (uint64_t)slot * LOCK_PLACE_BYTES;
}

/* Logs each reason once. */
static int
refuse(struct lockspace *ls, unsigned slot, const char *why)
{
    if (ls->mends[slot].why != why)
        log_warn("lock: the damaged slot %u cannot be repaired yet: %s", slot, why);
    ls->mends[slot].why = why;
    return BOT_ECORRUPT;
}

static void
tell_repaired(struct lockspace *ls, unsigned slot)
{
    ls->mends[slot].why = NULL;
    log_err("lock: slot %u was damaged, and has been repaired; scrub the volume, and look for "
            "errors at the array and for other systems that write to the LUN",
            slot);
}

/* --- the block ------------------------------------------------------------------------------- */

static int
replace(struct lockspace *ls, unsigned slot, const uint8_t *expected, const uint8_t *desired)
{
    if (ls->geometry.lockop == LOCK_BY_INTENT)
        return intent_change_damaged(ls, state_at(ls, slot), expected, desired);
    return ls_caw(ls, ls->beat_queue, state_at(ls, slot), expected, desired, true);
}

static int
replace_mark(struct lockspace *ls, const uint8_t *mark, const struct slot_state *state)
{
    uint8_t desired[SLOT_BLOCK_BYTES];

    assert(mend_mark_id(mark));
    slot_state_encode(state, desired);
    return replace(ls, state->slot, mark, desired);
}

/* Gets the mark of a damaged STATE, which it writes if there is none.  BOT_ESTALE: no damage. */
static int
get_mark(struct lockspace *ls, uint16_t slot, uint8_t ret_mark[SLOT_BLOCK_BYTES])
{
    uint8_t found[SLOT_BLOCK_BYTES];
    struct slot_state state;

    int r = ls_read_state_bytes(ls, slot, found);
    if (r < 0 && r != BOT_ECORRUPT)
        return r;

    bool can_compare = r == 0;
    if (can_compare && mend_mark_id(found)) {
        memcpy(ret_mark, found, SLOT_BLOCK_BYTES);
        return 0;
    }
    if (can_compare) {
        r = slot_state_decode(found, slot, ls->geometry.volume_key, &state);
        if (r == 0)
            return BOT_ESTALE;
        if (!mend_may_overwrite(r))
            return refuse(ls, slot, "it holds the slot of another place, volume or release");
    }

    r = ls_rights(ls);
    if (r < 0)
        return r;

    /* A plain write that lands late is just more damage. */
    mend_mark_encode(slot, ls_tokens(ls), ret_mark);
    if (can_compare)
        return replace(ls, slot, found, ret_mark);
    return ls_write_place(ls, ls->beat_queue, state_at(ls, slot), ret_mark);
}

/* --- what the heartbeat does ----------------------------------------------------------------- */

void
ls_mend_look(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    bool is_due = false;

    for (unsigned slot = 0; slot < ls->geometry.slot_count; slot++) {
        struct ls_mend *mend = &ls->mends[slot];
        const struct beat_sight *sight = &ls->sights[slot];

        /* Not each scan includes each slot. */
        if (sight->state_valid || sight->state_damaged)
            mend->seen_mark = mend_mark_id(ls->seen[slot].state);
        if (sight->state_valid && sight->state.state == LOCK_SLOT_FREE)
            mend->when_free = ls->tally;
        is_due = is_due || ls->beat.peers[slot].damaged_ns != 0;
    }

    ls->seal.sees_damage = is_due;
    if (is_due)
        pthread_cond_broadcast(&ls->recover_cond);
}

static struct mend_tally
tally_of(const struct lun_pr *keys, uint32_t resets, uint64_t breaks)
{
    return (struct mend_tally){
        .is_known = breaks % 2 == 0,
        .generation = keys->generation,
        .resets = resets,
        .breaks = breaks,
    };
}

void
ls_mend_see_keys(struct lockspace *ls, const struct lun_pr *keys)
{
    ls->tally = tally_of(keys, ls->round_resets, ls->round_breaks);
}

/* Whether the lost STATE may have named this host as its recoverer. */
static bool
may_be_recoverer(const struct lockspace *ls, unsigned slot)
{
    const struct beat_peer *peer = &ls->beat.peers[slot];
    uint32_t elected = ls->mends[slot].elected_generation;

    if (!peer->seen)
        return ls->incarnation > 1 || elected != 0;
    return elected >= peer->state.generation || lock_host_equal(peer->state.recoverer, ls->self);
}

void
ls_mend_fill(struct lockspace *ls, struct slot_beat *beat)
{
    /* Until then our last daemon's writes may be in flight, and its journal is not replayed. */
    if (!ls->seal.has_begun)
        return;

    for (unsigned slot = 0; slot < ls->geometry.slot_count; slot++) {
        const struct beat_peer *peer = &ls->beat.peers[slot];
        uint32_t mark = ls->mends[slot].seen_mark;

        if (!mark || slot == ls->self.slot || may_be_recoverer(ls, slot))
            continue;
        if (beat->request_count < SLOT_REQUESTS_MAX)
            beat->requests[beat->request_count++] = mend_consent(ls->self.slot, mark,
                                                                 peer->seen ? &peer->state : NULL);
    }
}

/* --- our own slot ---------------------------------------------------------------------------- */

bool
ls_mend_own_is_due(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    return ls->seal.tends && ls->beat.peers[ls->self.slot].damaged_ns != 0;
}

/* Where time fences, the lease alone shows that nobody was elected. */
static int
check_own_key(struct lockspace *ls, const struct slot_state *own)
{
    uint64_t keys[LUN_PR_KEYS_MAX];

    if (ls->geometry.fence != LOCK_FENCE_PR)
        return 0;

    int count = ls_fence_keys(ls, keys, ls_fence_wait);
    if (count < 0)
        return count;

    const struct mend_evidence evidence = { .keys = keys, .key_count = (unsigned)count };
    const char *why = mend_judge_own(own, &evidence, ls_seal_holds(ls));
    return why ? refuse(ls, own->slot, why) : 0;
}

int
ls_mend_own(struct lockspace *ls, const struct slot_state *state)
{
    uint8_t mark[SLOT_BLOCK_BYTES];

    int r = get_mark(ls, state->slot, mark);
    if (r == 0)
        r = check_own_key(ls, state);

    /* An heir changes STATE before it takes our key, but only once our lease has expired. */
    if (r == 0)
        r = ls_rights(ls);
    if (r == 0)
        r = replace_mark(ls, mark, state);

    if (r == 0)
        tell_repaired(ls, state->slot);
    return r;
}

/* --- the slots of others --------------------------------------------------------------------- */

static struct beat_peer
peer_of(struct lockspace *ls, unsigned slot)
{
    SCOPED_LOCK(&ls->mutex);
    return ls->beat.peers[slot];
}

/* Returns 1 if 'slot' may have a member, else 0 or an error. */
static int
is_in_use(struct lockspace *ls, uint16_t slot, const struct mend_evidence *evidence)
{
    struct slot_state state;

    int r = ls_read_state(ls, slot, &state);
    if (r == 0)
        return state.state != LOCK_SLOT_FREE;
    if (!slot_is_damaged(r))
        return r;

    const struct beat_peer peer = peer_of(ls, slot);
    if (peer.phase != BEAT_ABSENT || mend_has_key_of_slot(evidence, ls->geometry.volume_key, slot))
        return 1;
    if (peer.seen)
        return 0;

    /* A loss of power may have taken the key of a member that this host has never seen. */
    struct slot_beat beat;
    r = ls_read_beat(ls, slot, &beat);
    if (r == 0)
        return beat.generation != 0;
    return slot_is_damaged(r) ? 0 : r;
}

static int
gather_consent(struct lockspace *ls, const struct slot_state *known, uint32_t mark,
               struct mend_evidence *evidence)
{
    for (uint16_t slot = 0; slot < ls->geometry.slot_count; slot++) {
        struct slot_beat beat;

        if (slot == known->slot || slot == ls->self.slot)
            continue;

        int r = is_in_use(ls, slot, evidence);
        if (r < 0)
            return r;
        if (r == 0)
            continue;

        r = ls_read_beat(ls, slot, &beat);
        if (r < 0 && !slot_is_damaged(r))
            return r;
        if (r < 0 || !mend_has_consent(&beat, mark, known))
            return 0;
    }

    evidence->all_consent = true;
    return 0;
}

/* A BEAT that was destroyed with its STATE, or never written, is no evidence.  But a daemon
 * registers a key before it writes anything else. */
static bool
keys_stand(struct lockspace *ls, unsigned slot)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .keys = keys };

    if (ls_fence_run(ls, ls->beat_queue, LUN_PR_READ_KEYS, &pr, ls_fence_wait) < 0)
        return false;

    const struct mend_tally now = tally_of(&pr, ls->resets, ls->seal.breaks);
    SCOPED_LOCK(&ls->mutex);
    return mend_tally_stands(&ls->mends[slot].when_free, &now);
}

/* Returns 0 if we may go by 'known' for as long as 'mark' stands. */
static int
vouch(struct lockspace *ls, const struct slot_state *known, const uint8_t *mark)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct slot_beat beat;

    int count = ls_fence_keys(ls, keys, ls_fence_wait);
    if (count < 0)
        return count;

    int r = ls_read_beat(ls, known->slot, &beat);
    if (r < 0 && !slot_is_damaged(r))
        return r;

    struct mend_evidence evidence = {
        .keys = keys,
        .key_count = (unsigned)count,
        .beat = r == 0 ? &beat : NULL,
    };
    if (!evidence.beat && known->state == LOCK_SLOT_FREE)
        evidence.keys_stand = keys_stand(ls, known->slot);

    r = gather_consent(ls, known, mend_mark_id(mark), &evidence);
    if (r < 0)
        return r;

    const char *why = mend_judge_other(known, &evidence);
    return why ? refuse(ls, known->slot, why) : 0;
}

static bool
mends_others(const struct lockspace *ls)
{
    return ls->seal.tends && ls->geometry.fence == LOCK_FENCE_PR;
}

/* A generation is skipped: a host may have won it, and be about to register its key. */
static int
mend_free(struct lockspace *ls, uint16_t slot)
{
    uint8_t mark[SLOT_BLOCK_BYTES];

    int r = get_mark(ls, slot, mark);
    if (r < 0)
        return r;

    struct beat_peer peer = peer_of(ls, slot);
    if (peer.state.state != LOCK_SLOT_FREE || peer.state.generation == SLOT_GENERATION_MAX)
        return BOT_ESTALE;

    r = vouch(ls, &peer.state, mark);
    if (r < 0)
        return r;

    peer.state.generation = slot_generation_next(peer.state.generation);
    peer.state.token = ls_tokens(ls);
    return replace_mark(ls, mark, &peer.state);
}

void
ls_mend_free(struct lockspace *ls)
{
    uint64_t damaged = mends_others(ls) ? lockspace_damaged_slots(ls) : 0;

    for (uint16_t slot = 0; slot < ls->geometry.slot_count && !ls->stop; slot++) {
        if (!(damaged >> slot & 1))
            continue;

        const struct beat_peer peer = peer_of(ls, slot);
        if (peer.seen && peer.state.state == LOCK_SLOT_FREE && mend_free(ls, slot) == 0)
            tell_repaired(ls, slot);
    }
}

/* --- a recovery ------------------------------------------------------------------------------ */

/* Evidence is gathered once for each mark, as our own fence then removes the key. */
static int
adopt_mark(struct lockspace *ls, struct lock_host victim)
{
    struct ls_mend *mend = &ls->mends[victim.slot];
    uint8_t mark[SLOT_BLOCK_BYTES];

    int r = get_mark(ls, victim.slot, mark);
    if (r < 0)
        return r == BOT_ESTALE ? BOT_EATTENTION : r;

    const struct slot_state known = peer_of(ls, victim.slot).state;
    bool is_over = known.state == LOCK_SLOT_FREE || mend->freed_generation >= victim.generation;
    if (is_over || known.generation != victim.generation)
        return BOT_ECORRUPT;

    r = vouch(ls, &known, mark);
    if (r < 0)
        return r;

    memcpy(mend->mark, mark, sizeof mark);
    mend->known = known;
    mend->known.keeps_key = true; /* it may have fenced a host since we last saw its STATE */
    return 0;
}

/* An election of ours that 'seen' does not show, and that compares another token, never lands. */
static void
forget_election(struct lockspace *ls, const struct slot_state *seen)
{
    struct ls_mend *mend = &ls->mends[seen->slot];
    SCOPED_LOCK(&ls->mutex);

    bool is_open = seen->token == mend->elected_over || lock_host_equal(seen->recoverer, ls->self);
    if (!is_open && seen->generation == mend->elected_generation)
        mend->elected_generation = 0;
}

int
ls_mend_read(struct lockspace *ls, struct lock_host victim, bool is_first,
             struct slot_state *ret_state)
{
    struct ls_mend *mend = &ls->mends[victim.slot];
    uint8_t found[SLOT_BLOCK_BYTES];

    int r = ls_read_state_bytes(ls, victim.slot, found);
    if (r == 0 && mend_mark_id(found) && memcmp(found, mend->mark, sizeof found) == 0) {
        *ret_state = mend->known;
        return 0;
    }

    if (r == 0)
        r = slot_state_decode(found, victim.slot, ls->geometry.volume_key, ret_state);
    if (r == 0) {
        memset(mend->mark, 0, sizeof mend->mark);
        forget_election(ls, ret_state);
    }
    if (!slot_is_damaged(r) || !is_first || !mends_others(ls))
        return r;

    r = adopt_mark(ls, victim);
    if (r == 0)
        *ret_state = mend->known;
    return r;
}

int
ls_mend_caw(struct lockspace *ls, const struct slot_state *old, const struct slot_state *state)
{
    struct ls_mend *mend = &ls->mends[old->slot];

    pthread_mutex_lock(&ls->mutex);
    if (state->state == LOCK_SLOT_RECOVERING) {
        mend->elected_generation = old->generation;
        mend->elected_over = old->token;
    }
    pthread_mutex_unlock(&ls->mutex);

    bool is_marked = mend_mark_id(mend->mark) && old->token == mend->known.token;
    int r = is_marked ? replace_mark(ls, mend->mark, state) : ls_caw_state(ls, old, state);
    if (r < 0)
        return r;

    if (is_marked)
        tell_repaired(ls, old->slot);
    if (state->state == LOCK_SLOT_FREE)
        mend->freed_generation = old->generation;
    return 0;
}
