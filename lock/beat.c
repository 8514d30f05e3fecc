/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The beat thread: in rounds, every beat_interval_ms or when kicked, it sends all at once
 *
 *      read, then write our BEAT | read all STATEs | read all BEATs | read the keys | read the reservation
 *
 * on a queue of its own, takes each result in as it comes, and does what beat_step() says.  It also tells ops->lost(): while
 * a round hangs it looks at the clock when the lease ends.
 *
 * On reserve6 volumes there is one queue for everything, and a part that meets another host's reservation is sent again.
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mutate.h"
#include "lock/slot_mend.h"
#include "lock/past.h"
#include "lock/renewal.h"
#include "lock/timeouts.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define BEAT_FULL_SCAN      4       /* every so many rounds all slots are read, else those up to the last one in use and two */
#define BEAT_CONFLICT_MS    2
#define BEAT_KICKED_MIN_MS  5       /* two rounds are at least so far apart */

/* --- telling ------------------------------------------------------------------------------------------------------ */

static void
beat_tell_lost(struct lockspace *ls)
{
    pthread_mutex_lock(&ls->mutex);
    bool tell = ls->lost && !ls->lost_told && ls->lost_why;
    ls->lost_told = ls->lost_told || tell;
    const char *why = ls->lost_why;
    pthread_mutex_unlock(&ls->mutex);
    if (!tell)
        return;
    if (ls->registering) {              /* what waits for that will be refused */
        ls->registering = false;
        guard_resume(ls->guard);
    }
    guard_wake(ls->guard);
    guard_flushes_checked(ls->guard);
    guard_send_strays(ls->guard);
    log_err("lock: slot %u generation %u has lost its lease on the volume: %s", ls->self.slot, ls->self.generation, why);
    if (ls->ops.lost)
        ls->ops.lost(ls->arg, ls->lost, why);
}

static const char *
beat_why(int error)
{
    switch (error) {
    case BOT_ELEASE: return "the lease expired: no heartbeat reached the volume in time";
    case BOT_EFENCED: return "this host was fenced: another host has recovered its slot, or a second daemon took it over";
    default: return bot_strerror(error);
    }
}

void
ls_beat_feed(struct lockspace *ls, const struct beat_event *event)
{
    static const enum lockspace_event news[] = {
        [BEAT_ACT_JOINED] = LOCKSPACE_HOST_JOINED, [BEAT_ACT_LEFT] = LOCKSPACE_HOST_LEFT,
        [BEAT_ACT_RECOVERED] = LOCKSPACE_RECOVERED_ELSEWHERE, [BEAT_ACT_LATE] = LOCKSPACE_HOST_LATE,
        [BEAT_ACT_BACK] = LOCKSPACE_HOST_BACK, [BEAT_ACT_SUSPENDED] = LOCKSPACE_SUSPENDED, [BEAT_ACT_RESUMED] = LOCKSPACE_RESUMED,
    };
    struct beat_action actions[BEAT_ACTIONS_MAX];
    pthread_mutex_lock(&ls->mutex);
    uint64_t now_ns = clock_now_ns();
    unsigned count = beat_step(&ls->beat, event, now_ns, actions);
    if (!ls->read_only && !ls->beat.lost) {
        ls->outage.resumed_ns = ls->beat.resumed_ns;
        ls->outage.suspended = ls->beat.suspended_ns != 0;      /* before the lease: see ls_rights() */
        ls->lease_end_ns = beat_lease_end_ns(&ls->beat);
    }
    ls_tell_voice(ls);
    beat_view(&ls->beat, &ls->view);
    if (!ls->read_only) {
        ls->view.slots[ls->self.slot].state = LOCK_SLOT_ACTIVE;     /* the scan may be from before we joined */
        ls->view.slots[ls->self.slot].generation = ls->self.generation;
    }
    for (unsigned i = 0; i < count; i++)
        if (actions[i].act == BEAT_ACT_RECOVER)
            ls_recovery_want(ls, actions[i].slot, actions[i].generation, false);
        else if (actions[i].act == BEAT_ACT_JOINED)
            pthread_cond_broadcast(&ls->recover_cond);      /* perhaps one whom we have fenced */
    pthread_cond_broadcast(&ls->changed);
    uint32_t mine[LOCK_SLOTS_MAX];              /* the lives whose recoveries recovery.c has told already */
    for (unsigned i = 0; i < LOCK_SLOTS_MAX; i++)
        mine[i] = ls->recovery[i].result == 0 ? ls->recovery[i].result_generation : 0;
    pthread_mutex_unlock(&ls->mutex);
    for (unsigned i = 0; i < count; i++) {
        if (actions[i].act == BEAT_ACT_LOST)
            ls_lose(ls, actions[i].error, beat_why(actions[i].error));
        else if (actions[i].act == BEAT_ACT_RECOVERED && mine[actions[i].slot] == actions[i].generation)
            continue;
        else if (actions[i].act != BEAT_ACT_RECOVER)
            ls_event(ls, news[actions[i].act], actions[i].slot);
        if (actions[i].act == BEAT_ACT_RECOVERED)
            ls_caw_doubt(ls);
        if (actions[i].act == BEAT_ACT_RESUMED)
            guard_wake(ls->guard);
    }
}

static void
beat_feed_simple(struct lockspace *ls, enum beat_event_kind kind)
{
    ls_beat_feed(ls, &(struct beat_event){ .kind = kind });
}

/* Tells of a lease that has expired while the thread waits. */
static void
beat_look_at_lease(struct lockspace *ls)
{
    int rights = ls->read_only ? 0 : ls_rights(ls);
    if (rights == -EAGAIN)
        beat_feed_simple(ls, BEAT_EVENT_TICK);
    else if (rights < 0)
        beat_tell_lost(ls);
}

/* --- waiting without falling silent ------------------------------------------------------------------------------- */

struct beat_wait {
    struct lockspace *ls;
    bool done;
    int result;
};

static void
beat_wait_done(struct lun_io *io, int result)
{
    struct beat_wait *wait = io->arg;
    struct lockspace *ls = wait->ls;
    pthread_mutex_lock(&ls->mutex);
    wait->result = result;
    wait->done = true;
    pthread_cond_broadcast(&ls->beat_cond);
    pthread_mutex_unlock(&ls->mutex);
}

/* Until the lease ends, in ms, or 'most_ms'. */
static uint64_t
beat_lease_left_ms(const struct lockspace *ls, uint64_t most_ms)
{
    uint64_t now_ns = clock_now_ns(), end_ns = ls->lease_end_ns;
    uint64_t ms = !ls->lost && end_ns > now_ns ? (end_ns - now_ns) / NS_PER_MS + 1 : most_ms;
    return ms < most_ms ? ms : most_ms;
}

int
ls_beat_run(struct lockspace *ls, struct lun_queue *queue, struct lun_io *io)
{
    struct beat_wait wait = { .ls = ls };
    io->done = beat_wait_done;
    io->arg = &wait;
    io->timeout_ms = lock_beat_timeout_ms(&ls->geometry) / 2;
    lun_submit(queue, io);
    pthread_mutex_lock(&ls->mutex);
    while (!wait.done) {
        ls_wait(ls, &ls->beat_cond, beat_lease_left_ms(ls, 100));
        pthread_mutex_unlock(&ls->mutex);
        beat_look_at_lease(ls);
        pthread_mutex_lock(&ls->mutex);
    }
    pthread_mutex_unlock(&ls->mutex);
    return wait.result;
}

/* --- the parts of a round ----------------------------------------------------------------------------------------- */

void
ls_beat_fill(struct lockspace *ls, struct slot_beat *ret_beat)
{
    *ret_beat = (struct slot_beat){
        .slot = ls->self.slot, .volume_key = ls->geometry.volume_key, .generation = ls->self.generation,
        .incarnation = ls->incarnation, .sequence = ++ls->sequence, .journal_end = ls->journal_end, .power = ls->power.now,
    };
    ls_past_beat_begins(ls);
    uint64_t now_ns = clock_now_ns(), again_ns = 4 * ls->geometry.beat_interval_ms * NS_PER_MS;
    for (unsigned i = 0; i < ls->geometry.slot_count; i++)
        if (ls->beat.peers[i].silent)
            ret_beat->silent |= 1ull << i;
    for (unsigned i = 0; i < SLOT_REQUESTS_MAX; i++) {
        struct ls_request *r = &ls->requests[i];
        if (r->users == 0)
            continue;
        if (now_ns - r->made_ns >= again_ns) {
            r->request.id = ++ls->request_id;
            r->made_ns = now_ns;
        }
        ret_beat->requests[ret_beat->request_count++] = r->request;
    }
    ls_mend_fill(ls, ret_beat);
}

static void
beat_part_done(struct lun_io *io, int result)
{
    struct ls_part *part = io->arg;
    struct lockspace *ls = part->ls;
    pthread_mutex_lock(&ls->mutex);
    part->result = result;
    part->end_ns = clock_now_ns();
    part->pending = false;
    pthread_cond_broadcast(&ls->beat_cond);
    pthread_mutex_unlock(&ls->mutex);
}

static void
beat_submit(struct lockspace *ls, enum ls_batch_part which)
{
    struct ls_part *part = &ls->parts[which];
    part->pending = true;
    part->taken = false;
    part->start_ns = clock_now_ns();
    part->io.done = beat_part_done;
    part->io.arg = part;
    part->io.timeout_ms = lock_beat_timeout_ms(&ls->geometry);
    lun_submit(ls->beat_queue, &part->io);
}

static void
beat_prepare_scan(struct lockspace *ls, enum ls_batch_part which, uint64_t offset, uint8_t *to, unsigned count, struct ls_lost *lost)
{
    struct ls_part *part = &ls->parts[which];
    *part = (struct ls_part){ .ls = ls, .used = true };
    ls_scan_begin(&part->scan, offset, to, count, lost, &part->io);
}

static void
beat_prepare_question(struct lockspace *ls, enum ls_batch_part which, enum lun_op op)
{
    struct ls_part *part = &ls->parts[which];
    *part = (struct ls_part){ .ls = ls, .used = true, .pr = { .keys = ls->keys } };
    part->io = (struct lun_io){ .op = op, .pr = &part->pr };
}

/* How many slots to look at in this round. */
static unsigned
beat_scan_count(const struct lockspace *ls)
{
    unsigned count = ls->geometry.slot_count, last = ls->read_only ? 0 : ls->self.slot;
    if (ls->round % BEAT_FULL_SCAN == 1)
        return count;
    for (unsigned i = 0; i < count; i++)
        if (ls->beat.peers[i].phase != BEAT_ABSENT && i > last)
            last = i;
    return last + 3 < count ? last + 3 : count;
}

static unsigned
beat_send_round(struct lockspace *ls)
{
    const struct lock_geometry *g = &ls->geometry;
    pthread_mutex_lock(&ls->mutex);
    ls->round++;
    ls->round_broke = false;
    ls->round_resets = atomic_load(&ls->resets);
    ls->round_breaks = atomic_load(&ls->seal.breaks);
    unsigned count = beat_scan_count(ls);
    pthread_mutex_unlock(&ls->mutex);
    memset(ls->parts, 0, sizeof ls->parts);
    if (!ls->read_only)
        ls_renewal_begin(ls);
    beat_prepare_scan(ls, LS_STATES, g->state_offset, ls->states, count, &ls->lost_states);
    beat_prepare_scan(ls, LS_BEATS, g->beat_offset, ls->beats, count, &ls->lost_beats);
    if (!ls->read_only && g->fence == LOCK_FENCE_PR) {
        beat_prepare_question(ls, LS_KEYS, LUN_PR_READ_KEYS);
        beat_prepare_question(ls, LS_RESERVATION, LUN_PR_READ_RESERVATION);
    }
    for (unsigned i = 0; i < LS_PARTS; i++)
        if (ls->parts[i].used)
            beat_submit(ls, (enum ls_batch_part)i);
    return count;
}

/* Takes our renewal's result in as soon as it is there: the lease runs. */
static void
beat_take_renewal(struct lockspace *ls, struct ls_part *part)
{
    bool was_sent = part->start_ns != 0;        /* else the result is that of the read before it, which proves no fence */
    part->taken = true;
    if (was_sent)
        ls_past_beat_ends(ls, part->result);
    if (part->result >= 0) {
        uint64_t start_ns = MUTATE(LEASE_FROM_END) ? part->end_ns : part->start_ns;
        ls_beat_feed(ls, &(struct beat_event){ .kind = BEAT_EVENT_RENEWED, .start_ns = start_ns });
        return;
    }
    if (was_sent && part->result == BOT_ERESERVED && ls->geometry.fence == LOCK_FENCE_PR && !ls_fence_may_be_reset(ls))
        ls_lose(ls, BOT_EFENCED, "the array answered our heartbeat with RESERVATION CONFLICT");
    beat_feed_simple(ls, BEAT_EVENT_RENEW_FAILED);
}

/* Waits a little; who holds the LUN for too long hangs (and a read of ours that waits for it never gets to a change). */
static void
beat_meet_conflict(struct lockspace *ls, uint64_t spent_ns)
{
    ls_past_shut_out(ls);
    if (spent_ns >= ls_reserve6_patience_ns(ls) && !ls->round_broke) {
        ls->round_broke = true;
        int r = ls_reserve6_break(ls, ls->data, ls_beat_run);
        if (r < 0)
            log_warn("lock: LUN RESET failed: %s", bot_strerror(r));
    }
    clock_sleep_ms(BEAT_CONFLICT_MS);
}

/* Takes in what was read of the STATEs or BEATs; true: there is more to be read. */
static bool
beat_read_on(struct lockspace *ls, enum ls_batch_part which)
{
    struct ls_part *part = &ls->parts[which];
    uint64_t start_ns = part->start_ns;
    if (part->io.op != LUN_READ || part->taken)
        return false;
    part->taken = true;
    if (part->result == BOT_EMEDIUM)        /* the scan goes on without that block */
        ls_fault_note(ls, &part->io, part->result, ls->outage.count);
    part->result = ls_scan_next(&part->scan, part->result, &part->io);
    if (part->result <= 0)
        return false;
    if (clock_now_ns() - start_ns >= lock_beat_timeout_ms(&ls->geometry) * NS_PER_MS) {
        ls_scan_give_up(&part->scan);
        part->result = -ETIMEDOUT;      /* an array that takes long to find out what it has lost; the next renewal waits for us */
        return false;
    }
    beat_submit(ls, which);
    part->start_ns = start_ns;          /* what was seen is as old as the first read */
    return true;
}

/* Sends parts again that met another host's RESERVE(6); returns whether any is still on its way. */
static bool
beat_go_on(struct lockspace *ls, uint64_t round_start_ns)
{
    bool reserve6 = ls->geometry.lockop == LOCK_BY_RESERVE6;
    uint64_t budget_ns = lock_beat_timeout_ms(&ls->geometry) * NS_PER_MS;
    bool pending = false;
    for (unsigned i = 0; i < LS_PARTS; i++) {
        struct ls_part *part = &ls->parts[i];
        pthread_mutex_lock(&ls->mutex);
        bool is_pending = part->used && part->pending;
        pthread_mutex_unlock(&ls->mutex);
        if (is_pending || !part->used) {
            pending = pending || is_pending;
            continue;
        }
        uint64_t spent_ns = clock_now_ns() - round_start_ns;
        if (reserve6 && part->result == BOT_ERESERVED && spent_ns < budget_ns && !ls->lost) {
            beat_meet_conflict(ls, spent_ns);
            beat_submit(ls, (enum ls_batch_part)i);
            pending = true;
        } else if (i == LS_OWN_BEAT && !part->taken) {
            enum ls_batch_part next = ls_renewal_next(ls);
            if (next != LS_PARTS)
                beat_submit(ls, next);
            pending = true;
        } else if (i == LS_RENEW && !part->taken) {
            beat_take_renewal(ls, part);
        } else if (beat_read_on(ls, (enum ls_batch_part)i)) {
            pending = true;
        }
    }
    return pending;
}

static void
beat_wait_round(struct lockspace *ls, uint64_t round_start_ns)
{
    while (beat_go_on(ls, round_start_ns)) {
        beat_look_at_lease(ls);
        pthread_mutex_lock(&ls->mutex);
        bool ready = false, pending = false;
        for (unsigned i = 0; i < LS_PARTS; i++) {
            const struct ls_part *part = &ls->parts[i];
            pending = pending || (part->used && part->pending);
            ready = ready || ((i == LS_RENEW || part->io.op == LUN_READ) && part->used && !part->pending && !part->taken);
        }
        if (pending && !ready)
            ls_wait(ls, &ls->beat_cond, beat_lease_left_ms(ls, 100));
        pthread_mutex_unlock(&ls->mutex);
    }
}

/* --- what a round saw --------------------------------------------------------------------------------------------- */

/* Whether 'block' is another one than the last time. */
static bool
beat_is_new(uint8_t seen[SLOT_BLOCK_BYTES], const uint8_t *block)
{
    if (memcmp(seen, block, SLOT_BLOCK_BYTES) == 0)
        return false;
    memcpy(seen, block, SLOT_BLOCK_BYTES);
    return true;
}

/* What has not changed is as it was decoded the last time: nearly all STATEs, and the BEATs of slots that nobody has. */
static void
beat_decode_scan(struct lockspace *ls, unsigned count, struct beat_sight *sights, struct slot_beat *beats)
{
    uint16_t key = ls->geometry.volume_key;
    for (uint16_t i = 0; i < ls->geometry.slot_count; i++) {
        struct ls_seen *seen = &ls->seen[i];
        const uint8_t *state = ls->states + i * LOCK_PLACE_BYTES, *beat = ls->beats + i * LOCK_PLACE_BYTES;
        if (i >= count) {
            sights[i] = (struct beat_sight){ 0 };
            *seen = (struct ls_seen){ 0 };      /* which cannot be decoded either */
            continue;
        }
        if (beat_is_new(seen->state, state)) {
            sights[i].state_valid = slot_state_decode(state, i, key, &sights[i].state) == 0;
            if (sights[i].state_valid && sights[i].state.state == LOCK_SLOT_ACTIVE)
                ls_scan_again(&ls->lost_beats, i);
        }
        sights[i].state_damaged = !sights[i].state_valid || !ls_is_padded(ls, state);
        if (beat_is_new(seen->beat, beat))
            sights[i].beat_valid = slot_beat_decode(beat, i, key, &beats[i]) == 0;
        if (sights[i].beat_valid) {
            sights[i].beat_generation = beats[i].generation;
            sights[i].beat_incarnation = beats[i].incarnation;
            sights[i].beat_sequence = beats[i].sequence;
        }
    }
}

/* Tells ops->wanted() of the requests to us that are new in a peer's BEAT. */
static void
beat_hear(struct lockspace *ls, const struct beat_sight *sight, const struct slot_beat *beat, unsigned slot)
{
    /* A host whose STATE is damaged lives on, and needs locks. */
    const struct slot_state *state = sight->state_valid ? &sight->state : &ls->beat.peers[slot].state;
    bool valid = sight->beat_valid && state->state == LOCK_SLOT_ACTIVE && state->generation == beat->generation;
    uint32_t *heard = ls->heard[slot];
    uint32_t now[SLOT_REQUESTS_MAX] = { 0 };
    for (unsigned i = 0; valid && i < beat->request_count; i++) {
        const struct slot_request *request = &beat->requests[i];
        if (request->target != ls->self.slot)
            continue;
        bool is_new = true;
        for (unsigned k = 0; k < SLOT_REQUESTS_MAX; k++)
            is_new = is_new && heard[k] != request->id;
        now[i] = request->id;
        if (is_new && ls->ops.wanted)
            ls->ops.wanted(ls->arg, request->address, request->mode, slot);
    }
    if (valid)
        memcpy(heard, now, sizeof now);
}

static void
beat_tell_lun(struct lockspace *ls, bool good)
{
    if (good != ls->lun_lost_told)
        return;
    ls->lun_lost_told = !good;
    if (good)
        log_note("lock: the volume answers again");
    else
        log_warn("lock: a heartbeat failed (%s)",
                 bot_strerror(ls->parts[LS_STATES].result < 0 ? ls->parts[LS_STATES].result : ls->parts[LS_RENEW].result));
    ls_event(ls, good ? LOCKSPACE_LUN_BACK : LOCKSPACE_LUN_LOST, ls->read_only ? LOCK_SLOT_NONE : ls->self.slot);
}

/* Looks whether a scan had no answer though the rest of the round had. */
static void
beat_look_at_scan(struct lockspace *ls, struct ls_part *scan)
{
    const struct ls_part *renew = &ls->parts[LS_RENEW];
    bool silent = scan->result == -ETIMEDOUT || scan->result == BOT_EUNKNOWN;
    if (silent && renew->used && renew->result >= 0)
        ls_scan_is_stuck(&scan->scan);
}

static void
beat_take_round(struct lockspace *ls, unsigned count)
{
    struct beat_sight *sights = ls->sights;
    struct slot_beat *beats = ls->seen_beats;
    const struct ls_part *states = &ls->parts[LS_STATES], *blocks = &ls->parts[LS_BEATS], *keys = &ls->parts[LS_KEYS];
    const struct ls_part *reservation = &ls->parts[LS_RESERVATION], *renew = &ls->parts[LS_RENEW];
    bool good = states->result >= 0 && blocks->result >= 0;
    for (uint64_t again = atomic_exchange(&ls->beats_again, 0); again; again &= again - 1)
        ls_scan_again(&ls->lost_beats, (unsigned)__builtin_ctzll(again));
    beat_look_at_scan(ls, &ls->parts[LS_STATES]);
    beat_look_at_scan(ls, &ls->parts[LS_BEATS]);
    atomic_store(&ls->slow_beats, ls->lost_beats.slow);
    if (good) {
        beat_decode_scan(ls, count, sights, beats);
        if (!ls->read_only && sights[ls->self.slot].state_valid)
            ls_past_see_state(ls, &ls->past.round_own, &sights[ls->self.slot].state);
        uint64_t start_ns = states->start_ns < blocks->start_ns ? states->start_ns : blocks->start_ns;
        ls_beat_feed(ls, &(struct beat_event){ .kind = BEAT_EVENT_SCANNED, .start_ns = start_ns, .sights = sights });
        ls_mend_look(ls);
    } else {
        beat_feed_simple(ls, BEAT_EVENT_SCAN_FAILED);
    }
    if (keys->used && keys->result >= 0)
        ls_mend_see_keys(ls, &keys->pr);
    if (good && !ls->read_only && !ls->lost)
        ls_reach_look(ls);
    if (keys->used && keys->result >= 0 && reservation->result >= 0 && !ls->lost)
        ls_fence_check(ls, &keys->pr, &reservation->pr, ls->round_resets);
    guard_send_strays(ls->guard);
    beat_tell_lun(ls, good && (renew->used ? renew->result >= 0 : !ls->outage.suspended));
    for (unsigned i = 0; good && !ls->lost && !ls->read_only && i < ls->geometry.slot_count; i++)
        if (i != ls->self.slot)
            beat_hear(ls, &sights[i], &beats[i], i);
}

static void
beat_take_words(struct lockspace *ls)
{
    for (unsigned i = 0; i < ls->geometry.slot_count; i++) {
        pthread_mutex_lock(&ls->mutex);
        enum ls_word word = ls->words[i];
        uint64_t until_ns = word == LS_WORD_SILENT ? ls->word_until_ns[i] : 0;
        const struct beat_peer *peer = &ls->beat.peers[i];
        bool same_life = peer->phase != BEAT_ABSENT && peer->state.generation == ls->word_generations[i]
            && memcmp(peer->state.host_uuid, ls->word_hosts[i], 16) == 0;       /* an heir has the same generation */
        ls->words[i] = LS_WORD_NONE;
        pthread_mutex_unlock(&ls->mutex);
        /* Who has the slot next, perhaps another host, is not silent because the last one was. */
        if (word != LS_WORD_NONE && (same_life || MUTATE(WORD_OF_SLOT)))
            ls_beat_feed(ls, &(struct beat_event){ .kind = BEAT_EVENT_NETWORK, .slot = i, .silent_until_ns = until_ns });
    }
}

/* Gets the session for a round (reserve6 only); a change of a lock that hangs must not keep us from telling of a lost lease. */
static void
beat_get_session(struct lockspace *ls)
{
    atomic_store(&ls->beat_waits, true);
    while (pthread_mutex_trylock(&ls->reserve6) != 0) {
        if (lockspace_check(ls) < 0)
            beat_tell_lost(ls);
        clock_sleep_ms(BEAT_CONFLICT_MS);
    }
    atomic_store(&ls->beat_waits, false);
}

static void
beat_note_latency(struct lockspace *ls, uint64_t start_ns)
{
    if (ls->parts[LS_STATES].result < 0)
        return;
    pthread_mutex_lock(&ls->mutex);
    ls->answered_ns = clock_now_ns();
    ls->latencies_ms[ls->round % 3] = (uint32_t)((ls->answered_ns - start_ns) / NS_PER_MS);
    pthread_mutex_unlock(&ls->mutex);
}

uint32_t
lockspace_latency_ms(struct lockspace *ls)
{
    pthread_mutex_lock(&ls->mutex);
    uint32_t a = ls->latencies_ms[0], b = ls->latencies_ms[1], c = ls->latencies_ms[2];
    bool answers = clock_now_ns() - ls->answered_ns < ls->geometry.suspect_ms * NS_PER_MS;
    pthread_mutex_unlock(&ls->mutex);
    uint32_t low = a < b ? a : b, high = a < b ? b : a;
    return !answers ? 0 : c < low ? low : c > high ? high : c;
}

static void
beat_round(struct lockspace *ls)
{
    bool alone = ls->geometry.lockop == LOCK_BY_RESERVE6;
    ls_paths_look(ls, ls->beat_queue);
    beat_take_words(ls);
    if (alone)
        beat_get_session(ls);
    uint64_t start_ns = clock_now_ns();
    unsigned count = beat_send_round(ls);
    beat_wait_round(ls, start_ns);
    if (alone)
        pthread_mutex_unlock(&ls->reserve6);
    beat_note_latency(ls, start_ns);
    beat_take_round(ls, count);
    /* Now: on a slow array that takes long, and the lease runs.  If this BEAT failed, and paths for the next one are back, those come first. */
    const struct ls_part *renew = &ls->parts[LS_RENEW];
    bool beat_waits = !ls->read_only && !(renew->used && renew->result >= 0) && atomic_load(&ls->paths_due[1]);
    if (!alone && !ls->lost && !beat_waits)
        ls_paths_look(ls, ls->data);
    ls_faults_look(ls);
    if (!ls->read_only)
        ls_outage_look(ls);
    if (atomic_exchange(&ls->pool_low, false)) {
        log_warn("lock: the array says that the pool below the LUN runs low");
        ls_event(ls, LOCKSPACE_POOL_LOW, ls->read_only ? LOCK_SLOT_NONE : ls->self.slot);
    }
}

/* --- the thread --------------------------------------------------------------------------------------------------- */

static void *
beat_thread(void *arg)
{
    struct lockspace *ls = arg;
    uint64_t interval_ns = ls->geometry.beat_interval_ms * NS_PER_MS, next_ns = clock_now_ns();
    while (!ls->beat_stop) {
        beat_tell_lost(ls);
        pthread_mutex_lock(&ls->mutex);
        uint64_t now_ns = clock_now_ns();
        bool untold = ls->lost && ls->lost_why && !ls->lost_told;      /* since we looked, without the mutex between */
        if (!ls->beat_stop && !untold && (ls->lost || (!ls->kicked && now_ns < next_ns)))
            ls_wait(ls, &ls->beat_cond, ls->lost ? 1000 : (next_ns - now_ns) / NS_PER_MS + 1);
        now_ns = clock_now_ns();
        bool due = !ls->lost && (ls->kicked || now_ns >= next_ns);
        ls->kicked = ls->kicked && !due && !ls->lost;
        pthread_mutex_unlock(&ls->mutex);
        if (!due || ls->beat_stop)
            continue;
        beat_round(ls);
        /* Renewals are due by the clock, not so long after the last one ended. */
        next_ns = now_ns + interval_ns;
        clock_sleep_ms(BEAT_KICKED_MIN_MS);
    }
    beat_tell_lost(ls);
    guard_flushes_checked(ls->guard);
    guard_send_strays(ls->guard);
    return NULL;
}

void
ls_beat_kick(struct lockspace *ls)
{
    pthread_mutex_lock(&ls->mutex);
    ls->kicked = true;
    pthread_cond_broadcast(&ls->beat_cond);
    pthread_mutex_unlock(&ls->mutex);
}

void
ls_reset_seen(struct lockspace *ls)
{
    atomic_store(&ls->registrations_seen, true);
    atomic_fetch_add(&ls->resets, 1);
    ls_caw_array_back(ls);
}

static void
beat_queue_event(struct lockspace *ls, unsigned which, enum lun_event event, unsigned path)
{
    switch (event) {
    case LUN_EVENT_REGISTRATIONS_LOST:
        atomic_store(&ls->registrations_seen, true);
        break;
    case LUN_EVENT_RESET:
        ls_reset_seen(ls);
        break;
    case LUN_EVENT_WRITES_LOST:
        ls_power_writes_lost(ls);
        break;
    case LUN_EVENT_SPACE_LOW:
        atomic_store(&ls->pool_low, true);
        break;
    case LUN_EVENT_PATH_LOST:
        log_warn("lock: path %u of the source is lost for %s", path, which == 0 ? "data" : "heartbeats");
        ls_path_event(ls, which, event, path);
        break;
    case LUN_EVENT_PATH_BACK:
        ls_caw_array_back(ls);
        ls_path_event(ls, which, event, path);
        break;
    case LUN_EVENT_PATH_REMOVED:
        ls_path_event(ls, which, event, path);
        break;
    default:
        break;
    }
    ls_beat_kick(ls);
}

void
ls_queue_event_data(void *arg, enum lun_event event, unsigned path)
{
    beat_queue_event(arg, 0, event, path);
}

void
ls_queue_event_beat(void *arg, enum lun_event event, unsigned path)
{
    beat_queue_event(arg, 1, event, path);
}

int
ls_beat_start(struct lockspace *ls)
{
    ls->beat_stop = false;
    int r = -pthread_create(&ls->beat_thread, NULL, beat_thread, ls);
    ls->beat_started = r == 0;
    return r;
}

void
ls_beat_stop(struct lockspace *ls)
{
    if (!ls->beat_started)
        return;
    pthread_mutex_lock(&ls->mutex);
    ls->stop = ls->beat_stop = true;
    pthread_cond_broadcast(&ls->beat_cond);
    pthread_mutex_unlock(&ls->mutex);
    pthread_join(ls->beat_thread, NULL);
    ls->beat_started = false;
}
