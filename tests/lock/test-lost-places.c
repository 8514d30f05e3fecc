/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A block of a slot that the array cannot read any more costs that slot, and nobody else anything. */
#include "tests/test.h"

#include "tests/lock/hosts.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/lockspace_private.h"
#include "lun/filter/filter.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* --- an array that has lost blocks ----------------------------------------------------------------------------------------- */

static _Atomic uint64_t lost[2];        /* where they begin; 0: none */
static _Atomic bool lost_is_slow;       /* it takes longer to find that out than anybody waits */

static void
lossy_submit(struct filter *filter, struct filter_io *io)
{
    (void)filter;
    filter_pass(io);
}

/* A read of one gives nothing else either; what is written anew can be read. */
static int
lossy_done(struct filter *filter, struct filter_io *io, int result)
{
    (void)filter;
    for (unsigned i = 0; i < ARRAY_SIZE(lost) && result >= 0; i++) {
        bool met = lost[i] && io->lower.offset <= lost[i] && lost[i] < io->lower.offset + io->lower.length;
        if (met && io->lower.op == LUN_READ)
            result = lost_is_slow ? BOT_EUNKNOWN : BOT_EMEDIUM;
        else if (met && io->lower.op == LUN_WRITE)
            lost[i] = 0;
    }
    return result;
}

static struct lun *
lossy_open(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "lossy", .submit = lossy_submit, .done = lossy_done };
    return hosts_filter(&ops, lower);
}

static struct lun *
lossy_device(struct lun *memory)
{
    return lossy_open(hosts_on_a_device(memory));
}

static void
lose_places(unsigned state, unsigned beat)
{
    lost[0] = HOSTS_STATE_AT + state * (uint64_t)LOCK_PLACE_BYTES;
    lost[1] = HOSTS_BEAT_AT + beat * (uint64_t)LOCK_PLACE_BYTES;
}

/* --- reading around them ---------------------------------------------------------------------------------------------------- */

enum { PLACES = 64 };

static unsigned failed_reads;           /* of the last scan() */

/* Reads 'count' places of which those in 'missing' (a bit each) are lost, and those in 'known' were the last time; returns in how many
 * reads. */
static unsigned
scan(unsigned count, uint64_t missing, struct ls_lost *known)
{
    static uint8_t to[PLACES * LOCK_PLACE_BYTES];
    struct ls_scan scan;
    struct lun_io io;
    unsigned reads = 0;
    failed_reads = 0;
    memset(to, 0xff, sizeof to);
    ls_scan_begin(&scan, HOSTS_BEAT_AT, to, count, known, &io);
    for (int r = 1; r > 0; reads++) {
        unsigned first = (unsigned)((io.offset - HOSTS_BEAT_AT) / LOCK_PLACE_BYTES);
        unsigned last = first + (unsigned)(io.iov[0].iov_len / LOCK_PLACE_BYTES) - 1;
        assert_true(io.iovcnt == 1 && first <= last && last < count);
        bool met = false;
        for (unsigned i = first; i <= last; i++)
            met = met || missing >> i & 1;
        if (!met)
            memset(io.iov[0].iov_base, 1, io.iov[0].iov_len);
        failed_reads += met;
        r = ls_scan_next(&scan, met ? BOT_EMEDIUM : (int)io.iov[0].iov_len, &io);
        assert_true(r >= 0);
    }
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(to[i * LOCK_PLACE_BYTES], missing >> i & 1 ? 0 : 1);
    assert_true(known->alone == missing);
    return reads;
}

static void
test_all_others_are_read(void **unused)
{
    (void)unused;
    struct ls_lost known = { 0 };
    for (unsigned count = 1; count <= PLACES; count++) {
        assert_int_equal(scan(count, 0, &known), 1);
        for (unsigned i = 0; i < count; i++) {
            assert_in_range(scan(count, 1ull << i, &known), 1, 9);
            assert_in_range(scan(count, 1ull << i, &known), 1, 3);      /* it is known where */
            for (unsigned k = 0; k < i; k++)
                (void)scan(count, 1ull << i | 1ull << k, &known);
            assert_in_range(scan(count, 0, &known), 1, 5);              /* written anew */
            assert_int_equal(scan(count, 0, &known), 1);
        }
    }
    (void)scan(PLACES, UINT64_MAX, &known);
    struct ls_scan failing;
    struct lun_io io;
    uint8_t place[LOCK_PLACE_BYTES];
    ls_scan_begin(&failing, 0, place, 1, &known, &io);
    assert_int_equal(ls_scan_next(&failing, -EIO, &io), -EIO);
}

/* An array can take seconds for each read that fails: what a scan found out before it was given up is not sought again. */
static void
test_given_up_scan_is_not_in_vain(void **unused)
{
    (void)unused;
    static uint8_t to[PLACES * LOCK_PLACE_BYTES];
    for (unsigned i = 0; i < PLACES; i++) {
        struct ls_lost known = { 0 };
        struct ls_scan slow;
        struct lun_io io;
        ls_scan_begin(&slow, HOSTS_BEAT_AT, to, PLACES, &known, &io);
        assert_int_equal(ls_scan_next(&slow, BOT_EMEDIUM, &io), 1);
        ls_scan_give_up(&slow);
        (void)scan(PLACES, 1ull << i, &known);
        assert_int_equal(failed_reads, 1);
    }
}

/* One scan over PLACES of which 'missing' gives no answer, while others do or not; returns how it ends. */
static int
scan_slowly_beside(uint64_t missing, struct ls_lost *known, bool others)
{
    static uint8_t to[PLACES * LOCK_PLACE_BYTES];
    struct ls_scan scan;
    struct lun_io io;
    int r = 1;
    memset(to, 0xff, sizeof to);
    for (ls_scan_begin(&scan, HOSTS_BEAT_AT, to, PLACES, known, &io); r > 0;) {
        uint64_t reads = scan.count == PLACES ? UINT64_MAX : ((1ull << scan.count) - 1) << scan.at;
        r = ls_scan_next(&scan, reads & missing ? BOT_EUNKNOWN : 0, &io);
    }
    if (r < 0 && others)
        ls_scan_is_stuck(&scan);
    for (unsigned i = 0; r == 0 && i < PLACES; i++)
        assert_int_equal(to[i * LOCK_PLACE_BYTES], missing >> i & 1 ? 0 : 0xff);
    return r;
}

static int
scan_slowly(uint64_t missing, struct ls_lost *known)
{
    return scan_slowly_beside(missing, known, true);
}

/* Each read that meets a lost one is given up before the array says so. */
static void
test_a_slow_one_is_left_out(void **unused)
{
    (void)unused;
    static const uint64_t missing[] = { 1, 1ull << 33, 1ull << 63, 1ull << 5 | 1ull << 6 | 1ull << 40 };
    for (unsigned i = 0; i < ARRAY_SIZE(missing); i++) {
        struct ls_lost known = { .pause_ms = HOSTS_GUARD_MS };
        unsigned scans = 1;
        for (; scan_slowly(missing[i], &known) < 0; scans++)
            assert_in_range(scans, 1, 2 + 3 * 3);
        assert_true(known.slow == missing[i]);
        assert_int_equal(scan_slowly(missing[i], &known), 0);
        unsigned first = (unsigned)__builtin_ctzll(missing[i]);
        ls_scan_again(&known, first);               /* it was written anew */
        assert_int_equal(scan_slowly(missing[i] & ~(1ull << first), &known), 0);
        assert_true(known.slow == (missing[i] & ~(1ull << first)));
        for (scans = 1; scan_slowly(missing[i], &known) < 0; scans++)       /* nor beside one that is known */
            assert_in_range(scans, 1, 2 * 3);
        known.again_ns = 0;
        assert_int_equal(scan_slowly(0, &known), 0);
        assert_true(known.slow == 0 && known.alone == 0);
    }
}

/* An outage is none of a place. */
static void
test_silence_of_all_is_forgotten(void **unused)
{
    (void)unused;
    struct ls_lost known = { .pause_ms = HOSTS_GUARD_MS };
    for (unsigned i = 0; i < 20; i++)
        assert_int_equal(scan_slowly_beside(UINT64_MAX, &known, i < 2), BOT_EUNKNOWN);
    assert_int_equal(scan_slowly(0, &known), 0);
    assert_true(known.slow == 0 && known.alone == 0 && known.doubted == 0);
}

/* --- hosts ------------------------------------------------------------------------------------------------------------------- */

/* Of two slots that nobody has one has lost its STATE and the other its BEAT: hosts join, see each other, and recover who is dead. */
static void
join_and_recover(bool slow)
{
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = lossy_open;
    lose_places(HOSTS_SLOTS - 1, HOSTS_SLOTS - 2);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    struct lock_host was = lockspace_self(b->ls);
    wait_for(&a->joined, 1);
    lost_is_slow = slow;
    host_freeze(b);
    host_silent(b, true);
    assert_true(wait_slot_gone(a, was, HOSTS_GUARD_MS));
    assert_true(lost[0] && lost[1]);
    lost_is_slow = false;
    hosts_close(&hosts);
}

static void
test_hosts_join_and_recover(void **unused)
{
    (void)unused;
    join_and_recover(false);
}

static void
test_hosts_recover_without_an_answer(void **unused)
{
    (void)unused;
    join_and_recover(true);
}

/* Behind each flush of a block device all BEATs are read. */
static void
test_flushes_end(void **unused)
{
    (void)unused;
    struct hosts hosts;
    _Atomic unsigned ended = 0;
    struct lun_io flush = { .op = LUN_FLUSH, .done = count_end, .arg = &ended };
    hosts_open_on(&hosts, LOCK_BY_CAW, 1, &(struct memory_options){ .volatile_cache = true });
    hosts.wrap = lossy_device;
    struct host *a = host_join(&hosts, 0);
    lose_places(HOSTS_SLOTS - 1, HOSTS_SLOTS - 1);
    assert_int_equal(host_write(a, 1), 0);
    lun_submit(lockspace_queue(a->ls), &flush);
    wait_for(&ended, 1);
    assert_true(lost[1]);
    uint64_t looks = a->ls->power.looks;
    ls_power_doubt(a->ls);              /* the heartbeat's look needs them, too */
    while (a->ls->power.doubted || a->ls->power.good <= looks)
        clock_sleep_ms(1);
    hosts_close(&hosts);
}

/* A slot whose BEAT was lost is as good as any: who takes it writes a new one. */
static void
test_slot_without_a_beat_is_taken(void **unused)
{
    (void)unused;
    struct hosts hosts;
    hosts_open(&hosts, LOCK_BY_CAW, 1);
    hosts.wrap = lossy_open;
    lose_places(1, 0);
    struct host *a = host_join(&hosts, 0), *b = host_join(&hosts, 1);
    assert_int_equal(lockspace_self(a->ls).slot, 0);
    assert_int_equal(lockspace_self(b->ls).slot, 2);
    assert_true(lost[0] && !lost[1]);
    hosts_close(&hosts);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_others_are_read),
        cmocka_unit_test(test_given_up_scan_is_not_in_vain),
        cmocka_unit_test(test_a_slow_one_is_left_out),
        cmocka_unit_test(test_silence_of_all_is_forgotten),
        cmocka_unit_test(test_hosts_join_and_recover),
        cmocka_unit_test(test_hosts_recover_without_an_answer),
        cmocka_unit_test(test_flushes_end),
        cmocka_unit_test(test_slot_without_a_beat_is_taken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
