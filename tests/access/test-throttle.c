/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How long a guesser of passwords waits. */
#include "access/throttle.h"

#include "tests/test.h"

#include <stdio.h>

static struct throttle throttle;

static int
setup(void **state)
{
    (void)state;
    throttle.count = 0;
    throttle.decay_ms = 0;
    throttle.free_attempts = 5;
    return 0;
}

static void
the_wait_doubles_up_to_a_limit(void **state)
{
    static const unsigned waits_s[] = { 0, 0, 0, 0, 0, 10, 20, 40, 80, 160, 320, 640 };
    uint64_t now_ms = 1;
    (void)state;
    for (size_t i = 0; i < 200; i++) {
        uint64_t wait_ms = throttle_wait_ms(&throttle, "ann", now_ms);
        assert_int_equal(wait_ms, (i < 12 ? waits_s[i] : 900) * 1000);
        assert_int_equal(throttle_wait_ms(&throttle, "bob", now_ms), 0);
        now_ms += wait_ms;
        assert_int_equal(throttle_wait_ms(&throttle, "ann", now_ms), 0);
        throttle_begin(&throttle, "ann", now_ms);
    }
    now_ms += THROTTLE_FORGET_MS;
    throttle_begin(&throttle, "ann", now_ms);
    assert_int_equal(throttle_wait_ms(&throttle, "ann", now_ms), 0);
}

static void
a_refund_takes_back_one_attempt_and_a_reset_all(void **state)
{
    (void)state;
    for (int i = 0; i < 6; i++)
        throttle_begin(&throttle, "ann", 1);
    throttle_refund(&throttle, "ann");
    assert_int_equal(throttle_wait_ms(&throttle, "ann", 1), THROTTLE_FIRST_WAIT_MS);
    throttle_reset(&throttle, "ann");
    throttle_refund(&throttle, "ann");
    assert_int_equal(throttle_wait_ms(&throttle, "ann", 1), 0);
}

static void
other_names_do_not_push_a_throttled_one_out(void **state)
{
    char name[16];
    (void)state;
    for (int i = 0; i < 5; i++)
        throttle_begin(&throttle, "ann", 1);
    for (int i = 0; i < THROTTLE_KEYS_MAX + 100; i++) {
        snprintf(name, sizeof name, "%d", i);
        throttle_begin(&throttle, name, 2);
    }
    assert_int_equal(throttle_wait_ms(&throttle, "ann", 2), THROTTLE_FIRST_WAIT_MS - 1);
}

static void
rare_failures_of_a_shared_address_never_add_up(void **state)
{
    (void)state;
    throttle.decay_ms = 60000;
    for (uint64_t second = 1; second < 10000; second++) {
        assert_int_equal(throttle_wait_ms(&throttle, "proxy", second * 1000), 0);
        throttle_begin(&throttle, "proxy", second * 1000);
        if (second % 61)
            throttle_refund(&throttle, "proxy");
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_wait_doubles_up_to_a_limit, setup),
        cmocka_unit_test_setup(a_refund_takes_back_one_attempt_and_a_reset_all, setup),
        cmocka_unit_test_setup(other_names_do_not_push_a_throttled_one_out, setup),
        cmocka_unit_test_setup(rare_failures_of_a_shared_address_never_add_up, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
