/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The probe against arrays that do as they should and arrays that lie, made of the memory LUN and filters. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/probe/caw_check.h"
#include "lun/filter/filter.h"
#include "tests/lun/memory.h"
#include "lun/probe/probe.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum lie {
    LIE_NONE,
    LIE_CAW_WINS,           /* a compare-and-write says at times that it has written, and has not */
    LIE_CAW_BLIND,          /* compare-and-write does not compare */
    LIE_CAW_RACES,          /* compare-and-write reads, compares and writes, and lets others in between */
    LIE_PREEMPT_SHIFTS,     /* PREEMPT removes the key of another host than it should */
    LIE_RESERVES_NOTHING,   /* a write that a reservation should stop is carried out */
    LIE_PREEMPT_NOTHING,    /* PREEMPT says done and does nothing */
    LIE_LATE,               /* some writes land long after, whoever was preempted */
    LIE_RESERVE6,           /* RESERVE(6) says done and does nothing */
    LIE_STALLS,             /* no lie: replies to a compare-and-write get lost at times, and so does the session */
    LIE_FAILS_ONCE,         /* no lie: the command 'failure' fails */
    LIE_STALLS_ALWAYS,      /* none is ever answered after the first few */
    LIE_COPIES,             /* no lie: it has EXTENDED COPY, and so have those below */
    LIE_COPY_CONFLICTS,     /* its copy manager is shut out by the reservation */
    LIE_COPY_SILENT,
    LIE_COPY_NOTHING,       /* a copy says done and does nothing */
    LIE_COPY_UNFENCED,      /* a copy is carried out for everybody */
};

/* An array with a lie: on top of each host's lun. */
struct liar {
    struct filter filter;
    enum lie lie;
    atomic_uint count;
    atomic_int lost;        /* so many reads fail now */
};

static struct failure {
    enum lun_op op;
    int skipped;            /* so many of all hosts succeed before it */
    int error;
} failure;
static atomic_int failure_countdown;

static struct memory_store *store;
static struct lun *judge;           /* a host beside those of the probe */
static int hosts = LUN_PROBE_HOSTS; /* of the probe */
static bool by_kernel;              /* they reach the array through a kernel, as over a block device */
static struct lun_queue *judge_queue;

/* A write that lands late: 100 ms after it was done, whatever has happened to its host meanwhile. */
static void *
land_late(void *arg)
{
    struct lun_io *io = arg;
    clock_sleep_ms(100);
    memory_store_poke(store, io->offset, io->iov->iov_base, io->iov->iov_len);
    free(io->iov->iov_base);
    free(io->iov);
    free(io);
    return NULL;
}

static void
keep_for_later(const struct filter_io *from)
{
    struct lun_io *io = calloc(1, sizeof *io);
    struct iovec *iov = calloc(1, sizeof *iov);
    assert_true(io && iov);
    *iov = (struct iovec){ malloc(from->lower.iov->iov_len), from->lower.iov->iov_len };
    assert_non_null(iov->iov_base);
    memcpy(iov->iov_base, from->lower.iov->iov_base, iov->iov_len);
    *io = (struct lun_io){ .offset = from->lower.offset, .iov = iov };
    pthread_t thread;
    pthread_create(&thread, NULL, land_late, io);
    pthread_detach(thread);
}

static void *
race(void *arg)
{
    struct filter_io *io = arg;
    struct iovec *iov = io->lower.iov;
    uint8_t now[4096];
    int error = lun_read(judge_queue, io->lower.offset, now, iov[0].iov_len);
    clock_sleep_ms(1);
    if (error == 0 && memcmp(now, iov[0].iov_base, iov[0].iov_len) != 0)
        error = BOT_EMISCOMPARE;
    if (error == 0)
        memory_store_poke(store, io->lower.offset, iov[1].iov_base, iov[1].iov_len);
    filter_finish(io, error == 0 ? (int)iov[0].iov_len : error);
    return NULL;
}

static _Atomic enum lie copy_lie;

/* As a write of what the source holds, so that it meets the reservation. */
static void *
copy(void *arg)
{
    static _Alignas(4096) uint8_t data[LUN_COPY_MAX];
    struct filter_io *io = arg;
    size_t size = io->lower.length;
    int error = lun_read(judge_queue, io->lower.copy_from, data, size);
    if (copy_lie == LIE_COPY_UNFENCED)
        memory_store_poke(store, io->lower.offset, data, size);
    if (copy_lie != LIE_COPIES) {
        filter_finish(io, copy_lie == LIE_COPY_CONFLICTS ? BOT_ERESERVED : copy_lie == LIE_COPY_SILENT ? BOT_EUNKNOWN : error);
        return NULL;
    }
    static struct iovec iov;
    iov = (struct iovec){ data, size };
    io->lower.copy_from = 0;
    io->lower.iov = &iov;
    io->lower.iovcnt = 1;
    filter_pass(io);
    return NULL;
}

static void
liar_submit(struct filter *filter, struct filter_io *io)
{
    struct liar *liar = (struct liar *)filter;
    enum lun_op op = io->lower.op;
    if (io->lower.copy_from) {
        pthread_t thread;
        copy_lie = liar->lie;
        pthread_create(&thread, NULL, copy, io);
        pthread_detach(thread);
        return;
    } else if (liar->lie == LIE_FAILS_ONCE && op == failure.op && failure_countdown-- == 0) {
        filter_finish(io, failure.error);
        return;
    } else if (liar->lie == LIE_CAW_BLIND && op == LUN_CAW) {
        io->lower.op = LUN_WRITE;
        io->lower.iov++;
        io->lower.iovcnt = 1;
    } else if (liar->lie == LIE_CAW_WINS && op == LUN_CAW && ++liar->count % 50 == 0) {
        filter_finish(io, 512);
        return;
    } else if (liar->lie == LIE_CAW_RACES && op == LUN_CAW) {
        pthread_t thread;
        pthread_create(&thread, NULL, race, io);
        pthread_detach(thread);
        return;
    } else if (liar->lie == LIE_PREEMPT_SHIFTS && (op == LUN_PR_PREEMPT || op == LUN_PR_PREEMPT_ABORT)) {
        io->lower.pr->victim++;     /* the next host's; liar_done() puts it right */
    } else if (liar->lie == LIE_PREEMPT_NOTHING && (op == LUN_PR_PREEMPT || op == LUN_PR_PREEMPT_ABORT)) {
        filter_finish(io, 0);
        return;
    } else if (liar->lie == LIE_RESERVE6 && op == LUN_RESERVE6) {
        filter_finish(io, 0);
        return;
    } else if (liar->lie == LIE_LATE && op == LUN_WRITE && io->lower.iov->iov_len > 4096 && ++liar->count % 16 == 0) {
        keep_for_later(io);
    }
    filter_pass(io);
}

static int
liar_done(struct filter *filter, struct filter_io *io, int result)
{
    struct liar *liar = (struct liar *)filter;
    if (liar->lie == LIE_STALLS && io->lower.op == LUN_CAW) {
        unsigned count = ++liar->count;
        if (count == 50 || count == 150) {
            liar->lost = 2;
            return BOT_EUNKNOWN;
        }
    }
    if (liar->lie == LIE_STALLS && io->lower.op == LUN_READ && liar->lost > 0) {
        liar->lost--;
        return -ETIMEDOUT;
    }
    if (liar->lie == LIE_STALLS_ALWAYS && io->lower.op == LUN_CAW && ++liar->count > 5)
        return BOT_EUNKNOWN;
    if (liar->lie == LIE_PREEMPT_SHIFTS && (io->lower.op == LUN_PR_PREEMPT || io->lower.op == LUN_PR_PREEMPT_ABORT))
        io->lower.pr->victim--;
    if (liar->lie == LIE_RESERVES_NOTHING && io->lower.op == LUN_WRITE && result == BOT_ERESERVED) {
        memory_store_poke(store, io->lower.offset, io->lower.iov->iov_base, io->lower.iov->iov_len);
        return (int)io->lower.iov->iov_len;
    }
    return result;
}

static const struct filter_ops liar_ops = { .name = "liar", .submit = liar_submit, .done = liar_done };

static struct lun *
open_liar(enum lie lie)
{
    struct lun *lun;
    struct liar *liar = calloc(1, sizeof *liar);
    assert_non_null(liar);
    assert_int_equal(memory_lun_open(store, NULL, &lun), 0);
    filter_init(&liar->filter, &liar_ops, lun);
    liar->lie = lie;
    liar->filter.lun.info.io_unbounded = by_kernel;
    liar->filter.lun.info.can_copy = lie >= LIE_COPIES;
    return &liar->filter.lun;
}

static int
try_options(enum lie lie, const struct memory_options *options, struct lun_verdict *ret_verdict, char *why)
{
    assert_int_equal(memory_store_create(options, &store), 0);
    assert_int_equal(memory_lun_open(store, NULL, &judge), 0);
    assert_int_equal(lun_queue_open(judge, NULL, &judge_queue), 0);
    struct lun *luns[LUN_PROBE_HOSTS] = { NULL };
    for (int i = 0; i < hosts; i++)
        luns[i] = open_liar(lie);
    struct lun_probe_options probe = { .offset = 4 << 20, .length = LUN_PROBE_SCRATCH_MIN, .fence_rounds = lie >= LIE_COPIES ? 1 : 3 };
    int error = lun_probe_luns(luns, &probe, ret_verdict, why, 256);
    for (int i = 0; i < LUN_PROBE_HOSTS; i++)
        lun_close(luns[i]);
    return error;
}

static void
forget(void)
{
    clock_sleep_ms(150);            /* late writes */
    lun_queue_close(judge_queue);
    lun_close(judge);
    memory_store_free(store);
}

static struct lun_verdict
probe_liar(enum lie lie)
{
    struct lun_verdict v;
    char why[256] = "";
    int error = try_options(lie, &(struct memory_options){ .size_bytes = 16 << 20 }, &v, why);
    if (error < 0)
        fail_msg("%s: %s", bot_errname(error), why);
    forget();
    return v;
}

static void
honest(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_NONE);
    assert_int_equal(v.lockop, LUN_LOCKOP_CAW);
    assert_int_equal(v.fence, LUN_FENCE_PR);
    assert_true(v.caw && v.reserve6 && v.preempt_abort && v.aptpl && v.unmap && v.zero_after_unmap);
    assert_int_equal(v.pr_type, 7);
    assert_false(v.fence_needs_reset);
    assert_int_equal(v.fence_wait_ms, 0);
    assert_int_equal(v.unmap_granule_bytes, 4096);
}

/* Over a block device of two paths: what two hosts can find out of each other is found out, and what is left open is told. */
static void
two_paths(void **state)
{
    (void)state;
    hosts = LUN_PROBE_HOSTS_MIN;
    by_kernel = true;
    struct lun_verdict v = probe_liar(LIE_NONE);
    assert_true(v.caw && v.reserve6 && v.preempt_abort && v.aptpl && v.unmap && !v.registrations_end);
    assert_true(!v.fence_needs_reset && v.fence_wait_ms == 0);
    assert_int_equal(v.fence, LUN_FENCE_PR);
    assert_int_equal(v.pr_type, 7);
    assert_non_null(strstr(v.reasons, "among 2 hosts"));
    assert_non_null(strstr(v.reasons, "not tried whether a preempt leaves a third host's access intact"));
    static const enum lie found[] = { LIE_PREEMPT_SHIFTS, LIE_RESERVES_NOTHING, LIE_PREEMPT_NOTHING };
    for (unsigned i = 0; i < ARRAY_SIZE(found); i++) {
        v = probe_liar(found[i]);
        assert_true(v.caw);
        assert_int_equal(v.pr_type, 0);
        assert_int_equal(v.fence, LUN_FENCE_TIME);
    }
    assert_false(probe_liar(LIE_CAW_RACES).caw);
    v = probe_liar(LIE_LATE);
    assert_true(v.fence_needs_reset && v.fence_wait_ms > 0);
    hosts = LUN_PROBE_HOSTS;
    by_kernel = false;
}

static void
false_winners(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_CAW_WINS);
    assert_false(v.caw);
    assert_non_null(strstr(v.reasons, "NOT atomic"));
    assert_int_equal(v.lockop, LUN_LOCKOP_INTENT);
    assert_int_equal(v.fence, LUN_FENCE_PR);
}

static void
blind(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_CAW_BLIND);
    assert_false(v.caw);
    assert_non_null(strstr(v.reasons, "does not compare"));
}

static void
races(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_CAW_RACES);
    assert_false(v.caw);
    assert_non_null(strstr(v.reasons, "NOT atomic"));
    assert_int_not_equal(v.lockop, LUN_LOCKOP_CAW);
}

/* An array that stands still for a moment is no liar; one that never answers cannot be told from one. */
static void
stalls(void **state)
{
    (void)state;
    char why[256] = "";
    struct lun_verdict v = probe_liar(LIE_STALLS);
    assert_true(v.caw);
    assert_int_equal(v.lockop, LUN_LOCKOP_CAW);
    assert_non_null(strstr(v.reasons, "6 got no answer in time"));
    assert_int_equal(try_options(LIE_STALLS_ALWAYS, &(struct memory_options){ .size_bytes = 16 << 20 }, &v, why), BOT_EUNKNOWN);
    forget();
}

/* A timeout or an I/O error does not tell what an array supports: it ends the probe, and never lowers the verdict. */
static void
unfinished(void **state)
{
    (void)state;
    static const struct failure failures[] = {
        { LUN_CAW, 1, -ETIMEDOUT }, { LUN_CAW, 1, BOT_EUNKNOWN }, { LUN_PR_REGISTER, 1, -ENOSPC }, { LUN_PR_REGISTER, 1, BOT_ERESERVED },
        { LUN_PR_REGISTER, 8, -ENOSPC }, { LUN_PR_PREEMPT_ABORT, 0, -EIO }, { LUN_PR_PREEMPT_ABORT, 1, BOT_EUNKNOWN },
        { LUN_PR_RESERVE, 0, -ETIMEDOUT }, { LUN_PR_READ_KEYS, 2, -EIO }, { LUN_WRITE, 3, -ENOSPC }, { LUN_WRITE, 5, -ENODEV },
    };
    unsigned ended = 0;
    for (unsigned i = 0; i < ARRAY_SIZE(failures); i++) {
        struct lun_verdict v;
        char why[256] = "";
        failure = failures[i];
        failure_countdown = failure.skipped;
        int error = try_options(LIE_FAILS_ONCE, &(struct memory_options){ .size_bytes = 16 << 20 }, &v, why);
        forget();
        if (error ? !strstr(why, "could not finish") : v.fence != LUN_FENCE_PR || v.pr_type != 7)
            fail_msg("failure %u: %s", i, error ? why : v.reasons);
        ended += error != 0;
    }
    assert_true(ended >= ARRAY_SIZE(failures) - 2);     /* later steps make up for a registration that has failed once */
}

/* The check that can be made at any time, on its own. */
static void
check_alone(void **state)
{
    (void)state;
    static const enum lie lies[] = { LIE_NONE, LIE_CAW_RACES };
    assert_int_equal(memory_store_create(&(struct memory_options){ .size_bytes = 16 << 20 }, &store), 0);
    assert_int_equal(memory_lun_open(store, NULL, &judge), 0);
    assert_int_equal(lun_queue_open(judge, NULL, &judge_queue), 0);
    for (unsigned i = 0; i < ARRAY_SIZE(lies); i++) {
        struct lun *lun = open_liar(lies[i]);
        struct lun_queue *queue;
        assert_int_equal(lun_queue_open(lun, NULL, &queue), 0);
        assert_int_equal(lun_caw_check(queue, 8192, 24), lies[i] == LIE_NONE);
        lun_queue_close(queue);
        lun_close(lun);
    }
    forget();
}

static void
copies(void **state)
{
    static const char *const reasons[] = { "COPY: works", "reservation conflict", "no answer", "wrong data", "not refuse it to a fenced" };
    (void)state;
    for (unsigned i = 0; i < ARRAY_SIZE(reasons); i++) {
        struct lun_verdict v = probe_liar(LIE_COPIES + i);
        assert_int_equal(v.fence, LUN_FENCE_PR);
        assert_int_equal(v.xcopy, i == 0);
        assert_non_null(strstr(v.reasons, reasons[i]));
    }
}

static void
shifts_keys(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_PREEMPT_SHIFTS);
    assert_int_equal(v.pr_type, 0);
    assert_int_equal(v.fence, LUN_FENCE_TIME);
    assert_non_null(strstr(v.reasons, "after host 2 was preempted"));
}

static void
reserves_nothing(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_RESERVES_NOTHING);
    assert_int_equal(v.pr_type, 0);
    assert_int_equal(v.fence, LUN_FENCE_TIME);
    assert_non_null(strstr(v.reasons, "could still write"));
}

static void
preempts_nothing(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_PREEMPT_NOTHING);
    assert_true(v.caw);
    assert_int_equal(v.pr_type, 0);
    assert_int_equal(v.fence, LUN_FENCE_TIME);
    assert_non_null(strstr(v.reasons, "cannot fence"));
}

static void
late_writes(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_LATE);
    assert_int_equal(v.pr_type, 7);
    assert_true(v.late_writes > 0);
    assert_true(v.fence_needs_reset);
    assert_true(v.fence_wait_ms > 0);
    assert_non_null(strstr(v.reasons, "landed after PREEMPT AND ABORT"));
}

static void
no_reserve6(void **state)
{
    (void)state;
    struct lun_verdict v = probe_liar(LIE_RESERVE6);
    assert_false(v.reserve6);
    assert_non_null(strstr(v.reasons, "does not exclude other hosts"));
    assert_int_equal(v.lockop, LUN_LOCKOP_CAW);
}

static void
little(void **state)
{
    (void)state;
    struct lun_verdict v;
    char why[256];
    struct memory_options options = { .size_bytes = 16 << 20, .no_caw = true, .no_unmap = true, .block_bytes = 4096 };
    assert_int_equal(try_options(LIE_NONE, &options, &v, why), 0);
    forget();
    assert_false(v.caw || v.unmap);
    assert_int_equal(v.lockop, LUN_LOCKOP_INTENT);
    assert_int_equal(v.fence, LUN_FENCE_PR);
}

/* Registrations that go with their session keep nobody out while another logs in. */
static void
sessions_end(void **state)
{
    (void)state;
    struct lun_verdict v;
    char why[256];
    struct memory_options options = { .size_bytes = 16 << 20, .registrations_end = true, .no_aptpl = true };
    assert_int_equal(try_options(LIE_NONE, &options, &v, why), 0);
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .keys = keys };
    struct lun_io io = { .op = LUN_PR_READ_KEYS, .pr = &pr };
    int error = lun_run(judge_queue, &io);
    assert_int_equal(error == BOT_EATTENTION ? lun_run(judge_queue, &io) : error, 0);
    assert_int_equal(pr.key_count, 0);
    forget();
    assert_true(v.caw && v.preempt_abort && v.registrations_end && !v.aptpl);
    assert_int_equal(v.pr_type, 0);
    assert_int_equal(v.lockop, LUN_LOCKOP_CAW);
    assert_int_equal(v.fence, LUN_FENCE_TIME);
    assert_non_null(strstr(v.reasons, "they end with their session"));

    options.registrations_end = false;          /* without APTPL they may well outlive a session */
    assert_int_equal(try_options(LIE_NONE, &options, &v, why), 0);
    forget();
    assert_true(!v.registrations_end && !v.aptpl);
    assert_int_equal(v.pr_type, 7);
    assert_int_equal(v.fence, LUN_FENCE_PR);
}

static void
in_use(void **state)
{
    (void)state;
    struct lun_verdict v;
    char why[256] = "";
    assert_int_equal(memory_store_create(&(struct memory_options){ .size_bytes = 16 << 20 }, &store), 0);
    assert_int_equal(memory_lun_open(store, NULL, &judge), 0);
    assert_int_equal(lun_queue_open(judge, NULL, &judge_queue), 0);
    struct lun_pr pr = { .new_key = 0x77 };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
    assert_int_equal(lun_run(judge_queue, &io), 0);
    struct lun *luns[LUN_PROBE_HOSTS];
    for (int i = 0; i < LUN_PROBE_HOSTS; i++)
        luns[i] = open_liar(LIE_NONE);
    struct lun_probe_options probe = { .length = LUN_PROBE_SCRATCH_MIN };
    assert_int_equal(lun_probe_luns(luns, &probe, &v, why, sizeof why), BOT_EREFUSED);
    assert_non_null(strstr(why, "in use"));
    assert_int_equal(memory_store_changes(store), 0);
    probe.offset = 15 << 20;
    probe.length += 4096;
    assert_int_equal(lun_probe_luns(luns, &probe, &v, why, sizeof why), -EINVAL);
    for (int i = 0; i < LUN_PROBE_HOSTS; i++)
        lun_close(luns[i]);
    uint64_t keys[LUN_PR_KEYS_MAX];
    pr.keys = keys;
    io.op = LUN_PR_READ_KEYS;
    assert_int_equal(lun_run(judge_queue, &io), 0);
    assert_int_equal(pr.key_count, 1);
    forget();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(honest), cmocka_unit_test(two_paths), cmocka_unit_test(false_winners), cmocka_unit_test(blind),
        cmocka_unit_test(races), cmocka_unit_test(stalls), cmocka_unit_test(unfinished),
        cmocka_unit_test(check_alone), cmocka_unit_test(copies), cmocka_unit_test(shifts_keys), cmocka_unit_test(reserves_nothing),
        cmocka_unit_test(preempts_nothing), cmocka_unit_test(late_writes), cmocka_unit_test(no_reserve6),
        cmocka_unit_test(little), cmocka_unit_test(sessions_end), cmocka_unit_test(in_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
