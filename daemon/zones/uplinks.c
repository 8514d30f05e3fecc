/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/zones/uplinks.h"

#include "base/json_member.h"
#include "daemon/settings/settings.h"
#include "daemon/state/view.h"
#include "daemon/zones/zones.h"
#include "hypervisor/guest.h"

#include <stdio.h>

#define LATCH_AFTER_MS 90000

bool
uplinks_zone_stays(const struct agent *agent, const char *zone)
{
    return *zone && json_flag(settings_get(agent->settings, UPLINKS_SECTION, zone), "stay");
}

bool
uplinks_spares_standby(struct agent *agent, const char *host, uint64_t cut_off_ms)
{
    const char *zones[ROSTER_ZONES_MAX + 1];
    return cut_off_ms < LATCH_AFTER_MS && zones_served(agent, host, zones) > 1;
}

bool
uplinks_has_link(const struct inventory_host *host, const char *volume, const char *bridge)
{
    return host && host->reachable && !host->reported.maintenance &&
           inventory_host_reads(host, volume) && json_flag(host->reported.uplinks, bridge);
}

static bool
has_failed_uplink(json_t *uplinks)
{
    const char *bridge;
    json_t *works;
    json_object_foreach(uplinks, bridge, works)
        if (json_is_false(works))
            return true;
    return false;
}

bool
uplinks_is_cut_off(struct agent *agent, const char *name, const json_t *spec)
{
    const struct inventory_host *host = inventory_table_host(agent->known, name);
    const json_t *network;
    size_t i;

    /* The plan asks about every guest each second, and finding a network takes longer. */
    if (!host || !has_failed_uplink(host->reported.uplinks))
        return false;

    json_array_foreach(json_object_get(spec, "networks"), i, network) {
        struct tap_port port;
        char why[GUEST_WHY_SIZE];
        if (!json_is_string(network))
            continue;

        int error = zones_find_network(agent, json_str(spec, "zone"), json_string_value(network),
                                       &port, why, sizeof why);
        if (!error && json_is_false(json_object_get(host->reported.uplinks, port.bridge)))
            return true;
    }
    return false;
}

int
uplinks_check(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
              char *why, size_t why_size)
{
    const struct inventory_table *table = agent->known;
    struct tap_port port;
    if (!zones_is_cut_off(agent, volume->zone, conf, &port))
        return 0;

    const struct inventory_entry *entry = inventory_table_find(table, volume->uuid, conf->name);
    const char *source = entry ? inventory_owner(table, entry) : NULL;
    if (!source ||
        !uplinks_has_link(inventory_table_host(table, source), volume->uuid, port.bridge))
        return 0;

    snprintf(why, why_size, "the uplink of bridge %s is down on host %s; host %s has the link",
             port.bridge, table->self, source);
    return BOT_EREFUSED;
}

int
uplinks_check_mtus(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                   const unsigned mtus[GUEST_NICS_MAX], char *why, size_t why_size)
{
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        const struct guest_nic *nic = &conf->nics[n];
        struct tap_port port;
        if (!nic->present ||
            zones_find_network(agent, volume->zone, nic->network, &port, why, why_size))
            continue;

        unsigned mtu = tap_link_mtu(port.bridge);
        if (mtu && mtu < mtus[n]) {
            snprintf(why, why_size,
                     "nic.%u has MTU %u, but bridge %s has MTU %u on host %s; give it the same "
                     "MTU on both hosts",
                     n, mtus[n], port.bridge, mtu, agent->host.name);
            return BOT_EREFUSED;
        }
    }
    return 0;
}
