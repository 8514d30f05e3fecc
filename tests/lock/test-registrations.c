/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How long a host's registration has to stay at the array; and what waits when it goes too soon. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/lockspace_private.h"
#include "lun/backend.h"
#include "lun/filter/filter.h"
#include "tests/lock/hosts.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Once all whom it has fenced are back it has nothing to remember, and who recovers it nothing to inherit. */
static void
test_fenced_are_back(void **unused)
{
    struct hosts hosts;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was_a = lockspace_self(a->ls), was_b = lockspace_self(b->ls);
    host_freeze(b);
    host_silent(b, true);
    assert_true(wait_slot_gone(a, was_b, HOSTS_GUARD_MS) && a->ls->own.keeps_key);
    host_thaw(b);
    wait_for(&b->lost, 1);
    host_leave(b);
    b = host_join(&hosts, 1);
    for (struct slot_state state = { .keeps_key = true }; state.keeps_key; clock_sleep_ms(1))
        assert_int_equal(ls_read_state(b->ls, was_a.slot, &state), 0);
    host_freeze(a);
    host_silent(a, true);
    assert_true(wait_slot_gone(b, was_a, HOSTS_GUARD_MS));
    assert_false(b->ls->keep_keys);
    hosts_close(&hosts);
}

/* Who fences writes into its STATE first that it has to remember that.  It takes so long that the victim is back by then: it is spared. */
static void
test_victim_is_back_before_it_is_remembered(void **unused)
{
    struct hosts hosts;
    (void)unused;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    unsigned slot = lockspace_self(a->ls).slot;
    wait_for(&a->joined, 1);
    filter_delay_set(a->delay, FILTER_OP(LUN_CAW), 1000);
    host_freeze(b);
    host_silent(b, true);
    wait_for(&a->late, 1);
    clock_sleep_ms(50);                 /* it has looked at the keys by now */
    host_thaw(b);
    host_silent(b, false);
    wait_for(&a->back, 1);
    while (!host_state(a, slot).keeps_key)
        clock_sleep_ms(1);
    while (host_state(a, slot).keeps_key && !b->lost)
        clock_sleep_ms(1);
    assert_int_equal(b->lost, 0);
    assert_int_equal(host_write(b, 1), 0);
    hosts_close(&hosts);
}

/* In the replay of another host's journal the array forgets a registration of ours, and what is written waits for the heartbeat to renew
 * it.  It is not renewed before we are asked to leave. */
static int
replay_while_leaving(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    struct host *host = arg;
    uint8_t block[512] = { 7 };
    (void)slot;
    (void)info;
    host_forget_key(host);
    filter_fail_arm(host->fail, FILTER_OP(LUN_PR_REGISTER), 1, true, -EIO);
    while (!host->ls->registering)
        clock_sleep_ms(1);
    host->hints++;                      /* now */
    while (!host->ls->stop)
        clock_sleep_ms(1);
    filter_fail_arm(host->fail, 0, 0, false, 0);
    return lun_write(lockspace_queue(host->ls), HOSTS_DATA_AT, block, sizeof block, false);
}

static void
test_leave_in_a_replay_that_waits(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct slot_state state;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1), *c;
    wait_for(&b->joined, 1);
    hosts.on_replay = replay_while_leaving;
    host_freeze(a);
    host_silent(a, true);
    wait_for(&b->hints, 1);
    host_leave(b);                      /* it did not end */
    hosts.on_replay = NULL;
    c = host_join(&hosts, 2);
    assert_int_equal(ls_read_state(c->ls, 1, &state), 0);
    assert_int_equal(state.state, LOCK_SLOT_FREE);
    hosts_close(&hosts);
}

/* A change of our own STATE is carried out, and nothing tells us: the next one does not take it for another host's. */
static void
test_own_change_with_an_open_outcome(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct slot_state state;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0);
    struct slot_state before = a->ls->own;
    assert_int_equal(ls_keep_key(a->ls, true), 0);
    a->ls->own = before;
    assert_int_equal(lockspace_set_journal(a->ls, 1 << 20, 1 << 20), 0);
    assert_int_equal(a->lost, 0);
    assert_int_equal(ls_read_state(a->ls, 0, &state), 0);
    assert_int_equal(state.journal_bytes, 1 << 20);
    hosts_close(&hosts);
}

/* A path that is lost as soon as a queue is open, and is back at once: until it is let in it carries questions and registrations only, and
 * what else is sent runs into its time-out. */
static _Atomic bool path_waits;
static const struct lun_ops *filter_lun;

static int
open_and_lose(struct lun *lun, const struct lun_queue_options *options, struct lun_queue **ret_queue)
{
    int r = filter_lun->queue_open(lun, options, ret_queue);
    if (r == 0 && options->event) {
        path_waits = true;
        options->event(options->arg, LUN_EVENT_PATH_LOST, 0);
        options->event(options->arg, LUN_EVENT_PATH_BACK, 0);
    }
    return r;
}

static int
let_in(struct lun_queue *queue, unsigned path, bool allow)
{
    (void)queue;
    assert_true(path == 0 && allow);
    path_waits = false;
    return 0;
}

static void
submit_if_let_in(struct filter *filter, struct filter_io *io)
{
    enum lun_op op = io->upper->op;
    (void)filter;
    if (path_waits && op != LUN_READ && op != LUN_PR_READ_KEYS && op != LUN_PR_READ_RESERVATION && op != LUN_PR_REGISTER)
        filter_finish(io, -ETIMEDOUT);
    else
        filter_pass(io);
}

static struct lun *
with_a_lost_path(struct lun *memory)
{
    static const struct filter_ops ops = { .name = "lost path", .submit = submit_if_let_in };
    static struct lun_ops lun_ops;
    struct lun *lun = hosts_filter(&ops, memory);
    filter_lun = lun->ops;
    lun_ops = *filter_lun;
    lun_ops.queue_open = open_and_lose;
    lun_ops.path_allow = let_in;
    lun->ops = &lun_ops;
    return lun;
}

/* There is no heartbeat yet that would let the path in. */
static void
test_path_is_lost_while_joining(void **unused)
{
    static const enum lock_op_kind kinds[] = { LOCK_BY_CAW, LOCK_BY_RESERVE6 };     /* with a queue for heartbeats, and without */
    (void)unused;
    for (unsigned i = 0; i < 2; i++) {
        struct hosts hosts;
        hosts_open(&hosts, kinds[i], 1);
        hosts.wrap = with_a_lost_path;
        assert_int_equal(host_write(host_join(&hosts, 0), 1), 0);
        hosts_close(&hosts);
    }
}

/* A host is fenced while it registers again, and gets no further than that. */
static _Atomic bool stops_half_way, may_register, beat_landed;
static _Atomic unsigned registers;

static void
half_way_submit(struct filter *filter, struct filter_io *io)
{
    enum lun_op op = io->lower.op;
    (void)filter;
    if (stops_half_way && op == LUN_PR_REGISTER && io->lower.pr->new_key != 0) {
        registers++;
        while (!may_register)
            clock_sleep_ms(1);
    }
    if (stops_half_way && may_register && (op == LUN_PR_RESERVE || op == LUN_PR_READ_RESERVATION))
        filter_finish(io, -EIO);
    else
        filter_pass(io);
}

static struct lun *
half_way_open(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "half-way", .submit = half_way_submit };
    return hosts_filter(&ops, lower);
}

/* It is fenced by now: whatever it does, its BEAT should stay as it is. */
static int
replay_while_registering(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    struct host *host = arg;
    uint8_t before[512], after[512];
    uint64_t at = HOSTS_BEAT_AT + slot * (uint64_t)LOCK_PLACE_BYTES;
    (void)info;
    assert_int_equal(lun_read(host->ls->data, at, before, sizeof before), 0);
    may_register = true;
    wait_for(&host->hosts->host[1].lost, 1);
    assert_int_equal(lun_read(host->ls->data, at, after, sizeof after), 0);
    beat_landed = memcmp(after, before, sizeof after) != 0;
    return 0;
}

static void
test_no_beat_after_half_a_registration(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0);
    hosts.wrap = half_way_open;
    struct host *b = host_join(&hosts, 1);
    struct lock_host was_b = lockspace_self(b->ls);
    wait_for(&a->joined, 1);
    stops_half_way = true;
    host_forget_key(b);
    wait_for(&registers, 1);
    hosts.on_replay = replay_while_registering;
    assert_int_equal(lockspace_force(a->ls, was_b.slot, was_b.generation), 0);
    assert_true(wait_slot_gone(a, was_b, HOSTS_GUARD_MS));
    assert_int_equal(a->replays, 1);
    assert_false(beat_landed);
    stops_half_way = false;
    hosts_close(&hosts);
}

/* What happens when an operation of the second host is done. */
static int (*_Atomic second_done)(struct lockspace *ls, struct filter_io *io);
static struct host *first, *second;

static void
second_submit(struct filter *filter, struct filter_io *io)
{
    (void)filter;
    filter_pass(io);
}

static int
second_is_done(struct filter *filter, struct filter_io *io, int result)
{
    (void)filter;
    int (*done)(struct lockspace *ls, struct filter_io *io) = second_done;
    int r = result >= 0 && done ? done(second->ls, io) : 0;
    if (r > 0)
        second_done = NULL;
    return r < 0 ? r : result;
}

static struct lun *
second_open(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "second", .submit = second_submit, .done = second_is_done };
    return hosts_filter(&ops, lower);
}

/* Two hosts join; 'done' is called for what the second one does until it returns 1.  An error is what that host is told. */
static void
two_join_on(struct hosts *hosts, const struct memory_options *array, int (*done)(struct lockspace *ls, struct filter_io *io))
{
    hosts_open_on(hosts, LOCK_BY_CAW, 1, array);
    first = host_join(hosts, 0);
    second = &hosts->host[1];
    second_done = done;
    hosts->wrap = second_open;
    host_join(hosts, 1);
    hosts->wrap = NULL;
}

static void
two_join(struct hosts *hosts, int (*done)(struct lockspace *ls, struct filter_io *io))
{
    two_join_on(hosts, &(struct memory_options){ 0 }, done);
}

/* Another host preempts a key that has just been registered: it began to fence the life before, and leaves this one alone. */
static int
preempt_at_first_beat(struct lockspace *ls, struct filter_io *io)
{
    if (io->lower.op != LUN_WRITE || io->lower.offset != HOSTS_BEAT_AT + LOCK_PLACE_BYTES)
        return 0;
    atomic_fetch_add(&ls->resets, 1);       /* its sessions are new, of which the array tells */
    assert_int_equal(ls_fence_forget(first->ls, ls->key, ls_fence_wait), 0);
    return 1;
}

static void
test_key_is_preempted_while_joining(void **unused)
{
    (void)unused;
    struct hosts hosts;
    two_join(&hosts, preempt_at_first_beat);
    assert_null(second_done);
    assert_int_equal(host_write(second, 1), 0);
    assert_int_equal(second->lost, 0);
    hosts_close(&hosts);
}

/* Who recovers lists the keys just while the heartbeat has another one in the place of ours (stray.c), and hears of it when all is over. */
static int
list_without_ours(struct lockspace *ls, struct filter_io *io)
{
    struct lun_pr *pr = io->lower.pr;
    if (io->lower.op != LUN_PR_READ_KEYS || pr->keys != ls->recover_keys)
        return 0;
    for (unsigned i = 0; i < pr->key_count; i++)
        pr->keys[i] ^= pr->keys[i] == ls->key ? 0x8000 : 0;
    return 1;
}

static void
test_own_key_is_away_for_a_moment(void **unused)
{
    (void)unused;
    struct hosts hosts;
    two_join(&hosts, list_without_ours);
    struct lock_host was = lockspace_self(first->ls);
    wait_for(&second->joined, 1);
    host_freeze(first);
    host_silent(first, true);
    assert_true(wait_slot_gone(second, was, HOSTS_GUARD_MS));
    assert_null(second_done);
    assert_int_equal(second->lost, 0);
    hosts_close(&hosts);
}

/* A path for data is back: the next BEAT does not wait until it is registered. */
static _Atomic unsigned beats;

static int
count_beats_before_register(struct lockspace *ls, struct filter_io *io)
{
    (void)ls;
    beats += io->lower.op == LUN_WRITE && io->lower.offset == HOSTS_BEAT_AT + LOCK_PLACE_BYTES;
    return io->lower.op == LUN_PR_REGISTER;
}

static void
test_beat_comes_before_paths_for_data(void **unused)
{
    (void)unused;
    struct hosts hosts;
    two_join(&hosts, NULL);
    struct lockspace *ls = second->ls;
    ls_beat_stop(ls);
    ls_queue_event_data(ls, LUN_EVENT_PATH_LOST, 0);
    ls_queue_event_data(ls, LUN_EVENT_PATH_BACK, 0);
    second_done = count_beats_before_register;
    ls->stop = false;
    assert_int_equal(ls_beat_start(ls), 0);
    while (second_done)
        clock_sleep_ms(1);
    assert_true(beats > 0);
    hosts_close(&hosts);
}

/* All paths were lost, and a BEAT with them, and are back: that for data (1) waits for the next BEAT, which needs the other (0). */
static int
lose_paths_with_a_beat(struct lockspace *ls, struct filter_io *io)
{
    if (io->lower.op == LUN_PR_REGISTER)
        return io->lower.pr->only_path == 2;
    if (io->lower.op != LUN_WRITE || io->lower.offset != HOSTS_BEAT_AT + LOCK_PLACE_BYTES || beats++ > 0)
        return 0;
    ls_queue_event_data(ls, LUN_EVENT_PATH_LOST, 1);
    ls_queue_event_beat(ls, LUN_EVENT_PATH_LOST, 0);
    ls_queue_event_data(ls, LUN_EVENT_PATH_BACK, 1);
    ls_queue_event_beat(ls, LUN_EVENT_PATH_BACK, 0);
    return BOT_EUNKNOWN;
}

static void
test_next_beat_comes_before_paths_for_data(void **unused)
{
    (void)unused;
    struct hosts hosts;
    two_join(&hosts, NULL);
    beats = 0;
    second_done = lose_paths_with_a_beat;
    while (second_done)
        clock_sleep_ms(1);
    assert_true(beats > 1);
    hosts_close(&hosts);
}

/* The only path for heartbeats is back, and a reset is heard of while it is looked at.  The next BEAT would wait for that path. */
static int
reset_before_register(struct lockspace *ls, struct filter_io *io)
{
    static _Atomic bool was_reset;
    if (io->lower.op == LUN_PR_READ_KEYS && !atomic_exchange(&was_reset, true))
        atomic_fetch_add(&ls->resets, 1);
    return count_beats_before_register(ls, io);
}

static void
test_path_for_beats_is_let_in_at_once(void **unused)
{
    (void)unused;
    struct hosts hosts;
    two_join_on(&hosts, &(struct memory_options){ .volatile_cache = true }, NULL);      /* else nobody cares for resets there */
    struct lockspace *ls = second->ls;
    ls_beat_stop(ls);
    ls_queue_event_beat(ls, LUN_EVENT_PATH_LOST, 0);
    ls_queue_event_beat(ls, LUN_EVENT_PATH_BACK, 0);
    beats = 0;
    second_done = reset_before_register;
    ls->stop = false;
    assert_int_equal(ls_beat_start(ls), 0);
    while (second_done)
        clock_sleep_ms(1);
    assert_int_equal(beats, 0);
    hosts_close(&hosts);
}

/* What is written past the guard ends before a key is registered, and goes on when STATE was read behind it. */
static void
test_writes_past_the_guard(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    hosts.geometry.lease_ms = 30000;
    struct host *a = host_join(&hosts, 0);
    uint64_t before = lockspace_confirmed(a->ls);
    assert_true(before != 0);
    ls_beat_stop(a->ls);
    host_forget_key(a);
    filter_fail_arm(a->fail, FILTER_OP(LUN_READ), 1, true, -EIO);
    a->ls->stop = false;
    assert_int_equal(ls_beat_start(a->ls), 0);
    while (!a->ls->registering || lockspace_confirmed(a->ls) != 0)
        clock_sleep_ms(1);
    clock_sleep_ms(100);
    assert_true(a->ls->registering && atomic_load(&a->ls->confirmed) == 0);
    filter_fail_arm(a->fail, 0, 0, false, 0);
    while (lockspace_confirmed(a->ls) == 0)
        clock_sleep_ms(1);
    assert_true(lockspace_confirmed(a->ls) != before);
    hosts_close(&hosts);

    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &(struct memory_options){ .no_aptpl = true });
    hosts.wrap = hosts_on_a_device;
    a = host_join(&hosts, 0);
    assert_int_equal(host_write(a, 1), 0);
    assert_true(!lockspace_shuts_out(a->ls) && lockspace_confirmed(a->ls) == 0);
    hosts_close(&hosts);
}

/* The kernel's own session: it carries what the guests have written as soon as a key is registered there. */
static struct {
    _Atomic bool holds;                 /* what is written to HOSTS_DATA_AT waits */
    struct filter_io *_Atomic held;
    _Atomic unsigned beats, registers;
    _Atomic bool met;                   /* a key was registered while a write was under way */
    _Atomic bool waits, may_go_on;      /* the next registration does */
    struct lun_io write;
    struct iovec iov[2];
    _Atomic bool written;               /* 'write' has ended */
    _Atomic bool landed, key_stays;     /* it is there in the replay; so is the key of the fenced host */
    _Atomic int refuses;                /* how a registration over one path ends, without being made; 0: it is made */
    _Atomic unsigned refused;
    _Atomic unsigned refuses_after_ms;  /* the next one */
    _Atomic bool without_aptpl;         /* one was not to be kept */
    struct lockspace *_Atomic watched;
    _Atomic bool held_at_beat;          /* its writes were held when a BEAT was sent */
    _Atomic bool no_beats;              /* none goes through */
    _Atomic bool bad_state;             /* the next look at STATE meets a medium error */
    _Atomic bool keeps_keys;            /* the key is registered over a path that is back; else the array says that it is not */
    _Atomic uint32_t late, late_next;   /* lun_late_keys(); the same once a registration was refused */
    _Atomic unsigned beats_once;
} kernel;

/* Whether 'io' has ended here. */
static bool
kernel_refuses(struct filter_io *io)
{
    const struct lun_io *lower = &io->lower;
    bool one_path = lower->op == LUN_PR_REGISTER && lower->pr->only_path != 0;
    bool look = lower->op == LUN_READ && lower->offset == HOSTS_STATE_AT && lower->iov[0].iov_len <= 512;
    int error = one_path ? kernel.refuses : 0;
    if (lower->op == LUN_WRITE && lower->offset == HOSTS_BEAT_AT && kernel.no_beats)
        error = -EIO;
    if (one_path && lower->pr->old_key != 0 && !kernel.keeps_keys) {
        filter_finish(io, BOT_ERESERVED);
        return true;
    }
    if (look && atomic_exchange(&kernel.bad_state, false))
        error = BOT_EMEDIUM;
    if (error == 0)
        return false;
    if (one_path)
        clock_sleep_ms(atomic_exchange(&kernel.refuses_after_ms, 0));
    kernel.late |= atomic_exchange(&kernel.late_next, 0);
    kernel.refused += one_path;
    kernel.without_aptpl = kernel.without_aptpl || (one_path && !lower->pr->aptpl);
    filter_finish(io, error);
    return true;
}

static void
kernel_submit(struct filter *filter, struct filter_io *io)
{
    const struct lun_io *lower = &io->lower;
    (void)filter;
    if (lower->op == LUN_WRITE && lower->offset == HOSTS_BEAT_AT) {
        const struct lockspace *watched = kernel.watched;
        kernel.held_at_beat = kernel.held_at_beat || (watched && watched->registering);
        kernel.beats++;
        kernel.beats_once += lower->once;
    }
    if (kernel_refuses(io))
        return;
    if (lower->op == LUN_PR_REGISTER && lower->pr->new_key != 0 && lower->pr->old_key == 0) {
        kernel.met = kernel.met || kernel.held;
        kernel.registers++;
        while (kernel.waits && !kernel.may_go_on)
            clock_sleep_ms(1);
    }
    if (kernel.holds && lun_op_writes(lower->op) && lower->offset == HOSTS_DATA_AT)
        kernel.held = io;
    else
        filter_pass(io);
}

static void
kernel_write_done(struct lun_io *io, int result)
{
    (void)io, (void)result;
    kernel.written = true;
}

/* A guest writes; or a block is unmapped, or compared and written. */
static void
kernel_write(struct lockspace *ls, enum lun_op op)
{
    static uint8_t block[512] = { 77 };
    kernel.iov[0] = kernel.iov[1] = (struct iovec){ block, sizeof block };
    kernel.write = (struct lun_io){ .op = op, .offset = HOSTS_DATA_AT, .length = sizeof block, .iov = kernel.iov,
                                    .iovcnt = op == LUN_CAW ? 2 : 1, .done = kernel_write_done };
    kernel.written = false;
    lun_submit(lockspace_queue(ls), &kernel.write);
}

static int
kernel_done(struct filter *filter, struct filter_io *io, int result)
{
    (void)filter;
    if (kernel.waits && io->lower.op == LUN_PR_REGISTER && result >= 0) {
        kernel.waits = false;
        kernel_write(first->ls, LUN_WRITE);     /* before anybody has read STATE */
    }
    return result;
}

static uint32_t
kernel_late_keys(struct lun_queue *queue)
{
    (void)queue;
    return kernel.late;
}

static struct lun *
kernel_open(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "kernel", .submit = kernel_submit, .done = kernel_done };
    static struct lun_ops lun_ops;
    struct lun *lun = hosts_filter(&ops, hosts_on_a_device(lower));
    lun_ops = *lun->ops;
    lun_ops.late_keys = kernel_late_keys;
    lun->ops = &lun_ops;
    return lun;
}

static struct host *
kernel_join(struct hosts *hosts)
{
    hosts_open(hosts, LOCK_BY_CAW, 1);
    hosts->wrap = kernel_open;
    hosts->geometry.lease_ms = 30000;
    return host_join(hosts, 0);
}

static void
path_comes_back(struct host *host)
{
    ls_queue_event_data(host->ls, LUN_EVENT_PATH_LOST, 0);
    ls_queue_event_data(host->ls, LUN_EVENT_PATH_BACK, 0);
}

/* Until it is let go on. */
static void
kernel_holds(struct host *host, enum lun_op op)
{
    kernel.holds = true;
    kernel_write(host->ls, op);
    while (!kernel.held)
        clock_sleep_ms(1);
}

static void
kernel_goes_on(void)
{
    struct filter_io *held = kernel.held;
    kernel.holds = false;
    kernel.held = NULL;
    filter_pass(held);
}

static void
no_key_while_under_way(enum lun_op op)
{
    struct hosts hosts;
    struct host *a = kernel_join(&hosts);
    kernel_holds(a, op);
    unsigned before = kernel.registers;
    path_comes_back(a);
    wait_for(&kernel.beats, kernel.beats + 10);         /* it goes on beating meanwhile */
    kernel_goes_on();
    wait_for(&kernel.registers, before + 1);
    assert_false(kernel.met);
    assert_int_equal(host_write(a, 1), 0);
    assert_true(kernel.written);
    assert_int_equal(a->lost, 0);
    hosts_close(&hosts);
}

/* What the kernel has of ours it would send over the path that is back. */
static void
test_no_key_while_the_kernel_writes(void **unused)
{
    (void)unused;
    no_key_while_under_way(LUN_WRITE);
}

/* It is many commands, and the next one may take that path. */
static void
test_no_key_while_something_is_unmapped(void **unused)
{
    (void)unused;
    no_key_while_under_way(LUN_UNMAP);
}

/* A compare-and-write goes over a path that lun/ has chosen, and may wait until just this one is registered. */
static void
test_key_while_a_command_waits(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct host *a = kernel_join(&hosts);
    kernel_holds(a, LUN_CAW);
    unsigned before = kernel.registers;
    path_comes_back(a);
    wait_for(&kernel.registers, before + 1);
    kernel_goes_on();
    assert_int_equal(host_write(a, 1), 0);
    hosts_close(&hosts);
}

/* Mostly the array has kept the key over a path that is back: then nothing has to wait. */
static void
test_a_kept_key_stops_no_writes(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct host *a = kernel_join(&hosts);
    kernel.keeps_keys = true;
    kernel_holds(a, LUN_WRITE);
    kernel.watched = a->ls;
    kernel.held_at_beat = false;
    unsigned before = kernel.registers;
    path_comes_back(a);
    while (a->ls->paths_down[0] || a->ls->paths_back[0])
        clock_sleep_ms(1);
    assert_int_equal(kernel.registers, before);
    assert_false(kernel.held_at_beat);
    kernel.watched = NULL;
    kernel.keeps_keys = false;
    kernel_goes_on();
    assert_int_equal(host_write(a, 1), 0);
    hosts_close(&hosts);
}

/* A path falls silent while it is registered, and the kernel keeps that.  What is written waits until it has let go of it; BEATs go over a path
 * that is registered. */
static void
test_writes_wait_for_a_late_key(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct host *a = kernel_join(&hosts);
    kernel.refused = kernel.beats_once = 0;
    kernel.refuses = BOT_EUNKNOWN;
    kernel.late_next = 1;
    path_comes_back(a);
    wait_for(&kernel.refused, 1);
    kernel.refuses = 0;
    kernel_write(a->ls, LUN_WRITE);
    wait_for(&kernel.beats_once, 10);
    assert_false(kernel.written);
    assert_true(a->ls->registering);
    unsigned before = kernel.registers;
    kernel.late = 0;
    while (!kernel.written)
        clock_sleep_ms(1);
    wait_for(&kernel.registers, before + 1);        /* over that path, once more */
    assert_int_equal(a->lost, 0);
    hosts_close(&hosts);
}

/* A host stands still before it registers over a path that is back, and is fenced meanwhile.  When it goes on its guests' writes would land
 * in the replay. */
static int
replay_while_a_path_is_registered(void *arg, unsigned slot, const struct lock_slot_info *info)
{
    struct host *host = arg;
    uint64_t keys[LUN_PR_KEYS_MAX], key = first->ls->key;
    uint8_t block[512];
    (void)slot;
    (void)info;
    kernel.may_go_on = true;
    wait_for(&first->lost, 1);
    while (!kernel.written)
        clock_sleep_ms(1);
    int r = lun_read(host->ls->data, HOSTS_DATA_AT, block, sizeof block);
    kernel.landed = r < 0 || block[0] != 1;
    int count = ls_fence_keys(host->ls, keys, ls_fence_wait);
    kernel.key_stays = count < 0;
    for (int i = 0; i < count; i++)
        kernel.key_stays = kernel.key_stays || keys[i] == key;
    return 0;
}

static void
test_fenced_while_a_path_is_registered(void **unused)
{
    (void)unused;
    struct hosts hosts;
    first = kernel_join(&hosts);
    struct host *b = host_join(&hosts, 1);
    struct lock_host was = lockspace_self(first->ls);
    assert_int_equal(host_write(first, 1), 0);
    wait_for(&b->joined, 1);
    unsigned before = kernel.registers;
    kernel.waits = true;
    path_comes_back(first);
    wait_for(&kernel.registers, before + 1);
    hosts.on_replay = replay_while_a_path_is_registered;
    assert_int_equal(lockspace_force(b->ls, was.slot, was.generation), 0);
    assert_true(wait_slot_gone(b, was, HOSTS_GUARD_MS));
    assert_int_equal(b->replays, 1);
    assert_false(kernel.landed);
    assert_false(kernel.key_stays);
    hosts_close(&hosts);
}

/* The same over sessions of our own. */
static struct lun *
session_open(struct lun *lower)
{
    struct lun *lun = kernel_open(lower);
    lun->info.reach = LUN_REACH_ISCSI;
    return lun;
}

static struct host *
join_with_long_times(struct hosts *hosts, struct lun *(*wrap)(struct lun *memory))
{
    hosts_open(hosts, LOCK_BY_CAW, 1);
    hosts->wrap = wrap;
    hosts->geometry.suspect_ms = 20000;
    hosts->geometry.lease_ms = 45000;
    return host_join(hosts, 0);
}

/* A path is up, and the array takes no key over it: its controller is "unavailable".  Or it is lost again, or says nothing.  Writes go on over the
 * others, and the array is not asked with each heartbeat, as long as these go through. */
static void
test_no_key_is_taken_over_a_path(void **unused)
{
    static const int errors[] = { -EBUSY, -ENODEV, BOT_EUNKNOWN };
    (void)unused;
    for (unsigned i = 0; i < 2 * ARRAY_SIZE(errors); i++) {
        struct hosts hosts;
        struct host *a = join_with_long_times(&hosts, i % 2 ? session_open : kernel_open);
        kernel.refused = 0;
        kernel.refuses = errors[i / 2];
        kernel.refuses_after_ms = 200;      /* the longer it takes, the longer is the pause */
        kernel.watched = a->ls;
        path_comes_back(a);
        wait_for(&kernel.refused, 1);
        wait_for(&kernel.beats, kernel.beats + 10);
        kernel.watched = NULL;
        assert_false(kernel.held_at_beat);
        assert_int_equal(host_write(a, 1), 0);
        if (errors[i / 2] != BOT_EUNKNOWN)
            assert_int_equal(kernel.refused, 1);
        kernel.no_beats = true;
        wait_for(&kernel.beats, kernel.beats + 10);
        assert_true(kernel.refused > 1);
        kernel.no_beats = false;
        kernel.refuses = 0;
        ls_queue_event_data(a->ls, LUN_EVENT_PATH_BACK, 0);     /* heard of anew: at once */
        unsigned last = kernel.beats + 200;
        while ((a->ls->paths_down[0] || a->ls->paths_back[0]) && kernel.beats < last)
            clock_sleep_ms(1);
        assert_true(kernel.beats < last);
        assert_int_equal(a->lost, 0);
        hosts_close(&hosts);
    }
}

/* A path that is lost again before it was looked at has to be told to be back first. */
static void
test_path_is_lost_again(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct host *a = join_with_long_times(&hosts, session_open);
    ls_beat_stop(a->ls);
    unsigned before = kernel.registers;
    path_comes_back(a);
    ls_queue_event_data(a->ls, LUN_EVENT_PATH_LOST, 0);
    a->ls->stop = false;
    assert_int_equal(ls_beat_start(a->ls), 0);
    wait_for(&kernel.beats, kernel.beats + 10);
    assert_int_equal(kernel.registers, before);
    assert_int_equal(a->ls->paths_down[0], 1);
    ls_queue_event_data(a->ls, LUN_EVENT_PATH_BACK, 0);
    wait_for(&kernel.registers, before + 1);
    hosts_close(&hosts);
}

/* That the array is not ready for a registration does not mean that it could not keep one over a loss of power. */
static void
test_registration_stays_one_to_be_kept(void **unused)
{
    static const int errors[] = { -EBUSY, BOT_EATTENTION };
    (void)unused;
    for (unsigned i = 0; i < ARRAY_SIZE(errors); i++) {
        struct hosts hosts;
        struct host *a = join_with_long_times(&hosts, session_open);
        kernel.refused = 0;
        kernel.refuses = errors[i];
        path_comes_back(a);
        wait_for(&kernel.refused, 1);
        wait_for(&kernel.beats, kernel.beats + 2);
        kernel.refuses = 0;
        assert_false(kernel.without_aptpl);
        hosts_close(&hosts);
    }
}

/* A medium error on the own STATE, once: it is read again, and the path that is back is used. */
static void
test_medium_error_costs_no_path(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct host *a = join_with_long_times(&hosts, session_open);
    unsigned before = kernel.registers;
    kernel.bad_state = true;
    path_comes_back(a);
    wait_for(&kernel.registers, before + 1);
    assert_false(kernel.bad_state);
    hosts_close(&hosts);
}

/* The same behind registrations that were lost and made anew. */
static void
test_medium_error_costs_no_rights(void **unused)
{
    (void)unused;
    struct hosts hosts;
    struct host *a = join_with_long_times(&hosts, session_open);
    kernel.bad_state = true;
    host_forget_key(a);
    while (kernel.bad_state)
        clock_sleep_ms(1);
    assert_int_equal(host_write(a, 1), 0);
    assert_int_equal(a->lost, 0);
    hosts_close(&hosts);
}

/* A path that will not come back is none that is waited for. */
static void
test_path_is_removed(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = hosts_on_a_device;
    struct host *a = host_join(&hosts, 0);
    for (unsigned which = 0; which < 2; which++) {
        void (*event)(void *arg, enum lun_event event, unsigned path) = which == 0 ? ls_queue_event_data : ls_queue_event_beat;
        event(a->ls, LUN_EVENT_PATH_LOST, 3);
        assert_true(lockspace_confirmed(a->ls) == 0);
        event(a->ls, LUN_EVENT_PATH_REMOVED, 3);
    }
    for (uint64_t until_ms = clock_now_ms() + HOSTS_GUARD_MS; lockspace_confirmed(a->ls) == 0 && clock_now_ms() < until_ms;)
        clock_sleep_ms(1);
    assert_true(lockspace_confirmed(a->ls) != 0);
    assert_int_equal(host_write(a, 1), 0);
    assert_false(a->ls->registering);
    hosts_close(&hosts);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fenced_are_back),
        cmocka_unit_test(test_victim_is_back_before_it_is_remembered),
        cmocka_unit_test(test_leave_in_a_replay_that_waits),
        cmocka_unit_test(test_own_change_with_an_open_outcome),
        cmocka_unit_test(test_path_is_lost_while_joining),
        cmocka_unit_test(test_no_beat_after_half_a_registration),
        cmocka_unit_test(test_key_is_preempted_while_joining),
        cmocka_unit_test(test_own_key_is_away_for_a_moment),
        cmocka_unit_test(test_beat_comes_before_paths_for_data),
        cmocka_unit_test(test_next_beat_comes_before_paths_for_data),
        cmocka_unit_test(test_path_for_beats_is_let_in_at_once),
        cmocka_unit_test(test_writes_past_the_guard),
        cmocka_unit_test(test_no_key_while_the_kernel_writes),
        cmocka_unit_test(test_no_key_while_something_is_unmapped),
        cmocka_unit_test(test_key_while_a_command_waits),
        cmocka_unit_test(test_a_kept_key_stops_no_writes),
        cmocka_unit_test(test_writes_wait_for_a_late_key),
        cmocka_unit_test(test_fenced_while_a_path_is_registered),
        cmocka_unit_test(test_no_key_is_taken_over_a_path),
        cmocka_unit_test(test_path_is_lost_again),
        cmocka_unit_test(test_registration_stays_one_to_be_kept),
        cmocka_unit_test(test_medium_error_costs_no_path),
        cmocka_unit_test(test_medium_error_costs_no_rights),
        cmocka_unit_test(test_path_is_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
