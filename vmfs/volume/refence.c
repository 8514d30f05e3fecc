/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Methods are never mixed on a volume.  A mount reads the superblock, takes a slot, and reads the
 * superblock again (vmfs_follow()); this writes the superblock, and then reads the slots.  So one
 * of the two notices the other.
 */
#include "vmfs/volume/refence.h"

#include "lock/slot.h"
#include "lun/probe/probe.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/mkfs.h"

#include <stdio.h>

static int
check_slots(struct lun_queue *queue, const struct vmfs_super *super, const char *advice, char *why,
            size_t why_size)
{
    _Alignas(LOCK_PLACE_BYTES) uint8_t place[LOCK_PLACE_BYTES];
    struct slot_state state;

    for (uint16_t slot = 0; slot < super->slot_count; slot++) {
        int error = lun_read(queue, VMFS_STATE_OFFSET + slot * (uint64_t)LOCK_PLACE_BYTES, place,
                             sizeof place);
        if (!error)
            error = slot_state_decode(place, slot, super->volume_key, &state);
        if (error) {
            snprintf(why, why_size, "slot %u cannot be read (%s): run fsck.botella", slot,
                     bot_strerror(error));
            return error;
        }

        if (state.state != LOCK_SLOT_FREE) {
            snprintf(why, why_size, "host %s has the volume mounted: %s", state.host_name, advice);
            return BOT_EREFUSED;
        }
    }
    return 0;
}

int
vmfs_refence_check(struct lun_queue *queue, struct vmfs_super *ret_super, char *why,
                   size_t why_size)
{
    bool read_only = false;
    int error = vmfs_super_read(queue->lun, queue, ret_super, &read_only, why, why_size);
    if (error)
        return error;
    if (read_only) {
        snprintf(why, why_size, "the volume uses a feature that this version can only read");
        return BOT_EFEATURE;
    }

    return check_slots(queue, ret_super,
                       "unmount it there, or run fsck.botella -p if that host has died", why,
                       why_size);
}

/* On a volume that already fences by reservations, records only whether a fence has to wait.  A
 * host that mounts meanwhile fences as before.  Returns 1 if that has changed, 0, or an error. */
static int
update_wait(struct lun_queue *queue, struct vmfs_super *super, const struct lun_verdict *found)
{
    if (found->pr_type != super->pr_type || found->fence_needs_reset == super->fence_needs_reset ||
        super->fence_wait_ms) /* an earlier probe has seen late writes */
        return 0;

    super->fence_needs_reset = found->fence_needs_reset;
    int error = vmfs_super_write(queue, super);
    return error ? error : 1;
}

int
vmfs_refence(struct lun_queue *queue, const struct lun_verdict *found, char *why, size_t why_size)
{
    const struct vmfs_mkfs_verdict verdict = vmfs_mkfs_probed(found);
    struct vmfs_super super;

    int error = vmfs_refence_check(queue, &super, why, why_size);
    if (error)
        return error;

    if (super.fence == LOCK_FENCE_PR)
        return update_wait(queue, &super, found);
    if (found->fence != LUN_FENCE_PR) {
        snprintf(why, why_size, "this LUN cannot fence by reservations; the volume is unchanged");
        return BOT_EREFUSED;
    }

    error = vmfs_mkfs_replan_fencing(&queue->lun->info, &verdict, &super, why, why_size);
    if (error)
        return error;
    error = vmfs_super_write(queue, &super);
    if (error)
        return error;

    error = check_slots(queue, &super,
                        "it mounted while the fencing was changed; unmount it there before "
                        "any other host mounts",
                        why, why_size);
    return error ? error : 1;
}
