/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The recycle bin (base/recycle.h) as mount.botella sees it: space that gives way to a write. */
#ifndef BOTELLA_VMFS_VOLUME_RECYCLE_H
#define BOTELLA_VMFS_VOLUME_RECYCLE_H

#include "vmfs/core.h"

struct vmfs_recycle_usage {
    unsigned entries;
    uint64_t used_bytes;
    /* Without claimed entries, and files that a linked clone or a hard link keeps. */
    uint64_t reclaimable_bytes;
};

int vmfs_recycle_usage(struct vmfs_volume *vol,
                       struct vmfs_recycle_usage *ret_usage) BOT_CHECK_RESULT;
/* -ENOSPC unless 'bytes' are free or reclaimable, once this host's pending frees are done. */
int vmfs_recycle_check_room(struct vmfs_volume *vol, uint64_t bytes,
                            uint64_t *ret_available_bytes) BOT_CHECK_RESULT;
/* For vmfs_volume.make_room. */
enum vmfs_room vmfs_recycle_make_room(struct vmfs_volume *vol, uint64_t need_bytes);

#endif
