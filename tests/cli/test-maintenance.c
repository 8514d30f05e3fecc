/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A host is in maintenance, or not, until somebody says otherwise, whatever happens to it meanwhile. */
#include "daemon/hosts/maintenance.h"

#include "tests/base/syncs.h"
#include "tests/test.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void
outlives_the_host(void **state)
{
    char folder[] = "test-maintenance.XXXXXX", synced[64];
    struct maintenance maintenance;
    (void)state;
    assert_non_null(mkdtemp(folder));
    snprintf(synced, sizeof synced, "folder %s", folder);
    for (int on = 1; on >= 0; on--) {
        maintenance_open(&maintenance, folder);
        assert_true(maintenance_is_on(&maintenance) != on);
        (void)syncs_take();
        assert_int_equal(maintenance_set(&maintenance, on), 0);
        assert_non_null(strstr(syncs_take(), synced));
        assert_true(maintenance_is_on(&maintenance) == on);
    }
    maintenance_open(&maintenance, folder);
    assert_false(maintenance_is_on(&maintenance));
    assert_int_equal(rmdir(folder), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(outlives_the_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
