/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Two requests are in flight together.  A byte that both cover may come from either, but a byte
 * that only one covers must come from that one, and all others must stay.
 *
 * The first request is stopped before each of its commands in turn.  The second one then runs on
 * another thread, until it ends or has to wait.
 */
#include "tests/test.h"
#include "tests/vmfs/mount_fixture.h"

#include "base/scope.h"

#include <fcntl.h>
#include <sched.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SECTOR 512UL
#define UNIT 4096UL
#define CLUSTER 65536UL
#define OLD 'o'

/* TRY is a write as a data thread starts it, and WRITE as a worker does. */
enum kind { TRY, WRITE, ZERO, DISCARD };

static const struct request {
    const char *name;
    enum kind kind;
    uint64_t offset, size;
} requests[] = {
    { "a unit from a data thread", TRY, UNIT, UNIT },
    { "two units from a worker", WRITE, UNIT, 2 * UNIT },
    { "a sector", TRY, UNIT + SECTOR, SECTOR },
    { "a misaligned unit", TRY, 3 * SECTOR, UNIT },
    { "a few bytes", WRITE, UNIT + SECTOR + 7, 9 },
    { "zeroing two sectors", ZERO, 2 * UNIT - SECTOR, 2 * SECTOR },
    { "discarding a misaligned range", DISCARD, UNIT + 5 * SECTOR, 2 * UNIT },
    { "discarding the cluster", DISCARD, 0, CLUSTER },
};

static const struct layout {
    const char *name;
    unsigned written;   /* bytes from the start */
    unsigned snapshots; /* between two of them, the last unit is written, which makes a pair */
    unsigned rewritten; /* bytes from the start, after the snapshots */
    bool unshares;      /* the snapshots are deleted just before the second request */
} layouts[] = {
    { "a hole", 0, 0, 0, false },
    { "a written cluster", CLUSTER, 0, 0, false },
    { "a partly written cluster", 2 * UNIT, 0, 0, false },
    { "a shared cluster", CLUSTER, 1, 0, false },
    { "a cluster that loses its snapshot", CLUSTER, 1, 0, true },
    { "a pair", CLUSTER, 1, 3 * UNIT, false },
    { "a shared pair", CLUSTER, 2, 0, false },
    { "a pair that loses its snapshots", CLUSTER, 2, 3 * UNIT, true },
};

static const struct layout plain = { .name = "a written cluster", .written = CLUSTER };

struct job {
    const struct request *request;
    uint8_t stamp;
    ssize_t result; /* bytes, or an error; 0: a worker has to do it */
    sem_t answered;
    pthread_t thread;
    _Atomic pid_t tid; /* 0: it has no thread */
    _Atomic bool has_ended;
};

static struct world {
    struct ram_lun *ram;
    struct mount_host host;
    struct vmfs_inode *disk;
    const struct layout *layout;
    unsigned snapshots;
} w;

static const char *const snapshot_names[] = { "a", "b" };

/* --- the disk --- */

static void
write_old(uint64_t offset, size_t size)
{
    static _Alignas(UNIT) uint8_t data[CLUSTER];
    memset(data, OLD, size);
    assert_int_equal(vmfs_write(w.disk, offset, data, size), size);
}

static void
delete_snapshots(void)
{
    while (w.snapshots)
        assert_int_equal(vmfs_snapshot_delete(w.disk, snapshot_names[--w.snapshots]), 0);
    assert_int_equal(vmfs_snapshot_reap(w.disk), 0);
}

static void
lay_out(const struct layout *layout)
{
    delete_snapshots();
    assert_int_equal(vmfs_fallocate(w.disk, FALLOC_FL_PUNCH_HOLE, 0, CLUSTER), 0);

    w.layout = layout;
    write_old(0, layout->written);
    for (; w.snapshots < layout->snapshots; w.snapshots++) {
        uint32_t epoch;
        if (w.snapshots)
            write_old(CLUSTER - UNIT, UNIT);
        assert_int_equal(vmfs_snapshot_take(w.disk, snapshot_names[w.snapshots], &epoch), 0);
    }
    write_old(0, layout->rewritten);
}

static int
set_up(uint32_t block_bytes)
{
    memset(&w, 0, sizeof w);
    assert_int_equal(setenv("BOTELLA_TEST_PARTIAL_COW", "1", 1), 0);
    w.ram = mount_lun_with(512 << 20, false, block_bytes);
    w.ram->direct = true;
    mount_up(&w.host, w.ram, 0);
    assert_int_equal(w.host.vol->super.block_bytes, block_bytes);

    w.disk = mount_make(w.host.root, "disk", S_IFREG | 0600);
    write_old(0, CLUSTER);
    return 0;
}

static int
set_up_512(void **state)
{
    (void)state;
    return set_up(SECTOR);
}

static int
set_up_4096(void **state)
{
    (void)state;
    return set_up(UNIT);
}

static int
tear_down(void **state)
{
    (void)state;
    vmfs_inode_put(w.disk);
    mount_down(&w.host);
    (void)mount_lun_free(w.ram);
    return 0;
}

/* --- requests --- */

static void
on_done(struct vmfs_io *io, ssize_t result)
{
    struct job *job = io->arg;
    job->result = result;
    sem_post(&job->answered);
}

static void
on_must_wait(struct vmfs_io *io)
{
    on_done(io, 0);
}

static void
run_write(struct job *job)
{
    _Alignas(UNIT) uint8_t data[2 * UNIT];
    struct vmfs_io io = { .write = true,
                          .inode = w.disk,
                          .offset = job->request->offset,
                          .size = job->request->size,
                          .data = data,
                          .done = on_done,
                          .must_wait = on_must_wait,
                          .arg = job };
    memset(data, job->stamp, sizeof data);

    sem_init(&job->answered, 0, 0);
    if (job->request->kind == TRY && vmfs_io_try(&io))
        assert_int_equal(sem_wait(&job->answered), 0);
    sem_destroy(&job->answered);

    if (job->result == 0)
        job->result = vmfs_write(w.disk, io.offset, data, io.size);
}

static void
run(void *arg)
{
    struct job *job = arg;
    const struct request *request = job->request;
    if (request->kind == TRY || request->kind == WRITE) {
        run_write(job);
        return;
    }

    int mode = request->kind == ZERO ? FALLOC_FL_ZERO_RANGE : FALLOC_FL_PUNCH_HOLE;
    int err = vmfs_fallocate(w.disk, mode | FALLOC_FL_KEEP_SIZE, request->offset, request->size);
    job->stamp = 0;
    job->result = err ? err : (ssize_t)request->size;
}

static void *
run_thread(void *arg)
{
    struct job *job = arg;
    job->tid = gettid();
    if (w.layout->unshares)
        delete_snapshots();
    run(job);
    job->has_ended = true;
    return NULL;
}

static bool
is_asleep(pid_t tid)
{
    char path[64], status[128] = "";
    snprintf(path, sizeof path, "/proc/self/task/%d/stat", tid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;

    ssize_t size = read(fd, status, sizeof status - 1);
    close(fd);
    return size > 0 && strstr(status, ") S ");
}

/* Returns when the job has ended or waits.  Whatever it waits for, the result must be right. */
static void
start(void *arg)
{
    struct job *job = arg;
    assert_int_equal(pthread_create(&job->thread, NULL, run_thread, job), 0);
    while (!job->has_ended && !is_asleep(job->tid))
        sched_yield();
}

static bool
covers(const struct job *job, uint64_t at)
{
    return at >= job->request->offset && at < job->request->offset + job->request->size;
}

static bool
is_allowed(const struct job *first, const struct job *second, uint64_t at, uint8_t byte)
{
    if (!covers(first, at) && !covers(second, at))
        return byte == (at < w.layout->written ? OLD : 0);
    return (covers(first, at) && byte == first->stamp) ||
           (covers(second, at) && byte == second->stamp);
}

/* Whether the units that the short requests touch, and the next one, are as they may be. */
static bool
is_intact(const struct job *first, const struct job *second)
{
    static _Alignas(UNIT) uint8_t found[5 * UNIT];
    assert_int_equal(vmfs_read(w.disk, 0, found, sizeof found), sizeof found);
    for (uint64_t at = 0; at < sizeof found; at++) {
        if (is_allowed(first, second, at, found[at]))
            continue;
        print_error("in %s, %s during %s: byte %lu is %#x\n", w.layout->name, second->request->name,
                    first->request->name, (unsigned long)at, found[at]);
        return false;
    }
    return true;
}

/* --- tests --- */

struct tally {
    unsigned tried, wrong;
};

static void
try_each_moment(const struct layout *layout, const struct request *one, const struct request *other,
                struct tally *tally)
{
    for (unsigned command = 1;; command++) {
        struct job first = { .request = one, .stamp = '1' };
        struct job second = { .request = other, .stamp = '2' };
        lay_out(layout);
        ram_lun_call_in(w.ram, command, start, &second);
        run(&first);
        ram_lun_call_at(w.ram, 0, NULL, NULL);
        if (!second.tid)
            return;

        assert_int_equal(pthread_join(second.thread, NULL), 0);
        assert_int_equal(first.result, one->size);
        assert_int_equal(second.result, other->size);
        tally->tried++;
        tally->wrong += !is_intact(&first, &second);
    }
}

static void
test_no_request_undoes_another(void **state)
{
    struct tally tally = { 0 };
    (void)state;
    for (size_t layout = 0; layout < ARRAY_SIZE(layouts); layout++)
        for (size_t one = 0; one < ARRAY_SIZE(requests); one++)
            for (size_t other = 0; other < ARRAY_SIZE(requests); other++)
                try_each_moment(&layouts[layout], &requests[one], &requests[other], &tally);

    print_message("%u of %u interleavings are wrong\n", tally.wrong, tally.tried);
    assert_true(tally.tried >= ARRAY_SIZE(layouts) * ARRAY_SIZE(requests) * ARRAY_SIZE(requests));
    assert_int_equal(tally.wrong, 0);
}

/* The second request runs on the thread of the first, and would hang if it had to wait for it. */
static void
run_nested(const struct request *outer, const struct request *inner)
{
    struct job first = { .request = outer, .stamp = '1' };
    struct job second = { .request = inner, .stamp = '2' };
    lay_out(&plain);
    ram_lun_call_in(w.ram, 1, run, &second);
    run(&first);

    assert_int_equal(first.result, outer->size);
    assert_int_equal(second.result, inner->size);
    assert_true(is_intact(&first, &second));
}

static void
test_other_writes_do_not_wait(void **state)
{
    const struct request sector = { "a sector", TRY, UNIT + SECTOR, SECTOR };
    const struct request before = { "the unit before", TRY, 0, UNIT };
    const struct request after = { "the unit after", WRITE, 2 * UNIT, UNIT };
    (void)state;
    run_nested(&sector, &before);
    run_nested(&before, &sector);
    run_nested(&sector, &after);
    run_nested(&after, &sector);
    run_nested(&before, &before);
}

static void
on_lost(void *lost)
{
    fake_lockspace_lost(w.host.vol->ls);
    sem_post(lost);
}

static void
test_a_lost_sector_undoes_nothing_when_it_lands(void **state)
{
    const struct request sector = { "a lost sector", TRY, UNIT + SECTOR, SECTOR };
    const struct request unit = { "its unit", TRY, UNIT, UNIT };
    struct job first = { .request = &sector, .stamp = '1' };
    struct job second = { .request = &unit, .stamp = '2' };
    sem_t lost;
    (void)state;
    lay_out(&plain);

    mount_without_timers(&w.host);
    sem_init(&lost, 0, 0);
    ram_lun_lose(w.ram, LUN_WRITE, UNIT, on_lost, &lost);
    start(&first);
    assert_int_equal(sem_wait(&lost), 0);
    start(&second);

    (void)ram_lun_land(w.ram);
    fake_lockspace_landed(w.host.vol->ls);
    assert_int_equal(pthread_join(first.thread, NULL), 0);
    assert_int_equal(pthread_join(second.thread, NULL), 0);
    sem_destroy(&lost);

    assert_int_equal(first.result, BOT_EUNKNOWN);
    assert_int_equal(second.result, UNIT);
    assert_true(is_intact(&first, &second));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_no_request_undoes_another, set_up_512, tear_down),
        cmocka_unit_test_setup_teardown(test_no_request_undoes_another, set_up_4096, tear_down),
        cmocka_unit_test_setup_teardown(test_other_writes_do_not_wait, set_up_4096, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lost_sector_undoes_nothing_when_it_lands,
                                        set_up_4096, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
