/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a host scrubs and repairs guest data by itself. */
#include "tests/test.h"

#include "daemon/backup/integrity_step.h"

#define HOUR_S UINT64_C(3600)
#define WEEK_S (168 * HOUR_S)
#define WALL_S UINT64_C(1800000000)

struct world {
    struct integrity_state state;
    struct integrity_facts facts;
    struct integrity_schedule schedule;
    bool is_silent; /* the mount */
    unsigned counts[INTEGRITY_ACTIONS];
};

static struct world
new_world(bool is_first, uint64_t every_s)
{
    return (struct world){
        .state = { .since_s = 1 },
        .facts = { .now_s = 1, .wall_s = WALL_S, .is_first = is_first },
        .schedule = { .every_s = every_s },
    };
}

/* Every action ends at once, and succeeds. */
static void
pass(struct world *w, uint64_t seconds)
{
    for (; seconds; seconds--, w->facts.now_s++, w->facts.wall_s++) {
        enum integrity_action action = integrity_step(&w->state, &w->facts);
        w->counts[action]++;
        if (action == INTEGRITY_SCRUB)
            w->schedule.ended_s = w->facts.wall_s;
        if (action == INTEGRITY_REPAIR)
            w->facts.has_damaged_guest = false;

        bool answers = action == INTEGRITY_ASK && !w->is_silent;
        if (action != INTEGRITY_WAIT)
            integrity_ended(&w->state, action, answers ? &w->schedule : NULL, w->facts.now_s);
    }
}

static void
test_one_host_scrubs_once_in_each_interval(void **)
{
    struct world first = new_world(true, WEEK_S), second = new_world(false, WEEK_S);
    pass(&first, HOUR_S - 1);
    assert_int_equal(first.counts[INTEGRITY_SCRUB], 0);
    pass(&first, 2 * WEEK_S - HOUR_S);
    assert_int_equal(first.counts[INTEGRITY_SCRUB], 2);
    assert_in_range(first.counts[INTEGRITY_ASK], 1, 2 * WEEK_S / 600 + 2);

    pass(&second, WEEK_S);
    assert_int_equal(second.counts[INTEGRITY_WAIT], WEEK_S);
}

static void
test_a_wrong_clock_does_not_end_the_scrubs(void **)
{
    struct world w = new_world(true, WEEK_S);
    w.schedule.ended_s = WALL_S + 100 * WEEK_S;
    pass(&w, 2 * HOUR_S);
    assert_int_equal(w.counts[INTEGRITY_SCRUB], 1);
}

static void
test_any_host_repairs_unless_that_is_off(void **)
{
    struct world w = new_world(false, 0);
    w.facts.has_damaged_guest = true;
    pass(&w, HOUR_S);
    assert_int_equal(w.counts[INTEGRITY_REPAIR], 0);
    assert_in_range(w.counts[INTEGRITY_ASK], 1, 7);

    w.schedule.every_s = WEEK_S;
    w.state.is_outdated = true;
    pass(&w, 2);
    assert_int_equal(w.counts[INTEGRITY_REPAIR], 1);
}

static void
test_snapshots_go_even_if_scrubs_are_off(void **)
{
    struct world w = new_world(true, 0);
    for (unsigned round = 1; round <= 2; round++) {
        w.facts.is_filling = false;
        pass(&w, 10);
        w.facts.is_filling = true;
        pass(&w, 10);
        assert_int_equal(w.counts[INTEGRITY_RELEASE], round);
    }
}

static void
test_nothing_begins_without_the_schedule(void **)
{
    struct world w = new_world(true, 1);
    w.is_silent = w.facts.has_damaged_guest = true;
    pass(&w, HOUR_S);
    assert_int_equal(w.counts[INTEGRITY_ASK], HOUR_S / 30);
    assert_int_equal(w.counts[INTEGRITY_WAIT], HOUR_S - HOUR_S / 30);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_host_scrubs_once_in_each_interval),
        cmocka_unit_test(test_a_wrong_clock_does_not_end_the_scrubs),
        cmocka_unit_test(test_any_host_repairs_unless_that_is_off),
        cmocka_unit_test(test_snapshots_go_even_if_scrubs_are_off),
        cmocka_unit_test(test_nothing_begins_without_the_schedule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
