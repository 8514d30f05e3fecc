/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The tree of snapshots, against a model that notes every step. */
#include "hypervisor/files/snapshot_tree.h"

#include "base/rpc.h"
#include "base/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define NAMES 6
#define NONE (-1)

static const char *const names[NAMES] = { "a", "b", "c", "d", "e", "f" };

struct world {
    json_t *list, *stored;
    int parent[NAMES], current;
    bool exists[NAMES], has_job[NAMES];
    int64_t now_ns;
};

static void
store(struct world *world, json_t *tree)
{
    json_decref(world->stored);
    world->stored = tree;
}

static json_t *
tree_of(const struct world *world)
{
    return snapshot_tree_update(world->stored, world->list, world->now_ns);
}

static void
create(struct world *world, int n, bool has_job)
{
    json_array_append_new(world->list, json_pack("{s:s, s:I}", "snapshot", names[n], "created_ns",
                                                 (json_int_t)world->now_ns));
    world->exists[n] = true;
    world->has_job[n] = has_job;
    world->parent[n] = world->current;
    world->current = n;
    if (!has_job)
        return;
    store(world, tree_of(world));
    json_object_set_new(snapshot_tree_entry(world->stored, names[n]), "job", json_string("j"));
}

/* An older host does not touch the file. */
static void
delete_one(struct world *world, int n, bool is_older)
{
    for (size_t i = json_array_size(world->list); i-- > 0;)
        if (strcmp(json_text(json_array_get(world->list, i), "snapshot"), names[n]) == 0)
            json_array_remove(world->list, i);
    world->exists[n] = false;
    for (int other = 0; other < NAMES; other++)
        if (world->parent[other] == n)
            world->parent[other] = world->parent[n];
    if (world->current == n)
        world->current = world->parent[n];
    if (!is_older)
        (void)snapshot_tree_remove(world->stored, names[n]);
}

static void
roll_back(struct world *world, int n)
{
    store(world, tree_of(world));
    json_object_set_new(world->stored, "current", json_string(names[n]));
    world->current = n;
}

static void
compare(const struct world *world)
{
    json_auto_t *tree = tree_of(world);
    assert_string_equal(json_text(tree, "current"),
                        world->current == NONE ? "-" : names[world->current]);
    for (int n = 0; n < NAMES; n++) {
        const json_t *entry = snapshot_tree_entry(tree, names[n]);
        assert_int_equal(entry != NULL, world->exists[n]);
        if (!entry)
            continue;
        assert_string_equal(json_text(entry, "parent"),
                            world->parent[n] == NONE ? "-" : names[world->parent[n]]);
        assert_string_equal(snapshot_kind(entry, names[n]), world->has_job[n] ? "job" : "user");
    }
}

static void
test_random_histories(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 200; seed++) {
        struct world world = { json_array(), .current = NONE };
        unsigned random = seed;
        for (int step = 0; step < 60; step++) {
            int n = rand_r(&random) % NAMES, choice = rand_r(&random) % 4;
            world.now_ns += 10;
            if (!world.exists[n])
                create(&world, n, choice == 0);
            else if (choice < 2)
                delete_one(&world, n, choice == 0);
            else
                roll_back(&world, n);
            compare(&world);
        }
        json_decref(world.list);
        json_decref(world.stored);
    }
}

static void
test_cycles_are_broken(void **state)
{
    json_auto_t *stored = json_pack("{s:s, s:{s:{s:i, s:s}, s:{s:i, s:s}, s:{s:s}, s:{s:s}, s:i}}",
                                    "current", "x", "snapshots", "a", "noted_ns", 9, "parent", "b",
                                    "b", "noted_ns", 9, "parent", "a", "x", "parent", "y", "y",
                                    "parent", "x", "c", 7);
    json_auto_t *list = json_pack("[{s:s}, {s:s}, {s:s}]", "snapshot", "a", "snapshot", "b",
                                  "snapshot", "c");
    json_auto_t *tree = snapshot_tree_update(stored, list, 10);
    (void)state;
    assert_string_equal(json_text(snapshot_tree_entry(tree, "a"), "parent"), "b");
    assert_null(rpc_args_text(snapshot_tree_entry(tree, "b"), "parent"));
    assert_null(rpc_args_text(snapshot_tree_entry(tree, "c"), "parent"));
    assert_string_equal(json_text(tree, "current"), "c");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_histories),
        cmocka_unit_test(test_cycles_are_broken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
