/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The paths and settings of a namespace, in an imitation of sysfs; and its identity. */
#include "tests/test.h"

#include "base/scope.h"
#include "lun/block/nvme_paths.h"
#include "lun/block/nvme_step.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static char folder[32];

static void
put(const char *place, const char *name, const char *value)
{
    char path[128];
    (void)mkdir(place, 0700);
    snprintf(path, sizeof path, "%s/%s", place, name);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    fprintf(file, "%s\n", value);
    fclose(file);
}

static void
put_controller(const char *name)
{
    put(name, "state", "live");
    put(name, "hostid", "a");
    put(name, "kato", "3");
    put(name, "fast_io_fail_tmo", "1");
    put(name, "reconnect_delay", "7");
}

static int
set_up(void **state)
{
    (void)state;
    snprintf(folder, sizeof folder, "test-controllers.XXXXXX");
    assert_true(mkdtemp(folder) && chdir(folder) == 0);
    put("nvme0n1", "nsid", "1");
    put_controller("nvme0");
    put_controller("nvme1");
    put("nvme0/nvme0c0n1", "ana_state", "optimized");
    put("nvme1/nvme0c1n1", "ana_state", "inaccessible");
    put("nvme1/nvme0c1n11", "ana_state", "optimized");
    return 0;
}

static int
remove_one(const char *path, const struct stat *st, int type, struct FTW *place)
{
    (void)st, (void)type, (void)place;
    return remove(path);
}

static int
tear_down(void **state)
{
    (void)state;
    return chdir("..") || nftw(folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void
a_standby_path_is_neither_usable_nor_failed(void **state)
{
    (void)state;
    struct multipath map;
    assert_int_equal(nvme_paths_read_at("nvme0", &map), -ENOTBLK);
    assert_int_equal(nvme_paths_read_at("nvme0n1", &map), 0);
    assert_int_equal(map.path_count, 2);
    assert_true(map.nvme.is_accessible && !multipath_is_degraded(&map));
    assert_false(multipath_is_unsafe(&map, NULL, 0));
    put("nvme0", "state", "connecting");
    assert_int_equal(nvme_paths_read_at("nvme0n1", &map), 0);
    assert_true(!map.nvme.is_accessible && multipath_is_degraded(&map));
}

static void
one_unsafe_controller_is_enough(void **state)
{
    static const char *const cases[][3] = {
        { "hostid", "b", "different host IDs" },
        { "kato", "0", "without keep-alives" },
        { "kato", "4", "resend" },
        { "fast_io_fail_tmo", "off", "resend" },
        { "reconnect_delay", "6", "resend" },
    };
    char why[MULTIPATH_WHY_SIZE];
    struct multipath map;
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        put_controller("nvme0");
        put("nvme0", cases[i][0], cases[i][1]);
        assert_int_equal(nvme_paths_read_at("nvme0n1", &map), 0);
        assert_true(multipath_is_unsafe(&map, why, sizeof why));
        assert_non_null(strstr(why, cases[i][2]));
    }
}

static void
pci_express_needs_no_settings(void **state)
{
    (void)state;
    struct multipath map;
    put("nvme2", "transport", "pcie");
    put("nvme2", "state", "live");
    put("nvme2/nvme2n1", "nsid", "1");
    assert_int_equal(nvme_paths_read_at("nvme2/nvme2n1", &map), 0);
    assert_true(map.nvme.is_accessible && !multipath_is_degraded(&map));
    assert_false(multipath_is_unsafe(&map, NULL, 0));
}

static void
the_identity_is_the_best_name_that_is_not_zero(void **state)
{
    (void)state;
    uint8_t list[64] = { 1, 8, 0, 0, 'e', [12] = 3, 16, 0, 0, 'u', [32] = 2, 16, 0, 0, 'n' };
    struct lun_info info;
    for (const char *id = "\2n\12u\2e"; *id; id += 2) {
        assert_int_equal(nvme_decode_identity(list, sizeof list, &info), 0);
        assert_memory_equal(info.id, id, 2);
        *(uint8_t *)memchr(list, id[1], sizeof list) = 0;
    }
    assert_int_equal(nvme_decode_identity(list, sizeof list, &info), BOT_EIDENTITY);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_standby_path_is_neither_usable_nor_failed),
        TEST(one_unsafe_controller_is_enough),
        TEST(pci_express_needs_no_settings),
        TEST(the_identity_is_the_best_name_that_is_not_zero),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
