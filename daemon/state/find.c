/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From the names that users give to guests, volumes and hosts. */
#include "daemon/state/view.h"

#include "base/rpc.h"
#include "base/table.h"
#include "base/volume_name.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Adds the volumes of 'host' that are called 'name' to 'found', which holds two. */
static void
match_volumes(const struct inventory_host *host, const char *name, const char *found[2])
{
    host_report_foreach_volume(host->reported, volume) {
        const char *uuid = volume->uuid;
        if (strlen(uuid) != 36 || !volume_name_fit(name, uuid, volume->label, volume->mount_point))
            continue;
        if (!found[0])
            found[0] = uuid;
        else if (strcmp(found[0], uuid) != 0)
            found[1] = uuid;
    }
}

int
inventory_find_volume(const struct inventory_table *table, const char *name, char ret_uuid[37],
                      char *why, size_t why_size)
{
    const char *found[2] = { NULL, NULL };
    const struct inventory_host *self = inventory_table_host(table, table->self);
    if (strlen(name) == 36 && inventory_host_volume(self, name))
        found[0] = name; /* even if it is also another volume's label */
    else if (self)
        match_volumes(self, name, found);
    bool is_here = found[0] != NULL;
    for (size_t i = 0; !is_here && i < table->host_count; i++)
        match_volumes(&table->hosts[i], name, found);
    if (!found[0]) {
        snprintf(why, why_size, "no volume %.100s is mounted on any host", name);
        return -ENOENT;
    }
    if (found[1]) {
        snprintf(why, why_size, "volume %.100s is ambiguous: use its UUID, %s or %s", name,
                 found[0], found[1]);
        return BOT_EREFUSED;
    }
    memmove(ret_uuid, found[0], 37);
    return 0;
}

/* How well 'entry' fits 'name': a guest's name, a guest's UUID, a folder's name, not at all. */
static unsigned
fit(const struct inventory_table *table, const struct inventory_entry *entry, const char *name)
{
    const char *uuid = entry->guest.uuid;
    if (strcmp(entry->name, name) == 0)
        return inventory_shows(table, entry)                               ? 3
               : entry->facts && inventory_pick_host(table, entry->volume) ? 1
                                                                           : 0;
    return uuid && strcasecmp(uuid, name) == 0 && inventory_shows(table, entry) ? 2 : 0;
}

static int
ambiguous(const struct inventory_table *table, const char *name,
          const struct inventory_entry *const found[2], char *why, size_t why_size)
{
    json_t *one = inventory_view(table, found[0]), *other = inventory_view(table, found[1]);
    const char *a = json_text(one, "volume_label"), *b = json_text(other, "volume_label");
    if (strcmp(found[0]->volume, found[1]->volume) == 0)
        snprintf(why, why_size, "guests %s and %s have the same UUID: use the name", found[0]->name,
                 found[1]->name);
    else
        snprintf(why, why_size, "guest %.64s is on volumes %s and %s: choose one with --volume",
                 name, strcmp(a, b) ? a : found[0]->volume, strcmp(a, b) ? b : found[1]->volume);
    json_decref(one);
    json_decref(other);
    return BOT_EREFUSED;
}

int
inventory_find_guest(const struct inventory_table *table, const char *name, const char *volume,
                     const struct inventory_entry **ret_entry, char *why, size_t why_size)
{
    const struct inventory_entry *found[2] = { NULL, NULL };
    unsigned best = 0;
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        unsigned fits = !volume || strcmp(entry->volume, volume) == 0 ? fit(table, entry, name) : 0;
        if (fits > best) {
            best = fits;
            found[0] = entry;
            found[1] = NULL;
        } else if (fits && fits == best) {
            found[1] = entry;
        }
    }
    if (!found[0]) {
        snprintf(why, why_size, "there is no guest %.64s", name);
        return -ENOENT;
    }
    if (found[1])
        return ambiguous(table, name, found, why, why_size);
    *ret_entry = found[0];
    return 0;
}

static bool
is_quarantined(const struct inventory_table *table, const char *name)
{
    const json_t *host;
    size_t n;
    for (size_t i = 0; i < table->host_count; i++)
        json_array_foreach(table->hosts[i].reported.quarantined, n, host)
            if (table->hosts[i].reachable && json_is_string(host) &&
                strcmp(json_string_value(host), name) == 0)
                return true;
    return false;
}

/* The higher, the better 'host' is suited; 0: it cannot be asked about 'volume'. */
static unsigned
suitability(const struct inventory_table *table, const struct inventory_host *host,
            const char *volume)
{
    const struct reported_volume *told = inventory_host_volume(host, volume);
    bool self = strcmp(host->name, table->self) == 0;
    if (!told || !host->reachable || told->lost)
        return 0;
    if (told->read_only)
        return 1 + self;
    if (self)
        return 7;
    if (!told->ok)
        return 3;
    if (host->reported.maintenance || is_quarantined(table, host->name))
        return 4;
    return host->reported.standby ? 5 : 6;
}

const char *
inventory_pick_host_but(const struct inventory_table *table, const char *volume, const char *except)
{
    const struct inventory_host *picked = NULL;
    unsigned best = 0;
    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        unsigned suits = strcmp(host->name, except) ? suitability(table, host, volume) : 0;
        if (suits > best ||
            (picked && suits == best && host->reported.used_bytes < picked->reported.used_bytes)) {
            best = suits;
            picked = host;
        }
    }
    return picked ? picked->name : NULL;
}

const char *
inventory_pick_host(const struct inventory_table *table, const char *volume)
{
    return inventory_pick_host_but(table, volume, "");
}

const char *
inventory_pick_other_host(const struct inventory_table *table, const char *volume)
{
    return inventory_pick_host_but(table, volume, table->self);
}
