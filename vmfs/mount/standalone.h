/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What mount.botella needs on a machine that has no botellad, or no cluster at all. */
#ifndef BOTELLA_VMFS_MOUNT_STANDALONE_H
#define BOTELLA_VMFS_MOUNT_STANDALONE_H

/* Moves this process out of systemd's login session or service that has run mount(8).  Their end
 * would kill it while guests still use the volume. */
void standalone_leave_session(void);

#endif
