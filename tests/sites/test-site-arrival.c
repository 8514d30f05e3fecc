/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The step from a point to a guest: examples, and properties of random stays at both sites. */
#include "tests/test.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/bin/guest_aside.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/files/snapshot_journal.h"
#include "sites/arrival.h"

#include <stdio.h>
#include <string.h>

#define HEAD "version = 1\nname = web\nuuid = 9ccd24b9-1dac-40c3-ae75-e657532a227f\nmemory = 64M\n"
#define CONF HEAD "disk.0.file = disk0.img\n"
#define EXCLUDED "disk.1.file = disk1.img\ndisk.1.volume = slow\ndisk.1.backup = no\n"
#define ROUNDS 200
#define NUMBERS 5

static json_t *
point_of(const char *kind, const char *conf, json_t *files)
{
    return json_pack("{s:s, s:o, s:{s:s, s:s}}", "conf", conf, "files",
                     files ? files : json_pack("[s]", "disk0.img"), "site", "name", "east", "kind",
                     kind);
}

static void
arrive(enum site_purpose purpose, const json_t *point, const json_t *pairing,
       const struct site_stay *stay, struct site_arrival *ret_arrival)
{
    struct target_error why;
    if (site_arrive(purpose, point, pairing, stay, ret_arrival, &why))
        fail_msg("%s", why.text);
}

static void
assert_value(const struct site_arrival *arrival, const char *key, const char *expected)
{
    json_auto_t *values = guest_text_values(arrival->text);
    assert_string_equal(json_text(values, key), expected);
}

static void
test_networks_are_mapped_once(void **unused)
{
    static const enum site_purpose purposes[] = { SITE_TO_ACTIVATE, SITE_TO_ROLL_BACK,
                                                  SITE_TO_CLONE };
    json_auto_t *pairing = json_pack("{s:s}", "networks", "lan:lan2,lan2:lan3");
    json_auto_t *theirs = point_of("received", CONF "nic.0.network = lan\n", NULL);
    json_auto_t *ours = point_of("kept", CONF "nic.0.network = lan2\n", NULL);
    const struct site_stay stay = { CONF "nic.0.network = dmz\n" };
    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(purposes); i++) {
        CLEANUP_ARRIVAL struct site_arrival mapped = { 0 }, kept = { 0 }, unpaired = { 0 };
        arrive(purposes[i], theirs, pairing, &stay, &mapped);
        assert_value(&mapped, "nic.0.network", "lan2");
        arrive(purposes[i], ours, pairing, &stay, &kept);
        assert_value(&kept, "nic.0.network", "lan2");
        arrive(purposes[i], theirs, NULL, &stay, &unpaired);
        assert_value(&unpaired, "nic.0.network", "dmz");
    }
}

static void
test_copies_lack_excluded_disks(void **unused)
{
    json_auto_t *pairing = json_object();
    json_auto_t *kept = point_of("kept", CONF EXCLUDED, NULL);
    CLEANUP_ARRIVAL struct site_arrival clone = { 0 }, test = { 0 };
    (void)unused;
    arrive(SITE_TO_CLONE, kept, pairing, &(struct site_stay){ 0 }, &clone);
    assert_value(&clone, "disk.1.file", "-");
    assert_int_equal(json_array_size(clone.warnings), 1);
    arrive(SITE_TO_TEST, kept, pairing, &(struct site_stay){ 0 }, &test);
    assert_value(&test, "disk.1.file", "-");
}

static void
test_a_moved_disk_is_not_attached_twice(void **unused)
{
    json_auto_t *pairing = json_object();
    json_auto_t *point = point_of("received", CONF "disk.1.file = disk1.img\n",
                                  json_pack("[s, s]", "disk0.img", "disk1.img"));
    CLEANUP_ARRIVAL struct site_arrival arrival = { 0 };
    (void)unused;
    arrive(SITE_TO_ROLL_BACK, point, pairing, &(struct site_stay){ CONF EXCLUDED }, &arrival);
    assert_value(&arrival, "disk.1.file", "disk1.img");
    assert_value(&arrival, "disk.2.file", "-");
}

static void
test_memory_stays_only_with_its_disks(void **unused)
{
    json_auto_t *pairing = json_object();
    (void)unused;
    for (unsigned bits = 0; bits < 8; bits++) {
        bool is_received = bits & 1, is_suspended = bits & 2, is_newest = bits & 4;
        json_auto_t *point = point_of(is_received ? "received" : "kept", CONF, NULL);
        CLEANUP_ARRIVAL struct site_arrival arrival = { 0 };
        arrive(SITE_TO_ACTIVATE, point, pairing,
               &(struct site_stay){ CONF, .is_suspended = is_suspended, .is_newest = is_newest },
               &arrival);
        assert_int_equal(arrival.drops_memory, bits == 2 || bits == 3 || bits == 7);
        assert_int_equal(json_array_size(arrival.warnings), arrival.drops_memory);
    }
}

static void
test_too_many_disks_are_refused(void **unused)
{
    json_auto_t *pairing = json_object(), *files = json_array();
    CLEANUP_ARRIVAL struct site_arrival arrival = { 0 };
    char conf[8192] = HEAD;
    struct target_error why;
    (void)unused;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        snprintf(strchr(conf, '\0'), 64, "disk.%u.file = d%u\n", n, n);
        json_array_append_new(files, json_sprintf("d%u", n));
    }
    json_auto_t *point = point_of("received", conf, json_incref(files));
    assert_int_equal(site_arrive(SITE_TO_ACTIVATE, point, pairing,
                                 &(struct site_stay){ CONF EXCLUDED }, &arrival, &why),
                     BOT_EREFUSED);
}

/* Each disk is recognized by its serial number. */
static unsigned
add_disks(unsigned *seed, char *conf, const char *site, json_t *files)
{
    unsigned count = 0, shift = (unsigned)rand_r(seed) % NUMBERS;
    for (unsigned n = 0; n < NUMBERS; n++) {
        if (rand_r(seed) % 2)
            continue;
        json_t *name = json_sprintf("disk%u.img", (n + shift) % NUMBERS);
        snprintf(strchr(conf, '\0'), 128, "disk.%u.file = %s\ndisk.%u.serial = %s%u\n", n,
                 json_string_value(name), n, site, n);
        if (*site == 'h')
            snprintf(strchr(conf, '\0'), 128, "disk.%u.volume = slow\ndisk.%u.backup = no\n", n, n);
        json_array_append_new(files, name);
        count++;
    }
    return count;
}

static void
check_disks(const struct site_arrival *arrival, const json_t *home, unsigned expected)
{
    static struct guest_conf conf;
    json_auto_t *names = json_object(), *serials = json_object();
    char why[256], serial[16];
    size_t renamed = 0;
    assert_int_equal(guest_text_parse(arrival->text, strlen(arrival->text), "", &conf, why,
                                      sizeof why),
                     0);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf.disks[n];
        if (!disk->present)
            continue;
        json_object_set_new(names, disk->file, json_true());
        json_object_set_new(serials, disk->serial, json_true());
        snprintf(serial, sizeof serial, "away%u", n);
        assert_int_equal(!disk->volume[0], strcmp(disk->serial, serial) == 0);
        assert_int_equal(!disk->volume[0], json_array_has_text(arrival->files, disk->file));
        renamed += disk->volume[0] && !json_array_has_text(home, disk->file);
    }
    assert_int_equal(json_object_size(names), expected);
    assert_int_equal(json_object_size(serials), expected);
    assert_int_equal(json_array_size(arrival->renames), renamed);
}

/* Whatever numbers and names the sites have chosen, it has all disks, and no other file. */
static void
test_a_guest_returns_whole(void **unused)
{
    json_auto_t *pairing = json_object();
    (void)unused;
    for (unsigned seed = 1, round = 0; round < ROUNDS; round++) {
        json_auto_t *home = json_array(), *files = json_array();
        CLEANUP_ARRIVAL struct site_arrival first = { 0 }, again = { 0 };
        char own[2048] = HEAD, theirs[2048] = HEAD;
        unsigned count = add_disks(&seed, own, "home", home);
        count += add_disks(&seed, theirs, "away", files);
        json_auto_t *point = point_of("received", theirs, json_incref(files));
        json_auto_t *present = json_copy(files), *old = json_pack("[s]", "uefi-vars.fd");
        json_array_extend(present, old);
        arrive(SITE_TO_ACTIVATE, point, pairing, &(struct site_stay){ own, present, home }, &first);
        check_disks(&first, home, count);
        assert_true(json_equal(first.files, files));
        assert_true(json_equal(first.leftovers, old));
        /* An interrupted activation is repeated with the definition that it has stored. */
        arrive(SITE_TO_ACTIVATE, point, pairing, &(struct site_stay){ first.text }, &again);
        json_auto_t *changes = guest_text_changes(first.text, again.text);
        assert_int_equal(json_array_size(changes) + json_array_size(again.warnings), 0);
    }
}

static void
test_names_of_files_that_are_set_aside(void **unused)
{
    static const char *const others[] = { "disk1.img", ".aside-",   ".aside--x",
                                          ".aside-1-", ".aside-1x", ".aside-1-.." };
    (void)unused;
    assert_string_equal(guest_aside_file(".aside-12-disk1-2.img"), "disk1-2.img");
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        assert_null(guest_aside_file(others[i]));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_networks_are_mapped_once),
        cmocka_unit_test(test_copies_lack_excluded_disks),
        cmocka_unit_test(test_a_moved_disk_is_not_attached_twice),
        cmocka_unit_test(test_memory_stays_only_with_its_disks),
        cmocka_unit_test(test_too_many_disks_are_refused),
        cmocka_unit_test(test_a_guest_returns_whole),
        cmocka_unit_test(test_names_of_files_that_are_set_aside),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
