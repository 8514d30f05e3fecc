/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What people read of an event. */
#include "api/message.h"
#include "api/notice.h"

#include "tests/test.h"

static void
a_migration_that_failed_says_what_became_of_the_guest(void **state)
{
    static const struct { const char *outcome, *why, *text; } cases[] = {
        { "it has powered off", "", "guest web was not migrated to h2: it has powered off" },
        { "it runs here as before", "the other host does not respond",
          "guest web was not migrated to h2: it runs here as before: the other host does not respond" },
    };
    char text[200];
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_t *body = json_pack("{s:s, s:s, s:s, s:s}", "guest", "web", "to", "h2", "outcome", cases[i].outcome, "why", cases[i].why);
        assert_string_equal(message_render(event_kinds[EVENT_MIGRATE_FAILED].message, body, text, sizeof text), cases[i].text);
        json_decref(body);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(a_migration_that_failed_says_what_became_of_the_guest) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
