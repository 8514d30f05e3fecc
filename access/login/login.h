/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-login: checks one password for botellad, and exits.  PAM modules, NSS and libldap can
 * block or crash, so they stay out of botellad.
 *
 * It answers one call (base/rpc.h) on descriptor 3:
 *
 *      pam   {user, password, folder?}
 *      ldap  {user, password, server, domain, ca?, queries?}
 *
 * The result is {user, groups, root?}.  BOT_EAUTH: the name or password is wrong, or the account is
 * disabled.  -EHOSTUNREACH: the server cannot be used.
 *
 * "ldap" adds the user's "sid", and "sids": { SID: name } of the user and all groups.  It then
 * looks up "queries", { SID or name: whether its groups are wanted }, as far as time and size
 * allow:
 *
 *      answers: { SID or name: { sid?, name?, sids?, closed?, problem? } }
 *
 * "closed" is "removed", "disabled" or "expired".  Names are groups as in access/rights.h.
 *
 * A third call needs no password.  It runs PAM's account management for "pam:USER" or "pam:uid-N":
 *
 *      accounts {queries, folder?} -> answers: { query: { closed?, unknown?, problem? } }
 *
 * Two more talk to an OpenID provider.  "provider" is what daemon/access/sso.h describes.
 *
 *      oidc.discover {provider} -> its endpoints
 *      oidc.redeem   {provider, code, verifier, nonce, redirect_uri} -> {user, groups}
 */
#ifndef BOTELLA_ACCESS_LOGIN_LOGIN_H
#define BOTELLA_ACCESS_LOGIN_LOGIN_H

#include "base/op.h"

#include <jansson.h>

#define LOGIN_PAM_QUERY "pam:"
#define LOGIN_WHY_SIZE 400
#define LOGIN_GROUPS_MAX 2048

/* Both fill the object 'result', or return a negative error with 'why'. */
int login_pam(const json_t *args, json_t *result, char why[LOGIN_WHY_SIZE]) BOT_CHECK_RESULT;
int login_ldap(const json_t *args, json_t *result, char why[LOGIN_WHY_SIZE]) BOT_CHECK_RESULT;
int login_oidc_discover(struct op *op) BOT_CHECK_RESULT;
int login_oidc_redeem(struct op *op) BOT_CHECK_RESULT;
/* Returns the "answers". */
json_t *login_pam_accounts(const json_t *args);

#endif
