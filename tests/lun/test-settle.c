/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How long who opens a LUN waits for its paths. */
#include "tests/test.h"

#include "lun/iscsi/iscsi_settle.h"

static void
test_nobody_waits_for_a_dead_portal(void **unused)
{
    (void)unused;
    struct iscsi_settle settle = { .begun_ns = NS_PER_S };
    assert_true(iscsi_settle_until_ns(&settle, false, NS_PER_S) == UINT64_MAX);
    uint64_t first_ns = NS_PER_S + 20 * NS_PER_MS, until_ns = first_ns + 20 * NS_PER_MS + ISCSI_SETTLE_NS;
    assert_true(iscsi_settle_until_ns(&settle, true, first_ns) == until_ns);
    assert_true(iscsi_settle_until_ns(&settle, true, until_ns - 1) == until_ns);
    assert_true(iscsi_settle_until_ns(&settle, false, until_ns) == until_ns);       /* it has gone again: that is told as ever */
}

/* An array that is slow to let the first in may be as slow with the second. */
static void
test_a_slow_array_gets_time(void **unused)
{
    (void)unused;
    struct iscsi_settle settle = { .begun_ns = NS_PER_S };
    assert_true(iscsi_settle_until_ns(&settle, true, 3 * NS_PER_S) == 5 * NS_PER_S + ISCSI_SETTLE_NS);
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_nobody_waits_for_a_dead_portal),
                                        cmocka_unit_test(test_a_slow_array_gets_time) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
