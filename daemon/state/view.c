/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the inventory says about guests and volumes. */
#include "daemon/state/view.h"

#include "api/alarm.h"
#include "base/json_member.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <stdio.h>
#include <string.h>

/* Where a guest is. */
struct place {
    const char *host;   /* NULL: nowhere */
    const json_t *told; /* what that host reports about it; NULL: nothing */
    bool crashed;       /* 'told' is from the host on which it has crashed */
    bool stale;         /* the host cannot confirm it */
};

/* How much a host's word about a guest counts, from least to most.  Two hosts report a guest while
 * it migrates, and a host that has failed is still remembered with its guests. */
enum weight {
    WEIGHT_NONE,
    WEIGHT_CRASHED,
    WEIGHT_NOT_HELD,
    WEIGHT_HELD_UNREACHABLE,
    WEIGHT_HELD,
    WEIGHT_HELD_BY_OWNER, /* the run record agrees */
};

static const json_t *
record_of(const struct inventory_entry *entry)
{
    return json_object_get(entry->facts, "record");
}

/* The live host that the run record names, or NULL. */
static const char *
record_owner(const struct inventory_entry *entry)
{
    return entry->guest.record.alive ? entry->guest.record.owner : NULL;
}

static const json_t *
told_by(const struct inventory_host *host, const char *key)
{
    return host ? json_object_get(host->reported.guests, key) : NULL;
}

/* 'owner' is that of the run record, or NULL. */
static enum weight
weigh(const struct inventory_host *host, const json_t *told, const char *owner, bool has_record)
{
    bool owns = owner && strcmp(owner, host->name) == 0;
    if (!told || (!host->reachable && has_record && !owns))
        return WEIGHT_NONE;

    if (json_flag(told, "held")) {
        if (!host->reachable)
            return WEIGHT_HELD_UNREACHABLE;
        return owns ? WEIGHT_HELD_BY_OWNER : WEIGHT_HELD;
    }

    if (owner && !owns)
        return WEIGHT_NONE;
    return json_says(told, "state", "crashed") ? WEIGHT_CRASHED : WEIGHT_NOT_HELD;
}

static struct place
place_of(const struct inventory_table *table, const struct inventory_entry *entry)
{
    char key[INVENTORY_KEY_SIZE];
    inventory_key(entry, key);

    const char *owner = record_owner(entry);
    /* A guest that is known to be deleted has no owner either. */
    bool has_record = entry->guest.record.phase || (entry->version && !entry->facts);

    struct place place = { 0 };
    enum weight best = WEIGHT_NONE;
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        const json_t *told = told_by(host, key);
        enum weight weight = weigh(host, told, owner, has_record);
        if (weight <= best)
            continue;

        best = weight;
        place = (struct place){
            .host = weight == WEIGHT_CRASHED ? NULL : host->name,
            .told = told,
            .crashed = weight == WEIGHT_CRASHED,
            .stale = !host->reachable,
        };
    }
    if (best != WEIGHT_NONE || !owner)
        return place;

    /* The owner says nothing of it.  If it could, the guest has just stopped there. */
    const struct inventory_host *host = inventory_table_host(table, owner);
    if (!host || !host->reachable || !inventory_host_volume(host, entry->volume))
        place = (struct place){ .host = owner, .stale = true };
    return place;
}

const char *
inventory_owner(const struct inventory_table *table, const struct inventory_entry *entry)
{
    return place_of(table, entry).host;
}

const json_t *
inventory_told(const struct inventory_table *table, const struct inventory_entry *entry)
{
    struct place place = place_of(table, entry);
    return place.stale ? NULL : place.told;
}

bool
inventory_is_up(const json_t *told)
{
    return json_says(told, "state", "running") || json_says(told, "state", "paused") ||
           json_says(told, "state", "migrating") || json_says(told, "state", "shutting-down");
}

json_t *
inventory_down(const struct inventory_table *table, const struct inventory_entry *entry,
               const char *what)
{
    char key[INVENTORY_KEY_SIZE];

    for (size_t i = 0; i < table->host_count; i++) {
        const json_t *down = table->hosts[i].reported.down;
        if (!table->hosts[i].reachable || !json_object_size(down))
            continue;

        json_t *found = json_object_get(json_object_get(down, inventory_key(entry, key)), what);
        if (found)
            return found;
    }
    return NULL;
}

bool
inventory_holds(const struct inventory_table *table, const struct inventory_entry *entry,
                const char *host)
{
    char key[INVENTORY_KEY_SIZE];
    const json_t *told = told_by(inventory_table_host(table, host), inventory_key(entry, key));
    return json_flag(told, "held");
}

bool
inventory_needs_failover(const struct inventory_table *table, const struct inventory_entry *entry)
{
    /* If the run record is not known, only a look at the volume can tell. */
    bool read_has_failed = entry->unread && !entry->due && !entry->reading;
    if (read_has_failed || json_object_get(record_of(entry), "error"))
        return true;

    const char *owner = record_owner(entry);
    if (!owner)
        return strcmp(entry->guest.record.wanted, "running") == 0;
    if (inventory_holds(table, entry, owner))
        return false;

    /* This host may be the destination of a migration that its source has forgotten. */
    return strcmp(owner, table->self) == 0 || json_says(record_of(entry), "phase", "granted");
}

/* What some host reports of 'volume', this one if possible; NULL: no host has it mounted. */
static const struct reported_volume *
volume_of(const struct inventory_table *table, const char *volume)
{
    const struct reported_volume *found =
        inventory_host_volume(inventory_table_host(table, table->self), volume);
    for (size_t i = 0; !found && i < table->host_count; i++)
        found = inventory_host_volume(&table->hosts[i], volume);
    return found;
}

bool
inventory_is_readable(const struct inventory_table *table, const char *volume)
{
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable && inventory_host_reads(&table->hosts[i], volume))
            return true;
    return false;
}

bool
inventory_shows(const struct inventory_table *table, const struct inventory_entry *entry)
{
    bool may_be_defined = entry->guest.defined || (entry->unread && !entry->facts);
    if (may_be_defined && volume_of(table, entry->volume))
        return true;

    struct place place = place_of(table, entry);
    return place.told && !place.crashed;
}

/* Copies 'key' from the first of two objects that has it, or else sets 'fallback', which is taken
 * over.  Each of the three may be NULL. */
static void
copy(json_t *to, const char *key, const json_t *first, const json_t *second, json_t *fallback)
{
    json_t *value = json_object_get(first, key);
    if (!value)
        value = json_object_get(second, key);
    if (!value)
        value = fallback;

    if (value)
        json_object_set(to, key, value);
    json_decref(fallback);
}

static json_t *
view_record(const struct inventory_entry *entry, bool ours)
{
    const char *phase = entry->guest.record.phase;
    if (!phase) {
        const char *error = rpc_args_text(record_of(entry), "error");
        return json_pack("{s:s}", "error", error ? error : "it has not been read");
    }

    const char *owner = entry->guest.record.owner;
    return json_pack("{s:s, s:s, s:b}", "phase", phase, "owner", owner ? owner : "", "ours", ours);
}

/* A host that has the volume mounted but does not tell what it does there, or NULL. */
static const char *
unheard_host(const struct inventory_table *table, const char *volume)
{
    for (size_t i = 0; i < table->host_count; i++) {
        const struct reported_volume *told = inventory_host_volume(&table->hosts[i], volume);
        if (told && told->unheard && table->hosts[i].reachable)
            return told->unheard;
    }
    return NULL;
}

static void
mark_stale(json_t *view, const struct inventory_table *table, const struct inventory_entry *entry,
           const struct place *place)
{
    const char *unheard = place->host ? NULL : unheard_host(table, entry->volume);
    char why[200] = "";

    if (place->stale && place->host)
        snprintf(why, sizeof why, "host %.64s does not respond", place->host);
    else if (json_flag(place->told, "hung"))
        snprintf(why, sizeof why, "its QEMU does not respond");
    else if (!inventory_is_readable(table, entry->volume))
        snprintf(why, sizeof why, "no reachable host can read its volume");
    else if (entry->unread)
        snprintf(why, sizeof why, "its folder on the volume could not be read yet");
    else if (unheard)
        snprintf(why, sizeof why, "host %.64s does not respond, and could have started it",
                 unheard);

    json_object_set_new(view, "stale", json_boolean(why[0]));
    if (why[0])
        json_object_set_new(view, "stale_why", rpc_json_text(why));
}

/* Returns why failover leaves the guest down, as a host's alarm says; or NULL. */
static json_t *
why_down(const struct inventory_table *table, const struct inventory_entry *entry)
{
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (!host->reachable)
            continue;

        for (size_t n = 0; n < json_array_size(host->reported.alarms); n++) {
            const json_t *alarm = alarm_details(host->report, n);
            const json_t *subject = json_array_get(json_object_get(alarm, "subjects"), 0);
            if (json_says(subject, "guest", entry->name) &&
                json_says(subject, "volume_uuid", entry->volume) &&
                json_says(alarm, "kind", alarm_kinds[ALARM_GUEST_DOWN].name))
                return json_string(rpc_args_text(json_object_get(alarm, "values"), "why"));
        }
    }
    return NULL;
}

json_t *
inventory_view(const struct inventory_table *table, const struct inventory_entry *entry)
{
    struct place place = place_of(table, entry);
    const struct reported_volume *volume = volume_of(table, entry->volume);
    const json_t *facts = entry->facts;
    const json_t *running = place.crashed ? NULL : place.told;
    bool held = inventory_holds(table, entry, table->self);
    bool wanted = strcmp(entry->guest.record.wanted, "running") == 0;

    json_t *view = json_pack("{s:s, s:s, s:s, s:s, s:s?, s:b}", "name", entry->name, "volume",
                             text_or_dash(volume ? volume->mount_point : NULL), "volume_label",
                             text_or_dash(volume ? volume->label : NULL), "volume_uuid",
                             entry->volume, "host", place.host, "held", held);
    if (!view)
        return NULL;

    /* What a running guest has counts before what its definition says. */
    copy(view, "uuid", running, facts, json_string(""));
    copy(view, "state", place.told, NULL,
         json_string(place.host || !entry->guest.record.phase ? "unknown" : "stopped"));
    copy(view, "wanted", running, NULL, json_string(wanted ? "running" : "stopped"));
    copy(view, "memory_bytes", running, facts, json_integer(0));
    copy(view, "cpus", running, facts, json_integer(0));
    copy(view, "paused_by", running, NULL, json_array());
    copy(view, "shutdown_timeout_ms", running, NULL, NULL);
    if (running)
        json_object_set(view, "start_order", json_object_get(entry->guest.placement, "order"));

    copy(view, "tags", facts, NULL, json_string(""));
    copy(view, "owner", facts, NULL, NULL);
    copy(view, "description", facts, NULL, NULL);
    copy(view, "os", facts, NULL, NULL);
    copy(view, "template", facts, NULL, NULL);
    copy(view, "copy_of", facts, NULL, NULL);
    if (entry->guest.trial.id)
        json_object_set_new(view, "gives_way", json_true());
    copy(view, "drill", facts, NULL, NULL);
    copy(view, "restoring", facts, NULL, NULL);
    if (entry->guest.doubts)
        json_object_set_new(view, "in_doubt", json_true());
    if (entry->guest.changed)
        json_object_set_new(view, "data_changed", json_true());
    if (!place.host)
        copy(view, "suspended", facts, NULL, NULL);

    copy(view, "why", place.told, NULL, NULL);
    if (wanted && !place.host && !*json_str(view, "why"))
        json_object_set_new(view, "why", why_down(table, entry));

    copy(view, "nic_words", facts, NULL, NULL);
    copy(view, "errors", facts, NULL, NULL);
    json_object_set_new(view, "record", view_record(entry, held));
    mark_stale(view, table, entry, &place);
    return view;
}

json_t *
inventory_list(const struct inventory_table *table, const char *volume, size_t offset, size_t limit,
               size_t *ret_total)
{
    json_t *list = json_array();
    size_t total = 0;

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if ((volume && strcmp(entry->volume, volume) != 0) || !inventory_shows(table, entry))
            continue;

        if (total >= offset && json_array_size(list) < limit)
            json_array_append_new(list, inventory_view(table, entry));
        total++;
    }

    if (ret_total)
        *ret_total = total;
    return list;
}

/* Returns the volume's item in the sorted 'list', inserted if it is missing; NULL on failure. */
static json_t *
volume_item(const struct inventory_table *table, json_t *list, const struct reported_volume *told)
{
    const char *uuid = told->uuid;
    const char *label = text_or_dash(told->label);
    json_t *item;
    size_t at = 0;
    size_t i;

    json_array_foreach(list, i, item) {
        if (json_says(item, "uuid", uuid))
            return item;

        int order = strverscmp(json_str(item, "label"), label);
        if (order < 0 || (order == 0 && strcmp(json_str(item, "uuid"), uuid) < 0))
            at = i + 1;
    }

    item = json_pack("{s:s, s:s, s:s, s:[], s:b}", "uuid", uuid, "label", label, "zone", told->zone,
                     "hosts", "stale", !inventory_is_readable(table, uuid));
    return json_array_insert_new(list, at, item) ? NULL : item;
}

json_t *
inventory_list_volumes(const struct inventory_table *table)
{
    json_t *list = json_array();

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        host_report_foreach_volume(host->reported, told) {
            json_t *item = volume_item(table, list, told);
            if (!host->reachable || told->lost)
                continue;

            json_array_append_new(json_object_get(item, "hosts"), json_string(host->name));
            if (!told->suspended)
                continue;

            if (!json_object_get(item, "suspended_on"))
                json_object_set_new(item, "suspended_on", json_array());
            json_array_append_new(json_object_get(item, "suspended_on"), json_string(host->name));
        }
    }
    return list;
}
