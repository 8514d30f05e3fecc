/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"
#include "tests/vmfs/ranges.h"

#include "base/scope.h"
#include "lock/slot.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/partial.h"
#include "vmfs/format/super.h"

#include <stdio.h>
#include <stdlib.h>

#define UNITS_MAX 65536U

/* Kinds of targets besides the types of blocks. */
enum {
    AT_START = 16,
    AT_STATE,
    AT_BEAT,
    AT_LOCK,
    AT_BRANCH,
    AT_DIRECTORY,
    AT_DISK,
    AT_DATA,
    AT_MIRROR
};

static const void *
block_at(const struct census *census, uint64_t block)
{
    return census->image + (block << VMFS_BLOCK_SHIFT);
}

static void
add_target(struct census *census, unsigned kind, uint64_t block)
{
    if (census->target_count[kind] < TARGETS)
        census->targets[kind][census->target_count[kind]++] = block;
}

static void
add_extent(struct census *census, struct unit unit, const struct vmfs_disk_extent *extent)
{
    const struct vmfs_super *super = &census->super;
    uint64_t blocks = vmfs_cluster_blocks(super);
    uint64_t base = vmfs_base_cluster(vmfs_base_of(super, extent));
    for (uint64_t n = 0; n < le32toh(extent->length) * blocks; n++) {
        bool is_own = vmfs_units_of(super, extent) >> n % blocks & 1;
        if (!is_own && !base)
            continue;

        unit.offset = (le64toh(extent->logical) * blocks + n) * VMFS_UNIT_BYTES;
        unit.block = (is_own ? vmfs_physical_of(super, extent) : base) * blocks + n;
        memcpy(&unit.stamp, block_at(census, unit.block), sizeof unit.stamp);
        if (!unit.stamp.serial)
            continue;

        assert_true(census->unit_count < UNITS_MAX);
        census->units[census->unit_count++] = unit;
        add_target(census, AT_DATA, unit.block);
    }
}

/* NOLINTBEGIN(misc-no-recursion): the trees are shallow */
static void
add_tree(struct census *census, struct unit unit, uint64_t block)
{
    const struct vmfs_disk_node *node = block_at(census, block);
    const struct vmfs_disk_branch *branches = (const void *)node->body;
    const struct vmfs_disk_extent *extents = (const void *)node->body;
    unit.leaf = block;
    if (node->level)
        add_target(census, AT_BRANCH, block);

    for (unsigned i = 0; i < le16toh(node->count); i++) {
        if (node->level)
            add_tree(census, unit, le64toh(branches[i].block));
        else
            add_extent(census, unit, &extents[i]);
    }
}

static void
add_data(struct census *census, const struct census_file *file)
{
    uint64_t home = file->inode + 1;
    const struct vmfs_disk_inode *inode = block_at(census, home);
    struct unit unit = { .file = file, .leaf = home };
    for (unsigned i = 0; i < le16toh(inode->root.count); i++)
        add_extent(census, unit, (const struct vmfs_disk_extent *)inode->inline_area + i);

    uint64_t root = le64toh(inode->root.block);
    if (root) {
        add_target(census, AT_DISK, home);
        add_tree(census, unit, root);
    }

    for (uint64_t block = le64toh(inode->snapshots); block;) {
        const struct vmfs_disk_snapshots *table = block_at(census, block);
        for (unsigned i = 0; i < le32toh(table->count); i++) {
            unit.epoch = le32toh(table->entry[i].epoch);
            root = le64toh(table->entry[i].root.block);
            if (root && !table->entry[i].flags)
                add_tree(census, unit, root);
        }
        block = le64toh(table->next);
    }
}

static void add_file(struct census *census, const struct census_file *found);

static void
add_entries(struct census *census, const struct census_file *dir, const uint8_t *at, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        const struct vmfs_disk_dirent *entry = (const void *)at;
        at += sizeof *entry + entry->name_length;

        struct census_file file = *dir;
        size_t length = strlen(file.path);
        snprintf(file.path + length, sizeof file.path - length, "/%.*s", entry->name_length,
                 (const char *)entry->name);
        file.inode = le64toh(entry->inode);
        if (!strstr(file.path, "/unattributed-"))
            add_file(census, &file);
    }
}

static void
add_directory(struct census *census, const struct census_file *dir, uint64_t block)
{
    const struct vmfs_disk_node *node = block_at(census, block);
    const struct vmfs_disk_dirbranch *branches = (const void *)node->body;
    if (!node->level)
        add_entries(census, dir, node->body, le16toh(node->count));
    for (unsigned i = 0; node->level && i < le16toh(node->count); i++)
        add_directory(census, dir, le64toh(branches[i].block));
}

static void
add_file(struct census *census, const struct census_file *found)
{
    const struct vmfs_disk_inode *inode = block_at(census, found->inode + 1);
    assert_true(census->file_count < RANGES_FILES);
    struct census_file *file = &census->files[census->file_count++];
    *file = *found;
    file->size = le64toh(inode->size);
    add_target(census, AT_LOCK, file->inode);

    if (S_ISREG(le32toh(inode->mode))) {
        add_data(census, file);
        return;
    }

    add_target(census, AT_DIRECTORY, file->inode + 1);
    add_entries(census, file, inode->inline_area, le16toh(inode->root.count));
    if (inode->root.level)
        add_directory(census, file, le64toh(inode->root.block));
}
/* NOLINTEND(misc-no-recursion) */

static void
add_if_metadata(struct census *census, uint64_t first, uint64_t count)
{
    for (uint64_t block = first; block < first + count; block++) {
        const struct vmfs_disk_header *header = block_at(census, block);
        if (le32toh(header->magic) != VMFS_MAGIC || le64toh(header->block) != block)
            continue;

        uint64_t mirror = vmfs_mirror_of(&census->super, header);
        add_target(census, le16toh(header->type), block);
        if (mirror)
            add_target(census, AT_MIRROR, mirror);
    }
}

static void
add_fixed_targets(struct census *census)
{
    const struct vmfs_super *super = &census->super;
    struct slot_state state;
    assert_int_equal(slot_state_decode(census->image + VMFS_STATE_OFFSET, 0, super->volume_key,
                                       &state),
                     0);
    census->journal = state.journal_offset;

    add_target(census, AT_START, 0);
    add_target(census, AT_STATE, VMFS_STATE_OFFSET >> VMFS_BLOCK_SHIFT);
    add_target(census, AT_BEAT, VMFS_BEAT_OFFSET >> VMFS_BLOCK_SHIFT);
    add_if_metadata(census, 0, VMFS_GROUPS_OFFSET >> VMFS_BLOCK_SHIFT);
    add_if_metadata(census, super->super2_offset >> VMFS_BLOCK_SHIFT, 1);
    add_if_metadata(census, census->journal >> VMFS_BLOCK_SHIFT, 64);

    uint64_t blocks = vmfs_cluster_blocks(super);
    for (uint64_t group = 0; group < super->group_count; group++) {
        uint64_t first = vmfs_group_block(super, group, 0);
        const struct vmfs_disk_bitmap *map = block_at(census, first + VMFS_GROUP_CHUNKMAP);
        add_if_metadata(census, first, 4);
        for (uint32_t n = 0; n < super->group_clusters; n++)
            if (bits_get(map->bits, n))
                add_if_metadata(census, first + n * blocks, blocks);
    }
}

static int
by_stamp(const void *a, const void *b)
{
    const struct stamp *x = a;
    const struct stamp *y = b;
    if (x->serial != y->serial)
        return x->serial < y->serial ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

struct census *
census_take(const struct ram_lun *ram)
{
    struct census *census = calloc(1, sizeof *census);
    assert_non_null(census);
    census->units = malloc(UNITS_MAX * sizeof *census->units);
    assert_non_null(census->units);
    census->image = ram->image;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &census->super);

    add_file(census, &(struct census_file){ .inode = census->super.root_inode });
    add_fixed_targets(census);
    qsort(census->units, census->unit_count, sizeof *census->units, by_stamp);
    return census;
}

void
census_free(struct census *census)
{
    free(census->units);
    free(census);
}

size_t
census_find(const struct census *census, const struct stamp *stamp)
{
    size_t low = 0;
    size_t high = census->unit_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (by_stamp(&census->units[middle].stamp, stamp) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
