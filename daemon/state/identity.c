/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/identity.h"

#include "base/rpc.h"
#include "base/table.h"

#include <string.h>

const char *
inventory_uuid(const struct inventory_table *table, const struct inventory_entry *entry)
{
    char key[INVENTORY_KEY_SIZE];
    const char *uuid = entry->guest.uuid;
    const char *owner = uuid ? NULL : inventory_owner(table, entry);
    const struct inventory_host *host = owner ? inventory_table_host(table, owner) : NULL;
    if (!host)
        return uuid;
    const json_t *guests = host->reported.guests;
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

json_t *
inventory_selection(const struct inventory_table *table, const char *volume, const char *name)
{
    const struct inventory_entry *entry = find_by_name(table, volume, name);
    if (!entry)
        return subject_guest(NULL, NULL, name);
    return inventory_mark_shared(table, inventory_subject(table, entry->volume, entry->name));
}

static const char *
either(const json_t *object, const char *key, const char *other)
{
    const char *text = rpc_args_text(object, key);
    if (!text || !*text)
        text = rpc_args_text(object, other);
    return text && *text ? text : NULL;
}

void
inventory_stamp_event(const struct inventory_table *table, json_t *event, json_t *of_call)
{
    const char *name = rpc_args_text(event, "guest"), *uuid = either(event, "guest_uuid", "uuid");
    const char *volume = either(event, "volume_uuid", "volume");
    if (!name)
        return;
    json_t *subject = inventory_subject(table, volume, name);
    /* The call knew the guest before it renamed, moved or deleted it. */
    if (rpc_args_text(of_call, "guest_uuid") &&
        (uuid ? json_says_uuid(of_call, "guest_uuid", uuid)
              : !volume || json_equal(json_object_get(subject, "volume_uuid"),
                                      json_object_get(of_call, "volume_uuid")))) {
        json_object_update(subject, of_call);
    } else {
        if (uuid)
            json_object_set_new(subject, "guest_uuid", json_string(uuid));
        inventory_mark_shared(table, subject);
    }
    json_object_del(event, "guest_uuid");
    json_object_update_missing_new(event, subject);
}

static json_t *
recorded_uuid(const struct inventory_table *table, const json_t *record)
{
    json_t *uuid = json_object_get(record, "guest_uuid");
    long long time_ms = json_number(record,
                                    json_object_get(record, "time_ms") ? "time_ms" : "started_ms");
    if (uuid || !time_ms || time_ms > json_number(table->first_names, "since_ms"))
        return uuid;
    uuid = json_object_get(json_object_get(table->first_names, "guests"),
                           json_text(record, "guest"));
    return json_is_string(uuid) ? uuid : NULL;
}

void
inventory_upgrade_record(const struct inventory_table *table, json_t *record)
{
    json_object_set(record, "guest_uuid", recorded_uuid(table, record));
}

/* A task that does not run on the guest's host has its name only as "target". */
static json_t *
recorded_name(const json_t *record)
{
    bool is_target = !json_object_get(record, "guest") && rpc_args_text(record, "guest_uuid");
    return json_object_get(record, is_target ? "target" : "guest");
}

const struct inventory_entry *
inventory_identify(const struct inventory_table *table, const json_t *record)
{
    const char *uuid = json_string_value(recorded_uuid(table, record));
    const char *name = json_string_value(recorded_name(record));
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
    json_t *recorded = recorded_name(record);
    inventory_upgrade_record(table, record);
    if (!entry || strcmp(entry->name, json_string_value(recorded)) == 0)
        return;
    json_object_set(record, "guest_was", recorded);
    if (json_equal(json_object_get(record, "target"), recorded))
        json_object_set_new(record, "target", json_string(entry->name));
    json_object_set_new(record, "guest", json_string(entry->name));
}
