/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Over which path a compare-and-write may go. */
#include "tests/test.h"

#include "lun/iscsi/iscsi_queue.h"

static void
use_paths(struct iscsi_queue *q)
{
    *q = (struct iscsi_queue){ .path_count = 2 };
    for (unsigned n = 0; n < q->path_count; n++) {
        q->paths[n].allowed = true;
        q->paths[n].session.state = ISCSI_UP;
    }
}

static void
test_not_over_a_session_that_may_be_ended(void **unused)
{
    (void)unused;
    static struct iscsi_queue q;
    uint64_t wake = UINT64_MAX;
    use_paths(&q);
    assert_int_equal(iscsi_guard_path(&q, NS_PER_S, &wake), 0);
    q.paths[0].nearly_late = true;
    assert_int_equal(iscsi_guard_path(&q, NS_PER_S, &wake), 1);
    q.paths[1].nearly_late = true;
    assert_int_equal(iscsi_guard_path(&q, NS_PER_S, &wake), -1);
}

/* Whoever fences this host ends its sessions, preempts, and ends them again within that time. */
static void
test_not_right_after_the_login(void **unused)
{
    (void)unused;
    static struct iscsi_queue q;
    uint64_t wake = UINT64_MAX, login_ns = NS_PER_S, quiet_ns = login_ns + LUN_CAW_QUIET_MS * NS_PER_MS;
    use_paths(&q);
    for (unsigned n = 0; n < q.path_count; n++) {
        q.paths[n].key = 1;
        q.paths[n].session.state_since_ns = login_ns + n;
    }
    assert_int_equal(iscsi_guard_path(&q, quiet_ns - 1, &wake), -1);
    assert_true(wake == quiet_ns);
    assert_int_equal(iscsi_guard_path(&q, quiet_ns, &wake), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_not_over_a_session_that_may_be_ended),
                                        cmocka_unit_test(test_not_right_after_the_login) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
