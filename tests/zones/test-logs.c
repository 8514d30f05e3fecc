/* SPDX-License-Identifier: GPL-2.0-or-later */
/* On a host of several zones, neither a guest's name nor its UUID leads to another zone's log. */
#include "tests/test.h"

#include "base/file.h"
#include "hypervisor/bin/tree.h"
#include "hypervisor/host/logs.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define UUID "5e2a46db-0347-4f39-8857-6587aa9ae8df"

static char folder[] = "/tmp/test-logs.XXXXXX", path[PATH_MAX];
static json_t *links;

static bool
has_log(const char *name, const char *uuid, const char *zone)
{
    return access(logs_console_path(folder, links, name, uuid, zone, path, sizeof path), F_OK) == 0;
}

static void
logs_stay_in_their_zone(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(folder));
    links = logs_read_links(folder);
    logs_console_path(folder, links, "ownerless", UUID, "", path, sizeof path);
    assert_string_equal(strrchr(path, '/'), "/ownerless.console.log");
    assert_int_equal(logs_claim(folder, links, "db", UUID, "intranet"), 0);
    logs_console_path(folder, links, "db", UUID, "intranet", path, sizeof path);
    assert_int_equal(file_replace(path, "x", 1, 0600), 0);

    assert_true(has_log("renamed", UUID, "intranet"));
    assert_true(has_log("db", "", "intranet"));
    assert_false(has_log("db", UUID, "dmz"));
    assert_false(has_log("db", "", "dmz"));
    assert_false(has_log("db", UUID, ""));

    assert_int_equal(logs_claim(folder, links, "db", UUID, "dmz"), 0);
    assert_false(has_log("db", UUID, "dmz"));
    assert_true(has_log("db", UUID, "intranet"));
    json_decref(links);
    links = logs_read_links(folder);
    assert_true(has_log("db", UUID, "intranet"));
    json_decref(links);
    assert_int_equal(tree_remove(AT_FDCWD, folder), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(logs_stay_in_their_zone) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
