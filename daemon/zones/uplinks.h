/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps guests away from a host whose guest uplink is down, while another host has the link. */
#ifndef BOTELLA_DAEMON_ZONES_UPLINKS_H
#define BOTELLA_DAEMON_ZONES_UPLINKS_H

#include "daemon/agent.h"
#include "hypervisor/conf/guest_conf.h"

struct inventory_host;

/* Whether 'host' (may be NULL) could take a guest of 'volume' that needs the uplink of 'bridge'. */
bool uplinks_has_link(const struct inventory_host *host, const char *volume, const char *bridge);
/* Returns 0, or BOT_EREFUSED with 'why' if the guest must not be placed on this host. */
int uplinks_check(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                  char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
