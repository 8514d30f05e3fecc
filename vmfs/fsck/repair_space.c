/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Repair of groups: bitmap, summary, chunk map; and the marks of what is in use. */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"
#include "vmfs/fsck/salvage.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

/* --- blocks of a group -------------------------------------------------------------------------------------------------------- */

/* A lost bitmap is replaced by a full one, until the last rounds know what is free.  Only chunks are looked for at once: what is in
 * use is known by what is in them. */
void
repair_groups(struct repair *r)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        uint64_t group = vmfs_group_of_block(super, note->block);
        if (note->type != VMFS_BLOCK_BITMAP && note->type != VMFS_BLOCK_CHUNKMAP && note->type != VMFS_BLOCK_SUMMARY)
            continue;
        repair_new(r, note->block, note->type, group, data);
        if (note->type == VMFS_BLOCK_BITMAP)
            salvage_fill_bitmap(r, group, (struct vmfs_disk_bitmap *)data);
        if (note->type == VMFS_BLOCK_SUMMARY)
            ((struct vmfs_disk_summary *)data)->clusters = htole32(super->group_clusters);
        if (note->type == VMFS_BLOCK_CHUNKMAP)
            repair_find_chunks(r, group, ((struct vmfs_disk_bitmap *)data)->bits);
        repair_put(r, note->block, data);
        repair_did(r, false, "group", 0, "the %s of group %llu is rebuilt from what is in use", vmfs_block_type_name(note->type),
                   (unsigned long long)group);
    }
}

/* --- marks -------------------------------------------------------------------------------------------------------------------- */

/* Makes the bitmap of 'group' say 'used' of what the check found to be so; returns how many clusters had it wrong. */
static uint32_t
set_marks(struct repair *r, uint64_t group, bool used)
{
    struct vmfs_disk_bitmap bitmap __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    const uint8_t *seen = r->fsck->seen[group];
    uint64_t block = vmfs_group_block(super, group, VMFS_GROUP_BITMAP);
    uint32_t wrong = 0;
    if (!repair_get(r, block, VMFS_BLOCK_BITMAP, &bitmap))
        return 0;
    for (uint32_t n = 1; n < super->group_clusters; n++) {
        bool is_used = seen && repair_bit(seen, n);
        if (is_used != used || repair_bit(bitmap.bits, n) == used)
            continue;
        repair_set_bit(bitmap.bits, n, used);
        wrong++;
    }
    if (wrong)
        repair_put(r, block, &bitmap);
    return wrong;
}

/* Clusters of files that the volume's own bitmap says are free: it, or what leads to them, is wrong. */
static void
tell_doubts(struct repair *r, const struct fsck_claim *claim)
{
    struct vmfs_disk_bitmap before __attribute__((aligned(4096)));
    const struct vmfs_super *super = &r->fsck->super;
    uint64_t group = vmfs_group_of_cluster(super, claim->start), in = claim->start - vmfs_group_first_cluster(super, group);
    uint64_t block = vmfs_group_block(super, group, VMFS_GROUP_BITMAP), doubts = 0;
    for (uint64_t n = in; r->fsck->bitmaps[group] && n < in + claim->length; n++)
        doubts += !repair_bit(r->fsck->bitmaps[group], n);
    if (doubts && repair_get_before(r, block, VMFS_BLOCK_BITMAP, &before))
        repair_did(r, true, "doubt", claim->inode,
                   "inode %llu: %llu clusters from %llu on were marked as free: verify their contents",
                   (unsigned long long)claim->inode, (unsigned long long)doubts, (unsigned long long)claim->logical);
}

void
repair_marks(struct repair *r)
{
    const struct fsck_claim *claims = r->fsck->claims.items;
    bool any = repair_found(r, "cluster-not-marked", 0);
    for (size_t i = 0; any && i < r->fsck->claims.count; i++)
        if (claims[i].kind == FSCK_CLAIM_EXTENT)
            tell_doubts(r, &claims[i]);
    for (uint64_t group = 0; group < r->fsck->groups_begun; group++) {
        uint32_t wrong = set_marks(r, group, true);
        if (wrong)
            repair_did(r, false, "bitmap", 0, "group %llu: %u clusters are marked as in use", (unsigned long long)group, wrong);
    }
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
        if (!strcmp(note->code, "node-not-marked") && repair_get(r, note->block, 0, data) && repair_mark_item(r, note->block, true))
            repair_did(r, false, "node-mark", note->inode, "metadata block %llu is marked as in use",
                       (unsigned long long)note->block);
    }
}

void
repair_leaks(struct repair *r)
{
    for (uint64_t group = 0; group < r->fsck->groups_begun; group++) {
        uint32_t wrong = set_marks(r, group, false);
        if (wrong)
            repair_did(r, false, "leak", 0, "group %llu: %u clusters that nothing uses are freed", (unsigned long long)group,
                       wrong);
    }
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        if (!strcmp(note->code, "node-leak") && repair_mark_item(r, note->block, false))
            repair_did(r, false, "leak", 0, "metadata block %llu, which nothing uses, is freed", (unsigned long long)note->block);
    }
}

/* --- summaries ---------------------------------------------------------------------------------------------------------------- */

static void
count_items(struct repair *r, uint64_t group, struct vmfs_disk_summary *summary)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    const struct vmfs_disk_chunk *chunk = (const struct vmfs_disk_chunk *)data;
    const struct fsck *fsck = r->fsck;
    uint32_t clusters = 0, inodes = 0, nodes = 0, inode_chunks = 0;
    for (uint32_t n = 0; n < fsck->super.group_clusters; n++) {
        clusters += !repair_bit(fsck->bitmaps[group], n);
        uint64_t cluster = vmfs_group_first_cluster(&fsck->super, group) + n;
        if (!repair_bit(fsck->chunkmaps[group], n) || !repair_get(r, cluster * fsck->cluster_blocks, VMFS_BLOCK_CHUNK, data))
            continue;
        uint32_t unused = le32toh(chunk->items) - (uint32_t)__builtin_popcountll(le64toh(chunk->used));
        *(le32toh(chunk->kind) == VMFS_CHUNK_INODES ? &inodes : &nodes) += unused;
        inode_chunks += le32toh(chunk->kind) == VMFS_CHUNK_INODES;
    }
    summary->clusters = htole32(fsck->super.group_clusters);
    summary->clusters_free = htole32(clusters);
    summary->inode_items_free = htole32(inodes);
    summary->node_items_free = htole32(nodes);
    summary->inode_chunks = htole32(fsck->super.incompat & VMFS_INCOMPAT_INODE_COUNT ? inode_chunks : 0);
}

void
repair_summaries(struct repair *r)
{
    uint8_t data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096)));
    uint64_t last = 0;
    for (size_t i = 0; i < r->fsck->notes.count; i++) {
        const struct fsck_note *note = repair_note(r, i);
        uint64_t group = vmfs_group_of_block(&r->fsck->super, note->block);
        if (strcmp(note->code, "summary-count") || note->block == last || !r->fsck->bitmaps[group] || !r->fsck->chunkmaps[group] ||
            !repair_get(r, note->block, VMFS_BLOCK_SUMMARY, data))
            continue;
        last = note->block;
        count_items(r, group, (struct vmfs_disk_summary *)data);
        repair_put(r, note->block, data);
        repair_did(r, false, "summary", 0, "the summary of group %llu is recounted", (unsigned long long)group);
    }
}
