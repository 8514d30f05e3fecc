/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For programs that join a volume on which nobody may be alive: fsck.botella, and who makes a copy a volume of its own. */
#ifndef BOTELLA_VMFS_VOLUME_RECOVER_H
#define BOTELLA_VMFS_VOLUME_RECOVER_H

#include "vmfs/core.h"

/*
 * Recovers all slots but the one of 'ls', one after the other, as soon as their leases have run out: fences, and has the journals replayed.
 * -EBUSY: a host beats, and 'why' says which; else errors of lockspace_recover().
 */
int vmfs_recover_all(struct lockspace *ls, const struct vmfs_super *super, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
