/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 *      inode.snapshots --> block: oldest, ... --> block: ..., newest --> 0
 *
 * Entries are added at the end and taken out anywhere; a block that gets empty leaves the chain.  Walks are bounded by
 * the number of entries that the inode counts, so that a damaged chain cannot go round.
 */
#include "vmfs/tree/snaptable.h"

#include "vmfs/format/limits.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

static uint64_t
table_owner(const struct vmfs_tree *tree)
{
    return le64toh(tree->inode->header->owner);
}

static int BOT_CHECK_RESULT
table_get(const struct vmfs_tree *tree, uint64_t block, struct vmfs_buf **ret_buf)
{
    struct vmfs_buf *buf;

    int ret = vmfs_tree_get(tree, block, VMFS_BLOCK_SNAPSHOTS, table_owner(tree), &buf);
    if (ret < 0)
        return ret;
    if (!buf->snapshots->count) {
        vmfs_buf_put(tree->vol, buf);
        return BOT_ECORRUPT;
    }
    *ret_buf = buf;
    return 0;
}

void
vmfs_snaptable_put(const struct vmfs_tree *tree, struct vmfs_snap_place *place)
{
    vmfs_buf_put(tree->vol, place->buf);
    place->buf = NULL;
}

int
vmfs_snaptable_begin(const struct vmfs_tree *tree, struct vmfs_snap_place *place)
{
    uint64_t block = le64toh(tree->inode->inode->snapshots);

    *place = (struct vmfs_snap_place){ .buf = NULL };
    return block ? table_get(tree, block, &place->buf) : 0;
}

int
vmfs_snaptable_advance(const struct vmfs_tree *tree, struct vmfs_snap_place *place)
{
    struct vmfs_buf *next = NULL;
    int ret = 0;

    place->number++;
    if (++place->index < le32toh(place->buf->snapshots->count))
        return 0;
    uint64_t block = le64toh(place->buf->snapshots->next);
    if (block && place->number >= le32toh(tree->inode->inode->snapshot_count))
        ret = BOT_ECORRUPT;
    else if (block)
        ret = table_get(tree, block, &next);
    vmfs_snaptable_put(tree, place);
    place->buf = next;
    place->index = 0;
    return ret;
}

/* Gets the last block of the chain, or the one whose next is 'before'; NULL if there is none. */
static int BOT_CHECK_RESULT
table_last(const struct vmfs_tree *tree, uint64_t before, struct vmfs_buf **ret_buf)
{
    uint64_t block = le64toh(tree->inode->inode->snapshots), seen = 0;
    struct vmfs_buf *buf = NULL, *next;

    while (block && block != before) {
        int ret = seen++ < le32toh(tree->inode->inode->snapshot_count) ? table_get(tree, block, &next) : BOT_ECORRUPT;
        vmfs_buf_put(tree->vol, buf);
        if (ret < 0)
            return ret;
        buf = next;
        block = le64toh(buf->snapshots->next);
    }
    if (block != before) {
        vmfs_buf_put(tree->vol, buf);
        return BOT_ECORRUPT;
    }
    *ret_buf = buf;
    return 0;
}

static void
table_count(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint32_t count)
{
    vmfs_tx_set(tx, tree->inode, inode->snapshot_count, htole32(count));
}

/* Sets what points to the block after 'buf' (NULL: to the first one). */
static void
table_set_next(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_buf *buf, uint64_t block)
{
    if (buf)
        vmfs_tx_set(tx, buf, snapshots->next, htole64(block));
    else
        vmfs_tx_set(tx, tree->inode, inode->snapshots, htole64(block));
}

/* Puts a fresh block behind 'last' (NULL: there is none). */
static int BOT_CHECK_RESULT
table_extend(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_buf *last, struct vmfs_buf **ret_buf)
{
    uint64_t block;

    int ret = vmfs_alloc_node(tx, tree->inode->block, &block);
    if (ret < 0)
        return ret;
    ret = vmfs_tx_new(tx, tree->lock, block, VMFS_BLOCK_SNAPSHOTS, table_owner(tree), ret_buf);
    if (ret == 0)
        table_set_next(tx, tree, last, block);
    return ret;
}

int
vmfs_snaptable_append(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_disk_snapshot *snapshot)
{
    struct vmfs_buf *last, *buf;

    int ret = table_last(tree, 0, &last);
    if (ret < 0)
        return ret;
    buf = last;
    if (!last || le32toh(last->snapshots->count) >= VMFS_LIMIT_SNAPSHOTS) {
        ret = table_extend(tx, tree, last, &buf);
        vmfs_buf_put(tree->vol, last);
        if (ret < 0)
            return ret;
    }
    uint32_t n = le32toh(buf->snapshots->count);
    vmfs_tx_set(tx, buf, snapshots->entry[n], *snapshot);
    vmfs_tx_set(tx, buf, snapshots->count, htole32(n + 1));
    table_count(tx, tree, le32toh(tree->inode->inode->snapshot_count) + 1);
    vmfs_buf_put(tree->vol, buf);
    return 0;
}

int
vmfs_snaptable_remove(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_snap_place *place)
{
    struct vmfs_buf *buf = place->buf, *before;
    struct vmfs_disk_snapshots *table = buf->snapshots;
    uint32_t count = le32toh(table->count);

    assert(place->index < count && tree->inode->inode->snapshot_count);
    table_count(tx, tree, le32toh(tree->inode->inode->snapshot_count) - 1);
    if (count > 1) {
        size_t size = (count - place->index) * sizeof(table->entry[0]);
        vmfs_tx_change(tx, buf, (size_t)((uint8_t *)&table->entry[place->index] - buf->data), size);
        memmove(&table->entry[place->index], &table->entry[place->index + 1], size - sizeof(table->entry[0]));
        memset(&table->entry[count - 1], 0, sizeof(table->entry[0]));
        vmfs_tx_set(tx, buf, snapshots->count, htole32(count - 1));
        return 0;
    }
    int ret = table_last(tree, buf->block, &before);
    if (ret < 0)
        return ret;
    table_set_next(tx, tree, before, le64toh(table->next));
    vmfs_buf_put(tree->vol, before);
    return vmfs_free_node(tx, buf->block);
}

struct vmfs_list
vmfs_snaptable_dead(const struct vmfs_tree *tree, const struct vmfs_snap_place *place)
{
    return (struct vmfs_list){
        .vol = tree->vol,
        .lock = tree->lock,
        .owner = table_owner(tree),
        .holder = place->buf,
        .offset = (size_t)((uint8_t *)&vmfs_snap_entry(place)->dead - place->buf->data),
    };
}
