/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Authentication: from a token, or the credentials of a local connection, to an identity.
 *
 *      { user, kind, groups: [GROUP], expires_ms, root, session, account, sids, sid, subject }
 *
 * 'kind' is "unix", "local" (PAM), "directory", "sso" or "token".  'groups' includes the group of
 * the user alone (access/rights.h).  'session' is the digest of a session's token.  For 'account'
 * see daemon/access/accounts.c.  The groups of a directory user follow from 'sids' at each call.
 * Single sign-on gives a 'subject', the digest of issuer and "sub", and may give the user's 'sid'.
 * Its 'unproven' has the groups "user:NAME" that the user may have chosen at the provider.
 *
 * Sessions belong to the host that has checked the password.  They are stored in the run directory,
 * so they outlive a restart of botellad but not a reboot.  API tokens are in the cluster settings.
 */
#ifndef BOTELLA_DAEMON_CALLS_IDENTITY_H
#define BOTELLA_DAEMON_CALLS_IDENTITY_H

#include "access/secret.h"
#include "daemon/agent.h"

#define SESSIONS_MAX 1024
#define SESSIONS_PER_USER 64
#define IDENTITY_INVALID "not logged in: the session or token is invalid, expired or revoked"

/* Sections of the cluster settings. */
#define SETTINGS_GRANTS "grants"
#define SETTINGS_TOKENS "tokens"
#define SETTINGS_DIRECTORY "directory"
#define SETTINGS_SIDS "directory-sids"
#define SETTINGS_SUBJECTS "sso-subjects"

struct sessions {
    json_t *all; /* { DIGEST: identity }, oldest first */
    char path[HOST_PATH_SIZE + 32];
};

void sessions_open(struct sessions *sessions, const struct host *host);
void sessions_close(struct sessions *sessions);
/* To be called after a change of an identity. */
void sessions_store(const struct sessions *sessions);
/* Starts a session for 'identity', which is kept, and writes its token.  Beyond
 * SESSIONS_PER_USER the user's oldest session ends.  Returns 0, -EBUSY or another error. */
int sessions_add(struct sessions *sessions, json_t *identity,
                 char token[SECRET_SIZE]) BOT_CHECK_RESULT;
/* Ends the sessions whose member 'key' is 'value', and all that have expired.  Returns the number
 * of the former.  'key' NULL: only the expired ones. */
unsigned sessions_end(struct sessions *sessions, const char *key, const char *value);

/* Returns a new reference to the identity, or NULL if 'token' is unknown or has expired. */
json_t *identity_of_token(const struct agent *agent, const struct sessions *sessions,
                          const char *token);
/* Returns the digest of the API token that now has the identity's name, "" if there is none, or
 * NULL if the identity is not a token's. */
const char *identity_token_digest(const struct agent *agent, const json_t *identity);
/* Returns a new reference to a session's identity with the groups that it has now, or NULL. */
json_t *identity_with_groups(const struct agent *agent, json_t *identity);
/* Returns the identity of the local process at the other end of 'conn'. */
json_t *identity_of_process(const struct rpc_conn *conn);

json_int_t identity_now_ms(void);

#endif
