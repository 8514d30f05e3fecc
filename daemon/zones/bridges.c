/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/zones/bridges.h"

#include "base/table.h"
#include "daemon/inventory/inventory.h"
#include "daemon/settings/settings.h"
#include "daemon/zones/private.h"
#include "zones/network.h"

#include <net/if.h>
#include <stdio.h>
#include <string.h>

#define NAMES_SIZE 240

void
bridges_add_report(json_t *links, json_t *report)
{
    json_t *bridges = json_array(), *link;
    const char *name;
    json_object_foreach(links, name, link)
        if (json_says(link, "kind", "bridge"))
            json_array_append_new(bridges, json_string(name));
    json_object_set_new(report, "bridges", bridges);
}

static json_t *
all_networks(const struct agent *agent)
{
    return agent->settings ? settings_list(agent->settings, ZONES_NETWORKS) : json_object();
}

/* Returns { HOST: [BRIDGE] }.  A host without volumes runs no guests, so it counts only while the
 * zone has no other. */
static json_t *
hosts_of(struct agent *agent, const char *zone)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    json_auto_t *all = json_object(), *with_volumes = json_object();

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        const struct roster_host *member = roster_find(agent->host.roster, host->name);
        json_t *bridges = host->reported.bridges;
        if (!host->reachable || !json_is_array(bridges) || !member ||
            (*zone && !roster_zones_have(&member->zones, zone)))
            continue;

        json_object_set(all, host->name, bridges);
        if (host->reported.volume_count)
            json_object_set(with_volumes, host->name, bridges);
    }

    return json_incref(json_object_size(with_volumes) ? with_volumes : all);
}

static json_t *
hosts_without(const struct agent *agent, json_t *hosts, const char *bridge)
{
    json_t *missing = json_array();
    const char *host;
    json_t *bridges;
    json_object_foreach(hosts, host, bridges) {
        /* A report is up to two seconds old, so this host also asks its kernel. */
        bool is_here = strcmp(host, agent->host.name) == 0 && if_nametoindex(bridge);
        if (!is_here && !json_array_has_text(bridges, bridge))
            json_array_append_new(missing, json_string(host));
    }
    return missing;
}

/* Returns { NAME: BRIDGE } for what a guest of 'zone' may be attached to. */
static json_t *
choices_of(struct agent *agent, const char *zone, json_t *hosts)
{
    json_auto_t *networks = all_networks(agent);
    json_t *choices = json_object(), *item, *name;
    char why[ZONES_WHY_SIZE];
    struct tap_port port;
    const char *key;
    size_t i;

    json_object_foreach(networks, key, item)
        if (!strcmp(text_or_dash(json_str(item, "zone")), zone) &&
            json_says(item, "role", "guests"))
            json_object_set(choices, json_str(item, "name"), json_object_get(item, "bridge"));

    json_object_foreach(hosts, key, item) {
        const struct roster_zones *zones = &roster_find(agent->host.roster, key)->zones;
        json_array_foreach(item, i, name)
            if (json_is_string(name) &&
                !network_resolve(networks, zones, zone, json_string_value(name), &port, why,
                                 sizeof why))
                json_object_set_new(choices, json_string_value(name), json_string(port.bridge));
    }
    return choices;
}

/* --- warnings --------------------------------------------------------------------------------- */

static void
append_name(char to[NAMES_SIZE], const char *name)
{
    size_t used = strlen(to);
    if (used + strlen(name) + sizeof ", , ..." <= NAMES_SIZE)
        snprintf(to + used, NAMES_SIZE - used, "%s%s", used ? ", " : "", name);
    else if (used < 3 || strcmp(to + used - 3, "...") != 0)
        snprintf(to + used, NAMES_SIZE - used, ", ...");
}

json_t *
bridges_warn_of_bridge(struct agent *agent, const char *zone, const char *bridge)
{
    json_auto_t *hosts = hosts_of(agent, zone), *missing = hosts_without(agent, hosts, bridge);
    char names[NAMES_SIZE] = "";
    for (size_t i = 0; i < json_array_size(missing); i++)
        append_name(names, json_string_value(json_array_get(missing, i)));
    if (!*names)
        return NULL;

    return json_sprintf("there is no bridge %s on %s: guests that use it cannot run there", bridge,
                        names);
}

json_t *
bridges_warn_of_network(struct agent *agent, const char *zone, const char *name)
{
    json_auto_t *hosts = hosts_of(agent, zone), *choices = choices_of(agent, zone, hosts);
    char names[NAMES_SIZE] = "", why[ZONES_WHY_SIZE];
    const char *bridge = rpc_args_text(choices, name), *key;
    json_t *value;

    if (bridge)
        return bridges_warn_of_bridge(agent, zone, bridge);
    if (!zones_check_network(agent, zone, name, why, sizeof why))
        return bridges_warn_of_bridge(agent, zone, name); /* not reported yet */

    json_object_foreach(choices, key, value)
        append_name(names, key);
    return json_sprintf("there is no network or bridge %s for this guest, so it will not start%s%s",
                        name, *names ? "; known: " : "", names);
}

/* --- network.choices -------------------------------------------------------------------------- */

static void
add_choices(struct agent *agent, const char *zone, json_t *list)
{
    json_auto_t *hosts = hosts_of(agent, zone), *choices = choices_of(agent, zone, hosts);
    const char *name;
    json_t *bridge;
    json_object_foreach(choices, name, bridge)
        json_array_append_new(list,
                              json_pack("{s:s, s:s, s:O, s:o}", "zone", zone, "name", name,
                                        "bridge", bridge, "missing",
                                        hosts_without(agent, hosts, json_str(choices, name))));
}

static void
on_choices(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const struct roster *roster = agent->host.roster;
    json_auto_t *zones = json_object(), *volumes = inventory_volumes(agent->inventory);
    json_t *list = json_array(), *item;
    const char *zone;
    size_t n;
    (void)args;

    for (unsigned i = 0; i < roster->host_count; i++)
        for (unsigned k = 0; k < roster->hosts[i].zones.count; k++)
            json_object_set_new(zones, roster->hosts[i].zones.names[k], json_true());
    json_array_foreach(volumes, n, item)
        if (!json_string_length(json_object_get(item, "zone")))
            json_object_set_new(zones, "", json_true());

    json_object_foreach(zones, zone, item)
        if (!*zone || zones_reaches(agent, agent->host.name, zone))
            add_choices(agent, zone, list);
    rpc_request_result(request, list);
}

int
bridges_add_verbs(struct agent *agent)
{
    return rpc_verbs_add(agent->verbs, "network.choices", on_choices, agent);
}
