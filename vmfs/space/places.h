/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The first write of new chunks, and places for inodes ahead of time. */
#ifndef BOTELLA_VMFS_SPACE_PLACES_H
#define BOTELLA_VMFS_SPACE_PLACES_H

#include "vmfs/core.h"

#define VMFS_PLACES_LOW 32u             /* so many places for inodes are ready on a host that makes few */

#define VMFS_PLACES_MAX 4096u           /* more are not kept ready, however many files were deleted */

struct vmfs_group;

/* Clusters that become chunks. */
struct vmfs_places {
    struct vmfs_volume *vol;
    const struct vmfs_group *group;     /* that has the clusters */
    uint32_t kind;
    unsigned clusters;
    bool ours;                          /* the locks of inodes are this host's from the beginning; else free */
    uint8_t *data;                      /* of all clusters */
    const uint64_t *cluster;
};

/* Fills them and their mirror slots, so that no checkpoint needs new space in a thin pool, and makes their lock places durable.  'tx'
 * allocates the clusters.  All of 'places' is set but 'data', which is to be freed by the caller, whatever is returned.  VMFS_EPOOL. */
int vmfs_places_write(struct vmfs_tx *tx, struct vmfs_places *places) BOT_CHECK_RESULT;
/* Tells the locks in memory of them, in the transaction that makes the chunks; of 'ours' right before its commit. */
void vmfs_places_tell(const struct vmfs_places *places);

/* For the thread that looks after space: sees to it that there are ready places (vlock.h), in proportion to how fast they are used. */
int vmfs_places_stock(struct vmfs_volume *vol) BOT_CHECK_RESULT;

#endif
