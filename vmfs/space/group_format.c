/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The first cluster of a group that was never used; for mkfs and for who begins a group later. */
#include "vmfs/space/group_private.h"

#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"

#include <endian.h>

void
vmfs_group_format(const struct vmfs_super *super, uint64_t number, uint8_t *to)
{
    struct lock_record record;
    lock_record_init(&record, vmfs_group_lock_address(super, number), LOCK_KIND_GROUP);
    lock_record_encode(&record, to + VMFS_GROUP_LOCK * VMFS_BLOCK_BYTES);
    static const uint16_t types[] = {
        [VMFS_GROUP_BITMAP] = VMFS_BLOCK_BITMAP, [VMFS_GROUP_SUMMARY] = VMFS_BLOCK_SUMMARY,
        [VMFS_GROUP_CHUNKMAP] = VMFS_BLOCK_CHUNKMAP,
    };
    for (unsigned which = VMFS_GROUP_BITMAP; which <= VMFS_GROUP_CHUNKMAP; which++) {
        void *block = to + which * VMFS_BLOCK_BYTES;
        vmfs_block_init(super, block, vmfs_group_block(super, number, which), types[which], number);
        ((struct vmfs_disk_header *)block)->sequence = htole64(1);
        if (which == VMFS_GROUP_BITMAP) {
            ((struct vmfs_disk_bitmap *)block)->bits[0] = 1;
            vmfs_mirror_mark(super, number, ((struct vmfs_disk_bitmap *)block)->bits);
        }
        if (which == VMFS_GROUP_SUMMARY) {
            struct vmfs_disk_summary *summary = block;
            summary->clusters = htole32(super->group_clusters);
            summary->clusters_free = htole32(super->group_clusters - 1 - vmfs_mirror_hosted(super, number));
            summary->flags = htole32(vmfs_full_mirror_is_on(super) ? VMFS_SUMMARY_MIRRORED : 0);
        }
        vmfs_block_seal(block);
    }
}

int
vmfs_group_write_new(struct lun_queue *queue, const struct vmfs_super *super, uint64_t number, uint8_t *head, bool fua)
{
    /* The mirror may have been added since we looked, and then this group may have to host areas. */
    struct vmfs_super now;
    if ((super->incompat & VMFS_INCOMPAT_ADDED) == VMFS_INCOMPAT_FULL_MIRROR) {
        int err = vmfs_super_find(queue, lun_size(queue->lun), &now, NULL, NULL, 0);
        if (err)
            return err;
        super = &now;
    }

    memset(head, 0, VMFS_GROUP_HEAD_BYTES);
    vmfs_group_format(super, number, head);

    int err = vmfs_mirror_write(queue, super, head + VMFS_GROUP_BITMAP * VMFS_BLOCK_BYTES, VMFS_GROUP_CHUNKMAP, fua);
    return err ? err : lun_write(queue, vmfs_group_lock_address(super, number), head, VMFS_GROUP_HEAD_BYTES, fua);
}
