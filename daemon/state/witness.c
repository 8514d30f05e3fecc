/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/state/witness.h"

#include "base/text.h"
#include "hypervisor/run_record.h"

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
    if (!host)
        return;

    const char *key;
    json_t *told;
    json_object_foreach(host->reported.guests, key, told) {
        char volume[37];
        const char *guest = inventory_split_key(key, volume);
        if (!guest || !inventory_is_up(told))
            continue;

        struct inventory_entry *entry = inventory_table_find(table, volume, guest);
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
    for (size_t i = 0; i < table->host_count; i++)
        if (table->hosts[i].reachable)
            witness_report(table, table->hosts[i].name, now_ms);

    json_t *down = json_object();
    for (size_t i = 0; i < table->count; i++) {
        struct inventory_entry *entry = table->entries[i];
        if (!entry->witnessed || entry->confirmed_ms == now_ms)
            continue;

        /* No host reports it as up.  This one stays its witness while a failover may be due. */
        char key[INVENTORY_KEY_SIZE];
        entry->witnessed = has_volume(table, entry->volume) &&
                           strcmp(entry->guest.record.wanted, "running") == 0 &&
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
