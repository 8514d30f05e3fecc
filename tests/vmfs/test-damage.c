/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Damaged blocks under right checksums, which say that metadata is a file's or is free, or have numbers at their limits: the file gets
 * errors, the group is left alone, and all else goes on.
 */
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"

#include "base/clock.h"
#include "vmfs/format/bits.h"
#include "vmfs/space/freeq.h"
#include "vmfs/format/geometry.h"
#include "vmfs/format/super.h"
#include "vmfs/inode/inode.h"
#include "vmfs/volume/volume.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SIZE (1ull << 30)

static uint8_t data[2 << 16] __attribute__((aligned(4096)));

static void *
block_at(const struct ram_lun *ram, uint64_t block)
{
    return ram->image + (block << VMFS_BLOCK_SHIFT);
}

/* A volume with the file "bad", two clusters long, and the file "good"; '*ret_chunk' is the cluster that the first one's inode is in,
 * '*ret_journal' the first one of the host's journal. */
static struct ram_lun *
make_volume(uint64_t *ret_inode, uint64_t *ret_chunk, uint64_t *ret_journal)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    struct mount_host host;
    mount_up(&host, ram, 0);
    struct vmfs_inode *bad = mount_make(host.root, "bad", S_IFREG | 0600), *good = mount_make(host.root, "good", S_IFREG | 0600);
    assert_int_equal(vmfs_write(bad, 0, data, sizeof data), sizeof data);
    assert_int_equal(vmfs_write(good, 0, data, sizeof data), sizeof data);
    *ret_inode = vmfs_inode_number(bad);
    *ret_chunk = vmfs_cluster_of_block(vmfs_super(host.vol), *ret_inode);
    assert_true(lockspace_slots(host.vol->ls, slots, LOCK_SLOTS_MAX) > 0);
    *ret_journal = slots[lockspace_self(host.vol->ls).slot].journal_offset >> vmfs_super(host.vol)->cluster_shift;
    vmfs_inode_put(bad);
    vmfs_inode_put(good);
    mount_down(&host);
    return ram;
}

/* Lets the file's only extent begin at cluster 'physical'. */
static void
lead_to(const struct ram_lun *ram, uint64_t inode, uint64_t physical)
{
    struct vmfs_disk_inode *disk = block_at(ram, inode + 1);
    struct vmfs_disk_extent *extent = (void *)disk->inline_area;
    assert_int_equal(le16toh(disk->root.count), 1);
    extent->physical = htole64(physical);
    vmfs_block_seal(disk);
}

static void
note_misled(void *arg, const char *name, json_t *body)
{
    if (!strcmp(name, "file_misled"))
        atomic_store((_Atomic uint64_t *)arg, (uint64_t)json_integer_value(json_object_get(body, "inode")));
}

/* Mounts; '*told' becomes the file that the volume's owner is told of. */
static void
mount_listening(struct mount_host *host, struct ram_lun *ram, _Atomic uint64_t *told)
{
    const struct vmfs_watch watch = { .notice = note_misled };
    const struct vmfs_mount_options options = { .host_name = "test", .host_uuid = { 1 }, .watch = &watch, .arg = told };
    char why[256];
    assert_int_equal(vmfs_mount(&ram->lun, &options, &host->vol, why, sizeof why), 0);
    assert_int_equal(vmfs_inode_get(host->vol, vmfs_root(host->vol), 0, &host->root), 0);
}

/* Waits until he has been told of 'inode'; the keeper looks around every few seconds, or when it is woken. */
static void
wait_told(struct vmfs_volume *vol, const _Atomic uint64_t *told, uint64_t inode)
{
    struct vmfs_mounted *m = vmfs_mounted_of(vol);
    alarm(60);
    while (atomic_load(told) != inode) {
        pthread_mutex_lock(&m->mutex);
        pthread_cond_broadcast(&m->changed);
        pthread_mutex_unlock(&m->mutex);
        clock_sleep_ms(1);
    }
    alarm(0);
}

static ssize_t
write_to(const struct mount_host *host, const char *path, uint64_t offset, size_t size)
{
    struct vmfs_inode *inode;
    assert_int_equal(vmfs_walk(host->vol, path, &inode), 0);
    ssize_t result = vmfs_write(inode, offset, data, size);
    vmfs_inode_put(inode);
    return result;
}

/* Makes files until all places that were free are in use. */
static void
make_files(const struct mount_host *host)
{
    for (unsigned n = 0; n < 100; n++) {
        char name[16];
        snprintf(name, sizeof name, "new%u", n);
        vmfs_inode_put(mount_make(host->root, name, S_IFREG | 0600));
        assert_int_equal(write_to(host, name, 0, sizeof data), sizeof data);
    }
}

static void
check_writes(struct ram_lun *ram, uint64_t inode, uint64_t physical)
{
    _Atomic uint64_t told = 0;
    struct mount_host host;
    lead_to(ram, inode, physical);
    mount_listening(&host, ram, &told);
    memset(data, 0x77, sizeof data);
    for (unsigned round = 0; round < 2; round++) {
        assert_int_equal(write_to(&host, "bad", 0, 4096), BOT_ECORRUPT);        /* in place */
        assert_int_equal(write_to(&host, "bad", 4096, 700), BOT_ECORRUPT);      /* by way of a buffer */
        assert_int_equal(write_to(&host, "good", 0, sizeof data), sizeof data);
    }
    wait_told(host.vol, &told, inode);
    assert_int_equal(vmfs_unlink(host.root, "bad"), 0);
    vmfs_orphans_drain(host.vol);
    assert_int_equal(vmfs_freeq_drain(host.vol, 20000), 0);
    make_files(&host);
    assert_int_equal(vmfs_sync(host.vol, 0), 0);
    assert_int_equal(vmfs_check(host.vol), 0);
    mount_down(&host);
    mount_up(&host, ram, 0);
    assert_int_equal(mount_list(host.root, NULL, NULL), 102);
    mount_down(&host);
}

static void
test_file_leads_to_metadata(void **state)
{
    uint64_t inode, chunk, journal;
    (void)state;
    for (unsigned what = 0; what < 2; what++) {
        struct ram_lun *ram = make_volume(&inode, &chunk, &journal);
        check_writes(ram, inode, what ? journal : chunk);
        ram_lun_free(ram);
    }
}

/* Who reads a file whose inode is damaged gets an error, and the volume's owner is told; all else goes on. */
static void
test_inode_is_damaged(void **state)
{
    uint64_t inode, chunk, journal;
    _Atomic uint64_t told = 0;
    struct mount_host host;
    struct vmfs_inode *bad;
    struct stat st;
    (void)state;
    struct ram_lun *ram = make_volume(&inode, &chunk, &journal);
    memset(block_at(ram, inode + 1), 0x5a, VMFS_BLOCK_BYTES);
    mount_listening(&host, ram, &told);
    assert_int_equal(vmfs_walk(host.vol, "bad", &bad), 0);
    assert_int_equal(vmfs_stat(bad, &st), BOT_EMAGIC);
    vmfs_inode_put(bad);
    wait_told(host.vol, &told, inode);
    assert_int_equal(write_to(&host, "good", 0, sizeof data), sizeof data);
    mount_down(&host);
    ram_lun_free(ram);
}

/* The bitmap says that a chunk is free: nobody allocates from that group. */
static void
test_chunk_is_said_to_be_free(void **state)
{
    uint64_t inode, chunk, journal;
    struct mount_host host;
    (void)state;
    struct ram_lun *ram = make_volume(&inode, &chunk, &journal);
    struct vmfs_super super;
    vmfs_super_decode(ram->image + VMFS_SUPER0_OFFSET, &super);
    uint64_t group = vmfs_group_of_cluster(&super, chunk);
    struct vmfs_disk_bitmap *bitmap = block_at(ram, vmfs_group_block(&super, group, VMFS_GROUP_BITMAP));
    bits_set(bitmap->bits, (uint32_t)(chunk - vmfs_group_first_cluster(&super, group)), false);
    vmfs_block_seal(bitmap);
    mount_up(&host, ram, 0);
    make_files(&host);
    mount_down(&host);
    mount_up(&host, ram, 0);
    assert_int_equal(write_to(&host, "bad", 0, sizeof data), sizeof data);
    mount_down(&host);
    ram_lun_free(ram);
}

/* A number that can be, but not one more: what cannot be written home is not committed. */
static void
test_sum_at_its_limit(void **state)
{
    uint64_t inode, chunk, journal;
    struct mount_host host;
    (void)state;
    struct ram_lun *ram = make_volume(&inode, &chunk, &journal);
    struct vmfs_disk_inode *disk = block_at(ram, inode + 1);
    disk->clusters = htole64(SIZE >> 16);
    vmfs_block_seal(disk);
    mount_up(&host, ram, 0);
    assert_int_equal(write_to(&host, "bad", 0, sizeof data), sizeof data);
    assert_int_equal(write_to(&host, "bad", 1 << 20, sizeof data), BOT_ECORRUPT);
    make_files(&host);
    assert_int_equal(vmfs_checkpoint(host.vol, NULL), 0);
    assert_int_equal(vmfs_unlink(host.root, "bad"), 0);
    mount_down(&host);
    ram_lun_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_file_leads_to_metadata),
        cmocka_unit_test(test_inode_is_damaged),
        cmocka_unit_test(test_chunk_is_said_to_be_free),
        cmocka_unit_test(test_sum_at_its_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
