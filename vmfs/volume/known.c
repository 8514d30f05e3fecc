/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/known.h"

#include "base/scope.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#define KNOWN_BLOCK(slot) ((VMFS_KNOWN_OFFSET >> VMFS_BLOCK_SHIFT) + (slot))

int
vmfs_known_tell(struct vmfs_volume *vol, const struct vmfs_super *super, uint64_t features)
{
    struct lock_host self = lockspace_self(vol->ls);
    uint64_t block = KNOWN_BLOCK(self.slot);
    CLEANUP_FREE struct vmfs_disk_known *known = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!known)
        return -ENOMEM;

    vmfs_block_init(super, known, block, VMFS_BLOCK_KNOWN, self.slot);
    known->header.sequence = htole64(super->sequence);
    known->size_bytes = htole64(super->size_bytes);
    known->generation = htole32(self.generation);
    known->incarnation = htole32(features ? lockspace_incarnation(vol->ls) : 0);
    known->features = htole64(features);
    vmfs_block_seal(known);

    /* What we have read may be in the array's cache only, and must not be forgotten there. */
    int error = lun_flush(vol->queue);
    if (error)
        return error;
    return lun_write(vol->queue, block << VMFS_BLOCK_SHIFT, known, VMFS_BLOCK_BYTES, true);
}

static bool
knows(const struct vmfs_super *super, uint64_t features, const struct slot_state *state,
      const struct vmfs_disk_known *known)
{
    if (vmfs_block_check(super, known, KNOWN_BLOCK(state->slot), VMFS_BLOCK_KNOWN, NULL))
        return false;
    if (le32toh(known->generation) != state->generation ||
        le64toh(known->size_bytes) < super->size_bytes)
        return false;
    if (!features)
        return true;

    /* The next daemon in the same slot may be of another release. */
    return le32toh(known->incarnation) == state->incarnation &&
           le64toh(known->header.sequence) >= super->sequence &&
           (le64toh(known->features) & features) == features;
}

int
vmfs_known_ask(struct lun_queue *queue, const struct vmfs_super *super, uint64_t features,
               struct vmfs_known *ret_known)
{
    size_t size = super->slot_count * (size_t)VMFS_BLOCK_BYTES;
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, 2 * size);
    if (!data)
        return -ENOMEM;

    /* In this order: who is not active yet will read the superblock after this. */
    int error = lun_read(queue, VMFS_STATE_OFFSET, data, size);
    if (!error)
        error = lun_read(queue, VMFS_KNOWN_OFFSET, data + size, size);
    if (error)
        return error;

    memset(ret_known, 0, sizeof *ret_known);
    for (uint16_t slot = 0; slot < super->slot_count; slot++) {
        const uint8_t *place = data + (size_t)slot * VMFS_BLOCK_BYTES;
        struct slot_state *state = &ret_known->states[slot];
        uint64_t bit = 1ULL << slot;

        if (slot_state_decode(place, slot, super->volume_key, state)) {
            *state = (struct slot_state){ .host_name = "?" }; /* being written, or damaged */
            ret_known->unaware |= bit;
        } else if (state->state == LOCK_SLOT_FREE) {
            ret_known->free |= bit;
        } else if (state->state == LOCK_SLOT_ACTIVE) {
            ret_known->active |= bit;
            if (!knows(super, features, state, (const void *)(place + size)))
                ret_known->unaware |= bit;
        }
    }
    return 0;
}
