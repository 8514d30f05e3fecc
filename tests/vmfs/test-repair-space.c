/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Repairing what is in use: clusters that two have, on volumes with and without room for copies. */
#include "tests/test.h"

#include "base/scope.h"
#include "lock/slot.h"
#include "tests/vmfs/repair_fixture.h"
#include "vmfs/format/bits.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/super.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Two files say that they have the same clusters: both keep the content. */
static void
test_clusters_of_two_files_are_copied(void **state)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    struct ram_lun *ram = samples_volume(), *copy = ram_lun_copy(ram);
    (void)state;
    copy->direct = true;
    struct listing *before = list_volume(copy);
    ram_lun_free(copy);
    const struct file *file = find_file(before, "/file", 0), *other = find_file(before, "/snapped", 0);
    struct vmfs_disk_inode *from = (struct vmfs_disk_inode *)(ram->image + ((other->inode + 1) << VMFS_BLOCK_SHIFT));
    struct vmfs_disk_inode *to = (struct vmfs_disk_inode *)(ram->image + ((file->inode + 1) << VMFS_BLOCK_SHIFT));
    uint64_t block = le64toh(from->root.block);
    const struct vmfs_disk_node *leaf = (const struct vmfs_disk_node *)(ram->image + (block << VMFS_BLOCK_SHIFT));
    struct vmfs_disk_extent *extent = (struct vmfs_disk_extent *)to->inline_area;
    while (le64toh(extent->logical) != 5)       /* one cluster: the other one's first extent may be as short */
        extent++;
    extent->physical = ((const struct vmfs_disk_extent *)leaf->body)->physical;
    vmfs_block_seal(to);
    struct repair_result result = repair(ram, &report, true);
    assert_true(result.done);
    assert_int_equal(findings(ram), 0);
    struct listing *after = list_volume(ram);
    assert_int_equal(find_file(after, "/file", 0)->sum, file->sum);         /* both were written with the same bytes */
    assert_int_equal(find_file(after, "/snapped", 0)->sum, other->sum);
    free(before);
    free(after);
    ram_lun_free(ram);
}

/* --- a full volume ------------------------------------------------------------------------------------------------------------ */

/* A volume on which the file "big" has nearly all that there is, each cluster with another content; 1 MiB is free. */
static struct ram_lun *
full_volume(void)
{
    static uint64_t data[VMFS_MIB / 8] __attribute__((aligned(4096)));
    struct ram_lun *ram = mount_lun(SAMPLES_LUN_BYTES, false);
    struct mount_host host;
    ssize_t written;
    uint64_t size = 0;
    ram->direct = true;
    mount_up(&host, ram, 0);
    struct vmfs_inode *spare = mount_make(host.root, "spare", S_IFREG | 0600), *big = mount_make(host.root, "big", S_IFREG | 0600);
    assert_int_equal(vmfs_write(spare, 0, data, sizeof data), sizeof data);
    do {
        for (size_t i = 0; i < ARRAY_SIZE(data); i++)
            data[i] = size / 8 + i;
        written = vmfs_write(big, size, data, sizeof data);
        size += sizeof data;
    } while (written == sizeof data);
    vmfs_inode_put(spare);
    vmfs_inode_put(big);
    assert_int_equal(vmfs_unlink(host.root, "spare"), 0);
    mount_down(&host);
    fake_lockspace_detach(&ram->lun);
    return ram;
}

static struct listing *
full_listing(struct ram_lun **ret_ram)
{
    *ret_ram = full_volume();
    struct ram_lun *copy = ram_lun_copy(*ret_ram);
    copy->direct = true;
    struct listing *listing = list_volume(copy);
    ram_lun_free(copy);
    return listing;
}

/* Two of the three blocks that say what is in use in the last group are gone: they are made anew, and the group stays with all in it. */
static void
test_the_last_group_stays(void **state)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    struct ram_lun *ram;
    struct listing *before = full_listing(&ram);
    struct vmfs_super super;
    (void)state;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    memset(ram_block(ram, vmfs_group_block(&super, super.group_count - 1, VMFS_GROUP_BITMAP)), 0, 2 * VMFS_BLOCK_BYTES);
    assert_true(repair(ram, &report, true).done);
    assert_int_equal(findings(ram), 0);
    struct listing *after = list_volume(ram);
    assert_int_equal(compare(before, after, &report), 0);
    assert_int_equal(report.count, 0);
    free(before);
    free(after);
    ram_lun_free(ram);
}

/* An extent of "big" that is longer than what is free in a row, and does not begin its group. */
static struct vmfs_disk_extent *
long_extent(struct ram_lun *ram, uint64_t big)
{
    struct vmfs_disk_inode *inode = ram_inode(ram, big);
    struct vmfs_disk_extent *extents = (struct vmfs_disk_extent *)inode->inline_area;
    struct vmfs_super super;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    assert_int_equal(inode->root.level, 0);
    for (unsigned i = 0; i < le16toh(inode->root.count); i++) {
        uint64_t start = le64toh(extents[i].physical);
        if (le32toh(extents[i].length) > 32 && start > vmfs_group_first_cluster(&super, vmfs_group_of_cluster(&super, start)) + 1)
            return &extents[i];
    }
    fail_msg("no long extent");
    return NULL;
}

/* Makes "small", with two clusters in a row on the full volume; returns its extent, in the image. */
static struct vmfs_disk_extent *
small_extent(struct ram_lun *ram)
{
    static uint8_t data[2 * 65536] __attribute__((aligned(4096))) = { 1 };
    struct mount_host host;
    mount_up(&host, ram, 0);
    struct vmfs_inode *inode = mount_make(host.root, "small", S_IFREG | 0600);
    assert_int_equal(vmfs_write(inode, 0, data, sizeof data), sizeof data);
    struct vmfs_disk_extent *extent = (struct vmfs_disk_extent *)ram_inode(ram, vmfs_inode_number(inode))->inline_area;
    vmfs_inode_put(inode);
    mount_down(&host);
    fake_lockspace_detach(&ram->lun);
    assert_int_equal(le32toh(extent->length), 2);
    return extent;
}

/* Another file says that it has the first cluster of a long extent: that one is copied, for which there is room. */
static void
test_only_what_two_have_is_copied(void **state)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    struct ram_lun *ram;
    struct listing *before = full_listing(&ram);
    const struct file *big = find_file(before, "/big", 0);
    struct vmfs_disk_extent *small = small_extent(ram);
    (void)state;
    small->physical = htole64(le64toh(long_extent(ram, big->inode)->physical) - 1);
    vmfs_block_seal((uint8_t *)small - offsetof(struct vmfs_disk_inode, inline_area));
    assert_true(repair(ram, &report, true).done);
    assert_int_equal(findings(ram), 0);
    struct listing *after = list_volume(ram);
    assert_int_equal(find_file(after, "/big", 0)->sum, big->sum);
    free(before);
    free(after);
    ram_lun_free(ram);
}

/* A file says that it has a cluster of the filesystem itself and the one behind it: only the first becomes a hole. */
static void
test_only_what_is_metadata_becomes_a_hole(void **state)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    struct ram_lun *ram = full_volume();
    struct vmfs_disk_extent *small = small_extent(ram);
    struct vmfs_disk_inode *inode = (struct vmfs_disk_inode *)((uint8_t *)small - offsetof(struct vmfs_disk_inode, inline_area));
    struct vmfs_super super;
    (void)state;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    const struct vmfs_disk_bitmap *chunks = (const void *)ram_block(ram, vmfs_group_block(&super, 0, VMFS_GROUP_CHUNKMAP));
    uint32_t last = super.group_clusters - 1;
    while (!bits_get(chunks->bits, last))
        last--;
    small->physical = htole64(vmfs_group_first_cluster(&super, 0) + last);
    vmfs_block_seal(inode);
    assert_true(repair(ram, &report, true).done);
    assert_int_equal(findings(ram), 0);
    assert_int_equal(le64toh(inode->clusters), 1);
    assert_int_equal(le64toh(small->logical), 1);
    ram_lun_free(ram);
}

/* Marks clusters of all groups as in use: those with a bit in 'pattern', of each eight. */
static void
mark_clusters(struct ram_lun *ram, uint8_t pattern)
{
    struct vmfs_super super;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    for (uint64_t group = 0; group < super.group_count; group++) {
        struct vmfs_disk_bitmap *bitmap = (struct vmfs_disk_bitmap *)ram_block(ram, vmfs_group_block(&super, group, VMFS_GROUP_BITMAP));
        for (uint32_t n = 0; n < super.group_clusters; n++)
            bits_set(bitmap->bits, n, bits_get(bitmap->bits, n) || pattern >> n % 8 & 1);
        vmfs_block_seal(bitmap);
    }
}

/* "small" says that it has two clusters of "big".  Returns how many it has after the repair, with clusters marked as mark_clusters() does. */
static uint64_t
share_on_full_volume(uint8_t pattern, uint64_t *ret_losses)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    struct ram_lun *ram;
    struct listing *before = full_listing(&ram);
    const struct file *big = find_file(before, "/big", 0);
    struct vmfs_disk_extent *small = small_extent(ram);
    struct vmfs_disk_inode *inode = (struct vmfs_disk_inode *)((uint8_t *)small - offsetof(struct vmfs_disk_inode, inline_area));
    small->physical = htole64(le64toh(long_extent(ram, big->inode)->physical) + 8);
    vmfs_block_seal(inode);
    mark_clusters(ram, pattern);
    struct repair_result result = repair(ram, &report, true);
    assert_true(result.done);
    assert_int_equal(findings(ram), 0);
    uint64_t clusters = le64toh(inode->clusters);
    struct listing *after = list_volume(ram);
    assert_int_equal(find_file(after, "/big", 0)->sum, big->sum);
    free(before);
    free(after);
    ram_lun_free(ram);
    *ret_losses = result.losses;
    return clusters;
}

/* Without room in a row it is copied in parts.  Without any only what two have is lost, not the whole repair. */
static void
test_a_copy_takes_what_room_there_is(void **state)
{
    uint64_t losses;
    (void)state;
    assert_int_equal(share_on_full_volume(0xaa, &losses), 2);
    assert_int_equal(losses, 0);
    assert_int_equal(share_on_full_volume(0xff, &losses), 0);
    assert_int_equal(losses, 1);
}

/* --- full leaves -------------------------------------------------------------------------------------------------------------- */

#define RUN_AT     32u          /* of a file that has grown: its only long extent, in clusters */
#define RUN_LENGTH 9u
#define RUN_SHARED 4u           /* the cluster of it that somebody else has, too; it holds zeros */

/* Makes "grown", which has always been written at its end: its leaves are full, and so is what leads to them. */
static uint64_t
make_grown(struct mount_host *host, unsigned extents)
{
    static uint8_t data[RUN_LENGTH * 65536] __attribute__((aligned(4096)));
    struct vmfs_inode *inode = mount_make(host->root, "grown", S_IFREG | 0600);
    uint64_t number = vmfs_inode_number(inode);
    memset(data, 1, sizeof data);
    memset(data + RUN_SHARED * 65536, 0, 65536);
    for (uint64_t at = 0, i = 0; i < extents; i++, at += at == RUN_AT ? RUN_LENGTH + 1 : 2) {
        size_t size = at == RUN_AT ? sizeof data : 4096;
        assert_int_equal(vmfs_write(inode, at * 65536, data, size), size);
    }
    for (uint64_t at = 401; extents > 200 && at < 405; at += 2)         /* of the leaves one is split, and what leads to them is full */
        assert_int_equal(vmfs_write(inode, at * 65536, data, 4096), 4096);
    vmfs_inode_put(inode);
    return number;
}

/* Lets the free slot 'slot' have its journal in 'cluster'. */
static void
place_journal(struct ram_lun *ram, unsigned slot, uint64_t cluster)
{
    uint8_t *place = ram->image + VMFS_STATE_OFFSET + slot * LOCK_PLACE_BYTES, *data = ram->image + cluster * 65536;
    struct vmfs_super super;
    struct slot_state state;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    assert_int_equal(slot_state_decode(place, (uint16_t)slot, super.volume_key, &state), 0);
    state.journal_offset = cluster * 65536;
    state.journal_bytes = 65536;
    slot_state_encode(&state, place);
    vmfs_block_init(&super, data, cluster * 65536 / VMFS_BLOCK_BYTES, VMFS_BLOCK_JOURNAL, slot);
    vmfs_block_seal(data);
}

/* The long extent of file 'number', in the image. */
static const struct vmfs_disk_extent *
find_run(struct ram_lun *ram, uint64_t number)
{
    const struct vmfs_disk_inode *inode = ram_inode(ram, number);
    const struct vmfs_disk_extent *extents = (const struct vmfs_disk_extent *)inode->inline_area;
    uint64_t block = le64toh(inode->root.block);
    for (unsigned level = le16toh(inode->root.level); level; level--) {
        const struct vmfs_disk_node *node = (const struct vmfs_disk_node *)ram_block(ram, block);
        extents = (const struct vmfs_disk_extent *)node->body;
        block = le64toh(((const struct vmfs_disk_branch *)node->body)->block);
    }
    while (le64toh(extents->logical) != RUN_AT)
        extents++;
    assert_int_equal(le32toh(extents->length), RUN_LENGTH);
    return extents;
}

/* A snapshot and a clone have the leaves in common with it; what leads to them is different in each. */
static void
clone_grown(struct mount_host *host, unsigned extents)
{
    struct vmfs_inode *inode = mount_walk(host, "grown"), *clone;
    uint8_t data[4096] __attribute__((aligned(4096))) = { 2 };
    uint32_t epoch;
    assert_int_equal(vmfs_snapshot_take(inode, "before", &epoch), 0);
    assert_int_equal(vmfs_clone(inode, "before", host->root, "clone", &clone), 0);
    assert_int_equal(vmfs_write(inode, 2ull * extents * 65536, data, sizeof data), sizeof data);
    assert_int_equal(vmfs_write(clone, 2ull * extents * 65536, data, sizeof data), sizeof data);
    vmfs_inode_put(clone);
    vmfs_inode_put(inode);
}

/* A volume with "grown", of which a cluster in the midst of an extent is a journal's, too. */
static struct ram_lun *
grown_volume(unsigned extents, bool cloned, uint64_t *ret_number, struct listing **ret_before)
{
    struct ram_lun *ram = mount_lun(extents > 1000 ? 4ull << 30 : SAMPLES_LUN_BYTES, false);
    struct mount_host host;
    ram->direct = true;
    mount_up(&host, ram, 0);
    *ret_number = make_grown(&host, extents);
    if (cloned)
        clone_grown(&host, extents);
    mount_down(&host);
    fake_lockspace_detach(&ram->lun);
    struct ram_lun *copy = ram_lun_copy(ram);
    copy->direct = true;
    *ret_before = list_volume(copy);
    ram_lun_free(copy);
    place_journal(ram, 5, le64toh(find_run(ram, *ret_number)->physical) + RUN_SHARED);
    return ram;
}

/* The file loses that one cluster; all that share it have what they had. */
static void
lose_one_of_a_run(unsigned extents, bool cloned)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    struct listing *before;
    uint64_t number;
    struct ram_lun *ram = grown_volume(extents, cloned, &number, &before);
    uint64_t clusters = le64toh(ram_inode(ram, number)->clusters);
    assert_true(repair(ram, &report, true).done);
    assert_int_equal(findings(ram), 0);
    assert_int_equal(le64toh(ram_inode(ram, number)->clusters), clusters - 1);
    assert_int_equal(report.count, 1);
    struct listing *after = list_volume(ram);
    assert_int_equal(compare(before, after, &(struct report){ 0 }), 0);
    free(before);
    free(after);
    ram_lun_free(ram);
}

static void
test_a_full_leaf_has_room_for_a_cut(void **state)
{
    (void)state;
    lose_one_of_a_run(VMFS_INLINE_EXTENTS_MAX, false);
    lose_one_of_a_run(VMFS_EXTENTS_MAX, false);
    lose_one_of_a_run(2 * VMFS_EXTENTS_MAX, true);
    lose_one_of_a_run(VMFS_BRANCHES_MAX * VMFS_EXTENTS_MAX, true);
}

/* How much a repair of a copy of 'ram' reads, with 'count' journals in the long extent of file 'number', each in every second cluster. */
static uint64_t
reads_with(const struct ram_lun *ram, uint64_t number, unsigned count)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    struct ram_lun *copy = ram_lun_copy(ram);
    uint64_t run = le64toh(find_run(copy, number)->physical);
    copy->direct = true;
    for (unsigned i = 0; i < count; i++)
        place_journal(copy, 5 + i, run + 2 * i);
    assert_int_equal(repair(copy, &report, true).losses, count);
    uint64_t reads = copy->reads;
    assert_int_equal(findings(copy), 0);
    ram_lun_free(copy);
    return reads;
}

#define SLOTS 16u               /* of a volume in memory */

/* The volume is not checked once more for each of them, which would read the STATEs of all slots again, at least. */
static void
test_an_extent_over_many_is_mended_at_once(void **state)
{
    struct listing *before;
    uint64_t number;
    struct ram_lun *ram = grown_volume(VMFS_INLINE_EXTENTS_MAX / 2, false, &number, &before);
    (void)state;
    assert_in_range(reads_with(ram, number, 5), 1, reads_with(ram, number, 2) + SLOTS - 1);
    free(before);
    ram_lun_free(ram);
}

/* Repairs a copy of 'ram', and returns that with a log of the writes. */
static struct ram_lun *
recorded_repair(const struct ram_lun *ram)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    struct ram_lun *whole = ram_lun_copy(ram);
    whole->direct = true;
    ram_lun_record(whole, true);
    assert_true(repair(whole, &report, true).done);
    return whole;
}

/* A copy of 'ram' after the power failed at write 'at' of 'whole'. */
static struct ram_lun *
cut_at(const struct ram_lun *ram, const struct ram_lun *whole, size_t at)
{
    struct ram_lun *cut = ram_lun_copy(ram);
    cut->direct = true;
    ram_lun_cut(whole, at, at, false, cut->image);
    return cut;
}

/* Repairs and frees 'cut', whose files must be those of 'before'. */
static void
expect_no_loss(struct ram_lun *cut, const struct listing *before)
{
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    (void)repair(cut, &report, true);
    assert_int_equal(findings(cut), 0);
    struct listing *after = list_volume(cut);
    assert_int_equal(compare(before, after, &(struct report){ 0 }), 0);
    free(after);
    ram_lun_free(cut);
}

/* The power fails while that is written: nothing else is lost, at no write. */
static void
test_a_leaf_can_be_split_halfway(void **state)
{
    struct listing *before;
    uint64_t number;
    struct ram_lun *ram = grown_volume(2 * VMFS_EXTENTS_MAX, true, &number, &before), *whole = recorded_repair(ram);
    (void)state;
    for (size_t at = 0; at < ram_lun_log_count(whole); at++)
        expect_no_loss(cut_at(ram, whole, at), before);
    free(before);
    ram_lun_free(whole);
    ram_lun_free(ram);
}

/* The leaf is cut in place, and only the first sector of it arrives.  The next repair is interrupted, too. */
static void
test_a_torn_leaf_is_restored(void **state)
{
    struct listing *before;
    uint64_t number;
    struct ram_lun *ram = grown_volume(VMFS_EXTENTS_MAX / 2 + VMFS_INLINE_EXTENTS_MAX / 2, false, &number, &before);
    struct ram_lun *whole = recorded_repair(ram);
    uint64_t leaf = (uint64_t)((const uint8_t *)find_run(ram, number) - ram->image) / VMFS_BLOCK_BYTES * VMFS_BLOCK_BYTES;
    size_t at = 0;
    (void)state;
    while (at < ram_lun_log_count(whole) && whole->log[at].offset != leaf)
        at++;
    assert_true(at < ram_lun_log_count(whole));
    struct ram_lun *torn = cut_at(ram, whole, at);
    memcpy(torn->image + leaf, ram->image + leaf, VMFS_BLOCK_BYTES);
    memcpy(torn->image + leaf, whole->image + leaf, 512);
    assert_memory_not_equal(torn->image + leaf, whole->image + leaf, VMFS_BLOCK_BYTES);
    struct ram_lun *second = recorded_repair(torn);
    for (at = 0; at < ram_lun_log_count(second); at++)
        expect_no_loss(cut_at(torn, second, at), before);
    free(before);
    ram_lun_free(second);
    ram_lun_free(torn);
    ram_lun_free(whole);
    ram_lun_free(ram);
}

/* A copy that an earlier repair left may be out of date: it never replaces a block that was damaged later. */
static void
test_an_old_copy_is_not_restored(void **state)
{
    struct listing *before;
    uint64_t number;
    struct ram_lun *ram = grown_volume(VMFS_INLINE_EXTENTS_MAX / 2, false, &number, &before);
    (void)state;
    memcpy(ram->image + VMFS_REPAIR_OFFSET, ram_block(ram, number + 1), VMFS_BLOCK_BYTES);
    memset(ram->image + ((number + 1) << VMFS_BLOCK_SHIFT), 0x5a, VMFS_BLOCK_BYTES);
    struct ram_lun *whole = recorded_repair(ram);
    for (size_t at = 0; at < ram_lun_log_count(whole) && whole->log[at].offset != VMFS_SUPER1_OFFSET; at++) {
        struct ram_lun *cut = cut_at(ram, whole, at + 1);
        assert_true(repair(cut, &(struct report){ 0 }, true).done);
        struct listing *after = list_volume(cut);
        assert_null(find_file(after, "/grown", 0));
        free(after);
        ram_lun_free(cut);
    }
    free(before);
    ram_lun_free(whole);
    ram_lun_free(ram);
}

/* --- many --------------------------------------------------------------------------------------------------------------------- */

#define MANY 260u               /* more than there may be rounds */

/* Of many files each second one has the clusters of the first, the others have some that do not exist. */
static void
test_many_files_are_mended_together(void **state)
{
    struct ram_lun *ram = mount_lun(4ull << 30, false);
    struct report report = { .tell = getenv("VERBOSE") != NULL };
    uint8_t data[4096] __attribute__((aligned(4096))) = { 1 };
    uint64_t numbers[MANY];
    struct mount_host host;
    char name[32];
    (void)state;
    mount_up(&host, ram, 0);
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(name, sizeof name, "file %u", i);
        struct vmfs_inode *inode = mount_make(host.root, name, S_IFREG | 0600);
        assert_int_equal(vmfs_write(inode, 0, data, sizeof data), sizeof data);
        numbers[i] = vmfs_inode_number(inode);
        vmfs_inode_put(inode);
    }
    uint64_t last = vmfs_group_first_cluster(vmfs_super(host.vol), vmfs_super(host.vol)->group_count - 1) + 1;
    mount_down(&host);
    __le64 first = ((const struct vmfs_disk_extent *)(ram_block(ram, numbers[0] + 1) + offsetof(struct vmfs_disk_inode, inline_area)))->physical;
    for (unsigned i = 1; i < MANY; i++) {
        struct vmfs_disk_inode *inode = (struct vmfs_disk_inode *)ram_block(ram, numbers[i] + 1);
        ((struct vmfs_disk_extent *)inode->inline_area)->physical = i % 2 ? htole64(last) : first;
        vmfs_block_seal(inode);
    }
    assert_true(repair(ram, &report, true).done);
    assert_int_equal(findings(ram), 0);
    ram_lun_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clusters_of_two_files_are_copied),
        cmocka_unit_test(test_the_last_group_stays),
        cmocka_unit_test(test_only_what_two_have_is_copied),
        cmocka_unit_test(test_only_what_is_metadata_becomes_a_hole),
        cmocka_unit_test(test_a_copy_takes_what_room_there_is),
        cmocka_unit_test(test_a_full_leaf_has_room_for_a_cut),
        cmocka_unit_test(test_an_extent_over_many_is_mended_at_once),
        cmocka_unit_test(test_a_leaf_can_be_split_halfway),
        cmocka_unit_test(test_a_torn_leaf_is_restored),
        cmocka_unit_test(test_an_old_copy_is_not_restored),
        cmocka_unit_test(test_many_files_are_mended_together),
    };
    cmocka_set_test_filter(getenv("VMFS_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
