/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/witness.h"

#include "base/text.h"
#include "hypervisor/run_record.h"

#include <stdio.h>
#include <string.h>

static bool
has_volume(const struct inventory_table *table, const char *uuid)
{
    const struct reported_volume *own =
        inventory_host_volume(inventory_table_host(table, table->self), uuid);
    return own && !own->lost;
}

void
witness_report(struct inventory_table *table, const char *name, uint64_t now_ms)
{
    const struct inventory_host *host = inventory_table_host(table, name);
    const char *key;
    json_t *told;
    json_object_foreach(host ? host->reported.guests : NULL, key, told) {
        char volume[37];
        if (strlen(key) <= sizeof volume || !inventory_is_up(told))
            continue;
        snprintf(volume, sizeof volume, "%.36s", key);
        struct inventory_entry *entry = inventory_table_find(table, volume, key + sizeof volume);
        if (!entry)
            continue;
        entry->witnessed = has_volume(table, volume);
        entry->confirmed_ms = now_ms;
        text_copy(entry->confirmed_by, host->name);
    }
}

json_t *
witness_step(struct inventory_table *table, uint64_t now_ms)
{
    char key[INVENTORY_KEY_SIZE];
    json_t *down = json_object();
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable)
            witness_report(table, table->hosts[i].name, now_ms);
    for (size_t i = 0; i < table->count; i++) {
        struct inventory_entry *entry = table->entries[i];
        if (!entry->witnessed || entry->confirmed_ms == now_ms)
            continue;
        entry->witnessed = has_volume(table, entry->volume) &&
                           !strcmp(entry->guest.record.wanted, "running") &&
                           !run_record_is_parked(entry->guest.record.by);
        if (entry->witnessed)
            json_object_set_new(down, inventory_key(entry, key), json_true());
    }
    return down;
}

bool
witness_is_cold(const struct inventory_table *table, const struct inventory_entry *entry)
{
    return !entry || (!entry->witnessed && !inventory_down(table, entry, "witnessed"));
}
