/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The definition of a test copy: the same machine, with nothing that reaches the outside. */
#include "hypervisor/guest_trial.h"

#include "base/scope.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/qemu/qemu_config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define UUID "11111111-2222-4333-8444-555555555555"
#define ORIGINAL                                                                          \
    "version = 1\nuuid = " UUID "\nname = web\nmemory = 64M\ntags = prod\nstart = auto\n" \
    "start.order = 7\nserial = no\napart = db\nqemu.args = -S\ndrill.ports = 22,443\n"    \
    "disk.0.file = disk0.img\ndisk.1.lun = /dev/disk/by-id/wwn-0x1\n"                     \
    "nic.0.network = lan\nnic.1.network = wan\nnic.1.mac = 52:54:00:00:00:01\n"           \
    "nic.2.network = lan\n"

static struct guest_conf conf;
static char why[512];

static char *
define(void)
{
    const struct guest_copying copying = { .name = "copy", .host = "alpha", .id = "0abcd" };
    char *text;
    if (guest_trial_define(ORIGINAL, &copying, &text, why, sizeof why))
        fail_msg("%s", why);
    assert_int_equal(guest_text_parse(text, strlen(text), "copy", &conf, why, sizeof why), 0);
    return text;
}

static void
it_is_the_same_machine_on_islands(void **state)
{
    (void)state;
    CLEANUP_FREE char *text = define();
    char mac[sizeof conf.nics[0].mac];
    qemu_derive_mac(UUID, 0, mac);

    assert_string_equal(conf.trial.of, UUID);
    assert_string_not_equal(conf.uuid, UUID);
    assert_true(guest_gives_way(&conf));
    assert_string_equal(conf.nics[0].mac, mac);
    assert_string_equal(conf.nics[1].mac, "52:54:00:00:00:01");
    assert_int_equal(conf.start_order, 7);
    assert_string_equal(conf.drill.ports, "22,443");

    assert_true(guest_is_island(conf.nics[0].network, "0abcd"));
    assert_false(guest_is_island(conf.nics[0].network, "0abce"));
    assert_string_equal(conf.nics[0].network, conf.nics[2].network);
    assert_string_not_equal(conf.nics[0].network, conf.nics[1].network);

    assert_true(conf.disks[0].present && conf.serial);
    assert_false(conf.disks[1].present || conf.tags[0] || conf.apart[0] || conf.qemu_args[0]);
}

static void
it_cannot_be_made_harmful(void **state)
{
    static const char *const changes[][2] = {
        { "nic.0.network", "lan" }, { "disk.2.lun", "/dev/disk/by-id/wwn-0x1" },
        { "qemu.args", "-S" },      { "failover", "restart" },
        { "start", "auto" },        { "tags", "prod" },
    };
    (void)state;
    CLEANUP_FREE char *text = define();

    for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
        json_auto_t *settings = json_pack("{s:s}", changes[i][0], changes[i][1]);
        CLEANUP_FREE char *changed = NULL;
        int error = guest_text_apply(text, settings, &changed, why, sizeof why);
        if (!error)
            error = guest_text_parse(changed, strlen(changed), "copy", NULL, why, sizeof why);
        assert_int_not_equal(error, 0);
        assert_non_null(strstr(why, "a test copy cannot have"));
    }
}

static void
ports_are_checked(void **state)
{
    static const char *const bad[] = {
        "0", "65536", "ssh", "22;80", "-1", "1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17"
    };
    uint16_t ports[GUEST_PORTS_MAX];
    (void)state;

    assert_int_equal(guest_ports_parse("22, 65535", ports), 2);
    assert_int_equal(ports[1], 65535);
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_true(guest_ports_parse(bad[i], ports) < 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_the_same_machine_on_islands),
        cmocka_unit_test(it_cannot_be_made_harmful),
        cmocka_unit_test(ports_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
