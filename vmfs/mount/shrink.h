/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes the kernel drop the unused inodes of a mount.  It would keep them until memory is short,
 * and each one takes locked memory in the daemon's table of nodes.
 *
 * Reconfiguring the mount without any change has that effect.  It waits for answers of the daemon,
 * which could not be killed meanwhile, so another process does it.
 */
#ifndef BOTELLA_VMFS_MOUNT_SHRINK_H
#define BOTELLA_VMFS_MOUNT_SHRINK_H

#define SHRINK_OPTION "--shrink-cache"

/* Starts this program with SHRINK_OPTION, which continues in the background. */
void shrink_start(const char *mount_point);
/* Returns the exit code. */
int shrink_main(const char *mount_point);

#endif
