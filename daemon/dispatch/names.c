/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A guest's name becomes a UUID when a call enters, and its present name when history is shown. */
#include "daemon/dispatch/private.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/inventory.h"

#include <string.h>

void
names_identify(struct agent *agent, struct call *call)
{
    const struct inventory_table *table = agent->known;
    const char *name = rpc_args_text(call->args, "guest");
    const char *volume = call->route.volume[0] ? call->route.volume
                                               : rpc_args_text(call->args, "volume");
    if (!name || text_check_name(name) || rpc_args_text(call->subject, "guest_uuid"))
        return;

    json_decref(call->subject);
    call->subject = inventory_mark_shared(table, inventory_subject(table, volume, name));
}

/* The guests of a failover's timeline are keyed by name.  One that is gone is listed under its
 * UUID if another guest has taken the name. */
static void
update_timeline(const struct inventory_table *table, json_t *timeline)
{
    json_t *guests = json_object();
    json_t *times;
    const char *name;

    json_object_foreach(json_object_get(timeline, "guests"), name, times) {
        const char *key = name;
        const char *uuid = rpc_args_text(times, "guest_uuid");
        const struct inventory_entry *entry = inventory_identify(table, times);
        const struct inventory_entry *other;
        char why[200];

        if (entry)
            key = entry->name;
        else if (uuid && !inventory_find_guest(table, name, NULL, &other, why, sizeof why))
            key = uuid;

        inventory_update_name(table, times);
        json_object_set(guests, uuid && json_object_get(guests, key) ? uuid : key, times);
    }
    json_object_set_new(timeline, "guests", guests);
}

void
names_update(struct agent *agent, struct call *call)
{
    enum api_items kind = call->verb->items.kind;
    const struct inventory_table *table = agent->known;
    json_t *item;
    size_t n;

    if (call->hops)
        return;

    if (call->verb->route == API_ROUTE_TASK)
        inventory_update_name(table, call->result);
    if (kind == API_ITEMS_FAILOVERS)
        json_array_foreach(call_items(call), n, item)
            update_timeline(table, item);
    if (kind == API_ITEMS_EVENTS || kind == API_ITEMS_TASKS || kind == API_ITEMS_RECORDS)
        json_array_foreach(call_items(call), n, item)
            inventory_update_name(table, item);
}
