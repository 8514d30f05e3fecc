/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One failover history from the timelines of hosts with different monotonic clocks. */
#include "tests/test.h"

#include "base/table.h"
#include "migrate/history.h"

#define S 1000000000LL

/* As the first release stored it: without "began_ns". */
static json_t *
timeline(const char *host, json_int_t wall_s, json_t *times, json_t *guests)
{
    return json_pack("{s:s, s:s, s:I, s:o, s:o}", "host", host, "volume", "", "wall_ns", wall_s * S,
                     "times", times, "guests", guests ? guests : json_object());
}

static json_t *
recovery(json_int_t at_s)
{
    return json_pack("{s:I, s:I, s:I, s:I}", "last_beat", (at_s - 1) * S, "suspect", at_s * S,
                     "fenced", at_s * S + 1, "recovered", (at_s + 1) * S);
}

static json_t *
elsewhere(json_int_t at_s)
{
    return json_pack("{s:I}", "recovered_elsewhere", at_s * S);
}

static json_t *
merge(json_t *parts, json_t *unreachable)
{
    json_t *history = history_merge(parts, unreachable);
    json_decref(parts);
    json_decref(unreachable);
    return history;
}

static void
pieces_become_one_timeline(void **state)
{
    json_t *web = json_pack("{s:{s:s, s:I}}", "web", "to", "h3", "running", 3503 * S);
    json_t *history = merge(json_pack("{s:[o], s:[o]}", "h1",
                                      timeline("h2", 1001, elsewhere(3500), web), "h3",
                                      timeline("h2", 1000, recovery(50), NULL)),
                            json_pack("[s, s]", "h2", "h4"));
    const json_t *one = json_array_get(history, 0);
    char text[80];
    (void)state;
    assert_int_equal(json_array_size(history), 1);
    assert_string_equal(json_text(one, "by"), "h3");
    assert_string_equal(json_list(one, "seen_by", text, sizeof text), "h1, h3");
    assert_string_equal(json_list(one, "unreachable", text, sizeof text), "h4");
    assert_int_equal(json_number(one, "zero_ns"), 49 * S);
    assert_int_equal(json_number(json_object_get(json_object_get(one, "guests"), "web"), "running"),
                     54 * S);
    json_decref(history);
}

/* A host that only heard of the recovery has no last heartbeat to count from. */
static void
times_never_count_from_the_boot(void **state)
{
    json_t *history = merge(json_pack("{s:[o]}", "h1", timeline("h2", 1001, elsewhere(3507), NULL)),
                            json_array());
    (void)state;
    assert_string_equal(json_text(json_array_get(history, 0), "zero"), "recovered_elsewhere");
    assert_int_equal(json_number(json_array_get(history, 0), "zero_ns"), 3507 * S);
    json_decref(history);
}

static void
different_failures_stay_apart_in_order(void **state)
{
    static const char *const expected[] = { "h2", "h4", "h2", "h2" };
    json_t *history = merge(json_pack("{s:[o, o, o], s:[o, o, o]}", "h1",
                                      timeline("h2", 1000, recovery(50), NULL),
                                      timeline("h4", 1002, recovery(52), NULL),
                                      timeline("h2", 1008, recovery(58), NULL), "h3",
                                      timeline("h2", 1001, elsewhere(7), NULL),
                                      timeline("h2", 1009, elsewhere(15), NULL),
                                      timeline("h2", 2000, recovery(9), NULL)),
                            json_array());
    (void)state;
    assert_int_equal(json_array_size(history), 4);
    for (size_t i = 0; i < 4; i++) {
        assert_string_equal(json_text(json_array_get(history, i), "host"), expected[i]);
        assert_int_equal(json_array_size(json_object_get(json_array_get(history, i), "seen_by")),
                         i % 2 ? 1 : 2);
    }
    json_decref(history);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_become_one_timeline),
        cmocka_unit_test(times_never_count_from_the_boot),
        cmocka_unit_test(different_failures_stay_apart_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
