/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/identity.h"

#include "base/json_member.h"
#include "base/rpc.h"

#include <string.h>

const char *
inventory_uuid(const struct inventory_table *table, const struct inventory_entry *entry)
{
    if (entry->guest.uuid)
        return entry->guest.uuid;

    /* The definition is unreadable, but a host that runs the guest knows its UUID. */
    const char *owner = inventory_owner(table, entry);
    const struct inventory_host *host = owner ? inventory_table_host(table, owner) : NULL;
    if (!host)
        return NULL;

    char key[INVENTORY_KEY_SIZE];
    const json_t *told = json_object_get(host->reported.guests, inventory_key(entry, key));
    const char *uuid = json_str(told, "uuid");
    return *uuid ? uuid : NULL;
}

/* 'volume' is any name of a volume, or NULL.  Returns NULL unless exactly one guest fits. */
static const struct inventory_entry *
find_by_name(const struct inventory_table *table, const char *volume, const char *name)
{
    const struct inventory_entry *entry;
    char uuid[37];
    char why[200];

    if (volume && inventory_find_volume(table, volume, uuid, why, sizeof why))
        return NULL;
    if (inventory_find_guest(table, name, volume ? uuid : NULL, &entry, why, sizeof why))
        return NULL;
    return entry;
}

static const struct inventory_entry *
find_held_here(const struct inventory_table *table, const char *name)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (strcmp(entry->name, name) == 0 && inventory_holds(table, entry, table->self))
            return entry;
    }
    return NULL;
}

json_t *
inventory_subject(const struct inventory_table *table, const char *volume, const char *name)
{
    char uuid[37];
    char why[200];
    if (volume && inventory_find_volume(table, volume, uuid, why, sizeof why))
        return subject_guest(NULL, NULL, name);

    const struct inventory_entry *entry = volume ? inventory_table_find(table, uuid, name)
                                                 : find_held_here(table, name);
    if (!entry)
        entry = find_by_name(table, volume, name);
    if (!entry)
        return subject_guest(NULL, volume ? uuid : NULL, name);

    return subject_guest(inventory_uuid(table, entry), entry->volume, entry->name);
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

/* Returns the text of 'key', or else that of 'other'; NULL if both are missing or empty. */
static const char *
either(const json_t *object, const char *key, const char *other)
{
    const char *text = json_str(object, key);
    if (!*text)
        text = json_str(object, other);
    return *text ? text : NULL;
}

/* Whether an event is about the same guest as the call 'of_call'.  'uuid' and 'volume' are what the
 * event says, or NULL; 'subject' is the guest that has its name now. */
static bool
is_about_call(const json_t *of_call, const char *uuid, const char *volume, const json_t *subject)
{
    if (!rpc_args_text(of_call, "guest_uuid"))
        return false;
    if (uuid)
        return json_says_uuid(of_call, "guest_uuid", uuid);
    return !volume || json_same(subject, of_call, "volume_uuid");
}

void
inventory_stamp_event(const struct inventory_table *table, json_t *event, json_t *of_call)
{
    const char *name = rpc_args_text(event, "guest");
    if (!name)
        return;

    const char *uuid = either(event, "guest_uuid", "uuid");
    const char *volume = either(event, "volume_uuid", "volume");
    json_t *subject = inventory_subject(table, volume, name);
    if (is_about_call(of_call, uuid, volume, subject)) {
        /* The call knew the guest before it renamed, moved or deleted it. */
        json_object_update(subject, of_call);
    } else {
        if (uuid)
            json_object_set_new(subject, "guest_uuid", json_string(uuid));
        inventory_mark_shared(table, subject);
    }

    json_object_del(event, "guest_uuid");
    json_object_update_missing_new(event, subject);
}

/* Returns the record's "guest_uuid", borrowed.  A record from before the first names were noted
 * gets the UUID that its name had then.  NULL if it is not known. */
static json_t *
recorded_uuid(const struct inventory_table *table, const json_t *record)
{
    json_t *uuid = json_object_get(record, "guest_uuid");
    if (uuid)
        return uuid;

    const char *time_key = json_object_get(record, "time_ms") ? "time_ms" : "started_ms";
    long long time_ms = json_number(record, time_key);
    if (!time_ms || time_ms > json_number(table->first_names, "since_ms"))
        return NULL;

    uuid = json_object_get(json_object_get(table->first_names, "guests"),
                           json_str(record, "guest"));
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

/* Returns the guest that is now at the record's name and volume, or NULL. */
static const struct inventory_entry *
find_at_recorded_place(const struct inventory_table *table, const json_t *record, const char *name)
{
    const char *volume = rpc_args_text(record, "volume_uuid");
    if (volume)
        return inventory_table_find(table, volume, name);

    /* A mount point of another host means nothing here. */
    volume = rpc_args_text(record, "volume");
    if (volume && volume[0] == '/')
        volume = NULL;
    return find_by_name(table, volume, name);
}

const struct inventory_entry *
inventory_identify(const struct inventory_table *table, const json_t *record)
{
    const char *uuid = json_string_value(recorded_uuid(table, record));
    const char *name = json_string_value(recorded_name(record));
    if (!name || json_is_null(json_object_get(record, "guest_uuid")))
        return NULL;

    const struct inventory_entry *entry = find_at_recorded_place(table, record, name);
    if (!uuid || (entry && has_uuid(table, entry, uuid)))
        return entry;

    /* It was renamed or moved.  Its UUID finds it, unless a copy has or had the same. */
    if (json_flag(record, "uuid_shared"))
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
