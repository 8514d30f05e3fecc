/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Joining a volume.
 *
 *      claim (this host's only daemon on this volume) -> look: read all STATEs; is ours of before alive?
 *        -> queues -> read all STATEs -> choose a slot -> register the key with which we join on all paths, reserve
 *        -> STATE: compare-and-write, the lease begins -> the slot's key in its place -> read STATE, remove old keys -> first BEAT
 *        -> beat thread -> own old journal, if the slot was active -> recovery thread
 *
 * The claim is a socket in the abstract name space: it goes when the process goes, however that ends, and not before.  So a
 * daemon that is merely frozen keeps its successor out.
 *
 * Our own slot still active means that the daemon was restarted (or the host, fast).  Somebody else may have our host's uuid,
 * though: a cloned machine.  So we look for a while whether that BEAT moves.  If it stands still, we go on in the same
 * generation with the next incarnation.  Old sessions end because ours have the same names (RFC 7143, 6.3.5); what else the
 * old incarnation had registered is preempted.
 *
 * If no slot is free and all who have one are dead we take the place of one of them, as if its daemon had been restarted here, replay its
 * journal, free the slot and begin anew (heir.c).
 */
#include "lock/lockspace_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "base/text.h"
#include "lock/intent_private.h"
#include "lock/past.h"
#include "lock/timeouts.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define JOIN_TRIES 8

struct join {
    struct lockspace *ls;
    const struct lockspace_options *options;
    char *why;
    size_t why_size;
    struct slot_state states[LOCK_SLOTS_MAX];
    bool valid[LOCK_SLOTS_MAX];
    struct lock_host journal_of;    /* our life of before, and what its BEAT said of its journal */
    uint64_t journal_end;
    bool restarted;
    bool watched;                   /* 'seen' was looked at for long enough: its BEAT stood still */
    struct slot_state seen;
    uint64_t still[LOCK_SLOTS_MAX]; /* tokens of STATEs whose BEAT stood still, of hosts that reach the LUN in another way */
    uint64_t lease_start_ns;
    bool taken;                     /* a free slot is ours for certain, and this life has written nothing but its BEAT */
    bool known;                     /* STATE names our key, and was read behind its registration: whoever recovers us finds it */
    bool continues;                 /* with what our last daemon had in memory */
    bool inherits;                  /* no slot was free, and all hosts are dead: we take the place of 'seen' (heir.c); or have */
};

static int
join_fails(const struct join *j, int error, const char *what)
{
    if (j->why && j->why_size > 0 && j->why[0] == 0)
        snprintf(j->why, j->why_size, "%s: %s", what, bot_strerror(error));
    return error;
}

/* --- the claim ---------------------------------------------------------------------------------------------------- */

static int
join_claim(struct join *j)
{
    struct lockspace *ls = j->ls;
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    char volume[33], host[33];
    text_hex(ls->geometry.volume_uuid, 16, volume);
    text_hex(ls->host_uuid, 16, host);
    int length = snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "botella/%s/%s", volume, host);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return join_fails(j, -errno, "a socket");
    if (bind(fd, (struct sockaddr *)&address, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length)) < 0) {
        int r = errno == EADDRINUSE ? -EBUSY : -errno;
        close(fd);
        return join_fails(j, r, "this host has the volume mounted already (or its daemon is still ending)");
    }
    ls->claim_fd = fd;
    return 0;
}

/* --- choosing a slot ---------------------------------------------------------------------------------------------- */

static int
join_read_states(struct join *j)
{
    struct lockspace *ls = j->ls;
    unsigned valid = 0;
    for (uint16_t i = 0; i < ls->geometry.slot_count; i++) {
        int r = ls_read_state(ls, i, &j->states[i]);
        j->valid[i] = r == 0;
        valid += r == 0;
        if (r < 0 && !slot_is_damaged(r))
            return join_fails(j, r, "the slots cannot be read");
        if (r < 0)
            log_err("lock: STATE of slot %u is damaged (%s): not used", i, bot_strerror(r));
    }
    return valid > 0 ? 0 : join_fails(j, BOT_ECORRUPT, "no slot of the volume is readable");
}

static bool
join_is_zero(const uint8_t uuid[16])
{
    static const uint8_t zero[16];
    return memcmp(uuid, zero, 16) == 0;
}

/* Says who has the slots: some may be of hosts that died and were never recovered. */
static int
join_is_full(struct join *j)
{
    char names[160] = "";
    size_t length = 0;
    for (int i = 0; i < j->ls->geometry.slot_count && length < sizeof names; i++)
        if (j->valid[i] && j->states[i].state != LOCK_SLOT_FREE)
            length += (size_t)snprintf(names + length, sizeof names - length, "%s%s", length ? ", " : "", j->states[i].host_name);
    join_fails(j, BOT_ENOSLOT, "all slots of the volume are in use");
    if (j->why)
        snprintf(j->why, j->why_size, "all slots of the volume are in use, by %s%s; a host that died is recovered by one that has "
                 "the volume mounted, or when it mounts again itself", names, length >= sizeof names ? "..." : "");
    return BOT_ENOSLOT;
}

/* Our slot of before, if it is active; else a free one: ours of an earlier life, one that nobody had, any; else the one that we
 * inherit. */
static int
join_choose(struct join *j, struct slot_state *ret_old)
{
    struct lockspace *ls = j->ls;
    int best = -1, best_rank = 3;
    for (int i = 0; i < ls->geometry.slot_count; i++) {
        const struct slot_state *s = &j->states[i];
        bool ours = j->valid[i] && memcmp(s->host_uuid, ls->host_uuid, 16) == 0;
        if (ours && s->state == LOCK_SLOT_ACTIVE) {
            j->restarted = true;
            *ret_old = *s;
            return 0;
        }
        if (!j->valid[i] || s->state != LOCK_SLOT_FREE || s->generation == SLOT_GENERATION_MAX)
            continue;
        int rank = ours ? 0 : join_is_zero(s->host_uuid) ? 1 : 2;
        if (rank < best_rank) {
            best = i;
            best_rank = rank;
        }
    }
    j->restarted = best < 0 && j->inherits && j->valid[j->seen.slot] && j->states[j->seen.slot].token == j->seen.token;
    if (best < 0 && !j->restarted)
        return join_is_full(j);
    *ret_old = j->restarted ? j->seen : j->states[best];
    return 0;
}

/* A BEAT that is damaged says nothing; one that could not be read may be moving. */
static bool
join_cannot_read(int error)
{
    return error < 0 && !slot_is_damaged(error);
}

/* Nobody else can have that incarnation: whoever takes a slot over gets the next one. */
static bool
join_is_ended(const struct join *j, const struct slot_state *old)
{
    const struct lockspace_options *o = j->options;
    return o->ended_incarnation && old->incarnation == o->ended_incarnation && old->slot == o->ended.slot &&
           old->generation == o->ended.generation;
}

/* Whether whoever beats in 'slot' lives: looks at its BEAT for a little more than three beats. */
static int
join_watch(struct join *j, const struct slot_state *old)
{
    struct lockspace *ls = j->ls;
    struct slot_beat first, beat;
    int r = ls_read_beat(ls, old->slot, &first);
    if (join_cannot_read(r))
        return join_fails(j, r, "the heartbeats cannot be read");
    uint64_t until_ns = clock_now_ns() + (3 * ls->geometry.beat_interval_ms + 50) * NS_PER_MS;
    if (r == 0 && first.generation == old->generation && first.sequence > ls->sequence)
        ls->sequence = first.sequence;
    if (r == 0 && first.generation == old->generation) {
        j->journal_of = (struct lock_host){ .slot = old->slot, .generation = old->generation };
        j->journal_end = first.journal_end;
    }
    while (!join_is_ended(j, old) && clock_now_ns() < until_ns) {
        clock_sleep_ms(ls->geometry.beat_interval_ms / 4);
        int again = ls_read_beat(ls, old->slot, &beat);
        if (join_cannot_read(again))
            return join_fails(j, again, "the heartbeats cannot be read");
        if (again == 0 && (r != 0 || beat.sequence != first.sequence)) {
            if (j->why)
                snprintf(j->why, j->why_size, "a host with the uuid of this one has the volume mounted as '%s' (slot %u); if one machine was "
                         "copied from the other, this one has to join the cluster again", old->host_name, old->slot);
            return BOT_EIDENTITY;
        }
    }
    return 0;
}

static int
join_reach(struct join *j)
{
    int r = ls_reach_check(j->ls, j->states, j->valid, j->still, j->why, j->why_size);
    return r < 0 ? join_fails(j, r, "the heartbeats cannot be read") : 0;
}

/* Looks through a session of its own whether our slot of before is alive: our data and beat sessions would end those of
 * whoever has the same name. */
static int
join_look(struct join *j)
{
    struct lockspace *ls = j->ls;
    struct lun_queue_options tool = { .role = "tool" };
    int r = lun_queue_open(ls->lun, &tool, &ls->beat_queue);
    if (r < 0)
        return join_fails(j, r, "a session to look around");
    struct slot_state old;
    r = ls_past_look_back(ls, j->options);
    r = r < 0 ? join_fails(j, r, "since this host's last daemon exited") : join_read_states(j);
    if (r == 0)
        r = join_choose(j, &old);
    if (r == BOT_ENOSLOT) {
        r = ls_heir_look(ls, j->states, j->valid, &j->seen);
        j->inherits = r == 0;
        if (r == 0 && j->why_size > 0)
            j->why[0] = 0;          /* it said that all slots are in use */
    }
    if (r == 0)
        r = join_reach(j);
    if (r == 0 && j->restarted) {
        r = join_watch(j, &old);
        j->watched = r == 0;
        j->seen = old;
    }
    lun_queue_close(ls->beat_queue);
    ls->beat_queue = NULL;
    return r;
}

/* --- taking it ---------------------------------------------------------------------------------------------------- */

static struct slot_state
join_next_state(const struct join *j, const struct slot_state *old)
{
    struct lockspace *ls = j->ls;
    uint64_t token = ls_tokens(ls);
    struct slot_state next = *old;          /* no incarnation left: the last one goes on, its sequence too */
    next.token = token;
    if (!j->restarted)
        next = slot_state_joined(old, ls->host_uuid, ls->host_name, token);
    else if (j->inherits)
        next = slot_state_inherited(old, ls->host_uuid, token);
    else if (old->incarnation < SLOT_INCARNATION_MAX)
        next = join_is_ended(j, old) ? slot_state_continued(old, token) : slot_state_restarted(old, token);
    next.keeps_sessions = ls->lun->keeps_sessions;
    next.reach = ls->lun->info.reach;
    next.portals = ls->lun->portals;
    return next;
}

static void
join_be(struct lockspace *ls, const struct slot_state *state)
{
    ls->self = (struct lock_host){ .slot = state->slot, .generation = state->generation };
    ls->incarnation = state->incarnation;
    ls->key = state->key;
    ls->since = slot_state_since(state);
    ls->own = *state;
}

/* Keys that were left so that the reservation stands (fence.c) may be overwritten or removed by us: then ours stay in their place. */
static int
join_inherit(struct join *j)
{
    struct lockspace *ls = j->ls;
    if (j->restarted && ls->lun->keeps_sessions)
        ls->keep_keys = true;           /* what our last daemon did we do not know */
    if (ls_fence_takes_place(ls, j->states, j->valid))
        ls->keep_keys = true;
    int r = ls_fence_left_over(ls);
    if (r != 0)
        ls->keep_keys = true;           /* or nobody could say: what is there stays there */
    if (slot_key_is_of_joining(ls->key, ls->geometry.volume_key))       /* should we get no further, the next attempt has to know */
        ls->key = slot_join_key(ls->geometry.volume_key, ls->host_uuid, ls->keep_keys);
    return r < 0 ? r : 0;
}

/* A damaged slot may have been this host's, and a path that was not registered just now may still have its key.  A kernel would write over that
 * path after we are fenced. */
static int
join_check_old_keys(struct join *j)
{
    struct lockspace *ls = j->ls;
    uint64_t keys[LUN_PR_KEYS_MAX];
    bool misses_path = ls->paths_down[0] || ls->paths_down[1] || ls->paths_back[0] || ls->paths_back[1];
    if (ls->lun->info.reach != LUN_REACH_BLOCK || !misses_path || j->restarted)
        return 0;

    for (uint16_t slot = 0; slot < ls->geometry.slot_count; slot++) {
        int count = j->valid[slot] ? 0 : ls_fence_keys(ls, keys, ls_fence_wait);
        if (count < 0)
            return join_fails(j, count, "the registrations cannot be read");
        for (int i = 0; i < count; i++)
            if (slot_key_is_of_slot(keys[i], ls->geometry.volume_key, slot))
                return join_fails(j, -EBUSY, "a path that is down may have the key of a damaged slot; restore the path, or run fsck.botella");
    }
    return 0;
}

static int
join_register(struct join *j)
{
    struct lockspace *ls = j->ls;
    if (ls->geometry.fence != LOCK_FENCE_PR)
        return ls_join_register_paths(ls);
    bool by_intent = ls->geometry.lockop == LOCK_BY_INTENT;
    if (by_intent)                      /* a slot's key would make the intent of its last daemon count */
        ls->key = slot_join_key(ls->geometry.volume_key, ls->host_uuid, false);
    int r = by_intent ? intent_before_join(ls) : 0;
    if (r == 0)
        r = join_inherit(j);
    if (r < 0)
        return join_fails(j, r, "the registrations cannot be read");
    r = ls_join_register_paths(ls);
    if (r < 0)
        return join_fails(j, r, "our key cannot be registered at the array");
    r = join_check_old_keys(j);
    if (r == 0)
        r = ls_fence_reserve(ls, j->why, j->why_size, ls_fence_wait);
    if (r < 0)
        return r;
    r = ls_fence_end_idle(ls);
    if (r < 0)
        return join_fails(j, r, "the reservation cannot be taken over");
    ls_fence_warn_of_strangers(ls);
    return 0;
}

/* One try: BOT_ESTALE if somebody else was faster. */
static int
join_slot_once(struct join *j)
{
    struct lockspace *ls = j->ls;
    struct slot_state old, now;
    int r = join_read_states(j);
    if (r == 0)
        r = join_choose(j, &old);
    if (r == 0)
        r = join_reach(j);
    if (r == 0 && j->restarted && !(j->watched && j->seen.token == old.token))
        r = join_watch(j, &old);
    if (r < 0)
        return r;
    struct slot_state state = join_next_state(j, &old);
    join_be(ls, &state);
    if (!j->restarted && !MUTATE(JOINS_AS_SLOT))
        ls->key = slot_join_key(ls->geometry.volume_key, ls->host_uuid, false);
    if (state.keeps_key)
        ls->keep_keys = true;           /* our last daemon had fenced somebody */
    r = join_register(j);
    if (r == 0 && ls_fence_wait_for_keys(ls) < 0)
        r = join_fails(j, -EBUSY, "the kernel of this host waits for the array to register its key over a path");
    if (r < 0)
        return r;
    const struct lock_host *ended = &j->options->ended;         /* or one that came after it, and got no further */
    j->continues = j->options->ended_incarnation && old.slot == ended->slot && old.generation == ended->generation;
    if (j->continues && !ls_power_outlasted(ls, old.slot))
        return join_fails(j, BOT_EPOWER, "when this host's last daemon had ended");
    ls->own.keeps_key = state.keeps_key = ls->keep_keys;
    j->lease_start_ns = clock_now_ns();
    r = ls_change_state(ls, &old, &state, &now);
    j->lease_start_ns = MAX_OF(j->lease_start_ns, ls->intents.entered_ns);
    if (r < 0 && r != BOT_ESTALE)
        return join_fails(j, r, "the slot cannot be taken");
    return r;
}

/* Fences the host whose place we take.  The key is of the last incarnation, which nobody else has. */
static int
join_shut_out(struct join *j)
{
    struct lockspace *ls = j->ls;
    struct slot_state self = j->seen;
    log_note("lock: no free slot, and no active heartbeats: taking over from '%s' (slot %u)", self.host_name, self.slot);
    self.incarnation = SLOT_INCARNATION_MAX;
    self.key = slot_key(self.volume_key, self.slot, self.generation, self.incarnation);
    join_be(ls, &self);
    int r = join_register(j);
    if (r == 0)
        r = ls_heir_fence(ls, &j->seen);
    j->watched = r == 0;
    if (r == BOT_ESTALE)
        r = BOT_ENOSLOT;            /* somebody lives after all */
    return r < 0 ? join_fails(j, r, "all slots are in use, and the place of a dead host cannot be taken") : 0;
}

/* The slot is ours: its key takes the place of the one with which we have joined.  Whoever fences us looks for that one only; so all others that
 * may let us in go before the first write. */
static int
join_take_key(struct join *j)
{
    struct lockspace *ls = j->ls;
    struct slot_state now;
    if (ls->geometry.fence != LOCK_FENCE_PR)
        return 0;
    ls->key = ls->own.key;              /* it may be there: who was fencing our last life may have taken it, and left us alone then */
    int r = ls_join_register_paths(ls);
    if (r == 0 && ls_fence_comes_late(ls))
        r = -EBUSY;                     /* for longer than a lease, perhaps */
    if (r == 0)
        r = ls_read_state(ls, ls->self.slot, &now);
    if (r < 0)
        return join_fails(j, r, "the key of the slot cannot be registered at the array");
    ls->intents.is_member = j->known = now.token == ls->own.token;
    j->taken = j->taken && j->known;
    if (!j->known)
        return join_fails(j, BOT_EFENCED, "another host has recovered the slot already");
    if (!MUTATE(OLD_KEYS_STAY))
        r = ls_fence_clean(ls);
    return r < 0 ? join_fails(j, r, "old keys cannot be removed") : 0;
}

/* The first BEAT; from its start on the lease counts. */
static int
join_beat(struct join *j)
{
    struct lockspace *ls = j->ls;
    struct slot_beat beat;
    uint8_t bytes[SLOT_BLOCK_BYTES];
    if (j->restarted && lock_host_equal(j->journal_of, ls->self))
        ls->journal_end = j->journal_end;       /* the replay needs it */
    ls_beat_fill(ls, &beat);
    slot_beat_encode(&beat, bytes);
    uint64_t start_ns = clock_now_ns();
    int r = ls_write_place(ls, ls->beat_queue, ls->geometry.beat_offset + ls->self.slot * (uint64_t)LOCK_PLACE_BYTES, bytes);
    ls_past_beat_ends(ls, r);
    if (r < 0)
        return join_fails(j, r, "the first heartbeat cannot be written");
    if (clock_now_ns() - j->lease_start_ns >= ls->geometry.lease_ms * NS_PER_MS)
        return join_fails(j, BOT_ELEASE, "the LUN is too slow to join");
    j->lease_start_ns = start_ns;
    return 0;
}

/* Whoever joins writes nothing before this is through.  'before': as it was when STATE was written. */
static int
join_begin_power(struct join *j, struct slot_power before)
{
    struct lockspace *ls = j->ls;
    int r = ls_power_begin(ls, ls_fence_wait);
    if (r < 0)
        return join_fails(j, r, "the first heartbeat cannot be flushed");
    bool lost = ls->power.now.generation < before.generation || ls->power.now.losses != before.losses;
    if (j->continues && ls_power_is_watched(ls) && lost)
        return join_fails(j, BOT_EPOWER, "while this host's next daemon began");
    return 0;
}

static int
join_slot(struct join *j)
{
    struct lockspace *ls = j->ls;
    int r = j->inherits ? join_shut_out(j) : 0;
    if (r < 0)
        return r;
    r = BOT_ESTALE;
    for (unsigned i = 0; i < JOIN_TRIES && r == BOT_ESTALE; i++)
        r = join_slot_once(j);
    if (r == BOT_ESTALE)
        return join_fails(j, r, "other hosts were faster each time");
    if (r < 0)
        return r;
    j->taken = !j->restarted;
    j->inherits = j->restarted && slot_state_is_inherited(&ls->own);    /* by this daemon, or by our last one */
    ls->lease_end_ns = j->lease_start_ns + ls->geometry.lease_ms * NS_PER_MS;
    struct slot_power power = ls->power.now;
    r = join_take_key(j);
    if (r == 0)
        r = join_beat(j);
    if (r < 0 || ls->geometry.fence != LOCK_FENCE_PR)
        return r;
    r = join_begin_power(j, power);
    ls_fence_count_all(ls, ls_fence_wait);
    ls_fence_confirm(ls);
    return r;
}

/* --- threads ------------------------------------------------------------------------------------------------------ */

static void
join_init_beat(struct join *j)
{
    struct lockspace *ls = j->ls;
    const struct lock_geometry *g = &ls->geometry;
    struct beat_config config = {
        .slot_count = g->slot_count, .self = ls->self, .incarnation = ls->incarnation,
        .beat_ns = g->beat_interval_ms * NS_PER_MS, .suspect_ns = g->suspect_ms * NS_PER_MS,
        .lease_ns = g->lease_ms * NS_PER_MS, .dead_ns = lock_dead_ms(g) * NS_PER_MS, .gap_ns = lock_gap_ms(g) * NS_PER_MS,
        .grace_ns = lock_grace_ms(g) * NS_PER_MS, .network_counts = g->fence == LOCK_FENCE_PR,
    };
    beat_init(&ls->beat, &config, j->lease_start_ns);
    if (!ls->read_only) {
        ls->lease_end_ns = beat_lease_end_ns(&ls->beat);
        ls->view.slots[ls->self.slot].state = LOCK_SLOT_ACTIVE;
        ls->view.slots[ls->self.slot].generation = ls->self.generation;
    }
}

/* The first scan, so that questions about the others have answers. */
static void
join_wait_scan(struct lockspace *ls)
{
    uint64_t until_ns = clock_now_ns() + ls->geometry.suspect_ms * NS_PER_MS;
    pthread_mutex_lock(&ls->mutex);
    while (ls->beat.scanned_ns == 0 && !ls->lost && clock_now_ns() < until_ns)
        ls_wait(ls, &ls->changed, 20);
    pthread_mutex_unlock(&ls->mutex);
}

static int
join_start(struct join *j)
{
    struct lockspace *ls = j->ls;
    join_init_beat(j);
    int r = ls_beat_start(ls);
    if (r < 0)
        return join_fails(j, r, "a thread");
    join_wait_scan(ls);
    if (ls->read_only)
        return 0;
    r = j->restarted ? ls_drain_predecessor(ls) : 0;
    if (r < 0)
        return join_fails(j, r, "what our last daemon has under way cannot be ended");
    r = ls->geometry.lockop == LOCK_BY_INTENT ? intent_repair(ls, true) : 0;
    if (r < 0)
        return join_fails(j, r, "the lock intents of this slot cannot be cleared");
    if (j->restarted && ls->ops.replay) {
        struct lock_slot_info info;
        ls_slot_info(ls, &ls->own, NULL, &info);
        log_note("lock: slot %u is ours%s: going on in generation %u as incarnation %u", ls->self.slot,
                 j->inherits ? "" : " from before", ls->self.generation, ls->incarnation);
        r = ls->ops.replay(ls->arg, ls->self.slot, &info);
        if (r < 0)
            return join_fails(j, r, "the journal that this host left behind cannot be replayed (fsck.botella -n tells more)");
    }
    r = lockspace_check(ls);
    if (r == 0 && !j->inherits)
        r = ls_recovery_start(ls);
    return r < 0 ? join_fails(j, r, "joining") : 0;
}

/* --- building it -------------------------------------------------------------------------------------------------- */

static int
join_open_queues(struct join *j)
{
    struct lockspace *ls = j->ls;
    bool alone = !ls->read_only && !MUTATE(NOT_ALONE);
    struct lun_queue_options data = { .role = "data", .alone = alone, .event = ls_queue_event_data, .arg = ls };
    struct lun_queue_options beat = { .role = "beat", .alone = alone, .event = ls_queue_event_beat, .arg = ls };
    /* as long as the right to write: an outage that the host survives is none for its guests (timeouts.h, 5 and 6) */
    if (ls->geometry.fence == LOCK_FENCE_PR && ls->geometry.lease_ms > ls->lun->timeout_ms)
        data.timeout_ms = ls->geometry.lease_ms;
    int r = lun_queue_open(ls->lun, &data, &ls->data);
    if (r < 0)
        return join_fails(j, r, r == -EBUSY ? "the kernel of this host has not ended what the last daemon was writing" : "the data session");
    if (ls->geometry.lockop == LOCK_BY_RESERVE6)
        ls->beat_queue = ls->data;              /* a second session of ours would conflict with the first */
    else
        r = lun_queue_open(ls->lun, &beat, &ls->beat_queue);
    if (r < 0) {
        ls->beat_queue = ls->data;              /* so that it is closed once */
        return join_fails(j, r, "the heartbeat session");
    }
    r = guard_open(ls, ls->data, &ls->guard);
    return r < 0 ? join_fails(j, r, "the guarded queue") : 0;
}

static int
join_allocate(struct lockspace *ls)
{
    size_t array_bytes = (size_t)ls->geometry.slot_count * LOCK_PLACE_BYTES;
    ls->states = aligned_alloc(LOCK_PLACE_BYTES, array_bytes);
    ls->beats = aligned_alloc(LOCK_PLACE_BYTES, array_bytes);
    ls->beat_block = aligned_alloc(LOCK_PLACE_BYTES, LOCK_PLACE_BYTES);
    ls->keys = calloc(LUN_PR_KEYS_MAX, sizeof *ls->keys);
    ls->seen = calloc(ls->geometry.slot_count, sizeof *ls->seen);
    if (!ls->states || !ls->beats || !ls->beat_block || !ls->keys || !ls->seen)
        return -ENOMEM;
    memset(ls->beat_block, 0, LOCK_PLACE_BYTES);
    return 0;
}

static struct lockspace *
join_new(struct lun *lun, const struct lockspace_options *options)
{
    struct lockspace *ls = calloc(1, sizeof *ls);
    if (!ls)
        return NULL;
    pthread_condattr_t attributes;
    ls->magic = LS_MAGIC;
    ls->lun = lun;
    ls->geometry = options->geometry;
    ls->ops = options->ops ? *options->ops : (struct lockspace_ops){ 0 };
    ls->arg = options->arg;
    ls->read_only = options->read_only;
    memcpy(ls->host_uuid, options->host_uuid, 16);
    snprintf(ls->host_name, sizeof ls->host_name, "%s", options->host_name ? options->host_name : "");
    ls->claim_fd = -1;
    ls->seal.tends = options->tends_slots;
    ls->past.handed_on = options->durable_beat;
    ls->self.slot = LOCK_SLOT_NONE;
    ls->block_bytes = lun->info.block_bytes;
    ls->lease_end_ns = UINT64_MAX;
    ls->lost_states.pause_ms = ls->lost_beats.pause_ms = 4ull * lock_dead_ms(&ls->geometry);       /* time enough to see somebody die */
    uint64_t token;
    while (getrandom(&token, sizeof token, 0) != sizeof token)
        ;
    ls->token = token & ~1023ull;
    pthread_mutex_init(&ls->reserve6, NULL);
    pthread_mutex_init(&ls->mutex, NULL);
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&ls->beat_cond, &attributes);
    pthread_cond_init(&ls->changed, &attributes);
    pthread_cond_init(&ls->recover_cond, &attributes);
    pthread_cond_init(&ls->intents.changed, &attributes);
    pthread_condattr_destroy(&attributes);
    return ls;
}

/*
 * Ends what did not become a member: without a slot of our own nothing of ours may stay at the array, but what another key of ours
 * stood for before (join_inherit()).  With one the key stays, as that of a host that died, for whoever recovers the slot: a reservation that it
 * holds by then (type 5) would go with it.
 *
 * A slot that was free before is given back as by a member that leaves: whoever recovered it would end the sessions of our next
 * attempt too, as those go by the host.  It is left to be recovered if
 *      it was ours before          the journal of that life may not be replayed, and something of it may be under way
 *      its outcome is open         STATE may yet become ours
 *      the lease is over           others may be fencing us: no compare-and-write may meet that
 * What else may be under way is a BEAT of the life that is over, which nobody counts, and what keys it has preempted or not: who
 * takes the slot next removes what it finds.
 */
static void
join_undo(struct join *j)
{
    struct lockspace *ls = j->ls;
    bool registered = ls->key != 0 && ls->geometry.fence == LOCK_FENCE_PR && !ls->keep_keys && !j->known;
    ls_recovery_stop(ls);
    ls_beat_stop(ls);
    if (ls->key_doubted && ls_fence_wait_for_keys(ls) < 0)      /* the next attempt knows nothing of it */
        log_warn("lock: the array may still have a registration of ours under way");
    if (j->taken && lockspace_check(ls) == 0) {
        lockspace_leave(ls);
        return;
    }
    if (registered && ls_fence_leave(ls) < 0)
        log_warn("lock: our key could not be unregistered");
    ls->self.slot = LOCK_SLOT_NONE;
    lockspace_leave(ls);
}

/* One attempt; '*ret_inherits': it has taken a dead host's place, of which only the slot is of use to us. */
static int
join_once(struct lun *lun, const struct lockspace_options *options, struct lockspace **ret_ls, char *why, size_t why_size,
          bool *ret_inherits)
{
    struct join *j = calloc(1, sizeof *j);
    struct lockspace *ls = j ? join_new(lun, options) : NULL;
    if (!ls) {
        free(j);
        return -ENOMEM;
    }
    *j = (struct join){ .ls = ls, .options = options, .why = why, .why_size = why_size, .lease_start_ns = clock_now_ns() };
    *ret_ls = ls;                   /* callbacks come before we return */
    int r = join_allocate(ls);
    if (r == 0 && !ls->read_only)
        r = join_claim(j);
    if (r == 0 && !ls->read_only)
        r = join_look(j);
    if (r == 0)
        r = join_open_queues(j);
    if (r == 0 && !ls->read_only)
        r = join_slot(j);
    if (r == 0)
        r = join_start(j);
    if (r < 0) {
        join_undo(j);
        *ret_ls = NULL;
    }
    *ret_inherits = r == 0 && j->inherits;
    free(j);
    return r;
}

/* The journal is at home: with the slot's next generation all locks of the dead host are free, as after a recovery. */
static int
join_free_inherited(struct lockspace **ls)
{
    int r = ls_end(*ls, true);      /* a loss that was told would be taken for the word about our own life */
    *ls = NULL;
    return r;
}

int
lockspace_join(struct lun *lun, const struct lockspace_options *options, struct lockspace **ret_ls, char *why,
               size_t why_size)
{
    if (why && why_size > 0)
        why[0] = 0;
    int r = lock_geometry_check(&options->geometry, why, why_size);
    if (r < 0)
        return r;
    if (options->geometry.fence == LOCK_FENCE_TIME && lun->info.io_unbounded && !options->read_only) {
        snprintf(why, why ? why_size : 0, "the volume fences by time, and the kernel may hold writes to a block device back for "
                 "minutes: reach the LUN by iscsi://...");
        return BOT_EREFUSED;
    }
    bool inherits;
    r = join_once(lun, options, ret_ls, why, why_size, &inherits);
    for (unsigned i = 0; i < JOIN_TRIES && r == 0 && inherits; i++) {
        r = join_free_inherited(ret_ls);
        if (r == 0)
            r = join_once(lun, options, ret_ls, why, why_size, &inherits);
    }
    if (r == 0 && inherits) {
        r = join_free_inherited(ret_ls);
        r = r < 0 ? r : BOT_ESTALE;
    }
    return r;
}
