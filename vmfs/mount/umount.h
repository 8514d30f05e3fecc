/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The helper of umount(8): mount.botella under the names umount.fuse.botella and umount.fuse. */
#ifndef BOTELLA_VMFS_MOUNT_UMOUNT_H
#define BOTELLA_VMFS_MOUNT_UMOUNT_H

#include <stdbool.h>

/* Whether 'program', an argv[0], names the helper. */
bool vmfs_is_umount_helper(const char *program);
/* Unmounts and waits until the daemon has left the volume.  Returns the exit code. */
int vmfs_umount_main(int argc, char **argv);

#endif
