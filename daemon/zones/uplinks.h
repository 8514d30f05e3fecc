/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hosts whose guest uplink is down.  A guest starts there only if no other host can take it.  A
 * guest that has its link is not migrated there, unless its host is in maintenance.
 */
#ifndef BOTELLA_DAEMON_ZONES_UPLINKS_H
#define BOTELLA_DAEMON_ZONES_UPLINKS_H

#include "daemon/agent.h"
#include "hypervisor/conf/guest_conf.h"

#define UPLINKS_SECTION "uplinks" /* settings: { ZONE: { stay: true } } */

struct inventory_host;

/* Whether the guests of 'zone' are set to stay on a host that has lost their uplink. */
bool uplinks_zone_stays(const struct agent *agent, const char *zone);
/* Whether a guest that has been without its uplink for so long must not go to 'host' yet.  That is
 * a standby of several zones, which its first guest binds to one of them. */
bool uplinks_spares_standby(struct agent *agent, const char *host, uint64_t cut_off_ms);

/* Whether 'host' (may be NULL) could take a guest of 'volume' that needs the uplink of 'bridge'. */
bool uplinks_has_link(const struct inventory_host *host, const char *volume, const char *bridge);
/* Whether 'host' reports that the uplink of a network of 'spec' (migrate/placing.h) is down. */
bool uplinks_is_cut_off(struct agent *agent, const char *host, const json_t *spec);
/* Returns 0, or BOT_EREFUSED with 'why' if the guest must not be migrated to this host. */
int uplinks_check(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                  char *why, size_t why_size) BOT_CHECK_RESULT;

/* Returns 0, or BOT_EREFUSED with 'why' if a bridge here would drop frames that a running guest may
 * send.  'mtus' are as in struct qemu_config. */
int uplinks_check_mtus(struct agent *agent, const struct volume *volume,
                       const struct guest_conf *conf, const unsigned mtus[GUEST_NICS_MAX],
                       char *why, size_t why_size);

#endif
