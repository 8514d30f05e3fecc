/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for zones and their networks. */
#include "api/verbs.h"

#define NETWORK_ARG ARG("name", "NETWORK", "name of the network")
#define ZONE_OPTION OPTION("zone", "ZONE", "its zone (default: that of this host)")

/* clang-format off */
const struct api_verb api_zones_verbs[] = {
    {
        .noun = "zone",
        .name = "report",
        .call = "zone.report",
        .summary = "show hosts, guests, space and functions per zone",
        .help = "The functions of a zone are the tags of its guests.",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .params = { CLIENT_SWITCH("csv", "print comma-separated values; sizes are in bytes") },
        .result = OBJECT(
            KEY("zones", "for each zone", ARRAY(&shape_zone_report))),
    },
    {
        .noun = "zone",
        .name = "check",
        .call = "zone.check",
        .summary = "find hosts that see a LUN of another zone, and network faults",
        .help = "Each host reads the superblocks of its block devices and of the LUNs at its\n"
                "iSCSI portals.  It fails on an error, or if a host does not respond.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_ALL,
        .result = OBJECT(
            KEY("findings", "the findings of all hosts", ARRAY(&shape_finding)),
            INCLUDE(shape_merged)),
    },
    {
        .noun = "zone",
        .name = "release",
        .call = "zone.release",
        .summary = "let a standby serve any of its zones again",
        .help = "A standby of several zones serves only the zone of its first guest until it\n"
                "is released.  Migrate or stop its guests first.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_HOST,
        .route = API_ROUTE_HOST,
        .flags = API_MUTATES,
        .params = { HOST_ARG },
        .result = OBJECT(
            KEY("host", "name of the standby", STRING),
            KEY("released", "the zone that it served", NULLABLE(STRING))),
    },
    {
        .noun = "zone",
        .name = "manager",
        .call = "zone.manager",
        .summary = "let a host list and command all zones, or only its own",
        .help = "The host with the CA and hosts that are in every zone are always managers.\n"
                "Root on a manager controls the whole cluster.  Run this on a manager.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES,
        .params = {
            ARG("name", "HOST", "name or UUID of the host"),
            { "mode", API_TEXT, API_ARG | API_REQUIRED | API_CLIENT, "on|off", "the new mode" },
            { "on", API_BOOL, .help = "true: on; false or absent: off" },
        },
        .result = OBJECT(
            KEY("host", "name of the host", STRING),
            KEY("manager", "it manages all zones now", BOOLEAN),
            KEY("appointed", "it has been appointed to do so", BOOLEAN)),
    },
    {
        .noun = "zone",
        .name = "uplink",
        .call = "zone.uplink",
        .summary = "show or set whether guests leave a host whose uplink is down",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES,
        .params = {
            ARG("zone", "ZONE", "name of the zone"),
            OPTIONAL_ARG("mode", "MODE", "migrate (the default) or stay"),
        },
        .result = OBJECT(
            KEY("zone", "name of the zone", STRING),
            KEY("mode", "what its guests do", ENUM("migrate", "stay"))),
    },
    {
        .noun = "network",
        .name = "ls",
        .call = "network.list",
        .summary = "list the named networks",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_FILTERS,
        .items = { API_ITEMS_IN_ZONES },
        .params = { PAGE_OPTIONS },
        .result = ARRAY(&shape_network),
        .list = LIST(NULL, { "zone", "name" }),
    },
    {
        .noun = "network",
        .name = "choices",
        .call = "network.choices",
        .summary = "list the networks and bridges that guests can use",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_FILTERS,
        .items = { API_ITEMS_IN_ZONES },
        .params = { PAGE_OPTIONS },
        .result = ARRAY(OBJECT(
            KEY("zone", "the guests' zone; empty for volumes without one", STRING),
            KEY("name", "the value for nic.N.network", STRING),
            KEY("bridge", "its bridge; the same as the name unless it is a named network", STRING),
            KEY("missing", "the zone's hosts that lack that bridge", ARRAY(STRING)),
            INCLUDE(shape_paged))),
        .list = LIST(NULL, { "zone", "name" }),
    },
    {
        .noun = "network",
        .name = "add",
        .call = "network.add",
        .summary = "name a bridge or VLAN, and give it to a zone",
        .help = "Each host of the zone needs the bridge: see `botella interface add`.\n"
                "`botella zone check` shows what is missing.  Run this on a manager.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES,
        .warns = API_WARN_BRIDGE,
        .params = {
            NETWORK_ARG,
            ZONE_OPTION,
            OPTION("role", "ROLE", "guests (default), management, migration or backup"),
            OPTION("bridge", "BRIDGE", "its bridge on every host of the zone"),
            { "vlan", API_INT, API_OPTION, "ID", "its VLAN on that bridge, which filters VLANs",
              .min = 1, .max = 4094 },
            OPTION("subnet", "SUBNET", "where hosts have their addresses, such as 10.0.5.0/24"),
        },
        .result = &shape_network,
    },
    {
        .noun = "network",
        .name = "remove",
        .call = "network.remove",
        .summary = "remove the name of a network",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_LOCAL,
        .flags = API_MUTATES,
        .params = {
            NETWORK_ARG,
            ZONE_OPTION,
            SWITCH("force", "even if running guests use it; they stay connected"),
        },
        .result = &shape_network,
    },
    { 0 },
};
/* clang-format on */
