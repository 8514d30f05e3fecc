/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_DAEMON_GUESTS_SNAPSHOT_CALL_H
#define BOTELLA_DAEMON_GUESTS_SNAPSHOT_CALL_H

#include "daemon/agent.h"
#include "migrate/volumes.h"

/* As volume_call() for a snapshot.* call about a guest on 'volume', but it reaches the guest's
 * other volumes too: see changes_snapshot().  'args' are taken over and changed. */
int snapshot_call(struct agent *agent, const struct volume *volume, const char *verb, json_t *args,
                  const struct rpc_callback *callback) BOT_CHECK_RESULT;

#endif
