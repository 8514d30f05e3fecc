/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/esx/partition.h"

#include "base/scope.h"

#include <blkid.h>
#include <string.h>

#define SECTOR 512

struct scan {
    struct esx_extent device;
    struct esx_extents *found;
    bool with_system, has_table, has_vmfs;
};

static void
try_range(struct scan *scan, uint64_t offset, uint64_t size)
{
    struct esx_extents *found = scan->found;
    struct esx_extent extent = scan->device;
    unsigned version;
    bool is_system;
    if (offset >= extent.size)
        return;
    extent.offset = offset;
    extent.size = MIN_OF(size, extent.size - offset);
    if (!esx_lvm_probe(&extent, &version, &is_system) || (is_system && !scan->with_system))
        return;
    scan->has_vmfs = true;
    found->version = version;
    if (found->count < ARRAY_SIZE(found->list))
        found->list[found->count++] = extent;
}

static void
try_table(struct scan *scan, unsigned sector_size)
{
    blkid_probe probe = blkid_new_probe();
    blkid_partlist list = NULL;
    if (probe && !blkid_probe_set_device(probe, scan->device.fd, 0, 0) &&
        !blkid_probe_set_sectorsize(probe, sector_size))
        list = blkid_probe_get_partitions(probe);
    for (int i = 0; list && i < blkid_partlist_numof_partitions(list); i++) {
        blkid_partition partition = blkid_partlist_get_partition(list, i);
        scan->has_table = true;
        try_range(scan, (uint64_t)blkid_partition_get_start(partition) * SECTOR,
                  (uint64_t)blkid_partition_get_size(partition) * SECTOR);
    }
    blkid_free_probe(probe);
}

static bool
has_mbr_signature(int fd)
{
    char signature[2];
    return pread(fd, signature, 2, SECTOR - 2) == 2 && !memcmp(signature, "\x55\xaa", 2);
}

static bool
try_all(struct scan *scan)
{
    try_range(scan, 0, UINT64_MAX);
    if (!scan->has_vmfs)
        try_table(scan, SECTOR);
    if (!scan->has_vmfs && !scan->has_table)
        try_table(scan, 4096);
    /* The GPT of a truncated image is invalid.  Such a datastore must not pass for a raw disk. */
    if (!scan->has_vmfs && !scan->has_table && has_mbr_signature(scan->device.fd))
        try_range(scan, ESX_MIB, UINT64_MAX);
    return scan->has_vmfs;
}

bool
esx_partition_scan(int fd, const char *name, struct esx_extents *found)
{
    off_t size = lseek(fd, 0, SEEK_END);
    const struct esx_extent device = { name, fd, 0, size < 0 ? 0 : (uint64_t)size };
    return try_all(&(struct scan){ device, found, false }) ||
           try_all(&(struct scan){ device, found, true });
}
