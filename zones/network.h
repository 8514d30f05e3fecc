/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Named networks.  Each belongs to a zone and has a role; guests attach only to those of their own
 * zone with the role "guests".  A name that no network has is a bridge.  Pure functions.
 *
 * 'networks' is { "ZONE/NAME": { zone, name, role, bridge?, vlan?, subnet? } }.
 */
#ifndef BOTELLA_ZONES_NETWORK_H
#define BOTELLA_ZONES_NETWORK_H

#include "cluster/roster.h"
#include "hypervisor/net/tap.h"

#include <jansson.h>

#define NETWORK_KEY_SIZE (2 * ROSTER_NAME_SIZE)
#define NETWORK_VLAN_MAX 4094

/* Writes "ZONE/NAME" into 'to'; returns 'to'. */
const char *network_key(const char *zone, const char *name, char to[NETWORK_KEY_SIZE]);

/* Whether 'network' is valid and may be added to 'networks'.  Returns 0, or -EINVAL, -ENOENT (the
 * zone), -EEXIST or BOT_EZONE with 'why'. */
int network_check(const json_t *networks, const struct roster *roster, const json_t *network,
                  char *why, size_t why_size) BOT_CHECK_RESULT;

/* Finds where a guest of 'zone' ("": none) with nic.N.network = 'name' is attached on a host that
 * is in 'zones'.  Returns 0, or BOT_EZONE or -ENODEV with 'why'. */
int network_resolve(const json_t *networks, const struct roster_zones *zones, const char *zone,
                    const char *name, struct tap_port *ret_port, char *why,
                    size_t why_size) BOT_CHECK_RESULT;

/* Returns the zone's network with 'role', which is not "guests"; or NULL. */
const json_t *network_with_role(const json_t *networks, const char *zone, const char *role);

#endif
