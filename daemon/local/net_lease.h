/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The network lease on this host, as botellad sees it: the gate (hypervisor/net/netgate.h), what the volumes' daemons say of their
 * side of it, and what people are told.
 *
 * botella.conf: network-lease = on        guests are bound to it where it can be had; where not, that is an alarm (default)
 *                               required  and guests with a network interface are neither started nor taken where not
 *                               off       none; a table that is left is removed
 */
#ifndef BOTELLA_DAEMON_LOCAL_NET_LEASE_H
#define BOTELLA_DAEMON_LOCAL_NET_LEASE_H

#include "daemon/agent.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/net/netgate.h"
#include "migrate/volumes.h"

struct net_lease;

int net_lease_open(struct agent *agent, struct net_lease **ret_lease) BOT_CHECK_RESULT;
/* After the guests were let go of.  NULL is fine. */
void net_lease_close(struct net_lease *lease);

/* For guest_host_config; NULL if it is off. */
struct netgate *net_lease_gate(struct net_lease *lease);

/* A volume was mounted, or its daemon says otherwise than before (event "net_lease"). */
void net_lease_volume(struct net_lease *lease, const struct volume *volume);
/* Its daemon has ended. */
void net_lease_volume_gone(struct net_lease *lease, const struct volume *volume);
/* Guests of an earlier botellad have been taken over. */
void net_lease_settled(struct net_lease *lease);

/* May a guest with 'conf' run here on 'volume'?  0, or BOT_EREFUSED with 'why': it is required and cannot be had. */
int net_lease_allows(struct net_lease *lease, const struct volume *volume, const struct guest_conf *conf, char *why,
                     size_t why_size) BOT_CHECK_RESULT;

/* Adds "net_lease" and alarms. */
void net_lease_status(struct net_lease *lease, json_t *status);

#endif
