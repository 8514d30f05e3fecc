/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The go-live checklist: each fault opens its own row, and no missing answer leaves one done. */
#include "daemon/health/checklist.h"

#include "base/scope.h"
#include "base/table.h"
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#define CHECKED                                                                     \
    "{'accel': 'kvm', 'firewall': true, 'volumes': [{'label': 'v'}], 'findings': [" \
    "{'verdict': 'ok', 'what': 'clock'}, {'verdict': 'warn', 'what': 'alarm'}]}"
#define READY                                                                                      \
    "{'hosts': [{'host': 'h1', 'uuid': 'u1', 'result': " CHECKED "},"                              \
    "           {'host': 'h2', 'uuid': 'u2', 'result': " CHECKED "}],"                             \
    " 'duties': {'managers': ['h1', 'h2'], 'ca_key': ['h1', 'h2']},"                               \
    " 'proofs': {'qualify/u1': {'verdict': 'safe', 'array': 'ACME 9'},"                            \
    "            'qualify/u2': {'verdict': 'safe', 'array': 'ACME 9'},"                            \
    "            'verify/x': {'kind': 'verify', 'target': 'nfs://n/b/', 'ok': 2, 'failed': 0},"    \
    "            'notify/last': {'ok': true, 'settings': {'syslog': 'local'}}},"                   \
    " 'status': {'result': {'alarms': ['advice'], 'alarm_details': [{'severity': 'info'}]}},"      \
    " 'failover.plan': {'result': {'unreachable': [], 'hosts': [{'guests': ["                      \
    "     {'guest': 'web', 'restart': true, 'to': 'h2'}, {'guest': 'lab', 'restart': false}]}]}}," \
    " 'failover.history': {'result': [{'host': 'h1', 'guests': {'web': {'running': 5}}}]},"        \
    " 'job.list': {'result': {'uncovered_total': 0, 'jobs': [{'job': 'nightly', 'enabled': true,"  \
    "     'target': 'nfs://n/b', 'verified': {'point': 'p'},"                                      \
    "     'settings': {'to': 'nas'}, 'last_run': {'state': 'ok', 'ok': 2}},"                       \
    "     {'job': 'hourly', 'enabled': true, 'settings': {'snapshot': 'disks'}}]}},"               \
    " 'drill.report': {'result': {'guests': [{'guest': 'web', 'backup': 'ok',"                     \
    "     'proofs': {'backup': {'passed': true}}}]}},"                                             \
    " 'alarm.show': {'result': {'settings': {'syslog': 'local', 'delay': '5s'}}},"                 \
    " 'grant.list': {'result': {'grants': ["                                                       \
    "     {'group': 'user:ada', 'role': 'administrator', 'scope': 'cluster'}]}},"                  \
    " 'updates.show': {'result': {'hosts': [{'host': 'h1', 'report': {"                            \
    "     'packaged': true, 'offered': true, 'refreshed_ms': 5}}]}},"                              \
    " 'site.list': {'result': {'sites': [{'site': 'west', 'witness': {'state': 'ok'}}]}},"         \
    " 'otp.show': {'result': {'required': true, 'by_invitation': true}}}"

static json_t *
parse(const char *quoted)
{
    CLEANUP_FREE char *text = strdup(quoted);
    for (char *at = text; (at = strchr(at, '\''));)
        *at = '"';

    json_t *json = json_loads(text, JSON_DECODE_ANY, NULL);
    assert_non_null(json);
    return json;
}

/* Sets the member at 'path', whose parts are separated by blanks.  A NULL 'value' removes it. */
static void
change(json_t *at, const char *path, const char *value)
{
    CLEANUP_FREE char *copy = strdup(path);
    char *rest = copy;
    char *key = strsep(&rest, " ");

    for (; rest; key = strsep(&rest, " "))
        at = json_is_array(at) ? json_array_get(at, strtoul(key, NULL, 10))
                               : json_object_get(at, key);

    int error = value ? json_object_set_new(at, key, parse(value)) : json_object_del(at, key);
    assert_int_equal(error, 0);
}

/* 'expected' has the rows that are neither done nor manual.  Each must have 'words'. */
static void
expect_rows(const json_t *facts, const char *state, const char *expected, const char *words)
{
    json_auto_t *result = checklist_step(facts);
    char seen[400] = "";
    char findings[4000];
    const json_t *row;
    size_t i;

    json_array_foreach(json_object_get(result, "rows"), i, row) {
        assert_int_equal(json_says(row, "state", "done"), !*json_str(row, "advice"));
        assert_int_equal(json_says(row, "state", "manual"), json_says(row, "id", "keys"));
        if (json_says(row, "state", "done") || json_says(row, "state", "manual"))
            continue;
        snprintf(seen + strlen(seen), sizeof seen - strlen(seen), "%s%s", *seen ? " " : "",
                 json_str(row, "id"));
        if (!strstr(json_list(row, "findings", findings, sizeof findings), words))
            fail_msg("no \"%s\" in \"%s\"", words, findings);
    }

    assert_string_equal(seen, expected);
    assert_string_equal(json_str(result, "state"), state);
}

static void
a_ready_cluster_is_done(void **state)
{
    json_auto_t *facts = parse(READY);
    (void)state;

    expect_rows(facts, "done", "", "");
    change(facts, "hosts 1 result volumes 0 watchdog", "'armed'");
    expect_rows(facts, "done", "", "");
}

static void
each_fault_opens_its_row(void **state)
{
    static const struct {
        const char *path, *value, *rows, *words;
    } faults[] = {
        { "hosts 1 result findings 0 verdict", "'warn'", "hosts", "h2: clock" },
        { "status result alarm_details 0 severity", "'warning'", "alarms", "advice" },
        { "status result alarm_details", NULL, "alarms", "advice" },
        { "hosts 0 result accel", "'auto'", "kvm", "h1 has accel = auto" },
        { "hosts 1 uuid", "'joined again'", "qualified", "h2 has not" },
        { "proofs qualify/u1 verdict", "'incomplete'", "qualified", "incomplete" },
        { "hosts 1 result volumes 0 watchdog", "'missing'", "fencing", "h2 has no watchdog" },
        { "hosts 1 result volumes 0 watchdog", "'off'", "fencing", "h2 has no watchdog" },
        { "hosts 1 result volumes", "[]", "fencing", "h2 has no volume" },
        { "failover.plan result hosts 0 guests 0 to", "null", "plan", "web" },
        { "failover.plan result hosts 0 guests 0 restart", "false", "plan", "no guest" },
        { "failover.history result 0 guests web running", NULL, "failover", "no failover" },
        { "duties managers", "['h1']", "successors", "no second manager" },
        { "duties ca_key", "['h1']", "successors", "key of the CA" },
        { "job.list result uncovered_total", "1", "backups", "without a job" },
        { "job.list result jobs 0 last_run", "null", "backups", "has not run" },
        { "job.list result jobs 0 last_run state", "'failed'", "backups", "failed" },
        { "job.list result jobs 0 last_run ok", "0", "backups", "nothing" },
        { "job.list result jobs 0 enabled", "false", "backups restore", "no enabled" },
        { "job.list result jobs 0 verified", NULL, "restore", "on nas" },
        { "drill.report result guests 0 backup", "'missing'", "backups", "are gone" },
        { "drill.report result guests 0 backup", "'unconfirmed'", "backups", "not been seen" },
        { "drill.report result guests 0 backup", "'partial'", "backups", "lacks" },
        { "drill.report result guests 0 backup", "'never'", "backups", "web has no backup" },
        { "drill.report result guests 0 backup", "'too_old'", "backups", "too old" },
        { "drill.report result guests 0 proofs backup passed", "false", "restore", "web was not" },
        { "drill.report result guests 0 proofs backup overdue", "true", "restore", "overdue" },
        { "updates.show result unfinished", "'h2'", "updates", "at host h2" },
        { "updates.show result hosts 0 report waiting", "3", "updates", "updates: 3" },
        { "updates.show result hosts 0 report offered", "false", "updates", "no source" },
        { "updates.show result hosts 0 report unreadable", "'404'", "updates", "404" },
        { "updates.show result hosts 0 report broken", "true", "updates", "incomplete" },
        { "updates.show result hosts 0 report outdated_guests", "1", "updates", "outdated" },
        { "site.list result sites 0 witness", NULL, "witness", "site west has none" },
        { "site.list result sites 0 witness", "{'state': 'failed', 'error': 'refused'}", "witness",
          "refused" },
        { "proofs verify/x failed", "1", "restore", "failed" },
        { "proofs verify/y", "{'kind': 'verify', 'target': 'nfs://n/b', 'time_ms': 9, 'failed': 1}",
          "restore", "failed" },
        { "alarm.show result settings syslog", NULL, "notifications", "is set" },
        { "alarm.show result settings hook", "'/page'", "notifications", "not been tested" },
        { "proofs notify/last", NULL, "notifications", "not been tested" },
        { "proofs notify/last ok", "false", "notifications", "failed" },
        { "grant.list result grants 0 group", "'token:ci'", "logins", "no user" },
        { "grant.list result grants 0 scope", "'zone'", "logins", "no user" },
        { "otp.show result required", "false", "logins", "password alone" },
        { "otp.show result by_invitation", "false", "logins", "set up a second factor" },
        { "grant.list result grants 0 sign_on", "'name'", "logins", "whoever signs on" },
        { "hosts 0 result firewall", "false", "firewall", "h1" },
    };
    (void)state;

    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        json_auto_t *facts = parse(READY);
        change(facts, faults[i].path, faults[i].value);
        expect_rows(facts, "open", faults[i].rows, faults[i].words);
    }
}

static void
a_failed_call_is_unknown(void **state)
{
    static const char *const rows[] = { "alarms",        "plan",   "failover", "backups restore",
                                        "notifications", "logins", "logins",   "backups restore",
                                        "updates",       "witness" };
    (void)state;

    assert_null(checklist_calls[ARRAY_SIZE(rows)]);
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        json_auto_t *facts = parse(READY);
        change(facts, checklist_calls[i], "{'message': 'timed out'}");
        expect_rows(facts, "unknown", rows[i], "timed out");
    }
}

static void
a_host_without_an_answer_is_named(void **state)
{
    json_auto_t *facts = parse(READY);
    json_auto_t *named = parse("['h2']");
    (void)state;

    change(facts, "hosts 1 result firewall", NULL);
    expect_rows(facts, "unknown", "firewall", "h2");

    change(facts, "hosts 1 result", NULL);
    change(facts, "hosts 1 message", "'its botellad is too old'");
    change(facts, "failover.plan result unreachable", "['h2']");
    expect_rows(facts, "unknown", "hosts alarms kvm fencing plan backups firewall", "host h2");

    change(facts, "failover.history result", "[]");
    change(facts, "hosts 0 result accel", "'tcg'");
    expect_rows(facts, "open", "hosts alarms kvm fencing plan failover backups firewall",
                "host h2");

    json_auto_t *result = checklist_step(facts);
    assert_true(json_equal(json_object_get(result, "unreachable"), named));
}

static void
without_facts_nothing_is_done(void **state)
{
    json_auto_t *result = checklist_step(NULL);
    (void)state;
    assert_string_equal(json_str(result, "state"), "unknown");
    assert_null(json_find(json_object_get(result, "rows"), "state", "done"));
}

static void
many_findings_are_counted(void **state)
{
    json_auto_t *facts = parse(READY);
    json_t *status = json_object_get(json_object_get(facts, "status"), "result");
    (void)state;

    for (int i = 0; i < CHECKLIST_FINDINGS_MAX + 30; i++)
        json_array_append_new(json_object_get(status, "alarms"), json_sprintf("alarm %d", i));
    expect_rows(facts, "open", "alarms", "and 30 more");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_ready_cluster_is_done),
        cmocka_unit_test(each_fault_opens_its_row),
        cmocka_unit_test(a_failed_call_is_unknown),
        cmocka_unit_test(a_host_without_an_answer_is_named),
        cmocka_unit_test(without_facts_nothing_is_done),
        cmocka_unit_test(many_findings_are_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
