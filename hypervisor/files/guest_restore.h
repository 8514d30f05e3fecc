/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Disks that are restored from a backup while their guest runs.  Until the disk FILE is complete,
 * the guest's folder has no FILE, but
 *
 *      .restore-data.FILE      what has been fetched or written; it becomes FILE
 *      .restore-map.FILE       which blocks those are; locked by whoever writes them
 *      .restore-source.FILE    the target and the restore point
 *
 * So nothing that is unaware of restores, such as a host of an older version, can use half a disk.
 *
 * At each start, on any host, botella-backup is started for each such disk and serves it to QEMU
 * over NBD until QEMU disconnects.  change/change_restore.c then switches QEMU to FILE.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_RESTORE_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_RESTORE_H

#include "hypervisor/conf/guest_conf.h"

#include <limits.h>

#define GUEST_RESTORE_DATA ".restore-data."
#define GUEST_RESTORE_MAP ".restore-map."
#define GUEST_RESTORE_SOURCE ".restore-source."
#define GUEST_RESTORE_CHANGE "restore" /* in guest->change while QEMU uses a server */
/* botella-backup VERB FOLDER FILE, with the socket as PROCESS_FD_FIRST. */
#define GUEST_RESTORE_VERB "--serve-restore"
#define GUEST_RESTORE_UNFINISHED "its live restore is not complete"

/* Writes the path of a file with one of the above prefixes, or with none; returns 'to'. */
const char *guest_restore_path(const char *folder, const char *prefix, const char *file,
                               char to[PATH_MAX]);
/* Whether 'disk' is unfinished.  File I/O on a volume. */
bool guest_restore_has(const char *folder, const struct guest_disk *disk);
/* Returns a bit for each unfinished disk.  File I/O on a volume. */
uint64_t guest_restore_disks(const char *folder, const struct guest_conf *conf);

#endif
