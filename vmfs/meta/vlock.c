/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The table of cluster locks in memory: finding them, beginning and ending their use.  vlock_private.h has the picture.
 */
#include "vmfs/meta/vlock.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/format/geometry.h"
#include "vmfs/as_of.h"
#include "vmfs/meta/vlock_private.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define VLOCK_GRACE_MS 50       /* a lock that another host wants may be begun for so long; then the one who waits comes first */
#define VLOCK_MENDS     2u      /* for one begin: of its record, and of its parent's */
#define VLOCK_FEW       128u    /* with more locks in memory, those of released groups are not kept */
#define VLOCK_OFTEN     32u     /* so many reads ... */
#define VLOCK_OFTEN_MS  1000    /* ... in this time are worth taking a lock */
#define VLOCK_TORN      2u      /* who met changes of others so often when he read ... */
#define VLOCK_TORN_MS   10000   /* ... takes the lock for so long when he reads */
#define VLOCK_ASKED_MS  10000   /* so long after another host has asked for it nobody takes it only to read */

/* --- small things ---------------------------------------------------------------------------------------------------------------- */

int
vmfs_locks_rights(const struct vmfs_volume *vol)
{
    int failed = atomic_load(&vol->failed);

    if (failed)
        return failed;
    return vol->read_only ? 0 : lockspace_check(vol->ls);
}

uint64_t
vmfs_lock_deadline_ms(const struct vmfs_volume *vol, uint64_t since_ms, uint64_t timeout_ms)
{
    return vol->ls && timeout_ms >= 1000 ? lockspace_deadline_ms(vol->ls, since_ms, array_time_scale(timeout_ms)) : since_ms + timeout_ms;
}

uint64_t
vmfs_lock_handover_ms(void)
{
    /* The waiter's poll under way, its next one, and a take by intents. */
    const uint64_t round_trips = 8;

    return round_trips * array_time_latency_ms();
}

struct vmfs_vlock *
vmfs_vlock_root_of(const struct vmfs_vlock *vlock)
{
    return vmfs_vlock_cast(vlock->lock.root);
}

bool
vmfs_vlock_is_held(const struct vmfs_vlock *vlock)
{
    const struct vmfs_vlock *root = vmfs_vlock_root_of(vlock);

    return root->lock.held && (root == vlock || (vlock->known && vlock->seen_root_sequence == root->lock.record.sequence));
}

uint64_t
vmfs_vlock_sequence(const struct vmfs_vlock *vlock)
{
    const struct vmfs_vlock *root = vmfs_vlock_root_of(vlock);

    return vlock->lock.record.sequence + (root == vlock ? 0 : root->lock.record.sequence << VMFS_ROOT_SEQUENCE_SHIFT);
}

void
vmfs_vlock_root(const struct vmfs_vlock *vlock, uint64_t *ret_address, uint64_t *ret_sequence)
{
    const struct vmfs_lock *root = vlock->lock.root;

    *ret_address = root->address;
    *ret_sequence = root->record.sequence;
}

struct vmfs_vlock *
vmfs_vlock_of(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    struct vmfs_vlock *vlock = lock ? vmfs_vlock_cast(lock) : vol->locks->own_slot;

    assert(vlock && vlock->magic == VMFS_VLOCK_MAGIC);
    return vlock;
}

static void
vlock_wake(struct vmfs_vlock *vlock)
{
    struct vmfs_vlock *child;

    pthread_cond_broadcast(&vlock->cond);
    LIST_FOREACH(child, &vlock->children, child_link)
        pthread_cond_broadcast(&child->cond);
    if (vlock->lock.root != &vlock->lock)
        pthread_cond_broadcast(&vmfs_vlock_root_of(vlock)->cond);
}

void
vmfs_vlock_set_busy(struct vmfs_vlock *vlock, bool busy)
{
    assert(vlock->busy != busy);
    vlock->busy = busy;
    if (!busy)
        vlock_wake(vlock);
}

int
vmfs_vlock_wait(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t until_ms)
{
    uint64_t now = clock_now_ms();

    if (now >= until_ms)
        return BOT_ELOCKED;
    struct timespec until = clock_monotonic_after_ms(MIN_OF(until_ms - now, 1000ull));
    pthread_cond_timedwait(&vlock->cond, &locks->mutex, &until);
    return 0;
}

void
vmfs_vlock_drop(struct vmfs_volume *vol, struct vmfs_vlock *vlock)
{
    if (vlock->unheld)
        vlock->moved = true;
    vmfs_cache_drop(vol, vlock);
    vlock->validated_ns = vlock->pinned_ns = 0;
    __atomic_store_n(&vlock->lock.cached_sequence, 0, __ATOMIC_RELAXED);
    vlock->loads_verified = atomic_load(&vlock->loads);
}

void
vmfs_vlock_set_cached(struct vmfs_volume *vol, struct vmfs_vlock *vlock, uint64_t sequence)
{
    if (vlock->lock.cached_sequence != sequence)
        vmfs_vlock_drop(vol, vlock);
    __atomic_store_n(&vlock->lock.cached_sequence, sequence, __ATOMIC_RELAXED);
}

void
vmfs_vlock_now_held(struct vmfs_volume *vol, struct vmfs_vlock *vlock)
{
    uint64_t old = vlock->lock.cached_sequence, sequence = vmfs_vlock_sequence(vlock);
    bool kept = old != 0 && (old == sequence || old + 1 == sequence || old + (1ull << VMFS_ROOT_SEQUENCE_SHIFT) == sequence);

    if (!kept)
        vmfs_vlock_drop(vol, vlock);
    else if (!vlock->moved)
        vlock->unheld = 0;          /* readers under way go on under the lock */
    __atomic_store_n(&vlock->lock.cached_sequence, sequence, __ATOMIC_RELAXED);
    vlock->lock.held = true;
}

/* --- the table --------------------------------------------------------------------------------------------------------------------- */

static unsigned
locks_bucket(uint64_t address)
{
    return (unsigned)((address / LOCK_PLACE_BYTES * 0x9e3779b97f4a7c15ull) >> 40) % VMFS_LOCKS_BUCKETS;
}

static struct vmfs_vlock *
vlock_alloc(uint64_t address)
{
    struct vmfs_vlock *vlock = calloc(1, sizeof(*vlock));
    pthread_condattr_t attr;

    if (!vlock)
        return NULL;
    vlock->magic = VMFS_VLOCK_MAGIC;
    vlock->lock.address = address;
    vlock->lock.root = &vlock->lock;
    vlock->lock.priv = vlock;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&vlock->cond, &attr);
    pthread_condattr_destroy(&attr);
    return vlock;
}

static void
vlock_free(struct vmfs_vlock *vlock)
{
    assert(vlock->refs == 0 && vlock->users == 0 && LIST_EMPTY(&vlock->cached) && LIST_EMPTY(&vlock->children));
    pthread_cond_destroy(&vlock->cond);
    vlock->magic = 0;
    free(vlock);
}

/* Removes from the table what nobody references and this host does not hold. */
static void
vlock_forget(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    struct vmfs_vlock *root = vmfs_vlock_root_of(vlock);

    vmfs_vlock_drop(locks->vol, vlock);
    vmfs_vlock_set_ready(locks, vlock, false);
    TAILQ_REMOVE(&locks->idle, vlock, idle_link);
    LIST_REMOVE(vlock, hash_link);
    if (vlock->queued)
        TAILQ_REMOVE(&locks->wanted, vlock, wanted_link);
    locks->count--;
    if (root != vlock) {
        LIST_REMOVE(vlock, child_link);
        vlock->lock.root = &vlock->lock;
        vmfs_vlock_put(locks, root);
    }
    vlock_free(vlock);
}

/* Keeps the table small: what is not held is forgotten; what is held is given back by the thread and forgotten later. */
static void
locks_trim(struct vmfs_locks *locks)
{
    struct vmfs_vlock *vlock, *next;
    unsigned looked = 0;

    for (vlock = TAILQ_FIRST(&locks->idle); vlock && locks->count > locks->count_max && looked < 16; vlock = next, looked++) {
        next = TAILQ_NEXT(vlock, idle_link);
        if (vlock->lock.held)
            vmfs_vlock_queue(locks, vlock);
        else if (!vlock->busy && !vlock->objects && vmfs_vlock_root_of(vlock) == vlock)
            vlock_forget(locks, vlock);
    }
}

void
vmfs_vlock_ref(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    vlock->refs++;
    if (vlock->idle) {
        TAILQ_REMOVE(&locks->idle, vlock, idle_link);
        vlock->idle = false;
    }
}

struct vmfs_vlock *
vmfs_vlock_find(const struct vmfs_locks *locks, uint64_t address)
{
    struct vmfs_vlock *vlock;

    LIST_FOREACH(vlock, &locks->buckets[locks_bucket(address)], hash_link)
        if (vlock->lock.address == address)
            break;
    return vlock;
}

struct vmfs_vlock *
vmfs_vlock_get(struct vmfs_locks *locks, uint64_t address)
{
    struct vmfs_vlock *vlock = vmfs_vlock_find(locks, address);

    if (!vlock) {
        locks_trim(locks);
        vlock = vlock_alloc(address);
        if (!vlock)
            return NULL;
        LIST_INSERT_HEAD(&locks->buckets[locks_bucket(address)], vlock, hash_link);
        locks->count++;
    }
    vmfs_vlock_ref(locks, vlock);
    return vlock;
}

void
vmfs_vlock_put(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    assert(vlock->magic == VMFS_VLOCK_MAGIC && vlock->refs > 0);
    if (--vlock->refs)
        return;
    assert(vlock->users == 0);
    if (vlock->special) {
        vmfs_cache_drop(locks->vol, vlock);
        vlock_free(vlock);
        return;
    }
    TAILQ_INSERT_TAIL(&locks->idle, vlock, idle_link);
    vlock->idle = true;
}

void
vmfs_vlock_link(struct vmfs_locks *locks, struct vmfs_vlock *vlock, struct vmfs_vlock *root)
{
    struct vmfs_vlock *old = vmfs_vlock_root_of(vlock);

    if (!root)
        root = vlock;
    if (root == old)
        return;
    vmfs_vlock_drop(locks->vol, vlock);
    if (old != vlock) {
        LIST_REMOVE(vlock, child_link);
        vmfs_vlock_put(locks, old);
    }
    vlock->lock.root = &root->lock;
    vlock->lock.held = false;
    if (root != vlock) {
        LIST_INSERT_HEAD(&root->children, vlock, child_link);
        vmfs_vlock_ref(locks, root);
    }
}

int
vmfs_lock_get(struct vmfs_volume *vol, uint64_t address, struct vmfs_lock **ret_lock)
{
    struct vmfs_vlock *vlock;

    if (address % LOCK_PLACE_BYTES || address < VMFS_VOLUME_OFFSET || address >= vol->super.size_bytes)
        return BOT_ECORRUPT;
    SCOPED_LOCK(&vol->locks->mutex);
    vlock = vmfs_vlock_get(vol->locks, address);
    if (!vlock)
        return -ENOMEM;
    *ret_lock = &vlock->lock;
    return 0;
}

/* Whether it is a group's that was released, and only the caller has it.  Filling a volume would else fill the cache with their blocks. */
static bool
vlock_is_spent(const struct vmfs_locks *locks, const struct vmfs_vlock *vlock)
{
    const struct vmfs_super *super = &locks->vol->super;

    if (locks->count <= VLOCK_FEW || vlock->special || vlock->refs > 1 || vlock->lock.held || vlock->busy || vlock->yield_ms > clock_now_ms())
        return false;
    uint64_t group = vmfs_group_of_cluster(super, vlock->lock.address >> super->cluster_shift);
    return group != VMFS_GROUP_NONE && vmfs_group_lock_address(super, group) == vlock->lock.address;
}

void
vmfs_lock_put(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    struct vmfs_vlock *vlock;

    if (!lock)
        return;
    vlock = vmfs_vlock_of(vol, lock);
    /* What was changed for a slot that is recovered must not go home later, when the slot is another's.  If this fails, the
     * volume has failed, and nothing goes home at all. */
    if (vlock->special && vmfs_checkpoint(vol, lock) < 0)
        assert(atomic_load(&vol->failed));
    SCOPED_LOCK(&vol->locks->mutex);
    bool is_spent = vlock_is_spent(vol->locks, vlock);
    vmfs_vlock_put(vol->locks, vlock);
    if (is_spent)
        vlock_forget(vol->locks, vlock);
}

bool
vmfs_lock_is_held(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    SCOPED_LOCK(&vol->locks->mutex);
    return vmfs_vlock_is_held(vmfs_vlock_of(vol, lock));
}

bool
vmfs_lock_is_cached(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    return vmfs_vlock_caches(vmfs_vlock_of(vol, lock));
}

void
vmfs_lock_loaded(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    vmfs_vlock_loaded(vmfs_vlock_of(vol, lock));
}

/* --- begin and end ------------------------------------------------------------------------------------------------------------------ */

void
vmfs_vlock_assert_writable(struct vmfs_volume *vol, struct vmfs_vlock *vlock)
{
    if (vlock->special)
        return;
    SCOPED_LOCK(&vol->locks->mutex);
    assert(vmfs_vlock_is_held(vlock) || atomic_load(&vol->failed));
    assert(vlock->users > 0 || vmfs_vlock_root_of(vlock)->hooking);
}

/* Whether one who wants to begin the held 'vlock' must let another host have it first. */
static bool
vlock_must_yield(const struct vmfs_vlock *vlock, enum vmfs_lock_want want, uint64_t timeout_ms)
{
    const struct vmfs_vlock *root = vmfs_vlock_root_of(vlock);

    if (vlock->moved && want != VMFS_LOCK_WRITE)
        return true;
    return root->wanted && !root->lock.pinned && timeout_ms > 0 && clock_now_ms() >= root->wanted_ms + VLOCK_GRACE_MS;
}

/* 'vlock' is held: what is cached under a child may be older than its root's present tenure. */
static void
vlock_begin_held(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    vmfs_vlock_now_held(locks->vol, vlock);
    vlock->users++;
}

bool
vmfs_vlock_is_for_readers(const struct vmfs_vlock *vlock)
{
    static const uint8_t none[LOCK_APP_BYTES];
    const struct lock_record *record = &vlock->lock.record;

    return vlock->known && record->parent == 0 && memcmp(record->app, none, sizeof(none)) == 0;
}

/* Whether one who wants to begin 'vlock', which is not held, needs it.  A reader does if others change what he reads all the time. */
static bool
vlock_must_take(const struct vmfs_vlock *vlock, enum vmfs_lock_want want)
{
    return want == VMFS_LOCK_WRITE || vmfs_vlock_root_of(vlock)->lock.held ||
           (want == VMFS_LOCK_READ && vlock->torn >= VLOCK_TORN && clock_now_ms() < vlock->torn_ms + VLOCK_TORN_MS &&
            vmfs_vlock_is_for_readers(vlock));
}

/* Whoever reads something again and again takes its lock, if nobody has it, and need not look at the record each time: a directory of which
 * each file is looked up.  Not if others use it too. */
static bool
vlock_is_read_often(struct vmfs_vlock *vlock, enum vmfs_lock_want want)
{
    uint64_t now = clock_now_ms();

    if (now >= vlock->reads_since_ms + VLOCK_OFTEN_MS) {
        vlock->reads_since_ms = now;
        vlock->reads = 0;
    }
    return want == VMFS_LOCK_READ && ++vlock->reads > VLOCK_OFTEN && vmfs_vlock_is_for_readers(vlock) &&
           vlock->lock.record.mode == LOCK_FREE && (vlock->asked_ms == 0 || now >= vlock->asked_ms + VLOCK_ASKED_MS);
}

/* Begins to read without I/O, if the cache was validated recently enough for this thread. */
static bool
vlock_begin_validated(struct vmfs_vlock *vlock)
{
    uint64_t as_of_ns = vmfs_as_of(), sequence = vlock->lock.cached_sequence;

    if (as_of_ns == 0 || vlock->validated_ns <= as_of_ns || sequence == 0 || vmfs_vlock_root_of(vlock) != vlock ||
        (vlock->unheld > 0 && vlock->reader_sequence != sequence))
        return false;
    vlock->reader_sequence = sequence;
    vlock->users++;
    vlock->unheld++;
    return true;
}

/* Begins to read 'vlock', which is not held, if that needs neither I/O nor waiting. */
static bool
vlock_begin_cached(struct vmfs_vlock *vlock, enum vmfs_lock_want want)
{
    return (!vlock->busy || vlock->viewing) && !vlock->moved && !vlock_must_take(vlock, want) && vlock_begin_validated(vlock);
}

/* One step towards reading 'vlock', which is not held. */
static int
vlock_begin_read(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum vmfs_lock_want want, uint64_t until_ms, bool *ret_begun)
{
    *ret_begun = vlock_begin_validated(vlock);
    if (*ret_begun)
        return 0;
    if (!locks->vol->read_only && vlock_is_read_often(vlock, want)) {
        int r = vmfs_vlock_take(locks, vlock, 0);

        if (r != BOT_ELOCKED)
            return r;
        vlock->asked_ms = clock_now_ms();       /* another host was faster */
    }
    return vmfs_vlock_read(locks, vlock, want, until_ms, ret_begun);
}

static int
vlock_begin(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum vmfs_lock_want want, uint64_t timeout_ms)
{
    uint64_t since_ms = clock_now_ms(), until_ms = since_ms + timeout_ms;
    unsigned mends = 0;

    for (;;) {
        bool begun = false;
        int r = vmfs_locks_rights(locks->vol);

        if (r < 0)
            return r;
        /* A read-ahead need not give up because the former root is being read too. */
        if (want == VMFS_LOCK_READ && timeout_ms == 0 && !vlock->busy && vlock->users == 0 &&
            !vmfs_vlock_root_of(vlock)->lock.held)
            vmfs_vlock_link(locks, vlock, NULL);
        /* A validation changes nothing before it ends, so this is the same as beginning just before it. */
        if (vlock->viewing && vlock_begin_cached(vlock, want))
            return 0;
        if (vlock->busy || vmfs_vlock_root_of(vlock)->busy) {
            r = vmfs_vlock_wait(locks, vlock, until_ms);
        } else if (vmfs_vlock_is_held(vlock)) {
            if (!vlock_must_yield(vlock, want, timeout_ms)) {
                vlock_begin_held(locks, vlock);
                return 0;
            }
            vmfs_vlock_queue(locks, vmfs_vlock_root_of(vlock));
            r = vmfs_vlock_wait(locks, vlock, until_ms);
        } else if (vlock_must_take(vlock, want)) {
            r = locks->vol->read_only ? -EROFS : vmfs_vlock_take_in_turn(locks, vlock, until_ms);
        } else if (vlock->moved) {
            r = vmfs_vlock_wait(locks, vlock, until_ms);
        } else {
            r = vlock_begin_read(locks, vlock, want, until_ms, &begun);
        }
        if (lock_is_damage(r) && mends++ < VLOCK_MENDS && vmfs_vlock_await_mend(locks, vlock, want, until_ms))
            continue;
        uint64_t later_ms = r == BOT_ELOCKED ? vmfs_lock_deadline_ms(locks->vol, since_ms, timeout_ms) : 0;
        if (later_ms > until_ms && clock_now_ms() >= until_ms)
            until_ms = later_ms;
        else if (r < 0 || begun)
            return r;
    }
}

/* Begins 'vlock' if that takes no waiting. */
static int
vlock_begin_now(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum vmfs_lock_want want)
{
    int r = vmfs_locks_rights(locks->vol);

    if (r < 0)
        return r;
    if (vlock->busy || vmfs_vlock_root_of(vlock)->busy || !vmfs_vlock_is_held(vlock) || vlock_must_yield(vlock, want, 1))
        return -EAGAIN;
    vlock_begin_held(locks, vlock);
    return 0;
}

int
vmfs_lock_begin(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want, uint64_t timeout_ms)
{
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);

    SCOPED_LOCK(&vol->locks->mutex);
    assert(vlock->refs > 0);
    if (vmfs_in_hurry() && !vlock->special) {
        int r = vlock_begin_now(vol->locks, vlock, want);

        return r == -EAGAIN && vlock_begin_cached(vlock, want) ? 0 : r;
    }
    if (vlock->special) {
        int r = vmfs_locks_rights(vol);

        vlock->users += r == 0;
        return r;
    }
    return vlock_begin(vol->locks, vlock, want, timeout_ms);
}

int
vmfs_lock_begin_held(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want)
{
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);

    SCOPED_LOCK(&vol->locks->mutex);
    assert(vlock->refs > 0 && !vlock->special);
    return vlock_begin_now(vol->locks, vlock, want);
}

/* At the end of a reader.  Under the lock nobody can tell whether it would have met a change. */
static void
vlock_note_torn(struct vmfs_vlock *vlock, bool torn)
{
    if (torn) {
        vlock->torn++;
        vlock->torn_ms = clock_now_ms();
    } else if (!vmfs_vlock_is_held(vlock)) {
        vlock->torn = 0;
    }
}

int
vmfs_lock_end(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want)
{
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock), *root;
    int r = 0;

    SCOPED_LOCK(&vol->locks->mutex);
    assert(vlock->users > 0);
    if (want != VMFS_LOCK_WRITE && !vlock->special) {
        r = vmfs_vlock_verify(vol->locks, vlock);
        vlock_note_torn(vlock, r == BOT_ESTALE && !vol->read_only);
    }
    vlock->users--;
    assert(vlock->unheld <= vlock->users);
    if (vlock->unheld == 0)
        vlock->moved = false;
    root = vmfs_vlock_root_of(vlock);
    if (root->wanted && root->lock.held)
        vmfs_vlock_queue(vol->locks, root);
    vlock_wake(vlock);
    return r;
}

/* --- open and close ------------------------------------------------------------------------------------------------------------------ */

/* A lock that stands for a slot: its address is that of the slot's STATE, its sequence the generation. */
static struct vmfs_vlock *
vlock_alloc_slot(unsigned slot, uint32_t generation)
{
    struct vmfs_vlock *vlock = vlock_alloc(VMFS_STATE_OFFSET + (uint64_t)slot * VMFS_BLOCK_BYTES);

    if (!vlock)
        return NULL;
    vlock->special = true;
    vlock->known = true;
    vlock->lock.held = true;
    vlock->lock.record.address = vlock->lock.address;
    vlock->lock.record.sequence = generation;
    vlock->lock.cached_sequence = generation;
    vlock->refs = 1;
    return vlock;
}

int
vmfs_lock_adopt(struct vmfs_volume *vol, unsigned slot, uint32_t generation, struct vmfs_lock **ret_lock)
{
    struct vmfs_vlock *vlock;

    assert(slot < vol->super.slot_count && slot != lockspace_self(vol->ls).slot);
    vlock = vlock_alloc_slot(slot, generation);
    if (!vlock)
        return -ENOMEM;
    *ret_lock = &vlock->lock;
    return 0;
}

int
vmfs_locks_open(struct vmfs_volume *vol)
{
    struct vmfs_locks *locks = calloc(1, sizeof(*locks));
    pthread_condattr_t attr;
    int r;

    if (!locks)
        return -ENOMEM;
    locks->vol = vol;
    locks->count_max = VMFS_LOCKS_MAX;
    TAILQ_INIT(&locks->idle);
    TAILQ_INIT(&locks->wanted);
    TAILQ_INIT(&locks->ready);
    pthread_mutex_init(&locks->mutex, NULL);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&locks->work, &attr);
    pthread_condattr_destroy(&attr);
    vol->locks = locks;
    if (!vol->read_only) {
        struct lock_host self = lockspace_self(vol->ls);

        locks->own_slot = vlock_alloc_slot(self.slot, self.generation);
        r = locks->own_slot ? vmfs_vlock_release_start(locks) : -ENOMEM;
        if (r < 0) {
            vmfs_locks_close(vol);
            return r;
        }
    }
    return 0;
}

static void
locks_free_all(struct vmfs_locks *locks)
{
    struct vmfs_vlock *vlock, *next;

    /* Children first: they reference their roots. */
    for (int pass = 0; pass < 2; pass++)
        for (unsigned i = 0; i < VMFS_LOCKS_BUCKETS; i++)
            for (vlock = LIST_FIRST(&locks->buckets[i]); vlock; vlock = next) {
                next = LIST_NEXT(vlock, hash_link);
                if (pass == 0 && vmfs_vlock_root_of(vlock) == vlock)
                    continue;
                assert(vlock->refs == 0 && vlock->idle);
                vlock_forget(locks, vlock);
            }
    assert(locks->count == 0);
}

void
vmfs_locks_close(struct vmfs_volume *vol)
{
    struct vmfs_locks *locks = vol->locks;

    if (!locks)
        return;
    vmfs_locks_stop(vol);
    pthread_mutex_lock(&locks->mutex);
    locks_free_all(locks);
    if (locks->own_slot)
        vmfs_vlock_put(locks, locks->own_slot);
    pthread_mutex_unlock(&locks->mutex);
    pthread_cond_destroy(&locks->work);
    pthread_mutex_destroy(&locks->mutex);
    free(locks);
    vol->locks = NULL;
}
