/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The copies that fold a cluster (fold.h): by the host, or by the array's EXTENDED COPY.
 *
 * An array may take long for a copy, or carry it out after the host has given up.  So it only ever
 * copies a base that cannot change into a spare cluster that no file maps, and nothing of the
 * file is locked meanwhile.  The file moves to that cluster after the copy has succeeded.
 */
#ifndef BOTELLA_VMFS_DATA_COPY_H
#define BOTELLA_VMFS_DATA_COPY_H

#include "vmfs/format/partial.h"

enum vmfs_offload { VMFS_OFFLOAD_UNTRIED, VMFS_OFFLOAD_PROVEN, VMFS_OFFLOAD_OFF };

/* Does not change while the volume is mounted. */
static inline bool
vmfs_may_offload(const struct vmfs_volume *vol)
{
    return vol->super.compat & VMFS_COMPAT_XCOPY && vol->lun->info.can_copy;
}

/* Reads and writes the units of a mask.  Nothing may read them at 'to' yet: they can hold anything
 * meanwhile, and after an error.  BOT_EUNKNOWN: a write may still land. */
int vmfs_copy_units(struct vmfs_volume *vol, uint64_t to, uint64_t from,
                    uint64_t units) BOT_CHECK_RESULT;

/* Has the array copy a whole cluster, once.  A failure sets '*offload' to OFF, unless the array was
 * only busy.  BOT_EUNKNOWN: the copy may still land. */
int vmfs_copy_in_array(struct vmfs_volume *vol, enum vmfs_offload *offload, uint64_t to,
                       uint64_t from) BOT_CHECK_RESULT;

/* Reserves a spare cluster in memory for cluster 'logical' of a file; 0: space is scarce. */
uint64_t vmfs_spare_take(struct vmfs_volume *vol, uint64_t inode, uint64_t logical);
/* Ends that reservation, whether the cluster is mapped by now or not. */
void vmfs_spare_release(struct vmfs_volume *vol, uint64_t spare);

#endif
