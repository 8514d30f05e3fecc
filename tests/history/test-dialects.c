/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The export with the known restrictions of other ODBC drivers, imposed on the SQLite driver by the
 * linker's --wrap.  history/odbc.c names their sources.
 */
#include "history/odbc.h"

#include "base/table.h"
#include "tests/test.h"

#include <sql.h>
#include <sqlext.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define TIME_MS 9007199254740993LL /* no double holds it */
#define DETAIL_BYTES 20000

static char database[] = "/tmp/botella-dialects-XXXXXX";
static const char *dbms, *login; /* the end of the only connection string that is accepted */
static unsigned refusals;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(SQLGetInfo) __wrap_SQLGetInfo;
__typeof__(SQLGetDiagRec) __wrap_SQLGetDiagRec;
__typeof__(SQLDriverConnectW) __wrap_SQLDriverConnectW, __real_SQLDriverConnectW;
__typeof__(SQLBindParameter) __wrap_SQLBindParameter, __real_SQLBindParameter;
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

SQLRETURN
__wrap_SQLGetInfo(SQLHDBC connection, SQLUSMALLINT type, SQLPOINTER to, SQLSMALLINT size,
                  SQLSMALLINT *length)
{
    (void)connection, (void)length;
    assert_int_equal(type, SQL_DBMS_NAME);
    snprintf(to, (size_t)size, "%s", dbms);
    return SQL_SUCCESS;
}

SQLRETURN
__wrap_SQLGetDiagRec(SQLSMALLINT type, SQLHANDLE handle, SQLSMALLINT number, SQLCHAR *state,
                     SQLINTEGER *native, SQLCHAR *text, SQLSMALLINT size, SQLSMALLINT *length)
{
    (void)handle, (void)number, (void)length;
    snprintf((char *)state, 6, "%s", type == SQL_HANDLE_DBC ? "28000" : "HY000");
    snprintf((char *)text, (size_t)size, "refused");
    *native = strcmp(dbms, "Oracle") ? 0 : 1017;
    return SQL_SUCCESS;
}

SQLRETURN
__wrap_SQLDriverConnectW(SQLHDBC connection, SQLHWND window, SQLWCHAR *in, SQLSMALLINT size,
                         SQLWCHAR *out, SQLSMALLINT out_size, SQLSMALLINT *length,
                         SQLUSMALLINT mode)
{
    char text[300] = "";
    for (size_t i = 0; in[i] && i < sizeof text - 1; i++)
        text[i] = (char)in[i];
    if (strcmp(strstr(text, "PWD="), login) == 0)
        return __real_SQLDriverConnectW(connection, window, in, size, out, out_size, length, mode);
    refusals++;
    return SQL_ERROR;
}

SQLRETURN
__wrap_SQLBindParameter(SQLHSTMT statement, SQLUSMALLINT number, SQLSMALLINT direction,
                        SQLSMALLINT c_type, SQLSMALLINT type, SQLULEN size, SQLSMALLINT digits,
                        SQLPOINTER value, SQLLEN bytes, SQLLEN *length)
{
    bool is_long = type == SQL_WVARCHAR && size > 4000;
    if ((!strcmp(dbms, "Oracle") && (c_type == SQL_C_SBIGINT || type == SQL_BIGINT)) ||
        (!strcmp(dbms, "Microsoft SQL Server") && (type == SQL_WLONGVARCHAR || is_long)))
        return SQL_ERROR;
    return __real_SQLBindParameter(statement, number, direction, c_type, type, size, digits, value,
                                   bytes, length);
}

static bool
exports(const char *name, const char *password, const char *accepted)
{
    static char detail[DETAIL_BYTES + 1];
    char connection[200];
    dbms = name;
    login = accepted;
    refusals = 0;
    memset(detail, 'x', DETAIL_BYTES);
    snprintf(connection, sizeof connection, "Driver=SQLite3;Database=%s;SyncPragma=OFF", database);
    json_auto_t *input = json_pack("{s:[{s:s, s:s, s:I, s:s}]}", "rows", "kind", "events", "id",
                                   name, "time_ms", TIME_MS, "detail", detail);
    json_auto_t *result = history_export(connection, "user", password, input);
    return json_object_get(result, "dbms");
}

static void
rows_arrive_whole(void **state)
{
    sqlite3_stmt *rows;
    sqlite3 *db;
    (void)state;
    assert_true(exports("SQLite", "secret", "PWD=secret"));
    assert_true(exports("Oracle", "secret", "PWD=secret"));
    assert_true(exports("Microsoft SQL Server", "secret", "PWD=secret"));
    assert_int_equal(sqlite3_open(database, &db), SQLITE_OK);
    sqlite3_prepare_v2(db, "SELECT time_ms, length(detail) FROM botella_events", -1, &rows, NULL);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(sqlite3_step(rows), SQLITE_ROW);
        assert_int_equal(sqlite3_column_int64(rows, 0), TIME_MS);
        assert_int_equal(sqlite3_column_int64(rows, 1), DETAIL_BYTES);
    }
    sqlite3_finalize(rows);
    sqlite3_close(db);
}

static void
passwords_are_quoted_only_where_needed(void **state)
{
    (void)state;
    assert_true(exports("PostgreSQL", "a%41+", "PWD={a%41+}"));
    assert_true(exports("Microsoft SQL Server", "a;b}", "PWD={a;b}}}"));
    assert_true(exports("Oracle", "a#$_1", "PWD=a#$_1"));
    assert_int_equal(refusals, 0);
    assert_true(exports("Oracle", "a%b}", "PWD=a%b}"));
    assert_false(exports("Oracle", "a;DBQ=other", "PWD=a;DBQ=other"));
    assert_false(exports("Oracle", "wrong", "PWD=secret"));
    assert_int_equal(refusals, 1);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_arrive_whole),
        cmocka_unit_test(passwords_are_quoted_only_where_needed),
    };
    int fd = mkstemp(database);
    int failed = fd < 0 || close(fd) || cmocka_run_group_tests(tests, NULL, NULL);
    unlink(database);
    return failed;
}
