/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The logical volume below a VMware VMFS datastore: joins its extents into one range of bytes.
 * docs/internals/vmware-vmfs.md describes the format and names the sources.
 */
#ifndef BOTELLA_IMPORT_ESX_LVM_H
#define BOTELLA_IMPORT_ESX_LVM_H

#include "import/why.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ESX_MIB (UINT64_C(1) << 20)
#define ESX_BYTES_MAX (UINT64_C(64) << 40) /* of a volume, and of a file */
#define ESX_EXTENTS_MAX 32
#define ESX_UUID_BYTES 16

/* A partition, or a whole device or image. */
struct esx_extent {
    const char *name; /* for messages */
    int fd;
    uint64_t offset, size;
};

struct esx_lvm {
    unsigned version; /* 3, 5 or 6 */
    uint8_t uuid[ESX_UUID_BYTES];
    uint64_t size;
    struct esx_segment *segments;
    size_t count;
};

/* Whether 'extent' has an LVM header.  '*ret_is_system' marks ESXi's own VMFS-L volume. */
bool esx_lvm_probe(const struct esx_extent *extent, unsigned *ret_version, bool *ret_is_system);

/* Needs all extents of one volume, in any order; they must outlive 'lvm'.  esx_lvm_close() follows
 * either way. */
int esx_lvm_open(struct esx_lvm *lvm, const struct esx_extent *extents, size_t count,
                 struct why *why) BOT_CHECK_RESULT;
void esx_lvm_close(struct esx_lvm *lvm);

/* Reads all 'size' bytes, or fails. */
int esx_lvm_read(const struct esx_lvm *lvm, uint64_t offset, void *to, size_t size,
                 struct why *why) BOT_CHECK_RESULT;

#endif
