/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A LUN served to one QEMU over NBD (fixed newstyle, simple replies), so that the guest's I/O goes
 * through the sessions that hold its reservation key.  All calls block.
 */
#ifndef BOTELLA_HYPERVISOR_HOST_LUN_NBD_H
#define BOTELLA_HYPERVISOR_HOST_LUN_NBD_H

#include "lun/lun.h"

/* Serves 'queue' on the socket 'fd' until the client leaves and its requests have ended. */
void lun_nbd_serve(int fd, struct lun_queue *queue);

/* Tells the client on 'fd' that there is no LUN, and 'why'; QEMU prints that. */
void lun_nbd_refuse(int fd, const char *why);

#endif
