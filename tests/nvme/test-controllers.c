/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The paths and settings of a namespace, in an imitation of sysfs; and its identity. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/block/nvme_paths.h"
#include "lun/block/nvme_step.h"
#include "lun/block/path_state.h"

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

static void
a_namespace_without_a_name_is_known_by_its_serial_number(void **state)
{
    (void)state;
    uint8_t controller[64] = "    0000";
    struct lun_info one = { 0 }, other = { 0 };
    assert_int_equal(nvme_make_identity(controller, 1, &one), BOT_EIDENTITY);
    controller[4] = 'v';
    assert_int_equal(nvme_make_identity(controller, 1, &one), 0);
    for (unsigned at = 4; at <= sizeof controller; at++) { /* the last round changes the NSID */
        uint8_t changed[sizeof controller + 1] = { 0 };
        memcpy(changed, controller, sizeof controller);
        changed[at]++;
        assert_int_equal(nvme_make_identity(changed, 1 + changed[sizeof controller], &other), 0);
        assert_memory_not_equal(one.id, other.id, one.id_length);
    }
}

static void
the_controller_decides_how_long_a_lost_command_runs(void **state)
{
    (void)state;
    assert_int_equal(nvme_lost_ms(&(struct nvme_times){ 3000, 1000, 0 }, 3000), 9000);
    assert_int_equal(nvme_lost_ms(&(struct nvme_times){ 10000, 100, 0 }, 3000), 30000);
    assert_int_equal(nvme_lost_ms(&(struct nvme_times){ 0, 10000, 500 }, 11000), 60500);
    assert_int_equal(nvme_lost_ms(&(struct nvme_times){ 0 }, 0), 0);
}

/* Whether a write is held that was in flight since the last sample. */
static bool
is_held(struct lost *lost, const struct lost_sample *sample, uint64_t now_ns)
{
    uint32_t failures = lost->failures;
    lost_see(lost, sample, now_ns);
    return lost_write(lost, failures, true, 9000, now_ns) == now_ns + 9 * NS_PER_S;
}

static void
a_controller_that_fails_or_reconnects_holds_writes(void **state)
{
    static const char *const changes[][3] = {
        { "cntlid", "1" },         { "state", "resetting", "held" },
        { "state", "connecting" }, { "cntlid", "3" },
        { "state", "live" },       { "cntlid", "4", "held" },
    };
    struct lost lost = { 0 };
    struct path_state *reader;
    uint64_t now_ns = NS_PER_S;
    (void)state;
    assert_int_equal(symlink("nvme0", "nvme7") | path_state_open_at("nvme0n1", &reader), 0);
    for (size_t i = 0; i < ARRAY_SIZE(changes); i++, now_ns += 20 * NS_PER_MS) {
        put("nvme0", changes[i][0], changes[i][1]);
        assert_int_equal(is_held(&lost, path_state_read(reader, now_ns), now_ns), !!changes[i][2]);
    }
    assert_true(unlink("nvme7") == 0 && is_held(&lost, path_state_read(reader, now_ns), now_ns));
    path_state_close(reader);
}

static void
a_failed_path_of_dm_multipath_holds_writes(void **state)
{
    static const char *const changes[][2] = {
        { "A 0" }, { "F 1", "held" }, { "F 1" }, { "F 2", "held" },
        { "A 2" }, { "A 3", "held" }, { "A 0" }, /* a reloaded table */ { "F 1", "held" },
    };
    struct lost lost = { 0 };
    struct lost_sample sample;
    char status[80];
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
        snprintf(status, sizeof status, "2 0 0 0 1 1 A 0 2 0 8:0 A 0 8:16 %s ", changes[i][0]);
        assert_true(path_state_parse(status, &sample) && sample.count == 2);
        assert_int_equal(is_held(&lost, &sample, i), !!changes[i][1]);
    }
    assert_true(is_held(&lost, NULL, NS_PER_MS));
    assert_true(is_held(&lost, &sample, 2 * NS_PER_S)); /* it may have been up meanwhile */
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
        TEST(a_namespace_without_a_name_is_known_by_its_serial_number),
        TEST(the_controller_decides_how_long_a_lost_command_runs),
        TEST(a_controller_that_fails_or_reconnects_holds_writes),
        TEST(a_failed_path_of_dm_multipath_holds_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
