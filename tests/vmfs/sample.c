/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/vmfs/sample.h"

#include "base/scope.h"
#include "lock/timeouts.h"
#include "vmfs/format/geometry.h"
#include "vmfs/volume/mkfs.h"
#include "vmfs/format/super.h"

#include <assert.h>
#include <dirent.h>
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

void
sample_super(struct vmfs_super *ret_super)
{
    struct lun_info info = { .size_bytes = 4ull << 30, .block_bytes = 512, .id_length = 8, .id = "SAMPLE01" };
    struct vmfs_mkfs_options options = { .label = "fast", .zone = "office", .uuid = { 1, 2, 3, 4, [15] = 16 } };
    struct vmfs_mkfs_verdict verdict = { .caw = true, .pr_type = 7, .unmap_granule_bytes = 4096 };
    char why[200];
    int err = vmfs_mkfs_plan(&options, &info, &verdict, ret_super, why, sizeof why);
    if (err) {
        fprintf(stderr, "sample: %s\n", why);
        abort();
    }
    ret_super->volume_key = 0x5a17;
    ret_super->created_ns = 1800000000000000000;
    memset(ret_super->hash_key, 0x11, sizeof ret_super->hash_key);
    ret_super->sequence = 3;
}

static uint64_t
cluster_at(const struct vmfs_super *super, uint64_t group, uint64_t n)
{
    return vmfs_group_first_cluster(super, group) + n;
}

/* Items of the chunks that the samples live in: inodes in cluster 1 of group 0, nodes in cluster 1 of group 1. */
static uint64_t
inode_at(const struct vmfs_super *super, uint32_t item)
{
    return vmfs_chunk_item_block(super, cluster_at(super, 0, 1), VMFS_CHUNK_INODES, item);
}

static uint64_t
node_at(const struct vmfs_super *super, uint32_t item)
{
    return vmfs_chunk_item_block(super, cluster_at(super, 1, 1), VMFS_CHUNK_NODES, item);
}

static struct vmfs_disk_list_ref
list_ref(const struct vmfs_super *super)
{
    return (struct vmfs_disk_list_ref){
        .head = htole64(node_at(super, 7)), .tail = htole64(node_at(super, 8)), .entries = htole64(170),
    };
}

/* --- a function per sample: fills in what follows the header and returns the block number --------------------------------- */

static uint64_t
fill_volume(const struct vmfs_super *super, void *to)
{
    uint64_t block = (VMFS_VOLUME_OFFSET >> VMFS_BLOCK_SHIFT) + 1;
    struct vmfs_disk_volume *volume = to;
    vmfs_block_init(super, to, block, VMFS_BLOCK_VOLUME, 0);
    volume->groups_begun = htole64(7);
    return block;
}

static uint64_t
fill_slot(const struct vmfs_super *super, void *to)
{
    uint64_t block = (VMFS_SLOT_OFFSET >> VMFS_BLOCK_SHIFT) + 3;
    struct vmfs_disk_slot *slot = to;
    vmfs_block_init(super, to, block, VMFS_BLOCK_SLOT, 3);
    slot->queue_head = htole64(node_at(super, 4));
    slot->queue_tail = htole64(node_at(super, 5));
    slot->queue_entries = htole64(200);
    slot->orphan_head = htole64(inode_at(super, 3));
    slot->orphan_count = htole64(1);
    slot->reserve_head = htole64(node_at(super, 6));
    slot->reserve_clusters = htole64(32);
    return block;
}

static uint64_t
fill_known(const struct vmfs_super *super, void *to)
{
    uint64_t block = (VMFS_KNOWN_OFFSET >> VMFS_BLOCK_SHIFT) + 3;
    struct vmfs_disk_known *known = to;
    vmfs_block_init(super, to, block, VMFS_BLOCK_KNOWN, 3);
    known->size_bytes = htole64(super->size_bytes);
    known->generation = htole32(2);
    return block;
}

static uint64_t
fill_bitmap(const struct vmfs_super *super, void *to)
{
    uint64_t block = vmfs_group_block(super, 2, VMFS_GROUP_BITMAP);
    struct vmfs_disk_bitmap *bitmap = to;
    vmfs_block_init(super, to, block, VMFS_BLOCK_BITMAP, 2);
    bitmap->bits[0] = 0xc7;
    return block;
}

static uint64_t
fill_summary(const struct vmfs_super *super, void *to)
{
    uint64_t block = vmfs_group_block(super, 2, VMFS_GROUP_SUMMARY);
    struct vmfs_disk_summary *summary = to;
    vmfs_block_init(super, to, block, VMFS_BLOCK_SUMMARY, 2);
    summary->clusters = htole32(super->group_clusters);
    summary->clusters_free = htole32(super->group_clusters - 300);
    summary->inode_items_free = htole32(5);
    summary->node_items_free = htole32(11);
    return block;
}

static uint64_t
fill_chunkmap(const struct vmfs_super *super, void *to)
{
    uint64_t block = vmfs_group_block(super, 2, VMFS_GROUP_CHUNKMAP);
    struct vmfs_disk_bitmap *bitmap = to;
    vmfs_block_init(super, to, block, VMFS_BLOCK_CHUNKMAP, 2);
    bitmap->bits[0] = 0x06;
    return block;
}

static uint64_t
fill_chunk(const struct vmfs_super *super, void *to)
{
    uint64_t block = cluster_at(super, 1, 1) << vmfs_cluster_shift_blocks(super);
    struct vmfs_disk_chunk *chunk = to;
    vmfs_block_init(super, to, block, VMFS_BLOCK_CHUNK, 1);
    chunk->kind = htole32(VMFS_CHUNK_NODES);
    chunk->items = htole32(15);
    chunk->used = htole64(0x1ff);
    return block;
}

static uint64_t
fill_inode_chunk(const struct vmfs_super *super, void *to)
{
    uint64_t block = cluster_at(super, 0, 1) << vmfs_cluster_shift_blocks(super);
    struct vmfs_disk_chunk *chunk = to;
    vmfs_block_init(super, to, block, VMFS_BLOCK_CHUNK, 0);
    chunk->kind = htole32(VMFS_CHUNK_INODES);
    chunk->items = htole32(7);
    chunk->used = htole64(0x7f);
    return block;
}

static struct vmfs_disk_inode *
begin_inode(const struct vmfs_super *super, void *to, uint64_t number, uint32_t mode)
{
    struct vmfs_disk_inode *inode = to;
    vmfs_block_init(super, to, number + 1, VMFS_BLOCK_INODE, number);
    inode->generation = htole32(9);
    inode->mode = htole32(mode);
    inode->uid = htole32(1000);
    inode->nlink = htole32(1);
    inode->size = htole64(123456789);
    inode->clusters = htole64(77);
    inode->mtime_ns = htole64(1800000000000000001);
    inode->parent = htole64(super->root_inode);
    inode->epoch = htole32(1);
    return inode;
}

/* Three extents: partly written, unwritten, written throughout. */
static void
fill_extents(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_extent *extent = to;
    extent[0] = (struct vmfs_disk_extent){ htole64(0), htole64(cluster_at(super, 3, 5)), htole32(1), htole32(2),
                                              htole64(0x8001) };
    extent[1] = (struct vmfs_disk_extent){ htole64(1), htole64(cluster_at(super, 3, 6)), htole32(40), htole32(1), 0 };
    extent[2] = (struct vmfs_disk_extent){ htole64(99), htole64(cluster_at(super, 4, 1)), htole32(16), htole32(2),
                                              htole64(0xffff) };
}

static uint64_t
fill_file(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_inode *inode = begin_inode(super, to, inode_at(super, 2), S_IFREG | 0640);
    inode->root.count = htole16(3);
    fill_extents(super, inode->inline_area);
    return inode_at(super, 2) + 1;
}

/* A file with snapshots, itself a clone, its tree in nodes. */
static uint64_t
fill_big_file(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_inode *inode = begin_inode(super, to, inode_at(super, 3), S_IFREG | 0640);
    inode->flags = htole32(VMFS_INODE_GUEST_DISK);
    inode->epoch = htole32(6);
    inode->shared_epoch = htole32(5);
    inode->snapshot_count = htole32(2);
    inode->snapshots = htole64(node_at(super, 3));
    inode->dead = list_ref(super);
    inode->origin_inode = htole64(inode_at(super, 4));
    inode->origin_generation = htole32(1);
    inode->origin_epoch = htole32(2);
    inode->root.level = htole16(2);
    inode->root.block = htole64(node_at(super, 1));
    inode->root.birth = htole32(6);
    return inode_at(super, 3) + 1;
}

static size_t
add_dirent(const struct vmfs_super *super, uint8_t *to, uint64_t key, const char *name, uint8_t type)
{
    struct vmfs_disk_dirent *entry = (void *)to;
    entry->key = htole64(key);
    entry->inode = htole64(inode_at(super, 5));
    entry->generation = htole32(4);
    entry->type = type;
    entry->name_length = (uint8_t)strlen(name);
    memcpy(entry->name, name, strlen(name));
    return sizeof *entry + strlen(name);
}

static size_t
fill_dirents(const struct vmfs_super *super, uint8_t *to)
{
    size_t bytes = add_dirent(super, to, 0x100, "a", DT_REG);
    bytes += add_dirent(super, to + bytes, 0x112300, "guest.conf", DT_REG);
    bytes += add_dirent(super, to + bytes, 0x112301, "disk 0", DT_LNK);
    return bytes;
}

static uint64_t
fill_directory(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_inode *inode = begin_inode(super, to, inode_at(super, 0), S_IFDIR | 0755);
    inode->root.bytes = htole16((uint16_t)fill_dirents(super, inode->inline_area));
    inode->root.count = htole16(3);
    inode->dir_entries = htole64(3);
    return inode_at(super, 0) + 1;
}

static uint64_t
fill_symlink(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_inode *inode = begin_inode(super, to, inode_at(super, 6), S_IFLNK | 0777);
    inode->size = htole64(2000);
    inode->overflow_block = htole64(node_at(super, 9));
    memset(inode->inline_area, 'x', sizeof inode->inline_area);
    return inode_at(super, 6) + 1;
}

static uint64_t
fill_free_inode(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_inode *inode = begin_inode(super, to, inode_at(super, 1), 0);
    inode->nlink = 0;
    return inode_at(super, 1) + 1;
}

static uint64_t
fill_leaf(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_node *node = to;
    vmfs_block_init(super, to, node_at(super, 1), VMFS_BLOCK_EXTENTS, inode_at(super, 3));
    node->header.birth = htole32(6);
    node->count = htole16(3);
    fill_extents(super, node->body);
    return node_at(super, 1);
}

static uint64_t
fill_branch(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_node *node = to;
    struct vmfs_disk_branch *branch = (void *)node->body;
    vmfs_block_init(super, to, node_at(super, 2), VMFS_BLOCK_EXTENTS, inode_at(super, 3));
    node->level = htole16(1);
    node->count = htole16(2);
    branch[0] = (struct vmfs_disk_branch){ .logical = 0, .block = htole64(node_at(super, 1)), .birth = htole32(6) };
    branch[1] = (struct vmfs_disk_branch){ .logical = htole64(200), .block = htole64(node_at(super, 10)),
                                             .birth = htole32(1) };
    return node_at(super, 2);
}

static uint64_t
fill_dir_leaf(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_node *node = to;
    vmfs_block_init(super, to, node_at(super, 11), VMFS_BLOCK_DIR, inode_at(super, 0));
    node->bytes = htole16((uint16_t)fill_dirents(super, node->body));
    node->count = htole16(3);
    return node_at(super, 11);
}

static uint64_t
fill_dir_branch(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_node *node = to;
    struct vmfs_disk_dirbranch *branch = (void *)node->body;
    vmfs_block_init(super, to, node_at(super, 12), VMFS_BLOCK_DIR, inode_at(super, 0));
    node->level = htole16(1);
    node->count = htole16(2);
    branch[0] = (struct vmfs_disk_dirbranch){ 0, htole64(node_at(super, 11)) };
    branch[1] = (struct vmfs_disk_dirbranch){ htole64(0x4000), htole64(node_at(super, 13)) };
    return node_at(super, 12);
}

static uint64_t
fill_snapshots(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_snapshots *table = to;
    vmfs_block_init(super, to, node_at(super, 3), VMFS_BLOCK_SNAPSHOTS, inode_at(super, 3));
    table->next = htole64(node_at(super, 14));
    table->count = htole32(2);
    table->entry[0].epoch = htole32(3);
    table->entry[0].flags = htole32(VMFS_SNAPSHOT_DELETED);
    table->entry[0].clones = htole32(1);
    memcpy(table->entry[0].name, "monday", 6);
    table->entry[1].epoch = htole32(5);
    table->entry[1].size = htole64(1 << 20);
    table->entry[1].root = (struct vmfs_disk_root){ .block = htole64(node_at(super, 2)), .birth = htole32(5),
                                                     .level = htole16(2) };
    table->entry[1].dead = list_ref(super);
    memcpy(table->entry[1].name, "tuesday", 7);
    return node_at(super, 3);
}

static uint64_t
fill_list(const struct vmfs_super *super, void *to)
{
    struct vmfs_disk_list *list = to;
    vmfs_block_init(super, to, node_at(super, 4), VMFS_BLOCK_LIST, 3);
    list->next = htole64(node_at(super, 5));
    list->first = htole32(1);
    list->count = htole32(4);
    list->run[1] = (struct vmfs_disk_run){ htole64(cluster_at(super, 5, 9)), htole32(30), htole32(2),
                                            htole32(VMFS_RUN_CLUSTERS), 0 };
    list->run[2] = (struct vmfs_disk_run){ htole64(node_at(super, 2)), htole32(1), htole32(1), htole32(VMFS_RUN_NODE), 0 };
    list->run[3] = (struct vmfs_disk_run){ htole64(inode_at(super, 5)), htole32(1), 0, htole32(VMFS_RUN_INODE), 0 };
    return node_at(super, 4);
}

static uint64_t
fill_overflow(const struct vmfs_super *super, void *to)
{
    vmfs_block_init(super, to, node_at(super, 9), VMFS_BLOCK_OVERFLOW, inode_at(super, 6));
    memset((uint8_t *)to + sizeof(struct vmfs_disk_header), 'y', 464);
    return node_at(super, 9);
}

static uint64_t
fill_journal(const struct vmfs_super *super, void *to)
{
    uint64_t block = cluster_at(super, 6, 3) << vmfs_cluster_shift_blocks(super);
    vmfs_block_init(super, to, block, VMFS_BLOCK_JOURNAL, 2);
    return block;
}

static uint64_t
fill_super(const struct vmfs_super *super, void *to)
{
    vmfs_super_encode(super, VMFS_SUPER1_OFFSET, to);
    return VMFS_SUPER1_OFFSET >> VMFS_BLOCK_SHIFT;
}

static const struct {
    const char *name;
    uint64_t (*fill)(const struct vmfs_super *super, void *to);
} samples[] = {
    { "super", fill_super }, { "volume", fill_volume }, { "slot", fill_slot }, { "bitmap", fill_bitmap },
    { "summary", fill_summary }, { "chunkmap", fill_chunkmap }, { "node-chunk", fill_chunk },
    { "inode-chunk", fill_inode_chunk }, { "file", fill_file }, { "big-file", fill_big_file },
    { "directory", fill_directory }, { "symlink", fill_symlink }, { "free-inode", fill_free_inode },
    { "extent-leaf", fill_leaf }, { "extent-branch", fill_branch }, { "dir-leaf", fill_dir_leaf },
    { "dir-branch", fill_dir_branch }, { "snapshots", fill_snapshots }, { "list", fill_list },
    { "overflow", fill_overflow }, { "journal", fill_journal }, { "known", fill_known },
};

unsigned
sample_count(void)
{
    return ARRAY_SIZE(samples);
}

uint64_t
sample_block(const struct vmfs_super *super, unsigned n, void *to, const char **ret_name)
{
    assert(n < ARRAY_SIZE(samples));
    uint64_t block = samples[n].fill(super, to);
    struct vmfs_disk_header *header = to;
    if (!header->sequence)
        header->sequence = htole64(5);
    vmfs_block_seal(to);
    *ret_name = samples[n].name;
    return block;
}
