/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Events, finished tasks and audit records in one form.  No I/O.  A row is
 *
 *      { id, kind, time_ms, host, guest, guest_uuid, actor, operation, outcome, message, detail }
 *
 * 'kind' is "events", "tasks" or "audit".  'id' is unique on the host that stores the row.
 * 'detail' is the original object as ASCII JSON.  What does not apply is absent.
 */
#ifndef BOTELLA_HISTORY_RECORD_H
#define BOTELLA_HISTORY_RECORD_H

#include <jansson.h>

#define HISTORY_DETAIL_MAX 16384    /* bytes; a larger record loses its largest members */
#define HISTORY_ANSWER_BYTES 600000 /* of the records in one answer */

/* Returns the row of 'original', without "guest_uuid". */
json_t *history_row(const char *kind, const json_t *original);

/* Merges the hosts' answers { HOST: { records, horizon_ms? } } into { records, more }: the last
 * 'limit', oldest first.  'horizon_ms' is the time of the latest record that a host has left out.
 * A page ends between two different times if it can, so that the next may start there. */
json_t *history_merge_records(const json_t *parts, size_t limit);

#endif
