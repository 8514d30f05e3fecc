/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/inventory/identity.h"

#include "base/rpc.h"
#include "base/table.h"

#include <string.h>

const char *
inventory_uuid(const struct inventory_table *table, const struct inventory_entry *entry)
{
    char key[INVENTORY_KEY_SIZE];
    const char *uuid = rpc_args_text(entry->facts, "uuid");
    const char *owner = uuid ? NULL : inventory_owner(table, entry);
    const struct inventory_host *host = owner ? inventory_table_host(table, owner) : NULL;
    if (!host)
        return uuid;
    const json_t *guests = json_object_get(host->report, "guests");
    uuid = rpc_args_text(json_object_get(guests, inventory_key(entry, key)), "uuid");
    return uuid && *uuid ? uuid : NULL;
}

static const struct inventory_entry *
find_by_name(const struct inventory_table *table, const char *volume, const char *name)
{
    const struct inventory_entry *entry;
    char uuid[37], why[200];
    if (volume && inventory_find_volume(table, volume, uuid, why, sizeof why))
        return NULL;
    if (inventory_find_guest(table, name, volume ? uuid : NULL, &entry, why, sizeof why))
        return NULL;
    return entry;
}

json_t *
inventory_subject(const struct inventory_table *table, const char *volume, const char *name)
{
    const struct inventory_entry *entry = NULL;
    char uuid[37], why[200];
    bool has_volume = volume && !inventory_find_volume(table, volume, uuid, why, sizeof why);
    if (has_volume)
        entry = inventory_table_find(table, uuid, name);
    for (size_t i = 0; !volume && !entry && i < table->count; i++)
        if (strcmp(table->entries[i]->name, name) == 0 &&
            inventory_holds(table, table->entries[i], table->self))
            entry = table->entries[i];
    if (!entry)
        entry = find_by_name(table, volume, name);
    return entry ? subject_guest(inventory_uuid(table, entry), entry->volume, entry->name)
                 : subject_guest(NULL, has_volume ? uuid : NULL, name);
}

static bool
has_uuid(const struct inventory_table *table, const struct inventory_entry *entry, const char *uuid)
{
    const char *own = inventory_uuid(table, entry);
    return own && strcasecmp(own, uuid) == 0;
}

static size_t
count_by_uuid(const struct inventory_table *table, const char *uuid,
              const struct inventory_entry **ret_last)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++) {
        if (has_uuid(table, table->entries[i], uuid) && inventory_shows(table, table->entries[i])) {
            *ret_last = table->entries[i];
            count++;
        }
    }
    return count;
}

json_t *
inventory_mark_shared(const struct inventory_table *table, json_t *subject)
{
    const struct inventory_entry *entry;
    const char *uuid = rpc_args_text(subject, "guest_uuid");
    if (uuid && count_by_uuid(table, uuid, &entry) > 1)
        json_object_set_new(subject, "uuid_shared", json_true());
    return subject;
}

const struct inventory_entry *
inventory_identify(const struct inventory_table *table, const json_t *record)
{
    const char *uuid = rpc_args_text(record, "guest_uuid"), *name = rpc_args_text(record, "guest");
    const char *volume = rpc_args_text(record, "volume_uuid");
    if (!name || json_is_null(json_object_get(record, "guest_uuid")))
        return NULL;
    const struct inventory_entry *entry;
    if (volume) {
        entry = inventory_table_find(table, volume, name);
    } else {
        /* A mount point of another host means nothing here. */
        volume = rpc_args_text(record, "volume");
        entry = find_by_name(table, volume && volume[0] != '/' ? volume : NULL, name);
    }
    if (!uuid || (entry && has_uuid(table, entry, uuid)))
        return entry;
    if (json_is_true(json_object_get(record, "uuid_shared")))
        return NULL;
    return count_by_uuid(table, uuid, &entry) == 1 ? entry : NULL;
}

void
inventory_update_name(const struct inventory_table *table, json_t *record)
{
    const struct inventory_entry *entry = inventory_identify(table, record);
    json_t *recorded = json_object_get(record, "guest");
    if (!entry || strcmp(entry->name, json_text(record, "guest")) == 0)
        return;
    json_object_set(record, "guest_was", recorded);
    if (json_equal(json_object_get(record, "target"), recorded))
        json_object_set_new(record, "target", json_string(entry->name));
    json_object_set_new(record, "guest", json_string(entry->name));
}
