/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Joins the inventory and the catalog into the input of a selection. */
#include "daemon/inventory/catalog.h"

#include "base/table.h"
#include "daemon/inventory/private.h"

#include <string.h>

struct viewing {
    const struct inventory_table *table;
    const struct readers *readers;
    const json_t *known;      /* from catalog_volumes() */
    const json_t *checks;     /* the argument of catalog_view(); it may be NULL */
    json_t *volumes, *guests; /* the result */
};

/* Returns why the volume cannot be read, or NULL. */
static json_t *
volume_error(const struct viewing *it, const char *uuid, const char *label)
{
    const json_t *check = json_object_get(it->checks, uuid);
    const char *why = rpc_args_text(check, "error");
    if (why)
        return json_sprintf("volume %s cannot be read: %s", label, why);

    const char *down = NULL;    /* a host that had mounted it and does not respond */
    const char *failing = NULL; /* a host that responds but cannot read it */
    for (size_t i = 0; i < it->table->host_count; i++) {
        const struct inventory_host *host = &it->table->hosts[i];
        const struct reported_volume *told = inventory_host_volume(host, uuid);
        if (!told)
            continue;
        if (host->reachable && told->ok)
            return it->checks && !check ? json_sprintf("volume %s has not been read yet", label)
                                        : NULL;
        if (host->reachable)
            failing = host->name;
        else
            down = host->name;
    }

    if (failing)
        return json_sprintf("volume %s cannot be read on host %s; see: botella status", label,
                            failing);
    if (down)
        return json_sprintf("volume %s was mounted on host %s, which does not respond", label,
                            down);
    return json_sprintf("volume %s is not mounted on any reachable host; mount it, or if it is "
                        "gone for good: botella volume forget %s",
                        label, label);
}

static json_t *
remembered(const struct viewing *it, const char *volume, const char *name)
{
    return json_object_get(json_object_get(json_object_get(it->known, volume), "guests"), name);
}

static void
set_uuid(json_t *guest, const char *uuid)
{
    if (uuid && *uuid)
        json_object_set_new(guest, "uuid", json_string(uuid));
}

/* Returns the new guest, which belongs to the result, or NULL.  'unread' says why its definition is
 * not known; it may be NULL, and is taken over. */
static json_t *
add_guest(struct viewing *it, const char *volume, const char *name, json_t *unread)
{
    const json_t *last = remembered(it, volume, name);
    /* The label is part of the stored place of a guest; see select_place(). */
    json_t *guest = json_pack("{s:s, s:s*, s:s, s:s, s:o*}", "name", name, "tags",
                              rpc_args_text(last, "tags"), "volume_uuid", volume, "volume_label",
                              text_or_dash(json_str(json_object_get(it->volumes, volume), "label")),
                              "unread", unread);
    set_uuid(guest, rpc_args_text(last, "uuid"));
    return json_array_append_new(it->guests, guest) ? NULL : guest;
}

static bool
is_undefined(const struct inventory_entry *entry)
{
    return entry->facts && !entry->guest.defined;
}

/* At the end of a move between volumes, neither folder has a guest.conf.  Entries are sorted. */
static bool
is_moving(const struct inventory_table *table, size_t index)
{
    const struct inventory_entry *entry = table->entries[index];
    unsigned folders = 0;

    while (index && strcmp(table->entries[index - 1]->name, entry->name) == 0)
        index--;
    for (; index < table->count && strcmp(table->entries[index]->name, entry->name) == 0; index++)
        folders += is_undefined(table->entries[index]);
    return folders > 1;
}

static json_t *
versions_of(const struct viewing *it, const char *volume)
{
    return json_object_get(json_object_get(it->checks, volume), "versions");
}

/* A read that has failed here, such as during an unmount, says nothing if other hosts now read. */
static bool
is_outdated(const struct viewing *it, const struct inventory_entry *entry)
{
    const json_t *read = json_object_get(versions_of(it, entry->volume), entry->name);
    uint64_t version = (uint64_t)json_integer_value(read);
    if (read)
        return !version || entry->version < version;
    return entry->unread && reader_is_ok(readers_find(it->readers, entry->volume));
}

static void
add_entry(struct viewing *it, size_t index)
{
    const struct inventory_entry *entry = it->table->entries[index];
    const char *wanted = entry->guest.record.wanted;
    bool ran = *wanted && strcmp(wanted, "nothing") != 0;
    json_t *unread = NULL;

    /* No selector means a test copy. */
    if (entry->guest.trial.of)
        return;

    if (is_outdated(it, entry))
        unread = json_string("its folder on the volume could not be read");
    else if (is_undefined(entry) && remembered(it, entry->volume, entry->name) &&
             (ran || is_moving(it->table, index)))
        unread = json_sprintf("its guest.conf is missing: let its move finish, restore the file, "
                              "or remove the folder vms/%s",
                              entry->name);
    else if (!inventory_shows(it->table, entry))
        return;
    else if (!entry->guest.uuid)
        unread = json_sprintf("its guest.conf is invalid; see: botella check %s", entry->name);

    json_t *guest = add_guest(it, entry->volume, entry->name, unread);
    json_object_set_new(guest, "ran", json_boolean(ran));
    if (unread && inventory_owner(it->table, entry)) {
        json_auto_t *shown = inventory_view(it->table, entry);
        set_uuid(guest, rpc_args_text(shown, "uuid"));
        json_object_set_new(guest, "running", json_boolean(json_object_get(guest, "uuid")));
    }
}

/* Adds the guests of a volume that the table does not have, or cannot confirm. */
static void
add_absent(struct viewing *it, const char *uuid, const json_t *volume)
{
    const char *name;
    json_t *value;
    if (json_object_get(volume, "error")) {
        json_object_foreach(json_object_get(json_object_get(it->known, uuid), "guests"), name,
                            value)
            add_guest(it, uuid, name, NULL);
        return;
    }

    json_object_foreach(versions_of(it, uuid), name, value)
        if (!inventory_table_find(it->table, uuid, name))
            add_guest(it, uuid, name, json_string("it is not in this host's inventory yet"));
}

json_t *
catalog_view(struct inventory *inventory, const json_t *checks)
{
    json_auto_t *known = catalog_volumes(inventory);
    struct viewing it = {
        .table = &inventory->table,
        .readers = &inventory->readers,
        .known = known,
        .checks = checks,
        .volumes = json_object(),
        .guests = json_array(),
    };
    const char *uuid;
    json_t *volume;

    json_object_foreach(known, uuid, volume) {
        const char *label = json_str(volume, "label");
        if (!*label)
            label = uuid;
        json_object_set_new(it.volumes, uuid,
                            json_pack("{s:s, s:s*, s:o*}", "label", label, "zone",
                                      rpc_args_text(volume, "zone"), "error",
                                      volume_error(&it, uuid, label)));
    }

    for (size_t i = 0; i < it.table->count; i++) {
        volume = json_object_get(it.volumes, it.table->entries[i]->volume);
        if (volume && !json_object_get(volume, "error"))
            add_entry(&it, i);
    }

    json_object_foreach(it.volumes, uuid, volume)
        add_absent(&it, uuid, volume);
    return json_pack("{s:o, s:o}", "volumes", it.volumes, "guests", it.guests);
}
