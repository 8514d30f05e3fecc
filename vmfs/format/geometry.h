/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where things are on a volume: pure arithmetic on its superblock.  'cluster' numbers count from the beginning of the LUN,
 * 'block' numbers too; a group's first cluster holds its lock place, bitmap, summary and chunk map.
 */
#ifndef BOTELLA_VMFS_FORMAT_GEOMETRY_H
#define BOTELLA_VMFS_FORMAT_GEOMETRY_H

#include "vmfs/core.h"

#include <stdbool.h>
#include <stdint.h>

#define VMFS_GROUP_NONE UINT64_MAX

/* Blocks of a group's first cluster. */
enum { VMFS_GROUP_LOCK = 0, VMFS_GROUP_BITMAP = 1, VMFS_GROUP_SUMMARY = 2, VMFS_GROUP_CHUNKMAP = 3 };

/* The next block may hold an image of the volume block (journal_place.c); it exists where a cluster has more than four. */
#define VMFS_GROUP_SPARE 4

/* Levels of a tree; far more than 2^63 bytes need with nodes that are nearly empty. */
#define VMFS_LEVEL_MAX 15

static inline uint32_t
vmfs_cluster_shift_blocks(const struct vmfs_super *super)
{
    return super->cluster_shift - VMFS_BLOCK_SHIFT;
}

/* Blocks of a cluster. */
static inline uint32_t
vmfs_cluster_blocks(const struct vmfs_super *super)
{
    return 1u << vmfs_cluster_shift_blocks(super);
}

/* Clusters of a MiB. */
static inline uint32_t
vmfs_mib_clusters(const struct vmfs_super *super)
{
    return VMFS_MIB >> super->cluster_shift;
}

/* Number of the first cluster of the first group. */
static inline uint64_t
vmfs_groups_begin(const struct vmfs_super *super)
{
    return VMFS_GROUPS_OFFSET >> super->cluster_shift;
}

/* Groups that may be begun: the first ones. */
static inline uint64_t
vmfs_groups_usable(const struct vmfs_super *super)
{
    return super->group_count - super->groups_closed;
}

static inline uint64_t
vmfs_group_first_cluster(const struct vmfs_super *super, uint64_t group)
{
    return vmfs_groups_begin(super) + group * super->group_clusters;
}

/* Number of block 'which' (VMFS_GROUP_*) of 'group'. */
static inline uint64_t
vmfs_group_block(const struct vmfs_super *super, uint64_t group, unsigned which)
{
    return (vmfs_group_first_cluster(super, group) << vmfs_cluster_shift_blocks(super)) + which;
}

/* Byte offset of the lock place of 'group'. */
static inline uint64_t
vmfs_group_lock_address(const struct vmfs_super *super, uint64_t group)
{
    return vmfs_group_first_cluster(super, group) << super->cluster_shift;
}

/* The group that 'cluster' belongs to, or VMFS_GROUP_NONE. */
static inline uint64_t
vmfs_group_of_cluster(const struct vmfs_super *super, uint64_t cluster)
{
    if (cluster < vmfs_groups_begin(super))
        return VMFS_GROUP_NONE;
    uint64_t group = (cluster - vmfs_groups_begin(super)) / super->group_clusters;
    return group < super->group_count ? group : VMFS_GROUP_NONE;
}

static inline uint64_t
vmfs_cluster_of_block(const struct vmfs_super *super, uint64_t block)
{
    return block >> vmfs_cluster_shift_blocks(super);
}

static inline uint64_t
vmfs_group_of_block(const struct vmfs_super *super, uint64_t block)
{
    return vmfs_group_of_cluster(super, vmfs_cluster_of_block(super, block));
}

/* How many items a chunk of 'kind' has. */
static inline uint32_t
vmfs_chunk_items(const struct vmfs_super *super, uint32_t kind)
{
    uint32_t blocks = vmfs_cluster_blocks(super) - 1;
    return kind == VMFS_CHUNK_INODES ? blocks / 2 : blocks;
}

/* First block of item 'item' of the chunk in 'cluster': a node, or the lock place of an inode. */
static inline uint64_t
vmfs_chunk_item_block(const struct vmfs_super *super, uint64_t cluster, uint32_t kind, uint32_t item)
{
    return (cluster << vmfs_cluster_shift_blocks(super)) + 1 + (kind == VMFS_CHUNK_INODES ? 2 * item : item);
}

/* Whether all hosts know the feature 'bit', so that it may be used.  What it stores may be met as soon as it is in 'incompat'. */
static inline bool
vmfs_feature_is_on(const struct vmfs_super *super, uint64_t bit)
{
    return super->incompat & bit && !(super->pending & bit);
}

static inline bool
vmfs_has_mirror(const struct vmfs_super *super)
{
    return super->incompat & VMFS_INCOMPAT_MIRROR;
}

static inline uint64_t
vmfs_mirror_early_groups(const struct vmfs_super *super)
{
    return super->mirror.first_host + super->mirror.stride;
}

/* How many clusters at the end of 'group' are mirror areas of other groups (mirror.h). */
static inline uint32_t
vmfs_mirror_hosted(const struct vmfs_super *super, uint64_t group)
{
    const struct vmfs_mirror_layout *layout = &super->mirror;
    if (!vmfs_has_mirror(super) || group < layout->first_host)
        return 0;

    uint64_t early = vmfs_mirror_early_groups(super), areas = 1;
    if (group >= early && (group - early) * layout->share < early) {
        uint64_t left = early - (group - early) * layout->share;
        areas += left < layout->share ? left : layout->share;
    }
    return (uint32_t)areas * layout->area_clusters;
}

/* Whether clusters [start, start + count) can hold data or chunks: all in one group, without its first cluster and its mirror areas. */
static inline bool
vmfs_clusters_are_valid(const struct vmfs_super *super, uint64_t start, uint64_t count)
{
    uint64_t group = vmfs_group_of_cluster(super, start);
    if (group == VMFS_GROUP_NONE || count == 0 || count >= super->group_clusters)
        return false;
    uint64_t in_group = start - vmfs_group_first_cluster(super, group);
    return in_group > 0 && in_group + count <= super->group_clusters - vmfs_mirror_hosted(super, group);
}

/* Whether 'block' can be item of a node chunk. */
static inline bool
vmfs_node_is_valid(const struct vmfs_super *super, uint64_t block)
{
    return vmfs_clusters_are_valid(super, vmfs_cluster_of_block(super, block), 1)
        && block % vmfs_cluster_blocks(super) != 0;
}

/* Whether 'inode' can be an inode's number: the lock place of an item of an inode chunk. */
static inline bool
vmfs_inode_is_valid(const struct vmfs_super *super, uint64_t inode)
{
    uint32_t at = (uint32_t)(inode % vmfs_cluster_blocks(super));
    return vmfs_clusters_are_valid(super, vmfs_cluster_of_block(super, inode), 1)
        && at % 2 == 1 && (at - 1) / 2 < vmfs_chunk_items(super, VMFS_CHUNK_INODES);
}

#endif
