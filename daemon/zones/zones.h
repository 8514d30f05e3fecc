/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Zones in botellad: the standby's latch, named networks, and the policy for guests.
 * The rules are in zones/.  For the loop only; docs/guide/zones.md describes the behaviour.
 */
#ifndef BOTELLA_DAEMON_ZONES_ZONES_H
#define BOTELLA_DAEMON_ZONES_ZONES_H

#include "daemon/agent.h"
#include "daemon/peers/reach.h"
#include "hypervisor/net/tap.h"

#define ZONES_NETWORKS "networks" /* settings: as in zones/network.h */

struct api_verb;
struct guest_conf;
struct guest_confinement;
struct guest_host;
struct runner;

/* --- latch.c: a standby of several zones serves that of its first guest, until it is released - */

/* This host's guests; NULL before they are closed. */
void zones_attach(struct agent *agent, struct guest_host *guests);
/* A guest has changed its state: this may latch the host. */
void zones_guests_changed(struct agent *agent);
/* Returns the zone to which 'host' is latched, or NULL. */
const char *zones_serving(struct agent *agent, const char *host);
/* Lists the zones whose guests 'host' may take now, ended by NULL.  Returns how many. */
unsigned zones_served(struct agent *agent, const char *host,
                      const char *ret_zones[ROSTER_ZONES_MAX + 1]);
/* Whether this host is in several zones and not latched. */
bool zones_is_spare(struct agent *agent);
/* Test copies latch no host.  Returns the zone of one that runs here and is not of 'zone', or NULL.
 */
const char *zones_foreign_copy(struct agent *agent, const char *zone);
/* Returns 0, BOT_EREFUSED while guests run here, or an error of the disk; with 'why'. */
int zones_release(struct agent *agent, char *why, size_t why_size) BOT_CHECK_RESULT;

/* --- crossing.c: each returns 0, or BOT_EZONE or another error with 'why' --------------------- */

/* Whether a guest on 'volume' may run here: its zone, the latch, its networks, the policy. */
int zones_may_run(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                  char *why, size_t why_size) BOT_CHECK_RESULT;
/* Whether the policy also lets it run with the unfinished disks of a live restore. */
int zones_may_restore(struct agent *agent, const struct volume *volume,
                      const struct guest_conf *conf, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Whether a call that is about to run here names volumes and 'paths' (taken over) of one zone only.
 * 'callback' gets the answer, at once unless symbolic links must be followed on 'runner'. */
void zones_check_call(struct agent *agent, struct runner *runner, const struct api_verb *verb,
                      const json_t *args, json_t *paths, const struct rpc_callback *callback);

/* --- confine.c, review.c: guest-policy.conf(5) ------------------------------------------------ */

/* As guest_host_ops.confine. */
int zones_confine(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                  struct guest_confinement *ret) BOT_CHECK_RESULT;
bool zones_uses_landlock(struct agent *agent);
/* Sets the zone of a volume that has appeared; see ZONES_DISPUTED. */
void zones_set_zone(struct agent *agent, struct volume *volume);
/* On a restricted host, sets nosymfollow, nodev and nosuid on the volumes. */
void zones_seal_volumes(struct agent *agent);
/* Returns why this host would refuse the guest's files as it last read them, or NULL. */
const char *zones_refused_files(struct agent *agent, const struct volume *volume,
                                const char *guest);

/* --- networks.c ------------------------------------------------------------------------------- */

/* As network_resolve() for this host.  It does not check that the bridge exists. */
int zones_find_network(struct agent *agent, const char *zone, const char *network,
                       struct tap_port *ret_port, char *why, size_t why_size) BOT_CHECK_RESULT;
/* The same, and checks that this host has the bridge, with VLAN filtering if that is needed. */
int zones_check_network(struct agent *agent, const char *zone, const char *network, char *why,
                        size_t why_size) BOT_CHECK_RESULT;
/* Returns the address of 'host' on the zone's network with 'role'; without one, its address in the
 * roster on a link that works; NULL if there is no such host.  Copy it at once. */
const char *zones_address(struct agent *agent, const char *host, const char *zone,
                          const char *role);

/* Whether a NIC of the guest is on a bridge of this host whose uplink is down: that of 'ret_port'.
 */
bool zones_is_cut_off(struct agent *agent, const char *zone, const struct guest_conf *conf,
                      struct tap_port *ret_port);
/* A guest's NICs, by the uplinks of their bridges on this host.  An internal network has none. */
struct uplink_count {
    unsigned up, down;
};
struct uplink_count zones_count_uplinks(struct agent *agent, const char *zone,
                                        const struct guest_conf *conf);
/* Returns a recent links_list(), borrowed; or NULL. */
json_t *zones_links(const struct agent *agent);

/* --- recorded.c ------------------------------------------------------------------------------- */

/* Returns the cluster's zone if it has only one, also counting those without hosts; else NULL. */
const char *zones_sole(struct agent *agent);
/* Call this before the roster 'next', which has the new host 'name', comes into force. */
int zones_prepare_join(struct agent *agent, const struct roster *next,
                       const char *name) BOT_CHECK_RESULT;

#endif
