/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether an address is a lock place, when its own content does not tell.  A wrong reference must
 * not lead to a write over a guest's data. */
#ifndef BOTELLA_VMFS_META_VLOCK_PLACE_H
#define BOTELLA_VMFS_META_VLOCK_PLACE_H

#include "vmfs/core.h"

struct vmfs_lock_place {
    enum lock_kind kind;    /* 0: not proven to be one */
    bool holds_only_wanted; /* a run record whose desired state has no copy */
};

/* Reads the blocks that describe 'address'.  'had_record': this host has seen a valid one there. */
int vmfs_lock_place_find(struct vmfs_volume *vol, uint64_t address, bool had_record,
                         struct vmfs_lock_place *ret_place) BOT_CHECK_RESULT;

#endif
