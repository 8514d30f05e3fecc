/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Volumes that are full or large, and files that are old. */
#include "tests/test.h"

#include "tests/vmfs/mount_fixture.h"
#include "vmfs/space/freeq.h"
#include "vmfs/space/group_private.h"
#include "vmfs/tree.h"

#include <errno.h>
#include <linux/falloc.h>
#include <stdio.h>
#include <string.h>

#define MIB ((int64_t)VMFS_MIB)

static uint64_t
available(struct mount_host *host)
{
    struct statvfs status;
    assert_int_equal(vmfs_statfs(host->vol, &status), 0);
    return (uint64_t)status.f_bavail * status.f_frsize;
}

static void
write_mib(struct vmfs_inode *file, int64_t from, int64_t count)
{
    static _Alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_MIB];
    memset(data, 1, sizeof data);
    for (int64_t n = from; n < from + count; n++)
        assert_int_equal(vmfs_write(file, (uint64_t)(n * MIB), data, sizeof data), MIB);
}

static void
punch_mib(struct vmfs_inode *file, int64_t from, int64_t count)
{
    assert_int_equal(vmfs_fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                    (uint64_t)(from * MIB), (uint64_t)(count * MIB)),
                     0);
}

static void
agree(struct mount_host *writer, struct mount_host *reader)
{
    assert_int_equal(vmfs_groups_announce(writer->vol, true), 0);
    assert_int_equal(vmfs_groups_refresh(writer->vol), 0);
    assert_int_equal(vmfs_groups_refresh(reader->vol), 0);
    assert_in_range(available(reader), available(writer) - 8 * MIB, available(writer) + 8 * MIB);
}

/* The other host follows what is allocated and freed, and neither reads groups in vain. */
static void
hosts_agree_on_free_space(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(400ULL << 30, false);
    struct mount_host writer, reader;
    mount_up(&writer, ram, 0);
    mount_up(&reader, ram, 1);
    mount_without_timers(&reader);
    uint64_t before = available(&reader), bytes = 360ULL << 30;
    struct vmfs_inode *file = mount_make(writer.root, "large", S_IFREG | 0600);
    ram->direct = true;
    assert_int_equal(vmfs_fallocate(file, 0, 0, bytes), 0);
    mount_without_timers(&writer);
    const struct vmfs_groups *groups = writer.vol->groups;
    assert_true(groups->begun > 8ULL * GROUPS_OWNED_MAX);
    assert_in_range(groups->owned_count, 1, GROUPS_OWNED_MAX);
    agree(&writer, &reader);
    assert_true(available(&reader) <= before - bytes);

    uint64_t reads = ram_lun_thread_reads();
    assert_int_equal(vmfs_groups_gain(writer.vol->groups, false), 0);
    assert_in_range(ram_lun_thread_reads() - reads, 1, groups->begun - 1);
    agree(&writer, &reader);
    reads = ram_lun_thread_reads();
    assert_int_equal(vmfs_groups_refresh(reader.vol), 0);
    assert_int_equal(ram_lun_thread_reads() - reads, 2);

    punch_mib(file, 100 << 10, 1 << 10);
    assert_int_equal(vmfs_freeq_drain(writer.vol, 60000), 0);
    agree(&writer, &reader);
    assert_true(available(&reader) > before - bytes + 900 * MIB);

    /* An unmount does not wait until everything is freed. */
    punch_mib(file, 0, 1 << 10);
    assert_int_equal(vmfs_freeq_drain(writer.vol, 0), -ETIMEDOUT);
    vmfs_inode_put(file);
    mount_down(&reader);
    mount_down(&writer);
    (void)mount_lun_check_and_free(ram);
}

static void
small_files_fit_on_a_full_volume(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(512 * MIB, false);
    struct mount_host host, other;
    char name[16];
    mount_up(&host, ram, 0);
    mount_up(&other, ram, 1);
    struct vmfs_inode *file = mount_make(host.root, "large", S_IFREG | 0600);
    assert_int_equal(vmfs_fallocate(file, 0, 0, 512 * MIB), -ENOSPC);
    vmfs_inode_put(file);
    for (unsigned n = 0; n < 32; n++) {
        snprintf(name, sizeof name, "record%u", n);
        file = mount_make(n < 16 ? host.root : other.root, name, S_IFREG | 0600);
        assert_int_equal(vmfs_write(file, 0, "text", 4), 4);
        vmfs_inode_put(file);
    }
    mount_down(&other);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

/* Emptied directory blocks go into the free queue, which needs a block of a group of its host. */
static void
a_host_without_groups_deletes_on_a_full_volume(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(256 * MIB, false);
    struct mount_host host, other;
    char name[256];
    mount_up(&host, ram, 0);
    mount_up(&other, ram, 1);
    for (unsigned n = 0; n < 100; n++) {
        snprintf(name, sizeof name, "%0200u", n);
        vmfs_inode_put(mount_make(host.root, name, S_IFREG | 0600));
    }
    struct vmfs_inode *file = mount_make(host.root, "large", S_IFREG | 0600);
    assert_int_equal(vmfs_fallocate(file, 0, 0, 256 * MIB), -ENOSPC);
    vmfs_inode_put(file);
    for (unsigned n = 0; n < 100; n++) {
        snprintf(name, sizeof name, "%0200u", n);
        assert_int_equal(vmfs_unlink(other.root, name), 0);
    }
    mount_down(&other);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

static void
needs_mib(struct vmfs_inode *file, const char *snapshot, int64_t mib)
{
    int64_t bytes;
    assert_int_equal(vmfs_rollback_space(file, snapshot, &bytes), 0);
    assert_true(bytes >= mib * MIB && bytes < mib * MIB + MIB / 8);
}

static void
a_rollback_knows_its_space(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(256 * MIB, false);
    struct mount_host host;
    uint32_t epoch;
    mount_up(&host, ram, 0);
    struct vmfs_inode *file = mount_make(host.root, "disk", S_IFREG | 0600);
    write_mib(file, 0, 12);
    assert_int_equal(vmfs_snapshot_take(file, "old", &epoch), 0);
    assert_int_equal(vmfs_snapshot_take(file, "between", &epoch), 0); /* so it must copy */
    needs_mib(file, "old", 0);
    write_mib(file, 0, 2); /* is overwritten in place */
    needs_mib(file, "old", 0);
    punch_mib(file, 4, 5);
    needs_mib(file, "old", 5);
    write_mib(file, 20, 3); /* is freed, but only after the space is taken */
    needs_mib(file, "old", 5);
    assert_int_equal(vmfs_snapshot_take(file, "new", &epoch), 0); /* keeps both */
    needs_mib(file, "old", 7);
    assert_int_equal(vmfs_rollback(file, "old"), 0);
    needs_mib(file, "old", 0);
    vmfs_inode_put(file);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

static void
a_seek_crosses_many_extents(void **state)
{
    (void)state;
    static _Alignas(VMFS_BLOCK_BYTES) uint8_t data[64 << 10] = { 1 };
    struct ram_lun *ram = mount_lun(256 * MIB, false);
    struct mount_host host;
    uint64_t found, count = 600;
    uint32_t epoch;
    mount_up(&host, ram, 0);
    ram->direct = true;
    struct vmfs_inode *file = mount_make(host.root, "disk", S_IFREG | 0600);
    for (uint64_t first = 0; first < 2; first++) {
        assert_int_equal(vmfs_snapshot_take(file, first ? "even" : "empty", &epoch), 0);
        for (uint64_t n = first; n < count; n += 2)
            assert_int_equal(vmfs_write(file, n * sizeof data, data, sizeof data), sizeof data);
    }
    write_mib(file, 100, 1);
    assert_int_equal(vmfs_seek(file, 0, SEEK_HOLE, &found), 0);
    assert_int_equal(found, count * sizeof data);
    vmfs_inode_put(file);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_agree_on_free_space),
        cmocka_unit_test(small_files_fit_on_a_full_volume),
        cmocka_unit_test(a_host_without_groups_deletes_on_a_full_volume),
        cmocka_unit_test(a_rollback_knows_its_space),
        cmocka_unit_test(a_seek_crosses_many_extents),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
