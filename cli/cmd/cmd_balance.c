/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Formatters for load balancing. */
#include "base/rpc.h"
#include "base/table.h"
#include "cli/verb.h"

#include <stdio.h>

static void
show_mode(const json_t *result)
{
    char window[32];
    text_duration((unsigned long long)json_number(result, "window_ms"), window, sizeof window);
    printf("Zone %s: balancing mode %s, load averaged over %s\n", json_text(result, "zone"),
           json_text(result, "mode"), window);
}

static void
show_moves(const json_t *moves)
{
    struct table *table = table_new("GUEST|FROM|TO|WHY");
    const json_t *move;
    size_t i;
    json_array_foreach(moves, i, move)
        table_row(table, "%s|%s|%s|%s", json_text(move, "guest"), json_text(move, "from"),
                  json_text(move, "to"), json_text(move, "why"));
    table_print(table);
}

static void
show_zone(const json_t *plan)
{
    const json_t *moves = json_object_get(plan, "moves"), *item;
    struct table *table = table_new("HOST|STATE|>GUESTS|>CPU|>MEMORY|>CPU AFTER|>MEMORY AFTER");
    size_t i;
    show_mode(plan);
    json_array_foreach(json_object_get(plan, "hosts"), i, item)
        table_row(table, "%s|%s|%lld|%lld%%|%lld%%|%lld%%|%lld%%", json_text(item, "host"),
                  json_text(item, "state"), json_number(item, "guests"),
                  json_number(item, "cpu_percent"), json_number(item, "memory_percent"),
                  json_number(item, "cpu_percent_after"),
                  json_number(item, "memory_percent_after"));
    table_print(table);
    putchar('\n');
    if (rpc_args_text(plan, "waits_for"))
        printf("Balancing waits: %s.\n", json_text(plan, "why"));
    else if (json_array_size(moves))
        show_moves(moves);
    else
        puts("No migration is recommended.");
    json_array_foreach(json_object_get(plan, "blocked"), i, item)
        printf("Note: %s.\n", json_text(item, "why"));
    if (json_number(plan, "measuring"))
        printf("Guests that are still being measured: %lld\n", json_number(plan, "measuring"));
    if (json_number(plan, "held"))
        printf("Guests that stay because they were migrated recently: %lld\n",
               json_number(plan, "held"));
}

static void
show_plan(const json_t *result)
{
    const json_t *plan;
    size_t i;
    json_array_foreach(json_object_get(result, "zones"), i, plan) {
        if (i)
            putchar('\n');
        show_zone(plan);
    }
}

static void
show_applied(const json_t *result)
{
    const json_t *moved = json_object_get(result, "moved");
    if (json_array_size(moved))
        show_moves(moved);
    else if (!json_array_size(json_object_get(result, "left")))
        printf("Zone %s: no migration is recommended.\n", json_text(result, "zone"));
}

const struct verb_code balance_codes[] = {
    { "balance", "set", NULL, show_mode },
    { "balance", "plan", NULL, show_plan },
    { "balance", "apply", NULL, show_applied },
    { 0 },
};
