/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The same change costs about the same number of LUN reads in a map of ten times the extents, and
 * long work lets writers in.  `./setup bench growth` has the times. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/data/fold.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/meta/slab.h"
#include "vmfs/meta/vlock_private.h"
#include "vmfs/space/group_private.h"

#define CLUSTER (64ULL << 10)
#define EXTENTS 1000ULL

static _Alignas(VMFS_BLOCK_BYTES) uint8_t data[CLUSTER] = { 1 };

struct world {
    struct ram_lun *ram;
    struct mount_host host;
    struct vmfs_inode *file;
    uint32_t epoch; /* of the snapshot "base" */
};

static void
put(struct world *w, uint64_t extent, size_t size)
{
    assert_int_equal(vmfs_write(w->file, 2 * extent * CLUSTER, data, size), size);
}

static void
unmount(struct world *w)
{
    vmfs_inode_put(w->file);
    mount_down(&w->host);
}

/* Empties the cache, and takes the file's lock. */
static void
remount(struct world *w)
{
    unmount(w);
    mount_up(&w->host, w->ram, 0);
    vmfs_folds_stop(w->host.vol);
    w->file = mount_walk(&w->host, "disk");
    assert_int_equal(vmfs_open(w->file, true), 0);
    vmfs_close(w->file);
}

/* Every second cluster is an extent, and every hundredth of those has data. */
static void
begin(struct world *w, uint64_t extents)
{
    w->ram = mount_lun(4ULL << 30, false);
    w->ram->direct = true;
    mount_up(&w->host, w->ram, 0);
    vmfs_folds_stop(w->host.vol);
    w->file = mount_make(w->host.root, "disk", S_IFREG | 0600);
    for (uint64_t n = 0; n < extents; n++)
        assert_int_equal(vmfs_fallocate(w->file, 0, 2 * n * CLUSTER, CLUSTER), 0);
    for (uint64_t n = 0; n < extents; n += 100)
        put(w, n, CLUSTER);
    assert_int_equal(vmfs_snapshot_take(w->file, "base", &w->epoch), 0);
}

static void
diff(struct world *w, unsigned expected)
{
    struct vmfs_range_bytes ranges[128];
    unsigned count;
    uint64_t next;
    assert_int_equal(vmfs_snapshot_diff(w->file, w->epoch, 0, 0, ranges, 128, &count, &next), 0);
    assert_int_equal(count, expected);
    assert_int_equal(next, UINT64_MAX);
    for (unsigned i = 0; i < count; i++)
        assert_true(ranges[i].offset == i * CLUSTER * 200 && ranges[i].length == CLUSTER);
}

/* Returns the number of steps. */
static uint64_t
sweep(struct world *w)
{
    uint64_t steps = 0;
    uint32_t epoch = 0;
    for (uint64_t cluster = 0; cluster != UINT64_MAX; steps++)
        assert_int_equal(vmfs_fold_sweep_step(w->file, &cluster, &epoch), 0);
    return steps;
}

static int
has_base(const struct vmfs_tree *tree, void *cluster)
{
    struct vmfs_extent extent;
    assert_int_equal(vmfs_extents_lookup(tree, *(uint64_t *)cluster, 1, &extent), 0);
    return extent.base != 0;
}

struct costs {
    uint64_t diff, sweep, fsck;
};

static struct costs
costs_at(uint64_t extents)
{
    struct costs costs;
    struct world w;
    begin(&w, extents);
    for (uint64_t n = 0; n < 400; n += 100)
        put(&w, n, VMFS_BLOCK_BYTES);
    remount(&w);
    uint64_t before = ram_lun_thread_reads();
    diff(&w, 4);
    costs.diff = ram_lun_thread_reads() - before;

    /* Only the first sweep passes through the whole map; the next finds what is new. */
    assert_true(sweep(&w) > extents / 256);
    assert_true(vmfs_space_look(w.host.vol)); /* without a group, a write copies its cluster */
    put(&w, 900, VMFS_BLOCK_BYTES);
    assert_int_equal(vmfs_snapshot_take(w.file, "next", &w.epoch), 0);
    assert_int_equal(vmfs_snapshot_delete(w.file, "base"), 0);
    assert_int_equal(vmfs_snapshot_reap(w.file), 0);
    vmfs_orphans_drain(w.host.vol);
    assert_int_equal(vmfs_inode_read(w.file, has_base, &(uint64_t){ 1800 }), 1);
    costs.sweep = sweep(&w);
    assert_int_equal(vmfs_inode_read(w.file, has_base, &(uint64_t){ 1800 }), 0);
    assert_in_range(sweep(&w), 1, costs.sweep); /* the folds have copied those leaves */

    unmount(&w);
    before = w.ram->reads;
    (void)mount_lun_check(w.ram);
    costs.fsck = w.ram->reads - before;
    ram_lun_free(w.ram);
    print_message("# %lu extents: diff %lu reads, sweep %lu steps, fsck %lu reads\n", extents,
                  costs.diff, costs.sweep, costs.fsck);
    return costs;
}

static void
cost_follows_the_change(void **state)
{
    (void)state;
    struct costs small = costs_at(EXTENTS), large = costs_at(10 * EXTENTS);
    assert_in_range(large.diff, 1, small.diff * 3 / 2);
    assert_in_range(large.sweep, 1, small.sweep * 3 / 2);
    assert_in_range(large.fsck, 1, 10 * small.fsck);
}

/* --- memory ----------------------------------------------------------------------------------- */

static void
released_groups_leave_the_memory(void **state)
{
    (void)state;
    struct ram_lun *ram = mount_lun(600ULL << 30, false);
    struct mount_host host;
    unsigned kept = 0;
    ram->direct = true;
    mount_up(&host, ram, 0);
    mount_without_timers(&host);
    while (host.vol->groups->begun < 300)
        assert_int_equal(vmfs_groups_gain(host.vol->groups, false), 0);
    assert_int_equal(vmfs_groups_shed(host.vol->groups), 0);
    pthread_mutex_lock(&host.vol->locks->mutex);
    for (uint64_t n = 0; n < 300; n++)
        kept += !!vmfs_vlock_find(host.vol->locks, vmfs_group_lock_address(&host.vol->super, n));
    pthread_mutex_unlock(&host.vol->locks->mutex);
    assert_in_range(kept, 1, 128 + GROUPS_OWNED_MAX);
    mount_down(&host);
    (void)mount_lun_check_and_free(ram);
}

static void
cached_blocks_are_adjacent(void **state)
{
    (void)state;
    struct vmfs_slabs slabs = VMFS_SLABS_EMPTY;
    void *last = NULL;
    unsigned gaps = 0;
    for (unsigned n = 0; n < 1000; n++) {
        void *block = vmfs_slabs_get(&slabs);
        assert_int_equal((uintptr_t)block % VMFS_BLOCK_BYTES, 0);
        gaps += (uintptr_t)last - (uintptr_t)block != VMFS_BLOCK_BYTES;
        last = block;
    }
    assert_in_range(gaps, 1, 20);
    vmfs_slabs_put(&slabs, last);
    assert_ptr_equal(vmfs_slabs_get(&slabs), last);
    vmfs_slabs_free(&slabs);
}

/* --- waiting writers -------------------------------------------------------------------------- */

struct writer {
    struct world *w;
    pthread_t thread;
    _Atomic uint64_t seen; /* 'counter' when its turn came */
    _Atomic uint64_t *counter;
};

static void *
lock_map(void *arg)
{
    struct writer *writer = arg;
    pthread_rwlock_wrlock(&writer->w->file->map);
    writer->seen = *writer->counter;
    pthread_rwlock_unlock(&writer->w->file->map);
    return NULL;
}

static void
queue_for_map(void *arg)
{
    struct writer *writer = arg;
    assert_int_equal(pthread_create(&writer->thread, NULL, lock_map, writer), 0);
    while (pthread_rwlock_tryrdlock(&writer->w->file->map) == 0) {
        pthread_rwlock_unlock(&writer->w->file->map);
        clock_sleep_ms(1);
    }
    *writer->counter = 0;
}

static void
a_diff_lets_a_writer_in(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 4000);
    for (uint64_t n = 0; n < 4000; n += 100)
        put(&w, n, CLUSTER);
    remount(&w);
    mount_without_timers(&w.host);
    struct writer writer = { &w, .counter = &w.ram->reads };
    ram_lun_call_in(w.ram, 8, queue_for_map, &writer);
    diff(&w, 40);
    assert_int_equal(pthread_join(writer.thread, NULL), 0);
    assert_true(w.ram->reads > 40);
    assert_in_range(writer.seen, 0, 8);
    unmount(&w);
    (void)mount_lun_check_and_free(w.ram);
}

static void *
transact(void *arg)
{
    struct writer *writer = arg;
    struct vmfs_tx *tx;
    assert_int_equal(vmfs_tx_begin(writer->w->host.vol, 1, &tx), 0);
    writer->seen = *writer->counter;
    vmfs_tx_abort(tx);
    return NULL;
}

/* As a deletion does, it begins each transaction as soon as the last has ended. */
static void
a_series_of_transactions_lets_a_writer_in(void **state)
{
    (void)state;
    _Atomic uint64_t count = 1;
    struct world w;
    struct writer writer = { &w, .counter = &count };
    struct vmfs_tx *tx;
    begin(&w, 1);
    mount_without_timers(&w.host);
    struct vmfs_journal *journal = w.host.vol->journal;
    assert_int_equal(vmfs_tx_begin(w.host.vol, 1, &tx), 0);
    assert_int_equal(pthread_create(&writer.thread, NULL, transact, &writer), 0);
    for (bool waits = false; !waits; clock_sleep_ms(1)) {
        SCOPED_LOCK(&journal->mutex);
        waits = journal->tx_waiters;
    }
    for (; !writer.seen; count++) {
        vmfs_tx_abort(tx);
        assert_int_equal(vmfs_tx_begin(w.host.vol, 1, &tx), 0);
    }
    vmfs_tx_abort(tx);
    assert_int_equal(pthread_join(writer.thread, NULL), 0);
    assert_in_range(writer.seen, 1, JOURNAL_OVERTAKES_MAX + 1);
    unmount(&w);
    (void)mount_lun_check_and_free(w.ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cost_follows_the_change),
        cmocka_unit_test(released_groups_leave_the_memory),
        cmocka_unit_test(cached_blocks_are_adjacent),
        cmocka_unit_test(a_diff_lets_a_writer_in),
        cmocka_unit_test(a_series_of_transactions_lets_a_writer_in),
    };
    setenv("BOTELLA_TEST_PARTIAL_COW", "1", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
