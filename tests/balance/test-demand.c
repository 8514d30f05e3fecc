/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "daemon/balance/demand.h"

#include <limits.h>
#include <unistd.h>

#define WINDOW_MS 300000
#define STEP_MS (WINDOW_MS / DEMAND_SAMPLES_PER_WINDOW)

struct process {
    struct demand_window window;
    struct demand_sample now;
};

static void
live(struct process *process, unsigned steps, unsigned run_percent, unsigned wait_percent)
{
    while (steps-- > 0) {
        process->now.at_ms += STEP_MS;
        process->now.run_ms += (uint64_t)STEP_MS * run_percent / 100;
        process->now.wait_ms += (uint64_t)STEP_MS * wait_percent / 100;
        demand_add(&process->window, &process->now);
    }
}

static int
percent(const struct process *process, double cpus_max)
{
    return (int)(demand_average(&process->window, WINDOW_MS, cpus_max).cpus * 100 + 0.5);
}

static void
it_is_complete_after_a_window(void **state)
{
    struct process process = { .now.bytes = 4096 };
    (void)state;
    assert_true(demand_average(&process.window, WINDOW_MS, 1).cpus < 0);
    live(&process, 1, 50, 0);
    assert_true(demand_average(&process.window, WINDOW_MS, 1).cpus < 0);
    assert_int_equal(demand_average(&process.window, WINDOW_MS, 1).bytes, 4096);
    live(&process, DEMAND_SAMPLES_PER_WINDOW - 1, 50, 0);
    assert_int_equal(percent(&process, 1), 50);
    assert_false(demand_average(&process.window, WINDOW_MS, 1).complete);
    live(&process, 1, 50, 0);
    assert_true(demand_average(&process.window, WINDOW_MS, 1).complete);
    assert_false(demand_average(&process.window, UINT64_C(2) * WINDOW_MS, 1).complete);
}

static void
a_spike_counts_by_its_length_and_passes(void **state)
{
    struct process process = { 0 };
    (void)state;
    live(&process, 30, 0, 0);
    live(&process, 1, 100, 0);
    assert_int_equal(percent(&process, 1), 10);
    live(&process, DEMAND_SAMPLES_PER_WINDOW, 0, 0);
    assert_int_equal(percent(&process, 1), 0);
}

static void
waiting_counts_up_to_the_guests_cpus(void **state)
{
    struct process process = { 0 };
    (void)state;
    live(&process, 20, 60, 90);
    assert_int_equal(percent(&process, 2), 150);
    assert_int_equal(percent(&process, 1), 100);
    assert_int_equal(percent(&process, 0.5), 60);
    process.now.wait_ms = 0; /* the thread has ended */
    live(&process, 1, 60, 0);
    assert_int_equal(percent(&process, 2), 141);
}

static void
it_reads_a_process(void **state)
{
    struct demand_sample sample;
    (void)state;
    assert_true(demand_read(getpid(), 7, &sample));
    assert_int_equal(sample.at_ms, 7);
    assert_true(sample.bytes > 100000);
    assert_false(demand_read(INT_MAX, 7, &sample));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_complete_after_a_window),
        cmocka_unit_test(a_spike_counts_by_its_length_and_passes),
        cmocka_unit_test(waiting_counts_up_to_the_guests_cpus),
        cmocka_unit_test(it_reads_a_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
