/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/net/vlan.h"

#include "base/table.h"
#include "hypervisor/net/links.h"
#include "hypervisor/net/rtnl.h"

#include <errno.h>
#include <linux/if_bridge.h>
#include <stdio.h>

/* Adds 'tap' to 'vlan' (RTM_SETLINK), or removes it (RTM_DELLINK). */
static int
change(const char *tap, uint16_t type, unsigned vlan, uint16_t flags)
{
    union rtnl_request request;
    const struct bridge_vlan_info info = { .flags = flags, .vid = (uint16_t)vlan };
    struct nlmsghdr *header = rtnl_begin_link(&request, type, 0, AF_BRIDGE, if_nametoindex(tap));
    struct nlattr *nest = mnl_attr_nest_start(header, IFLA_AF_SPEC);
    mnl_attr_put(header, IFLA_BRIDGE_VLAN_INFO, sizeof info, &info);
    mnl_attr_nest_end(header, nest);
    return rtnl_talk(header, NULL, NULL);
}

static unsigned
bridge_setting(const struct tap_port *port, const char *key)
{
    json_t *bridge = links_get(port->bridge);
    unsigned value = (unsigned)json_number(bridge, key);
    json_decref(bridge);
    return value;
}

/* A bridge without filtering would accept the membership and ignore it. */
int
vlan_check(const struct tap_port *port, char *why, size_t why_size)
{
    if (bridge_setting(port, "vlan_filtering"))
        return 0;
    snprintf(why, why_size,
             "bridge %s does not filter VLANs, so VLAN %u cannot be kept apart: "
             "see botella zone bridge --vlans, or turn on its vlan_filtering",
             port->bridge, port->vlan);
    return -EOPNOTSUPP;
}

int
vlan_assign(const char *tap, const struct tap_port *port, char *why, size_t why_size)
{
    int error = vlan_check(port, why, why_size);
    if (error)
        return error;

    /* The bridge has made the new port a member of its default VLAN. */
    unsigned by_default = bridge_setting(port, "default_vlan");
    if (by_default)
        error = change(tap, RTM_DELLINK, by_default, 0);
    if (!error)
        error = change(tap, RTM_SETLINK, port->vlan,
                       BRIDGE_VLAN_INFO_PVID | BRIDGE_VLAN_INFO_UNTAGGED);
    if (error)
        snprintf(why, why_size, "cannot join VLAN %u on bridge %s: %s", port->vlan, port->bridge,
                 bot_strerror(error));
    return error;
}
