/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Moves the guests that nobody can reach off a host that cannot migrate them, as it has lost the
 * cluster network too.  isolation_step.h decides, and the hosts talk by letters.h:
 *
 *      isolated host                                    another host (taker.h)
 *      { asked_ms, offers: [{ conf, running, unreachable_ms, has_uplinks }] } -->
 *                               <-- { accepts: { HOST: { asked_ms, guests: [NAME] } } }
 *      suspends the guest, and parks it on the taker (RUN_RECORD_PARKED)
 *      { leaving: [NAME] } -->                          failover resumes it
 *
 * Nothing is stored.  If the taker does not resume a guest, any host does so after RESCUE_HOME_MS,
 * also this one.
 */
#ifndef BOTELLA_DAEMON_HEALTH_ISOLATION_H
#define BOTELLA_DAEMON_HEALTH_ISOLATION_H

#include "daemon/local/guests.h"

struct isolation;

int isolation_open(struct guests *guests, struct isolation **ret_isolation) BOT_CHECK_RESULT;
void isolation_close(struct isolation *isolation);
/* Once a second. */
void isolation_tick(struct isolation *isolation);

#endif
