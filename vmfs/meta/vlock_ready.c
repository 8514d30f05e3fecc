/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Cluster locks that are ready for new inodes, so that making one reads and writes no lock record.
 *
 *      chunk made    its places are written with our name in them --.
 *                                                                    |--> ready --> begun for a new inode
 *      place free    its lock is taken anew ------------------------'        '---> wanted, group given up, unmounted: given back
 *
 * The list is in memory only.  On the LUN such a place is a free one whose lock has an owner: nobody's once its owner is gone.
 */
#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/iobatch.h"
#include "vmfs/meta/writeback.h"
#include "vmfs/meta/journal.h"
#include "vmfs/meta/vlock_private.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

void
vmfs_vlock_set_ready(struct vmfs_locks *locks, struct vmfs_vlock *vlock, bool ready)
{
    if (vlock->ready == ready)
        return;
    if (ready)
        TAILQ_INSERT_TAIL(&locks->ready, vlock, ready_link);
    else
        TAILQ_REMOVE(&locks->ready, vlock, ready_link);
    locks->ready_count += ready ? 1 : -1u;
    vlock->ready = ready;
}

/* Nothing that is known of 'vlock' is true any more. */
static void
vlock_reset(struct vmfs_locks *locks, struct vmfs_vlock *vlock)
{
    vmfs_vlock_link(locks, vlock, NULL);
    vmfs_vlock_set_ready(locks, vlock, false);
    vmfs_vlock_drop(locks->vol, vlock);
    vlock->lock.held = false;
    vlock->known = false;
}

void
vmfs_lock_written(struct vmfs_volume *vol, const struct lock_record *record)
{
    struct vmfs_locks *locks = vol->locks;
    struct vmfs_vlock *vlock;

    SCOPED_LOCK(&locks->mutex);
    vlock = vmfs_vlock_find(locks, record->address);
    if (vlock)
        vlock_reset(locks, vlock);
    if (record->mode == LOCK_FREE)
        return;
    assert(lock_record_is_held_by(record, lockspace_self(vol->ls)));
    vlock = vmfs_vlock_get(locks, record->address);
    if (!vlock)
        return;                                     /* no memory: the record tells, later */
    if (!vlock->busy && vlock->users == 0) {        /* else somebody looks for an inode where none is: the record tells, later */
        vmfs_vlock_took(locks, vlock, record);
        vmfs_vlock_set_ready(locks, vlock, true);
    }
    vmfs_vlock_put(locks, vlock);
}

/* Whether it is known that taking 'lock' changes its sequence; else it may be ours by its record though we do not know. */
static bool
lock_is_known_free(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    SCOPED_LOCK(&vol->locks->mutex);
    return vmfs_vlock_of(vol, lock)->known && lock->record.mode == LOCK_FREE;
}

static int
lock_take_anew(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    struct lock_record before = { .sequence = 0 };
    int r = vmfs_lock_try_release(vol, lock);

    if (r == 0 && !lock_is_known_free(vol, lock))
        r = lockspace_read(vol->ls, lock->address, &before);
    if (r == 0)
        r = vmfs_lock_begin(vol, lock, VMFS_LOCK_WRITE, 0);
    if (r < 0)
        return r;
    bool is_new = lock->record.sequence != before.sequence;
    if (is_new && vmfs_lock_is_pinned(vol, lock))     /* a dead host's run record was here; no other host could get the place */
        r = vmfs_lock_pin(vol, lock, false);
    if (r == 0 && is_new)
        vmfs_lock_set_ready(vol, lock, true);
    int end = vmfs_lock_end(vol, lock, VMFS_LOCK_WRITE);
    return r < 0 ? r : end;
}

int
vmfs_lock_prepare(struct vmfs_volume *vol, uint64_t address)
{
    struct vmfs_lock *lock;
    int r = vmfs_lock_get(vol, address, &lock);

    if (r < 0)
        return r;
    r = lock_take_anew(vol, lock);
    vmfs_lock_put(vol, lock);
    return r;
}

/* Makes busy those of the locks that are held and that nobody uses or wants; puts them first. */
static unsigned
locks_pick_idle(struct vmfs_locks *locks, uint64_t *addresses, unsigned count, struct vmfs_vlock **ret_vlocks)
{
    unsigned picked = 0;

    SCOPED_LOCK(&locks->mutex);
    for (unsigned i = 0; i < count; i++) {
        struct vmfs_vlock *vlock = vmfs_vlock_find(locks, addresses[i]);

        if (!vlock || !vlock->lock.held || vmfs_vlock_root_of(vlock) != vlock || !LIST_EMPTY(&vlock->children) || vlock->busy ||
            vlock->users > 0 || vlock->wanted || vlock->lock.record.parent)
            continue;
        vmfs_vlock_ref(locks, vlock);
        vmfs_vlock_set_busy(vlock, true);
        addresses[picked] = addresses[i];
        ret_vlocks[picked++] = vlock;
    }
    return picked;
}

/* Writes the renewed 'records', for which there is room at 'places'. */
static int
locks_write(struct vmfs_volume *vol, const struct lock_record *records, uint8_t *places, unsigned count)
{
    struct vmfs_io_item items[VMFS_RENEW_MAX] = { 0 };
    int r = vmfs_locks_rights(vol);

    memset(places, 0, (size_t)count * LOCK_PLACE_BYTES);
    for (unsigned i = 0; i < count; i++) {
        items[i] = (struct vmfs_io_item){ .offset = records[i].address, .data = places + (size_t)i * LOCK_PLACE_BYTES,
                                          .size = LOCK_PLACE_BYTES };
        lock_record_encode(&records[i], items[i].data);
    }
    return r < 0 ? r : vmfs_writeback_items(vol, items, count, true);
}

int
vmfs_locks_renew(struct vmfs_volume *vol, uint64_t *addresses, unsigned *count)
{
    struct vmfs_locks *locks = vol->locks;
    struct vmfs_vlock *vlocks[VMFS_RENEW_MAX];
    struct lock_record records[VMFS_RENEW_MAX];
    CLEANUP_FREE uint8_t *places = aligned_alloc(LOCK_PLACE_BYTES, VMFS_RENEW_MAX * LOCK_PLACE_BYTES);
    int r = 0;

    assert(*count <= VMFS_RENEW_MAX);
    if (!places)
        return -ENOMEM;
    *count = locks_pick_idle(locks, addresses, *count, vlocks);
    for (unsigned i = 0; i < *count && r == 0; i++) {
        r = vmfs_checkpoint(vol, &vlocks[i]->lock);
        records[i] = vlocks[i]->lock.record;
        lockspace_record_renew(vol->ls, &records[i]);
    }
    if (r == 0 && *count)
        r = locks_write(vol, records, places, *count);
    if (r < 0)
        vmfs_volume_fail(vol, r);           /* what was written may land later: only without rights is that harmless */
    SCOPED_LOCK(&locks->mutex);
    for (unsigned i = 0; i < *count; i++) {
        if (r == 0) {
            vmfs_vlock_drop(vol, vlocks[i]);
            vmfs_vlock_took(locks, vlocks[i], &records[i]);
        }
        vmfs_vlock_set_busy(vlocks[i], false);
        vmfs_vlock_put(locks, vlocks[i]);
    }
    return r;
}

void
vmfs_locks_set_ready(struct vmfs_volume *vol, const uint64_t *addresses, unsigned count)
{
    struct vmfs_locks *locks = vol->locks;

    SCOPED_LOCK(&locks->mutex);
    for (unsigned i = 0; i < count; i++) {
        struct vmfs_vlock *vlock = vmfs_vlock_find(locks, addresses[i]);

        if (vlock && vlock->lock.held && !vlock->busy && vlock->users == 0)
            vmfs_vlock_set_ready(locks, vlock, true);
    }
}

bool
vmfs_lock_begin_ready(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);

    SCOPED_LOCK(&vol->locks->mutex);
    if (!vlock->ready || vlock->busy || !vmfs_vlock_is_held(vlock) || vmfs_locks_rights(vol) < 0)
        return false;
    vmfs_vlock_set_ready(vol->locks, vlock, false);
    vmfs_vlock_now_held(vol, vlock);
    vlock->users++;
    return true;
}

void
vmfs_lock_set_ready(struct vmfs_volume *vol, struct vmfs_lock *lock, bool ready)
{
    struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);

    SCOPED_LOCK(&vol->locks->mutex);
    assert(vlock->users > 0);
    vmfs_vlock_set_ready(vol->locks, vlock, ready && vmfs_vlock_is_held(vlock) && vmfs_vlock_root_of(vlock) == vlock);
}

bool
vmfs_lock_first_ready(struct vmfs_volume *vol, uint64_t *ret_address)
{
    SCOPED_LOCK(&vol->locks->mutex);
    const struct vmfs_vlock *vlock = TAILQ_FIRST(&vol->locks->ready);
    if (vlock)
        *ret_address = vlock->lock.address;
    return vlock != NULL;
}

bool
vmfs_lock_is_ready(struct vmfs_volume *vol, uint64_t address)
{
    SCOPED_LOCK(&vol->locks->mutex);
    const struct vmfs_vlock *vlock = vmfs_vlock_find(vol->locks, address);
    return vlock && vlock->ready;
}

unsigned
vmfs_locks_ready(struct vmfs_volume *vol)
{
    SCOPED_LOCK(&vol->locks->mutex);
    return vol->locks->ready_count;
}

void
vmfs_locks_unready(struct vmfs_volume *vol, uint64_t from, uint64_t to)
{
    struct vmfs_locks *locks = vol->locks;
    struct vmfs_vlock *vlock, *next;

    SCOPED_LOCK(&locks->mutex);
    for (vlock = TAILQ_FIRST(&locks->ready); vlock; vlock = next) {
        next = TAILQ_NEXT(vlock, ready_link);
        if (vlock->lock.address < from || vlock->lock.address >= to)
            continue;
        vmfs_vlock_set_ready(locks, vlock, false);
        vmfs_vlock_queue(locks, vlock);
    }
}
