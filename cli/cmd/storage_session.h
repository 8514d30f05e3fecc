/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How the command makes the calls of storage/: through botellad, which authorizes, routes and
 * audits them.  They are needed for rescue, so if botellad is not running, does not respond or is
 * too old, the command runs them itself.  Only root can open the control sockets for that.
 *
 * Functions that return int return 0, or an exit code after a message on standard error.
 */
#ifndef BOTELLA_CLI_CMD_STORAGE_SESSION_H
#define BOTELLA_CLI_CMD_STORAGE_SESSION_H

#include "cli/command.h"

struct storage_session;

/* Makes the verb's calls and reports.  'args', from the command line, is borrowed. */
typedef int storage_runner(struct storage_session *session, json_t *args);

struct storage_session {
    struct command *command;
    struct host host;
    struct rpc_client *daemon; /* NULL: the command runs the calls itself */
    const char *key;           /* of storage_verb() */
    verb_formatter *show;
    json_t *warned; /* each warning is printed once */
};

/* Runs a verb that makes more than one call. */
int storage_session_run(struct command *command, storage_runner *run);

/* Makes 'call' with 'args' (borrowed), and prints its progress and warnings. */
int storage_session_call(struct storage_session *session, const char *call, json_t *args,
                         json_t **ret_result);
/* Makes it as a dry run, and adds the resulting "plan" to 'args' for the real run. */
int storage_session_plan(struct storage_session *session, const char *call, json_t *args,
                         json_t **ret_result);
/* Prints 'result' (taken over), or only its member 'key' unless that is NULL.  An "incomplete"
 * result then fails with its error. */
int storage_session_report(struct storage_session *session, json_t *result, const char *key,
                           verb_formatter *show);

/* A whole verb: its call with the arguments from the command line, and the report. */
int storage_verb(struct command *command, const char *key, verb_formatter *show);

/* For a verb that takes VOLUME|SOURCE: whether its argument is a volume that is mounted here, or
 * on a host that botellad can ask.  If so, sets "volume" in 'args' for the call. */
bool storage_session_is_mounted(struct storage_session *session, json_t *args);

#endif
