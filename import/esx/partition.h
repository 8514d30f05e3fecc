/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the VMFS extents on a device or in an image, with or without a partition table. */
#ifndef BOTELLA_IMPORT_ESX_PARTITION_H
#define BOTELLA_IMPORT_ESX_PARTITION_H

#include "import/esx/lvm.h"

struct esx_extents {
    struct esx_extent list[ESX_EXTENTS_MAX + 1]; /* one more, so that too many are noticed */
    size_t count;
    unsigned version; /* of the last one */
};

/* Appends those of 'fd' to 'found', and returns whether it has any.  ESXi's system volume counts
 * only if there is no other. */
bool esx_partition_scan(int fd, const char *name, struct esx_extents *found);

#endif
