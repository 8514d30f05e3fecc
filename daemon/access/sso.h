/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Single sign-on by OpenID Connect: the authorization code flow with PKCE.
 *
 *      browser -- session.sso_begin --> {url, ticket};  it keeps the ticket, and goes to the URL
 *      provider -- redirect with code and state --> browser -- session.sso, with the ticket -->
 *
 * The state, the nonce and the PKCE verifier are digests of the ticket.  So only the browser that
 * began a login can complete it, and anonymous callers make botellad store nothing.
 *
 * The provider is a cluster setting: the arguments of sso.set, "ca", and the discovered endpoints.
 * It is "strict" unless it was first set by a release in which a user's name was enough.
 */
#ifndef BOTELLA_DAEMON_ACCESS_SSO_H
#define BOTELLA_DAEMON_ACCESS_SSO_H

#include "daemon/agent.h"

struct sso;

int sso_open(struct agent *agent, struct sso **ret_sso) BOT_CHECK_RESULT;
void sso_close(struct sso *sso);
/* Returns the provider, borrowed, or NULL. */
json_t *sso_provider(const struct agent *agent);
/* Returns the "subject" of the identity whose claim at 'provider' is 'sub'. */
json_t *sso_subject(const json_t *provider, const char *sub);

#endif
