/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The arguments and results of calls, checked against the verb table.  No I/O. */
#ifndef BOTELLA_API_ARGS_H
#define BOTELLA_API_ARGS_H

#include "api/verb.h"
#include "base/err.h"

#include <jansson.h>

/* Checks presence, type and size of each parameter.  A null counts as absent.  Returns 0, or
 * -EINVAL with a sentence in 'why' that names the parameter and its limit. */
int api_validate(const struct api_verb *verb, const json_t *args, char *why,
                 size_t why_size) BOT_CHECK_RESULT;

/* Returns a copy of 'args' with only the parameters of the call, less those that have one of the
 * flags 'without'.  Unknown members are dropped, not refused, so that versions can be mixed. */
json_t *api_known_args(const struct api_verb *verb, const json_t *args, unsigned without);

/* Whether this call changes anything: a dry run does not. */
bool api_mutates(const struct api_verb *verb, const json_t *args);
/* Whether this call runs as a task: a dry run or a cancellation does not. */
bool api_is_task(const struct api_verb *verb, const json_t *args);

/* A result object can say that only part of the work was done: "incomplete": {"code", "number",
 * "message"}.  Its task and its audit record then count as failed, and so does the command. */
void api_set_incomplete(json_t *result, int error, const char *message);
/* Returns that error and '*ret_message', or 0. */
int api_incomplete(const json_t *result, const char **ret_message);

#endif
