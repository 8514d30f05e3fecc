/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What first writes and flushes cost in LUN commands, and what many snapshots do to a disk's map.
 * No timer runs, so the counts do not depend on the machine. */
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"

#include "base/scope.h"
#include "vmfs/data/fold.h"
#include "vmfs/inode/inode.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/relay.h"
#include "vmfs/space/freeq.h"
#include "vmfs/volume/mkfs.h"

#include <sched.h>
#include <stdio.h>
#include <string.h>

#define UNIT 4096UL
#define CLUSTER 65536UL
#define UNITS (CLUSTER / UNIT)
#define CLUSTERS 1024UL
#define AGED_CLUSTERS 256UL

struct world {
    struct ram_lun *ram;
    struct relay *relay;
    struct mount_host host;
    struct vmfs_inode *disk;
    uint64_t seed, clusters;
    uint8_t content[CLUSTERS * UNITS]; /* the byte that fills each unit */
};

static _Alignas(4096) uint8_t buffer[CLUSTER];

/* With the smallest journal, and groups so large that one is enough: no thread has to get more. */
static struct ram_lun *
make_lun(bool partial_cow, bool volatile_cache)
{
    const struct vmfs_mkfs_options options = { .label = "test",
                                               .zone = "red",
                                               .uuid = { 9 },
                                               .slots = 1,
                                               .lockop = LOCK_BY_CAW,
                                               .fence = LOCK_FENCE_PR,
                                               .partial_cow = partial_cow };
    const struct vmfs_mkfs_verdict verdict = { .probed = true, .caw = true, .pr_type = 7 };
    struct ram_lun *ram = ram_lun_new(2ULL << 30, volatile_cache);
    struct vmfs_super super;
    struct lun_queue *queue;
    char why[256] = "";
    assert_int_equal(vmfs_mkfs_plan(&options, &ram->lun.info, &verdict, &super, why, sizeof why),
                     0);
    assert_true(super.journal_bytes == 4 << 20 && super.group_clusters >= 3 * CLUSTERS);
    assert_int_equal(lun_queue_open(&ram->lun, &(struct lun_queue_options){ .role = "tool" },
                                    &queue),
                     0);
    assert_int_equal(vmfs_mkfs_write(&ram->lun, queue, &super), 0);
    lun_queue_close(queue);
    return ram;
}

static struct world *
world_new(bool partial_cow, bool volatile_cache, uint64_t clusters)
{
    struct world *w = calloc(1, sizeof *w);
    w->ram = make_lun(partial_cow, volatile_cache);
    w->seed = 1;
    w->clusters = clusters;
    assert_int_equal(relay_create(&w->relay), 0);
    mount_up_with(&w->host, w->ram, 0, w->relay);
    mount_without_timers(&w->host);
    w->disk = mount_make(w->host.root, "disk", S_IFREG | 0600);
    assert_int_equal(vmfs_truncate(w->disk, clusters * CLUSTER), 0);
    return w;
}

static void
world_free(struct world *w)
{
    for (uint64_t unit = 0; unit < w->clusters * UNITS; unit++) {
        uint8_t *data = buffer + unit % UNITS * UNIT;
        if (unit % UNITS == 0)
            assert_int_equal(vmfs_read(w->disk, unit * UNIT, buffer, CLUSTER), CLUSTER);
        assert_true(data[0] == w->content[unit] && memcmp(data, data + 1, UNIT - 1) == 0);
    }
    vmfs_inode_put(w->disk);
    mount_down(&w->host);
    relay_close(w->relay);
    mount_lun_check_and_free(w->ram);
    free(w);
}

/* Waits for the journal's flusher, which a guest's round trips would leave time for. */
static void
put(struct world *w, uint64_t unit, uint64_t count)
{
    struct vmfs_journal *journal = w->host.vol->journal;
    uint8_t byte = (uint8_t)ram_random(&w->seed);
    memset(buffer, byte, count * UNIT);
    memset(w->content + unit, byte, count);
    assert_int_equal(vmfs_write(w->disk, unit * UNIT, buffer, count * UNIT), count * UNIT);
    for (bool due = true; due;) {
        pthread_mutex_lock(&journal->mutex);
        due = journal->fill.bytes >= journal_fill_mark(journal);
        pthread_mutex_unlock(&journal->mutex);
        if (due)
            sched_yield();
    }
}

static void
fill(struct world *w)
{
    for (uint64_t cluster = 0; cluster < w->clusters; cluster++)
        put(w, cluster * UNITS, UNITS);
}

/* One unit of each cluster, in a scattered order. */
static void
spread(struct world *w)
{
    for (uint64_t i = 0; i < CLUSTERS; i++)
        put(w, i * 389 % CLUSTERS * UNITS + ram_random(&w->seed) % UNITS, 1);
}

static void
take(struct world *w, const char *name)
{
    uint32_t epoch;
    assert_int_equal(vmfs_snapshot_take(w->disk, name, &epoch), 0);
}

/* Of spread() and one sync: 'reads' and 'bytes' for each write, and one commit for them all. */
static void
expect_cost(struct world *w, uint64_t reads, uint64_t bytes)
{
    struct ram_lun *ram = w->ram;
    assert_int_equal(vmfs_checkpoint(w->host.vol, NULL), 0);
    uint64_t read = ram_lun_thread_reads(), writes = ram->writes, flushes = ram->flushes;
    uint64_t written = 0;
    ram_lun_record(ram, true);
    spread(w);
    assert_int_equal(vmfs_fsync(w->disk, true), 0);
    ram_lun_record(ram, false);
    read = ram_lun_thread_reads() - read;
    for (size_t i = 0; i < ram->log_count; i++)
        written += ram->log[i].size;
    print_message("# %lu reads, %lu writes of %lu KiB, %lu flushes\n", read, ram->writes - writes,
                  written / 1024, ram->flushes - flushes);
    assert_in_range(read, reads * CLUSTERS, reads * CLUSTERS + 4);
    assert_in_range(ram->writes - writes, CLUSTERS, CLUSTERS + 4);
    assert_int_equal(ram->flushes - flushes, 1);
    assert_in_range(written / CLUSTERS, bytes, bytes + 2UL * 400); /* in the journal and its twin */
}

static void
test_thin_space(void **state)
{
    struct world *w = world_new(false, true, CLUSTERS);
    (void)state;
    expect_cost(w, 0, UNIT);
    world_free(w);
}

static void
test_after_a_snapshot(void **state)
{
    (void)state;
    for (unsigned partial = 0; partial < 2; partial++) {
        struct world *w = world_new(partial, true, CLUSTERS);
        fill(w);
        take(w, "one");
        expect_cost(w, partial ? 0 : 1, partial ? UNIT : CLUSTER);
        world_free(w);
    }
}

static void
restart_daemon(struct world *w)
{
    vmfs_inode_put(w->disk);
    mount_crash(&w->host);
    mount_up_with(&w->host, w->ram, 0, w->relay);
    mount_without_timers(&w->host);
    w->disk = mount_walk(&w->host, "disk");
}

static struct vmfs_journal_stats
journal_stats(struct world *w)
{
    struct vmfs_journal_stats stats;
    vmfs_journal_stats(w->host.vol, &stats);
    return stats;
}

/* After an odd and after an even number of merges, as they alternate between two streams. */
static void
test_the_next_daemon_commits_merged_records(void **state)
{
    (void)state;
    for (uint64_t merges = 1; merges <= 2; merges++) {
        struct world *w = world_new(false, true, CLUSTERS);
        assert_int_equal(vmfs_sync_all(w->host.vol), 0);
        uint64_t durable = journal_stats(w).lsn_durable;
        for (uint64_t i = 0; journal_stats(w).merges < merges; i++) {
            assert_true(i < CLUSTERS);
            put(w, i * 389 % CLUSTERS * UNITS, 1);
        }
        if (merges == 2)
            put(w, 1, 1);
        assert_int_equal(journal_stats(w).lsn_durable, durable);
        restart_daemon(w);
        world_free(w);
    }
}

/* Without a merge, which needs several writes to each leaf; the next daemon replays the shifts. */
static void
test_an_insertion_journals_no_tail(void **state)
{
    struct world *w = world_new(true, true, CLUSTERS);
    struct vmfs_journal *journal = w->host.vol->journal;
    (void)state;
    for (uint64_t cluster = 300; cluster > 0; cluster--)
        put(w, cluster * UNITS, 1);
    assert_int_equal(vmfs_sync(w->host.vol, 0), 0);
    put(w, 0, 1);
    assert_in_range(journal->fill.bytes, 1, 700); /* the leaf, inode, bitmap and summary */
    restart_daemon(w);
    world_free(w);
}

static void
note_flushed(struct vmfs_flush *flush, int error)
{
    *(int *)flush->arg = error;
}

/* As after a start or a migration: this host has not changed the disk's map. */
static void
test_a_flush_waits_for_no_other_file(void **state)
{
    struct world *w = world_new(false, false, 1);
    int result = 1;
    (void)state;
    fill(w);
    restart_daemon(w);
    put(w, 0, 1);
    assert_int_equal(vmfs_fsync(w->disk, true), 0);
    uint64_t commits = journal_stats(w).commits;
    vmfs_inode_put(mount_make(w->host.root, "other", S_IFREG | 0600));
    put(w, 1, 1);
    assert_int_equal(vmfs_fsync(w->disk, true), 0);
    assert_int_equal(journal_stats(w).commits, commits);
    struct vmfs_flush flush = { .inode = w->disk, .done = note_flushed, .arg = &result };
    assert_true(vmfs_fsync_try(&flush));
    assert_int_equal(result, 0);
    put(w, UNITS, 1); /* its own map */
    assert_false(vmfs_fsync_try(&flush));
    assert_int_equal(vmfs_fsync(w->disk, true), 0);
    assert_int_equal(journal_stats(w).commits, commits + 1);
    world_free(w);
}

static void
fold_all(struct world *w, const uint64_t *clusters, unsigned count)
{
    struct vmfs_inode *disk = w->disk;
    assert_int_equal(vmfs_lock_begin(disk->vol, disk->lock, VMFS_LOCK_WRITE, 10000), 0);
    vmfs_gate_enter(&disk->gate);
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(vmfs_fold(disk, clusters[i]), 0);
    vmfs_gate_leave(&disk->gate);
    vmfs_lock_close(disk->vol, disk->lock, VMFS_LOCK_WRITE);
}

/* The background copies come after the next snapshot, as they do with frequent replication. */
static void
age(struct world *w, unsigned cycles)
{
    const char *names[] = { "even", "odd" };
    take(w, names[0]);
    for (unsigned cycle = 0; cycle < cycles; cycle++) {
        uint64_t clusters[4];
        for (unsigned i = 0; i < ARRAY_SIZE(clusters); i++) {
            clusters[i] = ram_random(&w->seed) % w->clusters;
            put(w, clusters[i] * UNITS + ram_random(&w->seed) % UNITS, 1);
        }
        take(w, names[(cycle + 1) % 2]);
        fold_all(w, clusters, ARRAY_SIZE(clusters));
        assert_int_equal(vmfs_snapshot_delete(w->disk, names[cycle % 2]), 0);
        assert_int_equal(vmfs_snapshot_reap(w->disk), 0);
        if (cycle % 50 == 49)
            assert_int_equal(vmfs_freeq_drain(w->host.vol, 20000), 0);
    }
    assert_int_equal(vmfs_snapshot_delete(w->disk, names[cycles % 2]), 0);
    assert_int_equal(vmfs_snapshot_reap(w->disk), 0);
}

static int
read_leaves(const struct vmfs_tree *tree, void *count)
{
    const struct vmfs_disk_root *root = &tree->inode->inode->root;
    struct vmfs_buf *node;
    assert_int_equal(le16toh(root->level), 2);
    assert_int_equal(vmfs_tree_get(tree, le64toh(root->block), VMFS_BLOCK_EXTENTS, 0, &node), 0);
    *(unsigned *)count = le16toh(node->node->count);
    vmfs_buf_put(tree->vol, node);
    return 0;
}

static void
test_ageing_is_bounded(void **state)
{
    (void)state;
    for (unsigned partial = 0; partial < 2; partial++) {
        struct world *w = world_new(partial, true, AGED_CLUSTERS);
        unsigned leaves = 0;
        struct stat st;
        w->ram->direct = true;
        fill(w);
        age(w, 1000 / test_brief(10));
        assert_int_equal(vmfs_stat(w->disk, &st), 0);
        assert_int_equal(st.st_blocks * 512, AGED_CLUSTERS * CLUSTER);
        assert_int_equal(vmfs_inode_read(w->disk, read_leaves, &leaves), 0);
        assert_in_range(leaves, 2, AGED_CLUSTERS / (VMFS_EXTENTS_MAX / 2) + 1);
        uint64_t reads = ram_lun_thread_reads();
        for (uint64_t cluster = 0; cluster < AGED_CLUSTERS; cluster++)
            assert_int_equal(vmfs_read(w->disk, cluster * CLUSTER, buffer, CLUSTER), CLUSTER);
        assert_int_equal(ram_lun_thread_reads() - reads, AGED_CLUSTERS);
        world_free(w);
    }
}

static uint64_t
flushes_of_fsync(struct world *w)
{
    uint64_t before = w->ram->flushes;
    assert_int_equal(vmfs_fsync(w->disk, true), 0);
    return w->ram->flushes - before;
}

static void
test_a_write_in_flight_is_flushed_only_for_a_reader(void **state)
{
    struct world *w = world_new(true, true, 1);
    (void)state;
    fill(w);
    assert_true(flushes_of_fsync(w) > 0);
    vmfs_gate_enter(&w->disk->gate); /* as a write does */
    assert_int_equal(flushes_of_fsync(w), 0);
    assert_int_equal(vmfs_read(w->disk, 0, buffer, UNIT), UNIT);
    assert_int_equal(flushes_of_fsync(w), 1);
    assert_int_equal(flushes_of_fsync(w), 0);
    vmfs_gate_leave(&w->disk->gate);
    world_free(w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_thin_space),
        cmocka_unit_test(test_an_insertion_journals_no_tail),
        cmocka_unit_test(test_after_a_snapshot),
        cmocka_unit_test(test_the_next_daemon_commits_merged_records),
        cmocka_unit_test(test_a_flush_waits_for_no_other_file),
        cmocka_unit_test(test_a_write_in_flight_is_flushed_only_for_a_reader),
        cmocka_unit_test(test_ageing_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
