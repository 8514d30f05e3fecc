/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Access ports on a bridge that filters VLANs. */
#ifndef BOTELLA_HYPERVISOR_NET_VLAN_H
#define BOTELLA_HYPERVISOR_NET_VLAN_H

#include "hypervisor/net/tap.h"

/* Returns 0 if the bridge of 'port' filters VLANs, else -EOPNOTSUPP with 'why'. */
int vlan_check(const struct tap_port *port, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Makes 'tap', a new port of the bridge, an untagged member of the VLAN of 'port' and of no other.
 * Returns 0, or a negative error with 'why'. */
int vlan_assign(const char *tap, const struct tap_port *port, char *why,
                size_t why_size) BOT_CHECK_RESULT;

#endif
