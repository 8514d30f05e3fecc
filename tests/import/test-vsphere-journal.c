/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the journal of a move from vSphere stores, and what it keeps of another release's. */
#include "base/file.h"
#include "base/scope.h"
#include "import/vsphere/journal.h"
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

static char folder[] = "/tmp/botella-journal-XXXXXX";
static char path[sizeof folder + 16];
static struct why why;

static int
open_text(struct journal *journal, const char *text)
{
    assert_int_equal(file_replace(path, text, strlen(text), 0600), 0);
    return journal_open(journal, path, "unused", &why);
}

static void
assert_saves(struct journal *journal, const char *expected)
{
    assert_int_equal(journal_save(journal, path, &why), 0);

    json_auto_t *stored = json_load_file(path, 0, NULL);
    CLEANUP_FREE char *text = json_dumps(stored, JSON_COMPACT);
    assert_string_equal(text, expected);
}

static void
test_a_move_adds_each_key_when_it_applies(void **state)
{
    json_auto_t *given = json_pack("{s:s, s:b}", "network", "br0", "verify", true);
    json_auto_t *nics = json_pack("[{s:s}]", "network", "LAN");
    json_auto_t *report = json_pack("{s:s}", "name", "web");
    struct journal journal;
    char start[256], expected[512];

    (void)state;
    (void)unlink(path);
    assert_int_equal(journal_open(&journal, path, "web", &why), 0);
    assert_int_equal(journal.state, JOURNAL_NEW);
    assert_true(has_prefix(journal.snapshot, "botella-"));

    journal_merge_options(&journal, given);
    journal_set_original(&journal, true, nics);
    journal_set_uuid(&journal, "u");
    journal_add_disconnected(&journal, "4000");
    journal.has_stage = true;
    journal.state = JOURNAL_COPYING;
    snprintf(
        start, sizeof start,
        "{\"version\":1,\"name\":\"web\",\"snapshot\":\"%s\",\"options\":{\"network\":\"br0\"},"
        "\"disconnected\":{\"4000\":true},\"nics\":[{\"network\":\"LAN\"}],\"running\":true,"
        "\"uuid\":\"u\",\"has_stage\":true",
        journal.snapshot);
    snprintf(expected, sizeof expected, "%s,\"is_warm\":false,\"state\":\"copying\"}", start);
    assert_saves(&journal, expected);

    journal.is_warm = true;
    journal.has_timing = true;
    journal.expected_downtime_ms = 7;
    journal.was_asked = true;
    journal.has_stopped = true;
    journal_replace(&journal.report, json_incref(report));
    journal.has_started = true;
    journal.state = JOURNAL_MOVED;
    snprintf(expected, sizeof expected,
             "%s,\"is_warm\":true,\"state\":\"moved\",\"expected_downtime_ms\":7,\"asked\":true,"
             "\"stopped\":true,\"report\":{\"name\":\"web\"},\"started\":true}",
             start);
    assert_saves(&journal, expected);
    journal_close(&journal);

    assert_int_equal(journal_open(&journal, path, "unused", &why), 0);
    assert_int_equal(journal.state, JOURNAL_MOVED);
    assert_true(journal_has_disconnected(&journal, "4000"));
    assert_false(journal_has_disconnected(&journal, "4001"));
    assert_saves(&journal, expected);
    journal_close(&journal);
}

static void
test_what_is_unknown_survives(void **state)
{
    static const char text[] = "{\"later\":[1],\"version\":1,\"state\":\"pondering\","
                               "\"options\":{\"later\":2},\"asked\":false}";
    struct journal journal;

    (void)state;
    assert_int_equal(open_text(&journal, text), 0);
    assert_int_equal(journal.state, JOURNAL_UNKNOWN);
    assert_true(journal_has_cutover_begun(&journal));
    assert_saves(&journal, text);
    journal_close(&journal);
}

static void
test_a_fallback_gives_up_the_warm_copy_only_after_the_shutdown(void **state)
{
    static const char text[] =
        "{\"version\":1,\"has_stage\":true,\"is_warm\":true,\"state\":\"stopping\"}";
    struct journal journal;

    (void)state;
    assert_int_equal(open_text(&journal, text), 0);
    journal_fall_back(&journal);
    assert_saves(&journal, "{\"version\":1,\"has_stage\":true,\"is_warm\":true,"
                           "\"state\":\"copying\",\"stopped\":false,\"asked\":false}");

    journal.has_stopped = true;
    journal_fall_back(&journal);
    assert_false(journal.is_warm);
    journal_close(&journal);
}

static void
test_another_version_or_damage_is_refused(void **state)
{
    struct journal journal;

    (void)state;
    assert_int_equal(open_text(&journal, "{\"version\":2}"), BOT_ECORRUPT);
    journal_close(&journal);
    assert_int_equal(open_text(&journal, "{\"version\":1"), BOT_ECORRUPT);
    journal_close(&journal);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_move_adds_each_key_when_it_applies),
        cmocka_unit_test(test_what_is_unknown_survives),
        cmocka_unit_test(test_a_fallback_gives_up_the_warm_copy_only_after_the_shutdown),
        cmocka_unit_test(test_another_version_or_damage_is_refused),
    };

    if (!mkdtemp(folder))
        return 1;
    snprintf(path, sizeof path, "%s/journal.json", folder);

    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    (void)unlink(path);
    (void)rmdir(folder);
    return failed;
}
