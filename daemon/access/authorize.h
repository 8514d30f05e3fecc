/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds out who makes a call and what it is about, and asks access/decide.h. */
#ifndef BOTELLA_DAEMON_ACCESS_AUTHORIZE_H
#define BOTELLA_DAEMON_ACCESS_AUTHORIZE_H

#include "access/keys.h"
#include "daemon/calls/call.h"
#include "daemon/calls/calls.h"

/* Sets the caller's identity and rights.  'parent' is the call whose handler makes
 * this one, or NULL.  Returns 0, or BOT_EAUTH for an invalid token. */
int authorize_identify(struct call *call, struct agent *agent, const struct sessions *sessions,
                       const json_t *args, const struct call *parent) BOT_CHECK_RESULT;
/* Whether the caller has any role, or needs none; if not, the call is not even routed. */
bool authorize_is_possible(const struct call *call);
/* Decides on a call that has been routed; see access_decide().  'task' is the summary of the task
 * that it names, and 'definition' a result of definition_read(); both may be NULL. */
int authorize_call(struct call *call, const json_t *task, const json_t *definition,
                   char why[ACCESS_WHY_SIZE]) BOT_CHECK_RESULT;

/* Applies API_CHECK_DESTINATION to a host that the handler has chosen.  Returns 0 or -EACCES. */
int authorize_destination(struct calls *calls, const struct rpc_peer *caller, const char *host,
                          char *why, size_t why_size) BOT_CHECK_RESULT;

/* Whether the API token with which 'call' began no longer exists. */
bool authorize_token_is_revoked(const struct agent *agent, const struct call *call);
/* Whether what 'identity' (may be NULL) may do follows from the cluster settings. */
bool authorize_needs_settings(const json_t *identity);
/* Returns 0, or BOT_EREFUSED with 'why' if it does, and this host knows them to be outdated. */
int authorize_check_settings(struct agent *agent, const json_t *identity,
                             char why[ACCESS_WHY_SIZE]) BOT_CHECK_RESULT;

#endif
