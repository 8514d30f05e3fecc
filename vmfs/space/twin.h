/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Room for the twin of this host's journal, far from the journal itself.
 *
 * The twin is the first run of the slot's reserve list.  So every release accounts for its
 * clusters, the slot's next life finds it, and whoever recovers the slot frees it after the replay.
 * On a volume that has no room for it, the journal has one copy until there is some.
 */
#ifndef BOTELLA_VMFS_SPACE_TWIN_H
#define BOTELLA_VMFS_SPACE_TWIN_H

#include "vmfs/core.h"

/* Finds or makes the twin; after vmfs_groups_open(), and before the thread of the free queue
 * starts.  Fails only if the volume has. */
int vmfs_twin_open(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Tries again now and then, if that has found no room.  For the thread. */
int vmfs_twin_stock(struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Whether this host has a journal with only one copy.  Does no I/O. */
bool vmfs_twin_is_missing(struct vmfs_volume *vol);

/* Whether 'run' has the place and the size of a twin of our journal. */
bool vmfs_twin_fits(const struct vmfs_volume *vol, const struct vmfs_disk_run *run);

#endif
