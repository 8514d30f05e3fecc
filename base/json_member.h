/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The accessors for members of JSON objects.  'object' may be NULL.
 *
 * Where a missing text must be told from an empty one, rpc_args_text() of base/rpc.h returns NULL.
 * json_text() of base/table.h returns "-" for both, and is only for text that a person reads.
 */
#ifndef BOTELLA_BASE_JSON_MEMBER_H
#define BOTELLA_BASE_JSON_MEMBER_H

#include <jansson.h>
#include <stdbool.h>

/* Returns "" for what is missing or no text. */
const char *json_str(const json_t *object, const char *key);
/* Returns 0 for what is missing or no integer. */
long long json_number(const json_t *object, const char *key);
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
