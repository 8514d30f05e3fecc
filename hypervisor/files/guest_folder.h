/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the files in a guest's folder (VOLUME/vms/NAME) say about a definition.  File I/O on a
 * volume: not for the thread of a loop.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_FOLDER_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_FOLDER_H

#include "hypervisor/conf/guest_conf.h"

#define GUEST_FOLDER_PATH_SIZE (GUEST_PATH_SIZE * 4)

/* Writes the path of 'file', which is absolute or relative to 'folder', into 'to'; returns 'to'. */
const char *guest_folder_path(const char *folder, const char *file,
                              char to[GUEST_FOLDER_PATH_SIZE]);

/* Returns the definition that the guest was last started with (to be freed), or NULL. */
struct guest_conf *guest_folder_last_started(const char *folder);

/* Returns the definition for a restart after a failure (to be freed): the one that guest 'name' was
 * last started with, and the failover keys of 'edited' (its guest.conf; NULL: that is invalid).
 * NULL if there is none, or if a disk or the kernel of it is gone. */
struct guest_conf *guest_folder_for_restart(const char *folder, const char *name,
                                            const struct guest_conf *edited);
/* Whether 'file' is set and does not exist. */
bool guest_folder_lacks(const char *folder, const char *file);
/* Whether disk 'n' is a file on a mounted volume, and does not exist. */
bool guest_folder_lacks_disk(const char *folder, const struct guest_conf *conf, unsigned n);

/* Returns 0, or BOT_ECONFIG with format and remedy in 'why' if disk 'n' is not a raw image. */
int guest_folder_check_disk(const char *folder, const struct guest_conf *conf, unsigned n,
                            char *why, size_t why_size) BOT_CHECK_RESULT;
/* Notes that the guest is about to use its disks: their content is not judged any more. */
void guest_folder_mark_disks(const char *folder, const struct guest_conf *conf);

#endif
