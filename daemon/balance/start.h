/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where a guest starts in a zone that is balanced automatically. */
#ifndef BOTELLA_DAEMON_BALANCE_START_H
#define BOTELLA_DAEMON_BALANCE_START_H

struct agent;

/* 'host' is NULL if none was found: then the start goes its usual way, and is told why not. */
typedef void balance_start_done(void *arg, const char *host);

/* Chooses a host for the guest 'name' of the volume with this UUID, after asking each whether it
 * can run it.  'done' is called once, possibly before this returns; at once with NULL unless the
 * volume is mounted here, the zone is in automatic mode and the guest has no host. */
void balance_start(struct agent *agent, const char *volume, const char *name,
                   balance_start_done *done, void *arg);

#endif
