/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/vmfs/fake_locks.h"

#include "base/scope.h"
#include "vmfs/meta/journal.h"
#include "vmfs/space/group.h"
#include "vmfs/inode/inode.h"
#include "vmfs/inode/name.h"
#include "vmfs/meta/vlock.h"
#include "vmfs/meta/vlock_mend.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

static struct fake_locks {
    struct {
        struct vmfs_lock lock;
        int refs, users;
    } lock[FAKE_LOCKS_MAX];
    unsigned count;
    int refuse;
    pthread_mutex_t mutex;
} locks = { .mutex = PTHREAD_MUTEX_INITIALIZER };

void
fake_locks_refuse(int error)
{
    locks.refuse = error;
}

int
fake_locks_users(void)
{
    int users = 0;
    for (unsigned i = 0; i < locks.count; i++)
        users += locks.lock[i].users;
    return users;
}

static int
index_of(const struct vmfs_lock *lock)
{
    for (unsigned i = 0; i < locks.count; i++)
        if (lock == &locks.lock[i].lock)
            return (int)i;
    abort();
}

int
vmfs_lock_get(struct vmfs_volume *vol, uint64_t address, struct vmfs_lock **ret_lock)
{
    (void)vol;
    SCOPED_LOCK(&locks.mutex);
    unsigned i = 0;
    while (i < locks.count && locks.lock[i].lock.address != address)
        i++;
    if (i == FAKE_LOCKS_MAX)
        return -ENOMEM;
    if (i == locks.count)
        locks.count++;
    locks.lock[i].lock = (struct vmfs_lock){ .address = address, .root = &locks.lock[i].lock, .held = true,
                                             .record.sequence = 7, .record.address = address };
    locks.lock[i].refs++;
    *ret_lock = &locks.lock[i].lock;
    return 0;
}

void
vmfs_lock_put(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    (void)vol;
    SCOPED_LOCK(&locks.mutex);
    int i = index_of(lock);
    assert(locks.lock[i].refs > 0);
    locks.lock[i].refs--;
}

uint64_t
vmfs_lock_deadline_ms(const struct vmfs_volume *vol, uint64_t since_ms, uint64_t timeout_ms)
{
    (void)vol;
    return since_ms + timeout_ms;
}

int
vmfs_lock_begin(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want, uint64_t timeout_ms)
{
    (void)vol, (void)timeout_ms;
    SCOPED_LOCK(&locks.mutex);
    if (locks.refuse && want != VMFS_LOCK_WEAK)
        return locks.refuse;
    locks.lock[index_of(lock)].users++;
    return 0;
}

int
vmfs_lock_begin_held(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want)
{
    return locks.refuse ? -EAGAIN : vmfs_lock_begin(vol, lock, want, 0);
}

int
vmfs_lock_end(struct vmfs_volume *vol, struct vmfs_lock *lock, enum vmfs_lock_want want)
{
    (void)vol, (void)want;
    SCOPED_LOCK(&locks.mutex);
    int i = index_of(lock);
    assert(locks.lock[i].users > 0);
    locks.lock[i].users--;
    return 0;
}

bool
vmfs_lock_is_cached(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    return vmfs_lock_is_held(vol, lock);
}

bool
vmfs_lock_is_held(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    (void)vol, (void)lock;
    return !locks.refuse;
}

bool
vmfs_lock_is_pinned(struct vmfs_volume *vol, const struct vmfs_lock *lock)
{
    (void)vol;
    return lock->pinned;
}

bool
vmfs_is_durable(struct vmfs_volume *vol, uint64_t lsn)
{
    (void)vol;
    return lsn == 0;
}

uint64_t
vmfs_journal_last_lsn(struct vmfs_volume *vol)
{
    (void)vol;
    return 1;
}

int
vmfs_sync(struct vmfs_volume *vol, uint64_t lsn)
{
    (void)vol, (void)lsn;
    return 0;
}

int
vmfs_check(const struct vmfs_volume *vol)
{
    return vol->failed;
}

void
vmfs_orphan_ready(struct vmfs_volume *vol, uint64_t number)
{
    (void)vol, (void)number;
}

/* The fake volume has no guests. */
int
vmfs_guest_allows_size(struct vmfs_inode *inode, uint64_t size)
{
    (void)inode, (void)size;
    return 0;
}

bool
vmfs_space_is_elsewhere(struct vmfs_volume *vol)
{
    (void)vol;
    return false;
}

int
vmfs_space_wait(struct vmfs_volume *vol)
{
    (void)vol;
    return -ENOSPC;
}

bool
vmfs_space_await_mirror(struct vmfs_volume *vol)
{
    (void)vol;
    return false;
}

int
vmfs_groups_space(struct vmfs_volume *vol, struct vmfs_space *ret_space)
{
    (void)vol;
    (void)ret_space;
    return -ENOSYS;
}

void
vmfs_lock_loaded(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    (void)vol, (void)lock;
}

void
vmfs_lock_object(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    (void)vol, (void)lock;
}
