/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A doubt of the logbooks becomes a note for the guests that it concerns, and for no other. */
#include "vmfs/guest/doubt.h"

#include "base/clock.h"
#include "base/doubt_note.h"
#include "base/scope.h"
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/volume/purser.h"

#include <errno.h>

#define NOW_NS 5000000

static struct ram_lun *ram;
static struct mount_host host;
static struct vmfs_logbooks *books;

static void
make(const char *parent, const char *name, mode_t type)
{
    struct vmfs_inode *folder = *parent ? mount_walk(&host, parent) : NULL;
    vmfs_inode_put(mount_make(folder ? folder : host.root, name, type | 0700));
    vmfs_inode_put(folder);
}

static int
setup(void **)
{
    ram = mount_lun(VMFS_SIZE_MIN, false);
    mount_up(&host, ram, 0);

    make("vms", "web", S_IFDIR);
    make("vms/web", "disk0.img", S_IFREG);
    make("vms", "db", S_IFDIR);
    make("vms/db", "run.json", S_IFREG);
    make("vms", "idle", S_IFDIR);
    make("", ".recycle", S_IFDIR);
    make(".recycle", "1-a", S_IFDIR);
    make(".recycle/1-a", "guest", S_IFDIR);
    return vmfs_logbooks_read(host.vol->queue, vmfs_super(host.vol), &books);
}

static int
teardown(void **)
{
    free(books);
    mount_down(&host);
    mount_lun_free(ram);
    return 0;
}

static void
doubt(enum vmfs_doubt_cause cause, const char *path, uint64_t offset, uint64_t length)
{
    struct vmfs_inode *file = path ? mount_walk(&host, path) : NULL;
    const struct vmfs_doubt added = { cause, file ? vmfs_inode_number(file) : 0, offset, length };

    vmfs_logbooks_add(books, 0, &added, 1, NOW_NS);
    vmfs_inode_put(file);
}

static bool
is_due(void *)
{
    return true;
}

static void
note_all(void)
{
    assert_int_equal(vmfs_doubts_note_all(host.vol, books, is_due, NULL), 0);
}

/* 'expected' is NULL if there must be no note. */
static void
assert_note(const char *path, const char *expected)
{
    struct vmfs_inode *folder = mount_walk(&host, path);
    json_auto_t *doubts = NULL;
    assert_int_equal(vmfs_doubts_read(folder, &doubts), expected ? 0 : -ENOENT);
    vmfs_inode_put(folder);
    if (!expected)
        return;

    CLEANUP_FREE char *got = json_dumps(doubts, JSON_COMPACT);
    for (char *quote = got; (quote = strchr(quote, '"'));)
        *quote = '\'';
    assert_string_equal(got, expected);
}

static off_t
size_of(const char *path)
{
    struct vmfs_inode *file = mount_walk(&host, path);
    struct stat st;
    assert_int_equal(vmfs_stat(file, &st), 0);
    vmfs_inode_put(file);
    return st.st_size;
}

static void
a_file_puts_its_guest_in_doubt(void **)
{
    doubt(VMFS_DOUBT_REPAIR, "vms/web/disk0.img", 65536, 4096);
    doubt(VMFS_DOUBT_JOURNAL, "vms/db/run.json", 0, 0);
    note_all();

    assert_note("vms/web",
                "[{'cause':'repair','time_ms':5,'file':'disk0.img','offset':65536,'length':4096}]");
    assert_note("vms/db", "[{'cause':'journal','time_ms':5}]");
    assert_note("vms/idle", NULL);

    off_t size = size_of("vms/web/" DOUBT_NOTE);
    note_all();
    assert_int_equal(size_of("vms/web/" DOUBT_NOTE), size);
}

static void
a_settled_doubt_does_not_come_back(void **)
{
    doubt(VMFS_DOUBT_REPAIR, NULL, 0, 0);
    books->settled[0] = books->of[0].doubts[0].serial;
    note_all();

    assert_false(vmfs_doubts_are_due(books));
    assert_note("vms/web", NULL);
}

static void
damage_reaches_deleted_guests_and_a_revert_does_not(void **)
{
    doubt(VMFS_DOUBT_REVERT, NULL, 0, 0);
    note_all();
    assert_note("vms/idle", "[{'cause':'revert','time_ms':5}]");
    assert_note(".recycle/1-a/guest", NULL);
    assert_int_equal(size_of(DOUBT_REVERTED), 0);

    doubt(VMFS_DOUBT_OVERWRITTEN, NULL, 0, 0);
    note_all();
    assert_note(".recycle/1-a/guest", "[{'cause':'overwritten','time_ms':5}]");
}

static void
a_full_volume_takes_notes(void **)
{
    struct vmfs_inode *filler = mount_make(host.root, "filler", S_IFREG | 0600);
    uint64_t size = 0;
    for (uint64_t step = 16 * VMFS_MIB; step >= vmfs_cluster_bytes(host.vol); step /= 2)
        while (vmfs_fallocate(filler, 0, size, step) == 0)
            size += step;
    assert_int_equal(vmfs_fallocate(filler, 0, size, VMFS_MIB), -ENOSPC);
    vmfs_inode_put(filler);

    doubt(VMFS_DOUBT_REVERT, NULL, 0, 0);
    note_all();
    assert_note("vms/idle", "[{'cause':'revert','time_ms':5}]");
}

/* Returns when its first round is over, which settles a doubt about no guest. */
static void
start_purser(void)
{
    const struct vmfs_doubt of_root = { VMFS_DOUBT_REPAIR, vmfs_root(host.vol) };

    assert_int_equal(vmfs_logbook_add(host.vol->queue, vmfs_super(host.vol), 0, &of_root, 1), 0);
    assert_int_equal(purser_start(host.vol, NULL, (const uint8_t[16]){}), 0);
    while (!purser_settled(host.vol))
        clock_sleep_ms(1);
}

static bool
is_in_doubt(const char *path)
{
    struct vmfs_inode *folder = mount_walk(&host, path);
    json_auto_t *doubts = NULL;
    assert_int_equal(purser_settle(folder), 0);

    int error = vmfs_doubts_read(folder, &doubts);
    vmfs_inode_put(folder);
    return !error;
}

static void
a_start_right_after_healing_finds_the_doubt(void **)
{
    start_purser();
    host.vol->healed = 3;
    bool by_bad_sectors = is_in_doubt("vms/web");
    host.vol->healed = 7;
    bool by_a_range = is_in_doubt("vms/web");
    purser_stop(host.vol);

    assert_false(by_bad_sectors);
    assert_true(by_a_range);
}

static void
an_unmount_right_after_healing_keeps_the_doubt(void **)
{
    start_purser();
    host.vol->healed = 4;
    purser_stop(host.vol);

    free(books);
    assert_int_equal(vmfs_logbooks_read(host.vol->queue, vmfs_super(host.vol), &books), 0);
    assert_true(vmfs_doubts_are_due(books));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_file_puts_its_guest_in_doubt),
        TEST(a_settled_doubt_does_not_come_back),
        TEST(damage_reaches_deleted_guests_and_a_revert_does_not),
        TEST(a_full_volume_takes_notes),
        TEST(a_start_right_after_healing_finds_the_doubt),
        TEST(an_unmount_right_after_healing_keeps_the_doubt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
