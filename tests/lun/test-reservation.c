/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reservations by the book: SPC-4 5.13, step by step. */
#include "tests/test.h"

#include "base/scope.h"
#include "lun/emulated/reservation.h"

#include <errno.h>
#include <string.h>

enum { A = 11, B = 22, C = 33 };    /* nexuses; their keys are ten times that */

static struct reservation r;
static struct reservation_victims victims;

static int
out(uint64_t nexus, enum lun_op op, uint64_t key, uint64_t victim, enum lun_pr_type type)
{
    struct lun_pr pr = { .key = key, .new_key = key, .victim = victim, .type = type };
    struct lun_io io = { .op = op, .pr = &pr };
    return reservation_apply(&r, nexus, &io, &victims);
}

static void
registered(enum lun_pr_type type)
{
    memset(&r, 0, sizeof r);
    assert_int_equal(out(A, LUN_PR_REGISTER, 110, 0, 0), 0);
    assert_int_equal(out(B, LUN_PR_REGISTER, 220, 0, 0), 0);
    assert_int_equal(out(C, LUN_PR_REGISTER, 330, 0, 0), 0);
    assert_int_equal(r.generation, 3);
    assert_int_equal(out(A, LUN_PR_RESERVE, 110, 0, type), 0);
}

static void
who_may_what(void **state)
{
    (void)state;
    static const struct { enum lun_pr_type type; bool other_writes, other_reads, stranger_reads; } table[] = {
        { 1, false, true, true }, { 3, false, false, false }, { 5, true, true, true }, { 6, true, true, false },
        { 7, true, true, true }, { 8, true, true, false },
    };
    for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
        registered(table[i].type);
        static const enum lun_op changes[] = { LUN_WRITE, LUN_CAW, LUN_UNMAP, LUN_FLUSH };
        for (size_t op = 0; op < ARRAY_SIZE(changes); op++) {
            assert_int_equal(reservation_check(&r, A, changes[op]), 0);
            assert_int_equal(reservation_check(&r, B, changes[op]), table[i].other_writes ? 0 : BOT_ERESERVED);
            assert_int_equal(reservation_check(&r, 99, changes[op]), BOT_ERESERVED);
        }
        assert_int_equal(reservation_check(&r, B, LUN_READ), table[i].other_reads ? 0 : BOT_ERESERVED);
        assert_int_equal(reservation_check(&r, 99, LUN_READ), table[i].stranger_reads ? 0 : BOT_ERESERVED);
        assert_int_equal(reservation_check(&r, 99, LUN_CHECK), 0);
    }
}

static void
keys_are_checked(void **state)
{
    (void)state;
    registered(5);
    assert_int_equal(out(B, LUN_PR_RESERVE, 221, 0, 5), BOT_ERESERVED);
    assert_int_equal(out(99, LUN_PR_CLEAR, 0, 0, 0), BOT_ERESERVED);
    assert_int_equal(out(B, LUN_PR_PREEMPT, 1, 110, 5), BOT_ERESERVED);
    assert_int_equal(out(B, LUN_PR_RESERVE, 220, 0, 5), BOT_ERESERVED);     /* held by another */
    assert_int_equal(out(A, LUN_PR_RESERVE, 110, 0, 5), 0);                 /* again: fine */
    assert_int_equal(out(A, LUN_PR_RESERVE, 110, 0, 1), BOT_ERESERVED);     /* with another type: not */
    assert_int_equal(out(A, LUN_PR_RELEASE, 110, 0, 1), -EINVAL);
    assert_int_equal(out(B, LUN_PR_RELEASE, 220, 0, 5), 0);                 /* not the holder: nothing happens */
    assert_true(r.held);
    assert_int_equal(r.generation, 3);
}

static void
holder_leaves(void **state)
{
    (void)state;
    registered(5);
    assert_int_equal(out(A, LUN_PR_REGISTER, 0, 0, 0), 0);
    assert_false(r.held);
    registered(7);
    assert_int_equal(out(A, LUN_PR_REGISTER, 0, 0, 0), 0);
    assert_true(r.held);                /* the others hold it too */
    assert_int_equal(out(B, LUN_PR_REGISTER, 0, 0, 0), 0);
    assert_int_equal(out(C, LUN_PR_REGISTER, 0, 0, 0), 0);
    assert_false(r.held);
}

/* REGISTER in place of REGISTER AND IGNORE EXISTING KEY. */
static void
old_key_counts(void **state)
{
    (void)state;
    registered(7);
    struct lun_pr pr = { .old_key = 221, .new_key = 222 };
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &pr };
    assert_int_equal(reservation_apply(&r, B, &io, &victims), BOT_ERESERVED);
    pr.old_key = 220;
    assert_int_equal(reservation_apply(&r, 99, &io, &victims), BOT_ERESERVED);  /* it has none */
    assert_int_equal(r.generation, 3);
    assert_int_equal(reservation_apply(&r, B, &io, &victims), 0);
    assert_int_equal(out(B, LUN_PR_RESERVE, 222, 0, 7), 0);
    assert_int_equal(r.count, 3);
}

static void
preempt(void **state)
{
    (void)state;
    registered(5);      /* the holder preempts another */
    assert_int_equal(out(A, LUN_PR_PREEMPT_ABORT, 110, 220, 5), 0);
    assert_int_equal(victims.count, 1);
    assert_true(victims.nexuses[0] == B);
    assert_int_equal(r.count, 2);
    assert_true(r.held && r.holder == A);
    assert_int_equal(out(A, LUN_PR_PREEMPT, 110, 220, 5), BOT_ERESERVED);   /* nobody there */

    registered(5);      /* another preempts the holder and holds it now */
    assert_int_equal(out(B, LUN_PR_PREEMPT, 220, 110, 1), 0);
    assert_int_equal(victims.count, 0);
    assert_true(r.held && r.holder == B && r.type == 1);
    assert_int_equal(r.count, 2);
    assert_int_equal(reservation_check(&r, C, LUN_WRITE), BOT_ERESERVED);

    registered(5);      /* neither is the holder: only a registration goes */
    assert_int_equal(out(B, LUN_PR_PREEMPT, 220, 330, 1), 0);
    assert_true(r.holder == A && r.type == 5);
    assert_int_equal(out(B, LUN_PR_PREEMPT, 220, 0, 5), -EINVAL);

    registered(7);
    assert_int_equal(out(B, LUN_PR_PREEMPT, 220, 110, 7), 0);
    assert_true(r.held && r.type == 7 && r.count == 2);
    assert_int_equal(out(B, LUN_PR_PREEMPT_ABORT, 220, 0, 5), 0);           /* 0: all others */
    assert_int_equal(victims.count, 1);
    assert_true(r.held && r.type == 5 && r.holder == B && r.count == 1);
}

/* One key on several nexuses (paths): one preempt removes all. */
static void
preempt_all_paths(void **state)
{
    (void)state;
    registered(7);
    assert_int_equal(out(C, LUN_PR_REGISTER, 220, 0, 0), 0);
    assert_int_equal(out(A, LUN_PR_PREEMPT_ABORT, 110, 220, 7), 0);
    assert_int_equal(victims.count, 2);
    assert_int_equal(r.count, 1);
}

static void
clear(void **state)
{
    (void)state;
    registered(5);
    struct reservation_view view = { 0 };
    (void)reservation_look(&r, C, &view);
    assert_int_equal(reservation_look(&r, C, &view), 0);
    assert_int_equal(out(B, LUN_PR_CLEAR, 220, 0, 0), 0);
    assert_int_equal(r.count, 0);
    assert_false(r.held);
    assert_int_equal(reservation_look(&r, C, &view), 1u << LUN_EVENT_REGISTRATIONS_LOST);
    assert_int_equal(reservation_look(&r, C, &view), 0);
}

static void
reserve6(void **state)
{
    (void)state;
    memset(&r, 0, sizeof r);
    assert_int_equal(out(A, LUN_RESERVE6, 0, 0, 0), 0);
    for (enum lun_op op = LUN_READ; op <= LUN_RESET; op++) {
        bool passes = op == LUN_RELEASE6 || op == LUN_RESET;
        assert_int_equal(reservation_check(&r, B, op), passes ? 0 : BOT_ERESERVED);
        assert_int_equal(reservation_check(&r, A, op), 0);
    }
    assert_int_equal(out(B, LUN_RELEASE6, 0, 0, 0), 0);
    assert_true(r.reserve6 == A);
    struct reservation_view view = { 0 };
    assert_int_equal(out(B, LUN_RESET, 0, 0, 0), 0);
    assert_true(victims.all);
    assert_true(r.reserve6 == 0);
    assert_int_equal(reservation_look(&r, A, &view), 1u << LUN_EVENT_RESET);
    assert_int_equal(out(A, LUN_RESERVE6, 0, 0, 0), 0);
    reservation_nexus_lost(&r, B);
    assert_true(r.reserve6 == A);
    reservation_nexus_lost(&r, A);
    assert_true(r.reserve6 == 0);
    registered(5);      /* the two kinds shut each other out */
    assert_int_equal(out(B, LUN_RESERVE6, 0, 0, 0), BOT_ERESERVED);
}

static void
full(void **state)
{
    (void)state;
    memset(&r, 0, sizeof r);
    for (uint64_t nexus = 1; nexus <= RESERVATION_NEXUSES_MAX; nexus++)
        assert_int_equal(out(nexus, LUN_PR_REGISTER, nexus, 0, 0), 0);
    assert_int_equal(out(5000, LUN_PR_REGISTER, 5000, 0, 0), -ENOSPC);
    assert_int_equal(out(7, LUN_PR_REGISTER, 0, 0, 0), 0);
    assert_int_equal(out(5000, LUN_PR_REGISTER, 5000, 0, 0), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_may_what), cmocka_unit_test(keys_are_checked), cmocka_unit_test(holder_leaves),
        cmocka_unit_test(old_key_counts), cmocka_unit_test(preempt), cmocka_unit_test(preempt_all_paths), cmocka_unit_test(clear),
        cmocka_unit_test(reserve6), cmocka_unit_test(full),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
