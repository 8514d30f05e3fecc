/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "backup/point.h"
#include "backup/retention.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>
#include <string.h>
#include <time.h>

#define HOUR_MS 3600000LL
#define COUNT 140
/* Wednesday, 4 March 2026, 22:00 UTC */
#define NEWEST_MS 1772661600000LL

static void
test_parse(void **unused)
{
    static const char *const wrong[] = { "",       "0",        "daily=0", "-1",
                                         "daily=", "hourly=1", "1,2",     "daily=1,",
                                         "7 days", "=3",       "100001",  "daily=1,daily=2" };
    struct backup_keep keep;
    char why[300];
    (void)unused;
    assert_int_equal(backup_keep_parse("2, Daily = 7,monthly=12", &keep, why, sizeof why), 0);
    assert_memory_equal(keep.count, ((unsigned[BACKUP_RULES]){ 2, 7, 0, 12, 0 }),
                        sizeof keep.count);
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
        assert_int_equal(backup_keep_parse(wrong[i], &keep, why, sizeof why), -EINVAL);
}

/* Of backups every 12 hours, 'rules' keep those with the indexes 'expected', which end with -1. */
static void
check(const char *zone, const char *rules, const int *expected)
{
    struct backup_keep keep;
    int64_t times[COUNT];
    bool kept[COUNT];
    char why[300];
    setenv("TZ", zone, 1);
    tzset();
    for (int i = 0; i < COUNT; i++)
        times[i] = NEWEST_MS - 12 * HOUR_MS * i;
    assert_int_equal(backup_keep_parse(rules, &keep, why, sizeof why), 0);
    backup_keep_select(&keep, times, COUNT, kept);
    for (int i = 0; i < COUNT; i++)
        if (kept[i])
            assert_int_equal(i, *expected++);
    assert_int_equal(*expected, -1);
}

static void
test_select(void **unused)
{
    (void)unused;
    check("UTC0", "3", (int[]){ 0, 1, 2, -1 });
    check("UTC0", "daily=3", (int[]){ 0, 2, 4, -1 });
    check("EAST-3", "daily=3", (int[]){ 0, 1, 3, -1 });
    check("UTC0", "weekly=3", (int[]){ 0, 6, 20, -1 });
    check("UTC0", "monthly=9", (int[]){ 0, 8, 64, 126, -1 });
    check("UTC0", "last=2,weekly=2,yearly=2", (int[]){ 0, 1, 6, 126, -1 });
}

/* A backup and its prune.  Returns how many points stay. */
static size_t
back_up(int64_t *times, size_t count, int64_t now_ms)
{
    const struct backup_keep keep = { { 0, 7, 4, 3, 0 } };
    bool kept[COUNT];
    size_t left = 0;
    memmove(times + 1, times, count++ * sizeof *times);
    times[0] = now_ms;
    backup_keep_select(&keep, times, count, kept);
    for (size_t i = 0; i < count; i++)
        if (kept[i])
            times[left++] = times[i];
    return left;
}

static void
test_a_jump_of_the_clock_displaces_nothing(void **unused)
{
    static const int64_t jumps[] = { 20, 365, 3650, -2, -365 }, day_ms = 24 * HOUR_MS;
    (void)unused;
    for (size_t j = 0; j < ARRAY_SIZE(jumps); j++) {
        int64_t right[COUNT], wrong[COUNT];
        size_t rights = 0, wrongs = 0;
        for (int64_t day = 0; day < 300; day++) {
            rights = back_up(right, rights, NEWEST_MS + day * day_ms);
            wrongs = back_up(wrong, wrongs, NEWEST_MS + day * day_ms);
            if (day == 150)
                wrongs = back_up(wrong, wrongs, NEWEST_MS + (day + jumps[j]) * day_ms);
            for (size_t i = 0; i < rights; i++)
                assert_non_null(memmem(wrong, wrongs * sizeof *wrong, &right[i], sizeof *right));
            assert_true(wrongs <= rights + 6); /* two for each rule */
        }
        assert_int_equal(wrongs, rights);
    }
}

static void
test_the_most_points(void **unused)
{
    static int64_t times[100001];
    static bool kept[100001];
    struct backup_keep keep;
    char why[300];
    (void)unused;
    assert_int_equal(backup_keep_parse("100000", &keep, why, sizeof why), 0);
    backup_keep_select(&keep, times, ARRAY_SIZE(times), kept);
    assert_ptr_equal(memchr(kept, false, sizeof kept), &kept[100000]);
}

static void
test_ids_grow_when_the_clock_goes_back(void **unused)
{
    char first[BACKUP_ID_SIZE], second[BACKUP_ID_SIZE];
    (void)unused;
    backup_new_id(NEWEST_MS, "", first);
    backup_new_id(NEWEST_MS - HOUR_MS, first, second);
    assert_true(backup_is_id(first) && backup_is_id(second));
    assert_memory_equal(first, "2026-03-04T220000Z-", 19);
    assert_memory_equal(second, "2026-03-04T220001Z-", 19);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_parse),
        cmocka_unit_test(test_select),
        cmocka_unit_test(test_a_jump_of_the_clock_displaces_nothing),
        cmocka_unit_test(test_the_most_points),
        cmocka_unit_test(test_ids_grow_when_the_clock_goes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
