/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where a guest starts if no host is named.  In a zone that is balanced automatically, the balancer
 * chooses.  Otherwise this host comes first, and migrate/placing.h chooses among the others.
 */
#ifndef BOTELLA_DAEMON_BALANCE_START_H
#define BOTELLA_DAEMON_BALANCE_START_H

struct agent;

/* 'host' may be this one.  It is NULL if none was chosen: the start then goes its usual way, where
 * it succeeds or is told why not. */
typedef void balance_start_done(void *arg, const char *host);

/* Chooses a host for the guest 'name' of the volume with this UUID, after asking it whether it
 * can run the guest.  'done' is called once, possibly before this returns; at once with NULL unless
 * the volume is mounted here and the guest has no host. */
void balance_start(struct agent *agent, const char *volume, const char *name,
                   balance_start_done *done, void *arg);
/* The same for a guest that this host has just given up.  It is chosen again whenever it fits. */
void balance_start_rescue(struct agent *agent, const char *uuid, const char *name,
                          balance_start_done *done, void *arg);

#endif
