/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds guests and volumes by the names that users give them, and picks a host to ask about a
 * volume.  The functions are declared in view.h. */
#include "daemon/state/view.h"

#include "base/rpc.h"
#include "base/table.h"
#include "base/volume_name.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* How well an entry fits what a user has typed, from worst to best. */
enum fit {
    FIT_NONE,
    FIT_FOLDER, /* the name of a folder that holds no guest */
    FIT_UUID,
    FIT_NAME,
};

/* How well a host is suited to be asked about a volume, from worst to best. */
enum suitability {
    SUITS_NOT,
    SUITS_READ_ONLY,
    SUITS_READ_ONLY_SELF,
    SUITS_UNREADABLE, /* it has the volume mounted, but does not report it as "ok" */
    SUITS_SET_ASIDE,  /* in maintenance or in quarantine */
    SUITS_STANDBY,
    SUITS_WELL,
    SUITS_SELF,
};

/* Looks for the volumes of 'host' that are called 'name'.  found[0] gets the UUID of the first, and
 * found[1] that of any other. */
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

    /* Other hosts count only if this one has no such volume. */
    if (!found[0])
        for (size_t i = 0; i < table->host_count; i++)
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

static enum fit
fit(const struct inventory_table *table, const struct inventory_entry *entry, const char *name)
{
    if (strcmp(entry->name, name) == 0) {
        if (inventory_shows(table, entry))
            return FIT_NAME;
        if (entry->facts && inventory_pick_host(table, entry->volume))
            return FIT_FOLDER;
        return FIT_NONE;
    }

    if (guest_facts_have_uuid(&entry->guest, name) && inventory_shows(table, entry))
        return FIT_UUID;
    return FIT_NONE;
}

static int
ambiguous(const struct inventory_table *table, const char *name,
          const struct inventory_entry *const found[2], char *why, size_t why_size)
{
    if (strcmp(found[0]->volume, found[1]->volume) == 0) {
        snprintf(why, why_size, "guests %s and %s have the same UUID: use the name", found[0]->name,
                 found[1]->name);
        return BOT_EREFUSED;
    }

    json_auto_t *one = inventory_view(table, found[0]);
    json_auto_t *other = inventory_view(table, found[1]);
    const char *first = json_str(one, "volume_label");
    const char *second = json_str(other, "volume_label");

    /* Equal labels would not help the user to choose. */
    if (strcmp(first, second) == 0) {
        first = found[0]->volume;
        second = found[1]->volume;
    }
    snprintf(why, why_size, "guest %.64s is on volumes %s and %s: choose one with --volume", name,
             text_or_dash(first), text_or_dash(second));
    return BOT_EREFUSED;
}

int
inventory_find_guest(const struct inventory_table *table, const char *name, const char *volume,
                     const struct inventory_entry **ret_entry, char *why, size_t why_size)
{
    const struct inventory_entry *found[2] = { NULL, NULL };
    enum fit best = FIT_NONE;

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (volume && strcmp(entry->volume, volume) != 0)
            continue;

        enum fit fits = fit(table, entry, name);
        if (fits > best) {
            best = fits;
            found[0] = entry;
            found[1] = NULL;
        } else if (fits != FIT_NONE && fits == best) {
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
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable &&
            json_array_has_text(table->hosts[i].reported.quarantined, name))
            return true;
    return false;
}

static enum suitability
suitability(const struct inventory_table *table, const struct inventory_host *host,
            const char *volume)
{
    const struct reported_volume *told = inventory_host_volume(host, volume);
    if (!told || !host->reachable || told->lost)
        return SUITS_NOT;

    bool is_self = strcmp(host->name, table->self) == 0;
    if (told->read_only)
        return is_self ? SUITS_READ_ONLY_SELF : SUITS_READ_ONLY;
    if (is_self)
        return SUITS_SELF;
    if (!told->ok)
        return SUITS_UNREADABLE;
    if (host->reported.maintenance || is_quarantined(table, host->name))
        return SUITS_SET_ASIDE;
    return host->reported.standby ? SUITS_STANDBY : SUITS_WELL;
}

const char *
inventory_pick_host_but(const struct inventory_table *table, const char *volume, const char *except)
{
    const struct inventory_host *picked = NULL;
    enum suitability best = SUITS_NOT;

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        if (strcmp(host->name, except) == 0)
            continue;

        enum suitability suits = suitability(table, host, volume);
        bool is_emptier = picked && host->reported.used_bytes < picked->reported.used_bytes;
        if (suits > best || (suits == best && is_emptier)) {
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
