/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who is calling, and what they may do.  A caller is a struct rpc_peer with 'user' and 'host'. */
#ifndef BOTELLA_DAEMON_CALLS_CALLER_H
#define BOTELLA_DAEMON_CALLS_CALLER_H

#include "api/verb.h"
#include "base/rpc.h"

#define CALLER_TEXT_SIZE 200
#define CALLER_NO_UID ((uid_t)-1)

/* The caller of a request that came from 'peer' to the host 'self'.  Only another host is believed
 * when "caller" in 'args' names somebody else. */
struct rpc_peer caller_of(const struct rpc_peer *peer, const json_t *args, const char *self);
/* For "caller" in a relayed call, and for a stored task. */
json_t *caller_to_json(const struct rpc_peer *caller);
struct rpc_peer caller_from_json(const json_t *json, const char *fallback_host);
/* Writes "root@h1" into 'to'; returns 'to'. */
const char *caller_text(const struct rpc_peer *caller, char to[CALLER_TEXT_SIZE]);

/* Sets the name of 'caller' to that of 'uid' in /etc/passwd, or to "uid-N". */
void caller_name_user(struct rpc_peer *caller, uid_t uid);
/* Whether /etc/passwd has the user 'name'. */
bool caller_is_local_user(const char *name);
/* Whether 'name' fits into a caller and has no control characters. */
bool caller_is_user_name(const char *name);

/* Whether 'caller' may use 'verb' without any grant: it is root, or the user 'daemon_uid' that runs
 * botellad. */
bool caller_may(const struct rpc_peer *caller, const struct api_verb *verb, uid_t daemon_uid);

#endif
