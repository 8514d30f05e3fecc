/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"
#include "tests/vmfs/space_check.h"

#include "vmfs/format/bits.h"
#include "vmfs/format/geometry.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

static size_t
cluster_count(const struct vmfs_super *super)
{
    return super->size_bytes >> super->cluster_shift;
}

static size_t
block_count(const struct vmfs_super *super)
{
    return super->size_bytes >> VMFS_BLOCK_SHIFT;
}

void
space_model_init(struct space_model *model, const struct vmfs_super *super)
{
    *model = (struct space_model){
        .super = super, .clusters = calloc(1, cluster_count(super) / 8 + 8), .nodes = calloc(1, block_count(super) / 8 + 8),
        .inodes = calloc(1, block_count(super) / 8 + 8),
    };
    assert_true(model->clusters && model->nodes && model->inodes);
    /* What mkfs has made: root and vms. */
    space_model_inode(model, super->root_inode, true);
    space_model_inode(model, super->root_inode + 2, true);
}

void
space_model_free(struct space_model *model)
{
    free(model->clusters);
    free(model->nodes);
    free(model->inodes);
}

void
space_model_copy(struct space_model *to, const struct space_model *from)
{
    space_model_init(to, from->super);
    memcpy(to->clusters, from->clusters, cluster_count(from->super) / 8 + 8);
    memcpy(to->nodes, from->nodes, block_count(from->super) / 8 + 8);
    memcpy(to->inodes, from->inodes, block_count(from->super) / 8 + 8);
}

static void
set(uint8_t *bits, uint64_t n, bool used)
{
    if (bits_get(bits, (uint32_t)n) == used)
        fail_msg("%lu is %s", (unsigned long)n, used ? "allocated twice" : "freed twice");
    bits_set(bits, (uint32_t)n, used);
}

void
space_model_clusters(struct space_model *model, uint64_t start, uint32_t count, bool used)
{
    assert_true(vmfs_clusters_are_valid(model->super, start, count));
    for (uint32_t n = 0; n < count; n++)
        set(model->clusters, start + n, used);
}

void
space_model_node(struct space_model *model, uint64_t block, bool used)
{
    assert_true(vmfs_node_is_valid(model->super, block));
    set(model->nodes, block, used);
}

void
space_model_inode(struct space_model *model, uint64_t inode, bool used)
{
    assert_true(vmfs_inode_is_valid(model->super, inode));
    set(model->inodes, inode, used);
}

/* The block 'block' of the image, which must be valid. */
static void *
get(const struct volume_array *array, uint64_t block, uint16_t type)
{
    const char *why = "";
    void *data = array->ram->image + block * VMFS_BLOCK_BYTES;
    int err = vmfs_block_check(&array->super, data, block, type, &why);
    if (err)
        fail_msg("block %lu: %s (%s)", (unsigned long)block, bot_strerror(err), why);
    return data;
}

void
space_reserve_journals(const struct volume_array *array, struct space_model *model)
{
    const struct vmfs_super *super = &array->super;
    uint64_t end = super->size_bytes - 2 * VMFS_MIB, from = end - super->slot_count * array->journal_bytes;
    for (uint64_t cluster = from >> super->cluster_shift; cluster < end >> super->cluster_shift; cluster++) {
        uint64_t group = vmfs_group_of_cluster(super, cluster);
        if (group == VMFS_GROUP_NONE || cluster == vmfs_group_first_cluster(super, group))
            continue;                   /* a journal over a group's head would break the group */
        struct vmfs_disk_bitmap *bitmap = get(array, vmfs_group_block(super, group, VMFS_GROUP_BITMAP), VMFS_BLOCK_BITMAP);
        struct vmfs_disk_summary *summary = get(array, vmfs_group_block(super, group, VMFS_GROUP_SUMMARY),
                                                VMFS_BLOCK_SUMMARY);
        bits_set(bitmap->bits, (uint32_t)(cluster - vmfs_group_first_cluster(super, group)), true);
        summary->clusters_free = htole32(le32toh(summary->clusters_free) - 1);
        vmfs_block_seal(bitmap);
        vmfs_block_seal(summary);
        space_model_clusters(model, cluster, 1, true);
    }
}

static uint64_t
groups_begun(const struct volume_array *array)
{
    const struct vmfs_disk_volume *volume = get(array, (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1, VMFS_BLOCK_VOLUME);
    return le64toh(volume->groups_begun);
}

uint64_t
space_free_clusters(const struct volume_array *array)
{
    uint64_t clusters = 0;
    for (uint64_t group = 0; group < groups_begun(array); group++) {
        const struct vmfs_disk_bitmap *bitmap = get(array, vmfs_group_block(&array->super, group, VMFS_GROUP_BITMAP),
                                                    VMFS_BLOCK_BITMAP);
        clusters += array->super.group_clusters - bits_count(bitmap->bits, 0, array->super.group_clusters);
    }
    return clusters + (array->super.group_count - groups_begun(array)) * (array->super.group_clusters - 1);
}

/* --- what the slots know of ----------------------------------------------------------------------------------------------- */

static void
add_run(struct space_model *model, const struct vmfs_disk_run *run)
{
    uint64_t start = le64toh(run->start);
    switch (le32toh(run->kind)) {
    case VMFS_RUN_CLUSTERS: space_model_clusters(model, start, le32toh(run->count), true); break;
    case VMFS_RUN_NODE: space_model_node(model, start, true); break;
    default: space_model_inode(model, start, true); break;
    }
}

static uint64_t
add_list(const struct volume_array *array, struct space_model *model, uint64_t block)
{
    uint64_t entries = 0;
    while (block) {
        const struct vmfs_disk_list *list = get(array, block, VMFS_BLOCK_LIST);
        space_model_node(model, block, true);
        for (uint32_t n = le32toh(list->first); n < le32toh(list->count); n++, entries++)
            add_run(model, &list->run[n]);
        block = le64toh(list->next);
    }
    return entries;
}

/* The reserve's list has as many clusters as the slot root says. */
static void
check_reserve(const struct volume_array *array, const struct vmfs_disk_slot *slot)
{
    uint64_t clusters = 0;
    if (slot->reserve_head) {
        const struct vmfs_disk_list *list = get(array, le64toh(slot->reserve_head), VMFS_BLOCK_LIST);
        assert_int_equal(list->next, 0);
        for (uint32_t n = le32toh(list->first); n < le32toh(list->count); n++)
            clusters += le32toh(list->run[n].count);
    }
    assert_int_equal(clusters, le64toh(slot->reserve_clusters));
}

static void
add_slots(const struct volume_array *array, struct space_model *model)
{
    for (unsigned n = 0; n < array->super.slot_count; n++) {
        const struct vmfs_disk_slot *slot = get(array, (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + n, VMFS_BLOCK_SLOT);
        assert_int_equal(add_list(array, model, le64toh(slot->queue_head)), le64toh(slot->queue_entries));
        add_list(array, model, le64toh(slot->reserve_head));
        check_reserve(array, slot);
    }
}

/* --- what the groups say -------------------------------------------------------------------------------------------------- */

struct counts {
    uint32_t clusters, inodes, nodes, inode_chunks;
};

static void
check_items(const struct volume_array *array, const struct space_model *model, uint64_t cluster, bool loose, struct counts *counts)
{
    const struct vmfs_disk_chunk *chunk = get(array, cluster << vmfs_cluster_shift_blocks(&array->super), VMFS_BLOCK_CHUNK);
    uint32_t kind = le32toh(chunk->kind);
    counts->inode_chunks += kind == VMFS_CHUNK_INODES;
    for (uint32_t item = 0; item < le32toh(chunk->items); item++) {
        uint64_t block = vmfs_chunk_item_block(&array->super, cluster, kind, item);
        bool used = le64toh(chunk->used) >> item & 1;
        bool expected = bits_get(kind == VMFS_CHUNK_INODES ? model->inodes : model->nodes, (uint32_t)block);
        if (used != expected && (expected || !loose))
            fail_msg("item %lu (kind %u) is %s", (unsigned long)block, kind, used ? "lost" : "in use but free");
        if (!used)
            (*(kind == VMFS_CHUNK_INODES ? &counts->inodes : &counts->nodes))++;
        struct lock_record record;
        if (kind == VMFS_CHUNK_INODES)
            assert_int_equal(lock_record_decode(array->ram->image + block * VMFS_BLOCK_BYTES, block * VMFS_BLOCK_BYTES,
                                                &record), 0);
    }
}

static void
check_group(const struct volume_array *array, const struct space_model *model, uint64_t group, bool loose)
{
    const struct vmfs_super *super = &array->super;
    const struct vmfs_disk_bitmap *bitmap = get(array, vmfs_group_block(super, group, VMFS_GROUP_BITMAP), VMFS_BLOCK_BITMAP);
    const struct vmfs_disk_bitmap *map = get(array, vmfs_group_block(super, group, VMFS_GROUP_CHUNKMAP), VMFS_BLOCK_CHUNKMAP);
    const struct vmfs_disk_summary *summary = get(array, vmfs_group_block(super, group, VMFS_GROUP_SUMMARY), VMFS_BLOCK_SUMMARY);
    uint64_t first = vmfs_group_first_cluster(super, group);
    struct counts counts = { 0 };
    for (uint32_t n = 1; n < super->group_clusters; n++) {
        bool used = bits_get(bitmap->bits, n), expected = bits_get(model->clusters, (uint32_t)(first + n));
        if (bits_get(map->bits, n)) {
            assert_true(used && !expected);
            check_items(array, model, first + n, loose, &counts);
        } else if (used != expected && (expected || !loose)) {
            fail_msg("cluster %lu (%u of group %lu) is %s", (unsigned long)(first + n), n, (unsigned long)group,
                     used ? "lost" : "in use but free");
        }
        counts.clusters += !used;
    }
    assert_int_equal(le32toh(summary->clusters_free), counts.clusters);
    assert_int_equal(le32toh(summary->inode_items_free), counts.inodes);
    assert_int_equal(le32toh(summary->node_items_free), counts.nodes);
    assert_int_equal(le32toh(summary->inode_chunks), counts.inode_chunks);
}

void
space_check(const struct volume_array *array, const struct space_model *model, bool loose)
{
    struct space_model all;
    space_model_copy(&all, model);
    add_slots(array, &all);
    for (uint64_t group = 0; group < groups_begun(array); group++)
        check_group(array, &all, group, loose);
    space_model_free(&all);
}
