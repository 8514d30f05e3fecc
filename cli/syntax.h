/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How the verb table maps to words on the command line.  No I/O. */
#ifndef BOTELLA_CLI_SYNTAX_H
#define BOTELLA_CLI_SYNTAX_H

#include "api/verb.h"

#define SYNTAX_NAME_SIZE 64

/* The options that every verb has. */
enum { SYNTAX_JSON, SYNTAX_HELP, SYNTAX_ROOT, SYNTAX_COMMON_COUNT };
extern const struct api_param syntax_common[SYNTAX_COMMON_COUNT + 1];

/* Whether 'word' is the first word of two-word verbs, such as "host". */
bool syntax_is_noun(const char *word);
/* As api_verb_by_name(), but ls and list mean the same, and so do rm, remove and delete. */
const struct api_verb *syntax_verb(const char *noun, const char *name);
/* Writes the words of a verb, such as "host ls".  Returns 'to'. */
const char *syntax_verb_name(const struct api_verb *verb, char to[SYNTAX_NAME_SIZE]);
/* Writes how a parameter is spelled: "--dry-run", or "GUEST" for an argument.  Returns 'to'. */
const char *syntax_param_name(const struct api_param *param, char to[SYNTAX_NAME_SIZE]);

/* Returns the option of 'params' that the first 'size' bytes of 'name' (without "--") spell, or
 * NULL. */
const struct api_param *syntax_option(const struct api_param *params, const char *name,
                                      size_t size);
/* Returns the parameter that takes argument number 'index', or NULL if there are too many. */
const struct api_param *syntax_argument(const struct api_verb *verb, size_t index);
/* Whether a parameter takes all remaining arguments. */
bool syntax_repeats(const struct api_param *param);

#endif
