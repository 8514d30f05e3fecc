/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The handlers of api/verbs_access.c.  Each ..._add_verbs() returns 0 or a negative error. */
#ifndef BOTELLA_DAEMON_ACCESS_PRIVATE_H
#define BOTELLA_DAEMON_ACCESS_PRIVATE_H

#include "daemon/calls/calls.h"
#include "daemon/calls/identity.h"
#include "daemon/settings/settings.h"

#define DIRECTORY_KEY "default"
#define DIRECTORY_SERVERS_MAX 4

struct logins;
struct audit_reader;
struct account_review;

/* login.c: session.login and session.enroll. */
int logins_open(struct agent *agent, struct logins **ret_logins) BOT_CHECK_RESULT;
/* Returns the "folder" for botella-login, or NULL for that of the system. */
json_t *logins_pam_folder(const struct agent *agent);
void logins_close(struct logins *logins);
void logins_add_alarms(const struct logins *logins, json_t *status);

/* audit_list.c: audit.list. */
int audit_reader_open(struct agent *agent, struct audit_reader **ret_reader) BOT_CHECK_RESULT;
void audit_reader_close(struct audit_reader *reader);

/* sessions.c */
int sessions_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
/* Returns the address in the "source" of a login's arguments, or "local". */
const char *session_source(const json_t *args);
/* Returns the identity of a login with 'args', or NULL if 'name' cannot be that of a user. */
json_t *session_identity(const char *name, const char *kind, const json_t *groups,
                         const json_t *args);
/* Answers with a new session, or an error.  'identity' and 'recovery_codes' may be NULL. */
void session_start(struct agent *agent, struct rpc_request *request, json_t *identity,
                   json_t *recovery_codes);
/* Returns the result of session.show. */
json_t *session_describe(const struct viewer *viewer);

/* grants.c */
int grants_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
/* Stores a grant on the cluster, or returns the error of settings_set(). */
int grants_set_on_cluster(struct agent *agent, const char *group,
                          enum api_right role) BOT_CHECK_RESULT;
enum api_right grants_role_on_cluster(const struct agent *agent, const char *group);
int grants_remove_group(struct agent *agent, const char *group) BOT_CHECK_RESULT;

/* sids.c: a 'name' is a normalized group.  Texts are borrowed from the settings. */
int sids_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
/* Returns { NAME: true } for the directory's names in grants and definitions. */
json_t *sids_names_in_use(struct agent *agent);
/* Returns the SID that 'name' stands for, or NULL. */
const char *sids_find(const struct agent *agent, const char *name);
/* If that SID has lost the name, returns its new one, or "" if none is known; else NULL. */
const char *sids_other_name(const struct agent *agent, const char *name);
/* 'now' is the SID's present name, or NULL. */
void sids_record(struct agent *agent, const char *name, const char *sid, const char *now);
/* Records what a login has shown; 'sids' may be NULL. */
void sids_learn(struct agent *agent, json_t *sids);
/* How a user of single sign-on gets the roles of a name while it is not bound. */
enum sids_claim {
    SIDS_NO_USER,    /* it is no user of the provider */
    SIDS_BY_PROOF,   /* by having it: the provider vouches for such names */
    SIDS_BY_SUBJECT, /* not at all: an administrator must give the subject */
    SIDS_BY_NAME,    /* by having it, as all its grants are from a release where that was enough */
};
enum sids_claim sids_claim_of(const struct agent *agent, const char *name);
bool sids_has_subject(const struct agent *agent, const char *name);
/* Returns the "sign_on" of a grant to 'name' (api/shapes_common.c), or NULL. */
const char *sids_sign_on(const struct agent *agent, const char *name);
/* Binds the user's names in use to the "subject" of 'identity', which has its present groups. */
void sids_learn_subject(struct agent *agent, const json_t *identity);
/* Forgets the SID and subject of 'name' unless that is still in use. */
int sids_release(struct agent *agent, const char *name) BOT_CHECK_RESULT;

/* accounts.c: queries and answers are those of access/login/login.h. */
struct accounts_outcome {
    unsigned sessions, tokens; /* that have ended */
    char unchecked[200];       /* the tokens whose accounts nobody can check */
};
/* Each returns a new "account". */
json_t *accounts_local(const struct agent *agent, const char *user);
json_t *accounts_of_token(const struct agent *agent, const json_t *token);
json_t *accounts_of_session(const struct agent *agent, const json_t *identity);

json_t *accounts_queries(struct agent *agent);
/* Ends what closed accounts, also local ones, had at 'asked_ms', and updates groups and SIDs.
 * Returns 0, or the error of settings_set() for a token. */
int accounts_apply(struct agent *agent, const json_t *answers, json_int_t asked_ms,
                   struct accounts_outcome *outcome) BOT_CHECK_RESULT;

/* review.c: directory.check. */
int account_review_open(struct agent *agent, struct account_review **ret_review) BOT_CHECK_RESULT;
void account_review_close(struct account_review *review);
/* Begins a round if one is due. */
void account_review_tick(struct account_review *review);
/* Makes one due. */
void account_review_soon(struct account_review *review);
void account_review_add_alarms(const struct account_review *review, json_t *status);

/* revocation.c */
int revocation_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
/* As calls_revoke_session(), on all hosts that can be reached. */
unsigned revocation_end_session(struct agent *agent, const char *digest);
/* Cancels this host's tasks whose session or token has been revoked. */
void revocation_cancel_tasks(struct agent *agent);

/* tokens.c, directory.c */
int tokens_revoke(struct agent *agent, const char *name) BOT_CHECK_RESULT;
int tokens_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
int directory_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
/* Returns only the certificates in the text 'pieces', so that no private key is stored; or NULL. */
json_t *directory_read_ca(const json_t *pieces);
#define DIRECTORY_CA_RULE "the CA must be one or more certificates in PEM format, at most 24 KiB"

/* Answers with 'result' (taken over), or with an error of settings_set(). */
void access_answer(struct rpc_request *request, int error, json_t *result);

#endif
