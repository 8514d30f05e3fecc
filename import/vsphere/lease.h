/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Exports a disk through an HttpNfcLease.  The data comes from the guest's ESXi host, as one stream
 * that cannot be continued.  While the lease is held, vSphere blocks changes of the guest.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_LEASE_H
#define BOTELLA_IMPORT_VSPHERE_LEASE_H

#include "import/vsphere/guest.h"

struct lease_disk {
    const json_t *vm;
    const json_t *snapshot; /* NULL: the present state of a guest that is off */
    const json_t *device;   /* of 'vm' */
    int fd;                 /* these two as in struct download */
    bool compares;
};

int lease_copy(struct batch *batch, const struct lease_disk *disk) BOT_CHECK_RESULT;
/* Checks that the server has exports at all, by asking for one of a running guest: the API
 * reference says that this is refused with InvalidPowerState. */
int lease_probe(struct batch *batch, const json_t *vm) BOT_CHECK_RESULT;

/* Returns the device (borrowed) that a .vmx file calls 'address', such as scsi0:1, or NULL. */
const json_t *lease_find_disk(const json_t *vm, const char *address);
uint64_t lease_disk_bytes(const json_t *device);
/* Returns the HttpNfcLeaseDeviceUrl (borrowed) for that device in the lease's 'info', or NULL. */
const json_t *lease_find_url(const json_t *info, const json_t *vm, const json_t *device);

#endif
