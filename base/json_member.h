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
/* Whether both have the member, with equal values. */
bool json_same(const json_t *a, const json_t *b, const char *key);

/* Returns the first of 'objects' for which json_says() holds, or NULL. */
json_t *json_find(const json_t *objects, const char *key, const char *text);
bool json_array_has(const json_t *values, const json_t *value);
bool json_array_has_text(const json_t *values, const char *text);

#endif
