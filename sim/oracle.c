/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sim/oracle_private.h"

#include "lock/intent.h"
#include "sim/damage.h"
#include "sim/revert.h"
#include "sim/verdict.h"

#include <string.h>

#define TELLING_NS (250 * SIM_MS)       /* from knowing that the slot is lost to telling it */

static struct oracle oracles[SIM_VOLUMES_MAX];
struct oracle *oracle = oracles;

void
oracle_enter(unsigned volume)
{
    oracle = &oracles[volume];
}

const struct slot_state *
oracle_slot(unsigned slot)
{
    return &oracle->slots[slot];
}

const struct lock_record *
oracle_lock(unsigned lock)
{
    return &oracle->locks[lock];
}

/* --- small questions ------------------------------------------------------------------------------------------------ */

/* Whether (slot, generation) is active on the LUN. */
static bool
oracle_is_active(struct lock_host host)
{
    return host.slot < SIM_SLOTS_MAX && oracle->slots[host.slot].generation == host.generation
        && oracle->slots[host.slot].state == LOCK_SLOT_ACTIVE;
}

static bool
oracle_is_gone(struct lock_host host)
{
    return host.slot >= SIM_SLOTS_MAX || oracle->slots[host.slot].generation > host.generation;
}

/* Whether it left in order: nobody has begun to replay its journal. */
static bool
oracle_has_left(struct lock_host host)
{
    return host.slot < SIM_SLOTS_MAX && oracle_is_gone(host) && oracle->closed[host.slot] != host.generation;
}

struct lock_host
oracle_self(unsigned host)
{
    struct lockspace **ls = oracle->leases[host].ls;
    return ls && *ls ? (*ls)->self : (struct lock_host){ .slot = LOCK_SLOT_NONE };
}

bool
oracle_is_member(unsigned host)
{
    const struct lockspace *ls = oracle->leases[host].ls ? *oracle->leases[host].ls : NULL;
    return ls && oracle_is_active(ls->self) && oracle->slots[ls->self.slot].incarnation == ls->incarnation;
}

bool
oracle_has_rights(unsigned host)
{
    const struct lockspace *ls = oracle->leases[host].ls ? *oracle->leases[host].ls : NULL;
    return ls && ls->lost == 0 && ls->beat_started && !ls->outage.suspended && sim_local_ns(&sim.hosts[host]) < ls->lease_end_ns;
}

/* --- STATE ---------------------------------------------------------------------------------------------------------- */

/* Whom a check is about: a host, a life of its daemon, and the slot that was taken.  One that was only about to join there has another
 * by the time of the check. */
static uint64_t
oracle_about(unsigned host, struct lock_host victim)
{
    return (uint64_t)(victim.generation & 0xffff) << 48 | (uint64_t)(victim.slot & 0xff) << 40
        | (uint64_t)oracle->leases[host].life << 8 | host;
}

/* A daemon whose slot is not its own any more: by now it must know, and have told. */
static void
oracle_check_told(void *arg, uint64_t value)
{
    unsigned host = (unsigned)(value & 0xff);
    const struct oracle_lease *lease = &oracle->leases[host];
    (void)arg;
    const struct lockspace *ls = lease->ls ? *lease->ls : NULL;
    if (!sim.hosts[host].up || oracle_about(host, oracle_self(host)) != value || lease->told_lost || !ls || ls->stop || oracle_is_member(host))
        return;
    if (lease->suspended)
        return;                         /* its guests are paused; it finds out when it has the LUN */
    /* Who joins has nothing yet that could be told; or it stood still since it was asked first. */
    uint64_t due_ns = (lease->joined ? sim.hosts[host].frozen_until_ns : fiber_now_ns()) + TELLING_NS;
    if (due_ns <= fiber_now_ns())
        sim_fail("host %u lost its slot and was not told", host);
    fiber_at(due_ns, (int)host, oracle_check_told, NULL, value);
}

static uint64_t
oracle_notice_ns(void)
{
    return sim.config.geometry.lease_ms * SIM_MS / 20 * 21;
}

static void
oracle_check_noticed(void *arg, uint64_t value)
{
    unsigned host = (unsigned)(value & 0xff);
    (void)arg;
    if (!sim.hosts[host].up || oracle_about(host, oracle_self(host)) != value || oracle_is_member(host))
        return;
    if (oracle->leases[host].restored_ns + oracle_notice_ns() > fiber_now_ns())
        return;                         /* it has been taken again since, which has its own check */
    /* Damage has destroyed the news, and its key still works: the fence that must precede a replay will tell it. */
    struct lock_host self = oracle_self(host);
    if (oracle_has_rights(host) && damage_has_hit(self.slot) && oracle->closed[self.slot] != self.generation) {
        fiber_at(fiber_now_ns() + oracle_notice_ns(), (int)host, oracle_check_noticed, NULL, value);
        return;
    }
    if (oracle_has_rights(host))
        sim_fail("host %u lost its slot more than a lease ago and still believes that it holds the lease", host);
    fiber_at(fiber_now_ns() + TELLING_NS, (int)host, oracle_check_told, NULL, value);
}

/* Not the heir, which goes on in that very life. */
static void
oracle_slot_taken(struct lock_host victim, int by)
{
    for (unsigned i = 0; i < sim.config.hosts; i++) {
        if ((int)i != by && sim.hosts[i].up && lock_host_equal(oracle_self(i), victim))
            fiber_at(fiber_now_ns() + oracle_notice_ns(), (int)i, oracle_check_noticed, NULL,
                     oracle_about(i, victim));
    }
}

/* What was committed under 'lock' is at home. */
static void
oracle_check_home(unsigned lock, struct lock_host owner, const char *when)
{
    for (unsigned half = 0; half < (lock == SIM_LOCK_DISK ? 1 : 2); half++) {
        struct oracle_home home;
        memcpy(&home, array_block(SIM_PLACE_HOME + 2 * lock + half), sizeof home);
        if (home.version < oracle->committed[lock].version)
            sim_fail("%s slot %u generation %u, version %llu of file %u was committed but half %u at home is version %llu", when,
                     owner.slot, owner.generation, (unsigned long long)oracle->committed[lock].version, lock, half,
                     (unsigned long long)home.version);
    }
}

/* What of (slot, generation) was committed is at home, for the locks that are still its own. */
static void
oracle_check_replayed(struct lock_host victim)
{
    for (unsigned i = 0; i < sim.config.locks; i++)
        if (oracle->locks[i].mode == LOCK_EXCLUSIVE && lock_record_is_held_by(&oracle->locks[i], victim))
            oracle_check_home(i, victim, "when freeing");
}

/* Who sent it was a member then: it is one, or has left, or is being fenced and what it has under way has not ended yet. */
static bool
oracle_was_member(struct lock_host host)
{
    bool fenced = host.slot < SIM_SLOTS_MAX && oracle->closed[host.slot] == host.generation;
    return oracle_is_active(host) || oracle_has_left(host) || (!oracle_is_gone(host) && !fenced);
}

static const char *
oracle_state_move(const struct slot_state *old, const struct slot_state *new, struct lock_host by)
{
    struct lock_host owner = { .slot = old->slot, .generation = old->generation };
    bool same = new->generation == old->generation;
    switch (old->state) {
    case LOCK_SLOT_FREE:
        return new->state == LOCK_SLOT_ACTIVE && same && new->incarnation == 1 ? NULL : "a free slot can be joined only";
    case LOCK_SLOT_ACTIVE:
        if (new->state == LOCK_SLOT_ACTIVE)
            return same && (new->incarnation == old->incarnation || new->incarnation == old->incarnation + 1) ? NULL
                : "an active slot became another generation";
        if (new->state == LOCK_SLOT_FREE)
            return !lock_host_equal(by, owner) ? "somebody else freed an active slot"
                : new->generation <= old->generation ? "a slot was freed without a new generation" : NULL;
        /* Of one that has left or was fenced since it sent that: the recoverer is over, or will be, and the next one goes on. */
        return !same || new->incarnation != old->incarnation ? "a recovery of another generation"
            : !lock_host_equal(new->recoverer, by) || !oracle_was_member(by) ? "its recoverer is not a member"
            : NULL;
    case LOCK_SLOT_RECOVERING:
        if (new->state == LOCK_SLOT_FREE)
            return new->generation <= old->generation ? "a slot was freed without a new generation"
                : !lock_host_equal(old->recoverer, by) ? "it was freed by another than its recoverer" : NULL;
        return new->state != LOCK_SLOT_RECOVERING || !same ? "a slot in recovery became active"
            : !lock_host_equal(old->recoverer, by) && !oracle_is_gone(old->recoverer) ? "its recoverer is not recovered itself"
            : NULL;
    }
    return "no such state";
}

static void
oracle_state_written(const struct array_task *task, unsigned slot, const uint8_t *data)
{
    struct slot_state *old = &oracle->slots[slot], new;
    if (slot_state_decode(data, (uint16_t)slot, sim.config.geometry.volume_key, &new) != 0) {
        sim_fail("STATE of slot %u was overwritten with something else", slot);
        return;
    }
    if (task->op != LUN_CAW && sim.config.geometry.lockop == LOCK_BY_CAW)
        sim_fail("STATE of slot %u was changed by a plain write of host %d", slot, task->sender.host);
    struct lock_host was = { .slot = (uint16_t)slot, .generation = old->generation };
    TRACE("STATE %u: %s %u.%u -> %s %u.%u by host %d", slot, lock_slot_state_name(old->state), old->generation, old->incarnation,
          lock_slot_state_name(new.state), new.generation, new.incarnation, task->sender.host);
    const char *wrong = oracle_state_move(old, &new, task->sender.self);
    if (wrong)
        sim_fail("STATE of slot %u went from %s %u to %s %u: %s", slot, lock_slot_state_name(old->state), old->generation,
                 lock_slot_state_name(new.state), new.generation, wrong);
    if (new.state == LOCK_SLOT_FREE)
        oracle_check_replayed(was);
    bool restarted = old->state == LOCK_SLOT_ACTIVE && new.state == LOCK_SLOT_ACTIVE && new.incarnation != old->incarnation;
    if (restarted && memcmp(old->host_uuid, new.host_uuid, sizeof new.host_uuid) != 0) {
        oracle->heirs[slot].generation = new.generation;
        oracle->heirs[slot].host = task->sender.host;
        verdict_renamed(slot);
    } else if (restarted && task->sender.host != (int)old->host_uuid[0] - 1) {
        verdict_inherits((unsigned)task->sender.host, old);
        oracle_slot_taken(was, task->sender.host);
    }
    bool taken = old->state == LOCK_SLOT_ACTIVE && new.state == LOCK_SLOT_RECOVERING;
    if (new.generation != old->generation || new.incarnation != old->incarnation)
        verdict_life(slot);
    if (new.state == LOCK_SLOT_ACTIVE) {
        struct oracle_lease *lease = &oracle->leases[task->sender.host];
        lease->lapsed_ns = 0;
        lease->must_not_resume = lease->power_lost;
    }
    if (new.state == LOCK_SLOT_ACTIVE) {
        oracle->lived[slot][task->sender.host] = new.generation;
        oracle->incarnation[slot][task->sender.host] = new.incarnation;
    }
    if (new.generation > oracle->freed[slot])
        oracle->freed[slot] = new.generation;
    if (old->state == LOCK_SLOT_ACTIVE && new.state == LOCK_SLOT_FREE)
        verdict_left((unsigned)task->sender.host);
    if (taken) {
        verdict_taken((unsigned)task->sender.host, old);
        oracle_slot_taken(was, task->sender.host);
    }
    *old = new;
}

/* --- locks ---------------------------------------------------------------------------------------------------------- */

/* Gone, or it was when the array lost its power, before that STATE was flushed: replayed and flushed was everything before it was
 * written, and who has read it then goes by it.  The slot is recovered once more. */
static bool
oracle_is_over(struct lock_host host)
{
    return oracle_is_gone(host) || (host.slot < SIM_SLOTS_MAX && host.generation < oracle->freed[host.slot]);
}

/* Whether 'by' may end what 'record' says. */
static bool
oracle_may_end(const struct lock_record *record, struct lock_host by)
{
    if (record->mode == LOCK_FREE)
        return true;
    if (record->mode == LOCK_EXCLUSIVE) {
        bool over = oracle_is_over(record->owner)
            && (record->phase != LOCK_PHASE_GRANTED || oracle_is_over(record->other));
        bool mine = lock_host_equal(record->owner, by)
            && (record->phase != LOCK_PHASE_GRANTED || oracle_is_over(record->other));
        return over || mine || (record->phase == LOCK_PHASE_GRANTED && lock_host_equal(record->other, by));
    }
    for (unsigned i = 0; i < record->sharer_count; i++)
        if (!lock_host_equal(record->sharers[i], by) && !oracle_is_over(record->sharers[i]))
            return false;
    return true;
}

/*
 * A child is changed by who holds its parent; or claimed, which changes nothing of whose it is, and then taken alone by who claimed it.
 * Nor does it change anything that a claim is dropped: who does that had the parent when it looked, and may have released it since.
 * (That who has the parent then does not use it, disk.c looks at.)
 */
static const char *
oracle_child_move(const struct lock_record *old, const struct lock_record *new, struct lock_host by)
{
    const struct lock_record *parent = &oracle->locks[SIM_LOCK_GUEST];
    bool theirs = parent->mode == LOCK_EXCLUSIVE && lock_host_equal(parent->owner, by);
    bool own = new->mode == LOCK_EXCLUSIVE && lock_host_equal(new->owner, by);
    bool claimed = own && new->phase == LOCK_PHASE_CLAIMED && new->parent == old->parent && new->sequence == old->sequence;
    bool alone = own && new->phase == LOCK_PHASE_HELD && new->parent == 0 && old->phase == LOCK_PHASE_CLAIMED
        && lock_host_equal(old->owner, by);
    bool dropped = own && new->phase == LOCK_PHASE_HELD && old->phase == LOCK_PHASE_CLAIMED && new->parent == old->parent
        && new->sequence == old->sequence;
    return theirs || claimed || alone || dropped ? NULL : "a child was changed by one who has not its parent";
}

static const char *
oracle_lock_move(const struct lock_record *old, const struct lock_record *new, struct lock_host by)
{
    if (new->token == old->token)
        return "two changes with one token";
    if (new->sequence != old->sequence && new->sequence != old->sequence + 1)
        return "a sequence that does not follow";
    if (old->parent != 0)
        return oracle_child_move(old, new, by);
    bool same_owner = old->mode == new->mode && lock_host_equal(old->owner, new->owner);
    if (new->sequence == old->sequence)
        return same_owner && lock_host_equal(old->owner, by) && old->phase == new->phase ? NULL : "a change without a sequence";
    if (new->mode == LOCK_EXCLUSIVE && same_owner && old->phase == LOCK_PHASE_GRANTED && new->phase == LOCK_PHASE_RETURNED)
        return lock_host_equal(old->other, by) ? NULL : "returned by another than it was granted to";
    if (new->mode == LOCK_EXCLUSIVE && new->phase == LOCK_PHASE_GRANTED)
        return same_owner && lock_host_equal(new->owner, by) && old->phase == LOCK_PHASE_HELD ? NULL : "granted by another";
    bool shares = (old->mode == LOCK_SHARED || old->mode == LOCK_MANY_WRITERS) && new->mode == old->mode;
    if (shares || (old->mode != LOCK_EXCLUSIVE && old->mode != LOCK_FREE && new->mode == LOCK_FREE)) {
        for (unsigned i = 0; i < old->sharer_count; i++)
            if (!lock_host_equal(old->sharers[i], by) && !oracle_is_over(old->sharers[i])
                && lock_record_find_sharer(new, old->sharers[i]) < 0)
                return "a living sharer was dropped";
        return NULL;
    }
    if (!oracle_may_end(old, by))
        return "taken from a living owner";
    bool taken = new->mode == LOCK_EXCLUSIVE ? lock_host_equal(new->owner, by) : new->mode == LOCK_FREE
        || (new->sharer_count == 1 && lock_host_equal(new->sharers[0], by));
    return taken ? NULL : "given to somebody else";
}

static void
oracle_lock_written(const struct array_task *task, unsigned lock, const uint8_t *data)
{
    struct lock_record *old = &oracle->locks[lock], new;
    if (lock_record_decode(data, (uint64_t)(SIM_PLACE_LOCK + lock) * LOCK_PLACE_BYTES, &new) != 0) {
        sim_fail("lock %u was overwritten with something else", lock);
        return;
    }
    TRACE("lock %u: %s %s of %d.%u, sequence %llu -> %s %s of %d.%u, sequence %llu by host %d (slot %d)", lock,
          lock_mode_name(old->mode), lock_phase_name(old->phase), (int16_t)old->owner.slot, old->owner.generation,
          (unsigned long long)old->sequence, lock_mode_name(new.mode), lock_phase_name(new.phase), (int16_t)new.owner.slot,
          new.owner.generation, (unsigned long long)new.sequence, task->sender.host, (int16_t)task->sender.self.slot);
    const char *wrong = oracle_lock_move(old, &new, task->sender.self);
    if (wrong)
        sim_fail("lock %u went from %s of %d.%u to %s of %d.%u by slot %d: %s", lock, lock_mode_name(old->mode),
                 (int16_t)old->owner.slot, old->owner.generation, lock_mode_name(new.mode), (int16_t)new.owner.slot,
                 new.owner.generation, (int16_t)task->sender.self.slot, wrong);
    if (old->mode == LOCK_EXCLUSIVE && !(new.mode == LOCK_EXCLUSIVE && lock_host_equal(old->owner, new.owner)))
        oracle_check_home(lock, old->owner, "when a lock left");
    *old = new;
    if (new.mode != LOCK_FREE)
        oracle->free_since_ns[lock] = UINT64_MAX;
    else if (oracle->free_since_ns[lock] == UINT64_MAX)
        oracle->free_since_ns[lock] = fiber_now_ns();
}

/* --- files ---------------------------------------------------------------------------------------------------------- */

/* The guest's disk: by who holds its lock, or, if that has a parent, the parent. */
static void
oracle_disk_written(const struct array_task *task, const struct oracle_home *old, const struct oracle_home *new)
{
    const struct lock_record *lock = &oracle->locks[SIM_LOCK_DISK];
    TRACE("disk: version %llu -> %llu by host %d", (unsigned long long)old->version, (unsigned long long)new->version,
          task->sender.host);
    if (new->version < old->version)            /* the same once more: it was sent again after its session was lost */
        sim_fail("the guest's disk went back from version %llu to %llu by host %d", (unsigned long long)old->version,
                 (unsigned long long)new->version, task->sender.host);
    if (lock->parent != 0)
        lock = &oracle->locks[SIM_LOCK_GUEST];
    if (lock->mode != LOCK_EXCLUSIVE || !lock_record_is_held_by(lock, new->writer))
        sim_fail("the guest's disk was written by slot %u generation %u (host %d), and %s is %s %s of %d.%u", new->writer.slot,
                 new->writer.generation, task->sender.host, lock == &oracle->locks[SIM_LOCK_DISK] ? "its lock" : "its lock's parent",
                 lock_mode_name(lock->mode), lock_phase_name(lock->phase), (int16_t)lock->owner.slot, lock->owner.generation);
}

static void
oracle_home_written(const struct array_task *task, unsigned place, const uint8_t *old_data, const uint8_t *data)
{
    unsigned file = (place - SIM_PLACE_HOME) / 2;
    struct oracle_home old, new;
    memcpy(&old, old_data, sizeof old);
    memcpy(&new, data, sizeof new);
    if (file == SIM_LOCK_DISK) {
        oracle_disk_written(task, &old, &new);
        return;
    }
    const struct lock_record *lock = &oracle->locks[file];
    TRACE("file %u half %u: version %llu -> %llu, sequence %llu by host %d", file, new.half, (unsigned long long)old.version,
          (unsigned long long)new.version, (unsigned long long)new.sequence, task->sender.host);
    if (new.version < old.version || new.sequence < old.sequence)
        sim_fail("file %u went back from version %llu (sequence %llu) to %llu (sequence %llu) by host %d", file,
                 (unsigned long long)old.version, (unsigned long long)old.sequence, (unsigned long long)new.version,
                 (unsigned long long)new.sequence, task->sender.host);
    bool held = lock->mode == LOCK_EXCLUSIVE && lock_record_is_held_by(lock, new.writer) && lock->sequence == new.sequence;
    if (!held)
        sim_fail("file %u was written for slot %u generation %u under sequence %llu by host %d, but its lock is %s %s of %d.%u, "
                 "sequence %llu", file, new.writer.slot, new.writer.generation, (unsigned long long)new.sequence,
                 task->sender.host, lock_mode_name(lock->mode), lock_phase_name(lock->phase), (int16_t)lock->owner.slot,
                 lock->owner.generation, (unsigned long long)lock->sequence);
    if (new.replayer.slot == LOCK_SLOT_NONE || lock_host_equal(new.replayer, new.writer))
        return;                         /* that the writer is a member has been looked at already */
    const struct slot_state *victim = &oracle->slots[new.writer.slot];
    if (victim->state != LOCK_SLOT_RECOVERING || victim->generation != new.writer.generation
        || !lock_host_equal(victim->recoverer, new.replayer))
        sim_fail("host %d replays a journal of slot %u generation %u, which is not its to recover", task->sender.host,
                 new.writer.slot, new.writer.generation);
}

/* --- whatever is written -------------------------------------------------------------------------------------------- */

static void
oracle_check_sender(const struct array_task *task, unsigned place)
{
    const struct array_sender *sender = &task->sender;
    if (sender->self.slot >= SIM_SLOTS_MAX)
        return;                         /* not a member yet */
    bool beat = place >= SIM_PLACE_BEAT && place < SIM_PLACE_LOCK;
    bool by_time = sim.config.geometry.fence == LOCK_FENCE_TIME;
    if (beat && by_time)
        return;                         /* a late beat says nothing to anybody */
    bool closed = oracle->closed[sender->self.slot] == sender->self.generation
        || (oracle->heirs[sender->self.slot].generation == sender->self.generation
            && oracle->heirs[sender->self.slot].host != sender->host);
    bool take = task->op == LUN_CAW && place >= SIM_PLACE_LOCK && place < SIM_PLACE_HOME;       /* its locks were free when it left */
    bool withdrawal = place == SIM_PLACE_INTENT + (unsigned)sender->self.slot && oracle->slots[sender->self.slot].state == LOCK_SLOT_FREE;
    if ((beat || take || withdrawal) && !closed)
        return;                         /* of one that left in order: it names a life that is over */
    if (place >= SIM_PLACE_BEAT && (oracle_is_gone(sender->self) || closed))
        sim_fail("a %s of host %d lands at place %u, and slot %u generation %u, which it was, is fenced",
                 task->op == LUN_CAW ? "compare-and-write" : "write", sender->host, place, sender->self.slot,
                 sender->self.generation);
}

/* Notes the locks that the intent of 'slot' names at this moment. */
static void
oracle_see_intent(uint16_t slot)
{
    struct intent intent;
    unsigned place = SIM_PLACE_INTENT + LOCK_SLOTS_MAX + slot;
    (void)intent_decode(array_block(place), slot, sim.config.geometry.volume_key, &intent);
    for (unsigned lock = 0; lock < SIM_LOCKS_MAX; lock++)
        if (array_is_unreadable(place) || intent_names(&intent, (uint64_t)(SIM_PLACE_LOCK + lock) * LOCK_PLACE_BYTES))
            oracle->intended_ns[lock][slot] = fiber_now_ns();
}

void
oracle_write(const struct array_task *task, unsigned place, const uint8_t *old, const uint8_t *data)
{
    if (sim.reverted)
        revert_see_write(task, place);
    oracle_check_sender(task, place);
    bool is_compared = place < SIM_PLACE_BEAT || (place >= SIM_PLACE_LOCK && place < SIM_PLACE_HOME);
    if (place < SIM_PLACE_LOCK && damage_see_write(task, place, old, data))
        return;
    if (is_compared && sim.config.geometry.lockop == LOCK_BY_INTENT) {
        oracle_check_atomic(task, place, old, data);
        if (memcmp(old, data, SIM_BLOCK) == 0)
            return;
    }
    if (place < SIM_PLACE_BEAT)
        oracle_state_written(task, place - SIM_PLACE_STATE, data);
    else if (place < SIM_PLACE_LOCK)
        verdict_beat(&oracle->slots[place - SIM_PLACE_BEAT], data);
    else if (place < SIM_PLACE_HOME)
        oracle_lock_written(task, place - SIM_PLACE_LOCK, data);
    else if (place < SIM_PLACE_JOURNAL)
        oracle_home_written(task, place, old, data);
    else if (place >= SIM_PLACE_INTENT + LOCK_SLOTS_MAX)
        oracle_see_intent((uint16_t)(place - SIM_PLACE_INTENT - LOCK_SLOTS_MAX));
}

void
oracle_written(const struct array_task *task, unsigned place)
{
    (void)task;
    (void)place;
}

/* What was not flushed may be as it was before: the truth is read again.  What that breaks is seen by what follows. */
void
oracle_power_lost(void)
{
    for (unsigned i = 0; i < sim.config.hosts; i++) {
        oracle->leases[i].power_lost = oracle->leases[i].suspended && !sim.config.weak_cache;
        oracle->leases[i].held_ns = 0;      /* each loss may cost the registrations, so writes must wait again */
    }
    for (unsigned i = 0; i < sim.config.geometry.slot_count; i++) {
        struct slot_state old = oracle->slots[i];
        int r = slot_state_decode(array_block(SIM_PLACE_STATE + i), (uint16_t)i, sim.config.geometry.volume_key, &oracle->slots[i]);
        if (r == 0 && old.generation > oracle->slots[i].generation)
            TRACE("STATE %u is back at generation %u", i, oracle->slots[i].generation);
        if (r == 0 && old.state == LOCK_SLOT_RECOVERING && oracle->slots[i].state == LOCK_SLOT_ACTIVE)
            oracle->leases[old.host_uuid[0] - 1].restored_ns = fiber_now_ns();
        verdict_power_lost(i, old.token != oracle->slots[i].token, array_block(SIM_PLACE_BEAT + i));
    }
    for (unsigned i = 0; i < SIM_LOCKS_MAX; i++) {
        int r = lock_record_decode(array_block(SIM_PLACE_LOCK + i), (uint64_t)(SIM_PLACE_LOCK + i) * LOCK_PLACE_BYTES,
                                   &oracle->locks[i]);
        if (r != 0)
            sim_fail("lock %u cannot be read after a loss of power", i);
        const struct lock_record *lock = &oracle->locks[i];
        /* A release may be forgotten, and what nobody was told of; nothing else. */
        if (lock->sequence < oracle->durable[i])
            sim_fail("the array forgot a confirmed change of lock %u: sequence %llu, is %llu", i,
                     (unsigned long long)oracle->durable[i], (unsigned long long)lock->sequence);
        for (uint64_t s = lock->sequence + 1; s <= oracle->told_sequence[i]; s++)
            oracle->told[i][s / 8 % sizeof oracle->told[i]] &= (uint8_t)~(1u << s % 8);
        if (oracle->told_sequence[i] > lock->sequence)
            oracle->told_sequence[i] = lock->sequence;
        oracle->free_since_ns[i] = oracle->locks[i].mode == LOCK_FREE ? fiber_now_ns() : UINT64_MAX;
    }
}

/* --- what hosts are told -------------------------------------------------------------------------------------------- */

void
oracle_committed(unsigned host, unsigned lock, uint64_t sequence, uint64_t version)
{
    struct oracle_home home;
    memcpy(&home, array_block(SIM_PLACE_HOME + 2 * lock), sizeof home);
    if (!oracle_is_member(host) && home.version >= version)
        return;                         /* fenced without knowing it yet; who recovered it has found the commit and replayed it */
    TRACE("file %u: version %llu under sequence %llu is committed", lock, (unsigned long long)version, (unsigned long long)sequence);
    if (version <= oracle->committed[lock].version)
        sim_fail("version %llu of file %u was committed twice", (unsigned long long)version, lock);
    oracle->committed[lock].sequence = sequence;
    oracle->committed[lock].version = version;
}

void
oracle_read(unsigned host, unsigned lock, uint64_t version)
{
    if (version < oracle->committed[lock].version && oracle_is_member(host) && oracle_has_rights(host))
        sim_fail("host %u took lock %u and found version %llu; version %llu had been committed", host, lock,
                 (unsigned long long)version, (unsigned long long)oracle->committed[lock].version);
}

struct oracle_call
oracle_begin(unsigned lock)
{
    return (struct oracle_call){ .lock = lock, .at_ns = fiber_now_ns(), .floor = oracle->told_sequence[lock] };
}

void
oracle_changed(const struct oracle_call *call, unsigned host, const char *what, uint64_t sequence)
{
    unsigned lock = call->lock;
    TRACE("host %u: %s of lock %u is good, sequence %llu", host, what, lock, (unsigned long long)sequence);
    bool release = strcmp(what, "release") == 0;
    if (release && sim.config.volatile_cache)
        return;                         /* the array may forget it; then its sequence comes again */
    if (sequence == call->floor)
        return;                         /* it was held already: by this life, before its daemon was restarted */
    if (sequence < call->floor)
        sim_fail("host %u: %s of lock %u made sequence %llu, and %llu was there before it began", host, what, lock,
                 (unsigned long long)sequence, (unsigned long long)call->floor);
    uint8_t *bits = &oracle->told[lock][sequence / 8 % sizeof oracle->told[lock]];
    if (*bits & 1u << sequence % 8)
        sim_fail("host %u: %s of lock %u made sequence %llu, as another change did", host, what, lock, (unsigned long long)sequence);
    *bits |= (uint8_t)(1u << sequence % 8);
    if (sequence > oracle->told_sequence[lock])
        oracle->told_sequence[lock] = sequence;
    if (!release && sequence > oracle->durable[lock])
        oracle->durable[lock] = sequence;
}

void
oracle_refused(const struct oracle_call *call, unsigned host)
{
    bool blocked = false;
    for (uint16_t slot = 0; sim.config.geometry.lockop == LOCK_BY_INTENT && slot < sim.config.geometry.slot_count; slot++) {
        oracle_see_intent(slot);
        blocked |= slot != oracle_self(host).slot && oracle->intended_ns[call->lock][slot] >= call->at_ns;
    }
    if (!blocked && oracle->free_since_ns[call->lock] <= call->at_ns)
        sim_fail("host %u was told that lock %u is another's, and it was free all the time", host, call->lock);
}

void
oracle_stale(unsigned host, const char *what)
{
    if (oracle_is_member(host) && oracle_has_rights(host))
        sim_fail("host %u was told that the lock it holds is another's (%s)", host, what);
}

void
oracle_owns(unsigned host, unsigned lock)
{
    const struct lock_record *record = &oracle->locks[lock];
    struct lock_host self = oracle_self(host);
    if (!oracle_is_member(host) || !oracle_has_rights(host))
        return;                         /* it will be told */
    if (record->mode != LOCK_EXCLUSIVE || !lock_record_is_held_by(record, self))
        sim_fail("host %u (slot %u generation %u) was told that lock %u is its own, and it is %s of %d.%u", host, self.slot,
                 self.generation, lock, lock_mode_name(record->mode), (int16_t)record->owner.slot, record->owner.generation);
}

void
oracle_reset(void)
{
    memset(oracle, 0, sizeof *oracle);
    oracle_see_format();
    for (unsigned i = 0; i < sim.config.geometry.slot_count; i++)
        if (slot_state_decode(array_block(SIM_PLACE_STATE + i), (uint16_t)i, sim.config.geometry.volume_key, &oracle->slots[i]) != 0)
            sim_fail("STATE %u cannot be read", i);
    for (unsigned i = 0; i < SIM_LOCKS_MAX; i++)
        if (lock_record_decode(array_block(SIM_PLACE_LOCK + i), (uint64_t)(SIM_PLACE_LOCK + i) * LOCK_PLACE_BYTES,
                               &oracle->locks[i]) != 0)
            sim_fail("lock %u cannot be read", i);
}
