/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Timeouts in array time, with simulated real time. */
#include "tests/test.h"

#include "base/array_time.h"
#include "base/rpc.h"
#include "base/rpc_message.h"

#include <stdlib.h>

#define BEGIN_MS 100000

/* The real time until a call times out, if its callee reports 'latency_ms' for 'slow_ms'. */
static uint64_t
expiry_ms(uint64_t timeout_ms, uint64_t latency_ms, uint64_t slow_ms)
{
    struct rpc_deadline deadline = rpc_deadline_new(timeout_ms, BEGIN_MS);
    uint64_t ms = 0;
    for (; rpc_deadline_left_ms(&deadline, BEGIN_MS + ms); ms += 100)
        if (ms < slow_ms && ms % ARRAY_TIME_REPORT_MS == 0)
            rpc_deadline_extend(&deadline, latency_ms, BEGIN_MS + ms);
    return ms;
}

static void
a_timeout_allows_as_many_round_trips_on_a_slow_array(void **state)
{
    (void)state;
    assert_int_equal(expiry_ms(10000, 1, UINT64_MAX), 10000);
    assert_int_equal(expiry_ms(10000, 50, UINT64_MAX), 2000 * 50);
    assert_int_equal(expiry_ms(10000, 500, UINT64_MAX), 2000 * 500);
}

static void
silence_counts_in_real_time(void **state)
{
    (void)state;
    assert_int_equal(expiry_ms(10000, 50, 0), 10000);
    assert_in_range(expiry_ms(10000, 50, 20000), 28000, 28000 + ARRAY_TIME_VALID_MS);
}

static void
a_peer_cannot_extend_a_timeout_without_limit(void **state)
{
    (void)state;
    assert_int_equal(expiry_ms(10000, INT64_MAX, UINT64_MAX), 10000 * ARRAY_TIME_FACTOR_MAX);
    assert_int_equal(expiry_ms(5000, INT64_MAX, UINT64_MAX), 5000);
}

static void
the_clock_neither_goes_back_nor_runs_ahead(void **state)
{
    struct array_clock clock = { 0 };
    uint64_t now_ms = BEGIN_MS, before_ms = array_clock_read(&clock, now_ms);
    unsigned seed = 1;
    (void)state;
    for (unsigned i = 0; i < 100000; i++) {
        uint64_t step_ms = (uint64_t)rand_r(&seed) % (i % 7 ? 200 : 5000);
        now_ms += step_ms;
        uint64_t read_ms = array_clock_read(&clock, now_ms);
        assert_in_range(read_ms, before_ms, before_ms + step_ms);
        array_clock_report(&clock, (uint64_t)rand_r(&seed) % (i % 5 ? 30 : 3000), now_ms);
        assert_int_equal(array_clock_read(&clock, now_ms), read_ms);
        before_ms = read_ms;
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_timeout_allows_as_many_round_trips_on_a_slow_array),
        cmocka_unit_test(silence_counts_in_real_time),
        cmocka_unit_test(a_peer_cannot_extend_a_timeout_without_limit),
        cmocka_unit_test(the_clock_neither_goes_back_nor_runs_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
