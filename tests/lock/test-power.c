/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An array with a volatile cache that loses its power: no flush says "good" over what is gone. */
#include "tests/test.h"

#include "tests/lock/hosts.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/lockspace_private.h"
#include "lun/filter/filter.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>

static const struct memory_options forgetful = { .volatile_cache = true };

static int
guarded_write(struct host *host, uint8_t fill, bool fua)
{
    uint8_t block[512];
    memset(block, fill, sizeof block);
    return lun_write(lockspace_queue(host->ls), HOSTS_DATA_AT, block, sizeof block, fua);
}

static uint8_t
data_byte(struct host *host)
{
    uint8_t block[512];
    assert_int_equal(lun_read(host->ls->data, HOSTS_DATA_AT, block, sizeof block), 0);
    return block[0];
}

static int
guarded_flush(struct host *host)
{
    return lun_flush(lockspace_queue(host->ls));
}

static void
power_fails(struct hosts *hosts)
{
    memory_store_crash(hosts->store, MEMORY_CRASH_DROP, 1);
}

/* --- a device of the kernel, which meets the unit attention of a reset itself, and tells nobody --- */

static struct ears {
    void (*event)(void *arg, enum lun_event event, unsigned path);
    void *arg;
} ears[64];
static _Atomic unsigned ears_used;
static const struct lun_ops *_Atomic hearing;

static void
hear(void *arg, enum lun_event event, unsigned path)
{
    const struct ears *e = arg;
    if (event != LUN_EVENT_RESET)
        e->event(e->arg, event, path);
}

/* One of its paths is silent: the kernel sends reads of data there, and lets go of none of them. */
static struct {
    pthread_mutex_t mutex;
    struct lun_queue *data;         /* the last one that was opened */
    bool on;
    struct lun_io *kept[16];
    unsigned count;
} silence = { .mutex = PTHREAD_MUTEX_INITIALIZER };

static void
path_submit(struct lun_queue *queue, struct lun_io *io)
{
    {
        SCOPED_LOCK(&silence.mutex);
        if (silence.on && queue == silence.data && io->op == LUN_READ) {
            assert_true(silence.count < ARRAY_SIZE(silence.kept));
            silence.kept[silence.count++] = io;
            return;
        }
    }
    hearing->submit(queue, io);
}

static void
path_be_silent(bool silent)
{
    SCOPED_LOCK(&silence.mutex);
    silence.on = silent;
    while (!silent && silence.count > 0)
        hearing->submit(silence.data, silence.kept[--silence.count]);
}

static int
deaf_queue_open(struct lun *lun, const struct lun_queue_options *options, struct lun_queue **ret_queue)
{
    struct lun_queue_options deaf = *options;
    struct ears *e = &ears[ears_used++ % ARRAY_SIZE(ears)];
    *e = (struct ears){ options->event, options->arg };
    deaf.event = options->event ? hear : NULL;
    deaf.arg = e;
    int r = hearing->queue_open(lun, &deaf, ret_queue);
    SCOPED_LOCK(&silence.mutex);
    if (r == 0 && options->role && strcmp(options->role, "data") == 0)
        silence.data = *ret_queue;
    return r;
}

static struct lun *
on_a_deaf_device(struct lun *memory)
{
    static struct lun_ops ops;
    if (!hearing) {
        ops = *memory->ops;
        ops.queue_open = deaf_queue_open;
        ops.submit = path_submit;
        hearing = memory->ops;
    }
    memory->ops = &ops;
    return hosts_on_a_device(memory);
}

/* The kernel meets what the array has to tell before anybody else does. */
static void
kernel_meets_attentions(struct host *host)
{
    uint8_t block[512];
    assert_int_equal(lun_read(host->ls->data, 0, block, sizeof block), 0);
    assert_int_equal(lun_read(host->ls->beat_queue, 0, block, sizeof block), 0);
}

/* --- a loss of power --- */

/* What a guest wrote is gone with the power: its flush says so, at once and whenever it is tried again. */
static void
flush_after_a_loss_of_power(struct lun *(*wrap)(struct lun *memory))
{
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    hosts.wrap = wrap;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(guarded_write(a, 5, false), 0);
    assert_int_equal(guarded_flush(a), 0);
    assert_int_equal(guarded_write(a, 6, false), 0);
    power_fails(&hosts);
    if (wrap)
        kernel_meets_attentions(a);
    assert_int_equal(guarded_flush(a), BOT_EPOWER);
    assert_int_equal(guarded_flush(a), BOT_EPOWER);
    assert_true(guarded_write(a, 7, false) < 0);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EPOWER);
    assert_int_equal(data_byte(b), 5);
    assert_int_equal(guarded_flush(b), 0);          /* had written nothing */
    assert_int_equal(b->lost, 0);
    hosts_close(&hosts);
}

static void
test_flush_after_a_loss_of_power(void **unused)
{
    (void)unused;
    flush_after_a_loss_of_power(NULL);
}

static void
test_kernel_keeps_a_loss_of_power_to_itself(void **unused)
{
    (void)unused;
    flush_after_a_loss_of_power(on_a_deaf_device);
}

static void
test_what_was_flushed_stays(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(guarded_write(a, 5, false), 0);
    assert_int_equal(guarded_flush(a), 0);
    power_fails(&hosts);
    while (!ls_power_is_checked(a->ls) || a->ls->resets == 0)
        clock_sleep_ms(1);
    assert_int_equal(guarded_write(a, 6, true), 0);     /* needs no flush */
    power_fails(&hosts);
    assert_int_equal(guarded_flush(a), 0);
    assert_int_equal(data_byte(a), 6);
    assert_int_equal(a->lost, 0);
    hosts_close(&hosts);
}

/* The array knows no FUA, so a durable write is one that is not, and a flush behind it.  The power fails between the two. */
static void
durable_write_without_fua(struct lun *(*wrap)(struct lun *memory))
{
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &(struct memory_options){ .volatile_cache = true, .no_fua = true });
    hosts.wrap = wrap;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(guarded_write(a, 5, true), 0);
    assert_int_equal(a->ls->power.flushed, a->ls->power.begun);         /* it has nothing to lose */
    memory_store_crash_in_write(hosts.store);
    assert_int_equal(guarded_write(a, 6, true), BOT_EPOWER);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EPOWER);
    assert_int_equal(data_byte(b), 5);
    assert_int_equal(b->lost, 0);
    hosts_close(&hosts);
}

static void
test_durable_write_without_fua(void **unused)
{
    (void)unused;
    durable_write_without_fua(NULL);
}

static void
test_durable_write_without_fua_unheard(void **unused)
{
    (void)unused;
    durable_write_without_fua(on_a_deaf_device);
}

/* A write that nobody has heard the end of may be one that the array had confirmed. */
static void
test_write_under_way(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(guarded_flush(a), 0);
    atomic_fetch_add(&a->ls->power.begun, 1);
    assert_int_equal(guarded_flush(a), 0);              /* covers nothing, as the write may come after it */
    power_fails(&hosts);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EPOWER);
    hosts_close(&hosts);
}

/* What proves a flush goes where it can be given up; so does what proves a change of STATE. */
static void
test_flush_waits_for_no_silent_path(void **unused)
{
    (void)unused;
    struct hosts hosts;
    _Atomic unsigned ended = 0;
    struct lun_io flush = { .op = LUN_FLUSH, .done = count_end, .arg = &ended };
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    hosts.wrap = on_a_deaf_device;
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(guarded_write(a, 5, false), 0);
    path_be_silent(true);
    lun_submit(lockspace_queue(a->ls), &flush);
    wait_for(&ended, 1);
    assert_int_equal(ls_keep_key(a->ls, true), 0);
    path_be_silent(false);
    hosts_close(&hosts);
}

/* The look behind a flush fails: the flush is good when the heartbeat has had one, and not before. */
static void
test_flush_waits_for_its_proof(void **unused)
{
    (void)unused;
    struct hosts hosts;
    _Atomic unsigned ended = 0;
    struct lun_io flushes[3];
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    hosts.wrap = on_a_deaf_device;
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(guarded_write(a, 5, false), 0);
    filter_fail_arm(a->fail, FILTER_OP(LUN_PR_READ_RESERVATION), 1, true, BOT_EUNKNOWN);
    while (filter_fail_count(a->fail) == 0)         /* the last round that could read it has ended */
        clock_sleep_ms(1);
    for (unsigned i = 0; i < ARRAY_SIZE(flushes); i++) {
        flushes[i] = (struct lun_io){ .op = LUN_FLUSH, .done = count_end, .arg = &ended };
        lun_submit(lockspace_queue(a->ls), &flushes[i]);
    }
    while (filter_fail_count(a->fail) < 8)
        clock_sleep_ms(1);
    assert_int_equal(ended, 0);
    filter_fail_arm(a->fail, 0, 0, false, 0);
    wait_for(&ended, ARRAY_SIZE(flushes));
    hosts_close(&hosts);
}

/* The array has kept its power and could not write what it had confirmed, and says so once. */
static void
test_array_cannot_write_its_cache(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(guarded_write(a, 5, false), 0);
    assert_int_equal(guarded_write(b, 6, false), 0);
    assert_int_equal(guarded_flush(b), 0);
    ls_queue_event_beat(a->ls, LUN_EVENT_WRITES_LOST, 0);
    ls_queue_event_data(b->ls, LUN_EVENT_WRITES_LOST, 0);
    assert_int_equal(guarded_flush(a), BOT_EPOWER);
    assert_int_equal(guarded_flush(b), 0);          /* has nothing to lose */
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EPOWER);
    assert_int_equal(guarded_write(b, 7, false), 0);
    assert_int_equal(b->lost, 0);
    hosts_close(&hosts);
}

/* Another host's LUN RESET, which fencing needs on some arrays, costs nothing that was confirmed. */
static void
test_reset_is_no_loss_of_power(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    for (unsigned i = 1; i <= 20; i++) {
        assert_int_equal(guarded_write(a, (uint8_t)i, false), 0);
        assert_int_equal(lun_run(b->ls->beat_queue, &(struct lun_io){ .op = LUN_RESET }), 0);
        assert_int_equal(guarded_flush(a), 0);
        assert_int_equal(data_byte(b), i);
    }
    assert_int_equal(a->lost + b->lost, 0);
    hosts_close(&hosts);
}

/* Without APTPL the registrations go too, and others may be registered again, so often that PRGENERATION says nothing. */
static void
test_no_registration_is_left(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &(struct memory_options){ .volatile_cache = true, .no_aptpl = true });
    hosts.geometry.lease_ms = 30000;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(guarded_write(a, 6, false), 0);
    ls_beat_stop(a->ls);                /* it looks last */
    power_fails(&hosts);
    bool held = false;
    for (unsigned i = 0; i < 40 || !held; i++) {
        enum lun_pr_type type;
        uint64_t key;
        clock_sleep_ms(1);
        assert_int_equal(ls_fence_holder(b->ls, &held, &type, &key), 0);
        if (held)
            assert_int_equal(ls_fence_register(b->ls, b->ls->key, ls_fence_wait), 0);
    }
    a->ls->stop = false;
    assert_int_equal(ls_beat_start(a->ls), 0);
    assert_int_equal(guarded_flush(a), BOT_EPOWER);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EPOWER);
    assert_int_equal(guarded_write(b, 8, false), 0);
    assert_int_equal(guarded_flush(b), 0);
    assert_int_equal(b->lost, 0);
    hosts_close(&hosts);
}

static void
beats_again(struct host *host)
{
    host->ls->stop = false;
    assert_int_equal(ls_beat_start(host->ls), 0);
}

/* Where registrations outlive the loss another host may register so often after it that PRGENERATION is what it was.  Its BEAT tells. */
static void
another_registers_first(struct lun *(*wrap)(struct lun *memory))
{
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    hosts.wrap = wrap;
    hosts.geometry.lease_ms = 30000;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(guarded_write(a, 6, false), 0);
    ls_beat_stop(a->ls);
    power_fails(&hosts);
    for (unsigned i = 0; i < 40; i++)
        assert_int_equal(ls_fence_register(b->ls, b->ls->key, ls_fence_wait), 0);
    beats_again(a);
    assert_int_equal(guarded_flush(a), BOT_EPOWER);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EPOWER);
    assert_int_equal(guarded_write(b, 8, false), 0);
    assert_int_equal(guarded_flush(b), 0);
    assert_int_equal(b->lost, 0);
    hosts_close(&hosts);
}

static void
test_another_registers_first(void **unused)
{
    (void)unused;
    another_registers_first(NULL);
}

static void
test_another_registers_first_unheard(void **unused)
{
    (void)unused;
    another_registers_first(on_a_deaf_device);
}

static void *
joins_late(void *arg)
{
    host_join(arg, 1);
    return NULL;
}

/* Who joins after the loss has no BEAT to tell of it: it registers when the members have noticed. */
static void
test_who_joins_waits_for_members(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    hosts.geometry.lease_ms = 30000;
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(guarded_write(a, 6, false), 0);
    ls_beat_stop(a->ls);
    power_fails(&hosts);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, joins_late, &hosts), 0);
    uint64_t keys[LUN_PR_KEYS_MAX];
    for (unsigned i = 0; i < 300 && ls_fence_keys(a->ls, keys, ls_fence_wait) < 4; i++)
        clock_sleep_ms(1);              /* it does nothing that could be waited for */
    beats_again(a);
    assert_int_equal(guarded_flush(a), BOT_EPOWER);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EPOWER);
    pthread_join(thread, NULL);
    assert_int_equal(hosts.host[1].lost, 0);
    hosts_close(&hosts);
}

/* A second loss right after a first that cost nothing: PRGENERATION is zero after both. */
static void
test_power_fails_twice(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(guarded_flush(a), 0);
    power_fails(&hosts);
    while (!ls_power_is_checked(a->ls) || a->ls->resets == 0)
        clock_sleep_ms(1);
    assert_int_equal(guarded_write(a, 6, false), 0);
    power_fails(&hosts);
    assert_int_equal(guarded_flush(a), BOT_EPOWER);
    hosts_close(&hosts);
}

/* All paths come back after the loss, and each is registered by itself: then all registrations are there again, and PRGENERATION is
 * what it was.  Before that the keys are looked at. */
static void
test_paths_are_registered_one_by_one(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &(struct memory_options){ .volatile_cache = true, .no_aptpl = true });
    hosts.geometry.lease_ms = 30000;
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(guarded_write(a, 6, false), 0);
    ls_beat_stop(a->ls);
    power_fails(&hosts);
    ls_queue_event_data(a->ls, LUN_EVENT_PATH_LOST, 0);
    ls_queue_event_beat(a->ls, LUN_EVENT_PATH_LOST, 0);
    ls_queue_event_data(a->ls, LUN_EVENT_PATH_BACK, 0);
    ls_queue_event_beat(a->ls, LUN_EVENT_PATH_BACK, 0);
    a->ls->stop = false;
    assert_int_equal(ls_beat_start(a->ls), 0);
    assert_int_equal(guarded_flush(a), BOT_EPOWER);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EPOWER);
    hosts_close(&hosts);
}

/* Whose key is gone because it was fenced takes that for no loss of power, though it sees a reset and had nothing to lose: all would
 * believe its BEAT. */
static void
test_fence_is_no_loss_of_power(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was_b = lockspace_self(b->ls);
    wait_for(&a->joined, 1);
    ls_beat_stop(b->ls);                /* it has not looked at STATE since */
    uint32_t losses = b->ls->power.now.losses;
    assert_int_equal(lockspace_force(a->ls, was_b.slot, was_b.generation), 0);
    assert_true(wait_slot_gone(a, was_b, HOSTS_GUARD_MS));
    atomic_fetch_add(&b->ls->resets, 1);
    (void)!ls_power_look(b->ls, NULL);
    assert_int_equal(b->ls->power.now.losses, losses);
    hosts_close(&hosts);
}

/* Who leaves, or meets an error when it registers, does not have the array forget the others' keys: else a host that was fenced could write
 * after a loss of power until somebody has reserved again. */
static void
test_registrations_outlive_others(void **unused)
{
    (void)unused;
    struct hosts hosts;
    uint64_t keys[LUN_PR_KEYS_MAX];
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    hosts.geometry.lease_ms = 30000;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_true(lockspace_shuts_out(a->ls));
    ls_beat_stop(b->ls);
    filter_fail_arm(b->fail, FILTER_OP(LUN_PR_REGISTER), 1, false, -EIO);
    assert_int_equal(ls_fence_register(b->ls, b->ls->key, ls_fence_wait), 0);
    assert_true(lockspace_shuts_out(b->ls));
    host_leave(b);
    ls_beat_stop(a->ls);
    power_fails(&hosts);
    assert_int_equal(ls_fence_keys(a->ls, keys, ls_fence_wait), 2);     /* one for data, one for beats */
    beats_again(a);
    assert_int_equal(guarded_write(a, 6, false), 0);
    hosts_close(&hosts);
}

/* Its daemon dies; the next one would go on with what is in memory. */
static void
daemon_dies(struct host *host)
{
    host->ended = lockspace_self(host->ls);
    host->ended_incarnation = lockspace_incarnation(host->ls);
    (void)host_abandon(host);
}

/* Nobody was there to hear of it, and the guests, who stood still meanwhile, would be told "good". */
static void
test_power_fails_between_two_daemons(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[200] = "";
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(guarded_flush(a), 0);
    power_fails(&hosts);                            /* it hears of this one, and has nothing to lose */
    while (!ls_power_is_checked(a->ls) || a->ls->resets == 0 || a->ls->power.untold)
        clock_sleep_ms(1);
    assert_int_equal(guarded_write(a, 5, false), 0);
    assert_int_equal(guarded_flush(a), 0);
    daemon_dies(a);
    host_join(&hosts, 0);
    assert_int_equal(guarded_write(a, 6, false), 0);
    daemon_dies(a);
    power_fails(&hosts);
    assert_int_equal(host_try_join(&hosts, 0, false, why, sizeof why), BOT_EPOWER);
    assert_non_null(strstr(why, "last daemon"));
    a->ended_incarnation = 0;                       /* mounted anew, with nothing in memory */
    host_join(&hosts, 0);
    assert_int_equal(data_byte(a), 5);
    hosts_close(&hosts);
}

/* --- while the next daemon joins --- */

static struct lun *
slow_open(struct lun *memory)
{
    struct lun *slow;
    assert_int_equal(filter_delay_open(memory, &slow), 0);
    filter_delay_set(slow, ~0u, 3);
    return slow;
}

struct outage {
    struct hosts *hosts;
    struct host *watcher;
    struct lock_host victim;
    uint32_t incarnation;
};

/* The power fails as soon as the next daemon has its slot. */
static void *
fail_when_taken(void *arg)
{
    const struct outage *outage = arg;
    while (host_state(outage->watcher, outage->victim.slot).incarnation == outage->incarnation)
        clock_sleep_ms(1);
    power_fails(outage->hosts);
    return NULL;
}

static void
test_power_fails_while_the_next_daemon_joins(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[200] = "";
    pthread_t thread;
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &forgetful);
    struct host *b = host_join(&hosts, 1), *a = host_join(&hosts, 0);
    assert_int_equal(guarded_write(a, 6, false), 0);
    daemon_dies(a);
    struct outage outage = { &hosts, b, a->ended, a->ended_incarnation };
    hosts.wrap = slow_open;
    assert_int_equal(pthread_create(&thread, NULL, fail_when_taken, &outage), 0);
    int r = host_try_join(&hosts, 0, false, why, sizeof why);
    pthread_join(thread, NULL);
    for (unsigned i = 0; i < 5 && r < 0 && r != BOT_EPOWER; i++)        /* as botella-keeper does */
        r = host_try_join(&hosts, 0, false, why, sizeof why);
    if (r == 0)                         /* the flush that follows STATE was faster: nothing is missing */
        assert_int_equal(data_byte(a), 6);
    else
        assert_int_equal(r, BOT_EPOWER);
    hosts_close(&hosts);
}

/* Losses of power again and again, with writes and flushes all the time: what a good flush covered is there, or its host has lost. */
static void
test_power_fails_at_any_moment(void **unused)
{
    (void)unused;
    for (unsigned round = 0; round < 60; round++) {
        struct hosts hosts;
        hosts_open_on(&hosts, LOCK_BY_CAW, 1, &(struct memory_options){ .volatile_cache = true, .no_aptpl = round % 2 });
        hosts.wrap = round % 3 == 2 ? on_a_deaf_device : NULL;
        struct host *a = host_join(&hosts, 0);
        uint8_t flushed = 0;
        for (unsigned i = 1; i < 12; i++) {
            bool written = guarded_write(a, (uint8_t)i, false) == 0;
            if (i == 3 + round % 7)
                power_fails(&hosts);
            if (i % 3 != round % 3 && guarded_flush(a) == 0 && written)
                flushed = (uint8_t)i;
            if (i == 4 + round % 5)
                power_fails(&hosts);
        }
        assert_true(data_byte(a) >= flushed);
        hosts_close(&hosts);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_flush_after_a_loss_of_power),
        cmocka_unit_test(test_kernel_keeps_a_loss_of_power_to_itself),
        cmocka_unit_test(test_what_was_flushed_stays),
        cmocka_unit_test(test_durable_write_without_fua),
        cmocka_unit_test(test_durable_write_without_fua_unheard),
        cmocka_unit_test(test_write_under_way),
        cmocka_unit_test(test_flush_waits_for_no_silent_path),
        cmocka_unit_test(test_flush_waits_for_its_proof),
        cmocka_unit_test(test_array_cannot_write_its_cache),
        cmocka_unit_test(test_reset_is_no_loss_of_power),
        cmocka_unit_test(test_no_registration_is_left),
        cmocka_unit_test(test_another_registers_first),
        cmocka_unit_test(test_another_registers_first_unheard),
        cmocka_unit_test(test_who_joins_waits_for_members),
        cmocka_unit_test(test_power_fails_twice),
        cmocka_unit_test(test_paths_are_registered_one_by_one),
        cmocka_unit_test(test_fence_is_no_loss_of_power),
        cmocka_unit_test(test_registrations_outlive_others),
        cmocka_unit_test(test_power_fails_between_two_daemons),
        cmocka_unit_test(test_power_fails_while_the_next_daemon_joins),
        cmocka_unit_test(test_power_fails_at_any_moment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
