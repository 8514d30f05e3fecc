/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The check and the repair of the metadata mirror (vmfs/format/mirror.h). */
#ifndef BOTELLA_VMFS_FSCK_FSCK_MIRROR_H
#define BOTELLA_VMFS_FSCK_FSCK_MIRROR_H

#include "vmfs/fsck/repair_private.h"

#define FSCK_CLUSTER_BLOCKS_MAX (1U << (VMFS_CLUSTER_SHIFT_MAX - VMFS_BLOCK_SHIFT))

struct fsck_cluster {
    _Alignas(VMFS_BLOCK_BYTES) uint8_t blocks[FSCK_CLUSTER_BLOCKS_MAX][VMFS_BLOCK_BYTES];
    bool is_lost[FSCK_CLUSTER_BLOCKS_MAX]; /* the array cannot read it; it is zero here */
    uint64_t first;                        /* block number */
};

/* --- fsck_mirror.c --- */

int fsck_read_cluster(struct lun_queue *queue, uint64_t first, unsigned count,
                      struct fsck_cluster *to) BOT_CHECK_RESULT;
/* Whether block 'n' of a chunk is its header or an item in use, other than a lock place. */
bool fsck_chunk_uses(const struct vmfs_disk_chunk *chunk, unsigned n);
/* The two passes come after the journals, and before any other reads the blocks that they cover:
 * the volume block and slot roots, and then the groups. */
void fsck_fixed_mirrors(struct fsck *fsck);
void fsck_mirrors(struct fsck *fsck);

/* --- repair_mirror.c --- */

/* Steps of the plan: count what the pass has found, and add the feature if that was asked for. */
void repair_mirrors(struct repair *r);
void repair_enable_mirror(struct repair *r);
/* After the plan is written: gives every chunk a slot, and brings all mirrors up to date. */
int repair_write_mirrors(struct repair *r) BOT_CHECK_RESULT;

#endif
