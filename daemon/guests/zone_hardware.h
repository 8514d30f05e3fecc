/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The CPU models and machine types that all hosts of a zone have.  Hosts report their offers to the
 * inventory.  The last offer of each is kept in the state directory, so that a host that is down,
 * or not yet heard after a start, still counts.
 */
#ifndef BOTELLA_DAEMON_GUESTS_ZONE_HARDWARE_H
#define BOTELLA_DAEMON_GUESTS_ZONE_HARDWARE_H

#include "daemon/agent.h"
#include "hypervisor/qemu/qemu_offer.h"

/* Stores the offers in 'table' if they are news. */
void zone_hardware_keep(struct agent *agent, const struct inventory_table *table);

/* What the hosts of 'zone' ("": of the cluster) have in common. */
void zone_hardware_choose(struct agent *agent, const char *zone, struct qemu_zone *ret_zone);

#endif
