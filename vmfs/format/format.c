/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Checks of metadata blocks.
 *
 * Whatever comes from a LUN goes through vmfs_block_check() before anybody looks into it.  The order of the checks is the
 * order of trust:
 *
 *      magic      is it a block of ours at all?
 *      checksum   is it whole?  (place and coverage of the checksum are the same in every version)
 *      version    do we know what the rest means?
 *      address    was it written for this place?
 *      volume     ... of this volume?
 *      type       is it what the reference to it says?
 *      owner      can a block of this type, for this owner, stand here?
 *      fields     each in its range, lists sorted, what is reserved zero
 *
 * Not looked at: free room behind the entries of nodes, tables and lists (stale bytes may stay there), contents of overflow
 * blocks and of extended attributes (name.c and fsck know them), bodies of journal blocks (journal.c).  Whether references
 * between blocks fit together is what the users of a block, and fsck, find out.
 *
 * vmfs_super_fields_check() in super.c does the fields of a superblock.
 */
#include "vmfs/core.h"

#include "base/crc32c.h"
#include "vmfs/format/partial.h"
#include "base/scope.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"
#include "vmfs/inode/xattr.h"

#include <assert.h>
#include <dirent.h>
#include <endian.h>
#include <string.h>
#include <sys/stat.h>

#define CRC_AT offsetof(struct vmfs_disk_header, crc)

/* A block being checked. */
struct check {
    const struct vmfs_super *super;
    const struct vmfs_disk_header *header;
    uint64_t block;
    const char *why;
};

/* Notes what is wrong (the first time) and returns BOT_ECORRUPT. */
static int
bad(struct check *c, const char *why)
{
    if (!c->why)
        c->why = why;
    return BOT_ECORRUPT;
}

#define REQUIRE(c, condition, why)                                                                                      \
    do {                                                                                                                \
        if (!(condition))                                                                                               \
            return bad((c), (why));                                                                                     \
    } while (0)

/* Whether a block is zero after the 'size' bytes of its struct. */
static bool
rest_is_zero(const struct check *c, size_t size)
{
    return vmfs_is_zero((const uint8_t *)c->header + size, VMFS_BLOCK_BYTES - size);
}

static bool
node_or_none(const struct check *c, __le64 block)
{
    return block == 0 || vmfs_node_is_valid(c->super, le64toh(block));
}

static bool
inode_or_none(const struct check *c, __le64 inode)
{
    return inode == 0 || vmfs_inode_is_valid(c->super, le64toh(inode));
}

static uint64_t
mask_full(const struct vmfs_super *super)
{
    uint32_t units = 1u << (super->cluster_shift - VMFS_BLOCK_SHIFT);
    return units == 64 ? UINT64_MAX : (1ull << units) - 1;
}

/* A list reference is empty as a whole, or has both ends.  (A free queue may keep its last block without entries.) */
static int
check_list_ref(struct check *c, __le64 head, __le64 tail, __le64 entries)
{
    REQUIRE(c, (head == 0) == (tail == 0), "list with one end only");
    REQUIRE(c, node_or_none(c, head), "list head out of range");
    REQUIRE(c, node_or_none(c, tail), "list tail out of range");
    REQUIRE(c, head != 0 || entries == 0, "entries in an empty list");
    return 0;
}

/* --- the volume's and the slots' blocks ------------------------------------------------------------------------------------ */

static int
check_volume(struct check *c)
{
    const struct vmfs_disk_volume *volume = (const void *)c->header;
    uint64_t begun = le64toh(volume->groups_begun);
    REQUIRE(c, begun >= 1 && begun <= c->super->group_count, "groups begun");
    REQUIRE(c, rest_is_zero(c, sizeof *volume), "rest of the volume block");
    return 0;
}

static int
check_slot(struct check *c)
{
    const struct vmfs_disk_slot *slot = (const void *)c->header;
    int err = check_list_ref(c, slot->queue_head, slot->queue_tail, slot->queue_entries);
    if (err)
        return err;
    REQUIRE(c, inode_or_none(c, slot->orphan_head), "first orphan out of range");
    REQUIRE(c, (slot->orphan_head == 0) == (slot->orphan_count == 0), "number of orphans");
    REQUIRE(c, node_or_none(c, slot->reserve_head), "reserve out of range");
    REQUIRE(c, slot->reserve_head != 0 || slot->reserve_clusters == 0, "reserve without a list");
    REQUIRE(c, rest_is_zero(c, sizeof *slot), "rest of the slot block");
    return 0;
}

static int
check_known(struct check *c)
{
    const struct vmfs_disk_known *known = (const void *)c->header;
    REQUIRE(c, !known->incarnation == !known->features, "incarnation of a note");
    REQUIRE(c, rest_is_zero(c, sizeof *known), "rest of a note of the size");
    return 0;
}

/* --- groups ------------------------------------------------------------------------------------------------------------------- */

static bool
bit_is_set(const uint8_t *bits, uint32_t n)
{
    return bits[n / 8] >> (n % 8) & 1;
}

/* Checks the bits of a group: that of the first cluster is 'first', those beyond the group are 0. */
static int
check_bits(struct check *c, bool first)
{
    const struct vmfs_disk_bitmap *bitmap = (const void *)c->header;
    uint32_t clusters = c->super->group_clusters;
    REQUIRE(c, bit_is_set(bitmap->bits, 0) == first, "bit of the group's first cluster");
    for (; clusters % 8; clusters++)
        REQUIRE(c, !bit_is_set(bitmap->bits, clusters), "bits beyond the group");
    REQUIRE(c, vmfs_is_zero(bitmap->bits + clusters / 8, sizeof bitmap->bits - clusters / 8), "bits beyond the group");
    return 0;
}

static int
check_summary(struct check *c)
{
    const struct vmfs_disk_summary *summary = (const void *)c->header;
    uint64_t clusters = c->super->group_clusters, free_clusters = le32toh(summary->clusters_free);
    uint64_t chunks = clusters - 1 - free_clusters;
    REQUIRE(c, le32toh(summary->clusters) == clusters, "clusters of the group");
    REQUIRE(c, free_clusters < clusters, "free clusters");
    REQUIRE(c, le32toh(summary->inode_items_free) <= chunks * vmfs_chunk_items(c->super, VMFS_CHUNK_INODES), "free inodes");
    REQUIRE(c, le32toh(summary->node_items_free) <= chunks * vmfs_chunk_items(c->super, VMFS_CHUNK_NODES), "free nodes");
    uint64_t inode_chunks = le32toh(summary->inode_chunks), most = c->super->incompat & VMFS_INCOMPAT_INODE_COUNT ? chunks : 0;
    REQUIRE(c, inode_chunks <= most, "chunks of inodes");
    REQUIRE(c, !summary->mirror_slots || (vmfs_has_mirror(c->super) && le32toh(summary->mirror_slots) < c->super->mirror.area_clusters),
            "mirror slots");
    REQUIRE(c, le32toh(summary->mirror_lent) <= le32toh(summary->mirror_slots), "lent mirror slots");
    REQUIRE(c, (le32toh(summary->flags) & ~VMFS_SUMMARY_MIRRORED) == 0, "flags of the summary");
    REQUIRE(c, le32toh(summary->set_aside) <= clusters / 2, "clusters set aside");
    size_t size = c->super->incompat & VMFS_INCOMPAT_FULL_MIRROR ? offsetof(struct vmfs_disk_summary, reserved)
                                                                 : offsetof(struct vmfs_disk_summary, mirror_lent);
    REQUIRE(c, rest_is_zero(c, size), "rest of the summary");
    return 0;
}

static int
check_chunk(struct check *c)
{
    const struct vmfs_disk_chunk *chunk = (const void *)c->header;
    uint32_t kind = le32toh(chunk->kind), items = le32toh(chunk->items);
    REQUIRE(c, kind == VMFS_CHUNK_INODES || kind == VMFS_CHUNK_NODES, "kind of chunk");
    REQUIRE(c, items == vmfs_chunk_items(c->super, kind), "items of the chunk");
    REQUIRE(c, le64toh(chunk->used) >> items == 0, "used items beyond the chunk");
    REQUIRE(c, rest_is_zero(c, sizeof *chunk), "rest of the chunk header");
    return 0;
}

/* --- extents ------------------------------------------------------------------------------------------------------------------ */

static int
check_extents(struct check *c, const struct vmfs_disk_extent *extent, unsigned count)
{
    uint64_t full = mask_full(c->super), end = 0, limit = (uint64_t)INT64_MAX >> c->super->cluster_shift;
    for (unsigned i = 0; i < count; i++) {
        uint64_t base = vmfs_base_of(c->super, &extent[i]);
        uint64_t logical = le64toh(extent[i].logical), mask = vmfs_units_of(c->super, &extent[i]);
        uint32_t length = le32toh(extent[i].length);
        REQUIRE(c, length > 0, "extent of length 0");
        REQUIRE(c, logical <= limit && length <= limit - logical, "extent beyond the largest file");
        REQUIRE(c, i == 0 || logical >= end, "extents not sorted or overlapping");
        REQUIRE(c, vmfs_clusters_are_valid(c->super, vmfs_physical_of(c->super, &extent[i]), length), "extent's place on the volume");
        REQUIRE(c, (mask & ~full) == 0, "extent's mask is too long");
        REQUIRE(c, length == 1 || mask == 0 || mask == full, "mask of an extent longer than a cluster");
        REQUIRE(c, !base || (mask != 0 && mask != full && vmfs_base_birth(base) &&
                             vmfs_clusters_are_valid(c->super, vmfs_base_cluster(base), 1)), "extent's base");
        end = logical + length;
    }
    return 0;
}

static int
check_branches(struct check *c, const struct vmfs_disk_branch *branch, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        uint64_t logical = le64toh(branch[i].logical), block = le64toh(branch[i].block);
        REQUIRE(c, i == 0 ? logical == 0 : logical > le64toh(branch[i - 1].logical), "branches not sorted");
        REQUIRE(c, logical <= (uint64_t)INT64_MAX >> c->super->cluster_shift, "branch beyond the largest file");
        REQUIRE(c, vmfs_node_is_valid(c->super, block) && block != c->block, "branch out of range");
        REQUIRE(c, branch[i].reserved == 0, "reserved field of a branch");
    }
    return 0;
}

static int
check_extent_node(struct check *c)
{
    const struct vmfs_disk_node *node = (const void *)c->header;
    unsigned level = le16toh(node->level), count = le16toh(node->count);
    REQUIRE(c, level <= VMFS_LEVEL_MAX, "level of a node");
    REQUIRE(c, node->bytes == 0 && node->reserved == 0, "reserved field of a node");
    if (level == 0) {
        REQUIRE(c, count <= VMFS_EXTENTS_MAX, "number of extents");
        return check_extents(c, (const void *)node->body, count);
    }
    REQUIRE(c, count >= 1 && count <= VMFS_BRANCHES_MAX, "number of branches");
    return check_branches(c, (const void *)node->body, count);
}

/* --- directories -------------------------------------------------------------------------------------------------------------- */

static bool
dirent_type_is_valid(uint8_t type)
{
    return type == DT_REG || type == DT_DIR || type == DT_LNK || type == DT_FIFO || type == DT_SOCK || type == DT_CHR
        || type == DT_BLK;
}

static bool
name_is_valid(const uint8_t *name, size_t length)
{
    if (length == 0 || memchr(name, '/', length) || memchr(name, 0, length))
        return false;
    return !(name[0] == '.' && (length == 1 || (length == 2 && name[1] == '.')));
}

/* Checks 'count' entries packed into exactly 'bytes' bytes at 'from'. */
static int
check_dirents(struct check *c, const uint8_t *from, size_t bytes, unsigned count)
{
    uint64_t last = 0;
    size_t at = 0;
    for (unsigned i = 0; i < count; i++) {
        const struct vmfs_disk_dirent *entry = (const void *)(from + at);
        REQUIRE(c, bytes - at >= sizeof *entry, "directory entries run over their end");
        size_t length = entry->name_length;
        REQUIRE(c, bytes - at - sizeof *entry >= length, "directory entries run over their end");
        uint64_t key = le64toh(entry->key);
        REQUIRE(c, key >= 256 && key <= INT64_MAX, "key of a directory entry");
        REQUIRE(c, i == 0 || key > last, "directory entries not sorted");
        REQUIRE(c, vmfs_inode_is_valid(c->super, le64toh(entry->inode)), "inode of a directory entry");
        REQUIRE(c, dirent_type_is_valid(entry->type), "type of a directory entry");
        REQUIRE(c, name_is_valid(entry->name, length), "name of a directory entry");
        last = key;
        at += sizeof *entry + length;
    }
    REQUIRE(c, at == bytes, "length of the directory entries");
    return 0;
}

static int
check_dir_node(struct check *c)
{
    const struct vmfs_disk_node *node = (const void *)c->header;
    unsigned level = le16toh(node->level), count = le16toh(node->count), bytes = le16toh(node->bytes);
    REQUIRE(c, level <= VMFS_LEVEL_MAX, "level of a node");
    REQUIRE(c, node->reserved == 0, "reserved field of a node");
    if (level == 0) {
        REQUIRE(c, bytes <= VMFS_NODE_BYTES, "length of the directory entries");
        return check_dirents(c, node->body, bytes, count);
    }
    const struct vmfs_disk_dirbranch *branch = (const void *)node->body;
    REQUIRE(c, bytes == 0, "reserved field of a node");
    REQUIRE(c, count >= 1 && count <= VMFS_NODE_BYTES / sizeof *branch, "number of branches");
    for (unsigned i = 0; i < count; i++) {
        uint64_t key = le64toh(branch[i].key), block = le64toh(branch[i].block);
        REQUIRE(c, i == 0 ? key == 0 : key > le64toh(branch[i - 1].key), "branches not sorted");
        REQUIRE(c, key <= INT64_MAX, "branch beyond the largest key");
        REQUIRE(c, vmfs_node_is_valid(c->super, block) && block != c->block, "branch out of range");
    }
    return 0;
}

/* --- snapshots and lists ------------------------------------------------------------------------------------------------------ */

/* Checks the root of a tree that is in nodes, or empty. */
static int
check_root_in_node(struct check *c, const struct vmfs_disk_root *root)
{
    unsigned level = le16toh(root->level);
    REQUIRE(c, level <= VMFS_LEVEL_MAX + 1, "level of a root");
    REQUIRE(c, root->count == 0 && root->bytes == 0, "inline entries of a root that is not inline");
    REQUIRE(c, vmfs_is_zero(root->reserved, sizeof root->reserved), "reserved field of a root");
    if (level == 0)
        REQUIRE(c, root->block == 0 && root->birth == 0, "root without a level");
    else
        REQUIRE(c, vmfs_node_is_valid(c->super, le64toh(root->block)), "root out of range");
    return 0;
}

static int
check_snapshot(struct check *c, const struct vmfs_disk_snapshot *snapshot)
{
    int err = check_root_in_node(c, &snapshot->root);
    if (err)
        return err;
    err = check_list_ref(c, snapshot->dead.head, snapshot->dead.tail, snapshot->dead.entries);
    if (err)
        return err;
    size_t length = strnlen((const char *)snapshot->name, sizeof snapshot->name);
    REQUIRE(c, snapshot->epoch != 0, "epoch of a snapshot");
    REQUIRE(c, (le32toh(snapshot->flags) & ~VMFS_SNAPSHOT_DELETED) == 0, "flags of a snapshot");
    REQUIRE(c, le64toh(snapshot->size) <= INT64_MAX, "size of a snapshot");
    REQUIRE(c, snapshot->reserved == 0, "reserved field of a snapshot");
    REQUIRE(c, length >= 1 && length < sizeof snapshot->name, "name of a snapshot");
    REQUIRE(c, vmfs_is_zero(snapshot->name + length, sizeof snapshot->name - length), "name of a snapshot");
    REQUIRE(c, !memchr(snapshot->name, '/', length), "name of a snapshot");
    return 0;
}

static int
check_snapshots(struct check *c)
{
    const struct vmfs_disk_snapshots *table = (const void *)c->header;
    unsigned count = le32toh(table->count);
    REQUIRE(c, node_or_none(c, table->next) && le64toh(table->next) != c->block, "next part of the snapshot table");
    REQUIRE(c, count <= VMFS_SNAPSHOTS_MAX, "number of snapshots");
    REQUIRE(c, table->reserved == 0 && vmfs_is_zero(table->unused, sizeof table->unused), "reserved field of a snapshot table");
    for (unsigned i = 0; i < count; i++) {
        int err = check_snapshot(c, &table->entry[i]);
        if (err)
            return err;
        REQUIRE(c, i == 0 || le32toh(table->entry[i].epoch) > le32toh(table->entry[i - 1].epoch), "snapshots not sorted");
    }
    return 0;
}

static int
check_run(struct check *c, const struct vmfs_disk_run *run)
{
    uint64_t start = le64toh(run->start);
    uint32_t count = le32toh(run->count);
    REQUIRE(c, run->reserved == 0, "reserved field of a run");
    switch (le32toh(run->kind)) {
    case VMFS_RUN_CLUSTERS:
        REQUIRE(c, vmfs_clusters_are_valid(c->super, start, count), "run of clusters out of range");
        return 0;
    case VMFS_RUN_NODE:
        REQUIRE(c, count == 1 && vmfs_node_is_valid(c->super, start), "node in a list out of range");
        return 0;
    case VMFS_RUN_INODE:
        REQUIRE(c, count == 1 && vmfs_inode_is_valid(c->super, start), "inode in a list out of range");
        return 0;
    default:
        return bad(c, "kind of a run");
    }
}

static int
check_list(struct check *c)
{
    const struct vmfs_disk_list *list = (const void *)c->header;
    unsigned first = le32toh(list->first), count = le32toh(list->count);
    REQUIRE(c, node_or_none(c, list->next) && le64toh(list->next) != c->block, "next block of a list");
    REQUIRE(c, first <= count && count <= VMFS_LIST_RUNS_MAX, "number of runs in a list");
    REQUIRE(c, vmfs_is_zero(list->unused, sizeof list->unused), "reserved field of a list");
    for (unsigned i = first; i < count; i++) {
        int err = check_run(c, &list->run[i]);
        if (err)
            return err;
    }
    return 0;
}

/* --- inodes ------------------------------------------------------------------------------------------------------------------- */

static int
check_inode_root(struct check *c, const struct vmfs_disk_inode *inode, mode_t type)
{
    const struct vmfs_disk_root *root = &inode->root;
    unsigned count = le16toh(root->count), bytes = le16toh(root->bytes);
    if (root->level != 0 && (type == S_IFREG || type == S_IFDIR))
        return check_root_in_node(c, root);
    REQUIRE(c, root->level == 0 && root->block == 0 && root->birth == 0, "root without a level");
    REQUIRE(c, vmfs_is_zero(root->reserved, sizeof root->reserved), "reserved field of a root");
    if (type == S_IFREG) {
        REQUIRE(c, bytes == 0 && count <= VMFS_INLINE_EXTENTS_MAX, "number of inline extents");
        return check_extents(c, (const void *)inode->inline_area, count);
    }
    if (type == S_IFDIR) {
        REQUIRE(c, bytes <= VMFS_INODE_INLINE_BYTES, "length of the directory entries");
        return check_dirents(c, inode->inline_area, bytes, count);
    }
    REQUIRE(c, count == 0 && bytes == 0, "root of an inode without a tree");
    return 0;
}

static int
check_inode_snapshots(struct check *c, const struct vmfs_disk_inode *inode, mode_t type)
{
    REQUIRE(c, node_or_none(c, inode->snapshots), "snapshot table out of range");
    REQUIRE(c, inode->snapshots != 0 || inode->snapshot_count == 0, "snapshots without a table");
    REQUIRE(c, inode_or_none(c, inode->origin_inode), "origin of a clone out of range");
    REQUIRE(c, inode->origin_inode != 0 || (inode->origin_generation == 0 && inode->origin_epoch == 0),
            "origin's epoch without an origin");
    REQUIRE(c, le32toh(inode->origin_epoch) <= le32toh(inode->shared_epoch), "shared epoch below the origin's");
    REQUIRE(c, inode->shared_epoch == 0 || le32toh(inode->shared_epoch) < le32toh(inode->epoch), "shared epoch");
    REQUIRE(c, inode->rollback_epoch == 0 || (type == S_IFREG && le32toh(inode->rollback_epoch) < le32toh(inode->epoch)),
            "epoch of a rollback");
    REQUIRE(c, type == S_IFREG || (inode->snapshots == 0 && inode->origin_inode == 0 && inode->dead.head == 0),
            "snapshots of what is no file");
    return check_list_ref(c, inode->dead.head, inode->dead.tail, inode->dead.entries);
}

static int
check_symlink(struct check *c, const struct vmfs_disk_inode *inode)
{
    uint64_t size = le64toh(inode->size);
    REQUIRE(c, size >= 1 && size < 4096, "length of a symlink");
    REQUIRE(c, (size > VMFS_INODE_INLINE_BYTES) == (inode->overflow_block != 0), "rest of a symlink");
    REQUIRE(c, !memchr(inode->inline_area, 0, MIN_OF(size, (uint64_t)VMFS_INODE_INLINE_BYTES)), "text of a symlink");
    return 0;
}

static bool
mode_is_valid(uint32_t mode)
{
    if (mode & ~(uint32_t)(S_IFMT | 07777))
        return false;
    switch (mode & S_IFMT) {
    case S_IFREG: case S_IFDIR: case S_IFLNK: case S_IFIFO: case S_IFSOCK: case S_IFCHR: case S_IFBLK:
        return true;
    default:
        return mode == 0;           /* a free place: only 'generation' counts */
    }
}

static int
check_inode(struct check *c)
{
    const struct vmfs_disk_inode *inode = (const void *)c->header;
    uint32_t mode = le32toh(inode->mode);
    mode_t type = mode & S_IFMT;
    const uint32_t flags = VMFS_INODE_GUEST_RUN | VMFS_INODE_GUEST_DISK | VMFS_INODE_HIDDEN;
    REQUIRE(c, inode->generation != 0, "generation of an inode");
    REQUIRE(c, mode_is_valid(mode), "mode of an inode");
    REQUIRE(c, mode != 0 || inode->nlink == 0, "links to a free inode");
    if (mode == 0)
        return 0;                   /* the rest is what the place held last */
    REQUIRE(c, (le32toh(inode->flags) & ~flags) == 0, "flags of an inode");
    REQUIRE(c, le64toh(inode->size) <= INT64_MAX, "size of an inode");
    REQUIRE(c, le64toh(inode->clusters) <= c->super->size_bytes >> c->super->cluster_shift, "clusters of an inode");
    REQUIRE(c, le64toh(inode->dead_clusters) <= c->super->size_bytes >> c->super->cluster_shift, "dead clusters of an inode");
    REQUIRE(c, inode->rdev == 0 || type == S_IFCHR || type == S_IFBLK, "device number of what is no device");
    REQUIRE(c, inode_or_none(c, inode->parent), "parent out of range");
    REQUIRE(c, inode_or_none(c, inode->orphan_prev) && inode_or_none(c, inode->orphan_next), "orphan chain out of range");
    REQUIRE(c, type == S_IFDIR || inode->dir_entries == 0, "directory entries of what is no directory");
    REQUIRE(c, node_or_none(c, inode->overflow_block), "overflow block out of range");
    REQUIRE(c, inode->overflow_block == 0 || type == S_IFLNK, "overflow block of what is no symlink");
    REQUIRE(c, node_or_none(c, inode->xattr_block), "extended attributes out of range");
    REQUIRE(c, vmfs_xattrs_are_valid(inode->xattrs, sizeof inode->xattrs), "extended attributes of an inode");
    REQUIRE(c, vmfs_is_zero(inode->reserved, sizeof inode->reserved), "reserved field of an inode");
    int err = check_inode_snapshots(c, inode, type);
    if (!err)
        err = check_inode_root(c, inode, type);
    if (!err && type == S_IFLNK)
        err = check_symlink(c, inode);
    return err;
}

/* --- owner and place ------------------------------------------------------------------------------------------------------------ */

static int
check_group_place(struct check *c, uint64_t owner, unsigned which)
{
    REQUIRE(c, owner < c->super->group_count && c->block == vmfs_group_block(c->super, owner, which),
            "block of a group at the wrong place");
    return 0;
}

static int
check_node_place(struct check *c, uint64_t owner, bool slot_may_own)
{
    REQUIRE(c, vmfs_node_is_valid(c->super, c->block), "node at the wrong place");
    REQUIRE(c, vmfs_inode_is_valid(c->super, owner) || (slot_may_own && owner < c->super->slot_count), "owner out of range");
    return 0;
}

/* Checks that a block of its type may stand where it stands, for the owner it names. */
static int
check_place(struct check *c)
{
    uint64_t owner = le64toh(c->header->owner);
    switch (le16toh(c->header->type)) {
    case VMFS_BLOCK_SUPER:
        REQUIRE(c, owner == 0, "owner of a superblock");
        return 0;
    case VMFS_BLOCK_VOLUME:
        REQUIRE(c, owner == 0 && c->block == (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1, "volume block at the wrong place");
        return 0;
    case VMFS_BLOCK_SLOT:
        REQUIRE(c, owner < c->super->slot_count && c->block == (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + owner,
                "slot block at the wrong place");
        return 0;
    case VMFS_BLOCK_KNOWN:
        REQUIRE(c, owner < c->super->slot_count && c->block == (VMFS_KNOWN_OFFSET >> VMFS_BLOCK_SHIFT) + owner,
                "note of the size at the wrong place");
        return 0;
    case VMFS_BLOCK_BITMAP:
        return check_group_place(c, owner, VMFS_GROUP_BITMAP);
    case VMFS_BLOCK_SUMMARY:
        return check_group_place(c, owner, VMFS_GROUP_SUMMARY);
    case VMFS_BLOCK_CHUNKMAP:
        return check_group_place(c, owner, VMFS_GROUP_CHUNKMAP);
    case VMFS_BLOCK_CHUNK:
        REQUIRE(c, c->block % vmfs_cluster_blocks(c->super) == 0 && owner == vmfs_group_of_block(c->super, c->block)
                && vmfs_clusters_are_valid(c->super, vmfs_cluster_of_block(c->super, c->block), 1),
                "chunk header at the wrong place");
        return 0;
    case VMFS_BLOCK_INODE:
        REQUIRE(c, owner + 1 == c->block && vmfs_inode_is_valid(c->super, owner), "inode at the wrong place");
        return 0;
    case VMFS_BLOCK_LIST:
        return check_node_place(c, owner, true);
    case VMFS_BLOCK_EXTENTS:
    case VMFS_BLOCK_DIR:
    case VMFS_BLOCK_SNAPSHOTS:
    case VMFS_BLOCK_OVERFLOW:
        return check_node_place(c, owner, false);
    default:
        REQUIRE(c, owner < c->super->slot_count, "owner of a journal block");
        REQUIRE(c, vmfs_clusters_are_valid(c->super, vmfs_cluster_of_block(c->super, c->block), 1),
                "journal block at the wrong place");
        return 0;
    }
}

static int
check_fields(struct check *c)
{
    switch (le16toh(c->header->type)) {
    case VMFS_BLOCK_SUPER: return vmfs_super_fields_check((const void *)c->header, &c->why);
    case VMFS_BLOCK_VOLUME: return check_volume(c);
    case VMFS_BLOCK_SLOT: return check_slot(c);
    case VMFS_BLOCK_BITMAP: return check_bits(c, true);
    case VMFS_BLOCK_SUMMARY: return check_summary(c);
    case VMFS_BLOCK_CHUNKMAP: return check_bits(c, false);
    case VMFS_BLOCK_CHUNK: return check_chunk(c);
    case VMFS_BLOCK_INODE: return check_inode(c);
    case VMFS_BLOCK_EXTENTS: return check_extent_node(c);
    case VMFS_BLOCK_DIR: return check_dir_node(c);
    case VMFS_BLOCK_SNAPSHOTS: return check_snapshots(c);
    case VMFS_BLOCK_LIST: return check_list(c);
    case VMFS_BLOCK_KNOWN: return check_known(c);
    default: return 0;
    }
}

/* --- the whole block ------------------------------------------------------------------------------------------------------------ */

/* CRC32C of a block with the checksum's own field taken as zero. */
static uint32_t
block_crc(const void *data)
{
    static const uint8_t zero[sizeof(__le32)];
    const uint8_t *from = data;
    uint32_t crc = crc32c(from, CRC_AT);
    crc = crc32c_add(crc, zero, sizeof zero);
    return crc32c_add(crc, from + CRC_AT + sizeof zero, VMFS_BLOCK_BYTES - CRC_AT - sizeof zero);
}

static int
check_header(struct check *c, uint16_t type)
{
    const struct vmfs_disk_header *header = c->header;
    uint16_t is = le16toh(header->type);
    REQUIRE(c, is >= VMFS_BLOCK_SUPER && is <= VMFS_BLOCK_KNOWN, "type of block");
    REQUIRE(c, type == 0 || is == type, "block of another type");
    bool may_have_slot = is >= VMFS_BLOCK_CHUNK && is <= VMFS_BLOCK_OVERFLOW && vmfs_has_mirror(c->super);
    REQUIRE(c, header->flags == 0 && (may_have_slot || header->mirror_slot == 0), "reserved field of the header");
    REQUIRE(c, !may_have_slot || vmfs_mirror_slot_is_valid(c->super, le32toh(header->mirror_slot)), "mirror slot");
    REQUIRE(c, header->birth == 0 || is == VMFS_BLOCK_EXTENTS, "birth of what is no node of an extent tree");
    return 0;
}

/* The uuid in the header of a block. */
static const uint8_t *
uuid_of_blocks(const struct vmfs_super *super, uint16_t type)
{
    return type == VMFS_BLOCK_SUPER ? super->uuid : vmfs_super_made_as(super);
}

/* What can be said before the block is understood. */
static int
check_identity(struct check *c)
{
    const struct vmfs_disk_header *header = c->header;
    if (le32toh(header->magic) != VMFS_MAGIC) {
        c->why = "magic";
        return BOT_EMAGIC;
    }
    if (le32toh(header->crc) != block_crc(header)) {
        c->why = "checksum";
        return BOT_ECHECKSUM;
    }
    if (le16toh(header->version) != VMFS_VERSION) {
        c->why = "version";
        return BOT_EVERSION;
    }
    if (le64toh(header->block) != c->block) {
        c->why = "address";
        return BOT_EADDRESS;
    }
    if (c->super && memcmp(header->volume, uuid_of_blocks(c->super, le16toh(header->type)), sizeof header->volume)) {
        c->why = "volume";
        return BOT_EADDRESS;
    }
    return 0;
}

int
vmfs_block_check(const struct vmfs_super *super, const void *data, uint64_t block, uint16_t type, const char **why)
{
    struct check c = { .super = super, .header = data, .block = block };
    assert(super || type == VMFS_BLOCK_SUPER);
    int err = check_identity(&c);
    if (!err)
        err = check_header(&c, type);
    if (!err)
        err = check_place(&c);
    if (!err)
        err = check_fields(&c);
    if (err && why)
        *why = c.why;
    return err;
}

int
vmfs_block_check_fields(const struct vmfs_super *super, const void *data, uint64_t block, const char **why)
{
    struct check c = { .super = super, .header = data, .block = block };
    int err = check_fields(&c);
    if (err)
        *why = c.why;
    return err;
}

void
vmfs_block_init(const struct vmfs_super *super, void *data, uint64_t block, uint16_t type, uint64_t owner)
{
    struct vmfs_disk_header *header = data;
    assert(type >= VMFS_BLOCK_SUPER && type <= VMFS_BLOCK_KNOWN);
    memset(data, 0, VMFS_BLOCK_BYTES);
    header->magic = htole32(VMFS_MAGIC);
    header->type = htole16(type);
    header->version = htole16(VMFS_VERSION);
    header->block = htole64(block);
    header->owner = htole64(owner);
    memcpy(header->volume, uuid_of_blocks(super, type), sizeof header->volume);
}

void
vmfs_block_seal(void *data)
{
    struct vmfs_disk_header *header = data;
    header->crc = htole32(block_crc(data));
}

const char *
vmfs_block_type_name(uint16_t type)
{
    static const char *const names[] = {
        [VMFS_BLOCK_SUPER] = "superblock", [VMFS_BLOCK_VOLUME] = "volume block", [VMFS_BLOCK_SLOT] = "slot block",
        [VMFS_BLOCK_BITMAP] = "bitmap", [VMFS_BLOCK_SUMMARY] = "group summary", [VMFS_BLOCK_CHUNKMAP] = "chunk map",
        [VMFS_BLOCK_CHUNK] = "chunk header", [VMFS_BLOCK_INODE] = "inode", [VMFS_BLOCK_EXTENTS] = "extent node",
        [VMFS_BLOCK_DIR] = "directory node", [VMFS_BLOCK_SNAPSHOTS] = "snapshot table", [VMFS_BLOCK_LIST] = "list block",
        [VMFS_BLOCK_OVERFLOW] = "overflow block", [VMFS_BLOCK_JOURNAL] = "journal block",
        [VMFS_BLOCK_KNOWN] = "note of the size",
    };
    return type < ARRAY_SIZE(names) && names[type] ? names[type] : "unknown block";
}
