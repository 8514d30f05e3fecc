/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hosts in a status. */
#ifndef BOTELLA_API_HOSTS_H
#define BOTELLA_API_HOSTS_H

#include <jansson.h>

/* Adds failover's assessment to each host of a status: "state", "state_since_ms", "quarantined",
 * "quarantined_ms", "deaths_in_hour" and "maintenance". */
void api_join_host_states(json_t *status);

#endif
