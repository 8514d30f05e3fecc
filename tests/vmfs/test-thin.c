/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A full pool below a thin LUN that does not store zeros: only what needs new space fails. */
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"

#include "vmfs/meta/journal.h"
#include "vmfs/pool.h"
#include "vmfs/space/freeq.h"
#include "vmfs/space/group_private.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define LUN_BYTES (256ULL << 20)
#define EXTENTS 100U

struct world {
    struct ram_lun *ram;
    struct mount_host busy, idle;
    struct vmfs_inode *disk;
};

static ssize_t
write_unit(struct vmfs_inode *file, unsigned n)
{
    alignas(VMFS_BLOCK_BYTES) uint8_t data[VMFS_BLOCK_BYTES];

    memset(data, 1, sizeof data);
    return vmfs_write(file, (uint64_t)n << 17, data, sizeof data);
}

/* The pool fills up while new nodes of 'disk' are only in the journal. */
static int
setup(void **state)
{
    struct world *w = test_calloc(1, sizeof *w);

    w->ram = mount_lun(LUN_BYTES, false);
    mount_up(&w->busy, w->ram, 0);
    mount_up(&w->idle, w->ram, 1);
    mount_without_timers(&w->busy);

    struct vmfs_inode *junk = mount_make(w->busy.root, "junk", S_IFREG | 0600);
    assert_int_equal(write_unit(junk, 0), VMFS_BLOCK_BYTES);
    vmfs_inode_put(junk);
    mount_settle(&w->busy);

    w->disk = mount_make(w->busy.root, "disk", S_IFREG | 0600);
    for (unsigned n = 0; n < EXTENTS; n++)
        assert_int_equal(write_unit(w->disk, n), VMFS_BLOCK_BYTES);
    assert_int_equal(vmfs_fsync(w->disk, false), 0);

    /* A write of metadata that has to wait then fails the test, and does not hang it. */
    w->busy.vol->leave_ms = w->idle.vol->leave_ms = 1;
    w->ram->pool_is_full = true;
    *state = w;
    return 0;
}

static int
teardown(void **state)
{
    struct world *w = *state;

    vmfs_inode_put(w->disk);
    mount_down(&w->idle);
    mount_down(&w->busy);
    (void)mount_lun_free(w->ram);
    test_free(w);
    return 0;
}

static void
test_metadata_needs_no_space(void **state)
{
    struct world *w = *state;
    struct vmfs_journal_stats before;
    struct vmfs_journal_stats now;

    assert_int_equal(vmfs_checkpoint(w->busy.vol, NULL), 0);
    assert_int_equal(write_unit(w->disk, EXTENTS), -ENOSPC);
    assert_int_equal(write_unit(w->disk, 0), VMFS_BLOCK_BYTES);

    /* A whole turn of the ring. */
    vmfs_journal_stats(w->busy.vol, &before);
    do {
        assert_int_equal(vmfs_rename(w->busy.root, "junk", w->busy.root, "other", 0), 0);
        assert_int_equal(vmfs_rename(w->busy.root, "other", w->busy.root, "junk", 0), 0);
        assert_int_equal(vmfs_sync_all(w->busy.vol), 0);
        vmfs_journal_stats(w->busy.vol, &now);
    } while (now.bytes - before.bytes < now.size_bytes);
}

static void
test_new_files_end_without_a_stall(void **state)
{
    struct world *w = *state;
    const struct vmfs_new what = { .mode = S_IFREG | 0600 };
    int error = 0;

    /* A refused allocation waits for the thread. */
    vmfs_freeq_close(w->busy.vol);
    assert_int_equal(vmfs_freeq_open(w->busy.vol, false), 0);

    for (unsigned n = 0; !error; n++) {
        struct vmfs_inode *file;
        char name[16];

        snprintf(name, sizeof name, "file%u", n);
        error = vmfs_make(w->busy.root, name, &what, &file);
        if (!error)
            vmfs_inode_put(file);
    }
    assert_int_equal(error, -ENOSPC);
    assert_int_equal(vmfs_checkpoint(w->busy.vol, NULL), 0);
}

/* It has no free queue yet, and no group with a node for one. */
static void
test_an_idle_host_deletes(void **state)
{
    struct world *w = *state;

    assert_int_equal(vmfs_freeq_step(w->busy.vol), 0);
    assert_int_equal(vmfs_groups_look(w->idle.vol->groups, 16), 0);
    assert_int_equal(vmfs_unlink(w->idle.root, "junk"), 0);
    assert_int_equal(vmfs_checkpoint(w->idle.vol, NULL), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_metadata_needs_no_space, setup, teardown),
        cmocka_unit_test_setup_teardown(test_new_files_end_without_a_stall, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_idle_host_deletes, setup, teardown),
    };

    setenv("BOTELLA_TEST_MIRROR", "1", true);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
