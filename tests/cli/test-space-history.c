/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a volume will be full, going by its history: what counts, what does not, and the file it is kept in. */
#include "api/space_history.h"

#include "tests/test.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define GIB     (1ull << 30)
#define DAY_S   86400
#define NOW_S   2000000000ll

/* Adds a sample of 'used' GiB of 1000. */
static void
add(struct space_history *history, int64_t time_s, double used)
{
    space_history_add(history, &(struct space_sample){
        .time_s = time_s, .used_bytes = (uint64_t)(used * (double)GIB), .total_bytes = 1000 * GIB });
}

/* Fills 'history' with 'days' until NOW_S, of which day d begins with 'used'(d) GiB. */
static void
fill(struct space_history *history, unsigned days, double (*used)(double day))
{
    history->count = 0;
    for (int64_t at = -(int64_t)days * DAY_S; at <= 0; at += SPACE_EVERY_S)
        add(history, NOW_S + at, used((double)at / DAY_S));
}

static double steady(double day) { return 500 + 10 * day; }
static double still(double day) { return 500 + 0 * day; }
static double shrinking(double day) { return 500 - 3 * day; }
static double one_copy(double day) { return day < -3 ? 100 : 400; }
static double one_deletion(double day) { return (day < -5 ? 800 : 300) + 10 * day; }
static double backups(double day) { return 500 + 10 * day + ((long)(day * 8 + 800) % 8 < 2 ? 200 : 0); }
static double faster_now(double day) { return day < -7 ? 300 : 300 + 20 * (day + 7); }
static double weekly(double day) { return 500 + 70 * (long)((day + 28) / 7); }
static double hardly(double day) { return 500 + 0.01 * day; }

static void
test_pace(void **state)
{
    static const struct { double (*used)(double day); unsigned history, least, most; } cases[] = {
        { steady, 28, 49, 50 }, { steady, 1, 49, 50 }, { one_deletion, 28, 49, 50 }, { backups, 28, 45, 55 }, { faster_now, 28, 24, 25 },
        { weekly, 28, 40, 80 },
        { steady, 0, 0, 0 }, { still, 28, 0, 0 }, { shrinking, 28, 0, 0 }, { one_copy, 28, 0, 0 }, { hardly, 28, 0, 0 },
    };
    struct space_history history;
    (void)state;
    for (size_t n = 0; n < sizeof cases / sizeof cases[0]; n++) {
        unsigned days = 0;
        fill(&history, cases[n].history, cases[n].used);
        bool is_known = space_history_forecast(&history, NOW_S, 500 * GIB, &days);
        if (is_known != (cases[n].most > 0) || days < cases[n].least || days > cases[n].most)
            fail_msg("case %zu: %s, %u days", n, is_known ? "known" : "unknown", days);
    }
    history.count = 0;
    assert_false(space_history_forecast(&history, NOW_S, GIB, &(unsigned){ 0 }));
}

static void
test_bounds(void **state)
{
    struct space_history history = { .count = 0 };
    (void)state;
    for (unsigned n = 0; n < 3 * SPACE_SAMPLES_MAX; n++)        /* more often than every three hours: levels change */
        add(&history, NOW_S + n, n / 10.);
    assert_int_equal(history.count, SPACE_SAMPLES_MAX);
    assert_int_equal(history.sample[SPACE_SAMPLES_MAX - 1].time_s, NOW_S + 3 * SPACE_SAMPLES_MAX - 1);
    assert_int_equal(history.sample[0].time_s, NOW_S + 2 * SPACE_SAMPLES_MAX);
    add(&history, NOW_S + 2 * SPACE_SAMPLES_MAX + 5, 7);        /* the clock was set back */
    assert_int_equal(history.count, 6);
    add(&history, NOW_S + SPACE_KEPT_S + DAY_S, 7);             /* the host was away for long */
    assert_int_equal(history.count, 1);
}

static void
test_file(void **state)
{
    struct space_history history, again;
    char folder[] = "/tmp/botella-space.XXXXXX", path[128], inner[64];
    struct stat st;
    (void)state;
    assert_non_null(mkdtemp(folder));
    space_history_path(folder, "0a0a0a0a-0000-4000-8000-000000000001", path, sizeof path);
    assert_int_equal(space_history_read(path, &history), 0);
    assert_int_equal(history.count, 0);
    fill(&history, 28, steady);
    assert_int_equal(space_history_write(path, &history), 0);
    assert_int_equal(space_history_read(path, &again), 0);
    assert_int_equal(again.count, history.count);
    assert_memory_equal(again.sample, history.sample, history.count * sizeof history.sample[0]);
    assert_int_equal(stat(path, &st), 0);
    assert_true(st.st_size < 16384);

    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs("garbage\n1 2\n-5 1 2\n100 9 2\n200 1 2\n\n300 2 2", file);
    fclose(file);
    assert_int_equal(space_history_read(path, &again), 0);
    assert_int_equal(again.count, 2);
    assert_int_equal(again.sample[1].used_bytes, 2);
    unlink(path);
    snprintf(inner, sizeof inner, "%s/space", folder);
    rmdir(inner);
    assert_int_equal(rmdir(folder), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pace), cmocka_unit_test(test_bounds), cmocka_unit_test(test_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
