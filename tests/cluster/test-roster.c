/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/file.h"
#include "base/scope.h"
#include "cluster/host.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static struct conf_error why;

#define UUID_A "11111111-1111-4111-8111-111111111111"
#define UUID_B "22222222-2222-4222-8222-222222222222"
#define UUID_C "33333333-3333-4333-8333-333333333333"

static const char good[] =
    "version = 1\ngeneration = 7\ncluster = bottle\nuuid = " UUID_C "\nprofile = fast\nca-host = alpha\nport = 7000\n"
    "host.beta.id = 2\nhost.beta.uuid = " UUID_B "\nhost.beta.address = fd00::2\nhost.beta.zones = internal, dmz\n"
    "host.beta.standby = yes\n"
    "host.alpha.id = 1\nhost.alpha.uuid = " UUID_A "\nhost.alpha.address = 10.0.0.1\nhost.alpha.address2 = 10.0.1.1\n"
    "host.alpha.zones = internal\n"
    "removed." UUID_C " = gamma\n";

static struct roster *
parse(const char *text)
{
    struct roster *roster = NULL;
    int error = roster_parse("cluster.conf", text, strlen(text), &roster, &why);
    if (error)
        print_message("%s\n", why.text);
    assert_int_equal(error, 0);
    return roster;
}

static void
check_good(const struct roster *roster)
{
    assert_int_equal(roster->generation, 7);
    assert_string_equal(roster->cluster, "bottle");
    assert_int_equal(roster->profile, ROSTER_FAST);
    assert_int_equal(roster->port, 7000);
    assert_int_equal(roster->host_count, 2);
    assert_string_equal(roster->hosts[0].name, "alpha");
    assert_string_equal(roster->hosts[0].address[1], "10.0.1.1");
    assert_true(roster_zones_have(&roster->hosts[1].zones, "dmz"));
    assert_false(roster_zones_have(&roster->hosts[0].zones, "dmz"));
    assert_true(roster_find(roster, "beta")->standby);
    assert_ptr_equal(roster_find_id(roster, 2), roster_find(roster, "beta"));
    assert_null(roster_find(roster, "gamma"));
    assert_true(roster_is_removed(roster, UUID_C));
    assert_false(roster_is_removed(roster, UUID_A));
}

static void
text_and_back(void **state)
{
    (void)state;
    struct roster *roster = parse(good);
    check_good(roster);
    char *text = roster_text(roster);
    struct roster *again = parse(text);
    check_good(again);
    free(text);
    struct roster *copy = roster_copy(again);
    roster_free(again);
    check_good(copy);
    roster_free(copy);
    roster_free(roster);
}

/* Each replacement of a part of the good text must be refused, with the reason. */
static void
wrong_rosters(void **state)
{
    (void)state;
    static const struct { const char *from, *to, *why; } cases[] = {
        { "version = 1", "version = 2", "cluster.conf: version 2 is not known" },
        { "version = 1\n", "", "cluster.conf: version is missing" },
        { "generation = 7\n", "", "cluster.conf: generation is missing" },
        { "generation = 7", "generation = -7", "cluster.conf:2: generation: \"-7\" is not a number" },
        { "profile = fast", "profile = quick", "neither fast nor safe" },
        { "port = 7000", "port = 70000", "is not a number from 1 to 65535" },
        { "ca-host = alpha", "ca-host = gamma", "ca-host gamma is not among the hosts" },
        { "ca-host = alpha", "ca-host = a.b", "\"a.b\" is not allowed" },
        { "uuid = " UUID_B, "uuid = " UUID_A, "same id, uuid or address" },
        { "uuid = " UUID_B, "uuid = hello", "\"hello\" is not allowed" },
        { "uuid = " UUID_B, "uuid = ABCDEFAB-2222-4222-8222-222222222222", "is not allowed" },
        { "id = 2", "id = 1", "same id, uuid or address" },
        { "id = 2", "id = 0", "is not a number" },
        { "id = 2", "id = 65", "is not a number" },
        { "host.beta.id = 2\n", "", "host.beta.id is missing" },
        { "host.beta.zones = internal, dmz\n", "", "host.beta.zones is missing" },
        { "standby = yes", "standby = no", "only a standby may be in several zones" },
        { "zones = internal, dmz", "zones = dmz, dmz", "not a list of zone names" },
        { "zones = internal, dmz", "zones =", "not a list of zone names" },
        { "zones = internal, dmz", "zones = a/b", "not a list of zone names" },
        { "address = fd00::2", "address = beta.example", "\"beta.example\" is not allowed" },
        { "address = fd00::2", "address = 10.0.0.1", "same id, uuid or address" },
        { "standby = yes", "standby = maybe", "neither yes nor no" },
        { "standby = yes", "stand-by = yes", "unknown key" },
        { "removed." UUID_C, "removed.x", "not removed.UUID = NAME" },
        { "removed." UUID_C, "removed." UUID_B, "host beta is also listed as removed" },
        { "host.beta.id", "host.-b.id", "unknown key" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        char text[4096];
        const char *at = strstr(good, cases[i].from);
        assert_non_null(at);
        snprintf(text, sizeof text, "%.*s%s%s", (int)(at - good), good, cases[i].to, at + strlen(cases[i].from));
        struct roster *roster = NULL;
        assert_int_equal(roster_parse("cluster.conf", text, strlen(text), &roster, &why), BOT_ECONFIG);
        assert_null(roster);
        if (!strstr(why.text, cases[i].why))
            fail_msg("case %zu: %s", i, why.text);
    }
}

/* No cut of the text may crash or be taken for a whole one with other hosts. */
static void
cut_rosters(void **state)
{
    (void)state;
    for (size_t size = 0; size < sizeof good - 1; size++) {
        struct roster *roster = NULL;
        if (roster_parse("x", good, size, &roster, &why) == 0)
            assert_int_equal(roster->host_count, 2);
        roster_free(roster);
    }
}

static void
adding_and_removing(void **state)
{
    (void)state;
    struct roster *roster = parse(good);
    struct roster_host host = { .name = "delta", .uuid = "44444444-4444-4444-8444-444444444444" };
    strcpy(host.address[0], "10.0.0.4");
    assert_int_equal(roster_add(roster, &host), -EINVAL);               /* no zone */
    assert_int_equal(roster_zones_parse("dmz", &host.zones), 0);
    strcpy(host.name, "beta");
    assert_int_equal(roster_add(roster, &host), -EEXIST);
    strcpy(host.name, "d.e");
    assert_int_equal(roster_add(roster, &host), -EINVAL);
    strcpy(host.name, "delta");
    strcpy(host.address[0], "10.0.1.1");                                /* alpha's second link */
    assert_int_equal(roster_add(roster, &host), -EEXIST);
    strcpy(host.address[0], "delta");
    assert_int_equal(roster_add(roster, &host), -EINVAL);
    strcpy(host.address[0], "10.0.0.4");
    assert_int_equal(roster->generation, 7);
    assert_int_equal(roster_add(roster, &host), 0);
    assert_int_equal(roster_find(roster, "delta")->id, 3);
    assert_int_equal(roster->generation, 8);
    assert_int_equal(roster_remove(roster, "alpha"), -EBUSY);
    assert_int_equal(roster_remove(roster, "omega"), -ENOENT);
    assert_int_equal(roster_remove(roster, "beta"), 0);
    assert_int_equal(roster->generation, 9);
    assert_true(roster_is_removed(roster, UUID_B));
    assert_string_equal(roster->hosts[1].name, "delta");
    strcpy(host.name, "epsilon");
    strcpy(host.address[0], "10.0.0.5");
    strcpy(host.uuid, UUID_B);
    assert_int_equal(roster_add(roster, &host), BOT_EREFUSED);          /* once removed, always removed */
    strcpy(host.uuid, "55555555-5555-4555-8555-555555555555");
    assert_int_equal(roster_add(roster, &host), 0);
    assert_int_equal(roster_find(roster, "epsilon")->id, 2);            /* the free one */
    char *text = roster_text(roster);
    struct roster *again = parse(text);
    assert_int_equal(again->removed_count, 2);
    roster_free(again);
    free(text);
    for (unsigned i = 6; roster->host_count < ROSTER_HOSTS_MAX; i++) {
        snprintf(host.name, sizeof host.name, "h%u", i);
        snprintf(host.address[0], sizeof host.address[0], "10.1.0.%u", i);
        snprintf(host.uuid, sizeof host.uuid, "66666666-6666-4666-8666-%012u", i);
        assert_int_equal(roster_add(roster, &host), 0);
    }
    strcpy(host.name, "last");
    strcpy(host.address[0], "10.2.0.1");
    strcpy(host.uuid, "77777777-7777-4777-8777-777777777777");
    assert_int_equal(roster_add(roster, &host), -ENOSPC);
    roster_free(roster);
}

static void
host_files(void **state)
{
    (void)state;
    char root[] = "/tmp/test-host.XXXXXX", path[HOST_PATH_SIZE + 32], command[64];
    struct host host, again;
    assert_non_null(mkdtemp(root));
    assert_int_equal(host_init(&host, root), 0);
    assert_int_equal(host_read(&host, &why), -ENOENT);
    assert_int_equal(file_make_folder(host.conf_dir, 0755), 0);
    strcpy(host.name, "alpha");
    strcpy(host.uuid, UUID_A);
    assert_int_equal(host_write(&host), 0);
    assert_int_equal(host_init(&again, root), 0);
    assert_int_equal(host_read(&again, &why), BOT_ECONFIG);             /* no cluster.conf */
    assert_non_null(strstr(why.text, "cluster.conf: cannot be read"));
    host_path(host.conf_dir, "cluster.conf", path, sizeof path);
    assert_int_equal(file_replace(path, good, sizeof good - 1, 0644), 0);
    assert_int_equal(host_read(&again, &why), 0);
    assert_string_equal(again.name, "alpha");
    assert_string_equal(again.run_dir, host.run_dir);
    assert_ptr_equal(again.self, roster_find(again.roster, "alpha"));
    assert_true(roster_zones_have(&again.self->zones, "internal"));
    assert_false(roster_zones_have(&again.self->zones, "other"));
    assert_int_equal(file_replace(path, good, sizeof good - 40, 0644), 0);
    assert_int_equal(host_reread_roster(&again, &why), BOT_ECONFIG);
    assert_non_null(again.self);                                        /* the old one stays */
    host_clear(&again);

    static const struct { const char *text, *why; } wrong[] = {
        { "host = alpha\n", "uuid is missing" }, { "host = a/b\nuuid = " UUID_A "\n", "not a host name" },
        { "host = alpha\nuuid = x\n", "not a UUID" },
        { "host = alpha\nuuid = " UUID_A "\nrun-dir = x\n", "absolute path" },
        { "host = alpha\nuuid = " UUID_A "\nlisten = x\n", "not a numeric address" },
        { "host = alpha\nuuid = " UUID_A "\nhosts = x\n", ":3: hosts: unknown key" },
    };
    host_path(host.conf_dir, "botella.conf", path, sizeof path);
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_int_equal(file_replace(path, wrong[i].text, strlen(wrong[i].text), 0644), 0);
        assert_int_equal(host_init(&again, root), 0);
        assert_int_equal(host_read(&again, &why), BOT_ECONFIG);
        if (!strstr(why.text, wrong[i].why))
            fail_msg("case %zu: %s", i, why.text);
    }
    snprintf(command, sizeof command, "rm -r %s", root);
    assert_int_equal(system(command), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_and_back), cmocka_unit_test(wrong_rosters), cmocka_unit_test(cut_rosters),
        cmocka_unit_test(adding_and_removing), cmocka_unit_test(host_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
