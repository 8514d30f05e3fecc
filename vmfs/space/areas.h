/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The mirror areas of a mounted volume (format/mirror.h): setting them aside on a volume that has
 * had none, and giving their slots to chunks that were made without one.
 *
 * All of this runs outside of transactions, and takes the groups' locks itself.  BOT_ELOCKED and
 * -EAGAIN mean that a later attempt may succeed.
 */
#ifndef BOTELLA_VMFS_SPACE_AREAS_H
#define BOTELLA_VMFS_SPACE_AREAS_H

#include "vmfs/core.h"

/* --- adding them --- */

struct vmfs_areas_plan {
    struct vmfs_super super; /* with the mirror */
    uint64_t begun;          /* the groups that it has considered */
    uint64_t first_aside;    /* the first of them that an earlier plan has changed, or 'begun' */
    uint64_t grow_bytes;     /* after -ENOSPC: by how much the volume must grow */
};

/* Finds a layout for 'super' whose areas are all free.  Takes no lock. */
int vmfs_areas_plan(struct vmfs_volume *vol, const struct vmfs_super *super,
                    struct vmfs_areas_plan *ret_plan) BOT_CHECK_RESULT;
/* Sets the areas aside in the begun groups, durably.  After an error or a crash, the next plan
 * takes over what was done.  -EAGAIN: one is not free now. */
int vmfs_areas_allocate(struct vmfs_volume *vol,
                        const struct vmfs_areas_plan *plan) BOT_CHECK_RESULT;
/* Writes the first mirror of a group's bitmap, summary and chunk map. */
int vmfs_areas_copy_head(struct vmfs_volume *vol, uint64_t group) BOT_CHECK_RESULT;

/* --- filling them --- */

/* How many groups are begun, as far as this host knows. */
uint64_t vmfs_areas_groups(struct vmfs_volume *vol);
/* Whether a block of 'group' may lack its mirror, by what this host has last seen of it. */
bool vmfs_areas_may_have_gaps(struct vmfs_volume *vol, uint64_t group);
/* Changes whenever this host allocates metadata without a mirror. */
uint64_t vmfs_areas_bare_taken(const struct vmfs_volume *vol);

/* Gives the chunk in 'cluster' a slot unless it has one.  -ENOSPC: no distant area has any left. */
int vmfs_areas_give_slot(struct vmfs_volume *vol, uint64_t cluster,
                         uint32_t *ret_slot) BOT_CHECK_RESULT;
/* Notes that all blocks of 'group' have their mirrors.  -EAGAIN: it has more than 'chunks' now. */
int vmfs_areas_set_mirrored(struct vmfs_volume *vol, uint64_t group,
                            uint32_t chunks) BOT_CHECK_RESULT;

#endif
