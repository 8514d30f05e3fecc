/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Healing a block that a scrub has found, which no operation has asked for. */
#ifndef BOTELLA_VMFS_FSCK_SCRUB_HEAL_H
#define BOTELLA_VMFS_FSCK_SCRUB_HEAL_H

#include "vmfs/tree.h"

/*
 * Takes the lock that protects the mirrored 'block', and rewrites its damaged copy from the other.
 * Errors: BOT_ELOCKED: another host keeps that lock, as it does for its running guests; -ENOENT:
 * nothing leads to the block any more; those of vmfs_heal_block().
 */
int scrub_heal(struct vmfs_volume *vol, uint64_t block) BOT_CHECK_RESULT;

/* These return 1 if something still leads to the block, else 0 or an error: the file of 'tree', and
 * the lists of this host's slot, in an open transaction. */
int scrub_file_has(const struct vmfs_tree *tree,
                   const struct vmfs_disk_node *node) BOT_CHECK_RESULT;
int scrub_own_slot_has(struct vmfs_volume *vol, uint64_t block) BOT_CHECK_RESULT;

/* Whether the valid block 'header' lists only space that is kept for a slot which no host has.
 * Nobody may change it, so one that has no mirror gets it from the slot's next host. */
bool scrub_is_list_of_free_slot(struct lun_queue *queue, const struct vmfs_super *super,
                                const struct vmfs_disk_header *header);

#endif
