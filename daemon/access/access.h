/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The handlers of api/verbs_access.c.  Each ..._add_verbs() returns 0 or a negative error. */
#ifndef BOTELLA_DAEMON_ACCESS_ACCESS_H
#define BOTELLA_DAEMON_ACCESS_ACCESS_H

#include "daemon/dispatch/dispatch.h"
#include "daemon/dispatch/identity.h"
#include "daemon/settings/settings.h"

#define DIRECTORY_KEY "default"
#define DIRECTORY_SERVERS_MAX 4

struct logins;
struct audit_reader;

/* login.c: session.login. */
int logins_open(struct agent *agent, struct logins **ret_logins) BOT_CHECK_RESULT;
void logins_close(struct logins *logins);
void logins_add_alarms(const struct logins *logins, json_t *status);

/* audit_list.c: audit.list. */
int audit_reader_open(struct agent *agent, struct audit_reader **ret_reader) BOT_CHECK_RESULT;
void audit_reader_close(struct audit_reader *reader);

/* sessions.c */
int sessions_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
/* Returns the result of session.show. */
json_t *session_describe(const struct viewer *viewer);

/* grants.c */
int grants_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
/* Stores a grant on the cluster, or returns the error of settings_set(). */
int grants_set_on_cluster(struct agent *agent, const char *group,
                          enum api_right role) BOT_CHECK_RESULT;
enum api_right grants_role_on_cluster(const struct agent *agent, const char *group);
int grants_remove_group(struct agent *agent, const char *group) BOT_CHECK_RESULT;

/* tokens.c, directory.c */
int tokens_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
int directory_add_verbs(struct agent *agent) BOT_CHECK_RESULT;

/* As text_time(), and days: "90d". */
int access_parse_time(const char *text, uint64_t *ret_ms) BOT_CHECK_RESULT;
/* Answers with 'result' (taken over), or with an error of settings_set(). */
void access_answer(struct rpc_request *request, int error, json_t *result);

#endif
