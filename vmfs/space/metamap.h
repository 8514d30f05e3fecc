/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where metadata is among the clusters that can hold data: chunks, and journals.  No file can have these; one whose damaged map says
 * so must not write there.  (Superblocks, slots and the heads of groups are told by their numbers alone: vmfs_clusters_are_valid().)
 *
 * A group is looked at when something in it is written or freed for the first time; from then on a question costs no more than a
 * division.  A chunk or a journal stays one for ever, so what is known never becomes wrong; those made later are not known.
 */
#ifndef BOTELLA_VMFS_SPACE_METAMAP_H
#define BOTELLA_VMFS_SPACE_METAMAP_H

#include "vmfs/tree.h"

int vmfs_metamap_open(struct vmfs_volume *vol) BOT_CHECK_RESULT;        /* vol->metamap; without it every cluster may be written */
void vmfs_metamap_close(struct vmfs_volume *vol);

/* Whether clusters [start, start + count), of one group, may hold data: 0 or BOT_ECORRUPT.  'wait': the group may have to be looked at;
 * else -EAGAIN. */
int vmfs_metamap_ask(struct vmfs_volume *vol, uint64_t start, uint64_t count, bool wait) BOT_CHECK_RESULT;

/* The same before the file of 'tree' writes there; says in the log if it must not. */
int vmfs_metamap_check(const struct vmfs_tree *tree, uint64_t start, uint64_t count) BOT_CHECK_RESULT;
/* Says in the log that metadata of file 'inode' could not be used, if 'err' means that it is damaged. */
void vmfs_metamap_damaged(struct vmfs_volume *vol, uint64_t inode, int err);
/* The inode of which either was said last; 0: none. */
uint64_t vmfs_metamap_told(const struct vmfs_volume *vol);
/* Forgets 'inode' if it is still that one, so that new damage to it is reported again. */
void vmfs_metamap_retract(struct vmfs_volume *vol, uint64_t inode);

#endif
