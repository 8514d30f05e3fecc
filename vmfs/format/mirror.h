/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The metadata mirror: a second, distant copy of the blocks of each group (format.md, section 7).
 *
 * Every group has a mirror area at the end of another group, its host.  The superblock alone says
 * where, so a mirror is found however much is destroyed, and writing it needs no lock on the host.
 *
 *      | group 0   ...   area | ... | group S   ...   area area | ... | group 2 S  ...
 *                         ^              |             ^    ^              |
 *                         '--------------'    of group 0    '--------------'
 *
 * An area is a row of clusters, its slots.  Slot 0 mirrors the first cluster of the group.  A chunk
 * gets the next free slot when it is made, and each of its blocks names that slot in its header.
 *
 * With the feature full-mirror, a chunk whose own area is full may borrow a slot of another group,
 * its lender.  And the volume block and slot roots are mirrored in the unused blocks of slots 0.
 *
 * Whoever writes a block home writes its mirror too, before the journal may forget the change.  So
 * a mirror can be older than its home only while a journal holds something newer than both.
 */
#ifndef BOTELLA_VMFS_FORMAT_MIRROR_H
#define BOTELLA_VMFS_FORMAT_MIRROR_H

#include "vmfs/format/geometry.h"

#define VMFS_MIRROR_FEATURE "metadata-mirror"
#define VMFS_FULL_MIRROR_FEATURE "full-mirror"

static inline bool
vmfs_has_full_mirror(const struct vmfs_super *super)
{
    return (super->incompat & VMFS_INCOMPAT_ADDED) == VMFS_INCOMPAT_ADDED;
}

/* The same, and all hosts know it. */
static inline bool
vmfs_full_mirror_is_on(const struct vmfs_super *super)
{
    return vmfs_has_full_mirror(super) && !(super->pending & VMFS_INCOMPAT_ADDED);
}

/*
 * Adds the feature to '*super', with areas in the groups from 'first_host' on.  An area has room
 * for 'chunks' chunks if possible, or for the default if that is more.  Pure.
 * -ENOSPC: too few groups are left to host the areas at a useful distance.
 */
int vmfs_mirror_plan(struct vmfs_super *super, uint64_t first_host, uint32_t chunks,
                     uint32_t salt) BOT_CHECK_RESULT;
/* By how many bytes the volume must grow before that succeeds. */
uint64_t vmfs_mirror_growth_needed(const struct vmfs_super *super, uint64_t first_host,
                                   uint32_t chunks);
/* Whether the layout fits the volume, or is all zero without the feature. */
bool vmfs_mirror_layout_is_valid(const struct vmfs_super *super);
/* The least distance between a block and its mirror, in bytes. */
uint64_t vmfs_mirror_distance(const struct vmfs_super *super);

/* Sets the bits of the areas that 'group' hosts. */
void vmfs_mirror_mark(const struct vmfs_super *super, uint64_t group, uint8_t *bits);
/* How many clusters the groups [from, to) give to areas. */
uint64_t vmfs_mirror_hosted_by(const struct vmfs_super *super, uint64_t from, uint64_t to);

/* A slot as the headers of a chunk name it, and where that is. */
struct vmfs_mirror_slot {
    uint64_t lender; /* VMFS_GROUP_NONE: the area is that of the chunk's own group */
    uint32_t index;
};
struct vmfs_mirror_slot vmfs_mirror_slot_decode(const struct vmfs_super *super, uint32_t slot);
uint32_t vmfs_mirror_slot_encode(const struct vmfs_super *super, struct vmfs_mirror_slot slot);
bool vmfs_mirror_slot_is_valid(const struct vmfs_super *super, uint32_t slot);
/* Whether the area of 'lender' is far enough from 'group' to mirror its chunks. */
bool vmfs_mirror_may_lend(const struct vmfs_super *super, uint64_t lender, uint64_t group);

/* The block number of the mirror of 'block', whose cluster has 'slot'. */
uint64_t vmfs_mirror_place(const struct vmfs_super *super, uint64_t block, uint32_t slot);
/* The same for the valid metadata block 'data'; 0 if it has no mirror. */
uint64_t vmfs_mirror_of(const struct vmfs_super *super, const void *data);

/* The same for the volume block or a slot root. */
uint64_t vmfs_mirror_of_fixed(const struct vmfs_super *super, uint64_t block);
/* Whether a mirror of 'block' can be believed.  One that no header names cannot while the feature
 * is pending, as a host that did not know it yet may have written only the home. */
bool vmfs_mirror_is_kept(const struct vmfs_super *super, uint64_t block);

/* Turns a sealed block into its mirror, or back.  They differ only in the checksum. */
void vmfs_mirror_flip(const struct vmfs_super *super, void *data);
/* Whether 'mirror' is that of the valid block 'data', and up to date. */
bool vmfs_mirror_matches(const struct vmfs_super *super, const void *mirror, const void *data);
/* Flips what was read from 'place', and returns whether it is a valid version of 'block'. */
bool vmfs_mirror_decode(const struct vmfs_super *super, void *data, uint64_t place, uint64_t block);

/*
 * Reads the mirror of 'block' into 'ret_data', as a valid block.  The slot is unknown without the
 * home, so this searches the group's area, and then those of the lenders.
 * -ENOENT: there is none; -ENOMEM; errors of the LUN.
 */
int vmfs_mirror_find(struct lun_queue *queue, const struct vmfs_super *super, uint64_t block,
                     void *ret_data) BOT_CHECK_RESULT;
/* Writes the mirrors of 'count' sealed, adjacent blocks of one cluster, if they have any. */
int vmfs_mirror_write(struct lun_queue *queue, const struct vmfs_super *super, const void *blocks,
                      unsigned count, bool fua) BOT_CHECK_RESULT;

#endif
