/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A disk that a thread writes all the time, while snapshots of it are taken, deleted, cloned and rolled back to; then the power cut at
 * any write of the LUN.  Each time the next mount must find:
 *
 *      the disk          what was flushed, or written after it; after a rollback that was cut off: refused until it is done again
 *      a snapshot        there if its taking was acknowledged, and exactly what the disk was at one instant
 *      a clone           what its snapshot is
 *      space             nothing left to give back once the background work has ended; fsck finds no errors and no leaks
 *
 * Write number n goes to unit n * 7 % UNITS and fills it with n, so what an instant looks like follows from the last number and from
 * what the rollback before it has left (an era).
 *
 * VMFS_TEST_CUTS: how many of each recording are tried (else 120).
 */
#include "tests/test.h"

#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/inode.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#define SIZE      (256ull << 20)
#define UNIT      4096u
#define UNITS     40u
#define STEP      24576u            /* from unit to unit: two or three in a cluster */
#define WRITES    10u               /* of the thread, beside each step */
#define SNAPSHOTS 8u
#define CLONES    8u
#define ERAS      8u
#define PROMISES  400u
#define MARK      0x80000000u       /* what a clone writes itself */
#define NEVER     SIZE_MAX

struct instant {
    unsigned era;
    uint32_t number;                /* of the last write */
};

struct life {
    struct instant is;              /* a snapshot: what it has */
    unsigned snapshot;              /* a clone: of which one */
    size_t made, ending, ended;     /* log entries when it was surely there, maybe not any more, surely not any more */
};

struct run {
    struct ram_lun *ram;
    struct mount_host host;
    struct vmfs_inode *disk;
    struct { uint32_t units[UNITS], number; } eras[ERAS];
    unsigned era;
    struct { size_t log; struct instant is; } promises[PROMISES];
    unsigned promises_count;
    struct life snapshots[SNAPSHOTS], clones[CLONES];
    uint32_t number;
    pthread_t thread;
    sem_t go, idle;
    bool quit;
};

/* --- what should be there ------------------------------------------------------------------------------------------------------- */

static unsigned
unit_of(uint32_t number)
{
    return number * 7 % UNITS;
}

static void
look_of(const struct run *run, struct instant is, uint32_t units[UNITS])
{
    memcpy(units, run->eras[is.era].units, sizeof run->eras[is.era].units);
    for (uint32_t n = run->eras[is.era].number + 1; n <= is.number; n++)
        units[unit_of(n)] = n;
}

/* All up to now is durable. */
static void
promise(struct run *run)
{
    assert_true(run->promises_count < PROMISES);
    run->promises[run->promises_count].log = ram_lun_log_count(run->ram);
    run->promises[run->promises_count++].is = (struct instant){ run->era, run->number };
}

#define NAMES(letter) { letter "0", letter "1", letter "2", letter "3", letter "4", letter "5", letter "6", letter "7" }
static const char *const snapshot_names[SNAPSHOTS] = NAMES("s"), *const clone_names[CLONES] = NAMES("c");

/* --- recording ------------------------------------------------------------------------------------------------------------------- */

static void
write_unit(struct vmfs_inode *inode, unsigned unit, uint32_t value)
{
    uint32_t data[UNIT / 4] __attribute__((aligned(4096)));
    for (unsigned i = 0; i < UNIT / 4; i++)
        data[i] = value;
    assert_int_equal(vmfs_write(inode, (uint64_t)unit * STEP, data, UNIT), UNIT);
}

/* Reads unit 'unit' as a sector says, all of which must have only one value. */
static uint32_t
read_sector(struct vmfs_inode *inode, uint32_t epoch, unsigned unit, unsigned sector)
{
    uint32_t data[128] __attribute__((aligned(512)));
    assert_int_equal(vmfs_snapshot_read(inode, epoch, (uint64_t)unit * STEP + sector * 512, data, 512), 512);
    for (unsigned i = 1; i < 128; i++)
        assert_int_equal(data[i], data[0]);
    return data[0];
}

static void *
write_on(void *arg)
{
    struct run *run = arg;
    for (;;) {
        while (sem_wait(&run->go))
            ;
        if (run->quit)
            return NULL;
        for (unsigned i = 0; i < WRITES; i++) {
            write_unit(run->disk, unit_of(run->number + 1), run->number + 1);
            run->number++;
            if (run->number % 4 == 0) {
                assert_int_equal(vmfs_fsync(run->disk, true), 0);
                promise(run);
            }
        }
        sem_post(&run->idle);
    }
}

/* Waits until the thread has written what it was told to. */
static void
rest(struct run *run)
{
    while (sem_wait(&run->idle))
        ;
}

static void
take(struct run *run, unsigned n)
{
    struct life *life = &run->snapshots[n];
    uint32_t epoch, units[UNITS], look[UNITS];
    assert_int_equal(vmfs_snapshot_take(run->disk, snapshot_names[n], &epoch), 0);
    assert_int_equal(vmfs_fsync(run->disk, false), 0);
    life->made = ram_lun_log_count(run->ram);
    life->is = (struct instant){ run->era, run->eras[run->era].number };
    for (unsigned unit = 0; unit < UNITS; unit++) {
        units[unit] = read_sector(run->disk, epoch, unit, 0);
        life->is.number = MAX_OF(life->is.number, units[unit]);
    }
    look_of(run, life->is, look);
    assert_memory_equal(units, look, sizeof look);      /* one instant */
}

static void
delete(struct run *run, unsigned n)
{
    run->snapshots[n].ending = ram_lun_log_count(run->ram);
    assert_int_equal(vmfs_snapshot_delete(run->disk, snapshot_names[n]), 0);
    assert_int_equal(vmfs_fsync(run->disk, false), 0);
    run->snapshots[n].ended = ram_lun_log_count(run->ram);
}

/* Clone 'n' of snapshot 'of', with a write of its own. */
static void
make_clone(struct run *run, unsigned n, unsigned of)
{
    struct vmfs_inode *inode;
    assert_int_equal(vmfs_clone(run->disk, snapshot_names[of], run->host.root, clone_names[n], &inode), 0);
    write_unit(inode, n, MARK | n);
    assert_int_equal(vmfs_fsync(inode, false), 0);
    vmfs_inode_put(inode);
    run->clones[n].snapshot = of;
    run->clones[n].made = ram_lun_log_count(run->ram);
}

static void
end_clone(struct run *run, unsigned n)
{
    run->clones[n].ending = ram_lun_log_count(run->ram);
    assert_int_equal(vmfs_unlink(run->host.root, clone_names[n]), 0);
    assert_int_equal(vmfs_sync_all(run->host.vol), 0);
    run->clones[n].ended = ram_lun_log_count(run->ram);
}

/* Nobody may write meanwhile. */
static void
go_back(struct run *run, unsigned to)
{
    assert_int_equal(vmfs_fsync(run->disk, false), 0);
    promise(run);
    assert_true(run->era + 1 < ERAS);
    look_of(run, run->snapshots[to].is, run->eras[run->era + 1].units);
    run->eras[run->era + 1].number = run->number;
    assert_int_equal(vmfs_rollback(run->disk, snapshot_names[to]), 0);
    run->era++;
    promise(run);
}

static const struct step {
    void (*work)(struct run *run, unsigned n);
    void (*work_of)(struct run *run, unsigned n, unsigned of);
    unsigned n, of;
} steps[] = {
    { .work = take, .n = 0 },       { .work = take, .n = 1 },           { .work_of = make_clone, .n = 0, .of = 0 },
    { .work = take, .n = 2 },       { .work = delete, .n = 1 },         { .work_of = make_clone, .n = 1, .of = 2 },
    { .work = delete, .n = 0 },     { .work = go_back, .n = 2 },        { .work = take, .n = 3 },
    { .work = end_clone, .n = 0 },  { .work_of = make_clone, .n = 2, .of = 3 }, { .work = delete, .n = 2 },
    { .work = take, .n = 4 },       { .work = go_back, .n = 3 },        { .work = end_clone, .n = 1 },
    { .work = delete, .n = 4 },     { .work = take, .n = 5 },           { .work = delete, .n = 3 },
    { .work = delete, .n = 5 },     { .work = end_clone, .n = 2 },
};

static void
record(struct run *run)
{
    promise(run);
    assert_int_equal(pthread_create(&run->thread, NULL, write_on, run), 0);
    for (const struct step *step = steps; step < steps + ARRAY_SIZE(steps); step++) {
        sem_post(&run->go);
        if (step->work == go_back)
            rest(run);
        if (step->work)
            step->work(run, step->n);
        else
            step->work_of(run, step->n, step->of);
        if (step->work != go_back)
            rest(run);
    }
    vmfs_orphans_drain(run->host.vol);
    run->quit = true;
    sem_post(&run->go);
    pthread_join(run->thread, NULL);
}

/* --- checking -------------------------------------------------------------------------------------------------------------------- */

static void
check_exactly(struct vmfs_inode *inode, uint32_t epoch, const uint32_t look[UNITS], const char *what)
{
    for (unsigned unit = 0; unit < UNITS; unit++)
        for (unsigned sector = 0; sector < UNIT / 512; sector += 7) {
            uint32_t value = read_sector(inode, epoch, unit, sector);
            if (value != look[unit])
                fail_msg("%s: unit %u has %u, not %u", what, unit, value, look[unit]);
        }
}

/* Of the last promise before the cut, or younger. */
static void
check_written(const struct run *run, struct vmfs_inode *disk, struct instant is)
{
    uint32_t look[UNITS];
    look_of(run, is, look);
    for (unsigned unit = 0; unit < UNITS; unit++)
        for (unsigned sector = 0; sector < UNIT / 512; sector++) {
            uint32_t value = read_sector(disk, 0, unit, sector);
            if (value != look[unit] && (value <= is.number || value > run->number || unit_of(value) != unit))
                fail_msg("disk: unit %u has %u, promised was %u", unit, value, look[unit]);
        }
}

/* A rollback from one to the other was cut off: all of one, all of the other, or refused until it is done again. */
static void
check_rollback(const struct run *run, struct vmfs_inode *disk, struct instant from, struct instant to)
{
    uint32_t look[UNITS];
    int err = vmfs_open(disk, true);
    if (err == 0)
        vmfs_close(disk);
    else
        assert_int_equal(err, -EBUSY);
    for (unsigned n = 0; err && n < SNAPSHOTS; n++) {
        look_of(run, run->snapshots[n].is, look);
        if (run->snapshots[n].made != NEVER && !memcmp(look, run->eras[to.era].units, sizeof look))
            err = vmfs_rollback(disk, snapshot_names[n]);
    }
    assert_int_equal(err, 0);
    look_of(run, to, look);
    if (read_sector(disk, 0, unit_of(from.number), 0) == from.number)
        look_of(run, from, look);
    check_exactly(disk, 0, look, "disk");
}

static void
check_disk(const struct run *run, struct vmfs_inode *disk, size_t cut)
{
    unsigned last = 0;
    while (last + 1 < run->promises_count && run->promises[last + 1].log <= cut)
        last++;
    struct instant is = run->promises[last].is;
    if (last + 1 < run->promises_count && run->promises[last + 1].is.era != is.era)
        check_rollback(run, disk, is, run->promises[last + 1].is);
    else
        check_written(run, disk, is);
}

static void
check_snapshots(const struct run *run, struct vmfs_inode *disk, size_t cut)
{
    uint32_t look[UNITS];
    for (unsigned n = 0; n < SNAPSHOTS; n++) {
        const struct life *life = &run->snapshots[n];
        struct vmfs_snapshot_info info;
        int err = vmfs_snapshot_find(disk, snapshot_names[n], 0, &info);
        assert_true(err == 0 || err == -ENOENT);
        if (err && life->made <= cut && cut < life->ending)
            fail_msg("snapshot %u is lost", n);
        if (err)
            continue;
        assert_true(cut < life->ended && life->made != NEVER);
        look_of(run, life->is, look);
        check_exactly(disk, info.epoch, look, snapshot_names[n]);
    }
}

static void
check_clones(const struct run *run, struct mount_host *host, size_t cut)
{
    uint32_t look[UNITS];
    for (unsigned n = 0; n < CLONES; n++) {
        const struct life *life = &run->clones[n];
        struct vmfs_inode *inode;
        int err = vmfs_lookup(host->root, clone_names[n], &inode);
        assert_true(err == 0 || err == -ENOENT);
        if (err && life->made <= cut && cut < life->ending)
            fail_msg("clone %u is lost", n);
        if (err)
            continue;
        assert_true(cut < life->ended && life->made != NEVER);
        look_of(run, run->snapshots[life->snapshot].is, look);
        if (life->made <= cut || read_sector(inode, 0, n, 0) == (MARK | n))
            look[n] = MARK | n;
        check_exactly(inode, 0, look, clone_names[n]);
        vmfs_inode_put(inode);
    }
}

static void
check_cut(const struct run *run, struct ram_lun *image, size_t cut)
{
    struct mount_host host;
    mount_up(&host, image, 0);
    vmfs_orphans_drain(host.vol);
    struct vmfs_inode *disk = mount_walk(&host, "disk");
    mount_check_reaped(disk);
    check_snapshots(run, disk, cut);
    check_clones(run, &host, cut);
    check_disk(run, disk, cut);
    vmfs_inode_put(disk);
    mount_down(&host);
    mount_lun_check(image);
}

/* Deletes all there is: the volume has again what it had, but for some metadata that was needed once and stays. */
static void
check_end(struct ram_lun *image, uint64_t clusters)
{
    struct mount_host host;
    for (unsigned round = 0; round < 3; round++) {
        mount_up(&host, image, 0);
        for (unsigned n = 0; n <= CLONES; n++) {
            int err = vmfs_unlink(host.root, n < CLONES ? clone_names[n] : "disk");
            assert_true(err == 0 || err == -ENOENT);
        }
        vmfs_orphans_drain(host.vol);
        mount_down(&host);
    }
    struct fsck_result result = mount_lun_check(image);
    assert_int_equal(result.files, 0);
    assert_int_equal(result.inodes, 2);         /* the root and vms */
    assert_in_range(result.clusters_used, 1, clusters);
}

static void
check_cuts(const struct run *run, const struct ram_lun *log, struct ram_lun *image, uint64_t clusters)
{
    const char *wish = getenv("VMFS_TEST_CUTS");
    size_t cuts = wish ? strtoul(wish, NULL, 0) : 120, stride = log->log_count / cuts + 1;
    uint8_t *before = ram_lun_copy_image(image);
    print_message("# %zu writes of the LUN, each %zu. is cut\n", log->log_count, stride);
    for (size_t cut = 0; cut <= log->log_count; cut += stride) {
        ram_lun_cut(log, cut, cut, !image->lun.info.volatile_cache, image->image);
        ram_lun_record(image, true);
        check_cut(run, image, cut);
        if (cut / stride % 8 == 0)
            check_end(image, clusters);
        struct ram_lun *after = ram_lun_take_log(image);
        ram_lun_undo(image, after, after->log_count, before);
        ram_lun_undo(image, log, cut + 1, before);
        ram_lun_free(after);
    }
    ram_lun_free_image(image, before);
}

static void
begin(struct run *run, bool volatile_cache)
{
    *run = (struct run){ .ram = mount_lun(SIZE, volatile_cache) };
    for (unsigned n = 0; n < SNAPSHOTS; n++)
        run->snapshots[n].made = run->snapshots[n].ending = run->snapshots[n].ended = NEVER;
    for (unsigned n = 0; n < CLONES; n++)
        run->clones[n].made = run->clones[n].ending = run->clones[n].ended = NEVER;
    sem_init(&run->go, 0, 0);
    sem_init(&run->idle, 0, 0);
    mount_up(&run->host, run->ram, 0);
    run->disk = mount_make(run->host.root, "disk", S_IFREG | 0600);
    assert_int_equal(vmfs_truncate(run->disk, (uint64_t)UNITS * STEP), 0);
    assert_int_equal(vmfs_sync_all(run->host.vol), 0);
}

static void
cuts(bool volatile_cache)
{
    struct run *run = malloc(sizeof *run);
    assert_non_null(run);
    begin(run, volatile_cache);
    struct ram_lun *image = ram_lun_record_copy(run->ram);
    record(run);
    struct ram_lun *log = ram_lun_take_log(run->ram);
    vmfs_inode_put(run->disk);
    mount_down(&run->host);
    uint64_t clusters = mount_lun_free(run->ram);
    check_cuts(run, log, image, clusters);
    ram_lun_free(log);
    ram_lun_free(image);
    sem_destroy(&run->go);
    sem_destroy(&run->idle);
    free(run);
}

static void
any_cut_leaves_snapshots_and_what_was_flushed(void **state)
{
    (void)state;
    cuts(false);
}

static void
any_cut_with_a_volatile_cache(void **state)
{
    (void)state;
    cuts(true);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_cut_leaves_snapshots_and_what_was_flushed),
        cmocka_unit_test(any_cut_with_a_volatile_cache),
    };
    cmocka_set_test_filter(getenv("VMFS_TEST_FILTER"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
