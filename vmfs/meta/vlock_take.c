/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Getting cluster locks: taking them, and reading what they protect without taking them.
 *
 * Each function here makes one step of I/O with the table's mutex released and the lock busy, and leaves it to the caller to
 * look again.  A record's parent that turns out to be ours makes the lock a member of that family.
 */
#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/meta/vlock_private.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define VLOCK_LOOK_MS 10        /* how often who lets another host come first looks whether it has */
#define VLOCK_PIN_CHECK_MS 1000u /* how often a waiter checks whether the owner has pinned the lock meanwhile */

static uint64_t
vlock_left_ms(uint64_t until_ms)
{
    uint64_t now = clock_now_ms();

    return until_ms > now ? until_ms - now : 0;
}

/* Whether it is of no use to ask the owner: a running guest's, or in the middle of a hand-over. */
static bool
vlock_is_pinned(const struct lock_record *record)
{
    return record->mode == LOCK_EXCLUSIVE &&
           ((record->app[VMFS_LOCK_APP_FLAGS] & VMFS_LOCK_PINNED) || record->phase == LOCK_PHASE_GRANTED ||
            record->phase == LOCK_PHASE_RETURNED);
}

static uint64_t
vlock_slice_ms(uint64_t until_ms)
{
    uint64_t left_ms = vlock_left_ms(until_ms);

    return MIN_OF(left_ms, VLOCK_PIN_CHECK_MS);
}

/* Takes the lock from whoever has it; without the mutex. */
static int
vlock_do_take(struct vmfs_locks *locks, uint64_t address, const struct lock_record *known, uint64_t until_ms,
              struct lock_record *ret_record)
{
    struct lockspace *ls = locks->vol->ls;
    struct lock_record record = { .parent = 0 }, parent;
    int r = lockspace_try(ls, address, LOCK_EXCLUSIVE, known, &record);

    while (r == BOT_ELOCKED && !vlock_is_pinned(&record) && vlock_left_ms(until_ms) > 0) {
        if (record.parent) {
            /* The owner of the parent is asked for the parent. */
            r = lockspace_read(ls, record.parent, &parent);
            if (r < 0)
                return r;
            if (vlock_is_pinned(&parent))
                return BOT_ELOCKED;
            r = lockspace_wait_readable(ls, record.parent, vlock_slice_ms(until_ms), &parent);
            if (r < 0)
                continue;
        }
        r = lockspace_take(ls, address, LOCK_EXCLUSIVE, NULL, vlock_slice_ms(until_ms), &record);
    }
    if (r == 0)
        *ret_record = record;
    return r;
}

void
vmfs_vlock_took(struct vmfs_locks *locks, struct vmfs_vlock *vlock, const struct lock_record *record)
{
    vlock->lock.record = *record;
    vlock->known = true;
    vlock->lock.held = true;
    vlock->lock.pinned = record->app[VMFS_LOCK_APP_FLAGS] & VMFS_LOCK_PINNED;
    vlock->wanted = false;
    vlock->taken_ms = clock_now_ms();
    vmfs_vlock_now_held(locks->vol, vlock);
}

/* 'vlock' turned out to have a parent that is ours: joins its family, which must be held in memory too.  The next look reads
 * the record again, with the root kept from going away. */
static int
vlock_join_family(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t parent, uint64_t until_ms)
{
    struct vmfs_vlock *root;
    int r = 0;

    if (vlock->users > 0)
        return vmfs_vlock_wait(locks, vlock, until_ms);     /* readers, that know nothing of a family */
    root = vmfs_vlock_get(locks, parent);
    if (!root)
        return -ENOMEM;
    if (root->busy)
        r = vmfs_vlock_wait(locks, root, until_ms);
    else if (!root->lock.held)
        r = vmfs_vlock_take(locks, root, until_ms);
    else
        vmfs_vlock_link(locks, vlock, root);
    vmfs_vlock_put(locks, root);
    return r;
}

int
vmfs_vlock_take(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t until_ms)
{
    struct vmfs_vlock *root = vmfs_vlock_root_of(vlock);
    struct lock_record record, known = vlock->lock.record;
    /* What is only believed is good for a compare-and-write, which finds out.  All else is decided by what is read. */
    bool is_known = vlock->known && known.mode == LOCK_FREE && known.parent == 0;
    int r;

    if (root != vlock && !root->lock.held && vlock->users == 0) {
        vmfs_vlock_link(locks, vlock, NULL);        /* whose child it is now will be seen */
        root = vlock;
    }
    vmfs_vlock_set_busy(vlock, true);
    if (root != vlock)
        vmfs_vlock_set_busy(root, true);
    pthread_mutex_unlock(&locks->mutex);
    r = vlock_do_take(locks, vlock->lock.address, is_known ? &known : NULL, until_ms, &record);
    pthread_mutex_lock(&locks->mutex);
    if (r == 0 && record.parent == 0) {
        vmfs_vlock_link(locks, vlock, NULL);
        vmfs_vlock_took(locks, vlock, &record);
    } else if (r == 0) {
        vlock->lock.record = record;
        vlock->known = true;
        vlock->seen_root_sequence = root != vlock && record.parent == root->lock.address ? root->lock.record.sequence : 0;
    }
    if (root != vlock)
        vmfs_vlock_set_busy(root, false);
    vmfs_vlock_set_busy(vlock, false);
    if (r == 0 && record.parent && record.parent != root->lock.address)
        r = vlock_join_family(locks, vlock, record.parent, until_ms);
    return r;
}

int
vmfs_vlock_take_in_turn(struct vmfs_locks *locks, struct vmfs_vlock *vlock, uint64_t until_ms)
{
    struct lock_record record;
    uint64_t now = clock_now_ms();
    int r;

    if (now >= vlock->yield_ms || now >= until_ms)
        return vmfs_vlock_take(locks, vlock, until_ms);
    vmfs_vlock_set_busy(vlock, true);
    pthread_mutex_unlock(&locks->mutex);
    r = lockspace_read(locks->vol->ls, vlock->lock.address, &record);
    pthread_mutex_lock(&locks->mutex);
    vmfs_vlock_set_busy(vlock, false);
    if (r < 0)
        return r;
    if (record.sequence != vlock->lock.record.sequence) {
        vlock->yield_ms = 0;            /* it has come, and may even be through */
        vlock->known = false;
        return 0;
    }
    until_ms = MIN_OF(until_ms, now + VLOCK_LOOK_MS);
    r = vmfs_vlock_wait(locks, vlock, until_ms);
    return r == BOT_ELOCKED ? 0 : r;
}

/* --- reading without the lock ----------------------------------------------------------------------------------------------------- */

struct vlock_view {
    struct lock_record record, parent;
    uint64_t sequence;          /* of both together */
    uint64_t began_ns;
    bool foreign;               /* another live host holds it exclusively */
    bool ours;
};

static bool
vlock_record_is_ours(struct lockspace *ls, const struct lock_record *record)
{
    return record->mode == LOCK_EXCLUSIVE && record->phase == LOCK_PHASE_HELD &&
           lock_record_is_held_by(record, lockspace_self(ls));
}

/* Reads one record; if another live host holds it, asks that one to let go and waits (not for WEAK).  A child is its parent's
 * owner's: nobody is asked for the child. */
static int
vlock_view_one(struct vmfs_locks *locks, uint64_t address, enum vmfs_lock_want want, uint64_t until_ms,
               struct lock_record *ret_record)
{
    struct lockspace *ls = locks->vol->ls;
    int r = lockspace_wait_readable(ls, address, 0, ret_record);

    while (r == BOT_ELOCKED && want == VMFS_LOCK_READ && ret_record->parent == 0 && !vlock_is_pinned(ret_record) &&
           vlock_left_ms(until_ms) > 0)
        r = lockspace_wait_readable(ls, address, vlock_slice_ms(until_ms), ret_record);
    return r;
}

/* Looks at a lock and its parent; without the mutex. */
static int
vlock_view(struct vmfs_locks *locks, uint64_t address, enum vmfs_lock_want want, uint64_t until_ms, struct vlock_view *ret)
{
    int r;

    memset(ret, 0, sizeof(*ret));
    ret->began_ns = clock_now_ns();
    if (locks->vol->read_only) {
        r = lockspace_read(locks->vol->ls, address, &ret->record);
        ret->foreign = true;        /* we cannot ask, nor know: nothing is cached */
        ret->sequence = ret->record.sequence;
        return r;
    }
    r = vlock_view_one(locks, address, want, until_ms, &ret->record);
    if (r < 0 && r != BOT_ELOCKED)
        return r;
    ret->foreign = r == BOT_ELOCKED;
    ret->sequence = ret->record.sequence;
    ret->ours = ret->record.parent == 0 && vlock_record_is_ours(locks->vol->ls, &ret->record);
    if (ret->record.parent) {
        r = vlock_view_one(locks, ret->record.parent, want, until_ms, &ret->parent);
        if (r < 0 && r != BOT_ELOCKED)
            return r;
        ret->foreign = r == BOT_ELOCKED;
        ret->sequence += ret->parent.sequence << VMFS_ROOT_SEQUENCE_SHIFT;
        ret->ours = vlock_record_is_ours(locks->vol->ls, &ret->parent);
    }
    return ret->foreign && want == VMFS_LOCK_READ ? BOT_ELOCKED : 0;
}

/* What was seen of 'vlock' goes into memory.  Ours after all: take it, which costs no write. */
static int
vlock_saw(struct vmfs_locks *locks, struct vmfs_vlock *vlock, const struct vlock_view *view, uint64_t until_ms, bool *ret_begun)
{
    if (view->ours && view->record.parent && vmfs_vlock_root_of(vlock) == vlock && vlock->users == 0) {
        /* Taking it alone would only find the parent again.  It is not held before it is taken as a member. */
        vlock->lock.record = view->record;
        vlock->known = true;
        vlock->seen_root_sequence = 0;
        return vlock_join_family(locks, vlock, view->record.parent, until_ms);
    }
    if (view->ours)
        return vmfs_vlock_take(locks, vlock, until_ms);
    vlock->lock.record = view->record;
    vlock->known = true;
    if (vlock->unheld > 0 && view->sequence != vlock->reader_sequence) {
        vmfs_vlock_drop(locks->vol, vlock);         /* readers under way see 'moved' at their end; wait for them */
        return 0;
    }
    if (view->foreign)
        vmfs_vlock_drop(locks->vol, vlock);
    else
        vmfs_vlock_set_cached(locks->vol, vlock, view->sequence);
    vlock->validated_ns = view->foreign ? 0 : view->began_ns;
    vlock->moved = false;
    vlock->reader_sequence = view->sequence;
    vlock->users++;
    vlock->unheld++;
    *ret_begun = true;
    return 0;
}

int
vmfs_vlock_read(struct vmfs_locks *locks, struct vmfs_vlock *vlock, enum vmfs_lock_want want, uint64_t until_ms,
                bool *ret_begun)
{
    struct vlock_view view;
    int r;

    if (vmfs_vlock_root_of(vlock) != vlock && vmfs_vlock_root_of(vlock)->lock.held)
        return vmfs_vlock_take(locks, vlock, until_ms);     /* the family is ours: become a member */
    if (vmfs_vlock_root_of(vlock) != vlock && vlock->users == 0)
        vmfs_vlock_link(locks, vlock, NULL);
    vmfs_vlock_set_busy(vlock, true);
    pthread_mutex_unlock(&locks->mutex);
    r = vlock_view(locks, vlock->lock.address, want, until_ms, &view);
    pthread_mutex_lock(&locks->mutex);
    vmfs_vlock_set_busy(vlock, false);
    if (r < 0)
        return r;
    return vlock_saw(locks, vlock, &view, until_ms, ret_begun);
}

/* Reads the records again; without the mutex. */
static int
vlock_reread(struct vmfs_locks *locks, uint64_t address, uint64_t *ret_sequence)
{
    struct lock_record record, parent = { .sequence = 0 };
    int r = lockspace_read(locks->vol->ls, address, &record);

    if (r == 0 && record.parent && !locks->vol->read_only)
        r = lockspace_read(locks->vol->ls, record.parent, &parent);
    if (r == 0)
        *ret_sequence = record.sequence + (parent.sequence << VMFS_ROOT_SEQUENCE_SHIFT);
    return r;
}

int
vmfs_vlock_verify(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    uint64_t loads = atomic_load(&vlock->loads), sequence = 0;
    int r;

    if (vlock->moved) {
        vlock->unheld--;
        return BOT_ESTALE;
    }
    if (vlock->unheld == 0)
        return 0;
    if (vmfs_vlock_is_held(vlock)) {
        /* Became ours while it was read; what is cached tells whether somebody else was in between. */
        vlock->unheld--;
        return vlock->lock.cached_sequence == vlock->reader_sequence ? 0 : BOT_ESTALE;
    }
    if (loads == vlock->loads_verified) {
        vlock->unheld--;                /* all was cached when it began: nothing was read since */
        return 0;
    }
    pthread_mutex_unlock(&locks->mutex);
    r = vlock_reread(locks, vlock->lock.address, &sequence);
    pthread_mutex_lock(&locks->mutex);
    if (vlock->moved) {
        vlock->unheld--;
        return BOT_ESTALE;
    }
    if (vlock->unheld == 0)
        return 0;                       /* taken meanwhile with nobody in between */
    vlock->unheld--;
    if (r < 0 || sequence != vlock->reader_sequence) {
        vmfs_vlock_drop(locks->vol, vlock);
        return r < 0 ? r : BOT_ESTALE;
    }
    if (vlock->unheld == 0)
        vlock->loads_verified = loads;  /* (with others reading, theirs are not) */
    return 0;
}
