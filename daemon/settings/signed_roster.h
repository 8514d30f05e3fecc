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
/* Makes that roster this host's if it is newer. */
void signed_roster_adopt(struct agent *agent, const struct roster *roster);

#endif
