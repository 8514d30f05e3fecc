/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/clock.h"
#include "migrate/rescue_step.h"

#include <string.h>

static const struct judge_self first = { .armed = true, .rank = 0, .heard = 3, .hosts = 3 };
static const struct judge_self standby = { .armed = true, .standby = true, .rank = 2, .heard = 3, .hosts = 3 };

static uint64_t
at_ms(uint64_t ms)
{
    return 1000 * NS_PER_S + ms * NS_PER_MS;
}

static void
who_recovered_the_host_starts_its_guests_at_once(void **state)
{
    (void)state;
    struct rescue_orphan orphan = { .since_ns = at_ms(0), .urgent = true };
    assert_true(rescue_due(&orphan, &first, at_ms(0)));
    orphan.urgent = false;
    assert_false(rescue_due(&orphan, &first, at_ms(0)));
}

static void
a_listing_from_before_the_start_is_outdated(void **state)
{
    (void)state;
    struct rescue_orphan orphan = { .since_ns = at_ms(0) };
    assert_false(rescue_is_outdated(&orphan, at_ms(0)));
    orphan.started_ns = at_ms(2000);
    assert_true(rescue_is_outdated(&orphan, at_ms(1999)));
    assert_false(rescue_is_outdated(&orphan, at_ms(2001)));
}

static void
others_see_to_it_in_turn(void **state)
{
    (void)state;
    struct rescue_orphan orphan = { .since_ns = at_ms(0) };
    uint64_t turn_ms = JUDGE_ORPHANS_MS + judge_turn_ms(&standby), later_ms = JUDGE_ORPHANS_MS + judge_turn_ms(&first);
    assert_true(turn_ms < later_ms);
    assert_false(rescue_due(&orphan, &standby, at_ms(turn_ms - 1)));
    assert_true(rescue_due(&orphan, &standby, at_ms(turn_ms)));
    assert_false(rescue_due(&orphan, &first, at_ms(turn_ms)));
    assert_true(rescue_due(&orphan, &first, at_ms(later_ms)));
}

static void
what_was_ours_needs_no_turn(void **state)
{
    (void)state;
    struct rescue_orphan orphan = { .since_ns = at_ms(0), .ours = true };
    assert_false(rescue_due(&orphan, &first, at_ms(JUDGE_ORPHANS_MS - 1)));
    assert_true(rescue_due(&orphan, &first, at_ms(JUDGE_ORPHANS_MS)));
}

static void
a_disarmed_host_never_acts(void **state)
{
    (void)state;
    struct judge_self disarmed = first;
    struct rescue_orphan orphan = { .since_ns = at_ms(0), .urgent = true };
    disarmed.armed = false;
    assert_false(rescue_due(&orphan, &disarmed, at_ms(3600000)));
}

static void
one_start_at_a_time_then_again_ever_more_slowly(void **state)
{
    (void)state;
    struct rescue_orphan orphan = { .since_ns = at_ms(0), .urgent = true };
    uint64_t now_ms = 0, wait_ms = RESCUE_RETRY_MIN_MS;
    for (int i = 0; i < 12; i++) {
        assert_true(rescue_due(&orphan, &first, at_ms(now_ms)));
        rescue_begin(&orphan);
        assert_false(rescue_due(&orphan, &first, at_ms(now_ms)));
        rescue_failed(&orphan, "h3", at_ms(now_ms));
        assert_string_equal(orphan.avoid, "h3");
        assert_false(rescue_due(&orphan, &first, at_ms(now_ms + wait_ms - 1)));
        now_ms += wait_ms;
        wait_ms = 2 * wait_ms < RESCUE_RETRY_MAX_MS ? 2 * wait_ms : RESCUE_RETRY_MAX_MS;
    }
    rescue_begin(&orphan);
    rescue_failed(&orphan, NULL, at_ms(now_ms));
    assert_string_equal(orphan.avoid, "");
}

static void
no_guest_kills_host_after_host(void **state)
{
    (void)state;
    struct rescue_orphan orphan = { .deaths = 3 };
    assert_false(rescue_is_too_often(&orphan, 3));
    orphan.deaths = 4;
    assert_true(rescue_is_too_often(&orphan, 3));
    assert_false(rescue_is_too_often(&orphan, 0));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_recovered_the_host_starts_its_guests_at_once), cmocka_unit_test(others_see_to_it_in_turn),
        cmocka_unit_test(a_listing_from_before_the_start_is_outdated),
        cmocka_unit_test(what_was_ours_needs_no_turn), cmocka_unit_test(no_guest_kills_host_after_host),
        cmocka_unit_test(a_disarmed_host_never_acts), cmocka_unit_test(one_start_at_a_time_then_again_ever_more_slowly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
