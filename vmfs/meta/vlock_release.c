/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Giving cluster locks back: on request of other hosts (a thread), at unmount, and handing them over with a guest.
 *
 * Everything that leaves this host goes the same way: keep others from beginning (busy), wait until nobody uses the family,
 * let the file code flush what it keeps in memory (hook), bring all blocks home (checkpoint), and only then change the record.
 * If anything fails before that change, the lock stays ours.
 *
 * After a release what was cached stays, tagged with the new sequence: if nobody takes the lock meanwhile, it is still good.
 */
#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lock/mend.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/vlock_private.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <time.h>

#define VLOCK_ALONE_MS 10000    /* so long others may go on with a lock that is to get another parent */
#define VLOCK_KEEP_MS 20        /* a lock just taken is kept for so long, so that two hosts get something done in between */
#define VLOCK_YIELD_MS 100      /* ... and left to who has asked for it for so long: longer than the longest pause between two looks of his */
#define VLOCK_YIELD_READ_MS 60  /* the same, if he only reads: nothing tells when he is through, so it is always the whole time */
#define VLOCK_AROUND_BYTES     (512u << 10)     /* 56 inodes */
#define VLOCK_AROUND_BYTES_MAX (64u << 20)
#define VLOCK_AROUND_MS        2000         /* who asks again so soon goes on: twice as much each time */

/* --- the common way out ------------------------------------------------------------------------------------------------------------ */

static uint32_t
vlock_family_users(const struct vmfs_vlock *root)
{
    const struct vmfs_vlock *child;
    uint32_t users = root->users;

    LIST_FOREACH(child, &root->children, child_link)
        users += child->users;
    return users;
}

static bool
vlock_family_is_busy(const struct vmfs_vlock *root)
{
    const struct vmfs_vlock *child;

    LIST_FOREACH(child, &root->children, child_link)
        if (child->busy)
            return true;
    return root->busy;
}

/* Makes 'root' busy and waits until nobody uses it or its children. */
static int
vlock_quiesce(struct vmfs_locks *locks, struct vmfs_vlock *root, uint64_t until_ms)
{
    int r = 0;

    while (vlock_family_is_busy(root) && r == 0)
        r = vmfs_vlock_wait(locks, root, until_ms);
    if (r < 0)
        return r;
    vmfs_vlock_set_busy(root, true);
    while (vlock_family_users(root) > 0 && r == 0)
        r = vmfs_vlock_wait(locks, root, until_ms);
    if (r < 0)
        vmfs_vlock_set_busy(root, false);
    return r;
}

static int
vlock_call_hook(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    vmfs_release_hook *hook = locks->hook;
    void *arg = locks->hook_arg;
    int r;

    if (!hook)
        return 0;
    vmfs_vlock_ref(locks, vlock);
    pthread_mutex_unlock(&locks->mutex);
    r = hook(arg, &vlock->lock);
    pthread_mutex_lock(&locks->mutex);
    vmfs_vlock_put(locks, vlock);
    return r;
}

/* Brings all that is under the family home; nobody uses it and 'root' is busy. */
static int
vlock_settle(struct vmfs_locks *locks, struct vmfs_vlock *root)
{
    struct vmfs_vlock *child;
    int r;

    root->hooking = true;
    r = vlock_call_hook(locks, root);
    /* No child joins or leaves while the root is busy. */
    LIST_FOREACH(child, &root->children, child_link)
        if (r == 0 && child->lock.held)
            r = vlock_call_hook(locks, child);
    root->hooking = false;
    if (r < 0)
        return r;
    pthread_mutex_unlock(&locks->mutex);
    r = vmfs_checkpoint(locks->vol, &root->lock);
    pthread_mutex_lock(&locks->mutex);
    return r;
}

/* The record is another's now.  'keep': what is cached stays good as long as the record stays. */
static void
vlock_gone(struct vmfs_locks *locks, struct vmfs_vlock *root, const struct lock_record *record, bool keep)
{
    uint64_t old = root->lock.record.sequence;
    struct vmfs_vlock *child;

    vmfs_vlock_set_ready(locks, root, false);
    root->lock.record = *record;
    root->lock.held = false;
    root->lock.pinned = false;
    root->wanted = false;
    LIST_FOREACH(child, &root->children, child_link) {
        child->lock.held = false;
        vmfs_vlock_drop(locks->vol, child);
    }
    if (keep && root->lock.cached_sequence == old && record->sequence == old + 1)
        __atomic_store_n(&root->lock.cached_sequence, record->sequence, __ATOMIC_RELAXED);
    else
        vmfs_vlock_drop(locks->vol, root);
    root->loads_verified = atomic_load(&root->loads);
}

/* Releases the settled 'root', or grants it to '*to'.  An error of damage means that the record was not changed. */
static int
vlock_let_go(struct vmfs_locks *locks, struct vmfs_vlock *root, const struct lock_host *to, struct lock_record *ret_record)
{
    for (bool restored = false;; restored = true) {
        *ret_record = root->lock.record;
        pthread_mutex_unlock(&locks->mutex);
        int r = to ? lockspace_grant(locks->vol->ls, ret_record, *to) : lockspace_release(locks->vol->ls, ret_record);
        pthread_mutex_lock(&locks->mutex);
        if (restored || !lock_is_damage(r) || vmfs_vlock_restore(locks, root) < 0)
            return r;
    }
}

int
vmfs_vlock_give_back(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t until_ms)
{
    struct lock_record record;
    int r = vlock_quiesce(locks, vlock, until_ms);

    if (r < 0)
        return r;
    if (!vlock->lock.held) {
        vmfs_vlock_set_busy(vlock, false);
        return 0;
    }
    r = vlock_settle(locks, vlock);
    if (r == 0) {
        r = vlock_let_go(locks, vlock, NULL, &record);
        /* Whatever the outcome: we do not use it any more.  If it is still ours on the LUN, taking it again costs nothing. */
        vlock_gone(locks, vlock, &record, r == 0);
        vlock->known = r == 0;
    }
    vmfs_vlock_set_busy(vlock, false);
    return r;
}

int
vmfs_lock_release(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);
    int r;

    SCOPED_LOCK(&vol->locks->mutex);
    assert(!vlock->special);
    if (!vlock->lock.held || vmfs_vlock_root_of(vlock) != vlock)
        return 0;
    do {
        r = vmfs_vlock_give_back(vol->locks, vlock, clock_now_ms() + array_time_scale(1000));
    } while (r == BOT_ELOCKED && vmfs_locks_rights(vol) == 0);
    return r;
}

/* Gives 'vlock' (referenced) back, if it is ours.  The thread below may be at it; that ends by itself. */
static int
vlock_give_back_now(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    while (vlock_family_is_busy(vlock) && vmfs_locks_rights(locks->vol) == 0) {
        int r = vmfs_vlock_wait(locks, vlock, UINT64_MAX);

        if (r < 0)
            return r;
    }
    if (!vlock->lock.held || vmfs_vlock_root_of(vlock) != vlock || vmfs_locks_rights(locks->vol) < 0)
        return 0;
    return vmfs_vlock_give_back(locks, vlock, clock_now_ms());
}

int
vmfs_locks_release_all(struct vmfs_volume *vol)
{
    struct vmfs_locks *locks = vol->locks;
    int result = 0;

    SCOPED_LOCK(&locks->mutex);
    for (unsigned i = 0; i < VMFS_LOCKS_BUCKETS; i++) {
        struct vmfs_vlock *vlock = LIST_FIRST(&locks->buckets[i]), *next;

        if (vlock)
            vmfs_vlock_ref(locks, vlock);
        for (; vlock; vlock = next) {
            int r = vlock_give_back_now(locks, vlock);

            if (r < 0 && result == 0)
                result = r;
            /* Referenced: without the mutex, meanwhile, it stayed in the table. */
            next = LIST_NEXT(vlock, hash_link);
            if (next)
                vmfs_vlock_ref(locks, next);
            vmfs_vlock_put(locks, vlock);
        }
    }
    return result;
}

int
vmfs_lock_try_release(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);

    SCOPED_LOCK(&vol->locks->mutex);
    assert(!vlock->special);
    if (!vlock->lock.held || vmfs_vlock_root_of(vlock) != vlock)
        return 0;
    return vmfs_vlock_give_back(vol->locks, vlock, clock_now_ms());
}

/* --- on request -------------------------------------------------------------------------------------------------------------------- */

void
vmfs_vlock_queue(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    if (!vlock->wanted) {
        vlock->wanted = true;
        vlock->wanted_ms = clock_now_ms();
    }
    if (vlock->queued)
        return;
    TAILQ_INSERT_TAIL(&locks->wanted, vlock, wanted_link);
    vlock->queued = true;
    pthread_cond_signal(&locks->work);
}

/* Whether 'vlock' can be given back now; otherwise the end of its use queues it again. */
static bool
vlock_is_ripe(const struct vmfs_vlock *vlock)
{
    return vlock->lock.held && !vlock->lock.pinned && !vlock_family_is_busy(vlock) && vlock_family_users(vlock) == 0;
}

/* Queues what lies idle around 'address', more each time.  Only places of inodes lie so close. */
static void
vlock_queue_around(struct vmfs_locks *locks, uint64_t address)
{
    uint64_t now = clock_now_ms(), more = MIN_OF(locks->around_bytes * 2, (uint64_t)VLOCK_AROUND_BYTES_MAX), from;

    locks->around_bytes = now < locks->around_ms + VLOCK_AROUND_MS ? more : VLOCK_AROUND_BYTES;
    locks->around_ms = now;
    locks->many = true;
    from = ROUND_DOWN(address, locks->around_bytes);
    for (uint64_t at = from; at < from + locks->around_bytes; at += VMFS_BLOCK_BYTES) {
        struct vmfs_vlock *vlock = vmfs_vlock_find(locks, at);

        if (vlock && vlock->lock.record.kind == LOCK_KIND_INODE && vmfs_vlock_root_of(vlock) == vlock && vlock_is_ripe(vlock))
            vmfs_vlock_queue(locks, vlock);
    }
}

void
vmfs_locks_wanted(struct vmfs_volume *vol, uint64_t address, enum lock_mode mode)
{
    struct vmfs_locks *locks = vol->locks;
    struct vmfs_vlock *vlock, *root;

    SCOPED_LOCK(&locks->mutex);
    if (mode == LOCK_REQUEST_LOOK) {
        vmfs_vlock_check(locks, address);
        return;
    }
    vlock = vmfs_vlock_get(locks, address);
    if (!vlock)
        return;
    root = vmfs_vlock_root_of(vlock);
    root->asked_ms = clock_now_ms();
    if (mode != LOCK_SHARED)
        root->needed_ms = root->asked_ms;
    if (!root->lock.pinned) {
        vmfs_vlock_queue(locks, root);
        if (mode == LOCK_SHARED)
            vlock_queue_around(locks, address);
    }
    vmfs_vlock_put(locks, vlock);
}

/* 'vlock', which we do not know to hold, is wanted: the record may say that it is ours all the same.  An earlier incarnation of
 * this life had it, or a release of which we have not seen the outcome.  Then take it, which costs nothing, and give it back. */
static void
vlock_give_back_forgotten(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    struct lock_record record;
    int r;

    if (vmfs_vlock_root_of(vlock) != vlock)
        return;
    if (vlock->busy || vlock->users > 0) {          /* readers: look when they have ended */
        r = vmfs_vlock_wait(locks, vlock, clock_now_ms() + VLOCK_KEEP_MS);
        if (r == 0 || r == BOT_ELOCKED)
            vmfs_vlock_queue(locks, vlock);
        return;
    }
    vmfs_vlock_set_busy(vlock, true);
    pthread_mutex_unlock(&locks->mutex);
    r = lockspace_read(locks->vol->ls, vlock->lock.address, &record);
    pthread_mutex_lock(&locks->mutex);
    vmfs_vlock_set_busy(vlock, false);
    if (r < 0 || record.parent || record.mode != LOCK_EXCLUSIVE || record.phase != LOCK_PHASE_HELD ||
        (record.app[VMFS_LOCK_APP_FLAGS] & VMFS_LOCK_PINNED) || !lock_record_is_held_by(&record, lockspace_self(locks->vol->ls)))
        return;
    if (!vlock->lock.held && !vlock->busy)
        r = vmfs_vlock_take(locks, vlock, clock_now_ms());
    if (r == 0 && vlock->lock.held)
        r = vmfs_vlock_give_back(locks, vlock, clock_now_ms());
    if (r < 0)
        log_debug("lock %lu of an earlier incarnation cannot be released: %s", (unsigned long)vlock->lock.address,
                  bot_strerror(r));
}

/* Gives 'vlock' back; if another host has asked for it, that one comes first then.  It asks again if it still wants what it did not get. */
static void
vlock_give_to_others(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t now)
{
    /* On a slow array, most requests arrive before our own take is complete. */
    uint64_t handover_ms = vmfs_lock_handover_ms();
    bool needed = vlock->needed_ms != 0 && (handover_ms || vlock->needed_ms >= vlock->taken_ms);
    bool asked = needed || (vlock->asked_ms != 0 && vlock->asked_ms >= vlock->taken_ms);

    vlock->needed_ms = 0;
    if (vmfs_vlock_give_back(locks, vlock, now) < 0) {
        vlock->wanted = false;
    } else if (asked) {
        bool brief = !needed && vmfs_vlock_is_for_readers(vlock);       /* who is not through then may take it */

        vlock->yield_ms = clock_now_ms() + (brief ? VLOCK_YIELD_READ_MS : VLOCK_YIELD_MS);
        if (needed)
            vlock->yield_ms += handover_ms;
    }
}

static void
locks_work_one(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    uint64_t now = clock_now_ms();

    TAILQ_REMOVE(&locks->wanted, vlock, wanted_link);
    vlock->queued = false;
    vmfs_vlock_ref(locks, vlock);
    if (vmfs_vlock_root_of(vlock) != vlock) {
        vlock->wanted = false;      /* it has become a guest's since: who wants it asks for the guest's record */
    } else if (!vlock->lock.held || vlock->lock.pinned) {
        vlock->wanted = false;
        if (!vlock->lock.held)
            vlock_give_back_forgotten(locks, vlock);
    } else if (now < vlock->taken_ms + VLOCK_KEEP_MS) {
        if (vmfs_vlock_wait(locks, vlock, vlock->taken_ms + VLOCK_KEEP_MS) == BOT_ELOCKED)
            vlock->taken_ms = 0;        /* time is over by now */
        vmfs_vlock_queue(locks, vlock);
    } else if (vlock_is_ripe(vlock)) {
        vlock_give_to_others(locks, vlock, now);
    }
    vmfs_vlock_put(locks, vlock);
}

/* One flush of the journal and of the LUN for all of them.  If it fails the volume has failed, or each does it for itself. */
static void
locks_bring_home(struct vmfs_locks *locks)
{
    int r;

    locks->many = false;
    pthread_mutex_unlock(&locks->mutex);
    r = vmfs_checkpoint(locks->vol, NULL);
    if (r < 0)
        log_debug("the metadata under several locks is not written back yet: %s", bot_strerror(r));
    pthread_mutex_lock(&locks->mutex);
}

/* There are several of them, as each waits for the LUN when it gives a lock back. */
static void *
locks_thread(void *arg)
{
    struct vmfs_locks *locks = arg;

    pthread_mutex_lock(&locks->mutex);
    while (!locks->stopping) {
        struct vmfs_vlock *vlock = TAILQ_FIRST(&locks->wanted);

        if (vlock && vmfs_locks_rights(locks->vol) == 0 && locks->many)
            locks_bring_home(locks);
        else if (vlock && vmfs_locks_rights(locks->vol) == 0)
            locks_work_one(locks, vlock);
        else
            pthread_cond_wait(&locks->work, &locks->mutex);
    }
    pthread_mutex_unlock(&locks->mutex);
    return NULL;
}

int
vmfs_vlock_release_start(struct vmfs_locks *locks)
{
    int r = 0;

    while (locks->thread_count < VMFS_LOCKS_THREADS && r == 0) {
        r = pthread_create(&locks->threads[locks->thread_count], NULL, locks_thread, locks);
        locks->thread_count += r == 0;
    }
    return -r;
}

void
vmfs_locks_stop(struct vmfs_volume *vol)
{
    struct vmfs_locks *locks = vol->locks;

    if (!locks)
        return;
    pthread_mutex_lock(&locks->mutex);
    locks->stopping = true;
    pthread_cond_broadcast(&locks->work);
    pthread_mutex_unlock(&locks->mutex);
    while (locks->thread_count)
        pthread_join(locks->threads[--locks->thread_count], NULL);
}

void
vmfs_locks_lost(struct vmfs_volume *vol, int error)
{
    struct vmfs_locks *locks = vol->locks;
    struct vmfs_vlock *vlock;

    vmfs_volume_fail(vol, error);
    if (!locks)
        return;
    SCOPED_LOCK(&locks->mutex);
    for (unsigned i = 0; i < VMFS_LOCKS_BUCKETS; i++)
        LIST_FOREACH(vlock, &locks->buckets[i], hash_link)
            pthread_cond_broadcast(&vlock->cond);
}

void
vmfs_locks_set_release_hook(struct vmfs_volume *vol, vmfs_release_hook *hook, void *arg)
{
    SCOPED_LOCK(&vol->locks->mutex);
    vol->locks->hook = hook;
    vol->locks->hook_arg = arg;
}

/* --- run records and hand-over ------------------------------------------------------------------------------------------------------ */

static int
vlock_update_once(struct vmfs_volume *vol, struct vmfs_vlock *vlock, const uint8_t app[LOCK_APP_BYTES], uint64_t parent)
{
    struct lock_record record;
    int r;

    SCOPED_LOCK(&vol->locks->mutex);
    assert(vmfs_vlock_is_held(vlock) && (vlock->users > 0 || vmfs_vlock_root_of(vlock)->hooking));
    while (vlock->updating)
        if ((r = vmfs_vlock_wait(vol->locks, vlock, clock_now_ms() + array_time_scale(1000))) < 0)
            return r;
    record = vlock->lock.record;
    vlock->updating = true;         /* (in use, so nobody can give it away meanwhile) */
    pthread_mutex_unlock(&vol->locks->mutex);
    r = lockspace_update(vol->ls, &record, app, parent);
    pthread_mutex_lock(&vol->locks->mutex);
    if (r == 0) {
        /* Transactions read the sequence of a root in use without the mutex: left alone unless it changed. */
        vlock->lock.record.token = record.token;
        vlock->lock.record.parent = record.parent;
        memcpy(vlock->lock.record.app, record.app, sizeof(record.app));
        if (vlock->lock.record.sequence != record.sequence)
            vlock->lock.record = record;
        vlock->lock.pinned = record.app[VMFS_LOCK_APP_FLAGS] & VMFS_LOCK_PINNED;
    }
    vlock->updating = false;
    pthread_cond_broadcast(&vlock->cond);
    return r;
}

static int
vlock_update(struct vmfs_volume *vol, struct vmfs_vlock *vlock, const uint8_t app[LOCK_APP_BYTES], uint64_t parent)
{
    int r = vlock_update_once(vol, vlock, app, parent);

    if (!lock_is_damage(r) && r != BOT_EUNKNOWN)
        return r;
    return vmfs_vlock_restore_with_root(vol->locks, vlock) < 0 ? r : vlock_update_once(vol, vlock, app, parent);
}

int
vmfs_lock_pin(struct vmfs_volume *vol, struct vmfs_lock *lock, bool pinned)
{
    uint8_t app[LOCK_APP_BYTES];

    memcpy(app, lock->record.app, sizeof(app));
    app[VMFS_LOCK_APP_FLAGS] &= (uint8_t)~VMFS_LOCK_PINNED;
    app[VMFS_LOCK_APP_FLAGS] |= pinned ? VMFS_LOCK_PINNED : 0;
    return vlock_update(vol, vmfs_vlock_of(vol, lock), app, lock->record.parent);
}

bool
vmfs_lock_is_pinned(struct vmfs_volume *vol, const struct vmfs_lock *lock)
{
    SCOPED_LOCK(&vol->locks->mutex);
    return lock->root->pinned;
}

void
vmfs_lock_get_record(struct vmfs_volume *vol, const struct vmfs_lock *lock,
                     struct lock_record *ret_record)
{
    SCOPED_LOCK(&vol->locks->mutex);
    *ret_record = lock->record;
}

void
vmfs_lock_get_app(struct vmfs_volume *vol, const struct vmfs_lock *lock, uint8_t ret_app[VMFS_LOCK_APP_BYTES])
{
    SCOPED_LOCK(&vol->locks->mutex);
    memcpy(ret_app, lock->record.app, VMFS_LOCK_APP_BYTES);
}

int
vmfs_lock_set_app(struct vmfs_volume *vol, struct vmfs_lock *lock, const uint8_t app[VMFS_LOCK_APP_BYTES])
{
    uint8_t all[LOCK_APP_BYTES];

    memcpy(all, lock->record.app, sizeof(all));
    memcpy(all, app, VMFS_LOCK_APP_BYTES);
    return vlock_update(vol, vmfs_vlock_of(vol, lock), all, lock->record.parent);
}

/* The caller has begun 'vlock': makes it busy and waits until nobody else has. */
static int
vlock_be_alone(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    uint64_t until_ms = clock_now_ms() + array_time_scale(VLOCK_ALONE_MS);
    int r = 0;

    SCOPED_LOCK(&locks->mutex);
    while (vlock->busy && r == 0)
        r = vmfs_vlock_wait(locks, vlock, until_ms);
    if (r < 0)
        return r;
    vmfs_vlock_set_busy(vlock, true);
    while (vlock->users > 1 && r == 0)
        r = vmfs_vlock_wait(locks, vlock, until_ms);
    if (r < 0)
        vmfs_vlock_set_busy(vlock, false);
    return r;
}

/* Nobody but the caller uses 'vlock'. */
static int
vlock_change_parent(struct vmfs_volume *vol, struct vmfs_vlock *vlock, uint64_t parent)
{
    struct vmfs_vlock *root = NULL;
    int r;

    /* Records in the journal name the old root.  They must be past its tail, not only at home: the old root may outlive the
     * child in this host's hands, or come back with the sequence that they name. */
    r = vmfs_checkpoint(vol, NULL);
    if (r < 0)
        return r;
    r = vlock_update(vol, vlock, vlock->lock.record.app, parent);
    if (r < 0)
        return r;
    SCOPED_LOCK(&vol->locks->mutex);
    if (parent) {
        root = vmfs_vlock_get(vol->locks, parent);
        if (!root)
            return -ENOMEM;
        assert(root->lock.held);
        vlock->seen_root_sequence = root->lock.record.sequence;
    }
    vmfs_vlock_link(vol->locks, vlock, root);
    vmfs_vlock_now_held(vol, vlock);
    if (root)
        vmfs_vlock_put(vol->locks, root);
    return 0;
}

int
vmfs_lock_set_parent(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t parent)
{
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);
    int r;

    if (lock->record.parent == parent)
        return 0;
    /* First: what others changed after the journal was emptied would name the old root, and be lost. */
    r = vlock_be_alone(vol->locks, vlock);
    if (r < 0)
        return r;
    r = lock->record.parent == parent ? 0 : vlock_change_parent(vol, vlock, parent);
    SCOPED_LOCK(&vol->locks->mutex);
    vmfs_vlock_set_busy(vlock, false);
    return r;
}

int
vmfs_lock_grant(struct vmfs_volume *vol, struct vmfs_lock *lock, struct lock_host to, uint64_t timeout_ms)
{
    struct vmfs_locks *locks = vol->locks;
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);
    struct lock_record record;
    int r;

    SCOPED_LOCK(&locks->mutex);
    if (!lock->held || vmfs_vlock_root_of(vlock) != vlock)
        return BOT_ESTALE;
    r = vlock_quiesce(locks, vlock, clock_now_ms() + array_time_scale(timeout_ms));
    if (r < 0)
        return r;
    r = vlock_settle(locks, vlock);
    if (r == 0) {
        r = vlock_let_go(locks, vlock, &to, &record);
        /* Unknown: it may have been granted before it was damaged, and must not be restored as ours. */
        if (r == 0 || r == BOT_EUNKNOWN)
            vlock_gone(locks, vlock, &record, false);
    }
    vmfs_vlock_set_busy(vlock, false);
    return r;
}

enum vlock_hand_over { VLOCK_ACCEPT, VLOCK_RETURN, VLOCK_BACK };

static int
vlock_hand_over_io(struct vmfs_volume *vol, uint64_t address, enum vlock_hand_over what, struct lock_record *ret_record)
{
    int r;

    switch (what) {
    case VLOCK_ACCEPT:
        return lockspace_accept(vol->ls, address, ret_record);
    case VLOCK_RETURN:
        return lockspace_return(vol->ls, address, ret_record);
    case VLOCK_BACK:
        r = lockspace_read(vol->ls, address, ret_record);
        return r < 0 ? r : lockspace_take_back(vol->ls, ret_record);
    }
    return -EINVAL;
}

static int
vlock_hand_over(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vlock_hand_over what)
{
    struct vmfs_locks *locks = vol->locks;
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);
    struct lock_record record;
    int r = 0;

    SCOPED_LOCK(&locks->mutex);
    while (vlock->busy)
        if ((r = vmfs_vlock_wait(locks, vlock, clock_now_ms() + array_time_scale(1000))) < 0)
            return r;
    vmfs_vlock_set_busy(vlock, true);
    pthread_mutex_unlock(&locks->mutex);
    r = vlock_hand_over_io(vol, lock->address, what, &record);
    pthread_mutex_lock(&locks->mutex);
    if (r == 0 && what == VLOCK_RETURN)
        vlock->lock.record = record;
    else if (r == 0)
        vmfs_vlock_took(locks, vlock, &record);
    vmfs_vlock_set_busy(vlock, false);
    return r;
}

int
vmfs_lock_accept(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    return vlock_hand_over(vol, lock, VLOCK_ACCEPT);
}

int
vmfs_lock_return(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    return vlock_hand_over(vol, lock, VLOCK_RETURN);
}

int
vmfs_lock_take_back(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    return vlock_hand_over(vol, lock, VLOCK_BACK);
}
