/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Paging returns each visible, matching item once, in order, also while the list changes. */
#include "api/page.h"

#include "api/verbs.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "tests/test.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define HANDLER_MAX 12 /* items in one answer of the log */

/* clang-format off */
static const struct api_shape item_shape = GROUP(
    KEY("id", "", INTEGER), KEY("time_ms", "", INTEGER), KEY("name", "", STRING),
    OPT("busy", "", BOOLEAN), OPT("zones", "", ARRAY(STRING)), OPT("error", "", &shape_failure));
static const struct api_verb plain = {
    .call = "plain",
    .params = { PAGE_OPTIONS },
    .result = ARRAY(&item_shape),
    .list = LIST(NULL, { "name", "id" }),
}, tasks = {
    .call = "tasks",
    .params = { PAGE_OPTIONS },
    .result = ARRAY(&item_shape),
    .list = LIST(NULL, { "id" }, .from_end = true, .default_limit = 1, .always = "busy=true"),
}, journal = {
    .call = "journal",
    .params = { { "limit", API_INT, .max = HANDLER_MAX }, { "before_ms", API_INT, .max = 9999 } },
    .result = OBJECT(KEY("items", "", ARRAY(&item_shape))),
    .list = LOG("items", 5),
};
/* clang-format on */

static json_t *
read_journal(const json_t *all, const json_t *args)
{
    json_int_t before_ms = json_number(args, "before_ms");
    size_t i = json_array_size(all), limit = (size_t)json_number(args, "limit");
    json_t *items = json_array();
    assert_in_range(limit, 1, HANDLER_MAX);
    for (; i && json_array_size(items) < limit; i--)
        if (!before_ms || json_number(json_array_get(all, i - 1), "time_ms") < before_ms)
            json_array_insert(items, 0, json_array_get(all, i - 1));
    return json_pack("{s:o, s:b, s:[s, s*]}", "items", items, "more", i > 0, "unreachable", "down",
                     before_ms ? NULL : "slow");
}

static json_t *
items_in(json_t *result)
{
    return json_is_array(result) ? result : json_object_get(result, "items");
}

/* Does what the dispatcher does.  With 'hides', the caller may not see busy items. */
static json_t *
ask(const struct api_verb *verb, json_t *all, json_t *given, bool hides)
{
    json_auto_t *args = json_copy(given), *result = NULL;
    struct page page;
    char why[300];
    assert_int_equal(page_begin(&page, verb, args, hides, why, sizeof why), 0);
    assert_false(json_object_get(args, "cursor") || json_object_get(args, "filter"));
    for (bool done = false; !done;) {
        json_auto_t *whole = verb == &journal ? read_journal(all, args) : json_incref(all);
        json_decref(result);
        result = hides ? json_deep_copy(whole) : json_incref(whole);
        for (size_t i = json_array_size(items_in(result)); hides && i-- > 0;)
            if (json_is_true(json_object_get(json_array_get(items_in(result), i), "busy")))
                json_array_remove(items_in(result), i);
        done = page_cut(&page, whole, &result, args);
    }
    if (verb == &journal) /* "slow" misses only the first round */
        assert_int_equal(json_array_size(json_object_get(result, "unreachable")),
                         2 - page.continues);
    page_clear(&page);
    return json_incref(items_in(result));
}

static void
add_random(json_t *all, int id, unsigned *seed)
{
    static const char *const names[] = { "a2", "a10", "b", "b", "c", "c", "c" };
    json_array_append_new(all, json_pack("{s:i, s:i, s:s, s:b}", "id", id, "time_ms", 1 + id / 7,
                                         "name", names[rand_r(seed) % ARRAY_SIZE(names)], "busy",
                                         rand_r(seed) % 3 > 0));
}

/* Items with an id from 1000 come and go between the pages. */
static json_t *
walk(const struct api_verb *verb, json_t *all, json_t *args, bool hides, unsigned *seed)
{
    size_t count = json_array_size(all);
    json_t *seen = json_array();
    for (int round = 0; round == 0 || rpc_args_text(args, "cursor"); round++) {
        json_auto_t *items = ask(verb, all, args, hides);
        assert_true(round < 1000 && json_array_size(items) <= (size_t)json_number(args, "limit"));
        for (size_t i = 0; i < json_array_size(items); i++)
            if (json_number(json_array_get(items, i), "id") < 1000)
                json_array_insert(seen, verb == &journal ? i : json_array_size(seen),
                                  json_array_get(items, i));
        json_object_set_new(args, "cursor", json_pack("s?", page_next_cursor(verb, items)));
        if (rand_r(seed) % 2)
            add_random(all, 1000 + round, seed);
        else
            json_array_remove(all, count);
    }
    return seen;
}

static void
check_walk(const struct api_verb *verb, unsigned seed)
{
    bool hides = seed & 1, filters = seed & 2;
    json_auto_t *all = json_array();
    json_auto_t *args = json_pack("{s:i, s:s*}", "limit", 1 + rand_r(&seed) % HANDLER_MAX, "filter",
                                  filters ? "name=a*" : NULL);
    bool wanted[80] = { false };
    size_t count = 0;
    for (int id = 0, end = rand_r(&seed) % (int)ARRAY_SIZE(wanted); id < end; id++) {
        add_random(all, id, &seed);
        const json_t *item = json_array_get(all, (size_t)id);
        count += wanted[id] = !(hides && json_is_true(json_object_get(item, "busy"))) &&
                              !(filters && json_text(item, "name")[0] != 'a');
    }
    json_auto_t *seen = walk(verb, all, args, hides, &seed);
    assert_int_equal(json_array_size(seen), count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_array_get(seen, i), *last = json_array_get(seen, i - 1);
        int order = verb == &plain ? strverscmp(json_text(last, "name"), json_text(item, "name"))
                                   : 0;
        assert_true(wanted[json_number(item, "id")]);
        assert_true(!i || order < 0 ||
                    (!order && json_number(last, "id") < json_number(item, "id")));
    }
    for (size_t i = 0; i < json_array_size(all); i++)
        assert_null(json_object_get(json_array_get(all, i), "next_cursor"));
}

static void
pages_add_up_to_the_list(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 200; seed++) {
        check_walk(&plain, seed);
        check_walk(&journal, seed);
    }
}

/* 'ids' are the expected items, with "|" between the pages.  Takes over 'args'. */
static void
lists(const struct api_verb *verb, json_t *args, const char *ids)
{
    json_auto_t *all = json_pack("[{s:i, s:s, s:b}, {s:i, s:s, s:[s, s]}, {s:i, s:s, s:[]}]", "id",
                                 1, "name", "web10", "busy", true, "id", 2, "name", "web9", "zones",
                                 "dmz", "lan", "id", 3, "name", "a,b", "zones");
    char found[32] = "";
    for (size_t at = 0; at < 20; found[at++] = '|') {
        json_auto_t *items = ask(verb, all, args, json_object_get(args, "offset"));
        for (size_t i = 0; i < json_array_size(items); i++)
            found[at++] = (char)('0' + json_number(json_array_get(items, i), "id"));
        if (json_object_set_new(args, "cursor", json_string(page_next_cursor(verb, items))))
            break;
    }
    json_decref(args);
    assert_string_equal(found, ids);
}

static void
defaults_and_filters(void **state)
{
    static const char *const filters[][2] = {
        { "name=web*", "21" }, { "name!=web*", "3" }, { "name=a\\,b", "3" },
        { "name=web", "" },    { "zones=lan", "2" },  { "zones!=lan", "31" },
        { "zones=", "31" },    { "id=2", "2" },       { "busy=false,name=w*", "2" },
    };
    (void)state;
    lists(&plain, json_object(), "123");
    lists(&plain, json_pack("{s:i}", "limit", 3), "321");
    lists(&plain, json_pack("{s:i}", "limit", 2), "32|1");
    lists(&plain, json_pack("{s:i, s:i}", "limit", 1, "offset", 0), "2");
    lists(&plain, json_pack("{s:i}", "offset", 1), "3");
    lists(&tasks, json_object(), "13");
    lists(&tasks, json_pack("{s:i}", "limit", 1), "13|2");
    for (size_t i = 0; i < ARRAY_SIZE(filters); i++)
        lists(&plain, json_pack("{s:s}", "filter", filters[i][0]), filters[i][1]);
}

static void
bad_arguments_are_refused(void **state)
{
    static const char *const cases[][2] = {
        { "filter", "name" },     { "filter", "=a" },
        { "filter", "nmae=a" },   { "filter", "error=a" },
        { "filter", "busy=yes" }, { "filter", "id=1,id=1,id=1,id=1,id=1,id=1,id=1,id=1,id=1" },
        { "filter", "name=a," },  { "cursor", "null" },
        { "cursor", "5b5d" },     { "cursor", "5b2278222c312c312c315d" }, /* of another list */
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        json_auto_t *args = json_pack("{s:s}", cases[i][0], cases[i][1]);
        struct page page;
        char why[300];
        assert_int_equal(page_begin(&page, &plain, args, false, why, sizeof why), -EINVAL);
        assert_non_null(strstr(why, cases[i][0]));
        page_clear(&page);
    }
}

static void
every_list_is_declared_whole(void **state)
{
    const struct api_verb *verb;
    struct api_field field;
    (void)state;
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        if (!verb->list && verb->call && strstr(verb->call, ".list"))
            fail_msg("%s is not declared as a list", verb->call);
        assert_int_equal(!verb->list, !api_verb_param(verb, "limit"));
        assert_int_equal(!verb->list, !api_verb_param(verb, "cursor"));
        assert_int_equal(!verb->list, !api_verb_param(verb, "filter"));
        if (!verb->list)
            continue;
        assert_false(verb->flags & (API_MUTATES | API_TASK));
        assert_true(api_field_by_key(page_item_shape(verb), "next_cursor", &field));
        for (const char *const *key = verb->list->order; *key; key++)
            assert_true(api_field_by_key(page_item_shape(verb), *key, &field));
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_list_is_declared_whole),
        cmocka_unit_test(pages_add_up_to_the_list),
        cmocka_unit_test(defaults_and_filters),
        cmocka_unit_test(bad_arguments_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
