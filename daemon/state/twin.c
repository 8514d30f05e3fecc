/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/twin.h"

#include "base/json_member.h"
#include "base/rpc.h"
#include "daemon/state/witness.h"

#include <string.h>

struct search {
    const struct inventory_table *table;
    json_t *catalog;
    const char *volume, *name, *uuid;
    bool is_cold; /* the guest that is to start has no witness */
};

static bool
is_self(const struct search *search, const char *volume, const char *name)
{
    return !strcmp(volume, search->volume) && !strcmp(name, search->name);
}

static struct twin
describe(const struct search *search, const char *volume, const char *name)
{
    const char *label = rpc_args_text(json_object_get(search->catalog, volume), "label");
    return (struct twin){ .name = name, .volume = volume, .label = label ? label : volume };
}

static bool
forbids(const struct search *search, const struct inventory_entry *entry)
{
    if (is_self(search, entry->volume, entry->name) ||
        !guest_facts_have_uuid(&entry->guest, search->uuid) ||
        !inventory_shows(search->table, entry))
        return false;

    bool has_host = inventory_owner(search->table, entry);
    if (search->is_cold)
        return has_host || strcmp(entry->guest.record.wanted, "nothing") != 0;

    /* A reverted record can name the very host that has just failed, so its word is not enough. */
    return has_host && inventory_told(search->table, entry);
}

/* Of several twins, prefers one that runs. */
static struct twin
find_in_table(const struct search *search)
{
    struct twin twin = { 0 };

    for (size_t i = 0; i < search->table->count && !twin.host; i++) {
        const struct inventory_entry *entry = search->table->entries[i];
        if (!forbids(search, entry))
            continue;

        twin = describe(search, entry->volume, entry->name);
        twin.host = inventory_owner(search->table, entry);
    }
    return twin;
}

static bool
is_unread(const struct search *search, const char *volume, const char *name)
{
    const struct inventory_entry *entry = inventory_table_find(search->table, volume, name);
    if (!entry || !entry->version)
        return true;
    return entry->facts && !inventory_shows(search->table, entry);
}

/* After a boot, the twin's volume may be mounted later, and its host may not have answered yet. */
static struct twin
find_in_catalog(const struct search *search)
{
    const char *volume, *name;
    json_t *seen, *guest;

    json_object_foreach(search->catalog, volume, seen) {
        json_object_foreach(json_object_get(seen, "guests"), name, guest) {
            if (!json_says_uuid(guest, "uuid", search->uuid) || !json_flag(guest, "expected") ||
                is_self(search, volume, name) || !is_unread(search, volume, name))
                continue;

            struct twin twin = describe(search, volume, name);
            twin.is_unread = true;
            return twin;
        }
    }
    return (struct twin){ 0 };
}

struct twin
twin_find(const struct inventory_table *table, json_t *catalog, const char *volume,
          const char *name, const char *uuid)
{
    const struct search search = {
        .table = table,
        .catalog = catalog,
        .volume = volume,
        .name = name,
        .uuid = uuid,
        .is_cold = witness_is_cold(table, inventory_table_find(table, volume, name)),
    };

    const struct twin twin = find_in_table(&search);
    if (twin.name || !search.is_cold)
        return twin;
    return find_in_catalog(&search);
}
