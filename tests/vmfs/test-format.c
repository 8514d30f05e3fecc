/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Every byte of every type of block is changed: without a new checksum all changes must be found; with one, all but those in
 * fields that may have another value in range, which are listed here by name.
 */
#include "tests/test.h"
#include "tests/vmfs/sample.h"

#include "base/scope.h"
#include "vmfs/format/geometry.h"

#include <dirent.h>
#include <endian.h>
#include <stdio.h>
#include <string.h>

static struct vmfs_super super;
static _Alignas(8) uint8_t good[VMFS_BLOCK_BYTES], changed[VMFS_BLOCK_BYTES];

/* Bytes [from, to) of a sample that may change without being found. */
struct harmless {
    const char *sample;         /* NULL: all */
    size_t from, to;
};

#define FIELD(sample, type, field) { (sample), offsetof(struct type, field), \
    offsetof(struct type, field) + sizeof(((struct type *)0)->field) }
#define INODE(field) FIELD("file", vmfs_disk_inode, field), FIELD("big-file", vmfs_disk_inode, field), \
    FIELD("directory", vmfs_disk_inode, field), FIELD("symlink", vmfs_disk_inode, field)

static const struct harmless harmless[] = {
    FIELD(NULL, vmfs_disk_header, sequence),
    /* the superblock: what stands for nothing else, or has a range */
    FIELD("super", vmfs_disk_super, label), FIELD("super", vmfs_disk_super, zone),
    FIELD("super", vmfs_disk_super, compat), FIELD("super", vmfs_disk_super, ro_compat),
    FIELD("super", vmfs_disk_super, incompat), FIELD("super", vmfs_disk_super, group_count),
    FIELD("super", vmfs_disk_super, group_clusters), FIELD("super", vmfs_disk_super, cluster_shift),
    FIELD("super", vmfs_disk_super, block_bytes), FIELD("super", vmfs_disk_super, slot_count),
    FIELD("super", vmfs_disk_super, volume_key), FIELD("super", vmfs_disk_super, lockop),
    FIELD("super", vmfs_disk_super, fence), FIELD("super", vmfs_disk_super, pr_type),
    FIELD("super", vmfs_disk_super, fence_needs_reset), FIELD("super", vmfs_disk_super, fence_wait_ms),
    FIELD("super", vmfs_disk_super, beat_interval_ms), FIELD("super", vmfs_disk_super, lease_ms),
    FIELD("super", vmfs_disk_super, suspect_ms), FIELD("super", vmfs_disk_super, journal_bytes),
    FIELD("super", vmfs_disk_super, root_inode), FIELD("super", vmfs_disk_super, hash_key),
    FIELD("super", vmfs_disk_super, created_ns), FIELD("super", vmfs_disk_super, unmap_granule_bytes),
    FIELD("super", vmfs_disk_super, lun_id_length), FIELD("super", vmfs_disk_super, lun_id),
    FIELD("volume", vmfs_disk_volume, groups_begun), FIELD("known", vmfs_disk_known, size_bytes),
    FIELD("known", vmfs_disk_known, generation),
    FIELD("slot", vmfs_disk_slot, queue_head), FIELD("slot", vmfs_disk_slot, queue_tail),
    FIELD("slot", vmfs_disk_slot, queue_entries), FIELD("slot", vmfs_disk_slot, orphan_head),
    FIELD("slot", vmfs_disk_slot, orphan_count), FIELD("slot", vmfs_disk_slot, reserve_head),
    FIELD("slot", vmfs_disk_slot, reserve_clusters),
    FIELD("bitmap", vmfs_disk_bitmap, bits), FIELD("chunkmap", vmfs_disk_bitmap, bits),
    FIELD("summary", vmfs_disk_summary, clusters_free), FIELD("summary", vmfs_disk_summary, inode_items_free),
    FIELD("summary", vmfs_disk_summary, node_items_free), FIELD("summary", vmfs_disk_summary, inode_chunks),
    FIELD("node-chunk", vmfs_disk_chunk, used), FIELD("inode-chunk", vmfs_disk_chunk, used),
    /* inodes; a free place keeps what it held last */
    { "free-inode", offsetof(struct vmfs_disk_inode, generation), sizeof(struct vmfs_disk_inode) },
    INODE(generation), INODE(mode), INODE(uid), INODE(gid), INODE(nlink), INODE(flags), INODE(size), INODE(clusters),
    INODE(atime_ns), INODE(mtime_ns), INODE(ctime_ns), INODE(btime_ns), INODE(parent), INODE(orphan_prev),
    INODE(orphan_next), INODE(dir_seed), INODE(xattr_block), INODE(epoch), INODE(inline_area), INODE(xattrs),
    FIELD("directory", vmfs_disk_inode, dir_entries), FIELD("symlink", vmfs_disk_inode, overflow_block),
    INODE(shared_epoch),
    FIELD("big-file", vmfs_disk_inode, snapshot_count), FIELD("big-file", vmfs_disk_inode, snapshots),
    FIELD("big-file", vmfs_disk_inode, dead), FIELD("big-file", vmfs_disk_inode, origin_inode),
    FIELD("big-file", vmfs_disk_inode, origin_generation), FIELD("big-file", vmfs_disk_inode, origin_epoch),
    FIELD("big-file", vmfs_disk_inode, rollback_epoch), INODE(dead_clusters),
    FIELD("big-file", vmfs_disk_inode, root), FIELD("file", vmfs_disk_inode, root.count),
    /* nodes: entries in their ranges, free room behind them */
    FIELD("extent-leaf", vmfs_disk_header, birth), FIELD("extent-branch", vmfs_disk_header, birth),
    FIELD("extent-leaf", vmfs_disk_header, owner), FIELD("extent-branch", vmfs_disk_header, owner),
    FIELD("dir-leaf", vmfs_disk_header, owner), FIELD("dir-branch", vmfs_disk_header, owner),
    FIELD("snapshots", vmfs_disk_header, owner), FIELD("list", vmfs_disk_header, owner),
    FIELD("overflow", vmfs_disk_header, owner), FIELD("journal", vmfs_disk_header, owner),
    FIELD("extent-leaf", vmfs_disk_node, body), FIELD("extent-branch", vmfs_disk_node, body),
    FIELD("dir-leaf", vmfs_disk_node, body), FIELD("dir-branch", vmfs_disk_node, body),
    FIELD("extent-leaf", vmfs_disk_node, count), FIELD("extent-branch", vmfs_disk_node, count),
    FIELD("dir-branch", vmfs_disk_node, count), FIELD("extent-branch", vmfs_disk_node, level),
    FIELD("dir-branch", vmfs_disk_node, level),
    FIELD("snapshots", vmfs_disk_snapshots, next), FIELD("snapshots", vmfs_disk_snapshots, count),
    FIELD("snapshots", vmfs_disk_snapshots, entry),
    FIELD("list", vmfs_disk_list, next), FIELD("list", vmfs_disk_list, first), FIELD("list", vmfs_disk_list, count),
    FIELD("list", vmfs_disk_list, run),
    /* another type with a place like this one's passes where any type will do; asked for by type it does not */
    { "overflow", sizeof(struct vmfs_disk_header), VMFS_BLOCK_BYTES },
    { "journal", sizeof(struct vmfs_disk_header), VMFS_BLOCK_BYTES },
};

static bool
is_harmless(const char *sample, size_t at)
{
    for (size_t i = 0; i < ARRAY_SIZE(harmless); i++)
        if ((!harmless[i].sample || !strcmp(harmless[i].sample, sample)) && at >= harmless[i].from && at < harmless[i].to)
            return true;
    return false;
}

static uint16_t
type_of(const void *block)
{
    return le16toh(((const struct vmfs_disk_header *)block)->type);
}

static void
test_samples_are_valid(void **state)
{
    (void)state;
    for (unsigned n = 0; n < sample_count(); n++) {
        const char *name, *why = "";
        uint64_t block = sample_block(&super, n, good, &name);
        int err = vmfs_block_check(&super, good, block, type_of(good), &why);
        if (err)
            fail_msg("%s: %s (%s)", name, bot_strerror(err), why);
        assert_int_equal(vmfs_block_check(&super, good, block, 0, NULL), 0);
    }
}

static void
test_without_checksum_every_change_is_found(void **state)
{
    (void)state;
    for (unsigned n = 0; n < sample_count(); n++) {
        const char *name;
        uint64_t block = sample_block(&super, n, good, &name);
        for (size_t at = 0; at < VMFS_BLOCK_BYTES; at++) {
            memcpy(changed, good, sizeof good);
            changed[at] ^= (uint8_t)(1u << (at % 8));
            int err = vmfs_block_check(&super, changed, block, type_of(good), NULL);
            assert_int_equal(err, at < 4 ? BOT_EMAGIC : BOT_ECHECKSUM);
        }
    }
}

static void
test_every_field_has_a_range(void **state)
{
    (void)state;
    static const uint8_t flips[] = { 0x01, 0x02, 0x40, 0x80, 0xff };
    for (unsigned n = 0; n < sample_count(); n++) {
        const char *name;
        uint64_t block = sample_block(&super, n, good, &name);
        for (size_t at = 0; at < VMFS_BLOCK_BYTES; at++) {
            if (at >= offsetof(struct vmfs_disk_header, crc) && at < offsetof(struct vmfs_disk_header, crc) + 4)
                continue;
            for (size_t i = 0; i < ARRAY_SIZE(flips); i++) {
                memcpy(changed, good, sizeof good);
                changed[at] ^= flips[i];
                vmfs_block_seal(changed);
                const char *why = NULL;
                int err = vmfs_block_check(&super, changed, block, type_of(good), &why);
                if (err)
                    assert_non_null(why);
                else if (!is_harmless(name, at))
                    fail_msg("%s: a change of byte %zu by %#x was not found", name, at, flips[i]);
            }
        }
    }
}

/* --- single faults, each with the reason it must get ----------------------------------------------------------------------- */

static uint64_t
get_sample(const char *name)
{
    const char *is;
    for (unsigned n = 0; n < sample_count(); n++) {
        uint64_t block = sample_block(&super, n, changed, &is);
        if (!strcmp(is, name))
            return block;
    }
    fail_msg("no sample %s", name);
    return 0;
}

static void
expect_refused(uint64_t block, int error, const char *part_of_why)
{
    const char *why = "";
    vmfs_block_seal(changed);
    assert_int_equal(vmfs_block_check(&super, changed, block, type_of(changed), &why), error);
    if (!strstr(why, part_of_why))
        fail_msg("'%s' is not in '%s'", part_of_why, why);
}

static void
test_identity(void **state)
{
    (void)state;
    struct vmfs_disk_header *header = (void *)changed;
    uint64_t block = get_sample("file");
    header->version = htole16(2);
    expect_refused(block, BOT_EVERSION, "version");
    block = get_sample("file");
    expect_refused(block + 2, BOT_EADDRESS, "address");
    header->volume[3] ^= 1;
    expect_refused(block, BOT_EADDRESS, "volume");
    memset(changed, 0, sizeof changed);
    assert_int_equal(vmfs_block_check(&super, changed, block, 0, NULL), BOT_EMAGIC);
    block = get_sample("file");
    assert_int_equal(vmfs_block_check(&super, changed, block, VMFS_BLOCK_DIR, NULL), BOT_ECORRUPT);
}

static void
test_extents(void **state)
{
    (void)state;
    struct vmfs_disk_node *node = (void *)changed;
    struct vmfs_disk_extent *extent = (void *)node->body;
    uint64_t last = vmfs_group_first_cluster(&super, 3) + super.group_clusters - 1;

    uint64_t block = get_sample("extent-leaf");
    extent[0].logical = htole64(1);
    expect_refused(block, BOT_ECORRUPT, "overlapping");
    block = get_sample("extent-leaf");
    extent[1].length = htole32(99);
    expect_refused(block, BOT_ECORRUPT, "overlapping");
    block = get_sample("extent-leaf");
    extent[1].mask = htole64(1);
    expect_refused(block, BOT_ECORRUPT, "mask");
    block = get_sample("extent-leaf");
    extent[0].mask = htole64(0x10000);
    expect_refused(block, BOT_ECORRUPT, "mask");
    block = get_sample("extent-leaf");
    extent[2].length = 0;
    expect_refused(block, BOT_ECORRUPT, "length 0");
    block = get_sample("extent-leaf");
    extent[1].physical = htole64(last);
    expect_refused(block, BOT_ECORRUPT, "place");           /* 40 clusters run into the next group */
    block = get_sample("extent-leaf");
    extent[0].physical = htole64(last + 1);
    expect_refused(block, BOT_ECORRUPT, "place");           /* a group's own first cluster */
    block = get_sample("extent-leaf");
    extent[0].physical = htole64(vmfs_group_first_cluster(&super, super.group_count));
    expect_refused(block, BOT_ECORRUPT, "place");
    block = get_sample("extent-leaf");
    extent[2].logical = htole64(INT64_MAX >> 16);
    expect_refused(block, BOT_ECORRUPT, "largest file");
    block = get_sample("extent-leaf");
    node->count = htole16(VMFS_EXTENTS_MAX + 1);
    expect_refused(block, BOT_ECORRUPT, "number of extents");
}

static void
test_directory_entries(void **state)
{
    (void)state;
    struct vmfs_disk_node *node = (void *)changed;
    struct vmfs_disk_dirent *first = (void *)node->body;
    static const char *const bad_names[] = { "/", ".", "a/b", "..", "a\0b" };
    static const uint8_t lengths[] = { 1, 1, 3, 2, 3 };
    for (size_t i = 0; i < ARRAY_SIZE(bad_names); i++) {
        uint64_t block = get_sample("dir-leaf");
        size_t old = first->name_length, bytes = le16toh(node->bytes), head = sizeof *first;
        memmove(first->name + lengths[i], first->name + old, bytes - head - old);
        memcpy(first->name, bad_names[i], lengths[i]);
        first->name_length = lengths[i];
        node->bytes = htole16((uint16_t)(bytes - old + lengths[i]));
        expect_refused(block, BOT_ECORRUPT, "name");
    }
    uint64_t block = get_sample("dir-leaf");
    node->bytes = htole16((uint16_t)(le16toh(node->bytes) + 1));
    expect_refused(block, BOT_ECORRUPT, "length");
    block = get_sample("dir-leaf");
    node->count = htole16(4);
    expect_refused(block, BOT_ECORRUPT, "run over");
    block = get_sample("dir-leaf");
    first->name_length = 255;
    expect_refused(block, BOT_ECORRUPT, "run over");
    block = get_sample("dir-leaf");
    node->bytes = htole16(VMFS_NODE_BYTES + 1);
    expect_refused(block, BOT_ECORRUPT, "length");
    block = get_sample("dir-leaf");
    first->key = htole64(0x112300);
    expect_refused(block, BOT_ECORRUPT, "sorted");
    block = get_sample("dir-leaf");
    first->inode = htole64(vmfs_group_block(&super, 0, 0));
    expect_refused(block, BOT_ECORRUPT, "inode");
}

static void
test_references(void **state)
{
    (void)state;
    struct vmfs_disk_inode *inode = (void *)changed;
    uint64_t block = get_sample("big-file");
    inode->root.block = htole64(le64toh(inode->root.block) | 15);   /* the block before it is item 14; 15 is item 14's next */
    vmfs_block_seal(changed);
    assert_int_equal(vmfs_block_check(&super, changed, block, VMFS_BLOCK_INODE, NULL), 0);
    inode->root.block = htole64(le64toh(inode->root.block) & ~15ull);
    expect_refused(block, BOT_ECORRUPT, "root");                    /* a chunk's header */
    block = get_sample("big-file");
    inode->shared_epoch = htole32(6);
    expect_refused(block, BOT_ECORRUPT, "shared epoch");
    block = get_sample("big-file");
    inode->origin_inode = 0;
    expect_refused(block, BOT_ECORRUPT, "origin");
    block = get_sample("big-file");
    inode->dead.tail = 0;
    expect_refused(block, BOT_ECORRUPT, "one end");
    block = get_sample("directory");
    inode->snapshots = htole64(inode->header.block);
    expect_refused(block, BOT_ECORRUPT, "snapshot");
}

static void
test_geometry(void **state)
{
    (void)state;
    static const uint32_t shifts[] = { 14, 15, 16, 17, 18 };
    for (size_t i = 0; i < ARRAY_SIZE(shifts); i++) {
        struct vmfs_super s = { .cluster_shift = shifts[i], .group_clusters = 64 * (VMFS_MIB >> shifts[i]), .group_count = 5 };
        uint32_t blocks = vmfs_cluster_blocks(&s);
        uint64_t begin = vmfs_group_first_cluster(&s, 0) * blocks, end = vmfs_group_first_cluster(&s, 5) * blocks;
        for (uint64_t block = begin - 2 * blocks; block < end + 2 * blocks; block++) {
            uint64_t cluster = block / blocks, in_group = (cluster - vmfs_groups_begin(&s)) % s.group_clusters;
            bool inside = block >= begin && block < end && in_group != 0;
            uint64_t at = block % blocks;
            assert_int_equal(vmfs_node_is_valid(&s, block), inside && at > 0);
            assert_int_equal(vmfs_inode_is_valid(&s, block), inside && at % 2 == 1 && at + 1 < blocks);
            assert_int_equal(vmfs_clusters_are_valid(&s, cluster, 1), inside);
        }
        assert_true(vmfs_clusters_are_valid(&s, vmfs_group_first_cluster(&s, 2) + 1, s.group_clusters - 1));
        assert_false(vmfs_clusters_are_valid(&s, vmfs_group_first_cluster(&s, 2) + 1, s.group_clusters));
        assert_false(vmfs_clusters_are_valid(&s, UINT64_MAX, 1));
    }
}

static int
setup(void **state)
{
    (void)state;
    sample_super(&super);
    return 0;
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_samples_are_valid),
        cmocka_unit_test(test_without_checksum_every_change_is_found),
        cmocka_unit_test(test_every_field_has_a_range),
        cmocka_unit_test(test_identity),
        cmocka_unit_test(test_extents),
        cmocka_unit_test(test_directory_entries),
        cmocka_unit_test(test_references),
        cmocka_unit_test(test_geometry),
    };
    return cmocka_run_group_tests(tests, setup, NULL);
}
