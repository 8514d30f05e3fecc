/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/fence_mark.h"

#include "base/crc32c.h"
#include "base/scope.h"
#include "vmfs/core.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define MARKS_OFFSET (VMFS_KNOWN_OFFSET + VMFS_MIB / 4)

_Static_assert(LOCK_SLOTS_MAX <= VMFS_MIB / 4 / VMFS_BLOCK_BYTES, "all slots have room");

struct mark {
    char magic[4];
    __le32 generation;
    uint8_t volume[16];
    __le32 crc;
};

static struct mark
make_mark(const struct vmfs_super *super, uint32_t generation)
{
    struct mark mark = { .magic = { 'B', 't', 'F', 'm' }, .generation = htole32(generation) };
    memcpy(mark.volume, super->uuid, sizeof mark.volume);
    mark.crc = htole32(crc32c(&mark, offsetof(struct mark, crc)));
    return mark;
}

static uint64_t
offset_of(struct lock_host host)
{
    return MARKS_OFFSET + (uint64_t)host.slot * VMFS_BLOCK_BYTES;
}

int
fence_mark_write(struct vmfs_volume *vol, struct lock_host host)
{
    CLEANUP_FREE struct mark *block = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!block)
        return -ENOMEM;

    memset(block, 0, VMFS_BLOCK_BYTES);
    *block = make_mark(&vol->super, host.generation);
    return lun_write(vol->queue, offset_of(host), block, VMFS_BLOCK_BYTES, true);
}

int
fence_mark_check(struct lun_queue *queue, const struct vmfs_super *super, struct lock_host host)
{
    CLEANUP_FREE struct mark *block = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!block)
        return -ENOMEM;
    int err = lun_read(queue, offset_of(host), block, VMFS_BLOCK_BYTES);
    if (err)
        return err;

    uint32_t generation = le32toh(block->generation);
    struct mark valid = make_mark(super, generation);
    bool is_valid = memcmp(block, &valid, sizeof valid) == 0;
    return is_valid && generation >= host.generation ? BOT_EREFUSED : 0;
}
