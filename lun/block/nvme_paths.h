/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Native NVMe multipath, for multipath.h. */
#ifndef BOTELLA_LUN_BLOCK_NVME_PATHS_H
#define BOTELLA_LUN_BLOCK_NVME_PATHS_H

#include "lun/block/multipath.h"

/* -ENOTBLK: it is no whole NVMe namespace. */
int nvme_paths_read(dev_t device, struct multipath *ret_map) BOT_CHECK_RESULT;
/* The same for a disk's folder in sysfs. */
int nvme_paths_read_at(const char *folder, struct multipath *ret_map) BOT_CHECK_RESULT;
bool nvme_paths_are_unsafe(const struct multipath *map, char *why, size_t why_size);

#endif
