/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a guest's note of doubt says, and what ends it. */
#include "hypervisor/files/guest_doubt.h"

#include "base/doubt_note.h"
#include "base/file.h"
#include "base/scope.h"
#include "tests/test.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define LINE(cause, rest) "{\"cause\": \"" cause "\", \"time_ms\": 10" rest "}\n"
#define RANGE(offset, length) ", \"file\": \"d\", \"offset\": " #offset ", \"length\": " #length

static void
assert_parsed(const char *text, const char *expected)
{
    json_auto_t *doubts = doubt_note_parse(text, strlen(text));
    CLEANUP_FREE char *got = json_dumps(doubts, JSON_COMPACT);
    for (char *quote = got; (quote = strchr(quote, '"'));)
        *quote = '\'';
    assert_string_equal(got, expected);
}

static void
ranges_of_one_file_are_merged(void **)
{
    assert_parsed(LINE("repair", RANGE(100, 10)) LINE("revert", "") LINE("repair", RANGE(0, 20)),
                  "[{'cause':'repair','time_ms':10,'file':'d','offset':0,'length':110},"
                  "{'cause':'revert','time_ms':10}]");
    assert_parsed(LINE("repair", RANGE(100, 10)) LINE("repair", ", \"file\": \"d\""),
                  "[{'cause':'repair','time_ms':10,'file':'d'}]");
}

static void
what_cannot_be_read_counts(void **)
{
    assert_parsed("", "[{'cause':'unknown','time_ms':0}]");
    assert_parsed(LINE("journal", "") "{\"cau",
                  "[{'cause':'journal','time_ms':10},{'cause':'unknown','time_ms':0}]");
}

static void
a_comparison_ends_only_earlier_doubts_about_damage(void **)
{
    static const struct {
        const char *note;
        int64_t began_ms;
        bool stays;
    } cases[] = {
        { LINE("repair", "") LINE("overwritten", ""), 11, false },
        { LINE("repair", ""), 10, true },
        { LINE("repair", "") LINE("revert", ""), 11, true },
        { LINE("journal", ""), 11, true },
        { "", 11, true },
    };
    char folder[] = "/tmp/test-guest-doubt.XXXXXX", path[100];
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/" DOUBT_NOTE, folder);

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const char *what;
        assert_int_equal(file_replace(path, cases[i].note, strlen(cases[i].note), 0600), 0);
        assert_string_equal(guest_keeps_copies(folder, &what), "botella accept");

        assert_int_equal(guest_doubt_compared(folder, INT64_MAX - 1, INT64_MAX), 0);
        assert_true(guest_doubt_has(folder));
        assert_int_equal(guest_doubt_compared(folder, 0, cases[i].began_ms), 0);
        assert_int_equal(guest_doubt_has(folder), cases[i].stays);

        json_auto_t *doubts = NULL;
        assert_int_equal(guest_doubt_accept(folder, &doubts), cases[i].stays ? 0 : -ENOENT);
        assert_null(guest_keeps_copies(folder, &what));
    }
    assert_int_equal(rmdir(folder), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_of_one_file_are_merged),
        cmocka_unit_test(what_cannot_be_read_counts),
        cmocka_unit_test(a_comparison_ends_only_earlier_doubts_about_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
