/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Selecting and merging records of the audit log. */
#ifndef BOTELLA_ACCESS_AUDIT_H
#define BOTELLA_ACCESS_AUDIT_H

#include <jansson.h>
#include <stdbool.h>

#define AUDIT_LIMIT_DEFAULT 50
#define AUDIT_ANSWER_BYTES_MAX (768u << 10)

/* 'query' has the arguments of audit.list. */
bool audit_matches(const json_t *record, const json_t *query, json_int_t since_ms);

/* Appends the records that match to 'records', newest first, until it has the query's limit.
 * 'text' has one record per line, oldest first; damaged lines are skipped. */
void audit_select(const char *text, size_t size, const json_t *query, json_int_t since_ms,
                  json_t *records);

/* Returns the newest of the records in the arrays of the object 'parts', oldest first, as many as
 * the query's limit and AUDIT_ANSWER_BYTES_MAX allow.  Of the records of one relayed call it keeps
 * that of the host that did the work. */
json_t *audit_merge(json_t *parts, const json_t *query);

#endif
