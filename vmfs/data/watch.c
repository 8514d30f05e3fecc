/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The front ends' descriptors are watched by the threads of the LUN's queue. */
#include "vmfs/data/data.h"

#include <errno.h>

int
vmfs_io_watch(struct vmfs_volume *vol, struct lun_watch *watch)
{
    int err = lun_queue_watch(vol->queue, watch);
    if (err == -EOPNOTSUPP)
        vol->cannot_watch = true;
    return err;
}

bool
vmfs_io_can_watch(struct vmfs_volume *vol)
{
    return !vol->cannot_watch;
}
