/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Placement rules and the pace of starts: examples, and properties of random clusters. */
#include "migrate/placing.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define HOSTS 4
#define GUESTS 12
#define SEEDS 1500

static struct place_host hosts[HOSTS];
static uint64_t random_state;

static unsigned
below(unsigned limit)
{
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(random_state >> 33) % limit;
}

/* h0 is the standby. */
static void
make_hosts(uint64_t memory)
{
    for (unsigned i = 0; i < HOSTS; i++) {
        hosts[i] = (struct place_host){ .alive = true, .standby = !i, .memory_bytes = memory };
        snprintf(hosts[i].name, sizeof hosts[i].name, "h%u", i);
    }
}

/* With ' for ", and with defaults for the keys that are left out. */
static json_t *
parse(const char *text)
{
    CLEANUP_FREE char *copy = strdup(text);
    json_t *spec;
    size_t i;
    for (char *quote; (quote = strchr(copy, '\''));)
        *quote = '"';
    json_t *specs = json_loads(copy, 0, NULL);
    assert_non_null(specs);
    json_array_foreach(specs, i, spec)
        json_object_update_missing_new(spec,
                                       json_pack("{s:b, s:i}", "restart", 1, "memory_bytes", 1));
    return specs;
}

static bool
is_cut_off(void *arg, const char *host, const json_t *spec)
{
    (void)arg;
    return place_names_have(json_str(spec, "no_link"), host);
}

static void
expect_places(const char *guests, const char *running, const char *expected)
{
    json_t *specs = parse(guests), *residents = parse(running), *spec;
    char got[512] = "";
    size_t i;
    const struct placing_input input = { hosts, HOSTS, residents, .is_cut_off = is_cut_off };
    assert_int_equal(placing_run(specs, &input), 0);
    json_array_foreach(specs, i, spec)
        snprintf(got + strlen(got), sizeof got - strlen(got), "%s%s=%s%s", i ? " " : "",
                 json_text(spec, "guest"),
                 json_text(spec, rpc_args_text(spec, "to") ? "to" : "why"),
                 json_is_true(json_object_get(spec, "split")) ? "!" : "");
    assert_string_equal(got, expected);
    json_decref(specs);
    json_decref(residents);
}

static void
apart_holds_from_either_side(void **state)
{
    (void)state;
    make_hosts(10);
    expect_places("[{'guest':'a'}, {'guest':'b', 'apart':'x, a,b'}]", "[]", "a=h0 b=h1");
    make_hosts(10);
    expect_places("[{'guest':'a'}]", "[{'guest':'r', 'apart':'a', 'host':'h0'}]", "a=h1");
    make_hosts(10);
    expect_places("[{'guest':'a'}]",
                  "[{'guest':'r', 'apart':'aa', 'host':'h0'},"
                  " {'guest':'s', 'apart':'a', 'host':'h0', 'zone':'other'}]",
                  "a=h0");
    make_hosts(10);
    expect_places("[{'guest':'a', 'apart':'r', 'hosts':'h2'}]", "[{'guest':'r', 'host':'h2'}]",
                  "a=each host that could take it has a guest that it must be apart from");
}

static void
together_is_kept_if_possible(void **state)
{
    static const char chain[] = "[{'guest':'a'}, {'guest':'b', 'together':'c'},"
                                " {'guest':'c', 'together':'a'}]";
    (void)state;
    make_hosts(3);
    hosts[0].used_bytes = 1;
    expect_places(chain, "[]", "a=h1 b=h1 c=h1");
    make_hosts(3);
    expect_places("[{'guest':'a', 'together':'r'}]", "[{'guest':'r', 'host':'h3'}]", "a=h3");
    make_hosts(3);
    hosts[3].used_bytes = 3;
    expect_places("[{'guest':'a', 'together':'r'}]", "[{'guest':'r', 'host':'h3'}]", "a=h0!");
    make_hosts(1);
    expect_places("[{'guest':'a', 'together':'b'}, {'guest':'b'}]", "[]", "a=h0! b=h1!");
}

static void
objections_and_queued_guests_count(void **state)
{
    (void)state;
    make_hosts(1);
    expect_places("[{'guest':'a', 'unfit':{'h1':[{'text':'no bridge'}]}}]",
                  "[{'guest':'q', 'host':'h0', 'pending':true}]", "a=h2");
    make_hosts(1);
    expect_places("[{'guest':'a', 'hosts':'h1', 'unfit':{'h1':[{'text':'no bridge'}]}}]", "[]",
                  "a=host h1: no bridge");
}

static void
priority_gets_memory_and_order_starts(void **state)
{
    (void)state;
    make_hosts(0);
    hosts[1].memory_bytes = 2;
    expect_places("[{'guest':'a', 'order':1, 'priority':1}, {'guest':'b', 'order':3, 'priority':9},"
                  " {'guest':'c', 'order':2, 'priority':5}]",
                  "[]", "a=no host has enough memory left c=h1 b=h1");
}

static json_t *
random_specs(void)
{
    json_t *specs = json_array();
    for (unsigned i = 0; i < GUESTS; i++) {
        char host[8];
        snprintf(host, sizeof host, "h%u", below(2 * HOSTS));
        json_array_append_new(specs, json_pack("{s:o, s:b, s:i, s:i, s:o, s:o, s:{s:[{s:s}]}}",
                                               "guest", json_sprintf("g%u", i), "restart", 1,
                                               "memory_bytes", 1 + below(4), "priority", below(3),
                                               "apart", json_sprintf("g%u", below(3 * GUESTS)),
                                               "together", json_sprintf("g%u", below(3 * GUESTS)),
                                               "unfit", host, "text", "no"));
    }
    return specs;
}

static bool
runs_on(const json_t *spec, const struct place_host *host)
{
    return strcmp(json_text(spec, "to"), host->name) == 0;
}

static void
check_host(const json_t *specs, const struct place_host *host)
{
    const json_t *spec, *other;
    uint64_t used = 0;
    size_t i, n;
    json_array_foreach(specs, i, spec) {
        uint64_t bytes = (uint64_t)json_number(spec, "memory_bytes");
        bool allowed = !json_object_get(json_object_get(spec, "unfit"), host->name), split = false;
        json_array_foreach(specs, n, other) {
            allowed = allowed &&
                      !(runs_on(other, host) && placing_are_related(spec, other, "apart"));
            split = split || (rpc_args_text(other, "to") && !runs_on(other, host) &&
                              placing_are_related(spec, other, "together"));
        }
        if (runs_on(spec, host)) {
            assert_true(allowed);
            assert_int_equal(split, json_is_true(json_object_get(spec, "split")));
            used += bytes;
        } else if (!rpc_args_text(spec, "to")) { /* none stays down that still fits */
            assert_false(allowed && host->used_bytes + bytes <= host->memory_bytes);
        }
    }
    assert_int_equal(used, host->used_bytes);
    assert_true(used <= host->memory_bytes);
}

static void
random_clusters_keep_the_rules(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        random_state = seed;
        make_hosts(4 + below(8));
        json_t *specs = random_specs();
        assert_int_equal(placing_run(specs, &(struct placing_input){ hosts, HOSTS }), 0);
        assert_int_equal(json_array_size(specs), GUESTS);
        for (unsigned i = 0; i < HOSTS; i++)
            check_host(specs, &hosts[i]);
        json_decref(specs);
    }
}

static void
guests_start_together_by_priority(void **state)
{
    struct pace_item items[] = { { "a", "h", .priority = 1 },
                                 { "b", "h", .priority = 3 },
                                 { "c", "h", .priority = 2 } };
    (void)state;
    assert_int_equal(pace_next(items, 3, 0), 1);
    items[1].state = PACE_STARTING;
    assert_int_equal(pace_next(items, 3, 0), 2);
    items[2].state = PACE_STARTING;
    assert_int_equal(pace_next(items, 3, 1), 0);
}

static void
a_hanging_start_holds_nobody_for_ever(void **state)
{
    const struct pace_item items[] = { { "a", "h", 1, .state = PACE_STARTING }, { "b", "g", 2 } };
    (void)state;
    assert_int_equal(pace_next(items, 2, PACE_PATIENCE_MS - 1), -1);
    assert_int_equal(pace_next(items, 2, PACE_PATIENCE_MS), 1);
}

static void
check_start(const struct pace_item *items, size_t count, const struct pace_item *item,
            uint64_t now_ms)
{
    unsigned busy = 0;
    for (const struct pace_item *other = items; other < items + count; other++) {
        bool fresh = other->state == PACE_STARTED && now_ms < other->since_ms + PACE_COLD_MS;
        busy += other->host == item->host &&
                (other->state == PACE_STARTING || (item->cold && fresh));
        if (other->order >= item->order || other->state == PACE_FAILED)
            continue;
        assert_int_equal(other->state, PACE_STARTED);
        assert_true(now_ms >= other->since_ms + item->delay_ms);
    }
    assert_true(busy < (item->cold ? PACE_COLD_PARALLEL : PACE_PARALLEL));
}

static void
random_starts_keep_order_and_limits(void **state)
{
    static const char *const names[] = { "h0", "h1" };
    struct pace_item items[40];
    (void)state;
    for (unsigned seed = 0; seed < 100; seed++) {
        size_t ended = 0;
        random_state = seed;
        for (size_t i = 0; i < ARRAY_SIZE(items); i++)
            items[i] = (struct pace_item){ "g",      names[below(2)],          below(1 + seed % 3),
                                           below(3), (uint64_t)below(3) * 500, seed % 2 };
        for (uint64_t now_ms = 0; ended < ARRAY_SIZE(items); now_ms += 250) {
            assert_true(now_ms < 100000);
            for (int next; (next = pace_next(items, ARRAY_SIZE(items), now_ms)) >= 0;) {
                check_start(items, ARRAY_SIZE(items), &items[next], now_ms);
                items[next].state = PACE_STARTING;
                items[next].since_ms = now_ms;
            }
            for (struct pace_item *item = items; item < items + ARRAY_SIZE(items); item++)
                if (item->state == PACE_STARTING && !below(3)) {
                    item->state = below(8) ? PACE_STARTED : PACE_FAILED;
                    item->since_ms = now_ms;
                    ended++;
                }
        }
    }
}

static void
an_uplink_is_only_a_preference(void **state)
{
    (void)state;
    make_hosts(10);
    expect_places("[{'guest': 'a', 'no_link': 'h0,h1,h3'}]", "[]", "a=h2");
    expect_places("[{'guest': 'a', 'no_link': 'h1', 'hosts': 'h1,h3'}]", "[]", "a=h3");
    expect_places("[{'guest': 'a', 'no_link': 'h1', 'hosts': 'h1'}]", "[]", "a=h1");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(apart_holds_from_either_side),
        cmocka_unit_test(an_uplink_is_only_a_preference),
        cmocka_unit_test(together_is_kept_if_possible),
        cmocka_unit_test(objections_and_queued_guests_count),
        cmocka_unit_test(priority_gets_memory_and_order_starts),
        cmocka_unit_test(random_clusters_keep_the_rules),
        cmocka_unit_test(guests_start_together_by_priority),
        cmocka_unit_test(a_hanging_start_holds_nobody_for_ever),
        cmocka_unit_test(random_starts_keep_order_and_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
