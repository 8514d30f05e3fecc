/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Copies units from one cluster of the volume to another: by the array's EXTENDED COPY once that is
 * proven to work, or else by reading and writing.
 */
#ifndef BOTELLA_VMFS_DATA_COPY_H
#define BOTELLA_VMFS_DATA_COPY_H

#include "vmfs/vmfs.h"

enum vmfs_offload { VMFS_OFFLOAD_UNTRIED, VMFS_OFFLOAD_PROVEN, VMFS_OFFLOAD_OFF };

/* 'units' is a mask.  Nothing may read them at 'to' yet: they can hold anything meanwhile, and
 * after an error.  BOT_EUNKNOWN: a write may still land. */
int vmfs_copy_units(struct vmfs_volume *vol, _Atomic enum vmfs_offload *offload, uint64_t to,
                    uint64_t from, uint64_t units) BOT_CHECK_RESULT;

#endif
