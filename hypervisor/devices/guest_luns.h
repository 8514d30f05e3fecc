/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Raw LUNs: this program is started again for each, with its socket as PROCESS_FD_FIRST. */
#ifndef BOTELLA_HYPERVISOR_DEVICES_GUEST_LUNS_H
#define BOTELLA_HYPERVISOR_DEVICES_GUEST_LUNS_H

#include <stddef.h>

#define GUEST_LUN_VERB "--serve-lun"

/* Begins the line in QEMU's log that says why a LUN with reservations cannot be used. */
#define GUEST_LUN_REFUSAL "botella-lun refused to start: "

/* Its arguments after GUEST_LUN_VERB. */
enum {
    GUEST_LUN_SOURCE = 2,
    GUEST_LUN_FLAGS, /* s: shared, i: incoming, r: read-only, p: reservations, d: discard */
    GUEST_LUN_GUEST, /* UUID */
    GUEST_LUN_HOST,  /* UUID */
    GUEST_LUN_RUN_DIR,
    GUEST_LUN_CONF_DIR,
    GUEST_LUN_VOLUME, /* the guest's mount point */
    GUEST_LUN_ARGUMENTS,
};

/* Returns what lun_open() takes for the value 'lun' of disk.N.lun; that may be in 'to'. */
const char *guest_lun_source(const char *lun, char *to, size_t size);

#endif
