/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The CPU models and machine types that all hosts of a zone have.  Hosts report their offers to the
 * inventory.  The last offer of each is kept in the state directory, so that a host that is down,
 * or not yet heard after a start, still counts.
 */
#ifndef BOTELLA_DAEMON_INVENTORY_ZONE_HARDWARE_H
#define BOTELLA_DAEMON_INVENTORY_ZONE_HARDWARE_H

#include "daemon/agent.h"
#include "hypervisor/qemu/qemu_offer.h"

/* Stores the offers in 'table' if they are news. */
void zone_hardware_keep(struct agent *agent, const struct inventory_table *table);

/* What the hosts of 'zone' ("": of the cluster) have in common for a guest of level 'hardware';
 * 0 stands for that of a new guest. */
void zone_hardware_choose(struct agent *agent, const char *zone, uint64_t hardware,
                          struct qemu_zone *ret_zone);
/* Returns the keys of a new guest (guest_level.h). */
json_t *zone_hardware_level(struct agent *agent, const char *zone);
/* This host's last offer, borrowed, or NULL. */
json_t *zone_hardware_last_offer(struct agent *agent);
/* At start-up: reads what zone_hardware_keep() has stored. */
void zone_hardware_load(struct agent *agent);

#endif
