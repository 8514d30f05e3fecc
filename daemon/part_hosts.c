/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls host.list, host.show, zone.list and zone.show. */
#include "daemon/parts.h"

#include "api/hosts.h"
#include "base/table.h"
#include "daemon/inventory/inventory.h"

#include <errno.h>
#include <string.h>

/* Returns the member of 'list' whose 'key' is 'text', or NULL. */
static json_t *
find(const json_t *list, const char *key, const char *text)
{
    json_t *item;
    size_t i;
    json_array_foreach(list, i, item)
        if (strcmp(json_text(item, key), text) == 0)
            return item;
    return NULL;
}

static json_t *
list_hosts(struct agent *agent)
{
    json_t *status = agent_status(agent);
    api_join_host_states(status);
    json_t *hosts = json_incref(json_object_get(status, "hosts"));
    json_decref(status);
    return hosts;
}

/* Adds 'name' to the "hosts" or "volumes" of a zone, which is created if need be. */
static void
add_to_zone(json_t *zones, const char *zone, const char *key, const char *name)
{
    if (!find(zones, "name", zone))
        json_array_append_new(zones,
                              json_pack("{s:s, s:[], s:[]}", "name", zone, "hosts", "volumes"));
    json_array_append_new(json_object_get(find(zones, "name", zone), key), json_string(name));
}

static json_t *
list_zones(struct agent *agent)
{
    const struct roster *roster = agent->host.roster;
    json_t *zones = json_array(), *volumes = inventory_volumes(agent->inventory), *volume;
    size_t n;
    for (unsigned i = 0; i < roster->host_count; i++)
        for (unsigned j = 0; j < roster->hosts[i].zones.count; j++)
            add_to_zone(zones, roster->hosts[i].zones.names[j], "hosts", roster->hosts[i].name);
    json_array_foreach(volumes, n, volume)
        add_to_zone(zones, json_text(volume, "zone"), "volumes", json_text(volume, "label"));
    json_decref(volumes);
    return zones;
}

static void
on_host_list(struct rpc_request *request, json_t *args, void *agent)
{
    (void)args;
    rpc_request_result(request, list_hosts(agent));
}

static void
on_host_show(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *given = rpc_args_text(args, "host"), *name = given ? given : agent->host.name;
    json_t *hosts = list_hosts(agent), *host = find(hosts, "name", name);
    if (!host)
        host = find(hosts, "uuid", name);
    if (host)
        rpc_request_result(request, json_incref(host));
    else
        rpc_request_error(request, -ENOENT, "there is no host %s in the cluster", name);
    json_decref(hosts);
}

static void
on_zone_list(struct rpc_request *request, json_t *args, void *agent)
{
    (void)args;
    rpc_request_result(request, list_zones(agent));
}

static void
on_zone_show(struct rpc_request *request, json_t *args, void *agent)
{
    const char *name = json_text(args, "zone");
    json_t *zones = list_zones(agent), *zone = find(zones, "name", name);
    if (zone)
        rpc_request_result(request, json_incref(zone));
    else
        rpc_request_error(request, -ENOENT, "no host or volume belongs to zone %s", name);
    json_decref(zones);
}

static int
part_open(struct agent *agent, void **ret_self)
{
    int error = rpc_verbs_add(agent->verbs, "host.list", on_host_list, agent);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "host.show", on_host_show, agent);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "zone.list", on_zone_list, agent);
    if (!error)
        error = rpc_verbs_add(agent->verbs, "zone.show", on_zone_show, agent);
    *ret_self = agent;
    return error;
}

/* The part has no state. */
static void
part_close(void *self)
{
    (void)self;
}

const struct agent_part part_hosts = { .name = "hosts", .open = part_open, .close = part_close };
