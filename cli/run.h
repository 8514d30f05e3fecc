/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs a verb from its entry in the verb table.  run_generic() is the sequence of the other
 * functions; a verb's own runner uses those that it needs.
 *
 * Each returns 0, or an exit code after a message on standard error.
 */
#ifndef BOTELLA_CLI_RUN_H
#define BOTELLA_CLI_RUN_H

#include "cli/command.h"

/* Runs a parsed command with its own runner or the generic one. */
int run_command(struct command *command);
int run_generic(struct command *command);

/* Builds the arguments of the call from the command line, without the API_CLIENT parameters. */
int run_args(struct command *command, json_t **ret_args);
/* Returns the value of one parameter that was given, or NULL if it is not valid UTF-8. */
json_t *run_value(const struct command *command, const struct api_param *param);
/* Asks 'question' (NULL: none), unless --yes or --dry-run is given. */
int run_confirm(struct command *command, const char *question);
/* Makes the verb's call with 'args' (taken over).  If it is a task, Ctrl-C cancels it. */
int run_call(struct command *command, json_t *args, json_t **ret_result);
/* run_args(), run_confirm() with the verb's question, and run_call(). */
int run_request(struct command *command, json_t **ret_result);
/* Prints 'result' (taken over): as JSON, as a started task after --no-wait, or with the verb's
 * formatter.  An "incomplete" result then fails with its error. */
int run_report(struct command *command, json_t *result);
/* The same with another formatter; NULL prints nothing. */
int run_report_with(struct command *command, json_t *result, verb_formatter *show);

/* Cuts the page that the command line asks for out of a list that botellad has not produced.
 * Returns 0, or an exit code after it has released '*result'. */
int run_cut_page(struct command *command, json_t **result);

#endif
