/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Exclusive creation in a replicated map.  Two hosts can write the same new key at once.  Each then
 * exchanges changes with the other hosts and reads the key again: only one still finds its value.
 * Hosts that cannot be reached are not waited for.
 */
#ifndef BOTELLA_DAEMON_PEERS_CONFIRM_H
#define BOTELLA_DAEMON_PEERS_CONFIRM_H

#include "daemon/agent.h"

/* Calls 'done' once the reachable hosts have this host's changes and it has theirs; exactly once,
 * possibly before it returns. */
void confirm_exchange(struct agent *agent, void (*done)(void *arg), void *arg);

/* Answers with 'result' (taken over) if the setting is unchanged after the exchange, and else with
 * -EEXIST.  'what' is a literal such as "token". */
void confirm_setting(struct agent *agent, struct rpc_request *request, const char *section,
                     const char *key, const char *what, json_t *result);

#endif
