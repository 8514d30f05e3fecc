/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A file with snapshots, and the directory in which it has many names, over the real cache, transactions, journal, groups and free
 * queue, cut off at any write of the LUN.
 *
 * While it is changed at random, every state it goes through is kept as arrays; each transaction writes the number of
 * its state into the inode.  Then, for a cut after every one of the recorded writes (at least 2,000, while the journal
 * goes round at least twice), with what was not flushed lost, torn, or there though older writes are not: the host comes
 * up again and replays, and file and directory must be exactly in one of those states, not an older one than the last that
 * was synced; what they have, with the free queue, must be what is in use on the volume; fsck must find nothing; and (every
 * eighth time) deleting it must give everything back.
 *
 * VMFS_TEST_CUTS: how many cuts are tried (else all).
 */
#include "tests/test.h"

#include "tests/vmfs/space_check.h"
#include "tests/vmfs/tree_walk.h"

#include "base/scope.h"
#include "vmfs/space/freeq.h"
#include "vmfs/fsck/fsck.h"
#include "vmfs/space/group.h"
#include "vmfs/inode/inode.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define CLUSTERS      300u      /* of the file */
#define SNAPSHOTS     5u
#define NAMES         160u      /* that the file may have; a leaf of the directory holds some 18 */
#define NAME_LENGTH   200
#define STEPS         1400u
#define WRITES_MIN    2000u
#define DRAIN_MS      60000u    /* a hang guard, not a promise */

struct state {
    uint64_t map[CLUSTERS];     /* physical clusters, 0: hole */
    struct { uint32_t epoch; uint64_t map[CLUSTERS]; } snapshot[SNAPSHOTS];
    bool named[NAMES];
};

/* States that had been synced when the log was so long. */
struct promise {
    size_t log;
    uint64_t state;
};

struct run {
    struct state *states;
    struct promise *promises;
    size_t promise_count;
    struct space_model space;   /* in use beside the file */
    uint64_t leaks;             /* that fsck sees: the journals that the fixture sets aside */
};

static struct volume_array array;
static struct volume_host host;
static struct vmfs_tree tree, dir;
static uint64_t inode_number, seed = 1;

static uint32_t
some(uint32_t n)
{
    return (uint32_t)(ram_random(&seed) % n);
}

/* --- the host ----------------------------------------------------------------------------------------------------- */

static int
adopt(void *arg, struct volume_host *by, unsigned slot, const struct lock_slot_info *info)
{
    (void)arg;
    return vmfs_freeq_adopt(&by->vol, slot, info->generation);
}

static void
up(void)
{
    memset(&host, 0, sizeof(host));
    host.options.no_background = true;
    volume_host_up(&host, &array, 0);
    host.replayed = adopt;
    assert_int_equal(vmfs_groups_open(&host.vol), 0);
    assert_int_equal(vmfs_freeq_open(&host.vol, true), 0);
    assert_int_equal(vmfs_freeq_step(&host.vol), 0);
}

static void
down(bool crash)
{
    if (crash)
        vmfs_volume_fail(&host.vol, BOT_EFENCED);
    else
        assert_int_equal(vmfs_freeq_drain(&host.vol, DRAIN_MS), 0);
    vmfs_freeq_close(&host.vol);
    vmfs_groups_close(&host.vol);
    if (crash)
        volume_host_crash(&host);
    else
        volume_host_down(&host);
}

static void
open_dir(void)
{
    uint64_t root = array.super.root_inode;

    dir = (struct vmfs_tree){ .vol = &host.vol, .lock = volume_lock_begin(&host, root) };
    assert_int_equal(vmfs_buf_get(&host.vol, dir.lock, root + 1, VMFS_BLOCK_INODE, root, &dir.inode), 0);
}

static void
close_dir(void)
{
    vmfs_buf_put(&host.vol, dir.inode);
    volume_lock_end(&host, dir.lock);
}

static void
open_tree(void)
{
    tree.vol = &host.vol;
    tree.lock = volume_lock_begin(&host, inode_number);
    int ret = vmfs_buf_get(&host.vol, tree.lock, inode_number + 1, VMFS_BLOCK_INODE, inode_number, &tree.inode);
    assert_int_equal(ret, 0);
    open_dir();
}

static void
close_tree(void)
{
    close_dir();
    vmfs_buf_put(&host.vol, tree.inode);
    volume_lock_end(&host, tree.lock);
}

/* --- one transaction ---------------------------------------------------------------------------------------------- */

static struct vmfs_tx *
begin(void)
{
    struct vmfs_tx *tx;

    assert_int_equal(vmfs_tx_begin(&host.vol, VMFS_OP_BLOCKS, &tx), 0);
    return tx;
}

/* Commits as state 'number'; false if there was no space. */
static bool
end(struct vmfs_tx *tx, int result, uint64_t number)
{
    if (result < 0) {
        assert_int_equal(result, -ENOSPC);
        vmfs_tx_abort(tx);
        return false;
    }
    vmfs_tx_set(tx, tree.inode, inode->mtime_ns, htole64(number));
    (void)vmfs_tx_commit(tx);
    return true;
}

static bool
step_write(struct state *s, uint64_t number)
{
    uint32_t cluster = some(CLUSTERS), length = 1 + some(some(4) ? 4 : 40);
    struct vmfs_extent extent = { .logical = cluster, .mask = vmfs_mask_full(&host.vol) };
    struct vmfs_goal goal = { 0 };
    uint32_t got = 0;

    length = MIN_OF(length, CLUSTERS - cluster);
    struct vmfs_tx *tx = begin();
    int ret = vmfs_alloc_clusters(tx, &goal, length, false, &extent.physical, &got);
    extent.length = got;
    if (ret == 0)
        ret = vmfs_extents_replace(tx, &tree, &extent);
    if (!end(tx, ret, number))
        return false;
    for (uint32_t i = 0; i < got; i++)
        s->map[cluster + i] = extent.physical + i;
    return true;
}

static bool
step_punch(struct state *s, uint64_t number)
{
    uint32_t cluster = some(CLUSTERS), to = MIN_OF(cluster + 1 + some(30), CLUSTERS);
    uint64_t left;

    struct vmfs_tx *tx = begin();
    int ret = vmfs_extents_punch(tx, &tree, cluster, to, &left);
    if (!end(tx, ret, number))
        return false;
    memset(&s->map[left], 0, (to - left) * sizeof(s->map[0]));
    return true;
}

static bool
step_take(struct state *s, uint64_t number)
{
    unsigned n = some(SNAPSHOTS);
    char name[32];
    uint32_t epoch;

    if (s->snapshot[n].epoch)
        return false;
    snprintf(name, sizeof(name), "%lu", (unsigned long)number);
    struct vmfs_tx *tx = begin();
    int ret = vmfs_snap_take(tx, &tree, name, 0, &epoch);
    if (!end(tx, ret, number))
        return false;
    s->snapshot[n].epoch = epoch;
    memcpy(s->snapshot[n].map, s->map, sizeof(s->map));
    return true;
}

static bool
step_delete(struct state *s, uint64_t number)
{
    unsigned n = some(SNAPSHOTS);

    if (!s->snapshot[n].epoch)
        return false;
    struct vmfs_tx *tx = begin();
    int ret = vmfs_snap_delete(tx, &tree, s->snapshot[n].epoch);
    if (!end(tx, ret, number))
        return false;
    s->snapshot[n].epoch = 0;
    return true;
}

static bool
step_reap(struct state *s, uint64_t number)
{
    bool more;

    (void)s;
    struct vmfs_tx *tx = begin();
    int ret = vmfs_snap_reap(tx, &tree, &more);
    return end(tx, ret, number);
}

static const char *
name_of(unsigned n)
{
    static char name[NAME_LENGTH + 1];

    snprintf(name, sizeof(name), "%0*u", NAME_LENGTH, n);
    return name;
}

/* Gives the file another name, or takes one away: a change of both inodes. */
static int
change_name(struct vmfs_tx *tx, unsigned n, bool named)
{
    uint32_t links = le32toh(tree.inode->inode->nlink);
    int ret = named ? vmfs_dir_remove(tx, &dir, name_of(n), NAME_LENGTH)
                    : vmfs_dir_insert(tx, &dir, name_of(n), NAME_LENGTH, inode_number, 1, DT_REG);
    if (ret == 0)
        vmfs_tx_set(tx, tree.inode, inode->nlink, htole32(named ? links - 1 : links + 1));
    return ret;
}

static bool
step_name(struct state *s, uint64_t number)
{
    unsigned n = some(NAMES);

    struct vmfs_tx *tx = begin();
    int ret = change_name(tx, n, s->named[n]);
    if (!end(tx, ret, number))
        return false;
    s->named[n] = !s->named[n];
    return true;
}

static bool
step(struct state *s, uint64_t number)
{
    switch (some(28)) {
    case 0: return step_take(s, number);
    case 1: return step_delete(s, number);
    case 2: case 3: case 4: return step_reap(s, number);
    case 5: case 6: return step_punch(s, number);
    case 7: case 8: case 9: case 10: case 11: case 12: case 13: case 14: return step_name(s, number);
    default: return step_write(s, number);
    }
}

/* --- comparing ---------------------------------------------------------------------------------------------------- */

static void
found_node(void *arg, uint64_t block, bool owned)
{
    if (owned)
        space_model_node(arg, block, true);     /* fails if it has an owner already */
}

static void
found_clusters(void *arg, uint64_t start, uint32_t count, bool owned)
{
    if (owned)
        space_model_clusters(arg, start, count, true);
}

static void
compare_map(const struct vmfs_disk_snapshot *snapshot, const uint64_t *map)
{
    for (uint64_t at = 0; at < CLUSTERS;) {
        struct vmfs_extent extent;
        int ret = snapshot ? vmfs_snap_lookup(&tree, snapshot, at, CLUSTERS - at, &extent)
                           : vmfs_extents_lookup(&tree, at, CLUSTERS - at, &extent);
        assert_int_equal(ret, 0);
        for (uint64_t i = 0; i < extent.length; i++)
            assert_int_equal(map[at + i], extent.physical ? extent.physical + i : 0);
        at += extent.length;
    }
}

static void
find_dir_nodes(struct space_model *space, uint64_t block, unsigned level)
{
    struct vmfs_buf *buf;

    assert_int_equal(vmfs_buf_get(&host.vol, dir.lock, block, VMFS_BLOCK_DIR, array.super.root_inode, &buf), 0);
    assert_int_equal(le16toh(buf->node->level), level);
    space_model_node(space, block, true);
    const struct vmfs_disk_dirbranch *branch = (const void *)buf->node->body;
    for (unsigned i = 0; level > 0 && i < le16toh(buf->node->count); i++)
        find_dir_nodes(space, le64toh(branch[i].block), level - 1);
    vmfs_buf_put(&host.vol, buf);
}

/* Notes the directory's nodes in 'space'. */
static void
find_dir(struct space_model *space)
{
    const struct vmfs_disk_root *root = &dir.inode->inode->root;

    if (root->level)
        find_dir_nodes(space, le64toh(root->block), le16toh(root->level) - 1u);
}

static void
compare_names(const struct state *s)
{
    struct vmfs_dirent entry = { 0 };
    uint64_t entries = 0, names = 0;

    for (unsigned n = 0; n < NAMES; n++) {
        assert_int_equal(vmfs_dir_lookup(&dir, name_of(n), NAME_LENGTH, &entry), s->named[n] ? 0 : -ENOENT);
        assert_true(!s->named[n] || entry.inode == inode_number);
        names += s->named[n];
    }
    for (uint64_t after = 0; vmfs_dir_next(&dir, after, &entry) == 0; after = entry.cookie)
        entries += entry.name_length == NAME_LENGTH;
    assert_int_equal(entries, names);
    assert_int_equal(le32toh(tree.inode->inode->nlink), names + 1);
}

/* File and directory are in state 's'; notes what they have in 'space'. */
static void
compare(const struct state *s, struct space_model *space)
{
    struct tree_walk walk = { .tree = &tree, .node = found_node, .clusters = found_clusters, .arg = space };

    compare_map(NULL, s->map);
    for (unsigned i = 0; i < SNAPSHOTS; i++) {
        struct vmfs_disk_snapshot disk;
        if (!s->snapshot[i].epoch)
            continue;
        assert_int_equal(vmfs_snap_find(&tree, NULL, s->snapshot[i].epoch, &disk), 0);
        compare_map(&disk, s->snapshot[i].map);
    }
    tree_walk(&walk);
    compare_names(s);
    find_dir(space);
}

/* Deletes everything the file has, but for one name. */
static void
destroy(const struct state *s)
{
    struct vmfs_disk_snapshot disk;
    uint64_t left = UINT64_MAX;
    bool more = true;

    for (unsigned n = 0; n < NAMES; n++)
        if (s->named[n]) {
            struct vmfs_tx *tx = begin();
            assert_true(end(tx, change_name(tx, n, true), 0));
        }
    while (left > 0) {
        struct vmfs_tx *tx = begin();
        assert_true(end(tx, vmfs_extents_punch(tx, &tree, 0, left, &left), 0));
    }
    while (vmfs_snap_nth(&tree, 0, &disk) == 0) {
        struct vmfs_tx *tx = begin();
        assert_true(end(tx, vmfs_snap_delete(tx, &tree, le32toh(disk.epoch)), 0));
    }
    while (more) {
        struct vmfs_tx *tx = begin();
        assert_true(end(tx, vmfs_snap_reap(tx, &tree, &more), 0));
    }
    assert_int_equal(le64toh(tree.inode->inode->clusters), 0);
}

static void
fsck_finding(void *arg, const struct fsck_finding *finding)
{
    (void)arg;
    if (finding->severity == FSCK_ERROR)
        print_message("# fsck: %s: %s\n", finding->code, finding->text);
}

/* Nothing is wrong with the volume; returns the leaks. */
static uint64_t
fsck(void)
{
    const struct fsck_options options = { .finding = fsck_finding };
    struct fsck_result result;
    struct lun_queue *queue;

    assert_int_equal(lun_queue_open(&array.ram->lun, &(struct lun_queue_options){ .role = "tool" }, &queue), 0);
    assert_int_equal(vmfs_fsck(&array.ram->lun, queue, &options, &result), 0);
    lun_queue_close(queue);
    assert_int_equal(result.errors, 0);
    return result.leaks;
}

/* --- the recording, and its cuts ---------------------------------------------------------------------------------- */

/* Gives the inode a name, so that fsck is content. */
static void
link_inode(void)
{
    open_dir();
    struct vmfs_tx *tx = begin();
    assert_int_equal(vmfs_dir_insert(tx, &dir, "disk", 4, inode_number, 1, DT_REG), 0);
    (void)vmfs_tx_commit(tx);
    close_dir();
}

static void
make_inode(struct run *run)
{
    struct vmfs_lock *lock;
    struct vmfs_buf *buf;

    struct vmfs_tx *tx = begin();
    assert_int_equal(vmfs_alloc_inode(tx, 0, &inode_number), 0);
    (void)vmfs_tx_commit(tx);
    space_model_inode(&run->space, inode_number, true);
    volume_lock_format(&host, inode_number);
    lock = volume_lock_begin(&host, inode_number);
    tx = begin();
    assert_int_equal(vmfs_tx_new(tx, lock, inode_number + 1, VMFS_BLOCK_INODE, inode_number, &buf), 0);
    buf->inode->generation = htole32(1);
    buf->inode->mode = htole32(S_IFREG | 0600);
    buf->inode->nlink = htole32(1);
    buf->inode->epoch = htole32(1);
    buf->inode->parent = htole64(array.super.root_inode);
    buf->inode->size = htole64((uint64_t)CLUSTERS << array.super.cluster_shift);
    (void)vmfs_tx_commit(tx);
    vmfs_buf_put(&host.vol, buf);
    volume_lock_end(&host, lock);
    link_inode();
}

static void
workload(struct run *run)
{
    struct vmfs_journal_stats stats;

    open_tree();
    for (uint64_t n = 1; n <= STEPS; n++) {
        run->states[n] = run->states[n - 1];
        while (!step(&run->states[n], n))
            assert_int_equal(vmfs_freeq_drain(&host.vol, DRAIN_MS), 0);
        if (n % 16 == 0)
            assert_int_equal(vmfs_freeq_step(&host.vol), 0);    /* there is no thread for it */
        if (some(8) == 0)
            assert_int_equal(vmfs_sync(&host.vol, 0), 0);
        else if (some(100) == 0)
            assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
        else
            continue;
        run->promises[run->promise_count++] = (struct promise){ array.ram->log_count, n };
    }
    assert_true(le16toh(dir.inode->inode->root.level) > 1);     /* leaves under a branch */
    close_tree();
    vmfs_journal_stats(&host.vol, &stats);
    print_message("# %lu KiB through a journal of %lu KiB\n", (unsigned long)stats.bytes / 1024,
                  (unsigned long)stats.size_bytes / 1024);
    assert_true(stats.bytes > 2 * stats.size_bytes);
}

/* What a cut has left is a state that was, and owns what is in use. */
static void
check_cut(const struct run *run, size_t cut, bool to_the_end)
{
    struct space_model space;
    uint64_t least = 0, number;

    for (size_t i = 0; i < run->promise_count && run->promises[i].log <= cut; i++)
        least = run->promises[i].state;
    up();
    open_tree();
    number = le64toh(tree.inode->inode->mtime_ns);
    assert_in_range(number, least, STEPS);
    space_model_copy(&space, &run->space);
    compare(&run->states[number], &space);
    close_tree();
    down(false);
    space_check(&array, &space, false);
    space_model_free(&space);
    assert_int_equal(fsck(), run->leaks);
    if (!to_the_end)
        return;
    up();
    open_tree();
    destroy(&run->states[number]);
    space_model_copy(&space, &run->space);
    find_dir(&space);
    close_tree();
    down(false);
    space_check(&array, &space, false);
    space_model_free(&space);
    assert_int_equal(fsck(), run->leaks);
}

static void
check_cuts(struct run *run, const struct volume_array *made, const struct ram_lun *log, struct ram_lun *image,
           const uint8_t *before)
{
    const char *wish = getenv("VMFS_TEST_CUTS");
    size_t stride = wish ? MAX_OF(log->log_count / strtoul(wish, NULL, 0), (size_t)1) : test_brief(8), cuts = 0;

    for (size_t cut = 0; cut <= log->log_count; cut += stride) {
        ram_lun_cut(log, cut, cut + 1, cuts % 4 == 0, image->image);
        volume_array_on(&array, image, made);
        ram_lun_record(image, true);
        check_cut(run, cut, cuts++ % 8 == 1);
        fake_lockspace_detach(&image->lun);
        struct ram_lun *after = ram_lun_take_log(image);
        ram_lun_undo(image, after, after->log_count, before);
        ram_lun_undo(image, log, cut + 1, before);
        ram_lun_free(after);
    }
    print_message("# %zu cuts\n", cuts);
    assert_true(wish || cuts == log->log_count / stride + 1);
}

static void
any_cut_leaves_a_state_that_was(void **state)
{
    struct run run = {
        .states = calloc(STEPS + 1, sizeof(struct state)),
        .promises = calloc(STEPS + 1, sizeof(struct promise)),
    };

    (void)state;
    assert_true(run.states && run.promises);
    volume_array_up(&array, 265ull * VMFS_MIB, 2 * VMFS_MIB, true);    /* so that journal 0 is in one group */
    space_model_init(&run.space, &array.super);
    space_reserve_journals(&array, &run.space);
    up();
    make_inode(&run);
    down(false);
    run.leaks = fsck();
    up();
    assert_int_equal(vmfs_checkpoint(&host.vol, NULL), 0);
    struct ram_lun *image = ram_lun_copy(array.ram);
    uint8_t *before = ram_lun_copy_image(array.ram);
    ram_lun_record(array.ram, true);
    workload(&run);
    struct ram_lun *log = ram_lun_take_log(array.ram);
    struct volume_array made = array;
    down(true);
    size_t writes = 0;
    for (size_t i = 0; i < log->log_count; i++)
        writes += !log->log[i].flush;
    print_message("# %zu writes of the LUN, %zu syncs\n", writes, run.promise_count);
    assert_true(writes >= WRITES_MIN);
    check_cuts(&run, &made, log, image, before);
    ram_lun_free_image(image, before);
    ram_lun_free(image);
    ram_lun_free(log);
    space_model_free(&run.space);
    volume_array_down(&made);
    free(run.states);
    free(run.promises);
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(any_cut_leaves_a_state_that_was) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
