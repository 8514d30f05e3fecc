/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The paths of a multipath device: one that answers nothing is no others' loss, and one that was away for so long that the kernel has made
 * another device of it is a path like any other.
 *
 * The block backend is real.  The kernel is made here and in fake_sg.c: the nodes are files, and which paths there are the tests say.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/block/block.h"
#include "lun/engine.h"
#include "tests/lun/fake_sg.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { BLOCK = FAKE_SG_BLOCK, SIZE = 1 << 20, GUARD_MS = 60000, DEVICES = 64 };

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct block_paths paths;       /* as the multipath device has them now */
    bool silent[DEVICES], away[DEVICES];
    unsigned waiting[DEVICES];      /* commands without an answer */
    unsigned lost, back, removed;   /* events */
    unsigned last_back;             /* the path */
    unsigned flushes;               /* by SYNCHRONIZE CACHE(10); the 16-byte command is rejected */
} unit = { .mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER };

static char folder[32];
static struct lun *lun;
static struct lun_queue *queue;

/* --- the kernel --------------------------------------------------------------------------------------------------------------------- */

/* Devices have the numbers of their files. */
static void
node_of(unsigned device, char *to, size_t size)
{
    snprintf(to, size, "%s/%u", folder, device);
}

static unsigned
device_of(int fd)
{
    struct stat st, node;
    char name[64];
    assert_int_equal(fstat(fd, &st), 0);
    for (unsigned device = 0; device < DEVICES; device++) {
        node_of(device, name, sizeof name);
        if (stat(name, &node) == 0 && node.st_ino == st.st_ino)
            return device;
    }
    fail_msg("a descriptor of nobody");
    return 0;
}

int
fake_sg_io(int fd, sg_io_hdr_t *hdr)
{
    unsigned device = device_of(fd);
    SCOPED_LOCK(&unit.mutex);
    fake_sg_good(hdr);
    unit.waiting[device]++;
    pthread_cond_broadcast(&unit.changed);
    bool silent = unit.silent[device];
    while (unit.silent[device])
        pthread_cond_wait(&unit.changed, &unit.mutex);
    unit.waiting[device]--;
    if (unit.away[device]) {
        errno = ENXIO;
        return -1;
    }
    if (silent)
        hdr->host_status = 0x03;    /* time-out */
    unit.flushes += hdr->cmdp[0] == 0x35;
    if (hdr->cmdp[0] == 0x91) {
        static const uint8_t invalid_opcode[] = { 0x72, 0x05, 0x20, 0x00 };
        hdr->status = 0x02;
        hdr->sb_len_wr = sizeof invalid_opcode;
        memcpy(hdr->sbp, invalid_opcode, sizeof invalid_opcode);
    }
    if (hdr->dxfer_direction == SG_DXFER_FROM_DEV)
        memset(hdr->dxferp, 0, hdr->dxfer_len);
    return 0;
}

int
block_find(const char *node, bool any, struct block_paths *ret_paths, char *why, size_t why_size)
{
    (void)node, (void)any, (void)why, (void)why_size;
    SCOPED_LOCK(&unit.mutex);
    *ret_paths = unit.paths;
    return 0;
}

bool
block_find_is_running(dev_t device)
{
    SCOPED_LOCK(&unit.mutex);
    return !unit.away[device];
}

/* --- the tests ---------------------------------------------------------------------------------------------------------------------- */

static void
on_event(void *arg, enum lun_event event, unsigned path)
{
    (void)arg;
    SCOPED_LOCK(&unit.mutex);
    unit.lost += event == LUN_EVENT_PATH_LOST;
    unit.back += event == LUN_EVENT_PATH_BACK;
    unit.removed += event == LUN_EVENT_PATH_REMOVED;
    if (event == LUN_EVENT_PATH_BACK)
        unit.last_back = path;
    pthread_cond_broadcast(&unit.changed);
}

/* Until 'value' is at least 'least'. */
static void
wait_for(const unsigned *value, unsigned least)
{
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += GUARD_MS / 1000;
    int error = 0;
    pthread_mutex_lock(&unit.mutex);
    while (*value < least && error == 0)
        error = pthread_cond_timedwait(&unit.changed, &unit.mutex, &until);
    unsigned now = *value;
    pthread_mutex_unlock(&unit.mutex);
    assert_true(now >= least);
}

static unsigned
look_at(const unsigned *value)
{
    SCOPED_LOCK(&unit.mutex);
    return *value;
}

/* 'device' is path 'n' of the multipath device from now on. */
static void
put_path(unsigned n, unsigned device)
{
    SCOPED_LOCK(&unit.mutex);
    unit.paths.devices[n] = device;
    node_of(device, unit.paths.nodes[n], sizeof unit.paths.nodes[n]);
}

static void
set(bool *what, bool value)
{
    SCOPED_LOCK(&unit.mutex);
    *what = value;
    pthread_cond_broadcast(&unit.changed);
}

static int
open_two_paths(void **state)
{
    (void)state;
    char name[64], why[200];
    snprintf(folder, sizeof folder, "test-block.%d", (int)getpid());
    assert_int_equal(mkdir(folder, 0700), 0);
    for (unsigned device = 0; device < DEVICES; device++) {
        node_of(device, name, sizeof name);
        CLEANUP_CLOSE int fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        assert_int_equal(ftruncate(fd, SIZE), 0);
    }
    memset(unit.silent, 0, sizeof unit.silent);
    memset(unit.away, 0, sizeof unit.away);
    unit.lost = unit.back = unit.removed = 0;
    unit.paths = (struct block_paths){ .count = 2, .multipath = true };
    put_path(0, 1);
    put_path(1, 2);
    node_of(0, name, sizeof name);
    if (lun_block_open(name, &(struct lun_options){ 0 }, &lun, why, sizeof why) < 0)
        fail_msg("%s", why);
    assert_int_equal(lun_queue_open(lun, &(struct lun_queue_options){ .role = "data", .event = on_event }, &queue), 0);
    return 0;
}

static int
close_paths(void **state)
{
    (void)state;
    char name[64];
    for (unsigned device = 0; device < DEVICES; device++)
        set(&unit.silent[device], false);
    lun_queue_close(queue);
    lun_close(lun);
    for (unsigned device = 0; device < DEVICES; device++) {
        node_of(device, name, sizeof name);
        unlink(name);
    }
    return rmdir(folder);
}

static void
look_done(struct lun_io *io, int result)
{
    (void)io, (void)result;
    ((struct block_queue *)queue)->watch_ns = 0;        /* on the queue's thread */
}

/* Has it look at the paths now, not in some seconds. */
static void
look_now(struct lun_io *io)
{
    *io = (struct lun_io){ .op = LUN_NOTHING, .done = look_done };
    lun_submit(queue, io);
}

static _Atomic unsigned ended;

static void
count_end(struct lun_io *io, int result)
{
    (void)io, (void)result;
    ended++;
}

/* The kernel lets go of no command in less than 7 s.  So many are sent as there were threads once; those after them are carried out. */
static void
one_path_is_silent(void **state)
{
    (void)state;
    struct lun_io stuck[4];
    struct iovec iov[2];
    uint8_t zero[BLOCK] = { 0 };
    iov[0] = iov[1] = (struct iovec){ zero, BLOCK };
    set(&unit.silent[1], true);
    ended = 0;
    for (unsigned i = 0; i < ARRAY_SIZE(stuck); i++) {
        stuck[i] = (struct lun_io){ .op = LUN_CAW, .iov = iov, .iovcnt = 2, .timeout_ms = GUARD_MS, .done = count_end };
        lun_submit(queue, &stuck[i]);
    }
    wait_for(&unit.waiting[1], ARRAY_SIZE(stuck));
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(lun_caw(queue, 0, zero, zero), 0);
    assert_int_equal(ended, 0);
    set(&unit.silent[1], false);
    while (ended < ARRAY_SIZE(stuck))
        clock_sleep_ms(1);
}

/* A key is registered over the path that answers, and the other one is told to be lost, as it may be without. */
static void
a_key_waits_for_no_silent_path(void **state)
{
    (void)state;
    struct lun_pr pr = { .new_key = 7 };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr, .timeout_ms = 100 };
    set(&unit.silent[1], true);
    assert_int_equal(lun_run(queue, &io), BOT_EUNKNOWN);        /* nobody knew */
    io.timeout_ms = GUARD_MS;
    assert_int_equal(lun_run(queue, &io), 0);
    wait_for(&unit.lost, 1);
}

static int
write_once(void)
{
    static uint8_t block[BLOCK];
    struct iovec iov = { block, BLOCK };
    struct lun_io io = { .op = LUN_WRITE, .once = true, .iov = &iov, .iovcnt = 1, .timeout_ms = GUARD_MS };
    return lun_run(queue, &io);
}

/* Who gave up waiting for a registration hears that the kernel has it still, over whichever queue it was sent.  Writes of which it shall choose no
 * path go elsewhere meanwhile. */
static void
a_registration_may_come_late(void **state)
{
    (void)state;
    struct lun_queue *other;
    assert_int_equal(lun_queue_open(lun, &(struct lun_queue_options){ .role = "beat", .event = on_event }, &other), 0);
    struct lun_pr pr = { .old_key = 7, .new_key = 7, .only_path = 2 };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr, .timeout_ms = 100 };
    set(&unit.silent[2], true);
    assert_int_equal(lun_run(other, &io), BOT_EUNKNOWN);
    assert_int_equal(lun_late_keys(queue), 0);              /* it lets nobody in */
    pr.old_key = 0;
    assert_int_equal(lun_run(other, &io), BOT_EUNKNOWN);
    wait_for(&unit.waiting[2], 2);
    assert_int_equal(lun_late_keys(queue), 1u << 1);
    assert_int_equal(lun_late_keys(other), 1u << 1);
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(write_once(), BLOCK);
    set(&unit.silent[2], false);
    while (lun_late_keys(queue))
        clock_sleep_ms(1);
    lun_queue_close(other);
}

/* One process for each role, until the kernel is through with it. */
static void
one_is_alone(void **state)
{
    (void)state;
    const struct lun_queue_options data = { .role = "data", .timeout_ms = 100, .alone = true };
    const struct lun_queue_options beat = { .role = "beat", .timeout_ms = 100, .alone = true };
    struct lun_queue *first, *next;
    assert_int_equal(lun_queue_open(lun, &data, &first), 0);        /* 'queue' does not claim to be */
    assert_int_equal(lun_queue_open(lun, &data, &next), -EBUSY);
    assert_int_equal(lun_queue_open(lun, &beat, &next), 0);
    lun_queue_close(next);
    lun_queue_close(first);
    assert_int_equal(lun_queue_open(lun, &data, &next), 0);
    lun_queue_close(next);
}

/* While nothing is heard of one path the other comes back. */
static void
others_are_looked_at(void **state)
{
    (void)state;
    struct lun_io look;
    set(&unit.away[2], true);
    look_now(&look);
    wait_for(&unit.lost, 1);
    set(&unit.silent[1], true);
    wait_for(&unit.waiting[1], 1);
    set(&unit.away[2], false);
    wait_for(&unit.back, 1);
    assert_int_equal(look_at(&unit.last_back), 1);
}

static unsigned
descriptors(void)
{
    unsigned count = 0;
    DIR *self = opendir("/proc/self/fd");
    assert_non_null(self);
    while (readdir(self))
        count++;
    closedir(self);
    return count;
}

/* Away for longer than dev_loss_tmo, again and again: the kernel deletes the device and makes another one. */
static void
a_path_comes_back_as_another_device(void **state)
{
    (void)state;
    enum { MOST = 6 };              /* the last ones may have their places still */
    struct lun_io look;
    unsigned before = descriptors();
    for (unsigned device = 3; device < DEVICES; device++) {
        set(&unit.away[device - 1], true);
        put_path(1, device);
        look_now(&look);
        wait_for(&unit.back, device - 2);
        wait_for(&unit.lost, device - 2);
        unsigned place = look_at(&unit.last_back);
        assert_in_range(place, 1, MOST);
        assert_int_equal(lun_path_allow(queue, place, true), 0);
    }
    assert_in_range(descriptors(), before, before + MOST);
}

/* Both paths are back, and nobody has registered there yet.  Who does that waits until nothing is under way. */
static void
an_unmap_waits_for_no_key(void **state)
{
    (void)state;
    struct lun_io look;
    struct lun_io io = { .op = LUN_UNMAP, .length = SIZE, .timeout_ms = GUARD_MS };
    assert_int_equal(lun_run(queue, &io), 0);
    set(&unit.away[1], true);
    set(&unit.away[2], true);
    look_now(&look);
    wait_for(&unit.lost, 2);
    set(&unit.away[1], false);
    set(&unit.away[2], false);
    wait_for(&unit.back, 2);
    assert_int_equal(lun_run(queue, &io), BOT_EATTENTION);
    assert_int_equal(lun_path_allow(queue, 1, true), 0);
    assert_int_equal(lun_run(queue, &io), 0);
}

/* It is not there any more, and nobody waits for it. */
static void
a_path_is_removed(void **state)
{
    (void)state;
    struct lun_io look;
    set(&unit.away[2], true);
    pthread_mutex_lock(&unit.mutex);
    unit.paths.count = 1;
    pthread_mutex_unlock(&unit.mutex);
    look_now(&look);
    wait_for(&unit.removed, 1);
    assert_int_equal(look_at(&unit.lost), 1);
}

/* A failed LUN reset is reported as such: no target, bus or adapter reset takes its place. */
static void
a_reset_does_not_escalate(void **state)
{
    (void)state;
    assert_int_equal(lun_run(queue, &(struct lun_io){ .op = LUN_RESET }), 0);
    fake_sg_reset_fails = true;
    int result = lun_run(queue, &(struct lun_io){ .op = LUN_RESET });
    fake_sg_reset_fails = false;
    assert_int_equal(result, BOT_EUNKNOWN);
    assert_int_equal(fake_sg_escalations, 0);
}

static void
a_durable_caw_falls_back_to_the_short_flush(void **state)
{
    (void)state;
    uint8_t zero[BLOCK] = { 0 };
    struct iovec iov[2] = { { zero, BLOCK }, { zero, BLOCK } };
    unsigned before = look_at(&unit.flushes);
    assert_true(lun_run(queue, &(struct lun_io){ .op = LUN_CAW, .fua = true, .iov = iov, .iovcnt = 2 }) >= 0);
    assert_int_equal(look_at(&unit.flushes), before + 1);
}

static _Atomic unsigned syncs;

void __real_engine_start(struct engine *engine, struct engine_request *request);
void __wrap_engine_start(struct engine *engine, struct engine_request *request);

void
__wrap_engine_start(struct engine *engine, struct engine_request *request)
{
    syncs += request->op == ENGINE_SYNC;
    __real_engine_start(engine, request);
}

static void
a_durable_write_is_flushed_where_fua_does_not_work(void **state)
{
    (void)state;
    uint8_t zero[BLOCK] = { 0 };
    syncs = 0;
    lun->info.volatile_cache = true;
    assert_int_equal(lun_write(queue, 0, zero, BLOCK, false), 0);
    assert_int_equal(syncs, 0);
    assert_int_equal(lun_write(queue, 0, zero, BLOCK, true), 0);
    assert_int_equal(syncs, 1);
    lun->info.fua_works = true;
    assert_int_equal(lun_write(queue, 0, zero, BLOCK, true), 0);
    assert_int_equal(syncs, 1);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_path_is_silent, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(a_key_waits_for_no_silent_path, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(a_registration_may_come_late, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(one_is_alone, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(others_are_looked_at, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(a_path_comes_back_as_another_device, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(an_unmap_waits_for_no_key, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(a_path_is_removed, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(a_reset_does_not_escalate, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(a_durable_caw_falls_back_to_the_short_flush, open_two_paths, close_paths),
        cmocka_unit_test_setup_teardown(a_durable_write_is_flushed_where_fua_does_not_work, open_two_paths, close_paths),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
