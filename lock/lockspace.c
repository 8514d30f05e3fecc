/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "lock/damage.h"
#include "lock/slot_mend.h"
#include "lock/past.h"
#include "lock/seal.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* --- small things that all parts use ------------------------------------------------------------------------------ */

void
ls_wait(struct lockspace *ls, pthread_cond_t *cond, uint64_t ms)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (time_t)(ms / 1000);
    until.tv_nsec += (long)(ms % 1000 * NS_PER_MS);
    if (until.tv_nsec >= (long)NS_PER_S) {
        until.tv_sec++;
        until.tv_nsec -= (long)NS_PER_S;
    }
    pthread_cond_timedwait(cond, &ls->mutex, &until);
}

void
ls_sleep(struct lockspace *ls, uint64_t ms)
{
    uint64_t until_ns = clock_now_ns() + ms * NS_PER_MS;
    while (!ls->stop && !ls->lost) {
        uint64_t now_ns = clock_now_ns();
        if (now_ns >= until_ns)
            break;
        uint64_t left_ms = (until_ns - now_ns) / NS_PER_MS + 1;
        clock_sleep_ms(left_ms < 20 ? left_ms : 20);
    }
}

void
ls_wait_landed(struct lockspace *ls)
{
    uint64_t now_ns = clock_now_ns(), until_ns = guard_lands_until_ns(ls->guard);
    if (now_ns >= until_ns)
        return;
    uint64_t ms = (until_ns - now_ns) / NS_PER_MS + 1;
    log_note("lock: in-doubt write: nothing is released to other hosts for %llu ms, as it may still reach the LUN",
             (unsigned long long)ms);
    ls_sleep(ls, ms);
}

void
ls_lose(struct lockspace *ls, int error, const char *why)
{
    int none = 0;
    if (!atomic_compare_exchange_strong(&ls->lost, &none, error))
        return;
    pthread_mutex_lock(&ls->mutex);
    ls->lost_why = why;
    ls->kicked = true;
    pthread_cond_broadcast(&ls->beat_cond);
    pthread_cond_broadcast(&ls->recover_cond);
    pthread_cond_broadcast(&ls->changed);
    pthread_mutex_unlock(&ls->mutex);
}

void
ls_event(struct lockspace *ls, enum lockspace_event event, unsigned slot)
{
    if (ls->ops.event)
        ls->ops.event(ls->arg, event, slot, clock_now_ns());
}

uint64_t
ls_tokens(struct lockspace *ls)
{
    return atomic_fetch_add(&ls->token, 1024);
}

void
ls_slot_info(const struct lockspace *ls, const struct slot_state *state, const struct beat_peer *peer,
             struct lock_slot_info *ret_info)
{
    *ret_info = (struct lock_slot_info){
        .state = state->state, .generation = state->generation, .incarnation = state->incarnation,
        .since = slot_state_since(state),
        .recoverer = state->recoverer, .key = state->key, .journal_offset = state->journal_offset,
        .journal_bytes = state->journal_bytes, .beat_age_ms = UINT64_MAX, .mine = state->slot == ls->self.slot,
    };
    memcpy(ret_info->host_uuid, state->host_uuid, 16);
    memcpy(ret_info->host_name, state->host_name, sizeof ret_info->host_name);
    if (peer) {
        ret_info->beat_sequence = peer->sequence;
        ret_info->beat_matches = peer->matches;
        if (peer->moved_ns != 0)
            ret_info->beat_age_ms = (clock_now_ns() - peer->moved_ns) / NS_PER_MS;
    }
}

/* --- questions ---------------------------------------------------------------------------------------------------- */

struct lun_queue *
lockspace_queue(struct lockspace *ls)
{
    return guard_queue(ls->guard);
}

struct lock_host
lockspace_self(const struct lockspace *ls)
{
    return ls->self;
}

uint32_t
lockspace_incarnation(const struct lockspace *ls)
{
    return ls->incarnation;
}

uint32_t
lockspace_since(const struct lockspace *ls)
{
    return ls->since;
}

int
lockspace_check(const struct lockspace *ls)
{
    int lost = ls->lost;
    if (lost != 0)
        return lost;
    if (ls->read_only)
        return -EROFS;
    if (ls->outage.suspends || clock_now_ns() < ls->lease_end_ns)
        return 0;
    if (MUTATE(LEASE_COMES_BACK))
        return BOT_ELEASE;
    /* From now on, for ever: a renewal that comes late must not let some writes through and others not. */
    ls_lose((struct lockspace *)(uintptr_t)ls, BOT_ELEASE, "the lease expired: no heartbeat reached the volume in time");
    return ls->lost;
}

/* Of type 5 the reservation can go with its holder (fence.c): not so surely that writes need no guard. */
bool
lockspace_shuts_out(const struct lockspace *ls)
{
    return ls->geometry.fence == LOCK_FENCE_PR && ls->geometry.pr_type == LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS && ls->is_kept;
}

bool
lockspace_may_forget(const struct lockspace *ls)
{
    return ls->geometry.fence == LOCK_FENCE_PR && ls->lun->info.reach == LUN_REACH_BLOCK && !ls->read_only && !ls->is_kept;
}

uint64_t
lockspace_confirmed(const struct lockspace *ls)
{
    bool whole = !ls->registering && !ls->paths_down[0] && !ls->paths_down[1] && !ls->paths_back[0] && !ls->paths_back[1];
    return whole && lockspace_shuts_out(ls) && ls_rights(ls) == 0 ? atomic_load(&ls->confirmed) : 0;
}

bool
lockspace_has_landed(const struct lockspace *ls)
{
    return clock_now_ns() >= guard_lands_until_ns(ls->guard);
}

void
lockspace_may_land(struct lockspace *ls)
{
    guard_may_land(ls->guard);
}

bool
lockspace_is_alive(struct lockspace *ls, struct lock_host host)
{
    if (host.slot == LOCK_SLOT_NONE)
        return false;
    SCOPED_LOCK(&ls->mutex);
    return lock_view_life(&ls->view, host) == LOCK_LIFE_ALIVE;
}

int
lockspace_look(struct lockspace *ls)
{
    uint64_t since_ns = clock_now_ns(), until_ns = since_ns + ls->geometry.suspect_ms * NS_PER_MS;
    ls_beat_kick(ls);
    SCOPED_LOCK(&ls->mutex);
    while (ls->beat.looked_ns < since_ns && !ls->lost && clock_now_ns() < until_ns)
        ls_wait(ls, &ls->changed, 20);
    return ls->lost ? ls->lost : ls->beat.looked_ns < since_ns ? -ETIMEDOUT : 0;
}

int
lockspace_slots(struct lockspace *ls, struct lock_slot_info *ret_info, unsigned room)
{
    SCOPED_LOCK(&ls->mutex);
    unsigned count = ls->geometry.slot_count;
    for (unsigned i = 0; i < count && i < room; i++) {
        const struct beat_peer *peer = &ls->beat.peers[i];
        bool mine = i == ls->self.slot;
        ret_info[i] = (struct lock_slot_info){ .beat_age_ms = UINT64_MAX };
        if (mine)
            ls_slot_info(ls, &ls->own, NULL, &ret_info[i]);
        else if (peer->seen)
            ls_slot_info(ls, &peer->state, peer, &ret_info[i]);
        if (mine) {
            uint64_t now_ns = clock_now_ns();
            ret_info[i].beat_sequence = ls->sequence;
            ret_info[i].beat_matches = true;
            ret_info[i].beat_age_ms = (now_ns - ls->beat.lease_start_ns) / NS_PER_MS;
        }
    }
    return (int)count;
}

uint64_t
lockspace_damaged_slots(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    return beat_damaged_slots(&ls->beat);
}

/* Our STATE, to be changed by nobody else until own_write(). */
static struct slot_state
own_begin(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    while (ls->own_changes)
        ls_wait(ls, &ls->changed, 50);
    ls->own_changes = true;
    return ls->own;
}

/* Whether 'now' is of our life, which nobody else changes: an earlier change of ours, whose outcome was open, was carried out. */
static bool
own_is(const struct lockspace *ls, const struct slot_state *now)
{
    return now->state == LOCK_SLOT_ACTIVE && now->generation == ls->self.generation && now->incarnation == ls->incarnation;
}

int
ls_confirm_slot(struct lockspace *ls)
{
    struct slot_state state, own = ls_past_own(ls);
    int r = ls_read_state(ls, ls->self.slot, &state);
    if (r == 0)
        ls_past_see_state(ls, &own, &state);
    if (slot_is_damaged(r))             /* our key is preempted before such a slot is recovered */
        return 0;
    return r == 0 && !own_is(ls, &state) ? BOT_ERESERVED : r;
}

/* As ls_change_state(), also if the block is damaged. */
static int
own_change(struct lockspace *ls, const struct slot_state *old, const struct slot_state *state, struct slot_state *ret_now)
{
    int r = ls_mend_own_is_due(ls) ? ls_mend_own(ls, state) : BOT_ESTALE;
    return r == BOT_ESTALE ? ls_change_state(ls, old, state, ret_now) : r;
}

static int
own_write(struct lockspace *ls, struct slot_state state)
{
    struct slot_state old = ls->own, now;
    state.token = ls_tokens(ls);
    uint64_t seal = ls_seal_prepare(ls);
    int r = lockspace_check(ls);
    if (r == 0)
        r = own_change(ls, &old, &state, &now);
    if (r == BOT_ESTALE)
        ls_past_see_state(ls, &old, &now);
    if (r == BOT_ESTALE && ls->lost == BOT_EREVERTED)
        r = BOT_EREVERTED;
    if (r == BOT_ESTALE && own_is(ls, &now)) {
        old = now;
        r = ls_change_state(ls, &old, &state, &now);
    }
    if (r == BOT_ESTALE) {
        ls_lose(ls, BOT_EFENCED, "this host was fenced: its slot was taken over");
        r = BOT_EFENCED;
    } else if (r == BOT_EFENCED) {
        ls_lose(ls, BOT_EFENCED, "the array refused to change our slot");
    }
    SCOPED_LOCK(&ls->mutex);
    if (r == 0) {
        ls->own = state;
        ls_seal_made(ls, seal);
    }
    ls->own_changes = false;
    pthread_cond_broadcast(&ls->changed);
    return r;
}

int
lockspace_set_journal(struct lockspace *ls, uint64_t offset, uint64_t bytes)
{
    struct slot_state state = own_begin(ls);
    state.journal_offset = offset;
    state.journal_bytes = bytes;
    return own_write(ls, state);
}

void
lockspace_set_journal_end(struct lockspace *ls, uint64_t position)
{
    ls->journal_end = position;
}

int
ls_touch_state(struct lockspace *ls)
{
    return own_write(ls, own_begin(ls));
}

int
ls_keep_key(struct lockspace *ls, bool keeps_key)
{
    struct slot_state state = own_begin(ls);
    if (state.keeps_key != keeps_key) {
        state.keeps_key = keeps_key;
        return own_write(ls, state);
    }
    SCOPED_LOCK(&ls->mutex);
    ls->own_changes = false;
    pthread_cond_broadcast(&ls->changed);
    return 0;
}

void
ls_tell_voice(struct lockspace *ls)
{
    uint64_t silent = 0;
    if (ls->read_only || ls->lost || ls->outage.suspended || !ls->ops.voice)
        return;
    for (unsigned i = 0; i < ls->geometry.slot_count; i++)
        silent |= (uint64_t)(ls->words[i] == LS_WORD_SILENT) << i;
    struct netlease_voice voice;
    beat_voice(&ls->beat, silent, &voice);
    if (!memcmp(&voice, &ls->voice, sizeof voice))
        return;
    ls->voice = voice;
    ls->ops.voice(ls->arg, &voice);
}

void
lockspace_network(struct lockspace *ls, const uint8_t host_uuid[16], uint64_t silent_until_ns)
{
    pthread_mutex_lock(&ls->mutex);
    for (unsigned i = 0; i < ls->geometry.slot_count; i++) {
        const struct beat_peer *peer = &ls->beat.peers[i];
        if (i != ls->self.slot && peer->seen && peer->state.state != LOCK_SLOT_FREE
            && memcmp(peer->state.host_uuid, host_uuid, 16) == 0) {
            ls->words[i] = silent_until_ns ? LS_WORD_SILENT : LS_WORD_HEARD;
            ls->word_until_ns[i] = silent_until_ns;
            ls->word_generations[i] = peer->state.generation;
            memcpy(ls->word_hosts[i], host_uuid, 16);
        }
    }
    ls_tell_voice(ls);          /* the round under way may hang */
    pthread_mutex_unlock(&ls->mutex);
    ls_beat_kick(ls);
}

/* Who was silent stays so for our own guests' voice, which may be heard for a shorter time then. */
void
lockspace_network_ends(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    uint64_t now_ns = clock_now_ns();
    for (unsigned i = 0; i < ls->geometry.slot_count; i++)
        ls->beat.peers[i].silent_until_ns = ls->word_until_ns[i] = now_ns;      /* taken in, or not yet */
}

uint64_t
lockspace_absent_until_ns(struct lockspace *ls, const uint8_t host_uuid[16])
{
    if (ls_rights(ls) < 0)
        return 0;
    SCOPED_LOCK(&ls->mutex);
    for (unsigned i = 0; i < ls->geometry.slot_count; i++) {
        const struct slot_state *state = &ls->beat.peers[i].state;
        if (i == ls->self.slot || !ls->beat.peers[i].seen || state->state == LOCK_SLOT_FREE)
            continue;
        /* Whom we have fenced ourselves is over, though the next scan has yet to say so. */
        if (memcmp(state->host_uuid, host_uuid, 16) == 0 && ls->recovery[i].fenced_generation != state->generation)
            return 0;
    }
    uint64_t suspect_ns = ls->geometry.suspect_ms * NS_PER_MS;
    return ls->beat.whole_ns ? ls->beat.whole_ns + suspect_ns - suspect_ns / 16 : 0;
}

int
lockspace_recover(struct lockspace *ls, unsigned slot, uint32_t generation, uint64_t timeout_ms)
{
    if (slot >= ls->geometry.slot_count || slot == ls->self.slot || ls->read_only || generation == 0)
        return -EINVAL;
    uint64_t until_ns = clock_now_ns() + timeout_ms * NS_PER_MS;
    struct lock_host victim = { .slot = (uint16_t)slot, .generation = generation };
    SCOPED_LOCK(&ls->mutex);
    bool asked = false;
    for (;;) {
        if (lock_view_life(&ls->view, victim) == LOCK_LIFE_GONE)
            return 0;
        if (ls->lost)
            return ls->lost;
        const struct beat_peer *peer = &ls->beat.peers[slot];
        bool under_way = ls->recovery[slot].is_running || ls->recovery[slot].generation == generation
            || (peer->seen && peer->state.generation == generation && peer->state.state == LOCK_SLOT_RECOVERING);
        bool failed = asked && !under_way && ls->recovery[slot].result_generation == generation;
        if (failed && ls->recovery[slot].result < 0 && ls->recovery[slot].result != BOT_ELOCKED)
            return ls->recovery[slot].result;
        if (!under_way) {
            if (!beat_may_recover(&ls->beat, slot, generation, clock_now_ns()))
                return BOT_EREFUSED;
            ls_recovery_want(ls, slot, generation, true);
            asked = true;
        }
        uint64_t now_ns = clock_now_ns();
        if (now_ns >= until_ns)
            return -ETIMEDOUT;
        uint64_t left_ms = (until_ns - now_ns) / NS_PER_MS + 1;
        ls_wait(ls, &ls->changed, left_ms < 50 ? left_ms : 50);
    }
}

int
lockspace_force(struct lockspace *ls, unsigned slot, uint32_t generation)
{
    if (slot >= ls->geometry.slot_count || slot == ls->self.slot || ls->read_only)
        return -EINVAL;
    if (ls->geometry.fence != LOCK_FENCE_PR)
        return BOT_EREFUSED;
    SCOPED_LOCK(&ls->mutex);
    struct beat_peer *peer = &ls->beat.peers[slot];
    if (!peer->seen || peer->state.generation != generation || peer->state.state == LOCK_SLOT_FREE)
        return -ESRCH;
    peer->forced_generation = generation;
    return 0;
}

/* --- leaving ------------------------------------------------------------------------------------------------------ */

/* Frees our slot and our registrations; what fails is found by others, who recover us. */
static void
ls_leave_slot(struct lockspace *ls)
{
    struct slot_state state = slot_state_freed(&ls->own, ls_tokens(ls)), now;
    int r = lockspace_check(ls);
    if (r == 0)
        r = ls_change_state(ls, &ls->own, &state, &now);
    if (r == BOT_ESTALE && past_state_is_older(&ls->own, &now))
        r = BOT_EREVERTED;
    if (r == BOT_ESTALE && own_is(ls, &now)) {
        const struct slot_state old = now;
        r = ls_change_state(ls, &old, &state, &now);
    }
    if (r < 0) {
        log_warn("lock: slot %u could not be freed (%s): another host will recover it", ls->self.slot, bot_strerror(r));
        return;
    }
    if (ls->geometry.fence == LOCK_FENCE_PR && ls_fence_outlives(ls))
        log_note("lock: the registration %016llx stays at the array: a fenced host may only be frozen, and its in-flight "
                 "writes must be refused ('botella volume reservations --clear' removes it when that host is off)",
                 (unsigned long long)ls->key);
    else if (ls->geometry.fence == LOCK_FENCE_PR) {
        r = ls_fence_leave(ls);
        if (r < 0)
            log_warn("lock: our key could not be unregistered: %s", bot_strerror(r));
    }
}

void
ls_stop_renewing(struct lockspace *ls)
{
    ls_beat_stop(ls);
    ls_outage_close(ls);
}

int
ls_end(struct lockspace *ls, bool leave_slot)
{
    assert(ls->magic == LS_MAGIC);
    ls_outage_end(ls);
    if (leave_slot && !ls->read_only && ls->guard)
        ls_wait_landed(ls);             /* while the heartbeat goes on */
    ls_recovery_stop(ls);
    if (ls->geometry.lockop != LOCK_BY_INTENT)      /* intent_states.c does it just before its write */
        ls_stop_renewing(ls);
    if (leave_slot && !ls->read_only && ls->self.slot != LOCK_SLOT_NONE && !ls->lost)
        ls_leave_slot(ls);
    ls_stop_renewing(ls);
    int reported = ls->lost_told ? ls->lost : 0;
    guard_close(ls->guard);
    if (ls->beat_queue != ls->data)
        lun_queue_close(ls->beat_queue);
    lun_queue_close(ls->data);
    if (ls->claim_fd >= 0)
        close(ls->claim_fd);
    pthread_cond_destroy(&ls->beat_cond);
    pthread_cond_destroy(&ls->changed);
    pthread_cond_destroy(&ls->recover_cond);
    pthread_cond_destroy(&ls->intents.changed);
    pthread_mutex_destroy(&ls->mutex);
    pthread_mutex_destroy(&ls->reserve6);
    free(ls->states);
    free(ls->beats);
    free(ls->beat_block);
    free(ls->keys);
    free(ls->seen);
    ls->magic = 0;
    free(ls);
    return reported;
}

void
lockspace_leave(struct lockspace *ls)
{
    if (ls)
        ls_end(ls, true);
}

void
lockspace_abandon(struct lockspace *ls)
{
    if (ls)
        ls_end(ls, false);
}
