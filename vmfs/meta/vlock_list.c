/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The locks that this host knows of, for people. */
#include "vmfs/meta/vlock_private.h"

#include "base/clock.h"
#include "base/scope.h"

#include <errno.h>

static void
describe(struct vmfs_vlock *vlock, uint64_t now_ms, struct vmfs_lock_info *ret_info)
{
    const struct vmfs_vlock *root = vmfs_vlock_root_of(vlock);
    bool held = vmfs_vlock_is_held(vlock);
    *ret_info = (struct vmfs_lock_info){
        .address = vlock->lock.address, .kind = vlock->known ? vlock->lock.record.kind : 0, .held = held,
        .pinned = root->lock.pinned, .users = vlock->users, .wanted = vlock->wanted || root->wanted,
        .root = root != vlock ? root->lock.address : 0,
    };
    if (held && root->taken_ms)
        ret_info->held_ms = now_ms - root->taken_ms;
    if (vlock->wanted)
        ret_info->wanted_ms = now_ms - vlock->wanted_ms;
}

int
vmfs_locks_list(struct vmfs_volume *vol, struct vmfs_lock_info **ret_infos, unsigned *ret_count)
{
    struct vmfs_locks *locks = vol->locks;
    uint64_t now_ms = clock_now_ms();
    struct vmfs_vlock *vlock;
    unsigned count = 0;
    if (!locks)
        return -EROFS;
    SCOPED_LOCK(&locks->mutex);
    struct vmfs_lock_info *infos = calloc(locks->count + 1, sizeof *infos);
    if (!infos)
        return -ENOMEM;
    for (unsigned i = 0; i < VMFS_LOCKS_BUCKETS; i++)
        LIST_FOREACH(vlock, &locks->buckets[i], hash_link)
            if (!vlock->special && count < locks->count)
                describe(vlock, now_ms, &infos[count++]);
    *ret_infos = infos;
    *ret_count = count;
    return 0;
}
