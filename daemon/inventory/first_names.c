/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The names that the guests had when this host first stored UUIDs in its records.  Older events and
 * tasks have only a name, which must keep meaning the same guest.  STATE_DIR/first-names.json is
 *
 *      { since_ms, guests: { NAME: UUID, or null if the name was on two volumes } }
 */
#include "daemon/inventory/private.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/writer.h"
#include "daemon/agent.h"

#include <stdio.h>
#include <string.h>

#define FILE_NAME "first-names.json"
#define LEARN_MS (10 * 60000LL) /* for the volumes to be mounted and read */

static json_int_t
wall_ms(void)
{
    return clock_wall_ns() / (int64_t)NS_PER_MS;
}

void
first_names_load(struct inventory *inventory)
{
    char path[HOST_PATH_SIZE + 32];
    host_path(inventory->agent->host.state_dir, FILE_NAME, path, sizeof path);
    inventory->table.first_names = json_load_file(path, 0, NULL);
    if (!inventory->table.first_names)
        inventory->table.first_names = json_pack("{s:I, s:{}}", "since_ms", wall_ms(), "guests");
}

void
first_names_learn(struct inventory *inventory)
{
    const struct inventory_table *table = &inventory->table;
    json_t *guests = json_object_get(table->first_names, "guests");

    if (json_number(table->first_names, "since_ms") < wall_ms() - LEARN_MS ||
        inventory->names_changes == table->changes)
        return;

    inventory->names_changes = table->changes;

    /* The table is sorted by name, so the guests of one name follow each other. */
    const char *previous = "";
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        json_t *uuid = json_object_get(entry->facts, "uuid");
        const json_t *known = json_object_get(guests, entry->name);
        if (!uuid)
            continue;
        if (!known || (json_is_string(known) && strcmp(previous, entry->name) == 0))
            inventory->names_dirty |= !json_object_set(guests, entry->name,
                                                       known ? json_null() : uuid);
        previous = entry->name;
    }
}

void
first_names_save(struct inventory *inventory)
{
    char path[HOST_PATH_SIZE + 32];
    if (!inventory->names_dirty)
        return;

    inventory->names_dirty = false;
    host_path(inventory->agent->host.state_dir, FILE_NAME, path, sizeof path);
    CLEANUP_FREE char *text = json_dumps(inventory->table.first_names, JSON_COMPACT);
    writer_replace(path, text, 0600, WRITER_SYNCED);
}
