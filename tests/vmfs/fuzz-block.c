/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for blocks of metadata.  The first byte of the input says which of the samples (sample.h), the others are changes to
 * it, three bytes each: le16 offset, and the byte to put there.  Without a fuzzer a program that runs random changes of every sample
 * (the same ones every time), so that `make check` runs it.
 *
 * The checksum is put right before the check, as a fuzzer would never find it.  What is accepted is then used as its users do,
 * by its counts and lengths alone: nothing may lie outside of the block.
 */
#include "tests/fuzz.h"

#include "base/scope.h"
#include "tests/vmfs/sample.h"
#include "vmfs/format/geometry.h"

#include <assert.h>
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static struct vmfs_super super;
static volatile uint64_t sink;

static void
use_dirents(const uint8_t *from, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        const struct vmfs_disk_dirent *entry = (const void *)from;
        for (unsigned n = 0; n < entry->name_length; n++)
            sink += entry->name[n];
        from += sizeof *entry + entry->name_length;
    }
}

static void
use_extents(const struct vmfs_disk_extent *extent, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        uint64_t group = vmfs_group_of_cluster(&super, le64toh(extent[i].physical));
        assert(group < super.group_count);
        assert(group == vmfs_group_of_cluster(&super, le64toh(extent[i].physical) + le32toh(extent[i].length) - 1));
    }
}

static void
use_node(const struct vmfs_disk_node *node)
{
    unsigned count = le16toh(node->count);
    bool dir = le16toh(node->header.type) == VMFS_BLOCK_DIR;
    if (node->level == 0 && dir)
        use_dirents(node->body, count);
    else if (node->level == 0)
        use_extents((const void *)node->body, count);
    else
        for (unsigned i = 0; i < count; i++)
            sink += node->body[i * (dir ? sizeof(struct vmfs_disk_dirbranch) : sizeof(struct vmfs_disk_branch))];
}

static void
use_inode(const struct vmfs_disk_inode *inode)
{
    mode_t type = le32toh(inode->mode) & S_IFMT;
    unsigned count = le16toh(inode->root.count);
    if (type == S_IFREG && inode->root.level == 0)
        use_extents((const void *)inode->inline_area, count);
    else if (type == S_IFDIR && inode->root.level == 0)
        use_dirents(inode->inline_area, count);
}

static void
use(const void *block)
{
    const struct vmfs_disk_list *list = block;
    const struct vmfs_disk_snapshots *table = block;
    switch (le16toh(((const struct vmfs_disk_header *)block)->type)) {
    case VMFS_BLOCK_EXTENTS:
    case VMFS_BLOCK_DIR:
        use_node(block);
        break;
    case VMFS_BLOCK_INODE:
        use_inode(block);
        break;
    case VMFS_BLOCK_LIST:
        for (uint32_t i = le32toh(list->first); i < le32toh(list->count); i++)
            sink += list->run[i].start;
        break;
    case VMFS_BLOCK_SNAPSHOTS:
        for (uint32_t i = 0; i < le32toh(table->count); i++)
            sink += strlen((const char *)table->entry[i].name);
        break;
    default:
        break;
    }
}

/* Returns whether the block was accepted. */
static int
run_block(const uint8_t *data)
{
    CLEANUP_FREE uint8_t *block = malloc(VMFS_BLOCK_BYTES);     /* of that very size: a sanitizer sees what goes beyond */
    const char *why = NULL;
    assert(block);
    memcpy(block, data, VMFS_BLOCK_BYTES);
    struct vmfs_disk_header *header = (void *)block;
    header->magic = htole32(VMFS_MAGIC);
    header->version = htole16(VMFS_VERSION);
    memcpy(header->volume, super.uuid, sizeof super.uuid);
    vmfs_block_seal(block);
    int err = vmfs_block_check(&super, block, le64toh(header->block), 0, &why);
    assert(err == 0 || why);
    if (!err)
        use(block);
    return !err;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static _Alignas(8) uint8_t block[VMFS_BLOCK_BYTES];
    const char *name;
    if (size == 0)
        return 0;
    if (!super.size_bytes)
        sample_super(&super);
    (void)sample_block(&super, data[0] % sample_count(), block, &name);
    for (size_t at = 1; at + 3 <= size; at += 3)
        block[(data[at] | data[at + 1] << 8) % VMFS_BLOCK_BYTES] = data[at + 2];
    (void)run_block(block);
    return 0;
}

#ifndef FUZZER
static uint64_t
next_random(uint64_t *seed)
{
    *seed = *seed * 6364136223846793005ull + 1442695040888963407ull;
    return *seed >> 33;
}

int
main(void)
{
    uint64_t seed = 1;
    unsigned long accepted = 0, all = 0;
    sample_super(&super);
    for (unsigned n = 0; n < sample_count(); n++) {
        static _Alignas(8) uint8_t good[VMFS_BLOCK_BYTES], block[VMFS_BLOCK_BYTES];
        const char *name;
        (void)sample_block(&super, n, good, &name);
        for (unsigned round = 0; round < 3000; round++) {
            memcpy(block, good, sizeof block);
            for (uint64_t changes = next_random(&seed) % 8; changes; changes--) {
                /* Mostly where the fields are: the header, the first hundred bytes after it, the inline area. */
                size_t span = next_random(&seed) % 4 ? 192 : VMFS_BLOCK_BYTES;
                size_t from = next_random(&seed) % 3 ? 0 : offsetof(struct vmfs_disk_inode, inline_area);
                size_t at = (from + next_random(&seed) % span) % VMFS_BLOCK_BYTES;
                block[at] = (uint8_t)(next_random(&seed) % 4 ? next_random(&seed) : block[at] + next_random(&seed) % 5 - 2);
            }
            accepted += (unsigned long)run_block(block);
            all++;
        }
    }
    printf("1..1\n# %lu of %lu changed blocks accepted\n%s 1 - accepted blocks can be used\n", accepted, all,
           accepted > 0 && accepted < all ? "ok" : "not ok");
    return accepted > 0 && accepted < all ? 0 : 1;
}
#endif
