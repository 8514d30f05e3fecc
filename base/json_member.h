/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Members of JSON objects, for decisions.  json_text() of table.h is for display: it returns "-"
 * for a missing text.  'object' may be NULL. */
#ifndef BOTELLA_BASE_JSON_MEMBER_H
#define BOTELLA_BASE_JSON_MEMBER_H

#include <jansson.h>
#include <stdbool.h>

/* Returns "" for what is missing or no text. */
const char *json_str(const json_t *object, const char *key);
/* Whether the member is 'text'.  One that is missing or empty equals nothing. */
bool json_says(const json_t *object, const char *key, const char *text);
/* The same, in either case of letters. */
bool json_says_uuid(const json_t *object, const char *key, const char *uuid);
bool json_flag(const json_t *object, const char *key);

#endif
