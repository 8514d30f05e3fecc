/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A cluster after `cluster restore`.  No LUN can tell its rehearsal from a disaster, so it is
 * passive until `cluster take-over`: botellad opens only the parts that touch nothing outside this
 * host, and neither its channel nor its ping.  A new part is therefore safe without knowing of it.
 */
#ifndef BOTELLA_DAEMON_PASSIVE_H
#define BOTELLA_DAEMON_PASSIVE_H

#include "daemon/agent.h"

extern const struct agent_part part_passive;

/* Whether 'part' must stay closed for now. */
bool passive_withholds(const struct agent *agent, const struct agent_part *part);

/* agent.c: starts what was withheld.  What fails is added to agent->start_alarms. */
void agent_activate(struct agent *agent);

#endif
