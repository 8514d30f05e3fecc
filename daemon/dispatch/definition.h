/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the definitions on which the decision about an owner's call depends (access/decide.h). */
#ifndef BOTELLA_DAEMON_DISPATCH_DEFINITION_H
#define BOTELLA_DAEMON_DISPATCH_DEFINITION_H

#include "base/worker.h"
#include "daemon/agent.h"

/*
 * 'args' name a guest and the UUID of its volume, which is mounted here; they must stay until the
 * callback.  The result is {text, checksum} of its guest.conf, and "saved" if 'args' name a
 * snapshot that has a definition.  '*worker' is started if it is needed; the caller closes it.
 */
void definition_read(struct agent *agent, struct worker **worker, const json_t *args,
                     const struct rpc_peer *caller, const struct rpc_callback *callback);

#endif
