/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A selection from a partly unreadable cluster, against the truth that it cannot see. */
#include "base/scope.h"
#include "base/table.h"
#include "daemon/state/select.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define GUESTS 6
#define VOLUMES 3

static const char *const volumes[VOLUMES] = { "v0", "v1", "v2" };
static const char *const zones[VOLUMES] = { "inner", "inner", "outer" };
static const char *const uuids[GUESTS] = { "u0", "u1", "u2", "u3", "u4", "u5" };
static const char *const names[GUESTS] = { "g0", "g1", "g2", "g3", "g4", "g5" };

struct world {
    struct {
        bool exists, tagged, readable;
        int volume;
    } guests[GUESTS];
    bool readable;
    json_t *view;
};

static bool
one_in(unsigned *seed, int count)
{
    return rand_r(seed) % count == 0;
}

/* What is remembered of an unreadable guest is missing or outdated at random. */
static struct world
random_world(unsigned seed)
{
    struct world world = { .readable = true,
                           .view = json_pack("{s:{}, s:[]}", "volumes", "guests") };
    bool down[VOLUMES];

    for (int v = 0; v < VOLUMES; v++) {
        down[v] = one_in(&seed, 6);
        world.readable &= !down[v];
        json_object_set_new(json_object_get(world.view, "volumes"), volumes[v],
                            json_pack("{s:s, s:s, s:s*}", "label", volumes[v], "zone", zones[v],
                                      "error", down[v] ? "down" : NULL));
    }

    for (int g = 0; g < GUESTS; g++) {
        int v = rand_r(&seed) % VOLUMES;
        bool exists = !one_in(&seed, 5);
        bool tagged = one_in(&seed, 2);
        bool invalid = !down[v] && one_in(&seed, 10);
        bool forgotten = one_in(&seed, 2);

        world.guests[g].volume = v;
        world.guests[g].exists = exists;
        world.guests[g].tagged = tagged;
        world.guests[g].readable = !invalid && !down[v];
        if (!exists || (down[v] && forgotten))
            continue;

        world.readable &= !invalid;
        if (!world.guests[g].readable)
            tagged = one_in(&seed, 2);
        json_array_append_new(json_object_get(world.view, "guests"),
                              json_pack("{s:s, s:s*, s:s, s:s, s:s, s:s*}", "name", names[g],
                                        "uuid", invalid && forgotten ? NULL : uuids[g], "tags",
                                        tagged ? "x, prod" : "production", "volume_uuid",
                                        volumes[v], "volume_label", volumes[v], "unread",
                                        invalid ? "invalid" : NULL));
    }

    return world;
}

/* Returns the selected guests as bits. */
static unsigned
selected(const json_t *view, const char *text, bool *ret_fails)
{
    json_auto_t *selector = json_loads(text, 0, NULL);
    json_auto_t *result = select_guests(view, selector);
    const json_t *item;
    unsigned bits = 0;
    size_t i;

    assert_non_null(selector);
    *ret_fails = false;
    json_array_foreach(json_object_get(result, "guests"), i, item) {
        if (json_number(item, "error_number"))
            *ret_fails = true;
        else
            bits += 1U << (json_str(item, "name")[1] - '0');
    }
    return bits;
}

static void
test_away_is_not_deleted(void **state)
{
    static const char *const cases[][2] = {
        { "{\"guests\": [\"u0\"], \"places\": {\"u0\": \"v/old\"}}", "web" },
        { "{\"guests\": [\"u2\"], \"places\": {\"u2\": \"v/old\"}}", "old" },
        { "{\"guests\": [\"visitor\"]}", "visitor" },
        { "{\"tag\": \"prod\"}", "web" },
        { "{\"all\": true}", "web" },
        { "{\"tag\": \"test\"}", NULL },
        { "{\"zone\": \"inner\"}", NULL },
    };
    json_auto_t *view = json_pack("{s:{}, s:[]}", "volumes", "guests");
    json_auto_t *away = json_pack("{s:{s:s, s:s, s:s, s:b}, s:{s:s, s:s}, s:{}}", "u0", "name",
                                  "web", "tags", "prod", "zone", "outer", "home", true, "u1",
                                  "name", "visitor", "tags", "prod", "u2");
    (void)state;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        json_auto_t *selector = json_loads(cases[i][0], 0, NULL);
        json_object_set(selector, "away", away);
        json_auto_t *result = select_guests(view, selector);
        const json_t *found = json_object_get(result, "away");
        assert_int_equal(json_array_size(json_object_get(result, "deleted")), 0);
        assert_int_equal(json_array_size(json_object_get(result, "guests")), 0);
        assert_int_equal(json_array_size(found), cases[i][1] != NULL);
        if (cases[i][1])
            assert_string_equal(json_text(json_array_get(found, 0), "name"), cases[i][1]);
    }
}

static void
test_success_means_all(void **state)
{
    static const char *const selectors[] = {
        "{\"all\": true}",
        "{\"tag\": \"prod\"}",
        "{\"zone\": \"outer\"}",
        "{\"guests\": [\"u0\",\"u1\",\"u0\"], \"places\": {\"u0\": \"v0/g2\", \"u1\": \"v1/g1\"}}",
    };
    (void)state;

    for (unsigned seed = 1; seed <= 4000; seed++) {
        struct world world = random_world(seed);
        unsigned wanted = 0, possible = 0;
        bool fails;

        for (int g = 0; g < GUESTS; g++) {
            const bool matches[] = { true, world.guests[g].tagged, world.guests[g].volume == 2,
                                     g < 2 };
            wanted |= (unsigned)(world.guests[g].exists && matches[seed % 4]) << g;
            possible |= (unsigned)world.guests[g].readable << g;
        }

        unsigned got = selected(world.view, selectors[seed % 4], &fails);
        if (got != (wanted & possible) || (got != wanted && !fails) || (world.readable && fails))
            fail_msg("seed %u: got %#x of %#x, fails: %d", seed, got, wanted, fails);
        json_decref(world.view);
    }
}

static void
test_a_copy_is_not_its_original(void **state)
{
    static const char *const placed = "{\"guests\": [\"u\"], \"places\": {\"u\": \"v1/g1\"}}";
    json_auto_t *view = json_pack("{s:{s:{}, s:{}}, s:[]}", "volumes", "v0", "v1", "guests");
    json_t *guests = json_object_get(view, "guests");
    bool fails;
    (void)state;

    for (int g = 0; g < 2; g++)
        json_array_append_new(guests,
                              json_pack("{s:s, s:s, s:s, s:s}", "name", names[g], "uuid", "u",
                                        "volume_uuid", volumes[g], "volume_label", volumes[g]));

    assert_int_equal(selected(view, "{\"guests\": [\"u\"]}", &fails), 0);
    assert_true(fails);

    json_object_set_new(json_array_get(guests, 0), "ran", json_true());
    assert_int_equal(selected(view, "{\"guests\": [\"u\"]}", &fails), 1);
    assert_int_equal(selected(view, placed, &fails), 2);
    assert_int_equal(selected(view, "{\"all\": true, \"done\": {\"u\": \"v1/g1\"}}", &fails), 1);

    json_object_set_new(json_object_get(json_object_get(view, "volumes"), "v1"), "error",
                        json_string("down"));
    assert_int_equal(selected(view, placed, &fails), 0);
    assert_true(fails);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_success_means_all),
        cmocka_unit_test(test_away_is_not_deleted),
        cmocka_unit_test(test_a_copy_is_not_its_original),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
