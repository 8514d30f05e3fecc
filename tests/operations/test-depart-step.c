/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "daemon/operations/depart_step.h"

#define GIB (UINT64_C(1) << 30)

/* It has five minutes, of which its shutdown may need one. */
static struct depart_facts
facts_in(enum depart_phase phase, enum depart_guest guest)
{
    return (struct depart_facts){
        .phase = phase,
        .guest = guest,
        .stop_ms = 300000,
        .shutdown_ms = 60000,
        .memory_bytes = 4 * GIB,
    };
}

static enum depart_action
next(enum depart_phase phase, enum depart_guest guest, uint64_t now_ms)
{
    const struct depart_facts facts = facts_in(phase, guest);
    return depart_next(&facts, now_ms);
}

static void
test_ways_in_order(void **unused)
{
    (void)unused;
    assert_int_equal(next(DEPART_BEGUN, DEPART_GUEST_RUNS, 0), DEPART_SUSPEND);
    assert_int_equal(next(DEPART_BEGUN, DEPART_GUEST_PAUSED, 0), DEPART_SUSPEND);
    assert_int_equal(next(DEPART_BEGUN, DEPART_GUEST_CHANGES, 0), DEPART_WAIT);
    assert_int_equal(next(DEPART_SAVING, DEPART_GUEST_PAUSED, 1), DEPART_WAIT);
    assert_int_equal(next(DEPART_UNSAVED, DEPART_GUEST_RUNS, 1), DEPART_SHUT_DOWN);
    assert_int_equal(next(DEPART_UNSAVED, DEPART_GUEST_PAUSED, 1), DEPART_CUT_POWER);
    assert_int_equal(next(DEPART_SHUTTING, DEPART_GUEST_CHANGES, 1), DEPART_WAIT);
    assert_int_equal(next(DEPART_SHUTTING, DEPART_GUEST_RUNS, 1), DEPART_CUT_POWER);
}

static void
test_a_shutdown_keeps_its_time(void **unused)
{
    (void)unused;
    assert_int_equal(next(DEPART_SAVING, DEPART_GUEST_PAUSED, 239999), DEPART_WAIT);
    assert_int_equal(next(DEPART_SAVING, DEPART_GUEST_PAUSED, 240000), DEPART_CANCEL);

    struct depart_facts facts = facts_in(DEPART_BEGUN, DEPART_GUEST_RUNS);
    facts.memory_bytes = 48 * GIB;
    assert_int_equal(depart_next(&facts, 0), DEPART_SHUT_DOWN);
    facts.stop_ms = DEPART_NEVER;
    assert_int_equal(depart_next(&facts, 0), DEPART_SUSPEND);

    /* A long timeout gets half. */
    facts = facts_in(DEPART_SAVING, DEPART_GUEST_PAUSED);
    facts.shutdown_ms = 3600000;
    assert_int_equal(depart_next(&facts, 149999), DEPART_WAIT);
    assert_int_equal(depart_next(&facts, 150000), DEPART_CANCEL);
}

static void
test_the_deadline_cuts_only_what_is_on(void **unused)
{
    (void)unused;
    for (enum depart_phase phase = DEPART_BEGUN; phase <= DEPART_CUT; phase++) {
        assert_int_equal(next(phase, DEPART_GUEST_RUNS, 300000), DEPART_CUT_POWER);
        assert_int_equal(next(phase, DEPART_GUEST_CHANGES, 300000), DEPART_CUT_POWER);
        assert_int_equal(next(phase, DEPART_GUEST_ENDS, 300000), DEPART_WAIT);
        assert_int_equal(next(phase, DEPART_GUEST_DOWN, 300000),
                         phase == DEPART_SAVING ? DEPART_WAIT : DEPART_DONE);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ways_in_order),
        cmocka_unit_test(test_a_shutdown_keeps_its_time),
        cmocka_unit_test(test_the_deadline_cuts_only_what_is_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
