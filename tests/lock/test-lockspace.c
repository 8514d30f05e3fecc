/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Hosts that live, die, freeze and restart on one LUN in memory. */
#include "tests/test.h"

#include "tests/lock/hosts.h"

#include "base/clock.h"
#include "lock/lockspace_private.h"
#include "lun/filter/filter.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#define LOCK0 HOSTS_LOCK(0)

static struct lock_record
must_take(struct host *host, uint64_t address)
{
    struct lock_record record;
    int r = lockspace_try(host->ls, address, LOCK_EXCLUSIVE, NULL, &record);
    if (r < 0)
        fail_msg("host %u cannot take %llx: %s", host->number, (unsigned long long)address, bot_strerror(r));
    return record;
}

static uint8_t
data_byte(struct host *host)
{
    uint8_t block[512];
    assert_int_equal(lun_read(lockspace_queue(host->ls), HOSTS_DATA_AT, block, sizeof block), 0);
    return block[0];
}

static void
test_join_and_leave(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(lockspace_self(a->ls).slot, 0);
    assert_int_equal(lockspace_self(a->ls).generation, 1);
    assert_int_equal(lockspace_self(b->ls).slot, 1);
    wait_for(&a->joined, 1);
    struct lock_slot_info info[HOSTS_SLOTS];
    assert_int_equal(lockspace_slots(a->ls, info, HOSTS_SLOTS), HOSTS_SLOTS);
    assert_true(info[0].mine && !info[1].mine);
    assert_int_equal(info[1].state, LOCK_SLOT_ACTIVE);
    assert_int_equal(info[2].state, LOCK_SLOT_FREE);
    assert_int_equal(info[1].host_uuid[0], 2);
    assert_true(lockspace_is_alive(a->ls, lockspace_self(b->ls)));
    assert_int_equal(lockspace_set_journal(b->ls, 4096, 8192), 0);
    struct lock_host was_b = lockspace_self(b->ls);
    host_leave(b);
    assert_true(wait_slot_gone(a, was_b, HOSTS_GUARD_MS));
    wait_for(&a->left, 1);
    assert_false(lockspace_is_alive(a->ls, was_b));
    b = host_join(&hosts, 1);
    assert_int_equal(lockspace_self(b->ls).slot, 1);            /* the one it had before */
    assert_int_equal(lockspace_self(b->ls).generation, 2);
    assert_int_equal(lockspace_slots(b->ls, info, HOSTS_SLOTS), HOSTS_SLOTS);
    assert_true(info[1].journal_offset == 4096 && info[1].journal_bytes == 8192);
    assert_int_equal(a->lost + b->lost, 0);
    hosts_close(&hosts);
}

static void
test_slots_run_out(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[200];
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    for (unsigned i = 0; i < HOSTS_SLOTS; i++)
        host_join(&hosts, i);
    assert_int_equal(host_try_join(&hosts, HOSTS_SLOTS, false, why, sizeof why), BOT_ENOSLOT);
    assert_non_null(strstr(why, "in use"));
    hosts_close(&hosts);
}

static void
test_take_and_release(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 2);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_record mine = must_take(a, LOCK0), seen;
    assert_int_equal(lockspace_try(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &seen), BOT_ELOCKED);
    assert_true(lock_host_equal(seen.owner, lockspace_self(a->ls)));
    assert_int_equal(lockspace_wait_readable(b->ls, LOCK0, 0, &seen), BOT_ELOCKED);
    assert_int_equal(lockspace_release(a->ls, &mine), 0);
    assert_int_equal(lockspace_wait_readable(b->ls, LOCK0, 0, &seen), 0);
    assert_int_equal(lockspace_try(b->ls, LOCK0, LOCK_EXCLUSIVE, &mine, &seen), 0);
    assert_int_equal(seen.sequence, 4);
    uint8_t app[LOCK_APP_BYTES] = { 9 };
    assert_int_equal(lockspace_update(b->ls, &seen, app, 0), 0);
    assert_int_equal(lockspace_read(a->ls, LOCK0, &mine), 0);
    assert_true(mine.app[0] == 9 && mine.sequence == 4);
    struct lock_record fresh;
    lock_record_init(&fresh, HOSTS_LOCK(2), LOCK_KIND_INODE);
    assert_int_equal(lockspace_format(a->ls, &fresh), 0);
    assert_int_equal(lockspace_read(b->ls, HOSTS_LOCK(2), &fresh), 0);
    assert_int_equal(fresh.kind, LOCK_KIND_INODE);
    static uint8_t place[LOCK_PLACE_BYTES] __attribute__((aligned(4096)));
    lockspace_record_new(a->ls, HOSTS_LOCK(3), LOCK_KIND_INODE, &fresh);        /* written with its owner in it, as if taken */
    lock_record_encode(&fresh, place);
    assert_int_equal(lun_write(lockspace_queue(a->ls), HOSTS_LOCK(3), place, sizeof place, true), 0);
    assert_int_equal(lockspace_try(b->ls, HOSTS_LOCK(3), LOCK_EXCLUSIVE, NULL, &seen), BOT_ELOCKED);
    assert_int_equal(lockspace_release(a->ls, &fresh), 0);
    assert_int_equal(lockspace_try(b->ls, HOSTS_LOCK(3), LOCK_EXCLUSIVE, NULL, &seen), 0);
    hosts_close(&hosts);
}

static void
test_asking(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_record mine = must_take(a, LOCK0), got;
    unsigned asked = 0;
    for (uint64_t until_ms = clock_now_ms() + HOSTS_GUARD_MS; a->wanted == 0 && clock_now_ms() < until_ms; asked++)
        assert_int_equal(lockspace_take(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, 100, &got), BOT_ELOCKED);
    assert_int_equal(b->hints, asked);
    wait_for(&a->wanted, 1);                        /* through the BEAT */
    assert_true(a->wanted_address == LOCK0);
    assert_int_equal(lockspace_release(a->ls, &mine), 0);
    assert_int_equal(lockspace_take(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, HOSTS_GUARD_MS, &got), 0);
    assert_true(lock_record_is_held_by(&got, lockspace_self(b->ls)));
    hosts_close(&hosts);
}

static void
test_dead_host_is_recovered(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1), *c = host_join(&hosts, 2);
    must_take(a, LOCK0);
    struct lock_host was_a = lockspace_self(a->ls);
    struct lock_record record;
    wait_for(&b->joined, 2);
    assert_int_equal(lockspace_recover(b->ls, was_a.slot, was_a.generation, 1000), BOT_EREFUSED);   /* it lives */
    host_freeze(a);
    host_silent(a, true);
    uint64_t start_ms = clock_now_ms();
    int r = lockspace_take(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, HOSTS_GUARD_MS, &record);
    assert_int_equal(r, 0);
    assert_true(clock_now_ms() - start_ms >= hosts.geometry.suspect_ms - 2 * hosts.geometry.beat_interval_ms);
    assert_true(wait_slot_gone(c, was_a, HOSTS_GUARD_MS));
    assert_int_equal(hosts.replays_of[0], 1);
    assert_int_equal(b->recovered + c->recovered, 1);
    assert_int_equal(b->fenced + c->fenced, 1);
    assert_int_equal(b->lost + c->lost, 0);
    /* The dead wakes up: told once, and nothing of it gets through. */
    assert_int_equal(host_write(b, 7), 0);
    host_thaw(a);
    wait_for(&a->lost, 1);
    assert_true(host_write(a, 66) < 0);
    clock_sleep_ms(100);
    assert_int_equal(a->lost, 1);
    assert_int_equal(data_byte(b), 7);
    hosts_close(&hosts);
}

static void
test_dead_without_a_word_of_the_network(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    must_take(a, LOCK0);
    struct lock_record record;
    wait_for(&b->joined, 1);
    host_freeze(a);
    uint64_t start_ms = clock_now_ms();
    assert_int_equal(lockspace_take(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, HOSTS_GUARD_MS, &record), 0);
    assert_true(clock_now_ms() - start_ms >= hosts.geometry.lease_ms);          /* not before its lease is over */
    hosts_close(&hosts);
}

static void
store_result(struct lun_io *io, int result)
{
    atomic_store((_Atomic int *)io->arg, result);
}

static void
test_frozen_writes_do_not_land(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was_a = lockspace_self(a->ls);
    wait_for(&b->joined, 1);
    assert_int_equal(host_write(a, 1), 0);
    /* A write passes the guard and hangs below it, as in a host that is stopped just there. */
    host_freeze(a);
    uint8_t block[512];
    memset(block, 66, sizeof block);
    struct iovec iov = { block, sizeof block };
    struct lun_io io = { .op = LUN_WRITE, .offset = HOSTS_DATA_AT, .iov = &iov, .iovcnt = 1 };
    _Atomic int result = 1;
    io.arg = (void *)&result;
    io.done = store_result;
    lun_submit(lockspace_queue(a->ls), &io);
    host_silent(a, true);
    assert_true(wait_slot_gone(b, was_a, HOSTS_GUARD_MS));
    assert_int_equal(host_write(b, 7), 0);
    host_thaw(a);
    while (result == 1)
        clock_sleep_ms(1);
    assert_true(result < 0);
    wait_for(&a->lost, 1);
    assert_int_equal(data_byte(b), 7);
    hosts_close(&hosts);
}

static void
test_one_daemon_per_host(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[200];
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0);
    struct host keep = *a;
    a->ls = NULL;
    assert_int_equal(host_try_join(&hosts, 0, false, why, sizeof why), -EBUSY);
    assert_non_null(strstr(why, "already"));
    /* The same uuid on another machine: no claim keeps it out, but the BEAT moves. */
    close(keep.ls->claim_fd);
    keep.ls->claim_fd = -1;
    assert_int_equal(host_try_join(&hosts, 0, false, why, sizeof why), BOT_EIDENTITY);
    assert_non_null(strstr(why, "uuid"));
    a->ls = keep.ls;
    a->freeze = keep.freeze;
    hosts_close(&hosts);
}

static void
test_restarted_daemon_goes_on(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 2);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    wait_for(&b->joined, 1);
    struct lock_record mine = must_take(a, LOCK0), seen;
    assert_int_equal(lockspace_set_journal(a->ls, 8192, 4096), 0);
    struct lock_host was = lockspace_self(a->ls);
    struct lockspace *old = host_abandon(a);
    host_join(&hosts, 0);
    assert_true(lock_host_equal(lockspace_self(a->ls), was));
    assert_int_equal(lockspace_incarnation(a->ls), 2);
    assert_int_equal(a->replays, 1);
    assert_int_equal(a->replayed_slot, was.slot);
    assert_int_equal(b->replays, 0);
    assert_int_equal(lockspace_try(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &seen), BOT_ELOCKED);
    assert_int_equal(lockspace_release(a->ls, &mine), 0);       /* the locks of before are still ours */
    assert_int_equal(lockspace_try(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &seen), 0);
    clock_sleep_ms(2 * hosts.geometry.lease_ms);
    assert_int_equal(lockspace_check(a->ls), 0);
    assert_int_equal(lockspace_check(old), BOT_ELEASE);         /* the frozen one never writes again */
    hosts_close(&hosts);
}

/* Who could not empty its journal ends without leaving: its next life finds slot, locks and journal as they were. */
static void
test_abandoned_slot_is_taken_over(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0);
    struct lock_record mine = must_take(a, LOCK0);
    struct lock_host was = lockspace_self(a->ls);
    lockspace_abandon(a->ls);
    a->ls = NULL;
    lun_close(a->freeze);
    host_join(&hosts, 0);
    assert_true(lock_host_equal(lockspace_self(a->ls), was));
    assert_int_equal(a->replays, 1);
    assert_int_equal(lockspace_release(a->ls, &mine), 0);
    hosts_close(&hosts);
}

static void
test_read_only(void **unused)
{
    (void)unused;
    struct hosts hosts;
    char why[200];
    struct lock_record record;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = &hosts.host[1];
    must_take(a, LOCK0);
    uint64_t before = memory_store_changes(hosts.store);
    assert_int_equal(host_try_join(&hosts, 1, true, why, sizeof why), 0);
    assert_int_equal(lockspace_read(b->ls, LOCK0, &record), 0);
    assert_true(lock_host_equal(record.owner, lockspace_self(a->ls)));
    assert_true(lockspace_is_alive(b->ls, record.owner));
    assert_int_equal(host_write(b, 3), -EROFS);
    assert_int_equal(lockspace_check(b->ls), -EROFS);
    assert_int_equal(lockspace_self(b->ls).slot, LOCK_SLOT_NONE);
    (void)before;
    host_leave(b);
    assert_int_equal(a->joined, 0);
    hosts_close(&hosts);
}

static void
test_lease_runs_out(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0);
    assert_int_equal(host_write(a, 1), 0);
    host_freeze(a);
    wait_for(&a->lost, 1);              /* told while its heartbeat hangs */
    assert_int_equal(a->lost_error, BOT_ELEASE);
    assert_int_equal(lockspace_check(a->ls), BOT_ELEASE);
    host_thaw(a);
    assert_int_equal(host_write(a, 66), BOT_ELEASE);
    clock_sleep_ms(200);
    assert_int_equal(lockspace_check(a->ls), BOT_ELEASE);       /* for ever */
    assert_int_equal(a->lost, 1);
    host_leave(a);
    a = host_join(&hosts, 0);           /* and it may come back, as what it was, after a look at its journal */
    assert_int_equal(a->replays, 1);
    assert_int_equal(data_byte(a), 1);
    hosts_close(&hosts);
}

static void
test_lun_away_for_all(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *all[3];
    for (unsigned i = 0; i < 3; i++)
        all[i] = host_join(&hosts, i);
    wait_for(&all[0]->joined, 2);
    for (unsigned i = 0; i < 3; i++)
        host_silent(all[i], true);
    for (unsigned i = 0; i < 3; i++)
        host_freeze(all[i]);
    clock_sleep_ms(hosts.geometry.suspect_ms + 200);
    for (unsigned i = 0; i < 3; i++)
        host_thaw(all[i]);
    clock_sleep_ms(hosts.geometry.suspect_ms + 100);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(lockspace_check(all[i]->ls), 0);       /* nobody is fenced */
        assert_int_equal(all[i]->recovered + all[i]->lost, 0);
    }
    hosts_close(&hosts);
}

static void
test_recoverer_dies_half_way(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 2);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1), *c = host_join(&hosts, 2);
    struct lock_host was_a = lockspace_self(a->ls), was_b = lockspace_self(b->ls);
    struct lock_record record;
    wait_for(&c->joined, 2);
    must_take(a, LOCK0);
    b->replay_ms = 1500;                /* it will die in here */
    host_freeze(a);
    lockspace_network(b->ls, a->uuid, LOCKSPACE_SILENT);        /* c must not be faster */
    wait_for(&b->fenced, 1);
    host_freeze(b);
    host_silent(b, true);
    assert_true(wait_slot_gone(c, was_b, HOSTS_GUARD_MS));
    assert_true(wait_slot_gone(c, was_a, HOSTS_GUARD_MS));
    assert_int_equal(c->recovered, 2);
    assert_int_equal(c->replays, 2);
    assert_int_equal(lockspace_try(c->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &record), 0);
    host_thaw(a);
    host_thaw(b);
    wait_for(&a->lost, 1);
    wait_for(&b->lost, 1);
    clock_sleep_ms(200);
    assert_true(lockspace_is_alive(c->ls, lockspace_self(c->ls)));
    hosts_close(&hosts);
}

static void
test_replay_that_fails_is_tried_again(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was_a = lockspace_self(a->ls);
    wait_for(&b->joined, 1);
    b->replay_result = -EIO;
    host_freeze(a);
    host_silent(a, true);
    wait_for(&b->replays, 2);
    struct lock_slot_info info[HOSTS_SLOTS];
    assert_int_equal(lockspace_slots(b->ls, info, HOSTS_SLOTS), HOSTS_SLOTS);
    assert_int_equal(info[0].state, LOCK_SLOT_RECOVERING);
    b->replay_result = 0;
    assert_int_equal(lockspace_recover(b->ls, was_a.slot, was_a.generation, HOSTS_GUARD_MS), 0);
    assert_int_equal(hosts.replays_of[0], 1);
    hosts_close(&hosts);
}

/* Fenced by the array: the next write tells, once. */
static void
test_conflict_on_a_write(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(ls_fence_preempt(b->ls, a->ls->key, true), 0);
    int r = 0;
    for (unsigned i = 0; i < 1000 && r == 0; i++)
        r = host_write(a, 66);
    assert_int_equal(r, BOT_EFENCED);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EFENCED);
    assert_int_equal(lockspace_check(b->ls), 0);
    hosts_close(&hosts);
}

static void
test_hand_over(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_record s = must_take(a, LOCK0), d;
    wait_for(&a->joined, 1);
    assert_int_equal(lockspace_accept(b->ls, LOCK0, &d), BOT_ESTALE);
    assert_int_equal(lockspace_grant(a->ls, &s, lockspace_self(b->ls)), 0);
    assert_int_equal(lockspace_take_back(a->ls, &s), BOT_ELOCKED);
    assert_int_equal(lockspace_accept(b->ls, LOCK0, &d), 0);
    assert_true(lock_record_is_held_by(&d, lockspace_self(b->ls)));
    assert_int_equal(lockspace_take_back(a->ls, &s), BOT_ESTALE);
    assert_int_equal(lockspace_grant(b->ls, &d, lockspace_self(a->ls)), 0);
    assert_int_equal(lockspace_return(a->ls, LOCK0, &s), 0);
    assert_int_equal(lockspace_take_back(b->ls, &d), 0);
    hosts_close(&hosts);
}

/* Either side of a hand-over dies after each of its steps; a third host, or the other side, finishes it. */
static void
test_hand_over_and_death(void **unused)
{
    (void)unused;
    for (unsigned round = 0; round < 6; round++) {
        struct hosts hosts;
        hosts_open(&hosts, LOCK_BY_CAW, 1);
        struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1), *c = host_join(&hosts, 2);
        struct lock_record s = must_take(a, LOCK0), d, e;
        wait_for(&a->joined, 2);
        wait_for(&c->joined, 2);
        bool source_dies = round % 2;
        unsigned step = round / 2;      /* 0: granted; 1: returned; 2: accepted */
        assert_int_equal(lockspace_grant(a->ls, &s, lockspace_self(b->ls)), 0);
        if (step == 1)
            assert_int_equal(lockspace_return(b->ls, LOCK0, &d), 0);
        if (step == 2)
            assert_int_equal(lockspace_accept(b->ls, LOCK0, &d), 0);
        struct host *dies = source_dies ? a : b, *lives = source_dies ? b : a;
        struct lock_host dead = lockspace_self(dies->ls);
        host_freeze(dies);
        host_silent(dies, true);
        assert_true(wait_slot_gone(c, dead, HOSTS_GUARD_MS));
        assert_true(wait_slot_gone(lives, dead, HOSTS_GUARD_MS));
        int by_third = lockspace_try(c->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &e);
        bool is_free = (step == 1 && source_dies) || (step == 2 && !source_dies);
        assert_int_equal(by_third, is_free ? 0 : BOT_ELOCKED);
        if (step == 0 && source_dies)
            assert_int_equal(lockspace_accept(b->ls, LOCK0, &d), 0);
        if (step == 0 && !source_dies)
            assert_int_equal(lockspace_take_back(a->ls, &s), 0);
        if (step == 1 && !source_dies)
            assert_int_equal(lockspace_take_back(a->ls, &s), 0);
        host_thaw(dies);
        wait_for(&dies->lost, 1);
        assert_int_equal(c->lost + lives->lost, 0);
        hosts_close(&hosts);
    }
}

/* A host dies at every single operation of taking, updating, releasing: the other can always take the lock afterwards. */
static void
test_death_at_every_operation_of_a_change(void **unused)
{
    (void)unused;
    const unsigned ops = FILTER_OP(LUN_READ) | FILTER_OP(LUN_CAW) | FILTER_OP(LUN_FLUSH);
    for (unsigned op = 0; op < 3; op++) {
        bool finished = false;
        for (uint64_t n = 1; !finished; n++) {
            struct hosts hosts;
            hosts_open(&hosts, LOCK_BY_CAW, 1);
            struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
            struct lock_host was_a = lockspace_self(a->ls);
            struct lock_record record, other;
            wait_for(&b->joined, 1);
            if (op > 0)
                record = must_take(a, LOCK0);
            uint8_t app[LOCK_APP_BYTES] = { 5 };
            filter_fail_arm(a->fail, ops, n, true, -ENODEV);
            int r = op == 0 ? lockspace_try(a->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &record)
                : op == 1 ? lockspace_update(a->ls, &record, app, 0) : lockspace_release(a->ls, &record);
            finished = r == 0 && n > 3;
            host_freeze(a);
            host_silent(a, true);
            assert_true(wait_slot_gone(b, was_a, HOSTS_GUARD_MS));
            assert_int_equal(lockspace_try(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &other), 0);
            if (op == 1 && r == 0)
                assert_int_equal(other.app[0], 5);
            filter_fail_arm(a->fail, 0, 0, false, 0);
            hosts_close(&hosts);
            if (n > 12)
                break;
        }
    }
}

/* A recoverer dies at every single operation of a recovery; the third host finishes. */
static void
test_death_at_every_operation_of_a_recovery(void **unused)
{
    (void)unused;
    const unsigned ops = FILTER_OP(LUN_CAW) | FILTER_OP(LUN_PR_PREEMPT_ABORT);
    for (uint64_t n = 1; n <= 5; n++) {
        struct hosts hosts;
        hosts_open(&hosts, LOCK_BY_CAW, 1);
        hosts.geometry.fence_needs_reset = n % 2;
        struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1), *c = host_join(&hosts, 2);
        struct lock_host was_a = lockspace_self(a->ls), was_b = lockspace_self(b->ls);
        struct lock_record record;
        must_take(a, LOCK0);
        wait_for(&c->joined, 2);
        filter_fail_arm(b->fail, ops, n, true, -EIO);
        host_freeze(a);
        host_silent(a, true);
        clock_sleep_ms(hosts.geometry.suspect_ms + 100);        /* b has begun */
        host_freeze(b);
        host_silent(b, true);
        assert_true(wait_slot_gone(c, was_b, HOSTS_GUARD_MS));
        assert_true(wait_slot_gone(c, was_a, HOSTS_GUARD_MS));
        assert_int_equal(lockspace_try(c->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &record), 0);
        assert_int_equal(c->lost, 0);
        assert_true(hosts.replays_of[0] >= 1);
        filter_fail_arm(b->fail, 0, 0, false, 0);
        hosts_close(&hosts);
    }
}

/* Replies get lost: no outcome stays open. */
static void
test_lost_replies(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_record record;
    for (unsigned i = 0; i < 20; i++) {
        struct host *one = i % 2 ? a : b;
        filter_lose_arm(one->lose, FILTER_OP(LUN_CAW), 1 + i % 2);
        assert_int_equal(lockspace_take(one->ls, LOCK0, LOCK_EXCLUSIVE, NULL, HOSTS_GUARD_MS, &record), 0);
        assert_int_equal(lockspace_release(one->ls, &record), 0);
    }
    filter_lose_arm(a->lose, 0, 0);
    filter_lose_arm(b->lose, 0, 0);
    assert_int_equal(record.sequence, 41);
    hosts_close(&hosts);
}

static bool
reservation_stands(struct host *host, uint8_t type)
{
    struct lun_pr pr = { 0 };
    struct lun_io io = { .op = LUN_PR_READ_RESERVATION, .pr = &pr };
    int r = lun_run(host->ls->beat_queue, &io);
    if (r == BOT_EATTENTION)
        r = lun_run(host->ls->beat_queue, &io);
    assert_int_equal(r, 0);
    return pr.held && pr.type == (enum lun_pr_type)type;
}

static bool
is_registered(struct host *observer, uint64_t key)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .keys = keys };
    struct lun_io io = { .op = LUN_PR_READ_KEYS, .pr = &pr };
    assert_int_equal(lun_run(observer->ls->beat_queue, &io), 0);
    for (unsigned i = 0; i < pr.key_count; i++)
        if (keys[i] == key)
            return true;
    return false;
}

/* Type 5 has one holder; when it leaves, or is fenced, another takes the reservation over by itself.  It stands all the time. */
static void
test_holder_of_type_5_leaves(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.geometry.pr_type = LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1), *c = host_join(&hosts, 2);
    struct lock_host was_b = lockspace_self(b->ls);
    assert_true(reservation_stands(c, 5));
    host_leave(a);
    assert_true(reservation_stands(c, 5));
    for (unsigned i = 0; i < HOSTS_GUARD_MS / 2 && is_registered(c, slot_leave_key(hosts.geometry.volume_key, a->uuid)); i++)
        clock_sleep_ms(2);
    assert_false(is_registered(c, slot_leave_key(hosts.geometry.volume_key, a->uuid)));
    assert_true(reservation_stands(c, 5));
    wait_for(&c->joined, 2);
    host_freeze(b);
    host_silent(b, true);
    assert_true(wait_slot_gone(c, was_b, HOSTS_GUARD_MS));
    assert_true(reservation_stands(c, 5));
    assert_int_equal(host_write(c, 7), 0);
    host_thaw(b);
    wait_for(&b->lost, 1);
    assert_int_equal(c->lost, 0);
    hosts_close(&hosts);
}

/* Everybody leaves while a host that was fenced stands still: what it sent before is refused all the same when it goes on, also
 * after those who joined later have left.  Where nobody was fenced nothing stays at the array. */
static void
leave_alone(uint8_t pr_type, bool fenced)
{
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.geometry.pr_type = pr_type;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1), *c;
    struct lock_host was_b = lockspace_self(b->ls);
    assert_int_equal(host_write(b, 66), 0);
    if (fenced) {
        host_freeze(b);
        host_silent(b, true);
        assert_true(wait_slot_gone(a, was_b, HOSTS_GUARD_MS));
        host_leave(a);
        host_thaw(b);
        wait_for(&b->lost, 1);
        assert_int_equal(host_write_unguarded(b), BOT_ERESERVED);
        a = host_join(&hosts, 0);
        c = host_join(&hosts, 2);
        host_leave(a);
        host_leave(c);
        assert_int_equal(host_write_unguarded(b), BOT_ERESERVED);
        uint8_t block[512];
        assert_int_equal(lun_read(b->ls->data, HOSTS_DATA_AT, block, sizeof block), 0);
        assert_int_equal(block[0], 66);
    } else {
        host_leave(a);
        c = host_join(&hosts, 2);
        assert_false(c->ls->keep_keys);
        assert_false(is_registered(c, slot_key(hosts.geometry.volume_key, 0, 1, 1)));
    }
    hosts_close(&hosts);
}

static void
test_everybody_leaves(void **unused)
{
    (void)unused;
    leave_alone(LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS, true);
    leave_alone(LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY, true);
    leave_alone(LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS, false);
    leave_alone(LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY, false);
}

/* The same when the daemon that fenced it was restarted before it left: what it has to remember stands in its STATE. */
static void
test_restarted_daemon_leaves(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was_b = lockspace_self(b->ls);
    assert_int_equal(host_write(b, 66), 0);
    host_freeze(b);
    host_silent(b, true);
    assert_true(wait_slot_gone(a, was_b, HOSTS_GUARD_MS));
    host_abandon(a);
    a = host_join(&hosts, 0);
    assert_true(a->ls->own.keeps_key);
    host_leave(a);
    host_thaw(b);
    wait_for(&b->lost, 1);
    assert_int_equal(host_write_unguarded(b), BOT_ERESERVED);
    hosts_close(&hosts);
}

/* The array loses power and comes back with what it was asked to keep: nobody loses anything. */
static void
test_array_restarts(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_record record = must_take(a, LOCK0);
    memory_store_crash(hosts.store, MEMORY_CRASH_DROP, 1);
    clock_sleep_ms(200);
    assert_int_equal(lockspace_check(a->ls), 0);
    assert_int_equal(lockspace_check(b->ls), 0);
    assert_true(reservation_stands(a, 7));
    assert_int_equal(lockspace_release(a->ls, &record), 0);
    assert_int_equal(a->lost + b->lost, 0);
    hosts_close(&hosts);
}

/* Somebody clears all registrations.  That is no reset: who finds its key gone was fenced, as far as it can know. */
static void
test_registrations_cleared(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0);
    struct lun_pr pr = { .key = a->ls->key };
    struct lun_io io = { .op = LUN_PR_CLEAR, .pr = &pr };
    assert_int_equal(lun_run(a->ls->beat_queue, &io), 0);
    wait_for(&a->lost, 1);
    assert_int_equal(a->lost_error, BOT_EFENCED);
    assert_true(host_write(a, 66) < 0);
    hosts_close(&hosts);
}

/* A queue whose registration is lost (a target that forgot a session) is registered again, after a look at STATE. */
static void
test_one_registration_is_lost(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(a->ls->own_keys, 2);
    host_forget_key(a);
    clock_sleep_ms(300);
    assert_int_equal(host_write(a, 5), 0);
    assert_int_equal(a->lost + b->lost, 0);
    hosts_close(&hosts);
}

static void *
register_again(void *arg)
{
    struct host *host = arg;
    const struct lun_pr nothing = { 0 };
    atomic_fetch_add(&host->ls->resets, 1);
    ls_fence_check(host->ls, &nothing, &nothing, host->ls->resets);
    return NULL;
}

/* A host that was recovered without noticing believes that the array has forgotten its key after a reset.  Between registering
 * it again and reading STATE, which says that it has lost, the array would take its writes: none may get there. */
static void
test_no_write_while_registering_again(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.geometry.lease_ms = 30000;
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(host_write(a, 66), 0);
    ls_beat_stop(a->ls);                /* as if frozen between what one round has read and what follows from it */
    host_silent(a, true);
    assert_true(wait_slot_gone(b, lockspace_self(a->ls), 25000));
    assert_false(is_registered(b, a->ls->key));
    filter_delay_set(a->delay, FILTER_OP(LUN_READ), 300);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, register_again, a), 0);
    while (!is_registered(b, a->ls->key))
        clock_sleep_ms(1);
    assert_true(host_write(a, 77) < 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    filter_delay_set(a->delay, 0, 0);
    assert_int_equal(lockspace_check(a->ls), BOT_EFENCED);
    assert_int_equal(data_byte(b), 66);
    hosts_close(&hosts);
}

static void
test_children(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 2);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_record parent = must_take(a, HOSTS_LOCK(1)), child = must_take(a, LOCK0), seen;
    uint8_t app[LOCK_APP_BYTES] = { 0 };
    wait_for(&a->joined, 1);
    assert_int_equal(lockspace_update(a->ls, &child, app, HOSTS_LOCK(1)), 0);
    assert_int_equal(lockspace_try(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &seen), BOT_ELOCKED);
    assert_int_equal(lockspace_grant(a->ls, &parent, lockspace_self(b->ls)), 0);
    assert_int_equal(lockspace_try(a->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &seen), BOT_ELOCKED);
    assert_int_equal(lockspace_accept(b->ls, HOSTS_LOCK(1), &parent), 0);
    assert_int_equal(lockspace_try(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &seen), 0);      /* with the parent, one write */
    assert_true(seen.parent == HOSTS_LOCK(1));
    assert_int_equal(lockspace_wait_readable(a->ls, LOCK0, 0, &seen), BOT_ELOCKED);
    assert_int_equal(lockspace_release(a->ls, &child), BOT_ESTALE);
    assert_int_equal(lockspace_release(b->ls, &parent), 0);
    assert_int_equal(lockspace_wait_readable(a->ls, LOCK0, 0, &seen), 0);
    assert_int_equal(lockspace_try(a->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &seen), 0);
    assert_true(seen.parent == 0);
    hosts_close(&hosts);
}

/* --- many at once ------------------------------------------------------------------------------------------------- */

struct worker {
    struct host *host;
    unsigned rounds;
    pthread_t thread;
    uint64_t done;
};

/* Adds 1 to a number on the LUN, under the lock. */
static void *
count_under_lock(void *arg)
{
    struct worker *w = arg;
    for (unsigned i = 0; i < w->rounds; i++) {
        struct lock_record record;
        uint64_t block[64];
        if (lockspace_take(w->host->ls, LOCK0, LOCK_EXCLUSIVE, NULL, HOSTS_GUARD_MS, &record) != 0)
            break;
        struct lun_queue *queue = lockspace_queue(w->host->ls);
        if (lun_read(queue, HOSTS_DATA_AT, block, sizeof block) == 0) {
            block[0]++;
            if (lun_write(queue, HOSTS_DATA_AT, block, sizeof block, false) == 0)
                w->done++;
        }
        if (lockspace_release(w->host->ls, &record) != 0)
            break;
    }
    return NULL;
}

static void
count_with(enum lock_op_kind lockop, unsigned rounds)
{
    struct hosts hosts;
    struct worker workers[4];
    uint64_t block[64], sum = 0;
    hosts_open(&hosts, lockop, 1);
    for (unsigned i = 0; i < 4; i++)
        workers[i] = (struct worker){ .host = host_join(&hosts, i), .rounds = rounds };
    for (unsigned i = 0; i < 4; i++)
        pthread_create(&workers[i].thread, NULL, count_under_lock, &workers[i]);
    for (unsigned i = 0; i < 4; i++) {
        pthread_join(workers[i].thread, NULL);
        assert_int_equal(workers[i].done, rounds);
        sum += workers[i].done;
        assert_int_equal(workers[i].host->lost, 0);
    }
    assert_int_equal(lun_read(lockspace_queue(hosts.host[0].ls), HOSTS_DATA_AT, block, sizeof block), 0);
    assert_int_equal(block[0], sum);
    hosts_close(&hosts);
}

static void
test_four_hosts_count(void **unused)
{
    (void)unused;
    count_with(LOCK_BY_CAW, 200);
}

/* --- RESERVE(6) and time ------------------------------------------------------------------------------------------ */

static void
test_reserve6_counts(void **unused)
{
    (void)unused;
    count_with(LOCK_BY_RESERVE6, 60);
}

static void
test_reserve6_dead_host(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_RESERVE6, 1);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_record record;
    must_take(a, LOCK0);
    wait_for(&b->joined, 1);
    uint64_t start_ms = clock_now_ms();
    host_freeze(a);
    host_silent(a, true);               /* the network's word is not taken here */
    assert_int_equal(lockspace_take(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, HOSTS_GUARD_MS, &record), 0);
    assert_true(clock_now_ms() - start_ms >= hosts.geometry.lease_ms + hosts.geometry.fence_wait_ms);
    assert_int_equal(hosts.replays_of[0], 1);
    host_thaw(a);
    wait_for(&a->lost, 1);
    assert_int_equal(host_write(a, 66), BOT_ELEASE);
    hosts_close(&hosts);
}

/* A host that hangs with the LUN reserved: the others break it by a LUN RESET, and its own change is abandoned. */
static void
test_reserve6_holder_hangs(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_RESERVE6, 1);
    struct host *b = host_join(&hosts, 1);
    struct lun *lun;
    struct lun_queue *queue;
    struct lock_record record;
    assert_int_equal(memory_lun_open(hosts.store, &(struct lun_options){ .host_id = "hung" }, &lun), 0);
    assert_int_equal(lun_queue_open(lun, NULL, &queue), 0);
    struct lun_io io = { .op = LUN_RESERVE6 };
    assert_int_equal(lun_run(queue, &io), 0);
    assert_int_equal(lockspace_take(b->ls, LOCK0, LOCK_EXCLUSIVE, NULL, HOSTS_GUARD_MS, &record), 0);
    assert_int_equal(lockspace_check(b->ls), 0);
    uint8_t block[512] = { 0 };
    struct iovec iov = { block, sizeof block };
    io = (struct lun_io){ .op = LUN_WRITE, .offset = HOSTS_DATA_AT, .iov = &iov, .iovcnt = 1, .once = true };
    assert_int_equal(lun_run(queue, &io), BOT_EATTENTION);      /* what reserve6.c starts over on */
    lun_queue_close(queue);
    lun_close(lun);
    hosts_close(&hosts);
}

static void
test_pool_runs_low(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    struct host *a = host_join(&hosts, 0);
    ls_queue_event_data(a->ls, LUN_EVENT_SPACE_LOW, 0);
    wait_for(&a->pool_low, 1);
    assert_int_equal(a->lost, 0);
    hosts_close(&hosts);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_join_and_leave),
        cmocka_unit_test(test_slots_run_out),
        cmocka_unit_test(test_take_and_release),
        cmocka_unit_test(test_asking),
        cmocka_unit_test(test_dead_host_is_recovered),
        cmocka_unit_test(test_dead_without_a_word_of_the_network),
        cmocka_unit_test(test_frozen_writes_do_not_land),
        cmocka_unit_test(test_one_daemon_per_host),
        cmocka_unit_test(test_restarted_daemon_goes_on),
        cmocka_unit_test(test_abandoned_slot_is_taken_over),
        cmocka_unit_test(test_read_only),
        cmocka_unit_test(test_lease_runs_out),
        cmocka_unit_test(test_lun_away_for_all),
        cmocka_unit_test(test_recoverer_dies_half_way),
        cmocka_unit_test(test_replay_that_fails_is_tried_again),
        cmocka_unit_test(test_conflict_on_a_write),
        cmocka_unit_test(test_hand_over),
        cmocka_unit_test(test_hand_over_and_death),
        cmocka_unit_test(test_death_at_every_operation_of_a_change),
        cmocka_unit_test(test_death_at_every_operation_of_a_recovery),
        cmocka_unit_test(test_lost_replies),
        cmocka_unit_test(test_holder_of_type_5_leaves),
        cmocka_unit_test(test_everybody_leaves),
        cmocka_unit_test(test_restarted_daemon_leaves),
        cmocka_unit_test(test_array_restarts),
        cmocka_unit_test(test_registrations_cleared),
        cmocka_unit_test(test_one_registration_is_lost),
        cmocka_unit_test(test_no_write_while_registering_again),
        cmocka_unit_test(test_children),
        cmocka_unit_test(test_pool_runs_low),
        cmocka_unit_test(test_four_hosts_count),
        cmocka_unit_test(test_reserve6_counts),
        cmocka_unit_test(test_reserve6_dead_host),
        cmocka_unit_test(test_reserve6_holder_hangs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
