/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Places for new inodes that are ready (vmfs/space/places.c): who makes a file changes no lock; who else wants the group, or the space, gets it;
 * and whenever the host dies, what was synced is there and nothing is lost.
 *
 * VMFS_TEST_CUTS: how many cuts of each recording are tried (else 60).
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/space/freeq.h"
#include "vmfs/format/geometry.h"
#include "vmfs/space/group_private.h"
#include "vmfs/inode/inode.h"
#include "vmfs/space/places.h"
#include "vmfs/meta/vlock.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SIZE    (256ull << 20)
#define FILES   150u
#define WAIT_MS 20000u          /* against hanging; the machine may be busy */

static void
make_file(struct mount_host *host, unsigned n)
{
    char name[16];
    snprintf(name, sizeof name, "f%u", n);
    vmfs_inode_put(mount_make(host->root, name, S_IFREG | 0600));
}

static void
delete_file(struct mount_host *host, unsigned n)
{
    char name[16];
    snprintf(name, sizeof name, "f%u", n);
    assert_int_equal(vmfs_unlink(host->root, name), 0);
}

/* How many inodes there is room for in the host's groups, and are free. */
static uint32_t
places_in_all(struct mount_host *host)
{
    SCOPED_LOCK(&host->vol->groups->mutex);
    return (uint32_t)vmfs_groups_owned_items(host->vol->groups, VMFS_CHUNK_INODES);
}

/* Lets the thread that looks after space do what there is to do now. */
static void
step(struct mount_host *host)
{
    assert_int_equal(vmfs_freeq_step(host->vol), 0);
}

static struct lock_record
read_lock(struct mount_host *host, uint64_t address)
{
    struct lock_record record;
    assert_int_equal(lockspace_read(host->vol->ls, address, &record), 0);
    return record;
}

static void
await_free(struct mount_host *host, uint64_t address)
{
    uint64_t until_ms = clock_now_ms() + WAIT_MS;
    while (read_lock(host, address).mode != LOCK_FREE && clock_now_ms() < until_ms)
        clock_sleep_ms(1);
    assert_int_equal(read_lock(host, address).mode, LOCK_FREE);
}

/* Has the place at 'address' made ready.  The LUN may show its lock free a moment before who gives it back is through: a later round then. */
static void
await_ready(struct mount_host *host, uint64_t address)
{
    uint64_t until_ms = clock_now_ms() + WAIT_MS;
    do {
        host->vol->groups->ahead = 4 * VMFS_PLACES_MAX;
        step(host);
    } while (!vmfs_lock_is_ready(host->vol, address) && clock_now_ms() < until_ms);
    assert_true(vmfs_lock_is_ready(host->vol, address));
}

/* --- ready ------------------------------------------------------------------------------------------------------------------ */

static void
test_making_a_file_changes_no_lock(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    uint64_t address;
    (void)state;
    mount_up(&a, ram, 0);
    make_file(&a, 0);                       /* a volume on which nothing is made needs no places */
    step(&a);
    assert_true(vmfs_locks_ready(a.vol) >= VMFS_PLACES_LOW);
    for (unsigned n = 1; n <= VMFS_PLACES_LOW / 2; n++) {
        assert_true(vmfs_lock_first_ready(a.vol, &address));
        struct lock_record before = read_lock(&a, address);
        struct vmfs_inode *inode = mount_make(a.root, (char[]){ (char)('a' + n), 0 }, S_IFREG | 0600);
        struct lock_record after = read_lock(&a, address);
        assert_int_equal(vmfs_inode_number(inode) << VMFS_BLOCK_SHIFT, address);
        assert_int_equal(vmfs_inode_generation(inode), before.sequence);
        assert_int_equal(before.token, after.token);
        assert_true(lock_record_is_held_by(&after, lockspace_self(a.vol->ls)));
        assert_false(vmfs_lock_is_ready(a.vol, address));
        vmfs_inode_put(inode);
    }
    mount_down(&a);
    mount_lun_free(ram);
}

/* An inode that was not made after all leaves its place, and the lock, to the next one. */
static void
test_what_is_given_up_is_ready_again(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    const struct vmfs_new what = { .mode = S_IFREG | 0600 };
    struct vmfs_access access;
    struct mount_host a;
    struct vmfs_tx *tx;
    (void)state;
    mount_up(&a, ram, 0);
    make_file(&a, 0);
    step(&a);
    assert_int_equal(vmfs_tx_begin(a.vol, VMFS_OP_BLOCKS, &tx), 0);
    assert_int_equal(vmfs_inode_create(tx, 0, &what, &access), 0);
    uint64_t address = vmfs_inode_number(access.inode) << VMFS_BLOCK_SHIFT;
    assert_false(vmfs_lock_is_ready(a.vol, address));
    vmfs_tx_abort(tx);
    vmfs_inode_uncreate(&access);
    assert_true(vmfs_lock_is_ready(a.vol, address));
    mount_down(&a);
    mount_lun_free(ram);
}

/* The lock places of a new chunk were lost: where they land nobody has a lock by then. */
static void
test_lost_places_are_left_alone(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    (void)state;
    mount_up(&a, ram, 0);
    uint32_t bytes = vmfs_cluster_bytes(a.vol);
    mount_without_freeq_thread(&a);
    make_file(&a, 0);
    ram_lun_lose(ram, LUN_WRITE, bytes, fake_lockspace_lost, a.vol->ls);
    unsigned ready = vmfs_locks_ready(a.vol);
    for (unsigned n = 0; n < 4; n++) {
        a.vol->groups->ahead = VMFS_PLACES_MAX;
        assert_int_equal(vmfs_freeq_step(a.vol), n == 0 ? BOT_EUNKNOWN : 0);
    }
    assert_true(vmfs_locks_ready(a.vol) > ready);
    uint64_t address = ram_lun_land(ram) + VMFS_BLOCK_BYTES;
    assert_false(vmfs_lock_is_ready(a.vol, address));
    fake_lockspace_landed(a.vol->ls);
    mount_down(&a);
    mount_lun_free(ram);
}

/* A place that was used before is ready with another generation. */
static void
test_free_places_are_made_ready(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    (void)state;
    mount_up(&a, ram, 0);
    struct vmfs_inode *inode = mount_make(a.root, "f", S_IFREG | 0600);
    uint64_t address = vmfs_inode_number(inode) << VMFS_BLOCK_SHIFT;
    uint32_t generation = vmfs_inode_generation(inode);
    vmfs_inode_put(inode);
    assert_int_equal(vmfs_unlink(a.root, "f"), 0);
    vmfs_orphans_drain(a.vol);
    assert_int_equal(vmfs_freeq_drain(a.vol, WAIT_MS), 0);
    assert_true(vmfs_lock_is_ready(a.vol, address));
    assert_true(read_lock(&a, address).sequence > generation);
    struct lock_record record = read_lock(&a, address);
    assert_true(lock_record_is_held_by(&record, lockspace_self(a.vol->ls)));
    /* So is one whose lock somebody else had in between. */
    vmfs_locks_unready(a.vol, address, address + 1);
    await_free(&a, address);
    generation = (uint32_t)read_lock(&a, address).sequence;
    await_ready(&a, address);
    assert_true(read_lock(&a, address).sequence > generation);
    mount_down(&a);
    mount_lun_free(ram);
}

/* Leaves the locks of a's ready places to 'holder', or free, and zeroes their records.  Returns how many. */
static unsigned
wipe_ready_places(struct ram_lun *ram, struct mount_host *a, struct mount_host *holder, struct lock_record *ret_records, unsigned room)
{
    unsigned count = 0;
    uint64_t address;

    while (vmfs_lock_first_ready(a->vol, &address)) {
        struct vmfs_lock *lock;

        assert_int_equal(vmfs_lock_get(a->vol, address, &lock), 0);
        assert_int_equal(vmfs_lock_release(a->vol, lock), 0);
        vmfs_lock_put(a->vol, lock);
        if (holder) {
            assert_int_equal(vmfs_lock_get(holder->vol, address, &lock), 0);
            assert_int_equal(vmfs_lock_begin(holder->vol, lock, VMFS_LOCK_WRITE, WAIT_MS), 0);
            assert_int_equal(vmfs_lock_end(holder->vol, lock, VMFS_LOCK_WRITE), 0);
            vmfs_lock_put(holder->vol, lock);
        }

        assert_true(count < room);
        ret_records[count++] = read_lock(a, address);
        SCOPED_LOCK(&ram->mutex);
        memset(ram->image + address, 0, LOCK_PLACE_BYTES);
    }
    return count;
}

/* 'holder': 0 for a, 1 for b, 2 for neither. */
static void
make_file_in_wiped_place(unsigned holder)
{
    static struct lock_record before[256];
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host hosts[2], *a = &hosts[0], *b = &hosts[1];
    struct vmfs_lock *lock;

    mount_up(a, ram, 0);
    mount_up(b, ram, 1);
    mount_without_timers(a);
    make_file(a, 0);
    mount_settle(a);
    unsigned count = wipe_ready_places(ram, a, holder < 2 ? &hosts[holder] : NULL, before, ARRAY_SIZE(before));

    struct vmfs_inode *inode = mount_make(a->root, "new", S_IFREG | 0600);
    uint64_t address = inode->lock->address;
    struct lock_record after = read_lock(a, address);
    assert_true(lock_record_is_held_by(&after, lockspace_self(a->vol->ls)));
    assert_int_equal(vmfs_lock_get(b->vol, address, &lock), 0);
    assert_false(vmfs_lock_is_held(b->vol, lock));
    vmfs_lock_put(b->vol, lock);
    vmfs_inode_put(inode);

    unsigned i = 0;
    while (i < count && before[i].address != address)
        i++;
    assert_true(i < count);
    assert_true(after.sequence > before[i].sequence);

    mount_down(a);
    mount_down(b);
    mount_lun_free(ram);
}

/* A new record would give the lock a second owner, or repeat the generation of an earlier file. */
static void
test_a_wiped_place_is_not_formatted_anew(void **state)
{
    (void)state;
    for (unsigned holder = 0; holder <= 2; holder++)
        make_file_in_wiped_place(holder);
}

/* --- others want it ----------------------------------------------------------------------------------------------------------- */

static void
test_a_group_goes_with_its_places(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    uint64_t address;
    (void)state;
    mount_up(&a, ram, 0);
    make_file(&a, 0);
    step(&a);
    assert_true(vmfs_lock_first_ready(a.vol, &address));
    uint64_t number = vmfs_group_of_block(&a.vol->super, address >> VMFS_BLOCK_SHIFT);
    vmfs_groups_wanted(a.vol, vmfs_group_lock_address(&a.vol->super, number));
    await_free(&a, address);
    assert_false(vmfs_lock_is_ready(a.vol, address));
    mount_down(&a);
    mount_lun_free(ram);
}

/* However many files were made just before: the last clusters are not for places. */
static void
test_a_full_volume_keeps_its_last_clusters(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct vmfs_space before, after;
    struct mount_host a;
    (void)state;
    mount_up(&a, ram, 0);
    struct vmfs_inode *disk = mount_make(a.root, "disk", S_IFREG | 0600);
    uint64_t size = 0;
    while (vmfs_fallocate(disk, 0, size, 1 << 20) == 0)
        size += 1 << 20;
    step(&a);
    assert_int_equal(vmfs_groups_space(a.vol, &before), 0);
    for (unsigned n = 0; n < 4; n++) {
        a.vol->groups->ahead = 400;
        step(&a);
    }
    assert_int_equal(vmfs_groups_space(a.vol, &after), 0);
    assert_int_equal(after.clusters_free, before.clusters_free);
    vmfs_inode_put(disk);
    mount_down(&a);
    mount_lun_free(ram);
}

/* --- the host dies ------------------------------------------------------------------------------------------------------------ */

struct promises {
    size_t made[FILES], deleted[FILES];     /* log entries when it was durable; 0: it never was */
};

static void
make_and_delete(struct mount_host *host, struct ram_lun *ram, struct promises *promises)
{
    char name[16];
    for (unsigned n = 0; n < FILES; n++) {
        make_file(host, n);
        if (n % 10 == 9) {
            assert_int_equal(vmfs_sync_all(host->vol), 0);
            promises->made[n] = ram_lun_log_count(ram);
        }
        if (n % 40 == 39)
            for (unsigned old = n - 39; old < n - 9; old++) {
                snprintf(name, sizeof name, "f%u", old);
                promises->deleted[old] = ram_lun_log_count(ram) + 1;
                assert_int_equal(vmfs_unlink(host->root, name), 0);
            }
        if (n % 40 == 39) {
            vmfs_orphans_drain(host->vol);
            assert_int_equal(vmfs_freeq_drain(host->vol, WAIT_MS), 0);
        }
    }
}

static void
check_cut(const struct promises *promises, struct ram_lun *image, size_t cut, bool other)
{
    struct mount_host host;
    char name[16];
    mount_up(&host, image, other);
    if (other)
        assert_int_equal(fake_lockspace_recover(host.vol->ls, 0), 0);
    for (unsigned n = 0; n < FILES; n++) {
        struct vmfs_inode *inode;
        snprintf(name, sizeof name, "f%u", n);
        int err = vmfs_lookup(host.root, name, &inode);
        assert_true(err == 0 || err == -ENOENT);
        if (err && promises->made[n] && promises->made[n] <= cut && (!promises->deleted[n] || cut + 1 < promises->deleted[n]))
            fail_msg("file %u is lost", n);
        if (!err)
            vmfs_inode_put(inode);
    }
    for (unsigned n = 0; n < 20; n++) {     /* in places that the dead host had ready */
        snprintf(name, sizeof name, "new%u", n);
        vmfs_inode_put(mount_make(host.root, name, S_IFREG | 0600));
    }
    mount_down(&host);
    mount_lun_check(image);
}

static void
cuts(bool volatile_cache)
{
    const char *wish = getenv("VMFS_TEST_CUTS");
    struct ram_lun *ram = mount_lun(SIZE, volatile_cache);
    struct promises promises = { 0 };
    struct mount_host host;
    mount_up(&host, ram, 0);
    struct ram_lun *image = ram_lun_record_copy(ram);
    make_and_delete(&host, ram, &promises);
    struct ram_lun *log = ram_lun_take_log(ram);
    mount_down(&host);
    mount_lun_free(ram);
    size_t stride = log->log_count / (wish ? strtoul(wish, NULL, 0) : 60) + 1;
    uint8_t *before = ram_lun_copy_image(image);
    for (size_t cut = 0; cut <= log->log_count; cut += stride) {
        ram_lun_cut(log, cut, cut, !volatile_cache, image->image);
        ram_lun_record(image, true);
        check_cut(&promises, image, cut, cut / stride % 2);
        struct ram_lun *after = ram_lun_take_log(image);
        ram_lun_undo(image, after, after->log_count, before);
        ram_lun_undo(image, log, cut + 1, before);
        ram_lun_free(after);
    }
    ram_lun_free_image(image, before);
    ram_lun_free(image);
    ram_lun_free(log);
}

static void
test_cut_anywhere(void **state)
{
    (void)state;
    cuts(false);
}

static void
test_cut_anywhere_with_a_volatile_cache(void **state)
{
    (void)state;
    cuts(true);
}

/* Space for inodes is never given back, so who makes and deletes files all day must come to an end of taking some. */
static void
test_files_that_come_and_go_need_no_more_places(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    (void)state;
    mount_up(&a, ram, 0);
    for (unsigned round = 0; round < 200; round++) {
        for (unsigned n = 0; n < 64; n++)
            make_file(&a, n);
        for (unsigned n = 0; n < 64; n++)
            delete_file(&a, n);
        step(&a);
    }
    assert_in_range(places_in_all(&a), 1, 2000);            /* what is ready, and 1024 that are not: places.c */
    mount_down(&a);
    mount_lun_free(ram);
}

/* Nor do hosts that give their groups to others, and find few places in the ones they get instead. */
static void
test_each_group_comes_to_an_end(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, false);
    struct mount_host a;
    (void)state;
    mount_up(&a, ram, 0);
    make_file(&a, 0);
    for (unsigned round = 0; round < 30; round++) {
        for (unsigned n = 0; n < 8; n++) {
            a.vol->groups->ahead = VMFS_PLACES_MAX;
            step(&a);
        }
        for (uint64_t group = 0; group < a.vol->groups->begun; group++)
            vmfs_groups_wanted(a.vol, vmfs_group_lock_address(&a.vol->super, group));
    }
    mount_down(&a);
    struct fsck_result result = mount_lun_check_and_free(ram);
    assert_in_range(result.inode_chunks, 1, result.clusters / 10);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_making_a_file_changes_no_lock),
        cmocka_unit_test(test_what_is_given_up_is_ready_again),
        cmocka_unit_test(test_lost_places_are_left_alone),
        cmocka_unit_test(test_free_places_are_made_ready),
        cmocka_unit_test(test_a_wiped_place_is_not_formatted_anew),
        cmocka_unit_test(test_a_group_goes_with_its_places),
        cmocka_unit_test(test_a_full_volume_keeps_its_last_clusters),
        cmocka_unit_test(test_files_that_come_and_go_need_no_more_places),
        cmocka_unit_test(test_each_group_comes_to_an_end),
        cmocka_unit_test(test_cut_anywhere),
        cmocka_unit_test(test_cut_anywhere_with_a_volatile_cache),
    };
    cmocka_set_test_filter(getenv("VMFS_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
