/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the hosts know of the superblock.  Each says so in its slot's block of type KNOWN, and a
 * change that concerns them all waits for that (grow.c, feature.h).
 */
#ifndef BOTELLA_VMFS_VOLUME_KNOWN_H
#define BOTELLA_VMFS_VOLUME_KNOWN_H

#include "lock/slot.h"
#include "vmfs/core.h"

/* Each mask has a bit for each slot.  One that is being recovered is in none. */
struct vmfs_known {
    uint64_t free, active;
    uint64_t unaware; /* it is active and has not said so, or its STATE cannot be read */
    struct slot_state states[VMFS_SLOTS_MAX];
};

/* Says that this host has read 'super', and agrees to 'features'.  Release 0.6.0 can read that only
 * if they are 0. */
int vmfs_known_tell(struct vmfs_volume *vol, const struct vmfs_super *super,
                    uint64_t features) BOT_CHECK_RESULT;

/* Asks who knows the size of 'super'; with 'features' also who has read this very superblock, and
 * agrees to them.  A host whose slot becomes active later reads the superblock after that. */
int vmfs_known_ask(struct lun_queue *queue, const struct vmfs_super *super, uint64_t features,
                   struct vmfs_known *ret_known) BOT_CHECK_RESULT;

#endif
