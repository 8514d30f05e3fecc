/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Directories: names to inodes, in a B+tree by key (node.h) with packed entries in its leaves; in the inode while they
 * fit.
 *
 *      key = 0 | hash of the name, 55 bits | collision index, 8 bits
 *
 * All names of one hash are neighbours (maybe in two leaves); each has the lowest index that was free when it was
 * inserted, and keeps it: so the key is a cookie for reading on that is good however the directory changes.  Keys are
 * 256 at least, so that smaller cookies can be "." and "..".
 *
 * Leaves have no holes and are never empty: an empty one is removed at once, so an empty directory has no blocks.
 *
 * What can fail: reading nodes, allocating them (insert only).  The transaction is aborted then.
 */
#include "vmfs/tree/node.h"

#include "base/scope.h"
#include "base/siphash.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <string.h>

#ifndef VMFS_DIR_HASH
#define VMFS_DIR_HASH siphash24
#endif

#define DIR_INDEXES 256u        /* names that can have one hash */

const struct vmfs_node_kind vmfs_node_dir = {
    .type = VMFS_BLOCK_DIR,
    .branch_bytes = sizeof(struct vmfs_disk_dirbranch),
    .branch_max = VMFS_LIMIT_DIR_BRANCHES,
    .leaf_bytes = VMFS_LIMIT_DIR_BYTES,
};

/* The entries of a leaf, in a node or in the inode. */
struct dir_leaf {
    struct vmfs_buf *buf;
    uint8_t *entries;
    unsigned used, count;       /* bytes, entries */
};

/* A place in a leaf: before or at an entry. */
struct dir_place {
    unsigned offset, number;    /* of the entry */
    struct vmfs_disk_dirent *entry;     /* NULL: behind the last one */
};

/* --- leaves ------------------------------------------------------------------------------------------------------- */

static unsigned
dirent_size(const struct vmfs_disk_dirent *entry)
{
    return (unsigned)sizeof(*entry) + entry->name_length;
}

static struct dir_leaf
dir_leaf(const struct vmfs_tree *tree, const struct vmfs_path *path)
{
    struct vmfs_disk_inode *inode = tree->inode->inode;

    if (path->depth == 0)
        return (struct dir_leaf){
            .buf = tree->inode,
            .entries = inode->inline_area,
            .used = le16toh(inode->root.bytes),
            .count = le16toh(inode->root.count),
        };
    struct vmfs_disk_node *node = path->buf[0]->node;
    return (struct dir_leaf){
        .buf = path->buf[0], .entries = node->body, .used = le16toh(node->bytes), .count = le16toh(node->count),
    };
}

static void
dir_place_at(const struct dir_leaf *leaf, unsigned offset, unsigned number, struct dir_place *ret_place)
{
    ret_place->offset = offset;
    ret_place->number = number;
    ret_place->entry = number < leaf->count ? (struct vmfs_disk_dirent *)(leaf->entries + offset) : NULL;
}

/* Goes to the next entry. */
static void
dir_place_advance(const struct dir_leaf *leaf, struct dir_place *place)
{
    dir_place_at(leaf, place->offset + dirent_size(place->entry), place->number + 1, place);
}

/* The first entry with a key not below 'key'. */
static struct dir_place
dir_place_seek(const struct dir_leaf *leaf, uint64_t key)
{
    struct dir_place place;

    dir_place_at(leaf, 0, 0, &place);
    while (place.entry && le64toh(place.entry->key) < key)
        dir_place_advance(leaf, &place);
    return place;
}

static void
dir_leaf_resize(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_path *path, unsigned used,
                unsigned count)
{
    if (path->depth == 0) {
        vmfs_tx_set(tx, tree->inode, inode->root.bytes, htole16((uint16_t)used));
        vmfs_tx_set(tx, tree->inode, inode->root.count, htole16((uint16_t)count));
    } else {
        vmfs_tx_set(tx, path->buf[0], node->bytes, htole16((uint16_t)used));
        vmfs_tx_set(tx, path->buf[0], node->count, htole16((uint16_t)count));
    }
}

static void
dir_leaf_change(struct vmfs_tx *tx, const struct dir_leaf *leaf, unsigned offset, unsigned size)
{
    vmfs_tx_change(tx, leaf->buf, (size_t)(leaf->entries - leaf->buf->data) + offset, size);
}

static int BOT_CHECK_RESULT
dir_find(const struct vmfs_tree *tree, uint64_t key, struct vmfs_path *path)
{
    return vmfs_path_find(tree, &vmfs_node_dir, &tree->inode->inode->root, key, 0, path);
}

/* --- looking up --------------------------------------------------------------------------------------------------- */

/* The key of the first name that has this one's hash. */
static uint64_t
dir_hash(const struct vmfs_tree *tree, const char *name, size_t length)
{
    uint64_t hash = VMFS_DIR_HASH(tree->inode->inode->dir_seed, name, length);
    uint64_t key = hash & (uint64_t)INT64_MAX & ~(DIR_INDEXES - 1ull);

    return key ? key : DIR_INDEXES;
}

/*
 * Finds 'name'; 'path' leads to it then, to be put.  -ENOENT if it is not there; '*ret_free' (may be NULL) is then the
 * lowest key for it, 0 if all are taken.
 */
static int BOT_CHECK_RESULT
dir_find_name(const struct vmfs_tree *tree, const char *name, size_t length, struct vmfs_path *path,
              struct dir_place *ret_place, uint64_t *ret_free)
{
    uint64_t key = dir_hash(tree, name, length), last = key | (DIR_INDEXES - 1), free_key = key, from = key;

    assert(length >= 1 && length <= VMFS_NAME_MAX);
    for (;;) {
        int ret = dir_find(tree, from, path);
        if (ret < 0)
            return ret;
        struct dir_leaf leaf = dir_leaf(tree, path);
        struct dir_place place = dir_place_seek(&leaf, from);
        for (; place.entry && le64toh(place.entry->key) <= last; dir_place_advance(&leaf, &place)) {
            if (place.entry->name_length == length && memcmp(place.entry->name, name, length) == 0) {
                *ret_place = place;
                return 0;
            }
            free_key += le64toh(place.entry->key) == free_key;
        }
        bool done = place.entry || path->limit > last;
        from = path->limit;
        vmfs_path_put(tree, path);
        if (done)
            break;
    }
    if (ret_free)
        *ret_free = free_key <= last ? free_key : 0;
    return -ENOENT;
}

static void
dirent_fill(const struct vmfs_disk_dirent *entry, struct vmfs_dirent *ret_entry)
{
    ret_entry->cookie = le64toh(entry->key);
    ret_entry->inode = le64toh(entry->inode);
    ret_entry->generation = le32toh(entry->generation);
    ret_entry->type = entry->type;
    ret_entry->name_length = entry->name_length;
    memcpy(ret_entry->name, entry->name, entry->name_length);
    ret_entry->name[entry->name_length] = '\0';
}

int
vmfs_dir_lookup(const struct vmfs_tree *tree, const char *name, size_t length, struct vmfs_dirent *ret_entry)
{
    struct dir_place place;
    struct vmfs_path path;

    int ret = dir_find_name(tree, name, length, &path, &place, NULL);
    if (ret < 0)
        return ret;
    dirent_fill(place.entry, ret_entry);
    vmfs_path_put(tree, &path);
    return 0;
}

int
vmfs_dir_next(const struct vmfs_tree *tree, uint64_t after, struct vmfs_dirent *ret_entry)
{
    uint64_t from = after + 1;

    while (from <= INT64_MAX) {
        struct vmfs_path path;
        int ret = dir_find(tree, from, &path);
        if (ret < 0)
            return ret;
        struct dir_leaf leaf = dir_leaf(tree, &path);
        struct dir_place place = dir_place_seek(&leaf, from);
        if (place.entry)
            dirent_fill(place.entry, ret_entry);
        from = path.limit;
        vmfs_path_put(tree, &path);
        if (place.entry)
            return 0;
    }
    return -ENOENT;
}

/* --- changing ----------------------------------------------------------------------------------------------------- */

static void
dir_count(struct vmfs_tx *tx, const struct vmfs_tree *tree, int more)
{
    uint64_t entries = le64toh(tree->inode->inode->dir_entries);

    vmfs_tx_set(tx, tree->inode, inode->dir_entries, htole64(entries + (uint64_t)(int64_t)more));
}

/* Splits the path's leaf in the middle; the path leads to the half where 'key' belongs. */
static int BOT_CHECK_RESULT
dir_split(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, uint64_t key)
{
    struct dir_leaf leaf = dir_leaf(tree, path);
    struct dir_place middle;

    assert(leaf.count >= 2);
    dir_place_at(&leaf, 0, 0, &middle);
    while (middle.number == 0 || (middle.offset < leaf.used / 2 && middle.number + 1 < leaf.count))
        dir_place_advance(&leaf, &middle);
    uint64_t begin = le64toh(middle.entry->key);
    return vmfs_path_split(tx, tree, path, 0, middle.number, middle.offset, begin, key >= begin);
}

/* Makes room for 'size' bytes in the path's leaf, for an entry of 'key'. */
static int BOT_CHECK_RESULT
dir_make_room(struct vmfs_tx *tx, const struct vmfs_tree *tree, struct vmfs_path *path, unsigned size, uint64_t key)
{
    struct dir_leaf leaf = dir_leaf(tree, path);
    int ret = 0;

    if (path->depth == 0) {
        if (leaf.used + size <= VMFS_LIMIT_INLINE_BYTES)
            return 0;
        ret = vmfs_path_outgrow(tx, tree, path, leaf.count, leaf.used);
    }
    while (ret == 0 && dir_leaf(tree, path).used + size > VMFS_LIMIT_DIR_BYTES)
        ret = dir_split(tx, tree, path, key);
    return ret;
}

static int BOT_CHECK_RESULT
dir_put(struct vmfs_tx *tx, const struct vmfs_tree *tree, const struct vmfs_disk_dirent *entry, const char *name)
{
    uint64_t key = le64toh(entry->key);
    unsigned size = dirent_size(entry);
    struct vmfs_path path;

    int ret = dir_find(tree, key, &path);
    if (ret < 0)
        return ret;
    ret = dir_make_room(tx, tree, &path, size, key);
    if (ret == 0) {
        struct dir_leaf leaf = dir_leaf(tree, &path);
        struct dir_place place = dir_place_seek(&leaf, key);
        uint8_t *at = leaf.entries + place.offset;
        unsigned tail = leaf.used - place.offset;
        dir_leaf_change(tx, &leaf, place.offset, size + tail);
        memmove(at + size, at, tail);
        memcpy(at, entry, sizeof(*entry));
        memcpy(at + sizeof(*entry), name, entry->name_length);
        dir_leaf_resize(tx, tree, &path, leaf.used + size, leaf.count + 1);
        dir_count(tx, tree, 1);
    }
    vmfs_path_put(tree, &path);
    return ret;
}

int
vmfs_dir_insert(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, size_t length, uint64_t inode,
                uint32_t generation, uint8_t type)
{
    struct dir_place place;
    struct vmfs_path path;
    uint64_t key = 0;

    int ret = dir_find_name(tree, name, length, &path, &place, &key);
    if (ret == 0) {
        vmfs_path_put(tree, &path);
        return -EEXIST;
    }
    if (ret != -ENOENT)
        return ret;
    if (!key)
        return -ENOSPC;
    const struct vmfs_disk_dirent entry = {
        .key = htole64(key),
        .inode = htole64(inode),
        .generation = htole32(generation),
        .type = type,
        .name_length = (uint8_t)length,
    };
    return dir_put(tx, tree, &entry, name);
}

int
vmfs_dir_remove(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, size_t length)
{
    struct dir_place place;
    struct vmfs_path path;

    int ret = dir_find_name(tree, name, length, &path, &place, NULL);
    if (ret < 0)
        return ret;
    struct dir_leaf leaf = dir_leaf(tree, &path);
    if (path.depth > 0 && leaf.count == 1) {
        ret = vmfs_node_release(tx, tree, path.kind, leaf.buf->block, 0);
        if (ret == 0)
            ret = vmfs_path_drop(tx, tree, &path, 1);
    } else {
        unsigned size = dirent_size(place.entry), tail = leaf.used - place.offset - size;
        if (tail > 0)
            dir_leaf_change(tx, &leaf, place.offset, tail);
        memmove(leaf.entries + place.offset, leaf.entries + place.offset + size, tail);
        dir_leaf_resize(tx, tree, &path, leaf.used - size, leaf.count - 1);
        ret = path.depth > 0 ? vmfs_path_shrink(tx, tree, &path) : 0;
    }
    vmfs_path_put(tree, &path);
    if (ret == 0)
        dir_count(tx, tree, -1);
    return ret;
}

int
vmfs_dir_replace(struct vmfs_tx *tx, const struct vmfs_tree *tree, const char *name, size_t length, uint64_t inode,
                 uint32_t generation, uint8_t type)
{
    struct dir_place place;
    struct vmfs_path path;

    int ret = dir_find_name(tree, name, length, &path, &place, NULL);
    if (ret < 0)
        return ret;
    struct dir_leaf leaf = dir_leaf(tree, &path);
    dir_leaf_change(tx, &leaf, place.offset, (unsigned)sizeof(*place.entry));
    place.entry->inode = htole64(inode);
    place.entry->generation = htole32(generation);
    place.entry->type = type;
    vmfs_path_put(tree, &path);
    return 0;
}

int
vmfs_dir_destroy(struct vmfs_tx *tx, const struct vmfs_tree *tree)
{
    (void)tx;
    if (tree->inode->inode->dir_entries)
        return -ENOTEMPTY;
    /* removing the last entry gave the last block back */
    return tree->inode->inode->root.level || tree->inode->inode->root.count ? BOT_ECORRUPT : 0;
}
