/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A LUN that is away for longer than the lease. */
#include "tests/test.h"

#include "base/clock.h"
#include "lock/lockspace_private.h"
#include "lock/timeouts.h"
#include "tests/lock/hosts.h"

#include <errno.h>
#include <string.h>

struct request {
    struct lun_io io;
    struct iovec iov;
    uint8_t data[512];
    _Atomic unsigned done;
    _Atomic int result;
};

static struct hosts hosts;

static void
request_done(struct lun_io *io, int result)
{
    struct request *request = io->arg;
    request->result = result;
    request->done = 1;
}

static void
submit(struct host *host, struct request *request, enum lun_op op, uint8_t fill)
{
    *request = (struct request){ .iov = { request->data, sizeof request->data } };
    memset(request->data, fill, sizeof request->data);
    request->io = (struct lun_io){ .op = op, .offset = HOSTS_DATA_AT, .iov = &request->iov };
    request->io.iovcnt = 1;
    request->io.done = request_done;
    request->io.arg = request;
    lun_submit(lockspace_queue(host->ls), &request->io);
}

static int
result_of(struct request *request)
{
    wait_for(&request->done, 1);
    return request->result < 0 ? request->result : 0;
}

static struct host *
join(unsigned number, uint64_t limit_ms)
{
    struct host *host = host_join(&hosts, number);
    host->ls->landing_ms = 50;
    lockspace_ride_through(host->ls, limit_ms);
    return host;
}

static void
cut(struct host *host, int error)
{
    filter_fail_arm(host->fail, FILTER_ALL, 1, true, error);
}

static void
mend(struct host *host)
{
    filter_fail_arm(host->fail, FILTER_ALL, 0, false, 0);
}

static void
wait_suspended(struct host *host)
{
    uint64_t until_ms = clock_now_ms() + HOSTS_GUARD_MS;
    while (!host->ls->outage.suspended && clock_now_ms() < until_ms)
        clock_sleep_ms(5);
    assert_true(lockspace_is_suspended(host->ls));
}

/* The second host stays away for longer than it takes to be called dead, and is silent, too. */
static void
test_requests_wait_and_nobody_is_fenced(void **unused)
{
    static struct request read, lost_write, late_write;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = join(0, LOCKSPACE_FOREVER), *b = join(1, LOCKSPACE_FOREVER);
    pthread_mutex_lock(&a->ls->mutex);
    a->ls->beat.config.grace_ns = HOSTS_GUARD_MS * NS_PER_MS; /* however slow this machine is */
    pthread_mutex_unlock(&a->ls->mutex);
    assert_int_equal(host_write(a, 1), 0);
    uint64_t token = host_state(a, a->ls->self.slot).token;
    cut(a, -ETIMEDOUT);
    cut(b, BOT_EUNKNOWN);
    submit(a, &read, LUN_READ, 0);
    submit(b, &lost_write, LUN_WRITE, 3);
    wait_suspended(a);
    wait_suspended(b);
    assert_true(a->voice_until_ns <= clock_now_ns());
    assert_int_equal(read.done + lost_write.done, 0);
    mend(a);
    assert_int_equal(result_of(&read), 0);
    assert_int_equal(read.data[0], 1);
    assert_false(lockspace_is_unresumed(a->ls));
    assert_true(host_state(a, a->ls->self.slot).token != token);

    host_silent(b, true);
    submit(b, &late_write, LUN_WRITE, 3);
    clock_sleep_ms(lock_dead_ms(&hosts.geometry) + 300);
    assert_int_equal(lost_write.done + late_write.done, 0);
    host_silent(b, false);
    mend(b);
    assert_int_equal(result_of(&lost_write), 0);
    assert_int_equal(result_of(&late_write), 0);
    assert_int_equal(a->lost + b->lost + a->fenced + b->fenced, 0);
    hosts_close(&hosts);
}

static _Atomic uint64_t usual_key;
static _Atomic unsigned other_keys; /* stray.c shuts a write out by changing the key */

static bool
has_doubts(struct lun_queue *queue)
{
    (void)queue;
    return true;
}

static void
count_keys(struct filter *filter, struct filter_io *io)
{
    (void)filter;
    other_keys += io->lower.op == LUN_PR_REGISTER && io->lower.pr->new_key != usual_key;
    filter_pass(io);
}

/* A LUN whose old session stays open at the array. */
static struct lun *
with_doubts(struct lun *lun)
{
    static struct lun_ops ops;
    ops = *lun->ops;
    ops.has_doubts = has_doubts;
    lun->ops = &ops;
    return lun;
}

static struct lun *
open_with_doubts(struct lun *lower)
{
    static const struct filter_ops filter_ops = { .name = "doubts", .submit = count_keys };
    return with_doubts(hosts_filter(&filter_ops, lower));
}

static void
test_write_in_doubt_is_shut_out_before_it_is_resent(void **unused)
{
    static struct request write;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = open_with_doubts;
    struct host *a = join(0, LOCKSPACE_FOREVER);
    usual_key = a->ls->key;
    other_keys = 0;
    cut(a, BOT_EUNKNOWN);
    submit(a, &write, LUN_WRITE, 1);
    wait_suspended(a);
    mend(a);
    assert_int_equal(result_of(&write), 0);
    assert_true(other_keys > 0);
    hosts_close(&hosts);
}

static struct filter_io *_Atomic slow_read;
static _Atomic unsigned slow_reads;

static void
keep_read(struct filter *filter, struct filter_io *io)
{
    if (io->lower.op != LUN_READ || io->lower.offset != HOSTS_DATA_AT) {
        count_keys(filter, io);
        return;
    }
    slow_read = io;
    slow_reads++;
}

static struct lun *
open_with_slow_reads(struct lun *lower)
{
    static const struct filter_ops filter_ops = { .name = "slow", .submit = keep_read };
    return with_doubts(hosts_filter(&filter_ops, lower));
}

/* Writes are held while the key changes.  That must not wait for a read from the outage. */
static void
test_slow_read_does_not_hold_writes(void **unused)
{
    static struct request read, write;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = open_with_slow_reads;
    struct host *a = join(0, LOCKSPACE_FOREVER);
    usual_key = a->ls->key;
    other_keys = 0;
    cut(a, BOT_EUNKNOWN);
    submit(a, &write, LUN_WRITE, 1);
    wait_suspended(a);
    submit(a, &read, LUN_READ, 0);
    mend(a);
    wait_for(&slow_reads, 1);
    assert_int_equal(result_of(&write), 0);
    assert_true(other_keys > 0);
    filter_pass(slow_read);
    assert_int_equal(result_of(&read), 0);
    hosts_close(&hosts);
}

static void
test_host_that_is_away_alone_is_fenced(void **unused)
{
    static struct request write, read;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = join(0, LOCKSPACE_FOREVER), *b = join(1, LOCKSPACE_FOREVER);
    cut(b, -ETIMEDOUT);
    submit(b, &write, LUN_WRITE, 2);
    wait_for(&a->recovered, 1);
    assert_int_equal(b->lost, 0);
    mend(b);
    assert_int_equal(result_of(&write), BOT_EFENCED);
    wait_for(&b->lost, 1);
    assert_true(lockspace_is_unresumed(b->ls));
    submit(a, &read, LUN_READ, 9);
    assert_int_equal(result_of(&read), 0);
    assert_int_equal(read.data[0], 0);
    hosts_close(&hosts);
}

static void
test_power_loss_ends_who_had_not_flushed(void **unused)
{
    static struct request read;
    (void)unused;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &(struct memory_options){ .volatile_cache = true });
    struct host *clean = join(0, LOCKSPACE_FOREVER), *dirty = join(1, LOCKSPACE_FOREVER);
    assert_int_equal(host_write(clean, 1), 0);
    assert_int_equal(lun_flush(lockspace_queue(clean->ls)), 0);
    assert_int_equal(host_write(dirty, 2), 0);
    cut(clean, -ETIMEDOUT);
    cut(dirty, -ETIMEDOUT);
    wait_suspended(clean);
    wait_suspended(dirty);
    submit(dirty, &read, LUN_READ, 0);
    memory_store_crash(hosts.store, MEMORY_CRASH_DROP, 0);
    mend(clean);
    mend(dirty);
    assert_int_equal(result_of(&read), BOT_EPOWER);
    assert_int_equal(dirty->ls->outage.resumed_ns, 0);
    assert_int_equal(host_write(clean, 3), 0);
    hosts_close(&hosts);
}

static void
test_waiting_ends(void **unused)
{
    static struct request limited, unmounted;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = join(0, 100), *b = join(1, LOCKSPACE_FOREVER);
    cut(a, -ENODEV);
    cut(b, -ENODEV);
    submit(a, &limited, LUN_WRITE, 1);
    submit(b, &unmounted, LUN_WRITE, 1);
    assert_int_equal(result_of(&limited), BOT_ELEASE);
    wait_suspended(b);
    lockspace_ride_through(b->ls, 0);
    assert_int_equal(result_of(&unmounted), BOT_ELEASE);
    assert_true(lockspace_is_unresumed(a->ls) && lockspace_is_unresumed(b->ls));
    hosts_close(&hosts);
}

static void
test_error_without_an_outage_is_reported(void **unused)
{
    static struct request unmap;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = join(0, LOCKSPACE_FOREVER);
    filter_fail_arm(a->fail, FILTER_OP(LUN_UNMAP), 1, true, -EIO);
    unmap.io = (struct lun_io){ .op = LUN_UNMAP, .offset = HOSTS_DATA_AT, .length = 4096 };
    unmap.io.done = request_done;
    unmap.io.arg = &unmap;
    lun_submit(lockspace_queue(a->ls), &unmap.io);
    assert_int_equal(result_of(&unmap), -EIO);
    hosts_close(&hosts);
}

/* With fence = time an outage within the lease causes no error, and a longer one is the end. */
static void
test_time_fencing_only_retries(void **unused)
{
    static struct request write;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_RESERVE6, 1);
    struct host *a = join(0, LOCKSPACE_FOREVER);
    cut(a, BOT_EUNKNOWN);
    submit(a, &write, LUN_WRITE, 1);
    while (filter_fail_count(a->fail) < 10)
        clock_sleep_ms(1);
    mend(a);
    assert_int_equal(result_of(&write), 0);
    cut(a, -ETIMEDOUT);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_ELEASE);
    hosts_close(&hosts);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests_wait_and_nobody_is_fenced),
        cmocka_unit_test(test_write_in_doubt_is_shut_out_before_it_is_resent),
        cmocka_unit_test(test_slow_read_does_not_hold_writes),
        cmocka_unit_test(test_host_that_is_away_alone_is_fenced),
        cmocka_unit_test(test_power_loss_ends_who_had_not_flushed),
        cmocka_unit_test(test_waiting_ends),
        cmocka_unit_test(test_error_without_an_outage_is_reported),
        cmocka_unit_test(test_time_fencing_only_retries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
