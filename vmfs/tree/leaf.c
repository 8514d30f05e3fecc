/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Every change of a map is an edit of a leaf: take out the extents it touches, put in at most three: what is left of
 * them on the left, the new one, what is left on the right.
 *
 *      before    ... | 100..131 -> 5000, nothing written | ...
 *      after     ... | 100..103 -> 5000, nothing written | 104 -> 5004, mask 0x0003 | 105..131 -> 5005, ... | ...
 *
 * A leaf that two trees share is copied before (vmfs_path_own()); one without room is split; one that loses its last
 * extent leaves the tree.
 */
#include "vmfs/tree/leaf.h"

#include "base/scope.h"

#include <assert.h>
#include <string.h>

struct vmfs_disk_extent
vmfs_extent_part(const struct vmfs_disk_extent *extent, uint64_t from, uint64_t to)
{
    struct vmfs_disk_extent part = *extent;

    assert(from >= vmfs_extent_begin(extent) && from < to && to <= vmfs_extent_end(extent));
    part.logical = htole64(from);
    part.physical = htole64(le64toh(extent->physical) + (from - vmfs_extent_begin(extent)));
    part.length = htole32((uint32_t)(to - from));
    return part;
}

/* Whether 'right' continues 'left', so that both can be one. */
static bool
extent_joins(const struct vmfs_volume *vol, const struct vmfs_disk_extent *left, const struct vmfs_disk_extent *right)
{
    uint64_t mask = le64toh(left->mask);

    return vmfs_extent_end(left) == vmfs_extent_begin(right) && left->birth == right->birth && left->mask == right->mask
           && le64toh(left->physical) + le32toh(left->length) == le64toh(right->physical)
           && (mask == 0 || mask == vmfs_mask_full(vol))
           && le32toh(left->length) <= UINT32_MAX - le32toh(right->length);
}

static void
extent_join(struct vmfs_disk_extent *left, const struct vmfs_disk_extent *right)
{
    left->length = htole32(le32toh(left->length) + le32toh(right->length));
}

static bool
extents_leaf_fits(const struct vmfs_disk_node *leaf, uint64_t first, uint64_t limit)
{
    const struct vmfs_disk_extent *extent = (const void *)leaf->body;
    unsigned count = le16toh(leaf->count);

    return count == 0 || (vmfs_extent_begin(&extent[0]) >= first && vmfs_extent_end(&extent[count - 1]) <= limit);
}

const struct vmfs_node_kind vmfs_node_extents = {
    .type = VMFS_BLOCK_EXTENTS,
    .births = true,
    .branch_bytes = sizeof(struct vmfs_disk_branch),
    .branch_max = VMFS_LIMIT_BRANCHES,
    .entry_bytes = sizeof(struct vmfs_disk_extent),
    .leaf_bytes = VMFS_LIMIT_EXTENTS * sizeof(struct vmfs_disk_extent),
    .leaf_fits = extents_leaf_fits,
};

struct vmfs_leaf
vmfs_leaf_of(const struct vmfs_tree *tree, const struct vmfs_disk_root *root, const struct vmfs_path *path)
{
    struct vmfs_disk_inode *inode = tree->inode->inode;

    if (path->depth == 0)
        return (struct vmfs_leaf){
            .buf = tree->inode,
            .extent = (void *)inode->inline_area,
            .count = root == &inode->root ? le16toh(root->count) : 0,
        };
    struct vmfs_disk_node *node = path->buf[0]->node;
    return (struct vmfs_leaf){ .buf = path->buf[0], .extent = (void *)node->body, .count = le16toh(node->count) };
}

unsigned
vmfs_leaf_upper(const struct vmfs_leaf *leaf, uint64_t logical)
{
    unsigned low = 0, high = leaf->count;

    while (low < high) {
        unsigned middle = (low + high) / 2;
        if (vmfs_extent_begin(&leaf->extent[middle]) <= logical)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void
vmfs_leaf_edit_put(const struct vmfs_volume *vol, struct vmfs_leaf_edit *edit, const struct vmfs_disk_extent *extent)
{
    if (edit->count > 0 && extent_joins(vol, &edit->extent[edit->count - 1], extent)) {
        extent_join(&edit->extent[edit->count - 1], extent);
        return;
    }
    assert(edit->count < ARRAY_SIZE(edit->extent));
    edit->extent[edit->count++] = *extent;
}

/* Takes the neighbours in that can be joined. */
static void
edit_widen(const struct vmfs_volume *vol, struct vmfs_leaf_edit *edit, const struct vmfs_leaf *leaf)
{
    if (edit->count == 0)
        return;
    if (edit->first > 0 && extent_joins(vol, &leaf->extent[edit->first - 1], &edit->extent[0])) {
        struct vmfs_disk_extent joined = leaf->extent[--edit->first];
        extent_join(&joined, &edit->extent[0]);
        edit->extent[0] = joined;
    }
    struct vmfs_disk_extent *end = &edit->extent[edit->count - 1];
    if (edit->last < leaf->count && extent_joins(vol, end, &leaf->extent[edit->last]))
        extent_join(end, &leaf->extent[edit->last++]);
}

/* Carries an edit out in a leaf that has room. */
static void
leaf_splice(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_path *path,
            const struct vmfs_leaf_edit *edit)
{
    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, path);
    unsigned after = leaf.count - (edit->last - edit->first) + edit->count;
    unsigned tail = leaf.count - edit->last;
    bool moves = edit->count != edit->last - edit->first;

    if (edit->count > 0)
        vmfs_tx_change(tx, leaf.buf, (size_t)((uint8_t *)&leaf.extent[edit->first] - leaf.buf->data),
                       edit->count * sizeof(leaf.extent[0]));
    if (moves && tail > 0)
        vmfs_tx_shift(tx, leaf.buf, &leaf.extent[edit->first + edit->count], &leaf.extent[edit->last], tail * sizeof(leaf.extent[0]));
    memcpy(&leaf.extent[edit->first], edit->extent, edit->count * sizeof(leaf.extent[0]));
    if (!moves)
        return;
    if (path->depth == 0)
        vmfs_tx_set(tx, tree->inode, inode->root.count, htole16((uint16_t)after));
    else
        vmfs_tx_set(tx, leaf.buf, node->count, htole16((uint16_t)after));
}

/* Makes room for an edit in the path's owned leaf by splitting it, and leads path and edit to the right half. */
static int BOT_CHECK_RESULT
leaf_make_room(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, struct vmfs_leaf_edit *edit)
{
    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, path);
    unsigned removed = edit->last - edit->first;

    if (leaf.count - removed + edit->count <= VMFS_LIMIT_EXTENTS)
        return 0;
    /* what grows at its end leaves full leaves behind */
    unsigned at = edit->first == leaf.count ? leaf.count - 1 : leaf.count / 2;
    if (edit->first < at && at < edit->last)    /* what is taken out stays together */
        at = edit->first > 0 ? edit->first : edit->last;
    bool to_right = edit->first > at || (edit->first == at && removed > 0);
    int ret = vmfs_path_split(tx, tree, path, 0, at, at * (unsigned)sizeof(struct vmfs_disk_extent),
                              vmfs_extent_begin(&leaf.extent[at]), to_right);
    if (ret == 0 && to_right) {
        edit->first -= at;
        edit->last -= at;
    }
    return ret;
}

int
vmfs_leaf_change(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, struct vmfs_leaf_edit *edit)
{
    struct vmfs_leaf leaf = vmfs_leaf_of_head(tree, path);

    edit_widen(tree->vol, edit, &leaf);
    unsigned removed = edit->last - edit->first, after = leaf.count - removed + edit->count;
    if (path->depth == 0 && after <= VMFS_LIMIT_INLINE_EXTENTS) {
        leaf_splice(tx, tree, path, edit);
        return 0;
    }
    if (path->depth > 0 && after == 0) {        /* the whole leaf goes: no need to copy it */
        int ret = vmfs_node_release(tx, tree, path->kind, leaf.buf->block, le32toh(leaf.buf->header->birth));
        return ret < 0 ? ret : vmfs_path_drop(tx, tree, path, 1);
    }
    unsigned bytes = leaf.count * (unsigned)sizeof(leaf.extent[0]);
    int ret = path->depth > 0 ? vmfs_path_own(tx, tree, path, 0)
                              : vmfs_path_outgrow(tx, tree, path, leaf.count, bytes);
    if (ret == 0)
        ret = leaf_make_room(tx, tree, path, edit);
    if (ret < 0)
        return ret;
    leaf_splice(tx, tree, path, edit);
    return edit->count < removed ? vmfs_path_shrink(tx, tree, path) : 0;
}
