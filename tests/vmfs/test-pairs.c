/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes into pairs that snapshots share, and folding them back (vmfs/tree/pair.h). */
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"

#include "base/clock.h"
#include "base/scope.h"
#include "vmfs/data/fold.h"
#include "vmfs/format/super.h"
#include "vmfs/inode/inode.h"
#include "vmfs/snapshot/snapspace.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define UNIT 4096UL
#define UNITS 16UL
#define CLUSTER (UNITS * UNIT)
#define CLUSTERS 3UL
#define SEED_WITHOUT_FAST_COW 3
#define ALL (CLUSTERS * UNITS)
#define SNAPSHOTS 4U

struct image {
    uint32_t tags[ALL]; /* the first word of each unit */
    uint32_t epoch;     /* 0: the head, or no snapshot */
};

static struct {
    struct ram_lun *ram;
    struct mount_host host;
    struct vmfs_inode *file, *clone;
    uint64_t seed;
    _Atomic uint32_t tag;
    _Atomic bool ends;
    struct image now, cloned, then[SNAPSHOTS];
} w;

static _Thread_local _Alignas(4096) uint32_t buffer[ALL][UNIT / 4];
static const char *const names[SNAPSHOTS] = { "a", "b", "c", "d" };

static unsigned
pick(uint64_t below)
{
    return (unsigned)(ram_random(&w.seed) % below);
}

static void
put(uint64_t unit, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++)
        buffer[i][0] = w.now.tags[unit + i] = ++w.tag;
    assert_int_equal(vmfs_write(w.file, unit * UNIT, buffer, count * UNIT), count * UNIT);
}

static void
expect(struct vmfs_inode *file, const struct image *image)
{
    assert_int_equal(vmfs_snapshot_read(file, image->epoch, 0, buffer, ALL * UNIT), ALL * UNIT);
    for (unsigned i = 0; i < ALL; i++)
        assert_int_equal(buffer[i][0], image->tags[i]);
}

static void
disable_fast_cow(struct lun *lun)
{
    struct vmfs_super super;
    struct lun_queue *queue;
    assert_int_equal(lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    assert_int_equal(vmfs_super_find(queue, lun_size(lun), &super, NULL, NULL, 0), 0);
    super.incompat &= ~VMFS_INCOMPAT_FAST_COW;
    assert_int_equal(vmfs_super_write(queue, &super), 0);
    lun_queue_close(queue);
}

static void
begin(uint64_t seed, bool has_thread)
{
    memset(&w, 0, sizeof w);
    w.seed = seed;
    w.ram = mount_lun(256 << 20, true);
    if (seed == SEED_WITHOUT_FAST_COW)
        disable_fast_cow(&w.ram->lun);
    mount_up(&w.host, w.ram, 0);
    if (!has_thread)
        vmfs_folds_stop(w.host.vol);
    w.file = mount_make(w.host.root, "disk", S_IFREG | 0600);
    put(0, ALL);
}

static void
end(void)
{
    expect(w.file, &w.now);
    vmfs_inode_put(w.file);
    if (w.clone)
        vmfs_inode_put(w.clone);
    mount_down(&w.host);
    assert_int_equal(mount_lun_check_and_free(w.ram).leaks, 0);
}

static void
take(unsigned n)
{
    w.then[n] = w.now;
    assert_int_equal(vmfs_snapshot_take(w.file, names[n], &w.then[n].epoch), 0);
}

static void
drop(unsigned n, bool waits)
{
    w.then[n].epoch = 0;
    assert_int_equal(vmfs_snapshot_delete(w.file, names[n]), 0);
    if (waits)
        vmfs_orphans_drain(w.host.vol);
}

static int
sweep(void)
{
    uint32_t epoch = 0;
    int err = 0;
    for (uint64_t at = 0; !err && at != UINT64_MAX;)
        err = vmfs_fold_sweep_step(w.file, &at, &epoch);
    return err;
}

static uint64_t
clusters_used(void)
{
    struct stat st;
    assert_int_equal(vmfs_stat(w.file, &st), 0);
    return (uint64_t)st.st_blocks * 512 / CLUSTER;
}

/* Returns the clusters that are reported as changed, a bit each.  None that differs may lack. */
static unsigned
changes(const struct image *older, const struct image *newer)
{
    struct vmfs_range_bytes ranges[CLUSTERS];
    unsigned count = 0, bits = 0;
    uint64_t next;
    assert_int_equal(vmfs_snapshot_diff(w.file, older->epoch, newer->epoch, 0, ranges, CLUSTERS,
                                        &count, &next),
                     0);
    for (unsigned i = 0; i < count; i++)
        bits |= ((1U << ranges[i].length / CLUSTER) - 1) << ranges[i].offset / CLUSTER;
    for (unsigned i = 0; i < ALL; i++)
        assert_true(older->tags[i] == newer->tags[i] || bits >> i / UNITS & 1);
    return bits;
}

static void
expect_all(void)
{
    expect(w.file, &w.now);
    if (w.clone)
        expect(w.clone, &w.cloned);
    for (const struct image *older = w.then; older < w.then + SNAPSHOTS; older++) {
        if (!older->epoch)
            continue;
        expect(w.file, older);
        changes(older, &w.now);
        for (const struct image *newer = w.then; newer < w.then + SNAPSHOTS; newer++)
            if (newer->epoch > older->epoch)
                changes(older, newer);
    }
}

static void
toggle_clone(unsigned n)
{
    if (w.clone) {
        vmfs_inode_put(w.clone);
        w.clone = NULL;
        assert_int_equal(vmfs_unlink(w.host.root, "clone"), 0);
    } else if (w.then[n].epoch) {
        assert_int_equal(vmfs_clone(w.file, names[n], w.host.root, "clone", &w.clone), 0);
        memcpy(w.cloned.tags, w.then[n].tags, sizeof w.cloned.tags);
    }
}

static void
step(void)
{
    unsigned what = pick(100), n = pick(SNAPSHOTS), unit = pick(ALL - 2);
    if (what < 60) {
        put(unit, pick(4) ? 1 : 1 + pick(3));
    } else if (what < 88 && w.then[n].epoch) {
        drop(n, pick(3));
    } else if (what < 88) {
        take(n);
    } else if (what < 94) {
        assert_int_equal(sweep(), 0);
    } else if (what < 95) {
        assert_int_equal(vmfs_fallocate(w.file, FALLOC_FL_PUNCH_HOLE, unit * UNIT, UNIT), 0);
        w.now.tags[unit] = 0;
        expect_all();
        put(unit, 1);
    } else if (what < 97 && w.then[n].epoch) {
        assert_int_equal(vmfs_rollback(w.file, names[n]), 0);
        memcpy(w.now.tags, w.then[n].tags, sizeof w.now.tags);
    } else {
        toggle_clone(n);
    }
}

static void
random_steps(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEED_WITHOUT_FAST_COW; seed++) {
        begin(seed, false);
        for (unsigned i = 0; i < 3000 / test_brief(10); i++) {
            step();
            expect_all();
        }
        for (unsigned n = 0; n < SNAPSHOTS; n++)
            if (w.then[n].epoch)
                drop(n, true);
        if (w.clone)
            toggle_clone(0);
        vmfs_orphans_drain(w.host.vol);
        assert_int_equal(sweep(), 0);
        assert_int_equal(clusters_used(), CLUSTERS);
        end();
    }
}

static int
read_first_extent(const struct vmfs_tree *tree, void *extent)
{
    return vmfs_extents_lookup(tree, 0, CLUSTERS, extent);
}

static void
cycles_copy_nothing_and_leave_one_extent(void **state)
{
    struct vmfs_extent extent;
    (void)state;
    begin(1, false);
    take(0);
    put(UNITS, 1);
    for (unsigned cycle = 1; cycle <= 40; cycle++) {
        take(cycle % 2);
        drop(1 - cycle % 2, true);
        uint64_t reads = ram_lun_thread_reads();
        for (unsigned i = 0; i < 5; i++)
            put(UNITS + 1 + pick(UNITS - 2), 1);
        assert_int_equal(ram_lun_thread_reads(), reads);
        assert_int_equal(clusters_used(), CLUSTERS + 1);
        expect_all();
    }
    take(1);
    drop(0, true);
    assert_int_equal(sweep(), 0);
    assert_int_equal(changes(&w.then[1], &w.now), 0);
    assert_int_equal(vmfs_inode_read(w.file, read_first_extent, &extent), 0);
    assert_int_equal(extent.length, CLUSTERS);
    drop(1, true);
    assert_int_equal(clusters_used(), CLUSTERS);
    end();
}

static void
make_pairs(void)
{
    take(0);
    for (unsigned unit = 5; unit < ALL; unit += UNITS)
        put(unit, 1);
}

static void
only_the_written_units_are_copied(void **state)
{
    (void)state;
    begin(1, false);
    make_pairs();
    uint64_t reads = ram_lun_thread_reads();
    assert_int_equal(sweep(), 0);
    assert_int_equal(ram_lun_thread_reads(), reads);
    drop(0, true);
    assert_int_equal(vmfs_checkpoint(w.host.vol, NULL), 0);
    mount_without_timers(&w.host);
    for (unsigned at = 1; at <= 2 * CLUSTERS; at++) { /* each of its reads and writes fails */
        ram_lun_fail_at(w.ram, at, -ENOSPC, true);
        assert_int_equal(sweep(), -ENOSPC);
        ram_lun_fail_at(w.ram, 0, 0, false);
        assert_int_equal(clusters_used(), 2 * CLUSTERS);
        expect_all();
    }
    ram_lun_record(w.ram, true);
    assert_int_equal(sweep(), 0);
    ram_lun_record(w.ram, false);
    assert_int_equal(w.ram->log_count, CLUSTERS);
    for (unsigned i = 0; i < CLUSTERS; i++)
        assert_int_equal(w.ram->log[i].size, UNIT);
    assert_int_equal(clusters_used(), CLUSTERS);
    end();
}

static struct vmfs_snapshot_space
space_of(unsigned n)
{
    const struct vmfs_snapshot_info infos[] = { { .epoch = w.then[0].epoch },
                                                { .epoch = w.then[1].epoch } };
    CLEANUP_FREE struct vmfs_snapshot_space *spaces = vmfs_snapshot_spaces(w.file, infos, 2);
    assert_non_null(spaces);
    return spaces[n];
}

static void
bases_count_as_the_space_of_snapshots(void **state)
{
    const uint64_t many = 1500;
    (void)state;
    begin(1, false);
    w.ram->direct = true;
    make_pairs();
    for (uint64_t at = CLUSTERS; at < CLUSTERS + many; at++)
        assert_int_equal(vmfs_write(w.file, at * CLUSTER, buffer, CLUSTER), CLUSTER);
    take(1);
    assert_int_equal(space_of(0).exclusive_bytes, CLUSTERS * CLUSTER);
    assert_false(space_of(0).is_estimate);
    assert_int_equal(space_of(1).held_bytes, 0);
    for (uint64_t at = CLUSTERS; at < CLUSTERS + many; at++)
        assert_int_equal(vmfs_write(w.file, at * CLUSTER, buffer, UNIT), UNIT);
    assert_true(space_of(1).is_estimate);
    assert_in_range(space_of(1).exclusive_bytes / CLUSTER, many * 9 / 10, many * 11 / 10);
    end();
}

static void
await_folds(void)
{
    for (unsigned ms = 0; clusters_used() > CLUSTERS; ms++) {
        assert_in_range(ms, 0, 60000);
        clock_sleep_ms(1);
    }
}

static void *
overwrite(void *unused)
{
    for (unsigned unit = 5; !w.ends; unit = (unit + UNITS) % ALL) {
        expect(w.file, &w.now);
        put(unit, 1);
    }
    return unused;
}

static void
a_fold_loses_no_write(void **state)
{
    (void)state;
    begin(1, true);
    for (unsigned round = 0; round < 100 / test_brief(5); round++) {
        pthread_t writer;
        make_pairs();
        w.ends = false;
        assert_int_equal(pthread_create(&writer, NULL, overwrite, NULL), 0);
        drop(0, false);
        await_folds();
        w.ends = true;
        pthread_join(writer, NULL);
        expect_all();
    }
    end();
}

#ifndef __SANITIZE_THREAD__ /* which would need shadow memory for every copy of the LUN */
/* Nothing writes to the file afterwards, so only the reminder can bring the space back. */
static void
power_fails_during_a_deletion(void **state)
{
    (void)state;
    begin(1, true);
    make_pairs();
    take(1);
    put(6, 1);
    assert_int_equal(vmfs_fsync(w.file, false), 0);
    const struct image then[] = { w.then[0], w.then[1] };
    struct ram_lun *before = ram_lun_record_copy(w.ram);
    for (unsigned n = 0; n < 2; n++) {
        drop(n, true);
        vmfs_folds_drain(w.host.vol, 60000);
        assert_int_equal(vmfs_sync_all(w.host.vol), 0);
    }
    struct ram_lun *log = ram_lun_take_log(w.ram);
    end();
    for (size_t cut = 0; cut <= log->log_count; cut += test_brief(5)) {
        struct vmfs_snapshot_info info;
        w.ram = ram_lun_copy(before);
        ram_lun_cut(log, cut, cut + 1, false, w.ram->image);
        mount_up(&w.host, w.ram, 0);
        w.file = mount_walk(&w.host, "disk");
        for (unsigned n = 0; n < 2; n++)
            if (vmfs_snapshot_find(w.file, names[n], 0, &info) == 0) {
                expect(w.file, &then[n]);
                drop(n, true);
            }
        await_folds();
        end();
    }
    ram_lun_free(log);
    ram_lun_free(before);
}
#endif

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cycles_copy_nothing_and_leave_one_extent),
        cmocka_unit_test(only_the_written_units_are_copied),
        cmocka_unit_test(bases_count_as_the_space_of_snapshots),
        cmocka_unit_test(a_fold_loses_no_write),
#ifndef __SANITIZE_THREAD__
        cmocka_unit_test(power_fails_during_a_deletion),
#endif
        cmocka_unit_test(random_steps),
    };
    setenv("BOTELLA_TEST_PARTIAL_COW", "1", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
