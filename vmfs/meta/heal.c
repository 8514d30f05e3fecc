/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/meta/heal.h"

#include "base/log.h"
#include "base/scope.h"
#include "vmfs/format/mirror.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/meta/vlock_private.h"
#include "vmfs/meta/writeback.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#define LOGGED_MAX 20U /* a range can hit thousands of blocks */

int
vmfs_heal_read(struct vmfs_volume *vol, uint64_t block, void *ret_data, bool *ret_damaged)
{
    *ret_damaged = false;

    /* Other errors of the LUN say nothing about the block. */
    int error = lun_read(vol->queue, block << VMFS_BLOCK_SHIFT, ret_data, VMFS_BLOCK_BYTES);
    if (error && error != BOT_EMEDIUM)
        return error;

    if (!error)
        error = vmfs_block_check(&vol->super, ret_data, block, 0, NULL);
    if (!error)
        return 0;

    int mirror_error = vmfs_mirror_find(vol->queue, &vol->super, block, ret_data);
    *ret_damaged = !mirror_error;
    return mirror_error == -ENOENT ? error : mirror_error;
}

static uint64_t
sequence_of(const void *data)
{
    return le64toh(((const struct vmfs_disk_header *)data)->sequence);
}

/* Rewrites the mirror of the valid block 'data' unless it matches; '*ret_written' says which. */
static int
heal_mirror(struct vmfs_volume *vol, uint64_t block, const void *data, bool *ret_written)
{
    uint8_t mirror[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    uint64_t place = vmfs_mirror_of(&vol->super, data);
    if (!place)
        return 0;

    int error = lun_read(vol->queue, place << VMFS_BLOCK_SHIFT, mirror, sizeof mirror);
    if (error && error != BOT_EMEDIUM)
        return error;
    if (!error && vmfs_mirror_matches(&vol->super, mirror, data))
        return 0;

    /* The array has lost a write, and it may have been that of the home. */
    bool is_valid = !error && vmfs_mirror_decode(&vol->super, mirror, place, block);
    bool is_newer = is_valid && sequence_of(mirror) > sequence_of(data);

    /* Only blocks at fixed places never begin their sequence again. */
    if (is_newer && !vmfs_mirror_of_fixed(&vol->super, block))
        return BOT_ECORRUPT;

    *ret_written = true;
    if (is_newer)
        return lun_write(vol->queue, block << VMFS_BLOCK_SHIFT, mirror, sizeof mirror, true);
    return vmfs_mirror_write(vol->queue, &vol->super, data, 1, true);
}

static int
heal(struct vmfs_volume *vol, uint64_t block, bool *ret_written)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    bool home_is_damaged;

    int error = vmfs_heal_read(vol, block, data, &home_is_damaged);
    if (error)
        return error;
    if (!home_is_damaged)
        return heal_mirror(vol, block, data, ret_written);

    *ret_written = true;
    return lun_write(vol->queue, block << VMFS_BLOCK_SHIFT, data, sizeof data, true);
}

typedef int rewriter(struct vmfs_volume *vol, uint64_t block, bool *ret_written);

/* The block may be dirty.  Its newer version must go home after this one, not before. */
static int
rewrite(struct vmfs_volume *vol, uint64_t block, rewriter *write, bool *ret_written)
{
    if (!vol->journal)
        return -EROFS;

    vmfs_writeback_pause(vol->journal->writeback);
    int error = atomic_load(&vol->failed);
    if (!error)
        error = write(vol, block, ret_written);
    if (*ret_written && error == BOT_EUNKNOWN)
        vmfs_volume_fail(vol, error); /* it could land on a newer version */
    vmfs_writeback_resume(vol->journal->writeback);
    return error;
}

int
vmfs_heal_block(struct vmfs_volume *vol, uint64_t block)
{
    bool is_written = false;
    int error = rewrite(vol, block, heal, &is_written);
    if (error || !is_written)
        return error;

    if (atomic_fetch_add(&vol->healed, 1) < LOGGED_MAX)
        log_warn("volume %s: a copy of metadata block %" PRIu64 " was damaged, and is restored "
                 "from the other",
                 vol->super.label, block);
    return 0;
}

static int
copy(struct vmfs_volume *vol, uint64_t block, bool *ret_written)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];
    bool is_damaged;

    int error = vmfs_heal_read(vol, block, data, &is_damaged);
    if (error)
        return error;

    *ret_written = true;
    return vmfs_mirror_write(vol->queue, &vol->super, data, 1, true);
}

int
vmfs_heal_copy(struct vmfs_volume *vol, uint64_t block)
{
    bool is_written = false;
    return rewrite(vol, block, copy, &is_written);
}

int
vmfs_heal_name_slot(struct vmfs_volume *vol, struct vmfs_buf *node, uint32_t slot)
{
    alignas(VMFS_BLOCK_BYTES) struct vmfs_disk_node named = *node->node;
    named.header.mirror_slot = htole32(slot);
    vmfs_block_seal(&named);

    /* The mirror comes first, in case the home is torn. */
    int error = vmfs_mirror_write(vol->queue, &vol->super, &named, 1, true);
    if (!error)
        error = lun_write(vol->queue, node->block << VMFS_BLOCK_SHIFT, &named, sizeof named, true);
    if (error == BOT_EUNKNOWN)
        vmfs_volume_fail(vol, error); /* it could land after the node is freed */
    if (error)
        return error;

    vmfs_cache_set_mirror_slot(vol, node, slot);
    return 0;
}

/* A reader that began without the lock may follow a pointer to what another host has reused. */
static bool
is_exclusive(struct vmfs_volume *vol, struct vmfs_lock *lock)
{
    const struct vmfs_vlock *vlock = vmfs_vlock_of(vol, lock);

    SCOPED_LOCK(&vol->locks->mutex);
    return vlock->special || (vmfs_vlock_is_held(vlock) && !vlock->unheld);
}

void
vmfs_heal_after_read(struct vmfs_volume *vol, struct vmfs_lock *lock, uint64_t block)
{
    /* More is likely to be damaged nearby.  Without the lock it may also have been a write in
     * flight, which only a scrub can tell from damage. */
    atomic_store(&vol->wants_scrub, true);
    if (!is_exclusive(vol, lock))
        return;

    int error = vmfs_heal_block(vol, block);
    if (error)
        log_warn("volume %s: metadata block %" PRIu64 " is damaged, and its mirror is used; it "
                 "cannot be rewritten: %s",
                 vol->super.label, block, bot_strerror(error));
}
