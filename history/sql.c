/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The SQLite file: its schema, statements and transactions. */
#include "history/sql.h"

#include "base/rpc.h"
#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define SCHEMA_VERSION 1
#define BUSY_MS 2000

static const char options[] = "PRAGMA journal_mode = WAL; PRAGMA journal_size_limit = 4194304;"
                              "PRAGMA cache_size = -512; PRAGMA synchronous = NORMAL";

static const char schema[] =
    "BEGIN IMMEDIATE;"
    "CREATE TABLE records (number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE,"
    " kind TEXT NOT NULL, time_ms INTEGER NOT NULL, host TEXT, guest TEXT, guest_uuid TEXT,"
    " actor TEXT, operation TEXT, outcome TEXT, message TEXT, detail TEXT);"
    "CREATE INDEX records_time ON records (kind, time_ms);"
    "CREATE TABLE objects (id INTEGER PRIMARY KEY, uuid TEXT NOT NULL UNIQUE, kind TEXT,"
    " name TEXT, seen_s INTEGER);"
    "CREATE TABLE samples (step_s INTEGER, time_s INTEGER, object INTEGER, metric INTEGER,"
    " total REAL, samples INTEGER, peak REAL, PRIMARY KEY (step_s, time_s, object, metric))"
    " WITHOUT ROWID;"
    "CREATE TABLE state (name TEXT PRIMARY KEY, value) WITHOUT ROWID;"
    "INSERT INTO state VALUES ('outbox_rows', 0), ('outbox_bytes', 0), ('dropped_rows', 0),"
    " ('target', NULL);"
    "CREATE TABLE outbox (number INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE,"
    " kind TEXT NOT NULL, body TEXT NOT NULL);"
    "CREATE INDEX outbox_metrics ON outbox (number) WHERE kind = 'metrics';"
    "CREATE TRIGGER outbox_added AFTER INSERT ON outbox BEGIN"
    " UPDATE state SET value = value + 1 WHERE name = 'outbox_rows';"
    " UPDATE state SET value = value + length(CAST(new.body AS BLOB))"
    "  WHERE name = 'outbox_bytes'; END;"
    "CREATE TRIGGER outbox_removed AFTER DELETE ON outbox BEGIN"
    " UPDATE state SET value = value - 1 WHERE name = 'outbox_rows';"
    " UPDATE state SET value = value - length(CAST(old.body AS BLOB))"
    "  WHERE name = 'outbox_bytes'; END;"
    "PRAGMA user_version = 1; COMMIT";

/* Returns whether 'code' is a success. */
static bool
check(struct history_store *store, int code)
{
    if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE)
        return true;
    bool damaged = code == SQLITE_CORRUPT || code == SQLITE_NOTADB;
    if (!store->error[0])
        snprintf(store->error, sizeof store->error, "%s%s", sqlite3_errmsg(store->db),
                 damaged ? "; move the file away to start a new one" : "");
    return false;
}

static void
execute(struct history_store *store, const char *text)
{
    if (!store->error[0])
        check(store, sqlite3_exec(store->db, text, NULL, NULL, NULL));
}

static int
bind_value(sqlite3_stmt *statement, int index, const json_t *value)
{
    if (json_is_integer(value))
        return sqlite3_bind_int64(statement, index, json_integer_value(value));
    if (json_is_real(value))
        return sqlite3_bind_double(statement, index, json_real_value(value));
    if (json_is_array(value))
        return sqlite3_bind_text(statement, index, json_dumps(value, JSON_COMPACT), -1, free);
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): SQLite's constant */
    return sqlite3_bind_text(statement, index, json_string_value(value), -1, SQLITE_TRANSIENT);
}

sqlite3_stmt *
sql_start(struct history_store *store, const char *text, const json_t *values)
{
    size_t i = 0;
    while (store->prepared[i].text && store->prepared[i].text != text)
        i++;
    assert(i < SQL_STATEMENTS_MAX - 1);
    sqlite3_stmt **statement = &store->prepared[i].statement;
    if (store->error[0] ||
        (!*statement && !check(store, sqlite3_prepare_v2(store->db, text, -1, statement, NULL))))
        return NULL;
    store->prepared[i].text = text;
    sqlite3_reset(*statement);
    for (int n = sqlite3_bind_parameter_count(*statement); n > 0; n--) {
        const char *name = sqlite3_bind_parameter_name(*statement, n) + 1;
        check(store, bind_value(*statement, n, json_object_get(values, name)));
    }
    return *statement;
}

bool
sql_next(struct history_store *store, sqlite3_stmt *statement)
{
    int code = store->error[0] ? SQLITE_DONE : sqlite3_step(statement);
    return check(store, code) && code == SQLITE_ROW;
}

int64_t
sql_run(struct history_store *store, const char *text, const json_t *values)
{
    sqlite3_stmt *statement = sql_start(store, text, values);
    int64_t value = 0;
    while (sql_next(store, statement))
        value = sqlite3_column_int64(statement, 0);
    return value;
}

int64_t
sql_run_new(struct history_store *store, const char *text, json_t *values)
{
    int64_t value = sql_run(store, text, values);
    json_decref(values);
    return value;
}

json_t *
sql_json(sqlite3_stmt *statement, int column)
{
    const char *text = (const char *)sqlite3_column_text(statement, column);
    return text ? json_loads(text, 0, NULL) : NULL;
}

/* Rolls back what is not committed. */
static void
close_file(struct history_store *store)
{
    for (size_t i = 0; i < SQL_STATEMENTS_MAX; i++)
        sqlite3_finalize(store->prepared[i].statement);
    memset(store->prepared, 0, sizeof store->prepared);
    sqlite3_close(store->db);
    store->db = NULL;
}

static void
open_file(struct history_store *store)
{
    int fd = open(store->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        snprintf(store->error, sizeof store->error, "%s", bot_strerror(-errno));
        return;
    }
    close(fd);
    check(store, sqlite3_open_v2(store->path, &store->db, SQLITE_OPEN_READWRITE, NULL));
    sqlite3_busy_timeout(store->db, BUSY_MS);
    int64_t version = sql_run(store, "PRAGMA user_version", NULL);
    if (version > SCHEMA_VERSION)
        snprintf(store->error, sizeof store->error, "its schema version %lld needs a newer Botella",
                 (long long)version);
    execute(store, options);
    if (!version)
        execute(store, schema);
}

json_t *
history_store_run(struct history_store *store, history_op *op, const json_t *input)
{
    /* Figures are not worth a sync every few seconds; records are. */
    bool durable = json_array_size(json_object_get(input, "rows"));
    store->error[0] = '\0';
    if (!store->db)
        open_file(store);
    execute(store, durable ? "PRAGMA synchronous = FULL" : "PRAGMA synchronous = NORMAL");
    execute(store, op == history_write || op == history_outbox ? "BEGIN IMMEDIATE" : "BEGIN");
    json_t *result = op(store, input);
    for (size_t i = 0; i < SQL_STATEMENTS_MAX; i++)
        sqlite3_reset(store->prepared[i].statement);
    execute(store, "COMMIT");
    if (!store->error[0])
        return result;
    json_decref(result);
    close_file(store);
    return json_pack("{s:o}", "error", rpc_json_text(store->error));
}

struct history_store *
history_store_new(const char *path)
{
    struct history_store *store = calloc(1, sizeof *store);
    if (store && !(store->path = strdup(path))) {
        free(store);
        return NULL;
    }
    return store;
}

void
history_store_free(struct history_store *store)
{
    if (!store)
        return;
    close_file(store);
    free(store->path);
    free(store);
}
