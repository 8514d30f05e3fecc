/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Volumes that come back by themselves (mount option rejoin).  When this host has lost a volume, or its daemon has died:
 *
 *      its guests end (hypervisor/)  ->  umount -l  ->  the old daemon is gone  ->  mount -t botella, with the same options
 *                                            '------ any of them fails: again, after 2 s, 4 s ... 30 s ------'
 *
 * A new mount is a new life of this host on the volume: it takes a slot and a key of its own, and knows nothing of the old one, so
 * there is nothing to undo.  What may hang is done on a thread (base/worker.h).
 */
#ifndef BOTELLA_DAEMON_STORAGE_REJOIN_H
#define BOTELLA_DAEMON_STORAGE_REJOIN_H

#include "daemon/agent.h"
#include "hypervisor/guest.h"
#include "migrate/volumes.h"

struct rejoin;

/* 'agent' is told what became of them; 'guests' are those that must have ended before. */
int rejoin_open(struct agent *agent, struct guest_host *guests, struct rejoin **ret_rejoin) BOT_CHECK_RESULT;
/* NULL is fine. */
void rejoin_close(struct rejoin *rejoin);

/* Before rejoin_volume_added(): says in 'volume' which life of this host it takes the place of, if it was lost. */
void rejoin_volume_back(const struct rejoin *rejoin, struct volume *volume);
/* A volume is mounted: remembers how, if it may be mounted again. */
void rejoin_volume_added(struct rejoin *rejoin, const struct volume *volume);
/* It is 'lost', or its daemon has ended; one that was unmounted stays so. */
void rejoin_volume_gone(struct rejoin *rejoin, const struct volume *volume, bool lost);

/* Returns why the volume is not back yet; NULL if none is expected there. */
const char *rejoin_failure(const struct rejoin *rejoin, const char *mount_point);

#endif
