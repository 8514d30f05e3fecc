/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Describes a guest in OVF 1.0, as VMware reads it.  No I/O. */
#ifndef BOTELLA_IMPORT_OVF_WRITE_H
#define BOTELLA_IMPORT_OVF_WRITE_H

#include "hypervisor/conf/guest_conf.h"

struct ovf_disk {
    unsigned number; /* in guest.conf */
    char file[GUEST_NAME_SIZE + 32];
    uint64_t capacity_bytes, file_bytes;
};

/* Returns the descriptor, to be freed, or NULL without memory. */
char *ovf_write(const struct guest_conf *conf, const struct ovf_disk *disks, size_t count);

#endif
