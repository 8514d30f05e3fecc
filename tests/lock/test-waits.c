/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Flushes and waits that the lockspace must not repeat. */
#include "tests/test.h"

#include "tests/lock/hosts.h"

#include "lock/lockspace_private.h"
#include "lun/filter/filter.h"

#define LOCK0 HOSTS_LOCK(0)

static struct host *owner, *waiter;
static struct lock_record held;
static unsigned looks;

static void
begin(struct hosts *hosts)
{
    hosts_open_on(hosts, LOCK_BY_CAW, 1, &(struct memory_options){ .volatile_cache = true });
    owner = host_join(hosts, 0);
    waiter = host_join(hosts, 1);
    assert_int_equal(lockspace_try(owner->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &held), 0);
}

static void
a_version_is_flushed_once(void **state)
{
    struct hosts hosts;
    (void)state;
    begin(&hosts);
    filter_fail_arm(owner->fail, FILTER_OP(LUN_FLUSH), UINT32_MAX, false, BOT_EUNKNOWN);
    assert_int_equal(lockspace_read(owner->ls, LOCK0, &held), 0);
    assert_int_equal(filter_fail_count(owner->fail), 0);
    owner->ls->durable[LOCK0 / LOCK_PLACE_BYTES % 251].token++; /* it knows another version */
    for (int i = 0; i < 2; i++)
        assert_int_equal(lockspace_read(owner->ls, LOCK0, &held), 0);
    assert_int_equal(filter_fail_count(owner->fail), 1);
    hosts_close(&hosts);
}

/* Between the waiter's looks, the owner releases the lock and takes it again, then pins it. */
static bool
is_pinned(const struct lock_record *record)
{
    static const uint8_t pin[LOCK_APP_BYTES] = { 1 };
    if (++looks == 1) {
        assert_int_equal(lockspace_release(owner->ls, &held), 0);
        assert_int_equal(lockspace_try(owner->ls, LOCK0, LOCK_EXCLUSIVE, NULL, &held), 0);
    } else if (looks == 3) {
        assert_int_equal(lockspace_update(owner->ls, &held, pin, 0), 0);
    }
    return record->app[0];
}

static void
a_reader_asks_again_and_stops_at_a_pin(void **state)
{
    struct hosts hosts;
    struct lock_record seen;
    (void)state;
    begin(&hosts);
    waiter->ls->ops.is_pinned = is_pinned;
    assert_int_equal(lockspace_wait_readable(waiter->ls, LOCK0, 30000, &seen), BOT_ELOCKED);
    assert_int_equal(looks, 4);
    assert_int_equal(waiter->hints, 2);
    hosts_close(&hosts);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_version_is_flushed_once),
        cmocka_unit_test(a_reader_asks_again_and_stops_at_a_pin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
