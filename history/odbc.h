/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes rows of the outbox to an external database through ODBC.  Blocks. */
#ifndef BOTELLA_HISTORY_ODBC_H
#define BOTELLA_HISTORY_ODBC_H

#include <jansson.h>

#define HISTORY_EXTERNAL_VERSION 1

/*
 * 'input' is { cluster, host, host_uuid, rows }; 'user' and 'password' may be "".  Returns
 * { dbms } once all rows are committed, or { error }.  Missing tables are created.  A row whose id
 * is already there is skipped, so a batch may be repeated.
 */
json_t *history_export(const char *connection, const char *user, const char *password,
                       const json_t *input);

#endif
