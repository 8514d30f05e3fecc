/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Membership without corosync, within one process: for tests. */
#ifndef BOTELLA_TESTS_CLUSTER_MEMBERSHIP_LOOPBACK_H
#define BOTELLA_TESTS_CLUSTER_MEMBERSHIP_LOOPBACK_H

#include "cluster/membership.h"

/* What all nodes of a test share. */
struct loopback_bus;
struct loopback_bus *loopback_bus_new(void);
/* When nobody is on it any more. */
void loopback_bus_free(struct loopback_bus *bus);

/* Node 'id' on 'bus', to be given as membership_config.driver. */
struct loopback_node {
    struct loopback_bus *bus;
    uint32_t id;
};

extern const struct membership_ops membership_loopback;

/* The "corosync" of node 'id' dies ('up' false) or comes back. */
void loopback_set(struct loopback_bus *bus, uint32_t id, bool up);

#endif
