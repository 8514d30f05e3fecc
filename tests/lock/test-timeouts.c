/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "lock/timeouts.h"

#include <errno.h>
#include <string.h>

static struct lock_geometry
geometry_good(enum lock_profile profile)
{
    struct lock_geometry g = {
        .volume_key = 1, .slot_count = 16, .state_offset = 1 << 20, .beat_offset = 2 << 20,
        .lockop = LOCK_BY_CAW, .fence = LOCK_FENCE_PR, .pr_type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS,
    };
    lock_times_fill(&g, profile);
    return g;
}

static void
test_profiles_are_sane(void **unused)
{
    (void)unused;
    for (int p = LOCK_PROFILE_SAFE; p <= LOCK_PROFILE_FAST; p++) {
        struct lock_geometry g = geometry_good((enum lock_profile)p);
        assert_int_equal(lock_geometry_check(&g, NULL, 0), 0);
        enum lock_profile back;
        assert_int_equal(lock_profile_parse(lock_profile_name((enum lock_profile)p), &back), 0);
        assert_int_equal(back, p);
        g.lockop = LOCK_BY_RESERVE6;
        g.fence = LOCK_FENCE_TIME;
        lock_times_fill(&g, (enum lock_profile)p);
        assert_int_equal(lock_geometry_check(&g, NULL, 0), 0);
        assert_true(g.fence_wait_ms >= lock_fence_wait_min_ms(&g));
    }
    enum lock_profile p = LOCK_PROFILE_FAST;
    assert_int_equal(lock_profile_parse("quick", &p), -EINVAL);
    assert_int_equal(p, LOCK_PROFILE_FAST);
}

/* The inequality of section 2 of timeouts.h, over all leases and beats that are allowed. */
static void
test_observer_always_outlasts_the_writer(void **unused)
{
    (void)unused;
    for (uint32_t lease = 200; lease <= LOCK_LEASE_MAX_MS; lease += 100) {
        for (uint32_t beat = LOCK_BEAT_MIN_MS; beat <= lease / 8; beat += 50) {
            struct lock_geometry g = geometry_good(LOCK_PROFILE_SAFE);
            g.lease_ms = lease;
            g.beat_interval_ms = beat;
            g.suspect_ms = 3 * beat;
            double writes_until = lease * 65.0 / 64, judged_at = lock_dead_ms(&g) * 63.0 / 64;
            assert_true(judged_at > writes_until + lease * 0.09);
            /* Clocks that are turned by 1/12, in opposite directions; the last I/O ends before the recovery begins. */
            double last_ends = (lease + LOCK_IO_TIMEOUT_MS) * 11.0 / 10;
            assert_true((lock_dead_ms(&g) + lock_fence_wait_min_ms(&g)) * 11.0 / 12 > last_ends);
            assert_true(lock_gap_ms(&g) < g.suspect_ms && lock_gap_ms(&g) * 2 >= 3 * beat);
            assert_true(lock_beat_timeout_ms(&g) * 3 <= lease);
        }
    }
}

static void
check_refused(struct lock_geometry g, const char *part)
{
    char why[200] = "";
    assert_int_equal(lock_geometry_check(&g, why, sizeof why), -EINVAL);
    if (!strstr(why, part))
        fail_msg("'%s' does not tell of '%s'", why, part);
}

#define REFUSED(field, value, part)                                                                                     \
    do {                                                                                                                \
        struct lock_geometry g = geometry_good(LOCK_PROFILE_SAFE);                                                      \
        g.field = (value);                                                                                              \
        check_refused(g, part);                                                                                         \
    } while (0)

static void
test_nonsense_is_refused(void **unused)
{
    (void)unused;
    REFUSED(beat_interval_ms, 1, "interval");
    REFUSED(beat_interval_ms, 6000, "interval");
    REFUSED(suspect_ms, 1499, "three heartbeats");
    REFUSED(lease_ms, 5999, "twice");
    REFUSED(lease_ms, 46000, "45 s");
    REFUSED(fence_wait_ms, 60000, "guests");
    REFUSED(fence_wait_ms, 4000000000u, "guests");
    REFUSED(slot_count, 0, "slots");
    REFUSED(slot_count, 65, "slots");
    REFUSED(volume_key, 0, "keys");
    REFUSED(state_offset, 512, "4096");
    REFUSED(beat_offset, (1 << 20) + 4096, "overlap");
    REFUSED(beat_offset, UINT64_MAX - 4095, "beyond");
    REFUSED(lockop, (enum lock_op_kind)4, "compare-and-write");
    REFUSED(lockop, LOCK_BY_INTENT, "intent area");
    REFUSED(lockop, LOCK_BY_RESERVE6, "can not be used on one LUN");
    REFUSED(fence, (enum lock_fence_kind)0, "fenced");
    REFUSED(pr_type, 3, "type");
    struct lock_geometry g = geometry_good(LOCK_PROFILE_SAFE);
    g.fence = LOCK_FENCE_TIME;
    g.fence_wait_ms = 1000;
    check_refused(g, "longest I/O");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_profiles_are_sane),
        cmocka_unit_test(test_observer_always_outlasts_the_writer),
        cmocka_unit_test(test_nonsense_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
