/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The header of saved memory, and which changes of guest.conf it survives. */
#include "hypervisor/files/guest_memory.h"

#include "base/scope.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define UUID "uuid = 11111111-2222-3333-4444-555555555555\n"
#define DEVICES "disk.0.file = a.img\nnic.0.network = lan\n"

static struct guest_memory memory, parsed;
static struct guest_conf present;
static char why[1024];

static void
define(const char *keys, struct guest_conf *conf)
{
    char text[1024];
    snprintf(text, sizeof text, "version = 1\nname = g\n%s%s", keys,
             strstr(keys, "memory") ? "" : "memory = 64M\n");
    assert_int_equal(guest_conf_parse(text, strlen(text), "guest.conf", NULL, conf), 0);
}

static void
save(const char *keys)
{
    const struct qemu_resolver resolver = { "pc-q35-7.2", "pc-i440fx-7.2", ACCEL_TCG };
    define(keys, &present);
    memory.bytes = 5;
    memory.crc = UINT32_MAX;
    assert_int_equal(qemu_resolve(&present, &resolver, &memory.config, why, sizeof why), 0);
}

static int
adapt_to(const char *keys)
{
    save(UUID DEVICES);
    define(keys, &present);
    return guest_memory_adapt(&memory.config, &present, why, sizeof why);
}

static void
test_header(void **state)
{
    (void)state;
    save(UUID DEVICES);
    CLEANUP_FREE char *text = guest_memory_format(&memory);
    assert_int_equal(guest_memory_parse(text, strlen(text), &parsed, why, sizeof why), 0);
    assert_int_equal(parsed.bytes, 5);
    assert_int_equal(parsed.crc, UINT32_MAX);
    assert_string_equal(parsed.config.machine, "pc-q35-7.2");
    assert_int_equal(guest_memory_parse(text, strlen(text) - 1, &parsed, why, sizeof why),
                     BOT_ECORRUPT);
    assert_int_equal(guest_memory_parse("{\"format\":2}", 12, &parsed, why, sizeof why),
                     BOT_EVERSION);
}

static void
test_limits_follow_and_hardware_stays(void **state)
{
    const struct guest_conf *conf = &memory.config.conf;
    (void)state;
    assert_int_equal(adapt_to(UUID "disk.0.file = a.img\ndisk.0.volume = slow\ndisk.0.iops = 7\n"
                                   "nic.0.network = dmz\nnic.0.filter = mac\nmemory = 1G\n"),
                     0);
    assert_string_equal(conf->disks[0].volume, "slow");
    assert_int_equal(conf->disks[0].iops, 7);
    assert_string_equal(conf->nics[0].network, "dmz");
    assert_int_equal(conf->nics[0].filter, present.nics[0].filter);
    assert_int_equal(conf->memory_bytes, 64 << 20);
}

static void
test_other_devices_are_refused(void **state)
{
    static const char *const definitions[] = {
        "uuid = 11111111-2222-3333-4444-555555555556\n" DEVICES,
        UUID "disk.0.file = b.img\nnic.0.network = lan\n",
        UUID "disk.0.file = a.img\n",
        UUID DEVICES "disk.1.file = b.img\n",
        UUID DEVICES "disk.0.readonly = yes\n",
        UUID DEVICES "qemu.args = -no-hpet\n",
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(definitions); i++)
        assert_int_equal(adapt_to(definitions[i]), BOT_EREFUSED);
}

static void
test_disks_that_others_write_are_refused(void **state)
{
    (void)state;
    save(UUID DEVICES);
    assert_int_equal(guest_memory_check(&memory.config, why, sizeof why), 0);
    memory.config.conf.disks[0].shared = true;
    assert_int_equal(guest_memory_check(&memory.config, why, sizeof why), BOT_EREFUSED);
    save(UUID "disk.0.lun = /dev/sdz\n");
    assert_int_equal(guest_memory_check(&memory.config, why, sizeof why), BOT_EREFUSED);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_header),
        cmocka_unit_test(test_limits_follow_and_hardware_stays),
        cmocka_unit_test(test_other_devices_are_refused),
        cmocka_unit_test(test_disks_that_others_write_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
