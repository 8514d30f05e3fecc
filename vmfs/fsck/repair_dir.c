/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repair of directories: a directory with anything wrong in its tree gets a new one, with all entries that are left.
 *
 * Entries are taken from the inode and from every leaf that names the directory as its owner, so that a damaged node above them
 * costs nothing.  Names of inodes that are gone are left out.
 */
#include "vmfs/fsck/repair_private.h"

#include "base/scope.h"
#include "vmfs/fsck/salvage.h"
#include "base/siphash.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define LEAF_BYTES     (VMFS_NODE_BYTES * 3 / 4)        /* room for names to come */
#define BRANCHES       ((unsigned)(VMFS_NODE_BYTES / sizeof(struct vmfs_disk_dirbranch)) * 3 / 4)

/* --- reading ------------------------------------------------------------------------------------------------------------------ */

/* 'exact': only entries whose inode has the generation they name, as the leaf may be of an older directory in the same place. */
static void
read_entries(struct repair *r, const uint8_t *at, size_t bytes, bool exact, struct fsck_array *entries)
{
    const uint8_t *end = at + bytes;
    while (at < end) {
        const struct vmfs_disk_dirent *disk = (const struct vmfs_disk_dirent *)at;
        const struct fsck_inode *inode = fsck_inode_find(r->fsck, le64toh(disk->inode));
        at += sizeof *disk + disk->name_length;
        bool salvaged = inode && inode->generation == (uint32_t)r->sequence && !inode->entries;
        if (exact && !salvaged && (!inode || inode->generation != le32toh(disk->generation)))
            continue;
        struct repair_entry *entry = fsck_array_add(r->fsck, entries, sizeof *entry);
        if (!entry)
            return;
        entry->key = le64toh(disk->key);
        entry->inode = le64toh(disk->inode);
        entry->generation = le32toh(disk->generation);
        entry->type = disk->type;
        entry->length = disk->name_length;
        memcpy(entry->name, disk->name, disk->name_length);
    }
}

/* Calls for every node of 'dir' that is marked as in use and does not wait to be freed. */
static void
for_each_node(struct repair *r, uint64_t dir, void (*each)(struct repair *, const struct vmfs_disk_node *, bool exact, void *),
              void *arg)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    size_t count;
    const struct repair_node *nodes = repair_nodes_of(r, dir, &count);
    for (size_t i = 0; i < count; i++)
        if (nodes[i].type == VMFS_BLOCK_DIR && repair_get(r, nodes[i].block, VMFS_BLOCK_DIR, &node))
            each(r, &node, !nodes[i].referred, arg);
}

static void
read_leaf(struct repair *r, const struct vmfs_disk_node *node, bool exact, void *entries)
{
    if (!node->level)
        read_entries(r, node->body, le16toh(node->bytes), exact, entries);
}

void
repair_read_directory(struct repair *r, uint64_t dir, struct fsck_array *entries)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    if (!repair_get(r, dir + 1, VMFS_BLOCK_INODE, &inode) || !S_ISDIR(le32toh(inode.mode)))
        return;
    if (!inode.root.level)
        read_entries(r, inode.inline_area, le16toh(inode.root.bytes), false, entries);
    for_each_node(r, dir, read_leaf, entries);
}

void
repair_add_entry(struct repair *r, struct fsck_array *entries, const char *name, const struct fsck_inode *inode)
{
    struct repair_entry *entry = fsck_array_add(r->fsck, entries, sizeof *entry);
    if (!entry)
        return;
    entry->inode = inode->number;
    entry->generation = inode->generation;
    entry->type = IFTODT(inode->mode & S_IFMT);
    entry->length = (uint8_t)strlen(name);
    memcpy(entry->name, name, entry->length);
}

/* --- writing ------------------------------------------------------------------------------------------------------------------ */

static int
by_key(const void *a, const void *b)
{
    const struct repair_entry *x = a, *y = b;
    if (x->key != y->key)
        return x->key < y->key ? -1 : 1;
    if (x->length != y->length)
        return x->length - y->length;
    return memcmp(x->name, y->name, x->length);
}

/* Gives entries their keys in order and takes out names that are there already; returns the bytes they need. */
static size_t
order_entries(const uint8_t seed[16], struct fsck_array *entries)
{
    struct repair_entry *items = entries->items;
    size_t kept = 0, bytes = 0;
    for (size_t i = 0; i < entries->count; i++) {
        uint64_t hash = siphash24(seed, items[i].name, items[i].length) & ~(1ull << 63) & ~0xffull;
        items[i].key = hash < 256 ? hash + 256 : hash;
    }
    if (entries->count)
        qsort(items, entries->count, sizeof *items, by_key);
    for (size_t i = 0; i < entries->count; i++) {
        const struct repair_entry *before = kept ? &items[kept - 1] : NULL;
        bool collides = before && (before->key & ~0xffull) == items[i].key;
        if (collides && (before->key % 256 == 255 || (before->length == items[i].length &&
                                                      !memcmp(before->name, items[i].name, before->length))))
            continue;
        items[i].key += collides ? before->key % 256 + 1 : 0;
        items[kept] = items[i];
        bytes += sizeof(struct vmfs_disk_dirent) + items[kept++].length;
    }
    entries->count = kept;
    return bytes;
}

/* Packs entries from 'from' on into 'to', up to 'room' bytes; returns how many bytes, and in '*from' the next entry. */
static uint16_t
pack(const struct fsck_array *entries, size_t *from, uint8_t *to, size_t room, uint16_t *ret_count)
{
    const struct repair_entry *items = entries->items;
    size_t used = 0;
    for (*ret_count = 0; *from < entries->count; ++*from, ++*ret_count) {
        const struct repair_entry *entry = &items[*from];
        struct vmfs_disk_dirent *disk = (struct vmfs_disk_dirent *)(to + used);
        if (used + sizeof *disk + entry->length > room)
            break;
        *disk = (struct vmfs_disk_dirent){ .key = htole64(entry->key), .inode = htole64(entry->inode),
                                           .generation = htole32(entry->generation), .type = entry->type,
                                           .name_length = entry->length };
        memcpy(disk->name, entry->name, entry->length);
        used += sizeof *disk + entry->length;
    }
    return (uint16_t)used;
}

/* Writes a node and appends the branch that leads to it. */
static void
put_node(struct repair *r, struct vmfs_disk_node *node, uint64_t key, struct fsck_array *branches)
{
    uint64_t block = repair_take_item(r, VMFS_CHUNK_NODES);
    struct vmfs_disk_dirbranch *branch = fsck_array_add(r->fsck, branches, sizeof *branch);
    if (!block || !branch)
        return;
    node->header.block = htole64(block);
    repair_put(r, block, node);
    *branch = (struct vmfs_disk_dirbranch){ .key = htole64(key), .block = htole64(block) };
}

static void
put_leaves(struct repair *r, uint64_t dir, const struct fsck_array *entries, struct fsck_array *branches)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    const struct repair_entry *items = entries->items;
    for (size_t i = 0; i < entries->count && !r->error && !r->fsck->error;) {
        uint64_t key = i ? items[i].key : 0;
        uint16_t count;
        repair_new(r, 0, VMFS_BLOCK_DIR, dir, &node);
        node.bytes = htole16(pack(entries, &i, node.body, LEAF_BYTES, &count));
        node.count = htole16(count);
        put_node(r, &node, key, branches);
    }
}

/* Puts nodes over 'branches' until one leads to all; returns its level. */
static unsigned
put_branches(struct repair *r, uint64_t dir, struct fsck_array *branches)
{
    struct vmfs_disk_node node __attribute__((aligned(4096)));
    unsigned level = 0;
    while (branches->count > 1 && !r->error && !r->fsck->error) {
        struct fsck_array above = { 0 };
        const struct vmfs_disk_dirbranch *items = branches->items;
        level++;
        for (size_t i = 0; i < branches->count; i += BRANCHES) {
            size_t count = MIN_OF(branches->count - i, (size_t)BRANCHES);
            repair_new(r, 0, VMFS_BLOCK_DIR, dir, &node);
            node.level = htole16((uint16_t)level);
            node.count = htole16((uint16_t)count);
            memcpy(node.body, items + i, count * sizeof *items);
            ((struct vmfs_disk_dirbranch *)node.body)->key = 0;
            put_node(r, &node, le64toh(items[i].key), &above);
        }
        free(branches->items);
        *branches = above;
    }
    return level;
}

static void
free_node(struct repair *r, const struct vmfs_disk_node *node, bool exact, void *arg)
{
    (void)exact;
    (void)arg;
    (void)repair_mark_item(r, le64toh(node->header.block), false);
}

void
repair_write_directory(struct repair *r, uint64_t dir, struct fsck_array *entries)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    struct fsck_array branches = { 0 };
    if (!repair_get(r, dir + 1, VMFS_BLOCK_INODE, &inode))
        return;
    for_each_node(r, dir, free_node, NULL);
    size_t bytes = order_entries(inode.dir_seed, entries);
    memset(&inode.root, 0, sizeof inode.root);
    memset(inode.inline_area, 0, sizeof inode.inline_area);
    inode.dir_entries = htole64(entries->count);
    if (bytes <= sizeof inode.inline_area) {
        uint16_t count;
        size_t from = 0;
        inode.root.bytes = htole16(pack(entries, &from, inode.inline_area, sizeof inode.inline_area, &count));
        inode.root.count = htole16(count);
    } else {
        put_leaves(r, dir, entries, &branches);
        unsigned level = put_branches(r, dir, &branches);
        if (branches.count && !r->error) {
            inode.root.block = ((const struct vmfs_disk_dirbranch *)branches.items)->block;
            inode.root.level = htole16((uint16_t)(level + 1));
        }
    }
    free(branches.items);
    if (!r->error && !r->fsck->error)
        repair_put(r, dir + 1, &inode);
}

/* --- mending ------------------------------------------------------------------------------------------------------------------ */

/* Whether 'entry' of 'dir' stays; it is made to fit its inode. */
static bool
keep_entry(struct repair *r, uint64_t dir, struct repair_entry *entry)
{
    struct fsck_inode *inode = fsck_inode_find(r->fsck, entry->inode);
    if (!inode) {
        salvage_note_name(r, dir, entry);
        repair_did(r, true, "name", entry->inode, "directory %llu: \"%.*s\" is removed: its inode %llu is lost",
                   (unsigned long long)dir,
                   entry->length, (const char *)entry->name, (unsigned long long)entry->inode);
        return false;
    }
    if (inode->readable && entry->generation != inode->generation && !salvage_may_name(r, inode, entry->type)) {
        salvage_note_name(r, dir, entry);
        repair_did(r, true, "name", entry->inode, "directory %llu: \"%.*s\" is removed: its file is gone, and inode %llu is another one's",
                   (unsigned long long)dir, entry->length, (const char *)entry->name, (unsigned long long)entry->inode);
        return false;
    }
    bool is_dir = S_ISDIR(inode->mode);
    uint64_t home = inode->parent_too && inode->parent_hint == inode->parent_too ? inode->parent_too : inode->parent;
    if (is_dir && (inode->number == r->fsck->super.root_inode || (inode->parent_too && home != dir) || inode->placed ||
                   inode->number == r->cut)) {
        repair_did(r, false, "name", entry->inode, "directory %llu: \"%.*s\" is removed: directory %llu is elsewhere",
                   (unsigned long long)dir, entry->length, (const char *)entry->name, (unsigned long long)entry->inode);
        return false;
    }
    inode->placed = is_dir;
    if (inode->readable) {
        entry->generation = inode->generation;
        entry->type = IFTODT(inode->mode & S_IFMT);
    }
    return true;
}

static void
rebuild(struct repair *r, uint64_t dir)
{
    struct vmfs_disk_inode inode __attribute__((aligned(4096)));
    struct fsck_array entries = { 0 };
    struct fsck_inode *self = fsck_inode_find(r->fsck, dir);
    if (!self || self->rebuilt || !repair_get(r, dir + 1, VMFS_BLOCK_INODE, &inode))
        return;
    self->rebuilt = true;
    repair_read_directory(r, dir, &entries);
    struct repair_entry *items = entries.items;
    uint64_t had = le64toh(inode.dir_entries), found = entries.count;
    size_t kept = 0;
    for (size_t i = 0; i < entries.count; i++)
        if (keep_entry(r, dir, &items[i]))
            items[kept++] = items[i];
    entries.count = kept;
    repair_write_directory(r, dir, &entries);
    free(entries.items);
    repair_did(r, found < had, "directory", dir, "directory %llu is rebuilt with %zu entries; %llu are lost",
               (unsigned long long)dir,
               kept, (unsigned long long)(found < had ? had - found : 0));
}

/* A directory of a loop of directories that lead to each other and not to the root, or 0.  Who comes to where he was himself has found
 * one; where another one was he need not go on. */
static uint64_t
find_loop(struct repair *r)
{
    const struct fsck_inode *inodes = r->fsck->inodes.items;
    CLEANUP_FREE size_t *been = calloc(r->fsck->inodes.count + 1, sizeof *been);
    if (!been) {
        r->error = -ENOMEM;
        return 0;
    }
    for (size_t i = 0; i < r->fsck->inodes.count; i++) {
        const struct fsck_inode *at = &inodes[i];
        while (at && at->parent && !been[at - inodes]) {
            been[at - inodes] = i + 1;
            at = fsck_inode_find(r->fsck, at->parent);
        }
        if (at && at->parent && been[at - inodes] == i + 1 && at->number != r->fsck->super.root_inode)
            return at->number;
    }
    return 0;
}

static bool
is_of_directory(const struct repair *r, const struct fsck_note *note)
{
    static const char *const codes[] = { "node-range", "node-level", "branch-order", "node-empty", "entry-hash", "entry-dangling",
                                         "entry-mismatch", "entry-place", "dir-count", "block-of-another" };
    const struct fsck_inode *inode = fsck_inode_find(r->fsck, note->inode);
    if (!inode || !inode->readable || !S_ISDIR(inode->mode))
        return false;
    for (size_t i = 0; i < ARRAY_SIZE(codes); i++)
        if (!strcmp(note->code, codes[i]))
            return true;
    return note->type == VMFS_BLOCK_DIR;
}

void
repair_directories(struct repair *r)
{
    struct fsck_array *inodes = &r->fsck->inodes;
    uint64_t last = 0;
    for (size_t i = 0; i < r->fsck->notes.count && !r->error; i++) {
        const struct fsck_note *note = repair_note(r, i);
        if (note->inode != last && is_of_directory(r, note))
            rebuild(r, last = note->inode);
    }
    for (size_t i = 0; i < inodes->count && !last && !r->error; i++) {
        const struct fsck_inode *inode = (const struct fsck_inode *)inodes->items + i;
        if (!inode->parent_too && !(inode->number == r->fsck->super.root_inode && inode->parent))
            continue;
        rebuild(r, last = inode->parent);
        if (inode->parent_too && inode->parent_too != inode->parent)
            rebuild(r, inode->parent_too);
    }
    r->cut = last || !repair_found(r, "dir-loop", 0) ? 0 : find_loop(r);
    if (r->cut)
        rebuild(r, fsck_inode_find(r->fsck, r->cut)->parent);
    r->cut = 0;
}
