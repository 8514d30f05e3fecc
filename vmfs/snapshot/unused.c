/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/snapshot/unused.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "vmfs/flock/flock.h"
#include "vmfs/inode/writers.h"

#include <errno.h>
#include <stdio.h>

#define LOCAL_DELAY_MS 1000u
#define PAUSE_MS 10u

static void
name_slot(struct vmfs_volume *vol, unsigned slot, struct vmfs_user *user)
{
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    if ((int)slot >= lockspace_slots(vol->ls, slots, LOCK_SLOTS_MAX))
        return;

    snprintf(user->host, sizeof user->host, "%s", slots[slot].host_name);
    user->is_local = slots[slot].mine;
}

static void
name_lock_owner(struct vmfs_inode *inode, struct vmfs_user *user)
{
    struct lock_record record;
    int err = vmfs_lock_read(inode->vol, inode->lock, &record);
    if (!err && record.parent)
        err = lockspace_read(inode->vol->ls, record.parent, &record);
    if (!err)
        name_slot(inode->vol, record.owner.slot, user);
}

int
vmfs_check_unused(struct vmfs_inode *inode, struct vmfs_user *ret_user)
{
    struct vmfs_volume *vol = inode->vol;
    uint64_t slots;

    *ret_user = (struct vmfs_user){ 0 };
    if (vol->read_only)
        return -EROFS;

    int err = vmfs_lock_begin(vol, inode->lock, VMFS_LOCK_WRITE, vmfs_inodes_lock_timeout(vol));
    if (err == BOT_ELOCKED)
        name_lock_owner(inode, ret_user);
    if (err)
        return err;

    err = vmfs_writers_get(inode, &slots);
    if (!err)
        slots |= vmfs_flock_image_slots(inode);
    vmfs_lock_close(vol, inode->lock, VMFS_LOCK_WRITE);
    if (err || !slots)
        return err;

    name_slot(vol, (unsigned)__builtin_ctzll(slots), ret_user);
    return -EBUSY;
}

int
vmfs_await_unused(struct vmfs_inode *inode, struct vmfs_user *ret_user)
{
    uint64_t began_ms = array_time_ms();

    for (uint64_t pause_ms = PAUSE_MS;; pause_ms += pause_ms / 2) {
        uint64_t waited_ms = array_time_ms() - began_ms;
        int err = vmfs_check_unused(inode, ret_user);
        uint32_t limit_ms = ret_user->is_local ? LOCAL_DELAY_MS : vmfs_writers_delay_ms(inode->vol);
        if (err != -EBUSY || waited_ms >= limit_ms)
            return err;
        clock_sleep_ms(pause_ms);
    }
}
