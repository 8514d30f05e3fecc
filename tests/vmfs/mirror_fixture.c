/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/vmfs/mirror_fixture.h"

#include "tests/test.h"

#include "base/scope.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/super.h"

#include <stdio.h>
#include <stdlib.h>

uint8_t *
block_at(const struct ram_lun *ram, uint64_t block)
{
    return ram->image + (block << VMFS_BLOCK_SHIFT);
}

void
destroy(struct ram_lun *ram, uint64_t block)
{
    memset(block_at(ram, block), 0, 512);
}

struct vmfs_super
super_of(const struct ram_lun *ram)
{
    struct vmfs_super super;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    return super;
}

uint64_t
mirror_of(const struct ram_lun *ram, uint64_t block)
{
    const struct vmfs_super super = super_of(ram);
    return vmfs_mirror_of(&super, block_at(ram, block));
}

static void
add_block(struct blocks *blocks, const struct ram_lun *ram, uint64_t block)
{
    assert_true(blocks->count < BLOCKS_MAX);
    blocks->homes[blocks->count] = block;
    blocks->mirrors[blocks->count++] = mirror_of(ram, block);
}

struct blocks *
list_blocks(const struct ram_lun *ram)
{
    const struct vmfs_super super = super_of(ram);
    struct blocks *blocks = calloc(1, sizeof *blocks);
    assert_non_null(blocks);

    for (uint64_t group = 0; group < super.group_count; group++) {
        uint64_t first = vmfs_group_block(&super, group, 0);
        const struct vmfs_disk_bitmap *map = (void *)block_at(ram, first + VMFS_GROUP_CHUNKMAP);
        for (unsigned n = VMFS_GROUP_BITMAP; map->header.magic && n <= VMFS_GROUP_CHUNKMAP; n++)
            add_block(blocks, ram, first + n);

        for (uint32_t n = 0; n < super.group_clusters; n++) {
            uint64_t header = first + (uint64_t)n * vmfs_cluster_blocks(&super);
            const struct vmfs_disk_chunk *chunk = (void *)block_at(ram, header);
            if (!bits_get(map->bits, n))
                continue;

            add_block(blocks, ram, header);
            unsigned step = le32toh(chunk->kind) == VMFS_CHUNK_INODES ? 2 : 1;
            for (unsigned item = 0; item < le32toh(chunk->items); item++)
                if (le64toh(chunk->used) >> item & 1)
                    add_block(blocks, ram, header + (uint64_t)step * (item + 1));
        }
    }
    return blocks;
}

void
write_text(struct vmfs_inode *dir, const char *name, const char *text)
{
    struct vmfs_inode *file = mount_make(dir, name, S_IFREG | 0600);
    assert_int_equal(vmfs_write(file, 0, text, strlen(text)), strlen(text));
    vmfs_inode_put(file);
}

void
assert_text(struct mount_host *host, const char *path, const char *text)
{
    char data[VMFS_BLOCK_BYTES] __attribute__((aligned(4096))) = "";
    struct vmfs_inode *file = mount_walk(host, path);
    assert_int_equal(vmfs_read(file, 0, data, sizeof data), strlen(text));
    assert_memory_equal(data, text, strlen(text));
    vmfs_inode_put(file);
}

uint64_t
inode_block(struct mount_host *host, const char *path)
{
    struct vmfs_inode *inode = mount_walk(host, path);
    uint64_t block = vmfs_inode_number(inode) + 1;
    vmfs_inode_put(inode);
    return block;
}

struct vmfs_scrub_result
scrub(struct mount_host *host)
{
    const struct vmfs_scrub_options options = { .vol = host->vol };
    struct vmfs_scrub_result result;
    assert_int_equal(vmfs_scrub(host->vol->lun, host->vol->queue, &options, &result), 0);
    assert_int_equal(result.undecided, 0);
    return result;
}

void
make_files(struct ram_lun *ram, unsigned first, unsigned end)
{
    struct mount_host a;
    mount_up(&a, ram, 0);
    for (unsigned i = first; i < end; i++) {
        char name[16];
        snprintf(name, sizeof name, "%u", i);
        vmfs_inode_put(mount_make(a.root, name, S_IFREG | 0600));
    }
    mount_down(&a);
    (void)mount_lun_check(ram);
}

uint64_t
count_unmirrored(struct ram_lun *ram)
{
    struct mount_host a;
    mount_up(&a, ram, 0);
    struct vmfs_scrub_result result = scrub(&a);
    assert_int_equal(result.damaged + result.healed, 0);
    mount_down(&a);
    return result.unmirrored;
}

static void
ignore_finding(void *arg, const struct fsck_finding *finding)
{
    (void)arg;
    (void)finding;
}

static bool
agree(void *arg, const struct repair_result *plan)
{
    (void)arg;
    assert_int_equal(plan->losses, 0);
    return true;
}

int
repair(struct ram_lun *ram, bool enables, struct repair_result *ret_result)
{
    const struct repair_options options = {
        .check.finding = ignore_finding,
        .agree = agree,
        .enable_mirror = enables,
    };
    struct lun_queue *queue;

    ram->lun.info.size_bytes = ram->size_bytes;
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ 0 }, &queue), 0);
    int error = vmfs_repair(&ram->lun, queue, &options, ret_result);
    lun_queue_close(queue);
    return error;
}

void
assert_all_mirrored(struct ram_lun *ram)
{
    struct fsck_result before = mount_lun_check(ram);
    CLEANUP_FREE struct blocks *blocks = list_blocks(ram);
    struct repair_result result;

    for (unsigned i = 0; i < blocks->count; i++)
        destroy(ram, blocks->homes[i]);
    assert_int_equal(repair(ram, false, &result), 0);
    assert_int_equal(result.changes, blocks->count);

    struct fsck_result after = mount_lun_check(ram);
    assert_int_equal(after.inodes, before.inodes);
    assert_int_equal(after.clusters_used, before.clusters_used);
}
