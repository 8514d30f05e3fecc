/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A compare-and-write through a block device that is ended by somebody else's PREEMPT AND ABORT or LUN RESET, in each way in which the
 * kernel tells it.  It may have been carried out or not: lun/ must say that it does not know and not send it again by itself, and
 * the lock layer must read and find out.
 *
 * The block backend and lock/ are real.  The kernel is made here (tests/lun/fake_sg.h), with a unit behind SG_IO that has its
 * blocks in a file (data goes there through io_uring), and so are the search for paths and the watch over them.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/lockspace_private.h"
#include "lock/record.h"
#include "lun/backend.h"
#include "lun/block/block.h"
#include "tests/lun/fake_sg.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { BLOCK = FAKE_SG_BLOCK, SIZE = 8 << 20, SLOTS = 3, VOLUME = 0x4242, STATE_AT = 1 << 20, BEAT_AT = 2 << 20, LOCK_AT = 4 << 20,
       DATA_AT = 5 << 20 };
enum { PATHS_MAX = 2, KEYS_MAX = 8, TYPE = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS };

/* How a command ends, as the kernel tells it: a SCSI status with sense, or a host or driver status. */
struct ending {
    const char *what;
    uint8_t status, sense_key;
    uint16_t ascq, host, driver;
    int error;                      /* what lun/ is to say */
};

static const struct ending endings[] = {
    { "TASK ABORTED", .status = 0x40, .error = BOT_EUNKNOWN },
    { "aborted command", .status = 0x02, .sense_key = 0xb, .error = BOT_EUNKNOWN },
    { "no sense", .status = 0x02, .error = BOT_EUNKNOWN },
    { "no connect", .host = 0x01, .error = BOT_EUNKNOWN },
    { "bus busy", .host = 0x02, .error = BOT_EUNKNOWN },
    { "time-out", .host = 0x03, .error = BOT_EUNKNOWN },
    { "abort", .host = 0x05, .error = BOT_EUNKNOWN },
    { "error", .host = 0x07, .error = BOT_EUNKNOWN },
    { "reset", .host = 0x08, .error = BOT_EUNKNOWN },
    { "transport disrupted", .host = 0x0e, .error = BOT_EUNKNOWN },
    { "transport failed fast", .host = 0x0f, .error = BOT_EUNKNOWN },
    { "driver's time-out", .driver = 0x06, .error = BOT_EUNKNOWN },
    { "attention: reset", .status = 0x02, .sense_key = 6, .ascq = 0x2900, .error = BOT_EATTENTION },
    { "attention: commands cleared by another initiator", .status = 0x02, .sense_key = 6, .ascq = 0x2f00, .error = BOT_EATTENTION },
};

static struct {
    pthread_mutex_t mutex;
    int fd;
    uint64_t keys[KEYS_MAX];
    unsigned key_count;
    bool held;
    uint64_t holder;
    /* The next compare-and-write ends so. */
    const struct ending *ending;
    bool lands;                     /* it was carried out nevertheless */
    unsigned caws;                  /* since 'ending' was set */
    int fds[PATHS_MAX];             /* a path each */
    unsigned path_count;
    unsigned registers[PATHS_MAX];  /* how many came over each */
    _Atomic uint64_t registered[PATHS_MAX];     /* the key of each */
    _Atomic bool refuses;           /* what is written to DATA_AT, until a key is registered */
    _Atomic unsigned refused;
    int standby;                    /* this path carries nothing now; -1: all do */
    bool unavailable;               /* and no keys either */
} unit = { .mutex = PTHREAD_MUTEX_INITIALIZER, .path_count = 1, .standby = -1 };

/* --- the unit -------------------------------------------------------------------------------------------------------------------- */

static uint64_t
get(const uint8_t *from, unsigned bytes)
{
    uint64_t value = 0;
    for (unsigned i = 0; i < bytes; i++)
        value = value << 8 | from[i];
    return value;
}

static void
put(uint8_t *to, uint64_t value, unsigned bytes)
{
    for (unsigned i = bytes; i > 0; i--, value >>= 8)
        to[i - 1] = (uint8_t)value;
}

static void
end_with(sg_io_hdr_t *hdr, const struct ending *e)
{
    hdr->status = e->status;
    hdr->host_status = e->host;
    hdr->driver_status = e->driver;
    if (e->status != 0x02)
        return;
    uint8_t sense[18] = { 0x70, 0, e->sense_key };
    sense[7] = 10;
    put(sense + 12, e->ascq, 2);
    memcpy(hdr->sbp, sense, sizeof sense);
    hdr->sb_len_wr = sizeof sense;
}

static void
compare_and_write(sg_io_hdr_t *hdr)
{
    static const struct ending miscompare = { .status = 0x02, .sense_key = 0xe, .ascq = 0x1d00 };
    const struct ending *e = unit.ending;
    uint8_t now[BLOCK];
    off_t at = (off_t)get(hdr->cmdp + 2, 8) * BLOCK;
    unit.caws++;
    unit.ending = NULL;
    assert_int_equal(pread(unit.fd, now, BLOCK, at), BLOCK);
    bool same = memcmp(now, hdr->dxferp, BLOCK) == 0;
    if (same && (!e || unit.lands))
        assert_int_equal(pwrite(unit.fd, (uint8_t *)hdr->dxferp + BLOCK, BLOCK, at), BLOCK);
    if (e || !same)
        end_with(hdr, e ? e : &miscompare);
}

static void
pr_in(sg_io_hdr_t *hdr)
{
    uint8_t *data = hdr->dxferp;
    memset(data, 0, hdr->dxfer_len);
    if (hdr->cmdp[1] == 0) {
        put(data + 4, unit.key_count * 8, 4);
        for (unsigned i = 0; i < unit.key_count; i++)
            put(data + 8 + i * 8, unit.keys[i], 8);
    } else if (unit.held) {
        put(data + 4, 16, 4);
        data[21] = TYPE;
    }
}

static void
pr_out(sg_io_hdr_t *hdr)
{
    static const struct ending conflict = { .status = 0x18 };
    const uint8_t *data = hdr->dxferp;
    uint64_t key = get(data + 8, 8);
    unsigned action = hdr->cmdp[1] & 0x1f;
    if (action == 6) {              /* where keys count there is one path, so one registration */
        unit.key_count = key != 0;
        unit.keys[0] = key;
        unit.held = unit.held && key != 0;
        unit.refuses = false;
    } else if (action == 0) {       /* counts on the old key */
        if (unit.refuses || unit.key_count == 0 || get(data, 8) != unit.keys[0])
            end_with(hdr, &conflict);
    } else if (action == 1) {
        unit.held = true;
    } else {
        fail_msg("PERSISTENT RESERVE OUT %u", action);
    }
}

int
fake_sg_io(int fd, sg_io_hdr_t *hdr)
{
    static const struct ending in_standby = { .status = 0x02, .sense_key = 2, .ascq = 0x040b };
    SCOPED_LOCK(&unit.mutex);
    for (unsigned path = 0; path < unit.path_count; path++)
        unit.registers[path] += fd == unit.fds[path] && hdr->cmdp[0] == 0x5f && (hdr->cmdp[1] & 0x1f) == 6;
    fake_sg_good(hdr);
    bool refuses = cdb_needs_active_path(hdr->cmdp) || (unit.unavailable && hdr->cmdp[0] == 0x5f);
    if (unit.standby >= 0 && fd == unit.fds[unit.standby] && refuses) {
        end_with(hdr, &in_standby);
        return 0;
    }
    switch (hdr->cmdp[0]) {
    case 0x00: break;               /* TEST UNIT READY */
    case 0x35: case 0x91: break;    /* SYNCHRONIZE CACHE */
    case 0x5e: pr_in(hdr); break;
    case 0x5f: pr_out(hdr); break;
    case 0x89: compare_and_write(hdr); break;
    default: fail_msg("command %02x", hdr->cmdp[0]);
    }
    return 0;
}

/* Where there is no io_uring: the kernel chose a path that is new, and the array refuses. */
ssize_t
pwritev2(int fd, const struct iovec *iov, int count, off_t offset, int flags)
{
    if (offset != DATA_AT || !unit.refuses)
        return syscall(SYS_pwritev2, fd, iov, count, offset, 0, flags);
    unit.refused++;
    errno = EBADE;
    return -1;
}

/* --- in place of block_find.c and block_watch.c --------------------------------------------------------------------------------------- */

int
block_find(const char *node, bool any, struct block_paths *ret_paths, char *why, size_t why_size)
{
    (void)any, (void)why, (void)why_size;
    *ret_paths = (struct block_paths){ .count = unit.path_count };
    for (unsigned path = 0; path < unit.path_count; path++) {
        ret_paths->devices[path] = path + 1;
        snprintf(ret_paths->nodes[path], sizeof ret_paths->nodes[path], "%s", node);
    }
    return 0;
}

void
block_watch_first(struct block_queue *q)
{
    for (unsigned path = 0; path < q->path_count; path++) {
        unit.fds[path] = open(q->paths[path].node, O_RDWR | O_CLOEXEC);
        q->paths[path].fd = unit.fds[path];
        q->paths[path].up = q->paths[path].allowed = true;
    }
}

/* No path is lost for longer than this, and none loses its registration. */
uint64_t
block_watch_tick(struct block_queue *q, uint64_t now_ns)
{
    (void)now_ns;
    SCOPED_LOCK(&q->mutex);
    for (unsigned path = 0; path < q->path_count; path++) {
        struct block_path *p = &q->paths[path];
        if (!p->up)
            p->key = unit.registered[path];
        unit.registered[path] = p->key;
        p->up = p->allowed = true;
    }
    pthread_cond_broadcast(&q->changed);
    return UINT64_MAX;
}

void block_queue_tell(struct block_queue *q, enum lun_event event, unsigned path) { q->options.event(q->options.arg, event, path); }

void
block_queue_tell_all(struct block_queue *q, unsigned events, unsigned path)
{
    for (unsigned event = 0; events >> event; event++)
        if (events >> event & 1 && q->options.event)
            block_queue_tell(q, (enum lun_event)event, path);
}

/* --- the tests --------------------------------------------------------------------------------------------------------------------- */

static struct lun *lun;
static char file[64];

static void
end_next(const struct ending *ending, bool lands)
{
    SCOPED_LOCK(&unit.mutex);
    unit.ending = ending;
    unit.lands = lands;
    unit.caws = 0;
}

static unsigned
caws(void)
{
    SCOPED_LOCK(&unit.mutex);
    return unit.caws;
}

static int
open_unit(void **state)
{
    (void)state;
    char why[200];
    snprintf(file, sizeof file, "test-block-caw.%d", (int)getpid());
    unit.fd = open(file, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    unit.key_count = 0;
    unit.held = false;
    if (unit.fd < 0 || ftruncate(unit.fd, SIZE) < 0)
        fail_msg("%s: %s", file, strerror(errno));
    uint8_t block[BLOCK];
    for (uint16_t slot = 0; slot < SLOTS; slot++) {
        struct slot_state free_slot;
        struct slot_beat beat = { .slot = slot, .volume_key = VOLUME };
        slot_state_init(&free_slot, slot, VOLUME);
        slot_state_encode(&free_slot, block);
        assert_int_equal(pwrite(unit.fd, block, BLOCK, STATE_AT + slot * LOCK_PLACE_BYTES), BLOCK);
        slot_beat_encode(&beat, block);
        assert_int_equal(pwrite(unit.fd, block, BLOCK, BEAT_AT + slot * LOCK_PLACE_BYTES), BLOCK);
    }
    struct lock_record record;
    lock_record_init(&record, LOCK_AT, LOCK_KIND_TEST);
    lock_record_encode(&record, block);
    assert_int_equal(pwrite(unit.fd, block, BLOCK, LOCK_AT), BLOCK);
    if (lun_block_open(file, &(struct lun_options){ .host_id = "00000000-0000-0000-0000-000000000007" }, &lun, why, sizeof why) < 0)
        fail_msg("%s", why);
    return 0;
}

static int
open_unit_with_two_paths(void **state)
{
    unit.path_count = 2;
    return open_unit(state);
}

static int
close_unit(void **state)
{
    (void)state;
    unit.path_count = 1;
    lun_close(lun);
    close(unit.fd);
    unlink(file);
    return 0;
}

static void
it_is_unknown_and_sent_once(void **state)
{
    (void)state;
    struct lun_queue *queue;
    uint8_t old[BLOCK] = { 0 }, new[BLOCK] = { 1 }, now[BLOCK];
    assert_int_equal(lun_queue_open(lun, &(struct lun_queue_options){ .role = "data" }, &queue), 0);
    for (unsigned i = 0; i < ARRAY_SIZE(endings); i++) {
        for (unsigned lands = 0; lands < 2; lands++) {
            new[0]++;
            end_next(&endings[i], lands);
            int r = lun_caw(queue, 0, old, new);
            if (r != endings[i].error || caws() != 1)
                fail_msg("%s: %s after %u compare-and-writes", endings[i].what, bot_errname(r), caws());
            assert_int_equal(pread(unit.fd, now, BLOCK, 0), BLOCK);
            assert_memory_equal(now, lands ? new : old, BLOCK);
            memcpy(old, now, BLOCK);
        }
    }
    lun_queue_close(queue);
}

/* A path that comes back is registered while writes of a life that is over may be on their way over the others: those stay shut. */
static void
a_key_goes_over_the_path_it_is_meant_for(void **state)
{
    (void)state;
    static const struct { uint8_t only_path; unsigned registers[PATHS_MAX]; } cases[] = {
        { 2, { 0, 1 } }, { 1, { 1, 0 } }, { 0, { 1, 1 } },
    };
    struct lun_queue *queue;
    assert_int_equal(lun_queue_open(lun, &(struct lun_queue_options){ .role = "data" }, &queue), 0);
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        struct lun_pr pr = { .new_key = 7, .only_path = cases[i].only_path };
        struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
        memset(unit.registers, 0, sizeof unit.registers);
        assert_int_equal(lun_run(queue, &io), 0);
        assert_memory_equal(unit.registers, cases[i].registers, sizeof unit.registers);
    }
    lun_queue_close(queue);
}

static void
on_lost(void *arg, int error, const char *why)
{
    (void)arg;
    fail_msg("rights were lost: %s (%s)", bot_strerror(error), why);
}

static struct lockspace *
join(void)
{
    static const struct lockspace_ops ops = { .lost = on_lost };
    struct lockspace *ls;
    char why[300] = "";
    struct lockspace_options options = {
        .geometry = {
            .volume_key = VOLUME, .slot_count = SLOTS, .state_offset = STATE_AT, .beat_offset = BEAT_AT, .lockop = LOCK_BY_CAW,
            .fence = LOCK_FENCE_PR, .pr_type = TYPE, .beat_interval_ms = 200, .suspect_ms = 4000, .lease_ms = 30000,
        },
        .host_uuid = { [15] = 7 }, .host_name = "block", .ops = &ops,
    };
    snprintf((char *)options.geometry.volume_uuid, 16, "caw%d", (int)getpid());
    if (lockspace_join(lun, &options, &ls, why, sizeof why) < 0)
        fail_msg("%s", why);
    return ls;
}

/* An attention means that it was not carried out; everything else may be either. */
static bool
can_be(const struct ending *e, unsigned lands)
{
    return lands == 0 || e->error == BOT_EUNKNOWN;
}

static void
the_lock_layer_finds_out(void **state)
{
    (void)state;
    struct lockspace *ls = join();
    for (unsigned i = 0; i < ARRAY_SIZE(endings); i++) {
        for (unsigned lands = 0; lands < 2; lands++) {
            if (!can_be(&endings[i], lands))
                continue;
            struct lock_record record, seen;
            end_next(&endings[i], lands);
            int r = lockspace_try(ls, LOCK_AT, LOCK_EXCLUSIVE, NULL, &record);
            if (r < 0 || caws() == 0)
                fail_msg("take, %s, %s: %s", endings[i].what, lands ? "carried out" : "not carried out", bot_errname(r));
            assert_int_equal(record.mode, LOCK_EXCLUSIVE);
            end_next(&endings[i], lands);
            r = lockspace_release(ls, &record);
            if (r < 0 || caws() == 0)
                fail_msg("release, %s, %s: %s", endings[i].what, lands ? "carried out" : "not carried out", bot_errname(r));
            assert_int_equal(lockspace_read(ls, LOCK_AT, &seen), 0);
            assert_int_equal(seen.mode, LOCK_FREE);
        }
    }
    lockspace_leave(ls);
}

/* The array moves the unit from one controller to the other, and back. */
static void
a_path_in_standby_is_passed_by(void **state)
{
    (void)state;
    static const int standby[] = { 0, 1, 0, -1 };
    struct lun_queue *queue;
    uint8_t old[BLOCK] = { 0 }, new[BLOCK] = { 0 };
    unit.path_count = 2;
    assert_int_equal(lun_queue_open(lun, &(struct lun_queue_options){ .role = "data" }, &queue), 0);
    for (unsigned i = 0; i < ARRAY_SIZE(standby); i++) {
        pthread_mutex_lock(&unit.mutex);
        unit.standby = standby[i];
        pthread_mutex_unlock(&unit.mutex);
        new[0]++;
        assert_int_equal(lun_caw(queue, 0, old, new), 0);
        assert_int_equal(lun_run(queue, &(struct lun_io){ .op = LUN_CHECK }), 0);
        assert_int_equal(lun_run(queue, &(struct lun_io){ .op = LUN_FLUSH }), 0);
        old[0]++;
    }
    struct lun_pr pr = { .new_key = 7 };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
    unit.standby = 1;
    unit.unavailable = true;
    assert_int_equal(lun_run(queue, &io), 0);       /* over the other one */
    pr.only_path = 2;
    assert_int_equal(lun_run(queue, &io), -EBUSY);
    lun_queue_close(queue);
    unit.path_count = 1;
    unit.standby = -1;
}

/* The kernel took a path over which this host is not registered: the write is sent again once it is. */
static void
a_write_is_refused_on_a_new_path(void **state)
{
    (void)state;
    uint8_t block[BLOCK] = { 5 }, now[BLOCK];
    setenv("BOTELLA_NO_IO_URING", "1", true);
    struct lockspace *ls = join();
    unit.refuses = true;
    assert_int_equal(lun_write(lockspace_queue(ls), DATA_AT, block, sizeof block, false), 0);
    assert_true(unit.refused > 0 && !unit.refuses);
    assert_int_equal(pread(unit.fd, now, BLOCK, DATA_AT), BLOCK);
    assert_memory_equal(now, block, BLOCK);
    lockspace_leave(ls);
    unsetenv("BOTELLA_NO_IO_URING");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_is_unknown_and_sent_once, open_unit, close_unit),
        cmocka_unit_test_setup_teardown(a_key_goes_over_the_path_it_is_meant_for, open_unit_with_two_paths, close_unit),
        cmocka_unit_test_setup_teardown(a_path_in_standby_is_passed_by, open_unit_with_two_paths, close_unit),
        cmocka_unit_test_setup_teardown(the_lock_layer_finds_out, open_unit, close_unit),
        cmocka_unit_test_setup_teardown(a_write_is_refused_on_a_new_path, open_unit, close_unit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
