/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The roster with the CA's signature, which any host or volume can pass on.  The host with the CA
 * publishes the signature as a cluster setting.
 */
#ifndef BOTELLA_DAEMON_SETTINGS_SIGNED_ROSTER_H
#define BOTELLA_DAEMON_SETTINGS_SIGNED_ROSTER_H

#include "daemon/agent.h"

/* Returns { roster, signature } of the roster in force, borrowed; NULL if it is not signed yet. */
json_t *signed_roster_get(struct agent *agent);
/* Returns the roster of such an object, to be freed; NULL unless its signature is good. */
struct roster *signed_roster_open(const struct agent *agent, const json_t *offer);
/* Makes that roster this host's if it is newer; or else takes its removals. */
void signed_roster_adopt(struct agent *agent, const struct roster *roster);
/* On the host with the CA: repeats the removals of 'roster', which is trusted.  It may have some
 * that were made in an earlier term, and that this host had not heard of when it took over. */
void signed_roster_take_removals(struct agent *agent, const struct roster *roster);
/* Makes 'roster' this host's, without the hosts that it knows to be removed.  Takes it over. */
void signed_roster_replace(struct agent *agent, struct roster *roster);

#endif
