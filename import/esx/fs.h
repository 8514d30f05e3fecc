/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A read-only reader of VMware's VMFS 5 and 6: the superblock, resource files and file descriptors.
 *
 * Nothing on the volume is trusted.  What is inconsistent or not understood is an error, never
 * zeros.  Messages do not name the file; the caller knows its path.
 */
#ifndef BOTELLA_IMPORT_ESX_FS_H
#define BOTELLA_IMPORT_ESX_FS_H

#include "import/esx/address.h"
#include "import/esx/lvm.h"

#define ESX_ROOT 4 /* the address of the root directory's descriptor */
#define ESX_DESCRIPTOR_BYTES_MAX 8192

enum esx_type { ESX_DIRECTORY = 2, ESX_REGULAR, ESX_SYMLINK, ESX_SYSTEM, ESX_RAW_MAPPING };

/* The sizes that differ between the versions. */
struct esx_layout {
    size_t sector; /* of metadata: a lock has one */
    size_t descriptor_bytes, resident_bytes;
    size_t address_bytes, direct_count, pointer_count;
    uint64_t header_bytes; /* at the start of the volume */
};

struct esx_fs {
    struct esx_lvm lvm;
    bool is_vmfs6;
    struct esx_layout layout;
    uint64_t block_size, sub_block_size;
    struct esx_pool *pools; /* the resource files, by enum esx_kind */
};

struct esx_descriptor {
    uint64_t position; /* in the volume */
    uint64_t type, generation, mtime;
    uint64_t length, block_size, addressing;
    uint64_t blocks, blocks_to_be_zeroed, shared_blocks;
    bool is_locked;       /* for writing */
    uint8_t owner_mac[6]; /* of the ESXi host that has the lock */
    uint32_t stamp;       /* changes when the file is modified */
    uint8_t raw[ESX_DESCRIPTOR_BYTES_MAX];
};

/* 'extents' must outlive 'fs'.  esx_fs_close() follows either way. */
int esx_fs_open(struct esx_fs *fs, const struct esx_extent *extents, size_t count,
                struct why *why) BOT_CHECK_RESULT;
void esx_fs_close(struct esx_fs *fs);

/* Reads it from the volume at each call. */
int esx_fs_descriptor(struct esx_fs *fs, uint64_t address, struct esx_descriptor *descriptor,
                      struct why *why) BOT_CHECK_RESULT;

/* Finds a sub-block, pointer block or descriptor, which must have 'size' bytes, in the volume. */
int esx_fs_locate(struct esx_fs *fs, const struct esx_address *address, uint64_t size,
                  uint64_t *ret_position, struct why *why) BOT_CHECK_RESULT;

#endif
