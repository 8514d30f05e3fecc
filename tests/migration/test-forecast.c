/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "migrate/forecast.h"

#define MB UINT64_C(1000000)

static void
an_idle_guest_takes_one_copy(void **state)
{
    (void)state;
    struct forecast forecast =
        forecast_run(&(struct forecast_input){ 1000 * MB, 0, 100 * MB, 300 });
    assert_true(forecast.finishes);
    assert_float_equal(forecast.total_ms, 10000, 0.01);
    assert_float_equal(forecast.downtime_ms, 0, 0.01);
    assert_int_equal(forecast.throttle_percent, 0);
}

/* 10 s, 1 s, 100 ms, 10 ms, and 1 ms in the pause. */
static void
passes_shrink_by_the_ratio_of_the_rates(void **state)
{
    (void)state;
    struct forecast forecast =
        forecast_run(&(struct forecast_input){ 1000 * MB, 10 * MB, 100 * MB, 300 });
    assert_int_equal(forecast.passes, 5);
    assert_float_equal(forecast.total_ms, 11111, 0.01);
    assert_float_equal(forecast.downtime_ms, 1, 0.01);
    assert_float_equal(forecast.transferred_bytes / MB, 1111.1, 0.01);
}

static void
a_fast_writer_is_throttled_or_never_finishes(void **state)
{
    (void)state;
    struct forecast forecast =
        forecast_run(&(struct forecast_input){ 1000 * MB, 200 * MB, 100 * MB, 300 });
    assert_true(forecast.finishes);
    assert_in_range(forecast.throttle_percent, 51, 99);
    forecast = forecast_run(&(struct forecast_input){ 1000 * MB, 200 * MB, MB, 300 });
    assert_false(forecast.finishes);
    assert_false(forecast_run(&(struct forecast_input){ MB, MB, 0, 300 }).finishes);
}

static void
the_aim_starts_low_and_ends_at_the_limit(void **state)
{
    (void)state;
    assert_int_equal(forecast_first_aim_ms(300), 5);
    assert_int_equal(forecast_first_aim_ms(1), 1);
    assert_int_equal(forecast_first_aim_ms(60000), 1000);
    assert_int_equal(forecast_next_aim_ms(5, 300, 5, false), 5);
    assert_int_equal(forecast_next_aim_ms(5, 300, 6, false), 10);
    assert_int_equal(forecast_next_aim_ms(160, 300, 11, false), 300);
    assert_int_equal(forecast_next_aim_ms(5, 300, 2, true), 300);
}

static void
any_forecast_keeps_its_bounds(void **state)
{
    unsigned short seed[3] = { 1, 2, 3 };
    (void)state;
    for (int i = 0; i < 20000; i++) {
        const struct forecast_input input = {
            .memory_bytes = (uint64_t)nrand48(seed) << nrand48(seed) % 12,
            .dirty_bytes_per_s = (uint64_t)nrand48(seed) >> nrand48(seed) % 31,
            .bandwidth_bytes_per_s = 1 + ((uint64_t)nrand48(seed) >> nrand48(seed) % 16),
            .max_downtime_ms = 1 + (uint64_t)nrand48(seed) % 2000,
        };
        struct forecast forecast = forecast_run(&input);
        assert_true(forecast.transferred_bytes >= (double)input.memory_bytes);
        assert_true(forecast.total_ms >= forecast.downtime_ms);
        assert_true(!forecast.finishes || forecast.downtime_ms <= (double)input.max_downtime_ms);
        if (input.dirty_bytes_per_s < input.bandwidth_bytes_per_s / 2)
            assert_true(forecast.finishes && !forecast.throttle_percent);
    }
}

static void
the_default_limit_grows_with_memory_and_a_bandwidth_limit(void **state)
{
    (void)state;
    assert_int_equal(forecast_limit_ms(UINT64_C(1) << 30, 0), (900 + 64) * 1000);
    assert_int_equal(forecast_limit_ms(UINT64_C(1) << 30, 1000 * MB), (900 + 64) * 1000);
    assert_int_equal(forecast_limit_ms(1000 * MB, MB), (900 + 4000) * 1000);
    assert_int_equal(forecast_limit_ms(UINT64_C(4) << 40, 1), FORECAST_LIMIT_MAX_MS);
}

static void
an_evacuation_fills_the_link_as_far_as_the_cores_allow(void **state)
{
    (void)state;
    assert_int_equal(forecast_parallel(0, 64), 2);
    assert_int_equal(forecast_parallel(125 * MB, 64), 2);
    assert_int_equal(forecast_parallel(1250 * MB, 64), 3);
    assert_int_equal(forecast_parallel(3125 * MB, 64), 6);
    assert_int_equal(forecast_parallel(12500 * MB, 64), FORECAST_PARALLEL_MAX);
    assert_int_equal(forecast_parallel(3125 * MB, 16), 4);
    assert_int_equal(forecast_parallel(3125 * MB, 2), 2);
}

static void
a_shared_measurement_does_not_bound_a_drain(void **state)
{
    (void)state;
    assert_int_equal(forecast_best_rate(0, 0, 4), 0);
    assert_int_equal(forecast_best_rate(0, 125 * MB, 4), 125 * MB);
    assert_int_equal(forecast_best_rate(40 * MB, 125 * MB, 4), 125 * MB);
    assert_int_equal(forecast_best_rate(10 * MB, 1250 * MB, 3), 30 * MB);
    assert_int_equal(forecast_best_rate(10 * MB, 0, 2), 20 * MB);
    assert_int_equal(forecast_best_rate(200 * MB, 125 * MB, 2), 200 * MB);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_guest_takes_one_copy),
        cmocka_unit_test(passes_shrink_by_the_ratio_of_the_rates),
        cmocka_unit_test(a_fast_writer_is_throttled_or_never_finishes),
        cmocka_unit_test(the_aim_starts_low_and_ends_at_the_limit),
        cmocka_unit_test(any_forecast_keeps_its_bounds),
        cmocka_unit_test(the_default_limit_grows_with_memory_and_a_bandwidth_limit),
        cmocka_unit_test(an_evacuation_fills_the_link_as_far_as_the_cores_allow),
        cmocka_unit_test(a_shared_measurement_does_not_bound_a_drain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
