/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where the disks of a guest are on this host: in its folder, or with disk.N.volume in
 * MOUNT/disks/GUEST-UUID/ of that volume.  No I/O; for any thread.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_PATHS_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_PATHS_H

#include "hypervisor/conf/guest_conf.h"

#define GUEST_DISKS_FOLDER "disks"
#define GUEST_DISK_PATH_SIZE (GUEST_PATH_SIZE * 4)

/* Notes that the volume 'label' is mounted at 'mountpoint'; a 'label' of NULL: nothing is mounted
 * there any more.  Returns 0 or -ENOMEM. */
int guest_paths_set_volume(const char *mountpoint, const char *label, const char *zone);
/* Writes the zone of that volume, which is empty if it has none.  Returns 'to'. */
const char *guest_paths_zone(const char *mountpoint, char to[GUEST_NAME_SIZE]);

/* Writes the path of disk 'n' of the guest in 'folder' into 'to'.  Returns 0, -ENODEV (its volume
 * is not mounted), BOT_EZONE (it is of another zone), -ENOTBLK (it is a LUN) or -ENAMETOOLONG;
 * 'to' is empty then. */
int guest_disk_path(const char *folder, const struct guest_conf *conf, unsigned n, char *to,
                    size_t size) BOT_CHECK_RESULT;

/* Whether 'disk' exists and is a file in the guest's own folder. */
bool guest_disk_is_local(const struct guest_disk *disk);

/* Returns NULL if all disks are local, else 'why' with a sentence about the first that is not. */
const char *guest_conf_foreign_disk(const struct guest_conf *conf, char *why, size_t why_size);
/* The same for raw LUNs only. */
const char *guest_conf_raw_lun(const struct guest_conf *conf, char *why, size_t why_size);

#endif
