/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for what other hosts and mount.botella send to the inventory.  Whatever it has
 * taken can be listed, and a host that gets it passed on lists the same. */
#include "tests/fuzz.h"

#include "daemon/inventory/reader.h"
#include "daemon/state/view.h"

#include <assert.h>

static json_t *
list_of(struct inventory_table *table, json_t *message)
{
    const struct inventory_entry *entry;
    char why[300], uuid[37];
    inventory_table_report(table, "h2", json_object_get(message, "report"));
    if (table->host_count)
        table->hosts[0].reachable = json_is_true(json_object_get(message, "all"));
    json_decref(inventory_list_volumes(table));
    if (inventory_find_volume(table, "fast", uuid, why, sizeof why) == 0 &&
        inventory_find_guest(table, "web", uuid, &entry, why, sizeof why) == 0)
        (void)inventory_needs_failover(table, entry);
    return inventory_list(table, NULL, 0, SIZE_MAX, NULL);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct inventory_table one, other;
    json_t *message = json_loadb((const char *)data, size, 0, NULL), *items;
    uint64_t cursor = 0;
    if (!message)
        return 0;
    json_decref(inventory_facts("web", json_object_get(message, "described")));
    inventory_table_init(&one, "h1");
    inventory_table_init(&other, "h3");
    inventory_table_apply(&one, json_object_get(message, "facts"), false);
    while ((items = inventory_table_collect(&one, cursor, true, &cursor))) {
        inventory_table_apply(&other, items, true);
        json_decref(items);
    }
    json_t *first = list_of(&one, message), *second = list_of(&other, message);
    assert(json_array_size(first) == json_array_size(second));
    json_decref(first);
    json_decref(second);
    inventory_table_clear(&one);
    inventory_table_clear(&other);
    json_decref(message);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/daemon/corpus/inventory", FUZZ_BUDGET / 10);
}
#endif
