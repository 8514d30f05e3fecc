/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The guest policy, and the choice of QEMU's user. */
#include "zones/policy.h"

#include "base/scope.h"
#include "hypervisor/launch/guest_confine.h"
#include "hypervisor/qemu/qemu_config.h"
#include "hypervisor/qemu/qemu_user.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct policy policy;
static struct policy_host host = { "spare", &policy, true };
static struct guest_conf conf;
static struct conf_error wrong;
static char why[1024];

static int
load(const char *text)
{
    struct conf *file;
    policy_clear(&policy);
    assert_int_equal(conf_parse("file", text, strlen(text), &file, &wrong), 0);
    int error = policy_parse(file, &policy, &wrong);
    conf_free(file);
    return error;
}

static int
check(const char *rules, const char *zone, const char *keys)
{
    char text[2048];
    struct guest_conf_text collected = { why, sizeof why, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    assert_int_equal(load(rules), 0);
    snprintf(text, sizeof text,
             "version = 1\nname = www\nuuid = 6f1c1a52-3b0e-4d57-9a40-0c6d2f8e7b11\n"
             "memory = 64M\n%s\n",
             keys);
    if (guest_conf_parse(text, strlen(text), "guest.conf", &report, &conf))
        fail_msg("%s", why);
    return policy_check(&host, zone, &conf, false, why, sizeof why);
}

/* For each combination of keys, the lines in the refusal are enough, and for that zone only. */
static void
refusal_names_its_remedy(void **state)
{
    static const char *const keys[] = {
        "boot.kernel = /srv/k\n",      "cdrom.1.file = \"/srv/a #1.iso\"\n",
        "disk.3.lun = naa.6001\n",     "disk.4.lun = /srv/lun\ndisk.4.readonly = yes\n",
        "nic.2.network = br9\n",       "passthrough = 0000:03:00.0,0000:0A:00.1\n",
        "qemu.args = -name \"a b\"\n",
    };
    (void)state;
    for (unsigned bits = 1; bits < 1u << ARRAY_SIZE(keys); bits++) {
        char text[512] = "", rules[1024] = "";
        for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
            if (bits >> i & 1)
                snprintf(text + strlen(text), sizeof text - strlen(text), "%s", keys[i]);
        assert_int_equal(check("restrict = no", "dmz", text), BOT_EZONE);
        for (char *rest = why; strsep(&rest, "`") && rest;)
            snprintf(rules + strlen(rules), sizeof rules - strlen(rules), "%.200s\n",
                     strsep(&rest, "`"));
        assert_int_equal(check(rules, "dmz", text), 0);
        assert_int_equal(check(rules, "lan", text), BOT_EZONE);
        assert_int_equal(check(rules, "", text), BOT_EZONE);
        host.several_zones = false;
        assert_int_equal(check("", "dmz", text), 0);
        assert_int_equal(check("restrict = yes", "dmz", text), BOT_EZONE);
        host.several_zones = true;
    }
}

static void
rules_allow_no_more_than_they_say(void **state)
{
    static const struct {
        const char *rules, *zone, *keys;
        bool allowed;
    } cases[] = {
        { "", "dmz", "boot.kernel = k\nboot.initrd = /v/out/i\ncdrom.0.file = /v/any/c", true },
        { "", "dmz", "boot.kernel = k\nboot.initrd = /srv/i", false },
        { "", "dmz", "cdrom.0.file = /srv/c\ncdrom.0.media = ejected", true },
        { "", "", "cdrom.0.file = /v/in/c", false },
        { "allow.path = /srv/", "", "cdrom.0.file = /srv/c", true },
        { "allow.a.b.path = /srv", "a.b", "cdrom.0.file = /srv/c", true },
        { "allow.path = /srv", "dmz", "cdrom.0.file = /srv2/c", false },
        { "allow.path = /v/in", "dmz", "cdrom.0.file = /v/in/c", false },
        { "allow.path = /", "dmz", "cdrom.0.file = /srv/c", false },
        { "allow.path = /srv", "dmz", "disk.0.lun = /srv/c", false },
        { "allow.readonly-lun = 36", "dmz", "disk.0.lun = 36", false },
        { "allow.lun = 36", "dmz", "disk.0.lun = 36\ndisk.0.readonly = yes", true },
        { "", "dmz", "disk.0.file = d\ndisk.0.volume = in", false },
        { "", "lan", "disk.0.file = d\ndisk.0.volume = in", true },
        { "", "dmz", "nic.0.network = front", true },
        { "", "lan", "nic.0.network = front", false },
        { "", "dmz", "nic.0.network = br0", false },
        { "allow.qemu-args = -name {guest}.{guest}", "dmz", "qemu.args = -name www.www", true },
        { "allow.qemu-args = -name {guest}", "dmz", "qemu.args = -name www -S", false },
        { "allow.qemu-args = -name {guest}", "dmz", "qemu.args = -na", false },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        if (check(cases[i].rules, cases[i].zone, cases[i].keys) !=
            (cases[i].allowed ? 0 : BOT_EZONE))
            fail_msg("case %zu: %s", i, why);
}

static void
paths_leave_out_other_zones(void **state)
{
    (void)state;
    assert_int_equal(load("allow.path = /v\nallow.path = /v/in/iso\nallow.lan.path = /a\n"
                          "allow.write-path = /b\nallow.path = /b\nallow.dmz.path = /c"),
                     0);
    json_auto_t *paths = policy_paths(&host, "dmz");
    json_auto_t *expected = json_pack("{ss, ss, ss, ss}", "/v/out", "rw", "/v/any", "r", "/b",
                                      "rwc", "/c", "r");
    assert_true(json_equal(paths, expected));
}

static void
mistakes_are_errors(void **state)
{
    static const char *const texts[] = {
        "root = maybe",
        "root = no\nroot = yes",
        "allow = /a",
        "allow.dmz = /a",
        "allow.path = srv",
        "allow.lun =",
        "allow.bridge = a, b",
        "allow.passthrough = 03:00.0",
        "allow.live-restore = /a",
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        assert_int_equal(load(texts[i]), BOT_ECONFIG);
        assert_non_null(strstr(wrong.text, "file:"));
    }
}

static void
the_owner_of_a_disk_cannot_choose_the_user(void **state)
{
    const uid_t own = qemu_user_of_zone("dmz"), other = qemu_user_of_zone("lan");
    const uid_t owners[] = {
        0, 1000, other, GUEST_OWNER_MIXED, QEMU_USER_ID, own, GUEST_OWNER_NONE
    };
    (void)state;
    assert_int_equal(qemu_user_of_zone("123456789"), 2100430723); /* stored on volumes */
    assert_int_equal(load("root = yes"), 0);
    assert_false(policy_allows_root(&host));
    for (unsigned bits = 0; bits < 8; bits++)
        for (size_t i = 0; i < ARRAY_SIZE(owners); i++) {
            const struct guest_confinement rules = { .zone_uid = own,
                                                     .prefers_zone_user = bits & 1,
                                                     .refuses_shared_user = bits & 2,
                                                     .allows_root = bits & 4 };
            uid_t uid, usual = bits & 3 ? own : QEMU_USER_ID;
            int error = guest_confine_user(&rules, QEMU_USER_ID, owners[i], &uid, why, sizeof why);
            assert_int_equal(!error,
                             i < 4 ? rules.allows_root : i > 4 || !rules.refuses_shared_user);
            assert_int_equal(uid, error || i == 6 ? usual : i < 4 ? 0 : owners[i]);
        }
}

static void
a_machine_type_has_no_options(void **state)
{
    static struct qemu_config config;
    const struct qemu_resolver resolver = { "pc-q35-7.2", "pc-i440fx-7.2", ACCEL_TCG,
                                            .bridges = true };
    (void)state;
    assert_int_equal(check("", "dmz", ""), 0);
    assert_int_equal(qemu_resolve(&conf, &resolver, &config, why, sizeof why), 0);
    json_auto_t *json = qemu_config_to_json(&config);
    assert_int_equal(qemu_config_from_json(json, &config, why, sizeof why), 0);
    json_object_set_new(json, "machine", json_string("pc-q35-7.2,firmware=f"));
    assert_int_equal(qemu_config_from_json(json, &config, why, sizeof why), BOT_ECONFIG);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refusal_names_its_remedy),
        cmocka_unit_test(rules_allow_no_more_than_they_say),
        cmocka_unit_test(paths_leave_out_other_zones),
        cmocka_unit_test(mistakes_are_errors),
        cmocka_unit_test(the_owner_of_a_disk_cannot_choose_the_user),
        cmocka_unit_test(a_machine_type_has_no_options),
    };
    json_auto_t *volumes = json_pack("{s{ss, ss}, s{ss, ss}, s{ss, ss}}", "/v/in", "label", "in",
                                     "zone", "lan", "/v/out", "label", "out", "zone", "dmz",
                                     "/v/any", "label", "any", "zone", "");
    json_auto_t *networks = json_pack("{s{ss, ss, ss, ss, si}}", "dmz/front", "name", "front",
                                      "zone", "dmz", "role", "guests", "bridge", "br0", "vlan", 20);
    host.volumes = volumes;
    host.networks = networks;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    policy_clear(&policy);
    return failed;
}
