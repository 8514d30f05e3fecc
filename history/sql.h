/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of the store share.  The first error sticks, and later statements do nothing. */
#ifndef BOTELLA_HISTORY_SQL_H
#define BOTELLA_HISTORY_SQL_H

#include "history/store.h"

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

#define SQL_STATEMENTS_MAX 40

struct history_store {
    char *path;
    sqlite3 *db;
    struct {
        const char *text;
        sqlite3_stmt *statement;
    } prepared[SQL_STATEMENTS_MAX];
    int64_t pruned_s;
    char error[200]; /* "": none */
};

/* Prepares the literal 'text' and binds each :NAME to that member of 'values', or to NULL. */
sqlite3_stmt *sql_start(struct history_store *store, const char *text, const json_t *values);
/* Returns whether there is another row.  Accepts NULL. */
bool sql_next(struct history_store *store, sqlite3_stmt *statement);
/* Runs a statement to its end.  Returns the first column of its last row, or 0. */
int64_t sql_run(struct history_store *store, const char *text, const json_t *values);
/* The same; 'values' is taken over. */
int64_t sql_run_new(struct history_store *store, const char *text, json_t *values);
/* Parses a column that holds JSON. */
json_t *sql_json(sqlite3_stmt *statement, int column);

/* outbox.c: the part of history_write() that follows the rows up to 'last_rowid'. */
void outbox_fill(struct history_store *store, const json_t *input, int64_t last_rowid);

#endif
