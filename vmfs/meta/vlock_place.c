/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Blocks are read from the LUN without their locks.  That is enough, because a group
 * stays begun and a chunk stays a chunk: an old version can only fail to prove a place.
 */
#include "vmfs/meta/vlock_place.h"

#include "vmfs/format/bits.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/wanted_copy.h"
#include "vmfs/meta/heal.h"

#include <endian.h>

union block {
    _Alignas(VMFS_BLOCK_BYTES) uint8_t bytes[VMFS_BLOCK_BYTES];
    struct vmfs_disk_header header;
    struct vmfs_disk_volume volume;
    struct vmfs_disk_bitmap bitmap;
    struct vmfs_disk_chunk chunk;
    struct vmfs_disk_inode inode;
};

struct survey {
    struct vmfs_volume *vol;
    union block *block; /* the last that was read */
    int error;          /* of a read, other than for a lost sector */
};

/* Returns whether the block or its mirror is valid.  'type' 0: any. */
static bool
read_block(struct survey *survey, uint64_t number, uint16_t type)
{
    bool is_from_mirror;
    int r = vmfs_heal_read(survey->vol, number, survey->block, &is_from_mirror);

    if (r < 0 && r != BOT_EVERSION && !lock_is_damage(r))
        survey->error = r;
    return r == 0 && (type == 0 || le16toh(survey->block->header.type) == type);
}

static bool
is_begun(struct survey *survey, uint64_t group)
{
    if (!read_block(survey, (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1, VMFS_BLOCK_VOLUME))
        return false;
    return group < le64toh(survey->block->volume.groups_begun);
}

/* The chunk map or the chunk's header must say so, and neither may deny it. */
static bool
is_in_inode_chunk(struct survey *survey, uint64_t number)
{
    const struct vmfs_super *super = &survey->vol->super;
    uint64_t cluster = vmfs_cluster_of_block(super, number);
    uint64_t group = vmfs_group_of_cluster(super, cluster);
    uint32_t bit = (uint32_t)(cluster - vmfs_group_first_cluster(super, group));

    bool has_map = read_block(survey, vmfs_group_block(super, group, VMFS_GROUP_CHUNKMAP),
                              VMFS_BLOCK_CHUNKMAP);
    if (has_map && !bits_get(survey->block->bitmap.bits, bit))
        return false;

    if (read_block(survey, cluster << vmfs_cluster_shift_blocks(super), VMFS_BLOCK_CHUNK))
        return le32toh(survey->block->chunk.kind) == VMFS_CHUNK_INODES;

    /* Without its header, it could be a chunk of nodes. */
    return has_map && !read_block(survey, number, 0);
}

static enum lock_kind
kind_at(struct survey *survey, uint64_t address, bool had_record)
{
    const struct vmfs_super *super = &survey->vol->super;
    uint64_t number = address >> VMFS_BLOCK_SHIFT;
    uint64_t group = vmfs_group_of_block(super, number);

    if (address == VMFS_VOLUME_OFFSET)
        return LOCK_KIND_VOLUME;
    if (group == VMFS_GROUP_NONE)
        return 0;
    if (address == vmfs_group_lock_address(super, group))
        return had_record || is_begun(survey, group) ? LOCK_KIND_GROUP : 0;
    if (!vmfs_inode_is_valid(super, number))
        return 0;
    if (had_record || number == super->root_inode || is_in_inode_chunk(survey, number))
        return LOCK_KIND_INODE;
    return 0;
}

static bool
holds_only_wanted(struct survey *survey, uint64_t address)
{
    const struct vmfs_disk_inode *inode = &survey->block->inode;

    if (!read_block(survey, (address >> VMFS_BLOCK_SHIFT) + 1, VMFS_BLOCK_INODE))
        return false;
    if (inode->mode == 0 || !(le32toh(inode->flags) & VMFS_INODE_GUEST_RUN))
        return false;
    return !vmfs_has_wanted_copy(&survey->vol->super, inode);
}

int
vmfs_lock_place_find(struct vmfs_volume *vol, uint64_t address, bool had_record,
                     struct vmfs_lock_place *ret_place)
{
    union block block;
    struct survey survey = { .vol = vol, .block = &block };
    struct vmfs_lock_place place = { .kind = kind_at(&survey, address, had_record) };

    if (place.kind == LOCK_KIND_INODE)
        place.holds_only_wanted = holds_only_wanted(&survey, address);
    if (survey.error)
        return survey.error;

    *ret_place = place;
    return 0;
}
