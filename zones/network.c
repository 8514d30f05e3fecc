/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "zones/network.h"

#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/subnet.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

__attribute__((format(printf, 4, 5))) static int
refuse(int error, char *why, size_t why_size, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(why, why_size, format, list);
    va_end(list);
    return error;
}

const char *
network_key(const char *zone, const char *name, char to[NETWORK_KEY_SIZE])
{
    snprintf(to, NETWORK_KEY_SIZE, "%.63s/%.63s", zone, name);
    return to;
}

const json_t *
network_with_role(const json_t *networks, const char *zone, const char *role)
{
    const char *key;
    json_t *network;
    json_object_foreach((json_t *)networks, key, network)
        if (json_says(network, "zone", zone) && json_says(network, "role", role))
            return network;
    return NULL;
}

static int
check_form(const json_t *network, char *why, size_t why_size)
{
    const char *bridge = json_string_value(json_object_get(network, "bridge"));
    const char *text = json_string_value(json_object_get(network, "subnet"));
    long long vlan = json_number(network, "vlan");
    bool for_guests = json_says(network, "role", "guests");
    struct subnet subnet;
    if (text_check_name(json_str(network, "name")))
        return refuse(-EINVAL, why, why_size, "a network name has 1 to 63 of A-Z a-z 0-9 . _ -");
    if (!for_guests && !json_says(network, "role", "management") &&
        !json_says(network, "role", "migration") && !json_says(network, "role", "backup"))
        return refuse(-EINVAL, why, why_size,
                      "the role must be guests, management, migration or backup");
    if (bridge && (text_check_name(bridge) || strlen(bridge) >= IFNAMSIZ))
        return refuse(-EINVAL, why, why_size, "a bridge name has 1 to 15 of A-Z a-z 0-9 . _ -");
    if (vlan < 0 || vlan > NETWORK_VLAN_MAX)
        return refuse(-EINVAL, why, why_size, "a VLAN id is from 1 to %d", NETWORK_VLAN_MAX);
    if (!bridge && (for_guests || vlan))
        return refuse(-EINVAL, why, why_size, "%s needs --bridge",
                      vlan ? "--vlan" : "a network for guests");
    if (text && subnet_parse(text, &subnet))
        return refuse(-EINVAL, why, why_size, "\"%.64s\" is not a subnet such as 10.0.5.0/24",
                      text);
    if (!text && !for_guests)
        return refuse(-EINVAL, why, why_size,
                      "a %s network needs --subnet, by which each host "
                      "finds its address",
                      json_text(network, "role"));
    return 0;
}

/* Returns a host that is in both zones, or NULL. */
static const char *
common_host(const struct roster *roster, const char *a, const char *b)
{
    for (unsigned i = 0; i < roster->host_count; i++)
        if (roster_zones_have(&roster->hosts[i].zones, a) &&
            roster_zones_have(&roster->hosts[i].zones, b))
            return roster->hosts[i].name;
    return NULL;
}

/* Whether guests on 'network' must not share a segment with 'other'. */
static bool
conflicts(const json_t *network, const json_t *other)
{
    bool guests = json_says(network, "role", "guests");
    bool other_guests = json_says(other, "role", "guests");
    return guests != other_guests ||
           (guests && !json_says(other, "zone", json_str(network, "zone")));
}

int
network_check(const json_t *networks, const struct roster *roster, const json_t *network, char *why,
              size_t why_size)
{
    const char *zone = json_str(network, "zone"), *role = json_str(network, "role"), *key;
    char own_key[NETWORK_KEY_SIZE];
    json_t *other;
    int error = check_form(network, why, why_size);
    if (error)
        return error;
    if (!common_host(roster, zone, zone))
        return refuse(-ENOENT, why, why_size, "no host belongs to zone %.64s", text_or_dash(zone));
    if (json_object_get(networks, network_key(zone, json_str(network, "name"), own_key)))
        return refuse(-EEXIST, why, why_size, "zone %s already has a network %s", zone,
                      json_text(network, "name"));
    const json_t *same = strcmp(role, "guests") ? network_with_role(networks, zone, role) : NULL;
    if (same)
        return refuse(-EEXIST, why, why_size, "zone %s already has the %s network %s", zone, role,
                      json_text(same, "name"));
    json_object_foreach((json_t *)networks, key, other) {
        const char *host = common_host(roster, zone, json_str(other, "zone"));
        if (host && json_says(other, "bridge", json_str(network, "bridge")) &&
            json_number(other, "vlan") == json_number(network, "vlan") && conflicts(network, other))
            return refuse(BOT_EZONE, why, why_size,
                          "on host %s it would be the same segment as the %s network %s of zone "
                          "%s: use another bridge or VLAN",
                          host, json_text(other, "role"), json_text(other, "name"),
                          json_text(other, "zone"));
    }
    return 0;
}

static bool
is_usable(const json_t *network, const char *zone)
{
    return json_says(network, "zone", zone) && json_says(network, "role", "guests");
}

static int
refuse_network(const json_t *network, const char *what, const char *name, char *why,
               size_t why_size)
{
    return refuse(BOT_EZONE, why, why_size,
                  "%s %s belongs to the %s network %s of zone %s; see botella network ls", what,
                  name, json_text(network, "role"), json_text(network, "name"),
                  json_text(network, "zone"));
}

static int
set_port(struct tap_port *port, const char *bridge, long long vlan, char *why, size_t why_size)
{
    if (strlen(bridge) >= sizeof port->bridge || vlan < 0 || vlan > NETWORK_VLAN_MAX)
        return refuse(-ENODEV, why, why_size, "there is no network or bridge %.64s", bridge);
    *port = (struct tap_port){ .vlan = (unsigned)vlan };
    text_copy(port->bridge, bridge);
    return 0;
}

int
network_resolve(const json_t *networks, const struct roster_zones *zones, const char *zone,
                const char *name, struct tap_port *ret_port, char *why, size_t why_size)
{
    char own_key[NETWORK_KEY_SIZE];
    const json_t *own = json_object_get(networks, network_key(zone, name, own_key)), *taken = NULL;
    const char *key;
    json_t *network;
    if (own && !is_usable(own, zone))
        return refuse_network(own, "the name", name, why, why_size);
    if (own)
        return set_port(ret_port, json_str(own, "bridge"), json_number(own, "vlan"), why, why_size);
    /* Hosts of other zones may use the same names for other wires, so only this host's count. */
    json_object_foreach((json_t *)networks, key, network) {
        if (!roster_zones_have(zones, json_str(network, "zone")))
            continue;
        bool on_bridge = json_says(network, "bridge", name);
        if (on_bridge && is_usable(network, zone) && !json_number(network, "vlan"))
            return set_port(ret_port, name, 0, why, why_size);
        /* A bare name is the untagged segment; another zone's trunk is closed as a whole. */
        bool closes = !json_says(network, "zone", zone) || !json_number(network, "vlan");
        if ((on_bridge && closes && !is_usable(network, zone)) || json_says(network, "name", name))
            taken = network;
    }
    if (taken)
        return refuse_network(taken, json_says(taken, "name", name) ? "the name" : "bridge", name,
                              why, why_size);
    return set_port(ret_port, name, 0, why, why_size);
}
