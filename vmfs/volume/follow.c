/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A host that has the volume mounted follows its size and its features.
 *
 *      keeper, every few seconds --.
 *      after joining --------------+--> superblock --> LUN's size --> vmfs_groups_follow() --> KNOWN[our slot]
 *      volume.grow ----------------'                                          while groups are closed
 *
 * grow.c says why that is enough.  Journals of others are replayed with the superblock as it is then: who wrote them may have
 * known more than we did when we mounted.
 *
 * Failure modes: a host that does not see that the LUN has grown (the kernel asks a disk for its size when it is told to) says
 * nothing, so the new groups stay closed for all; it tells why in its log.
 */
#include "vmfs/volume/grow.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "vmfs/space/group.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/known.h"
#include "vmfs/volume/volume.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define VOLUME_LOCK_MS 10000u

int
vmfs_follow(struct vmfs_volume *vol, char *why, size_t why_size)
{
    struct vmfs_super super;
    bool read_only;
    int err = vmfs_volume_read_super(vol, vol->queue, &super, &read_only, why, why_size);
    if (!err && (super.fence != vol->super.fence || super.lockop != vol->super.lockop)) {     /* refence.c */
        snprintf(why, why_size, "the fencing of volume %s was changed during the mount: mount it again", super.label);
        err = BOT_ESTALE;
    }
    if (!err)
        err = vmfs_groups_follow(vol, &super);
    return err || vol->read_only || !super.groups_closed ? err : vmfs_known_tell(vol, &super, 0);
}

/* --- the second step ----------------------------------------------------------------------------------------------------------- */

int
vmfs_volume_lock(struct vmfs_volume *vol, uint64_t timeout_ms, struct vmfs_lock **ret_lock)
{
    int err = vmfs_lock_get(vol, VMFS_VOLUME_OFFSET, ret_lock);
    if (err)
        return err;
    err = vmfs_lock_begin(vol, *ret_lock, VMFS_LOCK_WRITE, timeout_ms);
    if (err)
        vmfs_lock_put(vol, *ret_lock);
    return err;
}

int
vmfs_volume_unlock(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    int err = vmfs_lock_end(vol, lock, VMFS_LOCK_WRITE);
    vmfs_lock_put(vol, lock);
    return err;
}

/* With the volume's lock: finishes if all know, and takes notice. */
static int
finish(struct vmfs_volume *vol, struct vmfs_growth *growth, char *why, size_t why_size)
{
    char size[32];
    int err = vmfs_grow_finish(vol->queue, lun_size(vol->lun), growth);
    if (err || !growth->finished)
        return err;
    err = vmfs_follow(vol, why, why_size);
    if (!err)
        log_note("volume %s has grown to %s", vol->super.label, text_format_size(vol->super.size_bytes, size, sizeof size));
    return err;
}

int
vmfs_follow_and_finish(struct vmfs_volume *vol, char *why, size_t why_size)
{
    struct vmfs_growth growth = { 0 };
    struct vmfs_lock *lock;
    SCOPED_LOCK(&vmfs_mounted_of(vol)->follow_mutex);
    int err = vmfs_follow(vol, why, why_size);
    if (err || vol->read_only || !vol->super.groups_closed)
        return err;
    err = vmfs_volume_lock(vol, 0, &lock);
    if (err)
        return err == BOT_ELOCKED ? 0 : err;        /* later, or somebody else */
    err = finish(vol, &growth, why, why_size);
    int end = vmfs_volume_unlock(vol, lock);
    return err ? err : end;
}

int
vmfs_grow(struct vmfs_volume *vol, uint64_t wanted_bytes, bool dry_run, struct vmfs_growth *ret_growth, char *why, size_t why_size)
{
    struct vmfs_growth growth;
    struct vmfs_lock *lock;
    struct lun_info info;
    if (vol->read_only)
        return -EROFS;
    SCOPED_LOCK(&vmfs_mounted_of(vol)->follow_mutex);
    int err = lun_info_refresh(vol->lun, &info);
    if (!err)
        err = vmfs_volume_lock(vol, VOLUME_LOCK_MS, &lock);
    if (err)
        return err;
    err = vmfs_grow_begin(vol->queue, info.size_bytes, wanted_bytes, dry_run, &growth, why, why_size);
    if (!err && !dry_run)
        err = vmfs_follow(vol, why, why_size);
    if (!err && !dry_run)
        err = finish(vol, &growth, why, why_size);
    int end = vmfs_volume_unlock(vol, lock);
    if (!err && !end)
        *ret_growth = growth;
    return err ? err : end;
}
