/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Partial copy-on-write (VMFS_INCOMPAT_PARTIAL_COW).  A short write to a shared cluster goes to a
 * new cluster without a copy of the rest.  The extent keeps the old cluster as its *base*, which
 * has the units that its mask lacks, until vmfs/data/fold.c has copied them.
 *
 *      mask    63 ........ 32 | 31 ...... 16 | 15 ..... 0
 *              base's cluster   base's birth   own units
 *
 * A base is fully written, is never written again, and has no base itself.  For space accounting
 * it is one more cluster of the tree that has the extent.
 */
#ifndef BOTELLA_VMFS_FORMAT_PARTIAL_H
#define BOTELLA_VMFS_FORMAT_PARTIAL_H

#include "vmfs/core.h"

#include <endian.h>

#define VMFS_PARTIAL_SHIFT_MAX 16 /* larger clusters need more bits for their units */
#define VMFS_PARTIAL_UNITS 0xffffULL
#define VMFS_COMPAT_XCOPY 0x1ULL /* the probe has found that the array can copy bases */

static inline bool
vmfs_has_partial_cow(const struct vmfs_super *super)
{
    return super->incompat & VMFS_INCOMPAT_PARTIAL_COW &&
           super->cluster_shift <= VMFS_PARTIAL_SHIFT_MAX;
}

/* The bits of an extent's mask that name its base; 0: it has none. */
static inline uint64_t
vmfs_base_of(const struct vmfs_super *super, const struct vmfs_disk_extent *extent)
{
    return vmfs_has_partial_cow(super) ? le64toh(extent->mask) & ~VMFS_PARTIAL_UNITS : 0;
}

/* Returns 0 if the numbers do not fit. */
static inline uint64_t
vmfs_base_make(uint64_t cluster, uint32_t birth)
{
    return cluster > UINT32_MAX || birth > UINT16_MAX ? 0 : cluster << 32 | (uint64_t)birth << 16;
}

static inline uint64_t
vmfs_base_cluster(uint64_t base)
{
    return base >> 32;
}

static inline uint32_t
vmfs_base_birth(uint64_t base)
{
    return (uint16_t)(base >> 16);
}

/* The base of 'extent' as an extent of its own; 'physical' is 0 if it has none. */
static inline struct vmfs_disk_extent
vmfs_base_extent(const struct vmfs_super *super, const struct vmfs_disk_extent *extent)
{
    uint64_t base = vmfs_base_of(super, extent);
    return (struct vmfs_disk_extent){ .logical = extent->logical,
                                      .physical = htole64(vmfs_base_cluster(base)),
                                      .length = htole32(1),
                                      .birth = htole32(vmfs_base_birth(base)) };
}

#endif
