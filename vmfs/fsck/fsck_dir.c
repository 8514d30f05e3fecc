/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Directories: their trees, that every entry names an inode as it is, link counts, that everything hangs on the root. */
#include "vmfs/fsck/fsck_private.h"

#include "base/scope.h"
#include "base/siphash.h"
#include "vmfs/fsck/fsck_overlay.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define DIRECTORIES_AHEAD 16u

struct dir_walk {
    struct fsck *fsck;
    struct fsck_inode *dir;
    uint8_t seed[16];
    uint64_t entries;
};

static uint8_t
type_of_mode(uint32_t mode)
{
    return IFTODT(mode & S_IFMT);
}

/* The key an entry must have but for its collision index (format.h, struct vmfs_disk_dirent). */
static uint64_t
key_of_name(const struct dir_walk *walk, const uint8_t *name, size_t length)
{
    uint64_t key = siphash24(walk->seed, name, length) & ~(1ull << 63) & ~0xffull;
    return key < 256 ? key + 256 : key;
}

static void
check_entry(struct dir_walk *walk, const struct vmfs_disk_dirent *entry)
{
    struct fsck *fsck = walk->fsck;
    uint64_t dir = walk->dir->number, number = le64toh(entry->inode);
    int length = entry->name_length;
    const char *name = (const char *)entry->name;
    walk->entries++;
    if ((le64toh(entry->key) & ~0xffull) != key_of_name(walk, entry->name, entry->name_length))
        fsck_tell(fsck, FSCK_ERROR, "entry-hash", 0, dir, "directory %llu: entry \"%.*s\" is not where its name belongs",
                  (unsigned long long)dir, length, name);
    struct fsck_inode *inode = fsck_inode_find(fsck, number);
    if (!inode) {
        fsck_dangling(fsck, number, dir);
        fsck_tell(fsck, FSCK_ERROR, "entry-dangling", 0, dir, "directory %llu: entry \"%.*s\" names inode %llu, which is not in use",
                  (unsigned long long)dir, length, name, (unsigned long long)number);
        return;
    }
    inode->entries++;
    if (!inode->readable)
        return;
    inode->meant += inode->generation == le32toh(entry->generation);
    if (inode->generation != le32toh(entry->generation) || type_of_mode(inode->mode) != entry->type)
        fsck_tell(fsck, FSCK_ERROR, "entry-mismatch", 0, dir,
                  "directory %llu: entry \"%.*s\" says inode %llu has generation %u and type %u, it has %u and %u",
                  (unsigned long long)dir, length, name, (unsigned long long)number, le32toh(entry->generation), entry->type,
                  inode->generation, type_of_mode(inode->mode));
    if (!S_ISDIR(inode->mode))
        return;
    walk->dir->subdirs++;
    if (inode->parent || number == fsck->super.root_inode)
        fsck_tell(fsck, FSCK_ERROR, "dir-linked-twice", 0, number, "directory %llu is in directory %llu and in %llu",
                  (unsigned long long)number, (unsigned long long)inode->parent, (unsigned long long)dir);
    inode->parent_too = inode->parent;
    inode->parent = dir;
}

/* The entries in 'bytes' of a leaf; sorted and whole, as vmfs_block_check() has seen to. */
static void
check_entries(struct dir_walk *walk, const uint8_t *at, size_t bytes, uint64_t low, uint64_t high)
{
    const uint8_t *end = at + bytes;
    while (at < end) {
        const struct vmfs_disk_dirent *entry = (const struct vmfs_disk_dirent *)at;
        uint64_t key = le64toh(entry->key);
        if (key < low || key >= high)
            fsck_tell(walk->fsck, FSCK_ERROR, "entry-place", 0, walk->dir->number,
                      "directory %llu: entry \"%.*s\" is outside of its node's range", (unsigned long long)walk->dir->number,
                      (int)entry->name_length, (const char *)entry->name);
        check_entry(walk, entry);
        at += sizeof *entry + entry->name_length;
    }
}

static void
check_dir_node(struct dir_walk *walk, uint64_t block, unsigned level, uint64_t low, uint64_t high)
{
    struct fsck *fsck = walk->fsck;
    uint64_t dir = walk->dir->number;
    if (!fsck_item_in_range(fsck, block)) {
        fsck_tell(fsck, FSCK_ERROR, "node-range", block, dir, "directory %llu: tree leads to block %llu, which cannot be a node",
                  (unsigned long long)dir, (unsigned long long)block);
        return;
    }
    fsck_refer(fsck, block, dir, FSCK_CLAIM_FIXED);
    CLEANUP_FREE struct vmfs_disk_node *node = aligned_alloc(4096, sizeof *node);
    if (!node) {
        fsck->error = -ENOMEM;
        return;
    }
    if (!fsck_block(fsck, block, VMFS_BLOCK_DIR, dir, dir, node))
        return;
    if (!fsck_is_new(fsck, block)) {
        fsck_tell(fsck, FSCK_ERROR, "node-range", block, dir, "directory %llu: its tree has node %llu twice",
                  (unsigned long long)dir, (unsigned long long)block);
        return;
    }
    if (le16toh(node->level) != level) {
        fsck_tell(fsck, FSCK_ERROR, "node-level", block, dir, "directory %llu: node %llu has level %u, its parent says %u",
                  (unsigned long long)dir, (unsigned long long)block, le16toh(node->level), level);
        return;
    }
    if (!node->count)
        fsck_tell(fsck, FSCK_ERROR, "node-empty", block, dir, "directory %llu: node %llu has no entries", (unsigned long long)dir,
                  (unsigned long long)block);
    if (level == 0) {
        check_entries(walk, node->body, le16toh(node->bytes), low, high);
        return;
    }
    const struct vmfs_disk_dirbranch *branches = (const struct vmfs_disk_dirbranch *)node->body;
    unsigned count = le16toh(node->count);
    for (unsigned i = 0; i < count && !fsck->error; i++) {
        if (i + FSCK_NODES_AHEAD < count)
            overlay_ahead(fsck->queue, le64toh(branches[i + FSCK_NODES_AHEAD].block));
        uint64_t first = i ? le64toh(branches[i].key) : low;
        uint64_t end = i + 1 < count ? le64toh(branches[i + 1].key) : high;
        if (first < low || end > high || first >= end)
            fsck_tell(fsck, FSCK_ERROR, "branch-order", block, dir, "directory %llu: node %llu: branch %u is out of order",
                      (unsigned long long)dir, (unsigned long long)block, i);
        else
            check_dir_node(walk, le64toh(branches[i].block), level - 1, first, end);
    }
}

static void
check_directory(struct fsck *fsck, struct fsck_inode *dir, const struct vmfs_disk_inode *disk)
{
    struct dir_walk walk = { .fsck = fsck, .dir = dir };
    unsigned level = le16toh(disk->root.level);
    memcpy(walk.seed, disk->dir_seed, sizeof walk.seed);
    fsck->result->directories++;
    if (disk->root.birth)
        fsck_tell(fsck, FSCK_ERROR, "root-birth", 0, dir->number, "directory %llu: its tree has a birth", (unsigned long long)dir->number);
    if (level)
        check_dir_node(&walk, le64toh(disk->root.block), level - 1, 0, UINT64_MAX);
    else
        check_entries(&walk, disk->inline_area, le16toh(disk->root.bytes), 0, UINT64_MAX);
    if (walk.entries != le64toh(disk->dir_entries))
        fsck_tell(fsck, FSCK_ERROR, "dir-count", 0, dir->number,
                  "directory %llu: %llu entries are recorded, %llu were found", (unsigned long long)dir->number,
                  (unsigned long long)le64toh(disk->dir_entries), (unsigned long long)walk.entries);
}

/* Link counts: of a directory 2 and one for each directory in it, of others their entries. */
static void
check_links(struct fsck *fsck, const struct fsck_inode *inode)
{
    bool dir = S_ISDIR(inode->mode);
    bool linked = inode->entries || inode->number == fsck->super.root_inode;
    uint64_t expected = dir && linked ? 2 + inode->subdirs : inode->entries;
    if (inode->readable && inode->nlink != expected)
        fsck_tell(fsck, FSCK_ERROR, "inode-links", 0, inode->number, "inode %llu: %u links are recorded, %llu were found",
                  (unsigned long long)inode->number, inode->nlink, (unsigned long long)expected);
}

/* A directory says which one it is in; the root is in itself. */
static void
check_parent(struct fsck *fsck, const struct fsck_inode *inode)
{
    uint64_t parent = inode->number == fsck->super.root_inode ? inode->number : inode->parent;
    if (inode->readable && S_ISDIR(inode->mode) && parent && inode->parent_hint != parent)
        fsck_tell(fsck, FSCK_ERROR, "dir-parent", 0, inode->number, "directory %llu is in directory %llu but says %llu",
                  (unsigned long long)inode->number, (unsigned long long)parent, (unsigned long long)inode->parent_hint);
}

/* Whether 'inode' hangs on the root: upwards it must come to it, or to one of which it is known.  None is walked over twice. */
static bool
reaches_root(const struct fsck *fsck, struct fsck_inode *inode)
{
    struct fsck_inode *at = inode;
    while (at && !at->hangs) {
        at->hangs = FSCK_HANGS_NOT;             /* a loop comes back here */
        if (at->number == fsck->super.root_inode)
            at->hangs = FSCK_HANGS;
        else
            at = at->parent ? fsck_inode_find(fsck, at->parent) : NULL;
    }
    for (; at && at->hangs == FSCK_HANGS && inode != at; inode = fsck_inode_find(fsck, inode->parent))
        inode->hangs = FSCK_HANGS;
    return at && at->hangs == FSCK_HANGS;
}

static bool
is_directory(const struct fsck_inode *inode)
{
    return inode->readable && S_ISDIR(inode->mode);
}

static void
check_directories(struct fsck *fsck)
{
    struct vmfs_disk_inode disk __attribute__((aligned(4096)));
    struct fsck_inode *inodes = fsck->inodes.items;
    size_t ahead = 0, count = fsck->inodes.count;
    for (size_t i = 0, told = 0, done = 0; i < count && !fsck->error; i++) {
        fsck_progress(fsck, 5, "directories", i, count);
        if (!is_directory(&inodes[i]))
            continue;
        for (; ahead < count && told < done + DIRECTORIES_AHEAD; ahead++)
            if (is_directory(&inodes[ahead])) {
                overlay_ahead(fsck->queue, inodes[ahead].number + 1);
                told++;
            }
        done++;
        if (fsck_block(fsck, inodes[i].number + 1, VMFS_BLOCK_INODE, inodes[i].number, inodes[i].number, &disk))
            check_directory(fsck, &inodes[i], &disk);
    }
}

void
fsck_directories(struct fsck *fsck)
{
    struct fsck_inode *inodes = fsck->inodes.items;
    struct fsck_inode *root = fsck_inode_find(fsck, fsck->super.root_inode);
    if (!root)
        fsck_dangling(fsck, fsck->super.root_inode, 0);
    if (!root || !is_directory(root))
        fsck_tell(fsck, FSCK_ERROR, "root-missing", 0, fsck->super.root_inode, "the root directory (inode %llu) is missing",
                  (unsigned long long)fsck->super.root_inode);
    check_directories(fsck);
    for (size_t i = 0; i < fsck->inodes.count; i++) {
        check_links(fsck, &inodes[i]);
        check_parent(fsck, &inodes[i]);
        if (is_directory(&inodes[i]) && inodes[i].parent && !reaches_root(fsck, &inodes[i]))
            fsck_tell(fsck, FSCK_ERROR, "dir-loop", 0, inodes[i].number, "directory %llu is not connected to the root",
                      (unsigned long long)inodes[i].number);
    }
}
