/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The addresses and paths among the arguments of a call.  No I/O.
 *
 * A parameter's placeholder in the verb table tells what it holds, such as TARGET or SOURCE.  Any
 * other parameter or setting may hold no URL with credentials either, unless it is free text.
 */
#ifndef BOTELLA_DAEMON_DISPATCH_ADDRESSES_H
#define BOTELLA_DAEMON_DISPATCH_ADDRESSES_H

#include "api/verb.h"
#include "base/err.h"

#include <jansson.h>

/* Replaces each member of 'args' that has an invalid address, so that nothing can record it.
 * Returns 0, or -EINVAL with a sentence in 'why' that does not repeat the address. */
int addresses_screen(const struct api_verb *verb, json_t *args, char *why,
                     size_t why_size) BOT_CHECK_RESULT;

/* Returns a new array of the absolute paths of this host that the call names, with URLs decoded.
 * Files with credentials and keys are left out, as they belong to no zone. */
json_t *addresses_paths(const struct api_verb *verb, const json_t *args);

#endif
