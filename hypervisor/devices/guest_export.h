/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The vhost-user export of a disk, which mount.botella of the disk's volume serves.
 *
 * QEMU connects to RUNDIR/disks/GUEST.N.sock, a link to a socket whose name depends on the volume.
 * So a move only changes the link, and an export left on one volume never replaces that of another.
 */
#ifndef BOTELLA_HYPERVISOR_DEVICES_GUEST_EXPORT_H
#define BOTELLA_HYPERVISOR_DEVICES_GUEST_EXPORT_H

#include "hypervisor/guest_priv.h"

const char *guest_export_link(const struct guest *guest, unsigned n, char *to, size_t size);
/* The socket that the link leads to now. */
const char *guest_export_socket(const struct guest *guest, unsigned n, char to[GUEST_PATH_SIZE]);
/* The mount point of the volume of disk 'n'.  Returns 0, or -ENODEV if it is not mounted. */
int guest_export_volume(const struct guest *guest, const struct guest_conf *conf, unsigned n,
                        char to[GUEST_PATH_SIZE]) BOT_CHECK_RESULT;
/* Sets the link and has disk 'n' of 'conf' served.  'done' is called only if it returns 0. */
int guest_export_serve(const struct guest *guest, const struct guest_conf *conf, unsigned n,
                       run_record_done *done, void *arg) BOT_CHECK_RESULT;

#endif
