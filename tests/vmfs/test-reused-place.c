/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A new file inherits nothing from the lock record of the file that had its place. */
#include "tests/test.h"

#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/vlock.h"

#include <stdio.h>

/* A dead host's run record is still pinned when its guest is deleted. */
static void
a_new_file_is_not_pinned(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(256ULL * VMFS_MIB, false);
    struct mount_host host, other;
    struct vmfs_lock *lock;
    struct stat st;
    char name[16];
    mount_up(&host, ram, 0);
    mount_up(&other, ram, 1);
    struct vmfs_inode *file = mount_make(host.root, "first", S_IFREG | 0600);
    uint64_t place = file->number + 2;
    assert_int_equal(vmfs_lock_get(host.vol, place << VMFS_BLOCK_SHIFT, &lock), 0);
    assert_int_equal(vmfs_lock_begin(host.vol, lock, VMFS_LOCK_WRITE, 60000), 0);
    assert_int_equal(vmfs_lock_pin(host.vol, lock, true), 0);
    vmfs_lock_close(host.vol, lock, VMFS_LOCK_WRITE);
    vmfs_lock_put(host.vol, lock);
    for (unsigned n = 0; file->number != place; n++) {
        assert_true(n < 1000);
        vmfs_inode_put(file);
        snprintf(name, sizeof name, "%u", n);
        file = mount_make(host.root, name, S_IFREG | 0600);
    }
    assert_false(vmfs_lock_is_pinned(host.vol, file->lock));
    vmfs_inode_put(file);
    file = mount_walk(&other, name);
    assert_int_equal(vmfs_stat(file, &st), 0);
    vmfs_inode_put(file);
    mount_down(&other);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(a_new_file_is_not_pinned) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
