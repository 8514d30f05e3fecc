/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The rare paths that delete: each removes what its operation has made, and nothing else. */
#include "tests/test.h"

#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/snapshot/snapset.h"

#include <errno.h>
#include <stdio.h>

#define DISKS VMFS_SNAPSHOT_FILES_MAX

static struct ram_lun *ram;
static struct mount_host host;
static struct vmfs_inode *disks[DISKS];

static int
up(void **state)
{
    char name[16];
    (void)state;
    ram = mount_lun(256 * VMFS_MIB, false);
    ram->direct = true;
    mount_up(&host, ram, 0);
    assert_int_equal(vmfs_guest_prepare(host.vol, "web", (uint8_t[16]){ 1 }, NULL, 0), 0);
    struct vmfs_inode *dir = mount_walk(&host, "vms/web");
    for (unsigned i = 0; i < DISKS; i++) {
        snprintf(name, sizeof name, "disk%u", i);
        disks[i] = mount_make(dir, name, S_IFREG | 0600);
        assert_int_equal(vmfs_write(disks[i], VMFS_MIB, "a", 1), 1);
    }
    vmfs_inode_put(dir);
    return 0;
}

/* fsck must find no leak. */
static int
down(void **state)
{
    (void)state;
    for (unsigned i = 0; i < DISKS; i++)
        vmfs_inode_put(disks[i]);
    mount_down(&host);
    mount_lun_free(ram);
    return 0;
}

static char
content(const char *path)
{
    struct vmfs_inode *file = mount_walk(&host, path);
    char found;
    assert_int_equal(vmfs_read(file, VMFS_MIB, &found, 1), 1);
    vmfs_inode_put(file);
    return found;
}

static unsigned
disks_with(const char *snapshot)
{
    struct vmfs_snapshot_info info;
    unsigned count = 0;
    for (unsigned i = 0; i < DISKS; i++)
        count += vmfs_snapshot_find(disks[i], snapshot, 0, &info) == 0;
    return count;
}

static void
snapshot_fails_in_a_later_transaction(void **state)
{
    (void)state;
    mount_without_timers(&host);
    host.vol->journal->tx_blocks_max = VMFS_OP_BLOCKS;
    assert_int_equal(vmfs_snapshot_take(disks[DISKS - 1], "s", &(uint32_t){ 0 }), 0);
    assert_int_equal(vmfs_snapshot_take_all(disks, DISKS, "s", &(uint64_t){ 0 }), -EEXIST);
    assert_int_equal(disks_with("s"), 1);
    assert_int_equal(vmfs_snapshot_delete(disks[DISKS - 1], "s"), 0);
}

static void
deletion_leaves_other_snapshots(void **state)
{
    (void)state;
    assert_int_equal(vmfs_snapshot_take_all(disks, DISKS, "kept", &(uint64_t){ 0 }), 0);
    assert_int_equal(vmfs_snapshot_take_all(disks, DISKS, "s", &(uint64_t){ 0 }), 0);
    assert_int_equal(vmfs_snapshot_delete_all(disks, DISKS, "s"), 0);
    assert_int_equal(disks_with("s"), 0);
    assert_int_equal(vmfs_snapshot_delete_all(disks, DISKS, "s"), -ENOENT);
    assert_int_equal(disks_with("kept"), DISKS);
}

static void
clone_meets_a_foreign_file(void **state)
{
    struct vmfs_inode *staging = mount_make(host.root, ".staging", S_IFDIR | 0700);
    struct vmfs_inode *dir = mount_make(staging, "new", S_IFDIR | 0700);
    struct vmfs_inode *foreign = mount_make(dir, "disk9", S_IFREG | 0600);
    (void)state;
    assert_int_equal(vmfs_write(foreign, VMFS_MIB, "f", 1), 1);
    assert_int_equal(vmfs_guest_clone(host.vol, "web", NULL, ".staging/new"), -EEXIST);
    assert_int_equal(mount_list(dir, NULL, NULL), 1);
    assert_int_equal(content(".staging/new/disk9"), 'f');
    assert_int_equal(content("vms/web/disk0"), 'a');
    assert_int_equal(disks_with(".new"), 0);
    vmfs_inode_put(foreign);
    vmfs_inode_put(dir);
    vmfs_inode_put(staging);
}

static void
clone_replaces_the_snapshot_of_a_dead_host(void **state)
{
    (void)state;
    assert_int_equal(vmfs_snapshot_take(disks[1], ".new", &(uint32_t){ 0 }), 0);
    assert_int_equal(vmfs_write(disks[1], VMFS_MIB, "b", 1), 1);
    assert_int_equal(vmfs_guest_clone(host.vol, "web", NULL, "new"), 0);
    assert_int_equal(content("vms/new/disk0"), 'a');
    assert_int_equal(content("vms/new/disk1"), 'b');
    assert_int_equal(disks_with(".new"), 0);
}

static void
directory_gives_back_its_attributes(void **state)
{
    static const char value[3000];
    struct vmfs_inode *dir = mount_make(host.root, "d", S_IFDIR | 0700);
    (void)state;
    assert_int_equal(vmfs_setxattr(dir, "user.large", value, sizeof value, 0), 0);
    vmfs_inode_put(dir);
    assert_int_equal(vmfs_rmdir(host.root, "d"), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(snapshot_fails_in_a_later_transaction, up, down),
        cmocka_unit_test_setup_teardown(deletion_leaves_other_snapshots, up, down),
        cmocka_unit_test_setup_teardown(clone_meets_a_foreign_file, up, down),
        cmocka_unit_test_setup_teardown(clone_replaces_the_snapshot_of_a_dead_host, up, down),
        cmocka_unit_test_setup_teardown(directory_gives_back_its_attributes, up, down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
