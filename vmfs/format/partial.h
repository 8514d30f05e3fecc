/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Partial copy-on-write (VMFS_INCOMPAT_PARTIAL_COW).  A short write to a shared cluster goes to a
 * new cluster without a copy of the rest.  The extent keeps the old cluster as its *base*, which
 * has the units that its mask lacks, until the two are folded into one (vmfs/data/fold.h).
 *
 *      mask        63 ........ 32 | 31 ............ 16 | 15 ..... 0
 *                  base's cluster   base's birth, low    own units
 *      physical    63 ............ 48 | 47 .................... 0
 *                  base's birth, high   own cluster
 *
 * The high half of the birth is zero without VMFS_INCOMPAT_WIDE_EPOCHS.  In memory a base is one
 * number, with the cluster above the birth; 0 means none.
 *
 * A base is fully written and has no base itself.  For space accounting it is one more cluster of
 * the tree that has the extent.
 */
#ifndef BOTELLA_VMFS_FORMAT_PARTIAL_H
#define BOTELLA_VMFS_FORMAT_PARTIAL_H

#include "vmfs/core.h"

#include <endian.h>
#include <string.h>

#define VMFS_PARTIAL_SHIFT_MAX 16 /* larger clusters need more bits for their units */
#define VMFS_PARTIAL_UNITS 0xffffULL
#define VMFS_PHYSICAL_BITS 48    /* enough for VMFS_SIZE_MAX in the smallest clusters */
#define VMFS_COMPAT_XCOPY 0x1ULL /* the probe has found that the array can copy bases */

/* The named feature and those that it builds on; 0: there is no such feature. */
static inline uint64_t
vmfs_cow_features(const char *name)
{
    const uint64_t wide = VMFS_INCOMPAT_PARTIAL_COW | VMFS_INCOMPAT_WIDE_EPOCHS;
    if (strcmp(name, "fast-cow") == 0)
        return wide | VMFS_INCOMPAT_FAST_COW;
    if (strcmp(name, "wide-epochs") == 0)
        return wide;
    return strcmp(name, "partial-cow") == 0 ? VMFS_INCOMPAT_PARTIAL_COW : 0;
}

static inline bool
vmfs_has_fast_cow(const struct vmfs_super *super)
{
    return super->incompat & VMFS_INCOMPAT_FAST_COW;
}

static inline bool
vmfs_has_partial_cow(const struct vmfs_super *super)
{
    return super->incompat & VMFS_INCOMPAT_PARTIAL_COW &&
           super->cluster_shift <= VMFS_PARTIAL_SHIFT_MAX;
}

static inline uint64_t
vmfs_units_of(const struct vmfs_super *super, const struct vmfs_disk_extent *extent)
{
    return le64toh(extent->mask) & (vmfs_has_partial_cow(super) ? VMFS_PARTIAL_UNITS : UINT64_MAX);
}

static inline uint64_t
vmfs_base_of(const struct vmfs_super *super, const struct vmfs_disk_extent *extent)
{
    uint64_t bits = le64toh(extent->mask) ^ vmfs_units_of(super, extent);
    bool is_wide = bits && super->incompat & VMFS_INCOMPAT_WIDE_EPOCHS;
    uint64_t high = is_wide ? le64toh(extent->physical) >> VMFS_PHYSICAL_BITS : 0;
    return bits >> 32 << 32 | high << 16 | (uint16_t)(bits >> 16);
}

static inline uint64_t
vmfs_physical_of(const struct vmfs_super *super, const struct vmfs_disk_extent *extent)
{
    uint64_t high = (uint32_t)vmfs_base_of(super, extent) >> 16;
    return le64toh(extent->physical) ^ high << VMFS_PHYSICAL_BITS;
}

/* Returns 0 if the numbers do not fit. */
static inline uint64_t
vmfs_base_make(const struct vmfs_super *super, uint64_t cluster, uint32_t birth)
{
    bool fits = birth <= UINT16_MAX || super->incompat & VMFS_INCOMPAT_WIDE_EPOCHS;
    return fits && cluster <= UINT32_MAX ? cluster << 32 | birth : 0;
}

static inline uint64_t
vmfs_base_cluster(uint64_t base)
{
    return base >> 32;
}

static inline uint32_t
vmfs_base_birth(uint64_t base)
{
    return (uint32_t)base;
}

static inline void
vmfs_extent_store(struct vmfs_disk_extent *extent, uint64_t physical, uint64_t units, uint64_t base)
{
    uint64_t birth = vmfs_base_birth(base);
    extent->physical = htole64(birth >> 16 << VMFS_PHYSICAL_BITS | physical);
    extent->mask = htole64(vmfs_base_cluster(base) << 32 | (birth & UINT16_MAX) << 16 | units);
}

static inline void
vmfs_extent_set_base(const struct vmfs_super *super, struct vmfs_disk_extent *extent, uint64_t base)
{
    vmfs_extent_store(extent, vmfs_physical_of(super, extent), vmfs_units_of(super, extent), base);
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
