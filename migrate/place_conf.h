/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What place.h has to know of a guest, from its definition. */
#ifndef BOTELLA_MIGRATE_PLACE_CONF_H
#define BOTELLA_MIGRATE_PLACE_CONF_H

#include "hypervisor/conf/guest_conf.h"
#include "migrate/place.h"

#define PLACE_HOSTS_MAX 16      /* in a guest's failover.hosts; what comes after them is left out */

/* The names in a guest's failover.hosts. */
struct place_names {
    char text[GUEST_TEXT_SIZE];
    const char *list[PLACE_HOSTS_MAX + 1];      /* into 'text'; NULL-terminated */
};

/* Returns the list for place_guest.hosts, which points into 'names'; NULL if 'hosts' is empty. */
const char *const *place_split(const char *hosts, struct place_names *names);

#endif
