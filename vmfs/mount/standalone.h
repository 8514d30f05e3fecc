/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What mount.botella needs on a machine that has no botellad, or no cluster at all. */
#ifndef BOTELLA_VMFS_MOUNT_STANDALONE_H
#define BOTELLA_VMFS_MOUNT_STANDALONE_H

#include "base/err.h"

#define STANDALONE_NAME_SIZE 64
#define STANDALONE_UUID_SIZE 37

/* Derives this host's name and UUID from its host name, machine ID and firmware UUID, so that they
 * survive a reboot and differ between clones of one image.  -ENOENT: it has no machine ID. */
int standalone_identity(char ret_name[STANDALONE_NAME_SIZE],
                        char ret_uuid[STANDALONE_UUID_SIZE]) BOT_CHECK_RESULT;

/* Moves this process out of systemd's login session or service that has run mount(8).  Their end
 * would kill it while guests still use the volume. */
void standalone_leave_session(void);

#endif
