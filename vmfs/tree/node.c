/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 *      inode.root -> level 1    [0 . | 400 . | 900 .]
 *                                 |     |       '---------> leaf for keys from 900 on
 *                                 |     '-----------------> leaf for keys 400 to 899
 *                                 '-----------------------> leaf for keys 0 to 399
 *
 * Changes go from the leaf upwards: a split puts one more branch into the parent, which may split in turn, up to a new
 * root; an empty node vanishes from its parent, up to an empty inline root.  A node that becomes thin takes a neighbour
 * under the same parent in (never the other way round: the neighbour may be shared, and taking its entries over needs
 * no new block).
 *
 * What can fail: reading a node, allocating one.  Nothing here undoes anything: the transaction is aborted then.
 */
#include "vmfs/tree/node.h"

#include "vmfs/tree/dead.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <string.h>

_Static_assert(offsetof(struct vmfs_disk_branch, block) == offsetof(struct vmfs_disk_dirbranch, block),
               "branches of both kinds begin alike");

/* --- one node ----------------------------------------------------------------------------------------------------- */

static size_t
node_body_offset(unsigned bytes)
{
    return offsetof(struct vmfs_disk_node, body) + bytes;
}

struct vmfs_branch
vmfs_node_branch(const struct vmfs_node_kind *kind, const struct vmfs_disk_node *node, unsigned i)
{
    const struct vmfs_disk_branch *at = (const void *)(node->body + i * kind->branch_bytes);

    return (struct vmfs_branch){
        .key = le64toh(at->logical),
        .block = le64toh(at->block),
        .birth = kind->births ? le32toh(at->birth) : 0,
    };
}

static void
node_put_branch(const struct vmfs_node_kind *kind, struct vmfs_disk_node *node, unsigned i,
                const struct vmfs_branch *branch)
{
    struct vmfs_disk_branch *at = (void *)(node->body + i * kind->branch_bytes);

    at->logical = htole64(branch->key);
    at->block = htole64(branch->block);
    if (kind->births) {
        at->birth = htole32(branch->birth);
        at->reserved = 0;
    }
}

/* Makes branch i fit to be the first. */
static void
node_zero_key(const struct vmfs_node_kind *kind, struct vmfs_disk_node *node, unsigned i)
{
    struct vmfs_branch branch = vmfs_node_branch(kind, node, i);

    branch.key = 0;
    node_put_branch(kind, node, i, &branch);
}

/* Changes branch i to 'branch'. */
static void
node_set_branch(struct vmfs_tx *tx, const struct vmfs_node_kind *kind, struct vmfs_buf *buf, unsigned i,
                const struct vmfs_branch *branch)
{
    vmfs_tx_change(tx, buf, node_body_offset(i * kind->branch_bytes), kind->branch_bytes);
    node_put_branch(kind, buf->node, i, branch);
}

/* Bytes of the body in use. */
static unsigned
node_used(const struct vmfs_node_kind *kind, const struct vmfs_disk_node *node)
{
    if (node->level)
        return le16toh(node->count) * kind->branch_bytes;
    return kind->entry_bytes ? le16toh(node->count) * kind->entry_bytes : le16toh(node->bytes);
}

static unsigned
node_room(const struct vmfs_node_kind *kind, const struct vmfs_disk_node *node)
{
    return node->level ? kind->branch_max * kind->branch_bytes : kind->leaf_bytes;
}

static void
node_set_count(struct vmfs_tx *tx, const struct vmfs_node_kind *kind, struct vmfs_buf *buf, unsigned count,
               unsigned used)
{
    vmfs_tx_set(tx, buf, node->count, htole16((uint16_t)count));
    if (!buf->node->level && !kind->entry_bytes)
        vmfs_tx_set(tx, buf, node->bytes, htole16((uint16_t)used));
}

/* The last branch with a key not above 'key'; the first one if there is none. */
static unsigned
node_search(const struct vmfs_node_kind *kind, const struct vmfs_disk_node *node, uint64_t key)
{
    unsigned low = 0, high = le16toh(node->count);

    while (high - low > 1) {
        unsigned middle = (low + high) / 2;
        if (vmfs_node_branch(kind, node, middle).key <= key)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static uint64_t
node_owner(const struct vmfs_tree *tree)
{
    return le64toh(tree->inode->header->owner);
}

/* Gets a node and checks it against what the pointer to it says. */
static int BOT_CHECK_RESULT
node_get(const struct vmfs_tree *tree, const struct vmfs_node_kind *kind, uint64_t block, uint32_t birth,
         unsigned level, struct vmfs_buf **ret_buf)
{
    /* What a clone has from its origin belongs to that, or to the origin's origin. */
    bool foreign = kind->births && birth <= le32toh(tree->inode->inode->origin_epoch);
    struct vmfs_buf *buf;

    int ret = vmfs_tree_get(tree, block, kind->type, foreign ? 0 : node_owner(tree), &buf);
    if (ret < 0)
        return ret;
    if (le16toh(buf->node->level) != level || !buf->node->count
        || (kind->births && le32toh(buf->header->birth) != birth)) {
        vmfs_buf_put(tree->vol, buf);
        return BOT_ECORRUPT;
    }
    *ret_buf = buf;
    return 0;
}

int
vmfs_node_new(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_node_kind *kind, unsigned level,
              uint64_t near, struct vmfs_buf **ret_buf)
{
    struct vmfs_buf *buf;
    uint64_t block;

    int ret = vmfs_alloc_node(tx, near, &block);
    if (ret < 0)
        return ret;
    ret = vmfs_tx_new(tx, tree->lock, block, kind->type, node_owner(tree), &buf);
    if (ret < 0)
        return ret;
    buf->node->level = htole16((uint16_t)level);
    if (kind->births)
        buf->header->birth = tree->inode->inode->epoch;
    *ret_buf = buf;
    return 0;
}

int
vmfs_node_release(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_node_kind *kind, uint64_t block,
                  uint32_t birth)
{
    return kind->births ? vmfs_dead_release(tx, tree, VMFS_RUN_NODE, block, 1, birth) : vmfs_free_node(tx, block);
}

static bool
node_leaf_fits(const struct vmfs_node_kind *kind, const struct vmfs_disk_node *node, uint64_t first, uint64_t limit)
{
    return !kind->leaf_fits || kind->leaf_fits(node, first, limit);
}

/* --- paths -------------------------------------------------------------------------------------------------------- */

int
vmfs_path_find(const struct vmfs_tree *tree, const struct vmfs_node_kind *kind, const struct vmfs_disk_root *root,
               uint64_t key, uint32_t foreign, struct vmfs_path *path)
{
    return vmfs_path_find_above(tree, kind, root, key, foreign, 0, path);
}

int
vmfs_path_find_above(const struct vmfs_tree *tree, const struct vmfs_node_kind *kind, const struct vmfs_disk_root *root,
                     uint64_t key, uint32_t foreign, unsigned bottom, struct vmfs_path *path)
{
    uint64_t block = le64toh(root->block);
    uint32_t birth = le32toh(root->birth);

    path->kind = kind;
    path->depth = path->bottom = le16toh(root->level);
    path->first = 0;
    path->limit = UINT64_MAX;
    if (path->depth > VMFS_DEPTH_MAX)
        return BOT_ECORRUPT;
    while (path->bottom > bottom) {
        unsigned level = path->bottom - 1;
        if (kind->births && foreign && birth <= foreign)
            return 0;
        int ret = node_get(tree, kind, block, birth, level, &path->buf[level]);
        if (ret < 0) {
            vmfs_path_put(tree, path);
            return ret;
        }
        path->bottom = level;
        path->index[level] = 0;
        if (level == 0 && node_leaf_fits(kind, path->buf[0]->node, path->first, path->limit))
            return 0;
        if (level == 0) {
            vmfs_path_put(tree, path);
            return BOT_ECORRUPT;
        }
        const struct vmfs_disk_node *node = path->buf[level]->node;
        unsigned i = path->index[level] = node_search(kind, node, key);
        struct vmfs_branch branch = vmfs_node_branch(kind, node, i);
        if (i > 0)              /* the first begins where the node does */
            path->first = branch.key;
        if (i + 1 < le16toh(node->count))
            path->limit = vmfs_node_branch(kind, node, i + 1).key;
        if (path->first > key || path->limit <= key) {
            vmfs_path_put(tree, path);
            return BOT_ECORRUPT;
        }
        block = branch.block;
        birth = branch.birth;
    }
    return 0;
}

void
vmfs_path_put(const struct vmfs_tree *tree, struct vmfs_path *path)
{
    for (unsigned level = path->bottom; level < path->depth; level++)
        vmfs_buf_put(tree->vol, path->buf[level]);
    path->bottom = path->depth = 0;
}

static void
path_set_root(struct vmfs_tx *tx, const struct vmfs_tree *tree, uint64_t block, uint32_t birth, unsigned level)
{
    struct vmfs_disk_root root = {
        .block = htole64(block),
        .birth = htole32(birth),
        .level = htole16((uint16_t)level),
    };

    vmfs_tx_set(tx, tree->inode, inode->root, root);
}

/* Makes what is above 'level' point to 'block' instead. */
static void
path_repoint(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level, uint64_t block,
             uint32_t birth)
{
    if (level + 1 == path->depth) {
        path_set_root(tx, tree, block, birth, path->depth);
        return;
    }
    struct vmfs_buf *parent = path->buf[level + 1];
    struct vmfs_branch branch = vmfs_node_branch(path->kind, parent->node, path->index[level + 1]);
    branch.block = block;
    branch.birth = birth;
    node_set_branch(tx, path->kind, parent, path->index[level + 1], &branch);
}

int
vmfs_path_own(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level)
{
    const struct vmfs_node_kind *kind = path->kind;
    const struct vmfs_disk_inode *inode = tree->inode->inode;

    assert(level >= path->bottom);
    if (!kind->births)
        return 0;
    for (unsigned at = path->depth; at-- > level;) {
        struct vmfs_buf *old = path->buf[at], *copy;
        uint32_t birth = le32toh(old->header->birth);
        if (birth > le32toh(inode->shared_epoch))
            continue;
        int ret = vmfs_node_new(tx, tree, kind, at, old->block, &copy);
        if (ret < 0)
            return ret;
        memcpy(copy->node->body, old->node->body, node_used(kind, old->node));
        copy->node->count = old->node->count;
        path_repoint(tx, tree, path, at, copy->block, le32toh(inode->epoch));
        path->buf[at] = copy;
        uint64_t block = old->block;
        vmfs_buf_put(tree->vol, old);
        ret = vmfs_node_release(tx, tree, kind, block, birth);
        if (ret < 0)
            return ret;
    }
    return 0;
}

int
vmfs_path_outgrow(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned count,
                  unsigned bytes)
{
    struct vmfs_disk_inode *inode = tree->inode->inode;
    struct vmfs_buf *leaf;

    assert(path->depth == 0 && bytes <= path->kind->leaf_bytes && bytes <= sizeof(inode->inline_area));
    int ret = vmfs_node_new(tx, tree, path->kind, 0, tree->inode->block, &leaf);
    if (ret < 0)
        return ret;
    memcpy(leaf->node->body, inode->inline_area, bytes);
    node_set_count(tx, path->kind, leaf, count, bytes);
    vmfs_tx_change(tx, tree->inode, offsetof(struct vmfs_disk_inode, inline_area), bytes);
    memset(inode->inline_area, 0, bytes);
    path_set_root(tx, tree, leaf->block, path->kind->births ? le32toh(inode->epoch) : 0, 1);
    path->buf[0] = leaf;
    path->index[0] = 0;
    path->depth = 1;
    return 0;
}

/* --- growing ------------------------------------------------------------------------------------------------------ */

/* Puts a new root above the old one, with one branch. */
static int BOT_CHECK_RESULT
path_grow(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path)
{
    const struct vmfs_disk_root *root = &tree->inode->inode->root;
    struct vmfs_branch branch = { .block = le64toh(root->block), .birth = le32toh(root->birth) };
    struct vmfs_buf *buf;

    if (path->depth == VMFS_DEPTH_MAX)
        return -EFBIG;
    int ret = vmfs_node_new(tx, tree, path->kind, path->depth, branch.block, &buf);
    if (ret < 0)
        return ret;
    node_put_branch(path->kind, buf->node, 0, &branch);
    buf->node->count = htole16(1);
    path->buf[path->depth] = buf;
    path->index[path->depth] = 0;
    path->depth++;
    path_set_root(tx, tree, buf->block, le32toh(buf->header->birth), path->depth);
    return 0;
}

/* Puts 'branch' behind the one taken at 'level'; the path takes it if 'follow'. */
static int BOT_CHECK_RESULT
path_add(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level,
         const struct vmfs_branch *branch, bool follow)
{
    const struct vmfs_node_kind *kind = path->kind;
    int ret;

    if (level == path->depth) {
        ret = path_grow(tx, tree, path);
        if (ret < 0)
            return ret;
    }
    unsigned count = le16toh(path->buf[level]->node->count), index = path->index[level];
    if (count == kind->branch_max) {
        unsigned at = index + 1 == count ? count - 1 : count / 2;   /* what grows at its end leaves full nodes behind */
        uint64_t key = vmfs_node_branch(kind, path->buf[level]->node, at).key;
        ret = vmfs_path_split(tx, tree, path, level, at, at * kind->branch_bytes, key, index >= at);
        if (ret < 0)
            return ret;
    }
    struct vmfs_buf *buf = path->buf[level];
    count = le16toh(buf->node->count);
    index = path->index[level] + 1;
    unsigned size = (count - index) * kind->branch_bytes;
    uint8_t *at = buf->node->body + index * kind->branch_bytes;
    vmfs_tx_change(tx, buf, node_body_offset(index * kind->branch_bytes), size + kind->branch_bytes);
    memmove(at + kind->branch_bytes, at, size);
    node_put_branch(kind, buf->node, index, branch);
    node_set_count(tx, kind, buf, count + 1, 0);
    path->index[level] += follow;
    return 0;
}

int
vmfs_path_split(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level, unsigned at,
                unsigned offset, uint64_t key, bool to_right)
{
    const struct vmfs_node_kind *kind = path->kind;
    struct vmfs_buf *left = path->buf[level], *right;
    unsigned count = le16toh(left->node->count), used = node_used(kind, left->node);

    assert(at > 0 && at < count && offset < used);
    int ret = vmfs_node_new(tx, tree, kind, level, left->block, &right);
    if (ret < 0)
        return ret;
    memcpy(right->node->body, left->node->body + offset, used - offset);
    if (level > 0)
        node_zero_key(kind, right->node, 0);
    node_set_count(tx, kind, right, count - at, used - offset);
    node_set_count(tx, kind, left, at, offset);
    struct vmfs_branch branch = { .key = key, .block = right->block, .birth = le32toh(right->header->birth) };
    if (to_right) {
        path->buf[level] = right;
        path->index[level] -= level ? at : 0;
    }
    ret = path_add(tx, tree, path, level + 1, &branch, to_right);
    vmfs_buf_put(tree->vol, to_right ? left : right);
    return ret;
}

/* --- shrinking ---------------------------------------------------------------------------------------------------- */

/* Takes branch i out of an owned interior node that has others. */
static void
node_remove_branch(struct vmfs_tx *tx, const struct vmfs_node_kind *kind, struct vmfs_buf *buf, unsigned i)
{
    unsigned count = le16toh(buf->node->count), bytes = kind->branch_bytes;

    assert(count > 1 && i < count);
    vmfs_tx_change(tx, buf, node_body_offset(i * bytes), (count - i) * bytes);
    if (i == 0)
        node_zero_key(kind, buf->node, 1);
    memmove(buf->node->body + i * bytes, buf->node->body + (i + 1) * bytes, (count - i - 1) * bytes);
    memset(buf->node->body + (count - 1) * bytes, 0, bytes);
    node_set_count(tx, kind, buf, count - 1, 0);
}

/* While the root has a single branch, what that points to becomes the root. */
static int BOT_CHECK_RESULT
path_collapse(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path)
{
    while (path->depth > 1) {
        struct vmfs_buf *root = path->buf[path->depth - 1];
        if (le16toh(root->node->count) > 1)
            break;
        struct vmfs_branch branch = vmfs_node_branch(path->kind, root->node, 0);
        path_set_root(tx, tree, branch.block, branch.birth, path->depth - 1);
        int ret = vmfs_node_release(tx, tree, path->kind, root->block, le32toh(root->header->birth));
        if (ret < 0)
            return ret;
        vmfs_buf_put(tree->vol, root);
        path->depth--;
        if (path->depth == path->bottom)        /* the rest of the way is another one */
            return 0;
    }
    return 0;
}

int
vmfs_path_drop(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level)
{
    unsigned keep = level;

    while (keep < path->depth && le16toh(path->buf[keep]->node->count) == 1)
        keep++;
    int ret = keep < path->depth ? vmfs_path_own(tx, tree, path, keep) : 0;
    for (unsigned at = level; ret == 0 && at < keep; at++)
        ret = vmfs_node_release(tx, tree, path->kind, path->buf[at]->block, le32toh(path->buf[at]->header->birth));
    if (ret < 0)
        return ret;
    if (keep == path->depth) {
        path_set_root(tx, tree, 0, 0, 0);
        return 0;
    }
    node_remove_branch(tx, path->kind, path->buf[keep], path->index[keep]);
    for (unsigned at = path->bottom; at < keep; at++)
        vmfs_buf_put(tree->vol, path->buf[at]);
    path->bottom = keep;
    return path_collapse(tx, tree, path);
}

/* Puts the entries of 'from' behind ('before' false) or in front of those of 'to', the owned one.  'key' is where
 * the right one of the two began. */
static void
node_pour(struct vmfs_tx *tx, const struct vmfs_node_kind *kind, const struct vmfs_buf *from, struct vmfs_buf *to,
          bool before, uint64_t key)
{
    unsigned more = node_used(kind, from->node), used = node_used(kind, to->node);
    unsigned seam = le16toh(before ? from->node->count : to->node->count);

    vmfs_tx_change(tx, to, node_body_offset(before ? 0 : used), more + (before ? used : 0));
    if (before)
        memmove(to->node->body + more, to->node->body, used);
    memcpy(to->node->body + (before ? 0 : used), from->node->body, more);
    if (to->node->level) {      /* what was a first branch is none any more */
        struct vmfs_branch branch = vmfs_node_branch(kind, to->node, seam);
        branch.key = key;
        node_put_branch(kind, to->node, seam, &branch);
    }
    node_set_count(tx, kind, to, le16toh(from->node->count) + le16toh(to->node->count), more + used);
}

/* Merges the node at 'level', if it is thin, with a neighbour if that leaves room; '*ret_merged'. */
static int BOT_CHECK_RESULT
path_merge(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned level, bool *ret_merged)
{
    const struct vmfs_node_kind *kind = path->kind;
    struct vmfs_buf *buf = path->buf[level], *parent = path->buf[level + 1], *sibling;
    unsigned used = node_used(kind, buf->node), room = node_room(kind, buf->node);
    bool merged = false;

    for (unsigned side = 0; side < 2 && !merged && used <= room / 4; side++) {
        unsigned index = path->index[level + 1];
        if (side == 0 ? index + 1 == le16toh(parent->node->count) : index == 0)
            continue;
        unsigned other = side == 0 ? index + 1 : index - 1;
        struct vmfs_branch branch = vmfs_node_branch(kind, parent->node, other);
        int ret = node_get(tree, kind, branch.block, branch.birth, level, &sibling);
        if (ret < 0)
            return ret;
        merged = used + node_used(kind, sibling->node) <= room / 4 * 3;
        uint64_t key = vmfs_node_branch(kind, parent->node, side == 0 ? other : index).key;
        uint64_t first = side == 0 ? key : 0, limit = side == 0 ? UINT64_MAX : key;
        if (sibling == buf || (level == 0 && !node_leaf_fits(kind, sibling->node, first, limit))) {
            vmfs_buf_put(tree->vol, sibling);
            return BOT_ECORRUPT;
        }
        if (merged) {
            node_pour(tx, kind, sibling, buf, side == 1, key);
            if (side == 1) {    /* our node takes its left neighbour's place */
                path->index[level + 1] = other;
                path_repoint(tx, tree, path, level, buf->block, le32toh(buf->header->birth));
            }
            node_remove_branch(tx, kind, parent, other + (side == 1));
        }
        vmfs_buf_put(tree->vol, sibling);
        ret = merged ? vmfs_node_release(tx, tree, kind, branch.block, branch.birth) : 0;
        if (ret < 0)
            return ret;
    }
    *ret_merged = merged;
    return 0;
}

int
vmfs_path_shrink(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path)
{
    bool merged = true;

    for (unsigned level = 0; level + 1 < path->depth && merged; level++) {
        int ret = path_merge(tx, tree, path, level, &merged);
        if (ret < 0)
            return ret;
    }
    return path_collapse(tx, tree, path);
}
