/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What every backend must do, tried on a scratch LUN: conform SOURCE [+others SOURCE] [FEATURE...], where FEATURE says what the LUN behind
 * SOURCE is expected to have: caw, pr5, pr7 (reservations of that type), types (those that Botella does not use, too), abort (PREEMPT AND
 * ABORT), keep (a registration outlives its session), reserve6, unmap, reset, copy (EXTENDED COPY).
 * SOURCE may be memory:SIZE.  DESTROYS what is on the LUN.  Three hosts: A, B and C, each with queues of its own; B and C
 * reach the LUN by the other source, if there is one (a block device is one host, however often it is opened).
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/lun.h"
#include "tests/lun/hosts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *source, *others;
static bool has_caw, has_pr5, has_pr7, has_types, has_abort, has_keep, has_reserve6, has_unmap, has_reset, has_copy;
static struct host a, b, c;

#define KIB 1024u
#define MIB (1024u * 1024u)

static void
fill(uint8_t *data, size_t size, unsigned seed)
{
    for (size_t i = 0; i < size; i++)
        data[i] = (uint8_t)((i * 31 + seed) >> (i % 3));
}

/* --- data --------------------------------------------------------------------------------------------------------------- */

static void
round_trip(void **state)
{
    (void)state;
    size_t sizes[] = { a.lun->info.block_bytes, 4 * KIB, 64 * KIB, 3 * MIB };
    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        CLEANUP_FREE uint8_t *out = malloc(sizes[i] + 1), *in = malloc(sizes[i] + 1);
        fill(out + 1, sizes[i], (unsigned)i);       /* buffers that are not aligned must work too */
        assert_int_equal(lun_write(a.data, MIB, out + 1, sizes[i], i == 1), 0);
        memset(in, 0, sizes[i] + 1);
        assert_int_equal(lun_read(b.data, MIB, in + 1, sizes[i]), 0);
        assert_memory_equal(in + 1, out + 1, sizes[i]);
    }
    assert_int_equal(lun_flush(a.data), 0);
}

static void
pieces(void **state)
{
    (void)state;
    uint32_t block = a.lun->info.block_bytes;
    static uint8_t out[64 * KIB], in[64 * KIB] __attribute__((aligned(4096)));
    fill(out, sizeof out, 7);
    struct iovec iov[4] = { { out, block / 2 }, { out + block / 2, 3 * block }, { out + block / 2 + 3 * block, 1 }, { 0 } };
    iov[3] = (struct iovec){ out + block / 2 + 3 * block + 1, 8 * block - block / 2 - 3 * block - 1 };
    struct lun_io io = { .op = LUN_WRITE, .offset = 8 * MIB, .iov = iov, .iovcnt = 4 };
    assert_int_equal(lun_run(a.data, &io), 8 * (int)block);
    assert_true(io.length == 8 * block);
    struct iovec back[2] = { { in + 4096, 4 * block }, { in, 4 * block } };
    if (block == 4096)
        back[0].iov_base = in + 32 * KIB;
    io = (struct lun_io){ .op = LUN_READ, .offset = 8 * MIB, .iov = back, .iovcnt = 2 };
    assert_int_equal(lun_run(b.data, &io), 8 * (int)block);
    assert_memory_equal(back[0].iov_base, out, 4 * block);
    assert_memory_equal(back[1].iov_base, out + 4 * block, 4 * block);
}

static void
bad_requests(void **state)
{
    (void)state;
    uint8_t data[8192] = { 0 };
    uint32_t block = a.lun->info.block_bytes;
    uint64_t size = a.lun->info.size_bytes;
    assert_int_equal(lun_read(a.data, 1, data, block), -EINVAL);
    assert_int_equal(lun_read(a.data, 0, data, block - 1), -EINVAL);
    assert_int_equal(lun_read(a.data, 0, data, 0), -EINVAL);
    assert_int_equal(lun_write(a.data, size, data, block, false), -ERANGE);
    assert_int_equal(lun_write(a.data, size - block, data, 2 * block, false), -ERANGE);
    assert_int_equal(lun_write(a.data, UINT64_MAX - block + 1, data, block, false), -ERANGE);
    assert_int_equal(lun_unmap(a.data, size - block, 2 * block), -ERANGE);
    assert_int_equal(lun_read(a.data, size - block, data, block), 0);
}

static void
many_at_once(void **state)
{
    (void)state;
    enum { COUNT = 300 };
    static uint8_t data[COUNT][4096] __attribute__((aligned(4096)));
    for (unsigned i = 0; i < COUNT; i++)
        fill(data[i], 4096, i);
    struct batch batch;
    batch_begin(&batch, COUNT);
    for (unsigned i = 0; i < COUNT; i++)
        batch_add(&batch, i % 2 ? a.data : b.data, LUN_WRITE, 16 * MIB + i * 4096, data[i], 4096);
    batch_wait(&batch);
    for (unsigned i = 0; i < COUNT; i++)
        assert_int_equal(batch.results[i], 4096);
    batch_end(&batch);
    static uint8_t back[COUNT][4096] __attribute__((aligned(4096)));
    assert_int_equal(lun_read(c.data, 16 * MIB, back, sizeof back), 0);
    assert_memory_equal(back, data, sizeof data);
}

/* --- another file descriptor on the queue's thread ---------------------------------------------------------------------------- */

struct watcher {
    struct lun_watch watch;         /* first */
    uint8_t data[256][4096] __attribute__((aligned(4096)));
    struct iovec iov[256];
    struct lun_io io[256];
    _Atomic unsigned submitting, written, wrong, over;
};

static void
watched_is_written(struct lun_io *io, int result)
{
    struct watcher *w = io->arg;
    w->wrong += w->submitting > 0 || result != 4096;
    w->written++;
}

/* Each byte that comes says which block to write. */
static bool
byte_came(struct lun_watch *watch)
{
    struct watcher *w = (struct watcher *)watch;
    uint8_t byte;
    if (read(watch->fd, &byte, 1) != 1) {
        w->over++;
        return false;
    }
    fill(w->data[byte], 4096, byte);
    w->iov[byte] = (struct iovec){ w->data[byte], 4096 };
    w->io[byte] = (struct lun_io){ .op = LUN_WRITE, .offset = 24 * MIB + byte * 4096u, .iov = &w->iov[byte], .iovcnt = 1,
                                   .done = watched_is_written, .arg = w };
    w->submitting++;
    lun_submit(a.data, &w->io[byte]);
    w->submitting--;
    return true;
}

struct other {
    struct lun_watch watch;         /* first */
    _Atomic unsigned came, over;
};

static bool
other_came(struct lun_watch *watch)
{
    struct other *other = (struct other *)watch;
    uint8_t byte;
    if (read(watch->fd, &byte, 1) == 1) {
        other->came++;
        return true;
    }
    other->over++;
    return false;
}

/* There may be many; they come and go, also while their file is open elsewhere. */
static void
watch_others(void)
{
    static struct other all[8];
    int fds[8][2], kept[8];
    for (unsigned i = 0; i < 8; i++) {
        assert_int_equal(pipe(fds[i]), 0);
        kept[i] = dup(fds[i][0]);
        all[i] = (struct other){ .watch = { .fd = fds[i][0], .ready = other_came } };
        assert_int_equal(lun_queue_watch(a.data, &all[i].watch), 0);
    }
    for (unsigned i = 0; i < 8; i++)
        assert_int_equal(write(fds[i][1], "abc", i % 4), i % 4);
    for (unsigned i = 0; i < 8; i++) {
        while (all[i].came < i % 4)
            clock_sleep_ms(1);
        close(fds[i][1]);
        while (!all[i].over)
            clock_sleep_ms(1);
        close(fds[i][0]);
        assert_int_equal(all[i].came, i % 4);
    }
    clock_sleep_ms(5);
    for (unsigned i = 0; i < 8; i++) {
        assert_int_equal(all[i].over, 1);        /* it is over once */
        close(kept[i]);
    }
}

static void
watch(void **state)
{
    (void)state;
    static struct watcher w;
    static uint8_t back[256][4096];
    for (unsigned round = 0; round < 2; round++) {
        int fds[2];
        assert_int_equal(pipe(fds), 0);
        w = (struct watcher){ .watch = { .fd = fds[0], .ready = byte_came } };
        int error = lun_queue_watch(a.data, &w.watch);
        if (error != -EOPNOTSUPP) {
            assert_int_equal(error, 0);
            watch_others();
            for (unsigned i = 0; i < 256; i++) {
                assert_int_equal(write(fds[1], &(uint8_t){ (uint8_t)i }, 1), 1);
                while (i % 16 == 0 && w.written <= i)       /* the thread sleeps, and has to wake for it */
                    clock_sleep_ms(1);
            }
            assert_int_equal(lun_flush(a.data), 0);         /* others are heard, too */
            close(fds[1]);
            while (!w.over || w.written < 256)
                clock_sleep_ms(1);
            assert_int_equal(w.wrong, 0);
            assert_int_equal(lun_read(b.data, 24 * MIB, back, sizeof back), 0);
            assert_memory_equal(back, w.data, sizeof back);
        } else {
            close(fds[1]);
        }
        close(fds[0]);
    }
}

static void
identity(void **state)
{
    (void)state;
    assert_true(a.lun->info.id_length > 0);
    assert_int_equal(a.lun->info.id_length, b.lun->info.id_length);
    assert_memory_equal(a.lun->info.id, b.lun->info.id, a.lun->info.id_length);
    struct lun_info info;
    assert_int_equal(lun_info_refresh(a.lun, &info), 0);
    assert_true(info.size_bytes == a.lun->info.size_bytes);
    assert_memory_equal(info.id, a.lun->info.id, info.id_length);
}

static void
read_only(void **state)
{
    (void)state;
    struct host r;
    host_open_options(&r, source, &(struct lun_options){ .host_id = "r", .read_only = true });
    uint8_t block[4096] = { 0 };
    assert_int_equal(lun_read(r.data, 0, block, sizeof block), 0);
    assert_int_equal(lun_write(r.data, 0, block, sizeof block, false), -EROFS);
    assert_int_equal(lun_caw(r.data, 0, block, block), -EROFS);
    assert_int_equal(lun_unmap(r.data, 0, sizeof block), -EROFS);
    host_close(&r);
}

static void
unmap(void **state)
{
    (void)state;
    CLEANUP_FREE uint8_t *data = malloc(MIB);
    fill(data, MIB, 3);
    assert_int_equal(lun_write(a.data, 24 * MIB, data, MIB, false), 0);
    int error = lun_unmap(a.data, 24 * MIB, MIB);
    if (!has_unmap) {
        assert_int_equal(error, -EOPNOTSUPP);
        return;
    }
    assert_int_equal(error, 0);
    assert_int_equal(lun_read(b.data, 24 * MIB, data, MIB), 0);
    for (size_t i = 0; a.lun->info.reads_zero_after_unmap && i < MIB; i++)
        assert_int_equal(data[i], 0);
}

static void
copy(void **state)
{
    (void)state;
    CLEANUP_FREE uint8_t *want = malloc(MIB), *got = malloc(MIB);
    for (size_t i = 0; i < MIB; i++)
        want[i] = (uint8_t)(i + i / 4096);
    assert_int_equal(lun_write(a.data, 24 * MIB, want, MIB, false), 0);
    int error = lun_copy(a.data, 24 * MIB + 69632, 24 * MIB + 4096, 61440);
    assert_int_equal(error, has_copy ? 0 : -EOPNOTSUPP);
    if (!has_copy)
        return;
    memcpy(want + 69632, want + 4096, 61440);
    assert_int_equal(lun_read(b.data, 24 * MIB, got, MIB), 0);
    assert_memory_equal(got, want, MIB);
    assert_int_equal(lun_copy(a.data, 24 * MIB, 24 * MIB + 4096, 8192), -EINVAL);
    assert_int_equal(lun_copy(a.data, 24 * MIB, a.lun->info.size_bytes - 4096, 8192), -ERANGE);
}

/* --- compare and write --------------------------------------------------------------------------------------------------- */

static void
caw(void **state)
{
    (void)state;
    uint8_t zero[4096] = { 0 }, one[4096], two[4096], back[4096];
    uint32_t block = a.lun->info.block_bytes;
    memset(one, 1, sizeof one);
    memset(two, 2, sizeof two);
    assert_int_equal(lun_write(a.data, 0, zero, 4096, false), 0);
    if (!has_caw) {
        assert_int_equal(lun_caw(a.data, 0, zero, one), -EOPNOTSUPP);
        return;
    }
    assert_int_equal(lun_caw(a.data, 0, zero, one), 0);
    assert_int_equal(lun_caw(b.data, 0, zero, two), BOT_EMISCOMPARE);
    assert_int_equal(lun_caw(b.data, 0, one, two), 0);
    assert_int_equal(lun_read(a.data, 0, back, 4096), 0);
    assert_memory_equal(back, two, block);
    if (block < 4096)
        assert_memory_equal(back + block, zero, 4096 - block);
}

/* Adds one to the number in a block, 'rounds' times, whatever others do to it. */
static void *
count_up(void *arg)
{
    struct host *host = arg;
    uint8_t old[4096] = { 0 }, new[4096];
    for (unsigned done = 0; done < 150;) {
        memcpy(new, old, sizeof old);
        uint64_t number;
        memcpy(&number, old, sizeof number);
        number++;
        memcpy(new, &number, sizeof number);
        int error = lun_caw(host->data, 40960, old, new);
        if (error == 0) {
            memcpy(old, new, sizeof old);
            done++;
        } else if (error != BOT_EMISCOMPARE || lun_read(host->data, 40960, old, host->lun->info.block_bytes) < 0) {
            host->failed = error;
            return NULL;
        }
    }
    return NULL;
}

static void
caw_is_atomic(void **state)
{
    (void)state;
    if (!has_caw)
        return;
    uint8_t block[4096] = { 0 };
    assert_int_equal(lun_write(a.data, 40960, block, 4096, false), 0);
    struct host *hosts[] = { &a, &b, &c };
    pthread_t threads[6];
    for (int i = 0; i < 6; i++)
        pthread_create(&threads[i], NULL, count_up, hosts[i % 3]);
    for (int i = 0; i < 6; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(a.failed | b.failed | c.failed, 0);
    assert_int_equal(lun_read(a.data, 40960, block, a.lun->info.block_bytes), 0);
    uint64_t number;
    memcpy(&number, block, sizeof number);
    assert_int_equal(number, 6 * 150);
}

/* --- persistent reservations ------------------------------------------------------------------------------------------------ */

static unsigned
keys_named(struct lun_queue *queue, uint64_t key)
{
    static uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .keys = keys };
    unsigned count = 0;
    assert_int_equal(pr_run(queue, LUN_PR_READ_KEYS, &pr), 0);
    for (unsigned i = 0; i < pr.key_count; i++)
        count += keys[i] == key;
    return count;
}

/* Registrations of a host that has registered with both queues: on a block device they are one nexus. */
static unsigned
keys_of(const struct host *host)
{
    return (strcmp(host->lun->ops->name, "block") == 0 ? 1 : 2) * host->lun->info.path_count;
}

static void
clear_all(void)
{
    struct lun_pr pr = { .new_key = 0xaaa };
    assert_int_equal(pr_run(a.data, LUN_PR_REGISTER, &pr), 0);
    pr.key = 0xaaa;
    assert_int_equal(pr_run(a.data, LUN_PR_CLEAR, &pr), 0);
    struct host *hosts[] = { &a, &b, &c };
    for (int i = 0; i < 3; i++) {       /* fetch the attentions */
        (void)check_all(hosts[i]);
        host_forget_events(hosts[i]);
    }
}

static void
reservation_of_type(enum lun_pr_type type)
{
    uint8_t block[4096] = { 5 };
    clear_all();
    struct lun_pr ra = { .new_key = 0xa1 }, rb = { .new_key = 0xb1 };
    assert_int_equal(pr_run(a.data, LUN_PR_REGISTER, &ra), 0);
    assert_int_equal(pr_run(a.beat, LUN_PR_REGISTER, &ra), 0);
    assert_int_equal(pr_run(b.data, LUN_PR_REGISTER, &rb), 0);
    assert_int_equal(keys_named(c.data, 0xa1), keys_of(&a));
    assert_int_equal(keys_named(c.data, 0xb1), b.lun->info.path_count);

    struct lun_pr take = { .key = 0xa1, .type = type };
    assert_int_equal(pr_run(a.data, LUN_PR_RESERVE, &take), 0);
    struct lun_pr look = { 0 };
    assert_int_equal(pr_run(c.data, LUN_PR_READ_RESERVATION, &look), 0);
    assert_true(look.held);
    assert_int_equal(look.type, type);

    assert_int_equal(lun_write(a.data, 0, block, 4096, false), 0);
    assert_int_equal(lun_write(a.beat, 4096, block, 4096, false), 0);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), 0);
    assert_int_equal(lun_write(c.data, 0, block, 4096, false), BOT_ERESERVED);
    assert_int_equal(lun_read(c.data, 0, block, 4096), 0);
    if (has_caw) {
        uint8_t other[4096] = { 6 };
        /* LIO must not be asked: a COMPARE AND WRITE that it refuses costs it their atomicity (lun/iscsi/iscsi_guard.c). */
        if (strcmp(c.lun->info.vendor, "LIO-ORG") != 0)
            assert_int_equal(lun_caw(c.data, 0, block, other), BOT_ERESERVED);
        assert_int_equal(lun_caw(b.data, 0, block, other), 0);
        assert_int_equal(lun_caw(b.data, 0, other, block), 0);
    }
}

/* A device of the kernel asks the array for its key when a write was refused; while that takes too long the write was "not carried out". */
static int
write_of_fenced(const struct host *host, struct lun_queue *queue)
{
    uint8_t block[4096] = { 9 };
    int r = BOT_EATTENTION;
    for (unsigned tries = strcmp(host->lun->ops->name, "block") == 0 ? 30 : 1; tries > 0 && r == BOT_EATTENTION; tries--)
        r = lun_write(queue, 0, block, sizeof block, false);
    return r;
}

static void
fence(enum lun_pr_type type)
{
    uint8_t block[4096] = { 9 };
    reservation_of_type(type);
    host_forget_events(&b);
    struct lun_pr preempt = { .key = 0xa1, .victim = 0xb1, .type = type };
    assert_int_equal(pr_run(a.data, has_abort ? LUN_PR_PREEMPT_ABORT : LUN_PR_PREEMPT, &preempt), 0);
    assert_int_equal(keys_named(c.data, 0xb1), 0);
    assert_int_equal(keys_named(c.data, 0xa1), keys_of(&a));
    assert_int_equal(write_of_fenced(&b, b.data), BOT_ERESERVED);
    if (has_copy)
        assert_int_equal(lun_copy(b.data, 0, MIB, 4096), BOT_ERESERVED);
    assert_true(host_saw(&b, LUN_EVENT_REGISTRATIONS_LOST));
    assert_int_equal(lun_write(a.data, 0, block, 4096, false), 0);
    assert_int_equal(lun_write(a.beat, 0, block, 4096, false), 0);

    /* the fenced host comes back with another key; the old one is refused */
    struct lun_pr take = { .key = 0xb1, .type = type };
    assert_int_equal(pr_run(b.data, LUN_PR_RESERVE, &take), BOT_ERESERVED);
    struct lun_pr keep = { .old_key = 0xb1, .new_key = 0xb1 };
    assert_int_equal(pr_run(b.data, LUN_PR_REGISTER, &keep), BOT_ERESERVED);
    assert_int_equal(keys_named(c.data, 0xb1), 0);
    struct lun_pr again = { .new_key = 0xb2 };
    assert_int_equal(pr_run(b.data, LUN_PR_REGISTER, &again), 0);
    keep.old_key = keep.new_key = 0xb2;
    assert_int_equal(pr_run(b.data, LUN_PR_REGISTER, &keep), 0);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), 0);

    /* and fences the first, which holds the reservation */
    preempt = (struct lun_pr){ .key = 0xb2, .victim = 0xa1, .type = type };
    assert_int_equal(pr_run(b.data, has_abort ? LUN_PR_PREEMPT_ABORT : LUN_PR_PREEMPT, &preempt), 0);
    assert_int_equal(write_of_fenced(&a, a.data), BOT_ERESERVED);
    assert_int_equal(write_of_fenced(&a, a.beat), BOT_ERESERVED);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), 0);
    assert_int_equal(write_of_fenced(&c, c.data), BOT_ERESERVED);
    assert_int_equal(keys_named(b.data, 0xa1), 0);
    clear_all();
}

static void
fence_type5(void **state)
{
    (void)state;
    if (has_pr5)
        fence(LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY);
}

static void
fence_type7(void **state)
{
    (void)state;
    if (has_pr7)
        fence(LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS);
}

/* Somebody else may have reserved a LUN in one of the ways that Botella does not use: what each lets in (SPC-4, table 33). */
static void
other_types(void **state)
{
    static const struct { enum lun_pr_type type; bool registrants, readers; } types[] = {
        { LUN_PR_WRITE_EXCLUSIVE, false, true }, { LUN_PR_EXCLUSIVE_ACCESS, false, false },
        { LUN_PR_EXCLUSIVE_ACCESS_REGISTRANTS_ONLY, true, false }, { LUN_PR_EXCLUSIVE_ACCESS_ALL_REGISTRANTS, true, false },
    };
    (void)state;
    if (!has_types)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        uint8_t block[4096] = { 8 };
        clear_all();
        struct lun_pr ra = { .new_key = 0xa1 }, rb = { .new_key = 0xb1 }, take = { .key = 0xa1, .type = types[i].type }, look = { 0 };
        assert_int_equal(pr_run(a.data, LUN_PR_REGISTER, &ra), 0);
        assert_int_equal(pr_run(b.data, LUN_PR_REGISTER, &rb), 0);
        assert_int_equal(pr_run(a.data, LUN_PR_RESERVE, &take), 0);
        assert_int_equal(pr_run(c.data, LUN_PR_READ_RESERVATION, &look), 0);
        assert_true(look.held && look.type == types[i].type);
        if (types[i].registrants || a.lun->info.path_count == 1)        /* the others have one path for a holder */
            assert_int_equal(lun_write(a.data, 0, block, 4096, false), 0);
        assert_int_equal(lun_write(b.data, 0, block, 4096, false), types[i].registrants ? 0 : BOT_ERESERVED);
        assert_int_equal(lun_read(b.data, 0, block, 4096), types[i].registrants || types[i].readers ? 0 : BOT_ERESERVED);
        assert_int_equal(lun_write(c.data, 0, block, 4096, false), BOT_ERESERVED);
        assert_int_equal(lun_read(c.data, 0, block, 4096), types[i].readers ? 0 : BOT_ERESERVED);
    }
    clear_all();
}

/* Preempting what is not there is a conflict, not a success. */
static void
preempt_nobody(void **state)
{
    (void)state;
    if (!has_pr5)
        return;
    reservation_of_type(LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY);
    struct lun_pr preempt = { .key = 0xa1, .victim = 0xdead, .type = LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY };
    assert_int_equal(pr_run(a.data, LUN_PR_PREEMPT, &preempt), BOT_ERESERVED);
    clear_all();
}

/* With 'once' a unit attention comes back instead of being retried. */
static void
attention_once(void **state)
{
    (void)state;
    if (!has_pr5)
        return;
    reservation_of_type(LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY);
    struct lun_pr preempt = { .key = 0xa1, .victim = 0xb1, .type = LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY };
    assert_int_equal(pr_run(a.data, LUN_PR_PREEMPT, &preempt), 0);
    uint8_t block[4096] = { 0 };
    struct iovec iov = { block, sizeof block };
    struct lun_io io = { .op = LUN_READ, .once = true, .offset = 0, .iov = &iov, .iovcnt = 1 };
    assert_int_equal(lun_run(b.data, &io), BOT_EATTENTION);
    assert_true(host_saw(&b, LUN_EVENT_REGISTRATIONS_LOST));
    assert_int_equal(lun_run(b.data, &io), 4096);
    clear_all();
}

/* --- RESERVE(6) -------------------------------------------------------------------------------------------------------------- */

static int
simple(struct lun_queue *queue, enum lun_op op)
{
    struct lun_io io = { .op = op };
    return lun_run(queue, &io);
}

static void
reserve6(void **state)
{
    (void)state;
    uint8_t block[4096] = { 0 };
    if (!has_reserve6)
        return;
    if (has_pr5)
        clear_all();
    assert_int_equal(simple(a.data, LUN_RESERVE6), 0);
    assert_int_equal(simple(a.data, LUN_RESERVE6), 0);
    assert_int_equal(simple(b.data, LUN_RESERVE6), BOT_ERESERVED);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), BOT_ERESERVED);
    assert_int_equal(lun_read(b.data, 0, block, 4096), BOT_ERESERVED);
    assert_int_equal(lun_write(a.data, 0, block, 4096, false), 0);
    assert_int_equal(simple(b.data, LUN_RELEASE6), 0);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), BOT_ERESERVED);
    assert_int_equal(simple(a.data, LUN_RELEASE6), 0);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), 0);

    /* a holder that hangs is broken by a reset, and learns it */
    if (!has_reset)
        return;
    assert_int_equal(simple(a.data, LUN_RESERVE6), 0);
    host_forget_events(&a);
    assert_int_equal(simple(b.data, LUN_RESET), 0);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), 0);
    assert_int_equal(lun_write(a.data, 0, block, 4096, false), 0);
    assert_true(host_saw(&a, LUN_EVENT_RESET));
}

/* A registration belongs to (host, role), not to a connection. */
static void
same_nexus_again(void **state)
{
    (void)state;
    if (!has_pr5 || !has_keep)
        return;
    uint8_t block[4096] = { 0 };
    reservation_of_type(LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY);
    host_close(&b);
    host_open(&b, others, "b");
    assert_int_equal(keys_named(a.data, 0xb1), b.lun->info.path_count);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), 0);
    struct lun_pr leave = { .new_key = 0 };
    assert_int_equal(pr_run(b.data, LUN_PR_REGISTER, &leave), 0);
    assert_int_equal(lun_write(b.data, 0, block, 4096, false), BOT_ERESERVED);
    clear_all();
}

static int
set_up(void **state)
{
    (void)state;
    host_open(&a, source, "a");
    host_open(&b, others, "b");
    host_open(&c, others, "c");
    return 0;
}

static int
tear_down(void **state)
{
    (void)state;
    host_close(&a);
    host_close(&b);
    host_close(&c);
    return 0;
}

static void
expect_feature(const char *word)
{
    static const struct { const char *word; bool *flag; } features[] = {
        { "caw", &has_caw }, { "pr5", &has_pr5 }, { "pr7", &has_pr7 }, { "types", &has_types },
        { "abort", &has_abort }, { "keep", &has_keep }, { "reserve6", &has_reserve6 }, { "unmap", &has_unmap }, { "reset", &has_reset },
        { "copy", &has_copy },
    };
    for (size_t i = 0; i < ARRAY_SIZE(features); i++)
        if (strcmp(word, features[i].word) == 0) {
            *features[i].flag = true;
            return;
        }
    fprintf(stderr, "conform: unknown feature %s\n", word);
    exit(2);
}

int
main(int argc, char **argv)
{
    if (argc < 2) {
        fprintf(stderr, "usage: conform SOURCE [+others SOURCE] [caw] [pr5] [pr7] [types] [abort] [keep] [reserve6] [unmap] [reset] [copy]\n");
        return 2;
    }
    source = others = argv[1];
    int first = 2;
    if (argc > 3 && strcmp(argv[2], "+others") == 0) {
        others = argv[3];
        first = 4;
    }
    for (int i = first; i < argc; i++)
        expect_feature(argv[i]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(round_trip), cmocka_unit_test(pieces), cmocka_unit_test(bad_requests),
        cmocka_unit_test(many_at_once), cmocka_unit_test(watch), cmocka_unit_test(identity), cmocka_unit_test(read_only), cmocka_unit_test(unmap),
        cmocka_unit_test(copy), cmocka_unit_test(caw), cmocka_unit_test(caw_is_atomic), cmocka_unit_test(fence_type5),
        cmocka_unit_test(fence_type7), cmocka_unit_test(other_types), cmocka_unit_test(preempt_nobody), cmocka_unit_test(attention_once),
        cmocka_unit_test(reserve6), cmocka_unit_test(same_nexus_again),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
