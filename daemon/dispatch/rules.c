/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/dispatch/rules.h"

#include "api/args.h"
#include "base/log.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/dispatch/call.h"
#include "daemon/dispatch/protocol.h"
#include "daemon/guests/referrers.h"
#include "daemon/inventory/inventory.h"
#include "hypervisor/conf/guest_rules.h"

#include <stdio.h>
#include <string.h>

#define PROTOCOL_UUID_RULES 3

/* A rule reaches only the guests of its zone. */
static bool
is_in_reach(const struct inventory_table *table, const struct inventory_entry *entry,
            const char *volume)
{
    const char *zone = viewer_zone_of(table, volume), *other = viewer_zone_of(table, entry->volume);
    return zone && other && strcmp(zone, other) == 0 && inventory_shows(table, entry);
}

static void
add_to(json_t *map, const char *key, const char *member)
{
    if (!json_object_get(map, key))
        json_object_set_new(map, key, json_array());
    json_array_append_new(json_object_get(map, key), json_string(member));
}

/* Returns {UUID: [name]}, with several names where a folder was copied; "-" is an unknown UUID. */
static json_t *
names_by_uuid(const struct inventory_table *table, const char *volume)
{
    json_t *names = json_object();
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        char uuid[37];
        snprintf(uuid, sizeof uuid, "%s", text_or_dash(entry->guest.uuid));
        text_lower(uuid);
        if (is_in_reach(table, entry, volume))
            add_to(names, uuid, entry->name);
    }
    return names;
}

json_t *
rules_map_for_storing(struct agent *agent, const char *volume)
{
    json_t *names = names_by_uuid(inventory_table(agent->inventory), volume), *list, *name;
    const char *uuid;
    size_t i;
    if (protocol_of_cluster(agent) < PROTOCOL_UUID_RULES)
        return names;
    json_t *uuids = json_object();
    json_object_foreach(names, uuid, list)
        json_array_foreach(list, i, name)
            add_to(uuids, json_string_value(name), uuid);
    /* Only the name tells a copy from its original. */
    json_object_foreach(names, uuid, list)
        json_array_foreach(list, i, name)
            if (json_array_size(list) > 1 || strcmp(uuid, "-") == 0)
                json_object_del(uuids, json_string_value(name));
    json_decref(names);
    return uuids;
}

static bool
has_rule(json_t *values)
{
    const char *key;
    json_t *value;
    json_object_foreach(values, key, value)
        if (guest_rules_is_key(key))
            return true;
    return false;
}

/* A call that creates a guest may leave out the volume if there is only one. */
static const char *
volume_of(const struct agent *agent, const struct call *call)
{
    const char *name = rpc_args_text(call->args, "destination");
    if (!name)
        name = rpc_args_text(call->args, "volume");
    const struct volume *volume = !agent->volumes ? NULL
                                  : name          ? volumes_find(agent->volumes, name)
                                                  : volumes_first(agent->volumes);
    return volume ? volume->uuid : "";
}

static void
store_args(struct agent *agent, struct call *call)
{
    const char *key = rpc_args_text(call->args, "key");
    bool single = api_verb_checks(call->verb, API_CHECK_KEY) && guest_rules_is_key(key);
    if (!single && !has_rule(json_object_get(call->args, "conf")))
        return;
    json_t *map = rules_map_for_storing(agent, volume_of(agent, call));
    json_t *conf = json_copy(json_object_get(call->args, "conf"));
    json_t *one = single ? json_pack("{s:O*}", key, json_object_get(call->args, "value")) : NULL;
    if (guest_rules_map(conf, map, GUEST_TEXT_SIZE))
        json_object_set(call->args, "conf", conf);
    if (guest_rules_map(one, map, GUEST_TEXT_SIZE))
        json_object_set(call->args, "value", json_object_get(one, key));
    json_decref(one);
    json_decref(conf);
    json_decref(map);
}

/* A shared UUID stays as it is: no name is known to be the original's. */
void
rules_show(struct agent *agent, json_t *values, const char *volume)
{
    if (!has_rule(values))
        return;
    json_t *names = names_by_uuid(inventory_known(agent->inventory), volume), *list;
    const char *uuid;
    void *next;
    json_object_foreach_safe(names, next, uuid, list)
        if (json_array_size(list) > 1)
            json_object_del(names, uuid);
    (void)guest_rules_map(values, names, SIZE_MAX);
    json_decref(names);
}

/* --- rename ----------------------------------------------------------------------------------- */

static const struct volume *
mounted_here(const struct agent *agent, const char *uuid)
{
    const struct volume *volume = agent->volumes ? volumes_find(agent->volumes, uuid) : NULL;
    return volume && volume->known && !volume->lost ? volume : NULL;
}

int
rules_check_rename(struct agent *agent, const char *volume, const char *name,
                   bool *ret_has_namesake, char *why, size_t why_size)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    *ret_has_namesake = false;
    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        const json_t *placement = entry->guest.placement;
        /* The zone of a volume that was unmounted everywhere is not known any more. */
        bool was_seen = !viewer_zone_of(table, entry->volume) && guest_rules_have(placement, name);
        if (strcmp(entry->volume, volume) == 0 || (!was_seen && !is_in_reach(table, entry, volume)))
            continue;
        *ret_has_namesake |= strcmp(entry->name, name) == 0;
        if (mounted_here(agent, entry->volume) || (placement && !guest_rules_have(placement, name)))
            continue;
        json_t *view = inventory_view(table, entry);
        snprintf(why, why_size,
                 "guest %s was not renamed: guest %s %s it in a placement rule, and its volume %s "
                 "is not mounted on host %s; run the command on a host that has both volumes%s",
                 name, entry->name, placement ? "names" : "may name",
                 json_text(view, "volume_label"), table->self,
                 placement ? ", or enter that rule again with botella set" : "");
        json_decref(view);
        return BOT_EREFUSED;
    }
    return 0;
}

bool
rules_lag(struct agent *agent, const char *volume, const char *name, const char *member)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    const struct inventory_entry *entry = inventory_table_find(table, volume, name);
    const char *owner = entry ? inventory_owner(table, entry) : NULL;
    const struct inventory_host *host = owner ? inventory_table_host(table, owner) : NULL;
    char key[INVENTORY_KEY_SIZE];
    if (!host || !host->reachable || entry->guest.placement)
        return false;
    const json_t *guests = host->reported.guests;
    const json_t *spec = json_object_get(json_object_get(guests, inventory_key(entry, key)),
                                         "plan");
    return spec && !guest_rules_have(spec, member);
}

/* --- delete ----------------------------------------------------------------------------------- */

struct binding {
    struct agent *agent;
    struct call *call;
    void (*next)(struct call *call);
    json_t *guests; /* [{guest, volume, mount_point, map}] */
};

static void
binding_free(void *data)
{
    struct binding *binding = data;
    json_decref(binding->guests);
    free(binding);
}

/* On the worker.  A full volume, say, must not prevent the deletion. */
static void
bind_all(void *data)
{
    const struct binding *binding = data;
    const json_t *guest;
    char why[512];
    size_t i;
    json_array_foreach(binding->guests, i, guest)
        if (referrers_rewrite(json_text(guest, "mount_point"), json_text(guest, "guest"),
                              json_object_get(guest, "map"), why, sizeof why))
            log_warn("the placement rules of guest %s keep their names: %s",
                     json_text(guest, "guest"), why);
}

static void
publish_next(void *data)
{
    struct binding *binding = data;
    json_t *guest = json_incref(json_array_get(binding->guests, 0));
    if (!guest) {
        binding->next(binding->call);
        binding_free(binding);
        return;
    }
    json_array_remove(binding->guests, 0);
    inventory_publish(binding->agent->inventory, json_text(guest, "volume"),
                      (const char *const[]){ json_text(guest, "guest"), NULL }, publish_next,
                      binding);
    json_decref(guest);
}

/* The guest's own rules are included, as no rename reaches them in the recycle bin. */
static json_t *
guests_to_bind(struct agent *agent, const struct route *route)
{
    json_t *all = rules_map_for_storing(agent, route->volume), *guests = json_array();
    json_t *one = json_pack("{s:O*}", route->guest, json_object_get(all, route->guest));
    const struct inventory_table *table = inventory_table(agent->inventory);
    const struct inventory_entry *self = inventory_table_find(table, route->volume, route->guest);
    bool is_stopped = self && !inventory_owner(table, self);
    for (size_t i = 0; is_stopped && i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        const struct volume *volume = mounted_here(agent, entry->volume);
        json_t *rules = json_copy(entry->guest.placement);
        json_t *map = entry == self ? all : one;
        if (volume && guest_rules_map(rules, map, GUEST_TEXT_SIZE) > 0 &&
            is_in_reach(table, entry, route->volume))
            json_array_append_new(guests, json_pack("{s:s, s:s, s:s, s:O}", "guest", entry->name,
                                                    "volume", volume->uuid, "mount_point",
                                                    volume->mount_point, "map", map));
        json_decref(rules);
    }
    json_decref(one);
    json_decref(all);
    return guests;
}

void
rules_before_call(struct agent *agent, struct worker **worker, struct call *call,
                  void (*next)(struct call *call))
{
    store_args(agent, call);
    bool binds = call->verb->flags & API_DELETES_GUEST && api_mutates(call->verb, call->args) &&
                 protocol_of_cluster(agent) >= PROTOCOL_UUID_RULES;
    struct binding *binding = binds ? malloc(sizeof *binding) : NULL;
    if (binding) {
        *binding = (struct binding){ agent, call, next, guests_to_bind(agent, &call->route) };
        if (json_array_size(binding->guests) && (*worker || !worker_open(agent->loop, worker)) &&
            !worker_submit(*worker, bind_all, publish_next, binding_free, binding))
            return;
        binding_free(binding);
    }
    next(call);
}
