/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Polling starts under a fast load, and wastes a bounded time under any other. */
#include "tests/test.h"

#include "lun/busy_poll.h"

#include <stdlib.h>

#define SHORT_NS 30000
#define LONG_NS 5000000

static void
test_an_idle_thread_does_not_poll(void **state)
{
    struct busy_poll poll = { 0 };
    unsigned wasted = 0;
    (void)state;
    assert_int_equal(busy_poll_budget(&poll, UINT64_MAX), 0);
    for (unsigned i = 0; i < 1000; i++)
        busy_poll_note(&poll, SHORT_NS);
    assert_int_equal(busy_poll_budget(&poll, UINT64_MAX), BUSY_POLL_MAX_NS);
    assert_int_equal(busy_poll_budget(&poll, SHORT_NS), 0);
    for (unsigned i = 0; i < 1000; i++) {
        wasted += busy_poll_budget(&poll, UINT64_MAX) > 0;
        busy_poll_note(&poll, LONG_NS);
    }
    assert_in_range(wasted, 1, 5);
}

/* At depth 1 on a slow array, every second wait is short: that for the guest's next request. */
static void
test_a_slow_lun_is_rarely_polled(void **state)
{
    struct busy_poll poll = { 0 };
    unsigned seed = 1, polled = 0;
    (void)state;
    for (unsigned i = 0; i < 100000; i++) {
        polled += busy_poll_budget(&poll, UINT64_MAX) > 0;
        busy_poll_note(&poll, rand_r(&seed) % 2 ? SHORT_NS : LONG_NS);
    }
    assert_in_range(polled, 0, 100);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_idle_thread_does_not_poll),
        cmocka_unit_test(test_a_slow_lun_is_rarely_polled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
