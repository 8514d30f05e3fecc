/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Verdicts, for all facts; and turns, for random clusters. */
#include "backup/drill/judge.h"
#include "backup/drill/turns.h"

#include "base/scope.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define FACTS 9
#define GUESTS 24
#define SEEDS 300

static uint64_t random_state;

static unsigned
below(unsigned limit)
{
    random_state = random_state * 6364136223846793005U + 1442695040888963407U;
    return (unsigned)(random_state >> 33) % limit;
}

static void
check_verdict(const struct judge_facts *facts)
{
    const struct judge_verdict verdict = judge(facts);
    bool has_answered = facts->ports_open || (facts->agent_answers && !facts->needs_ports);
    bool has_text = facts->shows_text || !facts->needs_text;

    assert_int_equal(verdict.outcome == JUDGE_PROVEN, has_answered && has_text && !facts->is_down);
    assert_int_equal(verdict.passed, verdict.sign != NULL);
    if (facts->is_late || facts->is_down)
        assert_int_not_equal(verdict.outcome, JUDGE_OPEN);
    if (verdict.outcome == JUDGE_FAILED)
        assert_true((facts->is_late || facts->is_down) && !verdict.passed);

    /* A drill passes only with a proof, and nothing passes with a dead service. */
    if (!facts->accepts_text && !facts->needs_text)
        assert_int_equal(verdict.passed, verdict.outcome == JUDGE_PROVEN);
    if (facts->needs_ports && !facts->ports_open)
        assert_false(verdict.passed);
}

static void
only_an_answer_proves(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < 1U << FACTS; bits++)
        check_verdict(&(struct judge_facts){ bits & 1, bits & 2, bits & 4, bits & 8, bits & 16,
                                             bits & 32, bits & 64, bits & 128, bits & 256 });

    assert_int_equal(judge(&(struct judge_facts){ .is_late = true }).outcome, JUDGE_UNPROVEN);
    const struct judge_facts refusing = { .needs_ports = true,
                                          .speaks_tcp = true,
                                          .is_late = true };
    assert_int_equal(judge(&refusing).outcome, JUDGE_FAILED);
}

static bool
are_partners(const struct turn_guest *a, const struct turn_guest *b)
{
    return *a->group && strcmp(a->group, b->group) == 0 && strcmp(a->zone, b->zone) == 0;
}

/* Gives a turn to as many as the budget allows. */
static void
run_once(struct turn_guest *guests, uint64_t budget_ms, int64_t *now_ms)
{
    uint64_t spent_ms = 0;
    turns_order(guests, GUESTS);

    for (size_t next = 0; next < GUESTS;) {
        size_t length = turns_length(&guests[next], GUESTS - next);
        for (size_t i = 1; i < GUESTS - next; i++)
            assert_int_equal(are_partners(&guests[next], &guests[next + i]), i < length);

        uint64_t needed_ms = 1 + below(100);
        if (needed_ms > turns_allowance_ms(budget_ms, spent_ms, next == 0))
            return;
        spent_ms += needed_ms;
        assert_true(next == 0 || spent_ms <= budget_ms);

        *now_ms += (int64_t)needed_ms;
        while (length--)
            guests[next++].tried_ms = *now_ms;
    }
}

static void
every_guest_has_its_turn(void **state)
{
    static const char *const groups[] = { "", "", "", "shop", "mail" };
    static const char *const zones[] = { "dmz", "lan" };
    static const char names[] = "abcdefghijklmnopqrstuvwxyz";
    (void)state;

    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct turn_guest guests[GUESTS];
        random_state = seed;
        for (size_t i = 0; i < GUESTS; i++)
            guests[i] = (struct turn_guest){ .name = &names[i],
                                             .zone = zones[below(ARRAY_SIZE(zones))],
                                             .group = groups[below(ARRAY_SIZE(groups))],
                                             .tried_ms = (int64_t)below(4) * 10 };

        int64_t now_ms = 1000;
        uint64_t budget_ms = 1 + below(300);
        for (unsigned run = 0; run < GUESTS; run++)
            run_once(guests, budget_ms, &now_ms);
        for (size_t i = 0; i < GUESTS; i++)
            assert_true(guests[i].tried_ms > 1000);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_answer_proves),
        cmocka_unit_test(every_guest_has_its_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
