/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Locking by intents: its cost, and what dead hosts and damaged blocks leave behind. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/intent_private.h"
#include "tests/lock/hosts.h"

#define THREADS 8u
#define TAKES 40u
#define LOST_LOCK 1 /* its writes get no reply through the counting filter */

static struct hosts hosts;

static int
take(const struct host *host, unsigned lock, struct lock_record *ret_record)
{
    return lockspace_take(host->ls, HOSTS_LOCK(lock), LOCK_EXCLUSIVE, NULL, HOSTS_GUARD_MS,
                          ret_record);
}

static void
freeze_with_intent(struct host *host, enum intent_area area, uint64_t address)
{
    const struct intent intent = { host->ls->self, area == INTENTS_OF_STATES, 1, { address } };
    uint8_t block[SLOT_BLOCK_BYTES];
    host_freeze(host);
    intent_encode(&intent, hosts.geometry.volume_key, block);
    memory_store_poke(hosts.store, intent_own_offset(host->ls, area), block, sizeof block);
}

static void
a_flipped_bit_makes_an_intent_name_everything(void **state)
{
    (void)state;
    struct intent intent = { { 3, 7 }, 0, 2, { 4096, 8192 } };
    uint8_t block[SLOT_BLOCK_BYTES];
    intent_encode(&intent, 9, block);
    assert_true(intent_decode(block, 3, 9, &intent));
    assert_true(intent_names(&intent, 8192) && !intent_names(&intent, 12288));
    assert_true(intent_decode(block, 3, 10, &intent) && !intent.count);
    for (unsigned bit = 0; bit < 8 * sizeof block; bit++) {
        block[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_true(!intent_decode(block, 3, 9, &intent) && intent_names(&intent, 12288));
        block[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}

static _Thread_local unsigned commands;
static _Atomic unsigned resets;

static void
count_command(struct filter *filter, struct filter_io *io)
{
    (void)filter;
    commands++;
    resets += io->lower.op == LUN_RESET;
    if (io->lower.op == LUN_WRITE && io->lower.offset == HOSTS_LOCK(LOST_LOCK))
        filter_finish(io, BOT_EUNKNOWN);
    else
        filter_pass(io);
}

static struct lun *
counted(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "count", .submit = count_command };
    lower->info.io_unbounded = true;
    return hosts_filter(&ops, lower);
}

static void
an_uncontended_take_has_six_commands(void **state)
{
    (void)state;
    struct lock_record record;
    hosts_open_on(&hosts, LOCK_BY_INTENT, 1, &(struct memory_options){ .volatile_cache = true });
    hosts.wrap = counted;
    const struct host *host = host_join(&hosts, 0);
    commands = 0;
    assert_int_equal(take(host, 0, &record), 0);
    assert_int_equal(commands, 6);
    hosts_close(&hosts);
}

static void
a_write_in_doubt_keeps_its_intent_until_the_fence(void **state)
{
    (void)state;
    struct lock_record record;
    hosts_open(&hosts, LOCK_BY_INTENT, 2);
    struct host *host = host_join(&hosts, 0);
    hosts.wrap = counted;
    assert_int_equal(take(host_join(&hosts, 1), LOST_LOCK, &record), BOT_ELEASE);
    assert_int_equal(take(host, LOST_LOCK, &record), 0);
    assert_int_not_equal(host_state(host, 1).state, LOCK_SLOT_ACTIVE);
    hosts_close(&hosts);
}

static void *
take_and_release(void *arg)
{
    unsigned n = *(unsigned *)arg;
    struct lock_record record;
    for (unsigned i = 0; i < TAKES; i++) {
        assert_int_equal(take(&hosts.host[n % 2], n / 2, &record), 0);
        assert_int_equal(lockspace_release(hosts.host[n % 2].ls, &record), 0);
    }
    return NULL;
}

static void
threads_of_two_hosts_lose_no_change(void **state)
{
    (void)state;
    pthread_t threads[THREADS];
    unsigned numbers[THREADS];
    struct lock_record first, last;
    hosts_open(&hosts, LOCK_BY_INTENT, THREADS / 2);
    struct lockspace *ls = host_join(&hosts, 0)->ls;
    host_join(&hosts, 1);
    assert_int_equal(lockspace_read(ls, HOSTS_LOCK(0), &first), 0);
    for (unsigned n = 0; n < THREADS; n++) {
        numbers[n] = n;
        assert_int_equal(pthread_create(&threads[n], NULL, take_and_release, &numbers[n]), 0);
    }
    for (unsigned n = 0; n < THREADS; n++)
        pthread_join(threads[n], NULL);
    for (unsigned n = 0; n < THREADS / 2; n++) {
        assert_int_equal(lockspace_read(ls, HOSTS_LOCK(n), &last), 0);
        assert_int_equal(last.sequence - first.sequence, 4ULL * TAKES);
    }
    hosts_close(&hosts);
}

static void
a_frozen_host_blocks_one_record_until_it_is_fenced(void **state)
{
    (void)state;
    struct lock_record record;
    hosts_open(&hosts, LOCK_BY_INTENT, 2);
    struct host *frozen = host_join(&hosts, 0), *host = host_join(&hosts, 1);
    freeze_with_intent(frozen, INTENTS_OF_RECORDS, HOSTS_LOCK(0));
    assert_int_equal(take(host, 1, &record), 0);
    assert_int_equal(host_write(host, 1), 0);
    assert_int_equal(host_state(host, 0).state, LOCK_SLOT_ACTIVE);
    int tried = lockspace_try(host->ls, HOSTS_LOCK(0), LOCK_EXCLUSIVE, NULL, &record);
    if (tried || host_state(host, 0).state == LOCK_SLOT_ACTIVE)
        assert_int_equal(tried, BOT_ELOCKED);
    assert_int_equal(take(host, 0, &record), 0);
    assert_int_not_equal(host_state(host, 0).state, LOCK_SLOT_ACTIVE);
    hosts_close(&hosts);
}

static void
hosts_that_died_while_electing_each_other_are_recovered(void **state)
{
    (void)state;
    hosts_open(&hosts, LOCK_BY_INTENT, 1);
    hosts.wrap = counted;
    resets = 0;
    for (unsigned n = 0; n < 3; n++)
        host_join(&hosts, n);
    freeze_with_intent(&hosts.host[0], INTENTS_OF_STATES, HOSTS_STATE_AT + LOCK_PLACE_BYTES);
    freeze_with_intent(&hosts.host[1], INTENTS_OF_STATES, HOSTS_STATE_AT);
    wait_for(&hosts.host[2].recovered, 2);
    assert_int_equal(resets, 0);
    hosts_close(&hosts);
}

static void
a_joining_host_fences_the_dead_member_that_blocks_it(void **state)
{
    (void)state;
    hosts_open(&hosts, LOCK_BY_INTENT, 1);
    freeze_with_intent(host_join(&hosts, 0), INTENTS_OF_STATES, INTENT_EVERYTHING);
    struct host *host = host_join(&hosts, 1);
    host_thaw(&hosts.host[0]);
    assert_true(host_write_unguarded(&hosts.host[0]) < 0);
    assert_int_equal(host_write(host, 1), 0);
    hosts_close(&hosts);
}

static void
an_idle_host_rewrites_its_damaged_intents(void **state)
{
    (void)state;
    const uint8_t garbage[SLOT_BLOCK_BYTES] = { 1 };
    struct lock_record record;
    hosts_open(&hosts, LOCK_BY_INTENT, 1);
    const struct host *idle = host_join(&hosts, 0), *host = host_join(&hosts, 1);
    for (enum intent_area area = 0; area <= INTENTS_OF_RECORDS; area++)
        memory_store_poke(hosts.store, intent_own_offset(idle->ls, area), garbage, sizeof garbage);
    assert_int_equal(take(host, 0, &record), 0);
    assert_int_equal(ls_touch_state(host->ls), 0);
    assert_int_equal(lockspace_check(idle->ls), 0);
    hosts_close(&hosts);
}

static _Atomic unsigned preempts;
static _Atomic bool is_losing;

/* Slot 1 wins the election over slot 0 just as that begins to fence it. */
static void
lose_election(struct filter *filter, struct filter_io *io)
{
    uint8_t block[SLOT_BLOCK_BYTES];
    (void)filter;
    preempts += io->lower.op == LUN_PR_PREEMPT || io->lower.op == LUN_PR_PREEMPT_ABORT;
    if (io->lower.op == LUN_PR_RESERVE && atomic_exchange(&is_losing, false)) {
        struct slot_state own = hosts.host[0].ls->own;
        own = slot_state_recovering(&own, hosts.host[1].ls->self, own.token + 1);
        slot_state_encode(&own, block);
        memory_store_poke(hosts.store, HOSTS_STATE_AT, block, sizeof block);
    }
    filter_pass(io);
}

static struct lun *
losing(struct lun *lower)
{
    static const struct filter_ops ops = { .name = "losing", .submit = lose_election };
    return hosts_filter(&ops, lower);
}

static void
by_neither_method_does_a_host_fence_its_recoverer(void **state)
{
    (void)state;
    for (int by_intents = 0; by_intents < 2; by_intents++) {
        hosts_open(&hosts, by_intents ? LOCK_BY_INTENT : LOCK_BY_CAW, 1);
        hosts.wrap = losing;
        struct host *host = host_join(&hosts, 0), *winner = host_join(&hosts, 1);
        preempts = 0;
        is_losing = true;
        host_freeze(winner);
        host_silent(winner, true);
        wait_for(&host->lost, 1);
        assert_int_equal(preempts, 0);
        hosts_close(&hosts);
    }
}

/* An election over the host that is still in the array expects its old token. */
static void
a_host_that_had_lost_a_key_changes_its_state_before_an_election(void **state)
{
    (void)state;
    for (int kind = 0; kind < 4; kind++) {
        bool had_lost_key = kind & 2;
        hosts_open(&hosts, kind & 1 ? LOCK_BY_INTENT : LOCK_BY_CAW, 1);
        struct host *host = host_join(&hosts, 0), *victim = host_join(&hosts, 1);
        if (had_lost_key)
            host_forget_key(host);
        for (unsigned ms = 0; host->ls->registered_again != had_lost_key; ms++) {
            assert_true(ms < HOSTS_GUARD_MS);
            clock_sleep_ms(1);
        }
        assert_int_equal(host_write(host, 1), 0);
        host->ls->keep_keys = true; /* so the fence itself has nothing to record */
        assert_int_equal(ls_keep_key(host->ls, true), 0);
        uint64_t token = host_state(host, 0).token;
        host_freeze(victim);
        host_silent(victim, true);
        wait_for(&host->recovered, 1);
        assert_int_equal(host_state(host, 0).token != token, had_lost_key);
        hosts_close(&hosts);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flipped_bit_makes_an_intent_name_everything),
        cmocka_unit_test(an_uncontended_take_has_six_commands),
        cmocka_unit_test(a_write_in_doubt_keeps_its_intent_until_the_fence),
        cmocka_unit_test(threads_of_two_hosts_lose_no_change),
        cmocka_unit_test(a_frozen_host_blocks_one_record_until_it_is_fenced),
        cmocka_unit_test(hosts_that_died_while_electing_each_other_are_recovered),
        cmocka_unit_test(a_joining_host_fences_the_dead_member_that_blocks_it),
        cmocka_unit_test(an_idle_host_rewrites_its_damaged_intents),
        cmocka_unit_test(by_neither_method_does_a_host_fence_its_recoverer),
        cmocka_unit_test(a_host_that_had_lost_a_key_changes_its_state_before_an_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
