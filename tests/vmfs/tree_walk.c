/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "tests/vmfs/tree_walk.h"

#include "vmfs/tree/node.h"

#include <endian.h>

static uint64_t
walk_owner(const struct tree_walk *w)
{
    return le64toh(w->tree->inode->header->owner);
}

/* A reference with its own buffer; to be put. */
static struct vmfs_buf *
walk_get(struct tree_walk *w, uint64_t block, uint16_t type, uint64_t owner)
{
    struct vmfs_buf *buf;

    assert_int_equal(vmfs_buf_get(w->tree->vol, w->tree->lock, block, type, owner, &buf), 0);
    return buf;
}

static void
walk_clusters(struct tree_walk *w, uint64_t start, uint32_t count, bool owned)
{
    w->clusters(w->arg, start, count, owned);
    w->owned_clusters += owned ? count : 0;
}

static void
walk_extents(struct tree_walk *w, const struct vmfs_disk_extent *extent, unsigned count, uint64_t first, uint64_t limit)
{
    const struct vmfs_disk_inode *inode = w->tree->inode->inode;

    for (unsigned i = 0; i < count; i++) {
        uint64_t logical = le64toh(extent[i].logical), mask = le64toh(extent[i].mask);
        uint32_t length = le32toh(extent[i].length), birth = le32toh(extent[i].birth);
        assert_true(length > 0 && logical >= first && logical + length <= limit);
        assert_true(length == 1 || mask == 0 || mask == vmfs_mask_full(w->tree->vol));
        assert_true(birth > 0 && birth <= le32toh(inode->epoch));
        first = logical + length;
        walk_clusters(w, le64toh(extent[i].physical), length, w->owns && birth > le32toh(inode->origin_epoch));
    }
}

/* 'above': the parent may be changed in place; so it must be if this node may. */
static void
walk_node(struct tree_walk *w, uint64_t block, uint32_t birth, unsigned level, uint64_t first, uint64_t limit,
          bool above)
{
    const struct vmfs_disk_inode *inode = w->tree->inode->inode;
    bool foreign = birth <= le32toh(inode->origin_epoch), in_place = birth > le32toh(inode->shared_epoch);
    struct vmfs_buf *buf = walk_get(w, block, VMFS_BLOCK_EXTENTS, foreign ? 0 : walk_owner(w));
    unsigned count = le16toh(buf->node->count);

    assert_true(birth > 0 && birth <= le32toh(inode->epoch));
    assert_true(above || !in_place || !w->owns);
    assert_int_equal(le16toh(buf->node->level), level);
    assert_int_equal(le32toh(buf->header->birth), birth);
    w->node(w->arg, block, w->owns && !foreign);
    assert_true(count <= (level ? VMFS_LIMIT_BRANCHES : VMFS_LIMIT_EXTENTS));
    assert_true(count > 0);
    if (level == 0)
        walk_extents(w, (void *)buf->node->body, count, first, limit);
    for (unsigned i = 0; level > 0 && i < count; i++) {
        struct vmfs_branch b = vmfs_node_branch(&vmfs_node_extents, buf->node, i);
        uint64_t end = i + 1 < count ? vmfs_node_branch(&vmfs_node_extents, buf->node, i + 1).key : limit;
        if (i == 0)
            assert_int_equal(b.key, 0);
        b.key = i == 0 ? first : b.key;
        assert_true(b.key >= first && b.key < end && end <= limit);
        walk_node(w, b.block, b.birth, level - 1, b.key, end, in_place);
    }
    vmfs_buf_put(w->tree->vol, buf);
}

static void
walk_root(struct tree_walk *w, const struct vmfs_disk_root *root, bool owns)
{
    w->owns = owns;
    if (root->level)
        walk_node(w, le64toh(root->block), le32toh(root->birth), le16toh(root->level) - 1u, 0, UINT64_MAX, true);
    else if (owns)
        walk_extents(w, (void *)w->tree->inode->inode->inline_area, le16toh(root->count), 0, UINT64_MAX);
    else
        assert_int_equal(root->count, 0);
}

static void
walk_dead(struct tree_walk *w, const struct vmfs_disk_run *run)
{
    walk_clusters(w, le64toh(run->start), le32toh(run->count), true);
    w->dead_clusters += le32toh(run->count);
}

static void
walk_list(struct tree_walk *w, const struct vmfs_disk_list_ref *ref)
{
    const struct vmfs_disk_inode *inode = w->tree->inode->inode;
    uint64_t block = le64toh(ref->head), entries = 0, last = 0;

    while (block) {
        struct vmfs_buf *buf = walk_get(w, block, VMFS_BLOCK_LIST, walk_owner(w));
        w->node(w->arg, block, true);
        assert_true(le32toh(buf->list->first) < le32toh(buf->list->count));
        for (uint32_t i = le32toh(buf->list->first); i < le32toh(buf->list->count); i++, entries++) {
            const struct vmfs_disk_run *run = &buf->list->run[i];
            assert_true(le32toh(run->birth) > le32toh(inode->origin_epoch));
            assert_true(le32toh(run->birth) <= le32toh(inode->shared_epoch));
            if (run->kind == htole32(VMFS_RUN_NODE))
                w->node(w->arg, le64toh(run->start), true);
            else
                walk_dead(w, run);
        }
        last = block;
        block = le64toh(buf->list->next);
        vmfs_buf_put(w->tree->vol, buf);
    }
    assert_int_equal(last, le64toh(ref->tail));
    assert_int_equal(entries, le64toh(ref->entries));
}

static void
walk_snapshots(struct tree_walk *w)
{
    const struct vmfs_disk_inode *inode = w->tree->inode->inode;
    uint32_t count = 0, epoch = le32toh(inode->origin_epoch);
    uint64_t block = le64toh(inode->snapshots);

    while (block) {
        struct vmfs_buf *buf = walk_get(w, block, VMFS_BLOCK_SNAPSHOTS, walk_owner(w));
        w->node(w->arg, block, true);
        assert_true(le32toh(buf->snapshots->count) > 0);
        for (uint32_t i = 0; i < le32toh(buf->snapshots->count); i++, count++) {
            const struct vmfs_disk_snapshot *s = &buf->snapshots->entry[i];
            assert_true(le32toh(s->epoch) > epoch);
            epoch = le32toh(s->epoch);
            walk_list(w, &s->dead);
            if (!(s->flags & htole32(VMFS_SNAPSHOT_DELETED)) || s->clones)
                walk_root(w, &s->root, false);
        }
        block = le64toh(buf->snapshots->next);
        vmfs_buf_put(w->tree->vol, buf);
    }
    assert_int_equal(count, le32toh(inode->snapshot_count));
    assert_int_equal(epoch, le32toh(inode->shared_epoch));
    assert_true(epoch < le32toh(inode->epoch));
}

void
tree_walk(struct tree_walk *walk)
{
    const struct vmfs_disk_inode *inode = walk->tree->inode->inode;

    walk->owned_clusters = walk->dead_clusters = 0;
    walk_root(walk, &inode->root, true);
    walk_list(walk, &inode->dead);
    walk_snapshots(walk);
    assert_int_equal(walk->owned_clusters, le64toh(inode->clusters));
    assert_int_equal(walk->dead_clusters, le64toh(inode->dead_clusters));
}
