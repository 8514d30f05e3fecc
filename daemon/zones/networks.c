/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Named networks: their verbs, this host's addresses on them, and a watch on its links. */
#include "daemon/zones/private.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/text.h"
#include "base/worker.h"
#include "daemon/inventory/inventory.h"
#include "daemon/peers/confirm.h"
#include "daemon/settings/settings.h"
#include "daemon/zones/bridges.h"
#include "hypervisor/guest.h"
#include "hypervisor/net/links.h"
#include "hypervisor/net/shape.h"
#include "hypervisor/net/vlan.h"
#include "zones/network.h"
#include "zones/wiring.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define REPORTED_IPS_MAX 256
#define WATCH_TICKS 2

struct watch {
    struct zones *zones;
    json_t *links;
};

static json_t *
all_networks(const struct agent *agent)
{
    return agent->settings ? settings_list(agent->settings, ZONES_NETWORKS) : json_object();
}

int
zones_find_network(struct agent *agent, const char *zone, const char *network,
                   struct tap_port *ret_port, char *why, size_t why_size)
{
    static const struct roster_zones none;
    json_t *networks = all_networks(agent);
    int error = network_resolve(networks, agent->host.self ? &agent->host.self->zones : &none, zone,
                                network, ret_port, why, why_size);
    json_decref(networks);
    return error;
}

int
zones_check_network(struct agent *agent, const char *zone, const char *network, char *why,
                    size_t why_size)
{
    struct tap_port port;
    int error = zones_find_network(agent, zone, network, &port, why, why_size);
    if (error)
        return error;

    if (if_nametoindex(port.bridge))
        return port.vlan ? vlan_check(&port, why, why_size) : 0;
    snprintf(why, why_size, "there is no bridge %s", port.bridge);
    return -ENODEV;
}

json_t *
zones_links(const struct agent *agent)
{
    return agent->zones ? agent->zones->links : NULL;
}

/* The list of links may be old, so the kernel confirms that a bridge is missing. */
static bool
is_bridge_down(const struct zones *zones, const char *bridge)
{
    if (json_is_false(json_object_get(zones->uplinks, bridge)))
        return true;
    return !json_object_get(zones->links, bridge) && !if_nametoindex(bridge);
}

bool
zones_is_cut_off(struct agent *agent, const char *zone, const struct guest_conf *conf,
                 struct tap_port *ret_port)
{
    const struct zones *zones = agent->zones;
    if (!zones || !zones->links)
        return false;

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        char why[ZONES_WHY_SIZE];
        if (!conf->nics[n].present)
            continue;

        int error = zones_find_network(agent, zone, conf->nics[n].network, ret_port, why,
                                       sizeof why);
        if (!error && is_bridge_down(zones, ret_port->bridge))
            return true;
    }
    return false;
}

struct uplink_count
zones_count_uplinks(struct agent *agent, const char *zone, const struct guest_conf *conf)
{
    const struct zones *zones = agent->zones;
    struct uplink_count count = {};

    for (unsigned n = 0; zones && zones->links && n < GUEST_NICS_MAX; n++) {
        char why[ZONES_WHY_SIZE];
        struct tap_port port;
        if (!conf->nics[n].present ||
            zones_find_network(agent, zone, conf->nics[n].network, &port, why, sizeof why))
            continue;

        if (is_bridge_down(zones, port.bridge))
            count.down++;
        else if (json_flag(zones->uplinks, port.bridge))
            count.up++;
    }
    return count;
}

/* --- addresses -------------------------------------------------------------------------------- */

static json_t *
own_addresses(const struct zones *zones)
{
    const struct roster_host *self = zones->agent->host.self;
    json_t *networks = all_networks(zones->agent), *addresses = json_object(), *network;
    char name[NETWORK_KEY_SIZE];
    const char *key;
    json_object_foreach(networks, key, network) {
        const char *zone = json_str(network, "zone"), *role = json_str(network, "role");
        const char *address = wiring_address(zones->links, json_str(network, "subnet"));
        if (address && self && roster_zones_have(&self->zones, zone) && strcmp(role, "guests") != 0)
            json_object_set_new(addresses, network_key(zone, role, name), json_string(address));
    }
    json_decref(networks);
    return addresses;
}

/* Returns the global addresses of all links, without their prefix lengths. */
static json_t *
all_ips(json_t *links)
{
    json_t *ips = json_array();
    json_t *link, *subnet;
    const char *name;
    size_t i;

    json_object_foreach(links, name, link) {
        json_array_foreach(json_object_get(link, "subnets"), i, subnet) {
            const char *text = json_string_value(subnet);
            if (json_array_size(ips) < REPORTED_IPS_MAX)
                json_array_append_new(ips, json_stringn(text, strcspn(text, "/")));
        }
    }
    return ips;
}

void
networks_add_report(struct zones *zones, json_t *report)
{
    json_object_set_new(report, "addresses", own_addresses(zones));
    json_object_set_new(report, "ips", all_ips(zones->links));
    json_object_set(report, "uplinks", zones->uplinks);
}

static bool
shares_zone(const struct roster_host *one, const struct roster_host *other)
{
    for (unsigned i = 0; i < one->zones.count; i++)
        if (roster_zones_have(&other->zones, one->zones.names[i]))
            return true;
    return !one->zones.count && !other->zones.count;
}

/* Zones have networks of their own, which may use the same addresses. */
void
networks_add_alarms(const struct zones *zones, json_t *status)
{
    const struct agent *agent = zones->agent;
    const struct roster_host *self = agent->host.self;
    json_auto_t *own = wiring_exposed_addresses(zones->links);
    const json_t *address;
    size_t i;

    for (size_t n = 0; self && agent->known && n < agent->known->host_count; n++) {
        const struct inventory_host *known = &agent->known->hosts[n];
        const struct roster_host *other = roster_find(agent->host.roster, known->name);
        if (!other || other == self || !known->reachable || !shares_zone(self, other))
            continue;

        json_array_foreach(own, i, address)
            if (json_array_has_text(known->reported.ips, json_string_value(address)))
                alarm_raise(status, ALARM_ADDRESS_SHARED, NULL, "address",
                            json_string_value(address), "other", other->name);
    }
}

/* Returns the address on the second link while only that link works. */
static const char *
roster_address(const struct agent *agent, const struct roster_host *host)
{
    const struct roster *roster = agent->host.roster;
    if (!agent->ping || !host->address[1][0])
        return host->address[0];

    /* This host's own links are judged by its pings of all the hosts. */
    for (unsigned i = 0; i < roster->host_count; i++) {
        struct ping_status ping;
        if (host != agent->host.self && host != &roster->hosts[i])
            continue;
        if (ping_status(agent->ping, roster->hosts[i].name, &ping) && ping.link_down[0] &&
            !ping.link_down[1])
            return host->address[1];
    }
    return host->address[0];
}

const char *
zones_address(struct agent *agent, const char *name, const char *zone, const char *role)
{
    const struct roster_host *host = roster_find(agent->host.roster, name);
    char key[NETWORK_KEY_SIZE];
    if (!host)
        return NULL;

    const struct inventory_host *known = inventory_table_host(inventory_table(agent->inventory),
                                                              name);
    const char *address = rpc_args_text(known ? known->reported.addresses : NULL,
                                        network_key(zone, role, key));
    return address && roster_address_good(address, NULL) ? address : roster_address(agent, host);
}

/* --- links ------------------------------------------------------------------------------------ */

static void
watch_links(void *arg)
{
    struct watch *watch = arg;
    watch->links = links_list();
    shape_sweep(watch->links);
}

static void
drop_watch(void *arg)
{
    struct watch *watch = arg;
    json_decref(watch->links);
    free(watch);
}

static void
watched(void *arg)
{
    struct watch *watch = arg;
    struct zones *zones = watch->zones;
    zones->watching = false;
    if (watch->links) {
        json_decref(zones->links);
        zones->links = json_incref(watch->links);
        json_auto_t *before = zones->uplinks;
        zones->uplinks = wiring_uplinks(zones->links, before);
    }
    drop_watch(watch);
}

void
networks_tick(struct zones *zones)
{
    if (zones->watching || zones->ticks++ % WATCH_TICKS)
        return;

    struct watch *watch = calloc(1, sizeof *watch);
    if (!watch)
        return;
    watch->zones = zones;
    zones->watching = !worker_submit(zones->watcher, watch_links, watched, drop_watch, watch);
    if (!zones->watching)
        free(watch);
}

json_t *
networks_findings(struct zones *zones, const json_t *links)
{
    json_t *networks = all_networks(zones->agent);
    json_t *findings = wiring_check(links, networks, zones->agent->host.self);
    json_decref(networks);
    return findings;
}

/* --- verbs ------------------------------------------------------------------------------------ */

static void
on_list(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    json_t *networks = all_networks(agent), *list = json_array(), *network;
    const char *key;
    (void)args;

    json_object_foreach(networks, key, network) {
        /* Every host reaches the zone "", but only a manager reaches an unknown one. */
        const char *zone = json_str(network, "zone");
        if (zones_reaches(agent, agent->host.name, *zone ? zone : NULL))
            json_array_append(list, network);
    }
    json_decref(networks);
    rpc_request_result(request, list);
}

/* Stores 'network', or deletes it. */
static void
commit(struct agent *agent, struct rpc_request *request, json_t *network, bool adds)
{
    const char *zone = json_str(network, "zone"), *name = json_str(network, "name");
    char key[NETWORK_KEY_SIZE];
    int error = settings_set(agent->settings, ZONES_NETWORKS, network_key(zone, name, key),
                             adds ? json_incref(network) : NULL);
    if (error) {
        rpc_request_error(request, error, "%s", settings_strerror(error));
        return;
    }

    agent_event(agent, adds ? EVENT_NETWORK_ADDED : EVENT_NETWORK_REMOVED, json_copy(network));
    if (adds)
        confirm_setting(agent, request, ZONES_NETWORKS, key, "network", json_incref(network));
    else
        rpc_request_result(request, json_incref(network));
}

/* The zone may be left out if this host is in only one. */
static int
find_zone(struct agent *agent, const json_t *args, const char **ret_zone, char *why,
          size_t why_size)
{
    int error = zones_check_manager(agent, why, why_size);
    *ret_zone = rpc_args_text(args, "zone");
    if (error || *ret_zone)
        return error;

    *ret_zone = agent->host.self->zones.names[0];
    if (agent->host.self->zones.count != 1) {
        snprintf(why, why_size, "this host is in several zones: choose one with --zone");
        return -EINVAL;
    }
    return 0;
}

static void
on_add(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *role = rpc_args_text(args, "role"), *zone;
    char why[ZONES_WHY_SIZE];
    int error = find_zone(agent, args, &zone, why, sizeof why);

    json_t *networks = all_networks(agent);
    json_t *network =
        json_pack("{s:s, s:s?, s:s, s:s*, s:O*, s:s*}", "name", json_str(args, "name"), "zone",
                  zone, "role", role ? role : "guests", "bridge", rpc_args_text(args, "bridge"),
                  "vlan", json_object_get(args, "vlan"), "subnet", rpc_args_text(args, "subnet"));

    if (!error)
        error = network_check(networks, agent->host.roster, network, why, sizeof why);
    if (error)
        rpc_request_error(request, error, "%s", why);
    else
        commit(agent, request, network, true);

    json_decref(network);
    json_decref(networks);
}

/* Returns the name of a running guest on the network, or NULL.  Hosts report the MAC addresses in
 * use as { "ZONE/NETWORK/MAC": "VOLUME/GUEST" }. */
static const char *
find_user(struct agent *agent, const char *key)
{
    const struct inventory_table *table = inventory_table(agent->inventory);
    size_t length = strlen(key);
    const char *mac;
    json_t *user;
    for (size_t i = 0; i < table->host_count; i++) {
        json_object_foreach(table->hosts[i].reported.macs, mac, user) {
            const char *slash = json_is_string(user) ? strchr(json_string_value(user), '/') : NULL;
            if (slash && strncmp(mac, key, length) == 0 && mac[length] == '/')
                return slash + 1;
        }
    }
    return NULL;
}

static void
on_remove(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = data;
    const char *name = json_str(args, "name");
    const char *zone;
    char why[ZONES_WHY_SIZE], key[NETWORK_KEY_SIZE];
    int error = find_zone(agent, args, &zone, why, sizeof why);
    if (error) {
        rpc_request_error(request, error, "%s", why);
        return;
    }

    json_t *network =
        json_incref(settings_get(agent->settings, ZONES_NETWORKS, network_key(zone, name, key)));
    const char *user = network && !json_flag(args, "force") ? find_user(agent, key) : NULL;
    if (!network)
        rpc_request_error(request, -ENOENT, "zone %.64s has no network %.64s", zone, name);
    else if (user)
        rpc_request_error(request, BOT_EREFUSED,
                          "guest %s is running on network %s and could not "
                          "be restarted or migrated without it; use --force",
                          user, name);
    else
        commit(agent, request, network, false);
    json_decref(network);
}

int
networks_open(struct zones *zones)
{
    struct agent *agent = zones->agent;
    zones->links = links_list();
    int error = worker_open(agent->loop, &zones->watcher);
    if (error)
        return error;

    error = rpc_verbs_add(agent->verbs, "network.list", on_list, agent);
    if (error)
        return error;
    error = bridges_add_verbs(agent);
    if (error)
        return error;
    error = rpc_verbs_add(agent->verbs, "network.add", on_add, agent);
    if (error)
        return error;
    return rpc_verbs_add(agent->verbs, "network.remove", on_remove, agent);
}
