/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tokens, settings, rules, retention, and what a definition from the other site may say. */
#include "tests/test.h"

#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/conf/guest_text.h"
#include "sites/definition.h"
#include "sites/keep.h"
#include "sites/pairing.h"
#include "sites/placement.h"

#include <errno.h>
#include <string.h>

#define UUID "9ccd24b9-1dac-40c3-ae75-e657532a227f"
#define HEX16 "0123456789abcdef"
#define SECRET HEX16 "/" HEX16 HEX16 HEX16 HEX16
#define CONF "version = 1\nname = web\nuuid = " UUID "\nmemory = 64M\ndisk.0.file = disk0.img\n"
#define MINUTE_MS 60000LL
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define POINTS_MAX 200

static void
test_tokens(void **unused)
{
    static const char *const bad[] = {
        "",
        "botella-site2/10.0.0.1/7420/dmz/" SECRET,
        "botella-site1/example.org/7420/dmz/" SECRET,
        "botella-site1/10.0.0.1,/7420/dmz/" SECRET,
        "botella-site1/10.0.0.1/65536/dmz/" SECRET,
        "botella-site1/10.0.0.1/7420/.x/" SECRET,
        "botella-site1/10.0.0.1/7420/dmz/" SECRET "0",
        "botella-site1/10.0.0.1/7420/dmz/" SECRET "/",
    };
    (void)unused;
    json_auto_t *parsed = site_token_parse(" botella-site1/10.0.0.1,fd00::1/7420/-/" SECRET "\r\n");
    json_auto_t *text = site_token_format(parsed);
    assert_string_equal(json_string_value(json_object_get(parsed, "zone")), "");
    assert_string_equal(json_string_value(text), "botella-site1/10.0.0.1,fd00::1/7420/-/" SECRET);
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_null(site_token_parse(bad[i]));
}

static int
set(json_t *pairing, const char *key, const char *value)
{
    json_auto_t *changes = json_pack("{s:s}", key, value);
    char why[300];
    return site_settings_apply(pairing, changes, why, sizeof why);
}

static void
test_settings(void **unused)
{
    static const char *const bad[][2] = {
        { "key", HEX16 },    { "zone", "lan" },     { "keep", "59min" },       { "addresses", "" },
        { "paths", "//" },   { "paths", "srv" },    { "networks", "a:b,a:c" }, { "networks", "a" },
        { "bwlimit", "1K" }, { "switchover", "?" },
    };
    json_auto_t *pairing = json_object();
    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_int_equal(set(pairing, bad[i][0], bad[i][1]), -EINVAL);
    assert_false(site_allows(pairing, "switchover") || site_allows_path(pairing, "/srv/iso/a"));
    assert_true(site_allows(pairing, "takeover"));
    assert_int_equal(site_keep_ms(pairing), DAY_MS);
    assert_int_equal(set(pairing, "paths", "/boot, /srv/iso/"), 0);
    assert_true(site_allows_path(pairing, "/srv/iso/a"));
    assert_false(site_allows_path(pairing, "/srv/isos/a"));
    assert_false(site_allows_path(pairing, "/srv/iso/../../etc/shadow"));
}

static void
test_rules(void **unused)
{
    json_auto_t *rules = json_pack("{s:{s:i}, s:{s:i}, s:{s:i}, s:{s:i}}", "b/all", "rpo_ms", 60000,
                                   "b/tag/db", "rpo_ms", 5000, "c/guest/" UUID, "rpo_ms", 9000,
                                   "c/tag/db", "rpo_ms", 1);
    (void)unused;
    assert_int_equal(site_rpo_of(rules, "b", UUID, "dbx"), 60000);
    assert_int_equal(site_rpo_of(rules, "b", UUID, "prod,db"), 5000);
    assert_int_equal(site_rpo_of(rules, "b", UUID, GUEST_SITE_TEST_TAG), 0);
    assert_int_equal(site_rpo_of(rules, "c", "9CCD24B9-1DAC-40C3-AE75-E657532A227F", "db"), 9000);
    assert_int_equal(site_rpo_of(rules, "d", UUID, NULL), 0);
}

struct history {
    int64_t times_ms[POINTS_MAX];
    size_t count;
};

static void
receive(struct history *history, int64_t now_ms, int64_t keep_ms)
{
    struct history all = { { now_ms }, history->count + 1 };
    assert_true(all.count <= POINTS_MAX);
    memcpy(all.times_ms + 1, history->times_ms, history->count * sizeof now_ms);
    history->count = 0;
    for (size_t i = 0; i < all.count; i++)
        if (site_keeps(all.times_ms, all.count, i, now_ms, keep_ms))
            history->times_ms[history->count++] = all.times_ms[i];
}

static int64_t
state_at(const struct history *history, int64_t time_ms)
{
    for (size_t i = 0; i < history->count; i++)
        if (history->times_ms[i] < time_ms)
            return history->times_ms[i];
    return 0;
}

/* With bursts and long pauses, the state at each full hour of the last day is the true one. */
static void
test_retention(void **unused)
{
    static int64_t truth[4096];
    unsigned seed = 1;
    struct history history = { { 0 } };
    int64_t now_ms = DAY_MS + 1;
    (void)unused;
    for (int64_t hour = 25; hour < (int64_t)ARRAY_SIZE(truth);) {
        receive(&history, now_ms, 3 * DAY_MS);
        for (int64_t past = MAX_OF(hour - 24, (int64_t)25); past < hour; past++)
            assert_int_equal(state_at(&history, past * HOUR_MS), truth[past]);
        assert_true(history.count <= SITE_KEEP_LAST + 1 + 13 + 25 + 4);
        int64_t step_ms = rand_r(&seed) % 500 ? 2 + 2 * (rand_r(&seed) % 100000) : 2 * DAY_MS;
        for (; hour < (int64_t)ARRAY_SIZE(truth) && hour * HOUR_MS <= now_ms + step_ms; hour++)
            truth[hour] = now_ms;
        now_ms += step_ms;
    }
}

static void
test_a_flood_displaces_nothing(void **unused)
{
    struct history history = { { 0 } };
    const int64_t good_ms = DAY_MS + 1, flood_ms = 100 * DAY_MS + MINUTE_MS;
    (void)unused;
    receive(&history, 1, DAY_MS);
    receive(&history, good_ms, DAY_MS);
    for (int64_t now_ms = flood_ms; now_ms < flood_ms + 23 * HOUR_MS; now_ms += 5000)
        receive(&history, now_ms, DAY_MS);
    assert_int_equal(state_at(&history, flood_ms), good_ms);
    for (int64_t hour = 23; hour <= 26; hour++)
        receive(&history, flood_ms + hour * HOUR_MS, DAY_MS);
    assert_int_equal(state_at(&history, flood_ms), 0);
}

/* Cycles of a minute, of which twenty have a wrong clock, against a replica with the right one. */
static void
test_a_jump_of_the_clock_deletes_nothing(void **unused)
{
    static const int64_t hours[] = { 2, 30, 8760, -2, -30, -8760 };
    const int64_t start_ms = 1000 * DAY_MS + 1, jump_ms = start_ms + 4 * DAY_MS + 7 * HOUR_MS;
    (void)unused;
    for (size_t j = 0; j < ARRAY_SIZE(hours); j++) {
        struct history right = { { 0 } }, wrong = { { 0 } };
        for (int64_t now_ms = start_ms; now_ms < jump_ms + 5 * DAY_MS; now_ms += MINUTE_MS) {
            bool is_off = now_ms > jump_ms && now_ms <= jump_ms + 20 * MINUTE_MS;
            receive(&right, now_ms, 3 * DAY_MS);
            receive(&wrong, now_ms + (is_off ? hours[j] * HOUR_MS : 0), 3 * DAY_MS);
            for (size_t i = 0; i < right.count && right.times_ms[i] > now_ms - 3 * DAY_MS; i++) {
                int64_t time_ms = right.times_ms[i];
                if ((time_ms <= jump_ms || time_ms > jump_ms + 20 * MINUTE_MS) &&
                    !memmem(wrong.times_ms, wrong.count * sizeof time_ms, &time_ms, sizeof time_ms))
                    fail_msg("jump %zu: minute %lld is lost in minute %lld", j,
                             (long long)(time_ms - jump_ms) / MINUTE_MS,
                             (long long)(now_ms - jump_ms) / MINUTE_MS);
            }
            assert_true(wrong.count <= 2 * right.count);
        }
        assert_true(wrong.count <= right.count + 1); /* the oldest one stays every other day */
    }
    assert_int_equal(site_time_passed(0, HOUR_MS, DAY_MS), HOUR_MS);
    assert_int_equal(site_time_passed(0, 365 * DAY_MS, DAY_MS), 3 * HOUR_MS);
    assert_int_equal(site_time_passed(365 * DAY_MS, 0, DAY_MS), 0);
}

static void
assert_value(const char *text, const char *key, const char *expected)
{
    json_auto_t *values = guest_text_values(text);
    assert_string_equal(json_text(values, key), expected);
}

static void
test_local_keys_stay_at_their_site(void **unused)
{
    static const char own[] = CONF "qemu.args = -no-reboot\nboot.kernel = /boot/k\n"
                                   "boot.append = quiet\ncpu.pin = 0\ncdrom.0.file = /etc/shadow\n"
                                   "cdrom.1.file = /srv/a.iso\ndisk.1.lun = /dev/sda\n"
                                   "disk.1.backup = no\nnic.0.network = lan\nnic.1.network = wan\n";
    static const char *const local[][2] = {
        { "qemu.args", "-no-reboot" }, { "boot.kernel", "/boot/k" },
        { "boot.append", "quiet" },    { "cpu.pin", "0" },
        { "disk.1.lun", "/dev/sda" },  { "cdrom.0.file", "/etc/shadow" },
    };
    json_auto_t *dropped = json_array(),
                *pairing = json_pack("{s:s, s:s, s:s}", "paths", "/srv", "networks", "lan:lan2",
                                     "test-networks", "wan:lab");
    struct target_error why;
    char *text = strdup(own);
    (void)unused;
    if (site_definition_accept(&text, pairing, dropped, &why))
        fail_msg("%s", why.text);
    assert_int_equal(json_array_size(dropped), ARRAY_SIZE(local));
    for (size_t i = 0; i < ARRAY_SIZE(local); i++)
        assert_value(text, local[i][0], "-");
    assert_value(text, "cdrom.1.file", "/srv/a.iso");

    char *clone = strdup(text);
    assert_int_equal(site_definition_isolate(&clone, pairing, dropped, &why), 0);
    assert_value(clone, "nic.0.network", "-");
    assert_value(clone, "nic.1.network", "lab");
    free(clone);

    assert_int_equal(site_definition_settle(&text, pairing, own, dropped, &why), 0);
    for (size_t i = 0; i < ARRAY_SIZE(local); i++)
        assert_value(text, local[i][0], local[i][1]);
    assert_value(text, "nic.0.network", "lan2");
    assert_value(text, "nic.1.network", "wan");
    free(text);
}

static void
test_a_clone_stays_off_live_networks(void **unused)
{
    static const char *const maps[] = { "lan:lan2", "wan:wan", "lan:wan", "wan:dmz2" };
    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(maps); i++) {
        json_auto_t *dropped = json_array();
        json_auto_t *pairing = json_pack("{s:s, s:s}", "networks", "lan:lan2,dmz:dmz2",
                                         "test-networks", maps[i]);
        CLEANUP_FREE char *text = strdup(CONF "nic.0.network = lan\nnic.1.network = wan\n");
        struct target_error why;
        assert_int_equal(site_definition_isolate(&text, pairing, dropped, &why), BOT_EREFUSED);
    }
}

static void
test_volumes_stay_at_their_site(void **unused)
{
    CLEANUP_FREE char *text = strdup(CONF "disk.1.file = a\ndisk.1.volume = slow\n"
                                          "disk.2.file = a\ndisk.2.volume = scratch\n"
                                          "disk.2.backup = no\n");
    CLEANUP_FREE char *twice = strdup(CONF "disk.1.file = disk0.img\ndisk.1.volume = slow\n");
    json_auto_t *outside = json_object(), *there = json_pack("{s:s}", "a", "cold");
    struct target_error why;
    (void)unused;
    assert_int_equal(site_definition_flatten(&text, outside, &why), 0);
    assert_int_equal(json_object_size(outside), 1);
    assert_string_equal(json_text(outside, "a"), "slow");
    assert_value(text, "disk.1.volume", "-");
    assert_int_equal(site_definition_spread(&text, there, &why), 0);
    assert_value(text, "disk.0.volume", "-");
    assert_value(text, "disk.1.volume", "cold");
    assert_value(text, "disk.2.volume", "scratch");
    assert_int_equal(site_definition_flatten(&twice, outside, &why), BOT_EREFUSED);
}

static void
test_no_disk_is_left_out_silently(void **unused)
{
    json_auto_t *files = json_pack("[s]", "disk0.img");
    struct target_error why;
    (void)unused;
    assert_int_equal(site_definition_check(CONF, UUID, files, &why), 0);
    assert_int_equal(site_definition_check(CONF, "other", files, &why), -ESTALE);
    assert_int_equal(site_definition_check(CONF, UUID, NULL, &why), BOT_EREFUSED);
    assert_int_equal(site_definition_check(CONF "disk.1.lun = /dev/sda\n", UUID, files, &why),
                     BOT_EREFUSED);
    assert_int_equal(site_definition_check(CONF "disk.1.file = d\ndisk.1.volume = slow\n", UUID,
                                           files, &why),
                     BOT_EREFUSED);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tokens),
        cmocka_unit_test(test_settings),
        cmocka_unit_test(test_rules),
        cmocka_unit_test(test_retention),
        cmocka_unit_test(test_a_jump_of_the_clock_deletes_nothing),
        cmocka_unit_test(test_a_flood_displaces_nothing),
        cmocka_unit_test(test_local_keys_stay_at_their_site),
        cmocka_unit_test(test_a_clone_stays_off_live_networks),
        cmocka_unit_test(test_volumes_stay_at_their_site),
        cmocka_unit_test(test_no_disk_is_left_out_silently),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
