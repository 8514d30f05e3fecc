/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Watches the start of a mounted volume: the superblocks, the volume block and the slot roots.
 * Hosts work on for long without them, but a mount or a failover does not, so damage there is
 * healed at once.  STATEs are the lock layer's, and lock records the mender's.
 */
#ifndef BOTELLA_VMFS_FSCK_START_H
#define BOTELLA_VMFS_FSCK_START_H

#include "vmfs/core.h"

/* What a host remembers between the looks; all zero at first. */
struct vmfs_start {
    struct vmfs_super super; /* as last read; its sequence is 0 until then */
    bool was_damaged;
};

/* Looks once, heals what this host may, and asks for a scrub if the damage is new. */
int vmfs_start_look(struct vmfs_volume *vol, struct vmfs_start *start) BOT_CHECK_RESULT;

/*
 * Rewrites the damaged and old copies of the superblock from the best one, or else from
 * 'remembered', which may be NULL.  BOT_EIDENTITY: one of them is valid and of another volume, so
 * nothing is written.
 */
int vmfs_start_heal_supers(struct vmfs_volume *vol,
                           const struct vmfs_super *remembered) BOT_CHECK_RESULT;

#endif
