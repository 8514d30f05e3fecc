/* SPDX-License-Identifier: GPL-2.0-or-later */
/* guest.conf, botella.conf and cluster.conf as people type, paste and save them. */
#include "tests/test.h"

#include "base/file.h"
#include "base/scope.h"
#include "cluster/host.h"
#include "hypervisor/conf/guest_conf.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define BOM "\xef\xbb\xbf"
#define NBSP "\xc2\xa0"
#define UUID "6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162"
#define HEAD "version = 1\nuuid = " UUID "\nname = web\nnic.0.network = lan\n"
#define MEMORY "memory = 1G\n"

static char said[2048];
static struct guest_conf conf;

static int
parse(const char *text)
{
    struct guest_conf_text collected = { said, sizeof said, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    said[0] = '\0';
    return guest_conf_parse(text, strlen(text), "guest.conf", &report, &conf);
}

static char *
meaning(const char *lines)
{
    char text[1024];
    snprintf(text, sizeof text, HEAD "%s%s\n", strstr(lines, "memory") ? "" : MEMORY, lines);
    if (parse(text))
        fail_msg("%s: %s", lines, said);
    return guest_conf_format(&conf);
}

static void
spellings_mean_the_same(void **state)
{
    static const char *const pairs[][2] = {
        { "memory = 2gb", "memory = 2G" },
        { "memory = 2 GB", "memory = 2G" },
        { "memory = 1.5" NBSP "gib", "memory = 1536M" },
        { NBSP "memory" NBSP "=" NBSP "2G" NBSP "#" NBSP "why", "memory = 2G" },
        { "memory =" NBSP "\"2G\"" NBSP, "memory = 2G" },
        { NBSP "\n" NBSP "# comment\nusb = Yes", "usb = yes" },
        { "usb = true\nrng = OFF\nserial = 0", "usb = yes\nrng = no\nserial = no" },
        { "usb = on\ntpm = False\npassthrough = no", "usb = yes" },
        { "failover = no\nmigrate = false", "failover = off\nmigrate = off" },
        { "failover = yes\ndisplay = on\nnic.0.link = off", "nic.0.link = down" },
        { "machine = PC\nboot.order = CDROM,Disk", "machine = pc\nboot.order = cdrom,disk" },
        { "shutdown.timeout = 5min", "shutdown.timeout = 300" },
        { "shutdown.timeout = 1.5 Hours", "shutdown.timeout = 90m" },
        { "migrate.max-downtime = 0.25 sec", "migrate.max-downtime = 250ms" },
        { "nic.0.mac = 52-54-00-ab-34-56", "nic.0.mac = 52:54:00:ab:34:56" },
        { "nic.0.mac = 5254.00ab.3456", "nic.0.mac = 52:54:00:ab:34:56" },
        { "nic.0.mac = 525400ab3456", "nic.0.mac = 52:54:00:ab:34:56" },
        { "cpu.pin = 0-3, 6\ncpu.limit = 150 %", "cpu.pin = 0-3,6\ncpu.limit = 1.5" },
        { "tags = a," NBSP "b" NBSP, "tags = a, b" },
        { "disk.0.file" NBSP "=" NBSP "root.img", "disk.0.file = root.img" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        CLEANUP_FREE char *typed = meaning(pairs[i][0]), *plain = meaning(pairs[i][1]);
        assert_string_equal(typed, plain);
    }
}

static void
doubtful_values_are_refused(void **state)
{
    static const char *const cases[][2] = {
        { HEAD "memory = 1,5G", "a size such as" },
        { HEAD "memory = 1 024M", "a size such as" },
        { HEAD MEMORY "migrate.bandwidth = 1Gb", "bits or bytes" },
        { HEAD MEMORY "start.delay = 1.500", "a time such as" },
        { HEAD MEMORY "watchdog = yes", "one of none|reset|pause" },
        { HEAD MEMORY "nic.0.filter = true", "one of none|mac|ip" },
        { HEAD MEMORY "nic.0.filter = ip", "needs nic.0.addresses" },
        { HEAD MEMORY "nic.0.addresses = 10.0.0.5/33", "addresses or subnets" },
        { HEAD MEMORY "nic.0.limit = 100Mb", "bits or bytes" },
        { HEAD MEMORY "nic.0.limit = 100", "at least 8K" },
        { HEAD MEMORY "cpu.pin = 1 2", "CPUs of the host" },
        { HEAD MEMORY "nic.0.mac = 01-00-5e-00-00-01", "not a multicast" },
        { "version = 1\rname = web\r", "guest.conf:1: a carriage return" },
        { "\xff\xfev", "guest.conf:1: not UTF-8 text but UTF-16" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        if (parse(cases[i][0]) != BOT_ECONFIG || !strstr(said, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], said);
}

static void
editing_finds_the_line(void **state)
{
    char *text = NULL;
    (void)state;
    assert_int_equal(guest_conf_edit(BOM "memory" NBSP "= 1G\n" HEAD, "memory", "2 GB", "x", NULL,
                                     &text),
                     0);
    assert_string_equal(text, "memory = 2 GB\n" HEAD);
    free(text);
}

static void
put(const char *folder, const char *name, const char *text, char path[600])
{
    snprintf(path, 600, "%s/%s", folder, name);
    assert_int_equal(file_replace(path, text, strlen(text), 0600), 0);
}

static void
text_and_existing_files_keep_their_spaces(void **state)
{
    char folder[] = "/tmp/botella-spellings.XXXXXX", path[600], disk[600];
    (void)state;
    assert_non_null(mkdtemp(folder));
    put(folder, "a.img" NBSP, "", disk);
    put(folder, GUEST_CONF_NAME,
        BOM HEAD MEMORY "description = a" NBSP "#\tb" NBSP "\ndisk.0.file = a.img" NBSP
                        "\ndisk.1.file =" NBSP "b.img\n",
        path);
    assert_int_equal(guest_conf_read(path, NULL, &conf), 0);
    assert_string_equal(conf.description, "a" NBSP "#\tb" NBSP);
    assert_string_equal(conf.disks[0].file, "a.img" NBSP);
    assert_string_equal(conf.disks[1].file, "b.img");
    assert_int_equal(unlink(path) || unlink(disk) || rmdir(folder), 0);
}

static void
host_and_cluster(void **state)
{
    char folder[] = "/tmp/botella-spellings.XXXXXX", own[600], shared[600];
    struct conf_error why;
    struct host host;
    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(host_init(&host, ""), 0);
    snprintf(host.conf_dir, sizeof host.conf_dir, "%s", folder);
    put(folder, "botella.conf", BOM "host =" NBSP "a\r\nuuid = " UUID "\r\nnetwork-lease = No\r\n",
        own);
    put(folder, "cluster.conf",
        BOM "# hosts\nversion = 1" NBSP "\ngeneration = 1\ncluster = c\nuuid = " UUID
            "\nprofile = Fast\nca-host = a\nhost.a.id = 1\nhost.a.uuid = " UUID
            "\nhost.a.address = 192.0.2.1\nhost.a.zones = x," NBSP "y\nhost.a.standby = True\n",
        shared);
    if (host_read(&host, &why))
        fail_msg("%s", why.text);
    assert_string_equal(host.uuid, UUID);
    assert_int_equal(host.network_lease, HOST_LEASE_OFF);
    assert_int_equal(host.roster->profile, ROSTER_FAST);
    assert_true(host.self && host.self->standby && roster_zones_have(&host.self->zones, "y"));
    host_clear(&host);
    assert_int_equal(unlink(own) || unlink(shared) || rmdir(folder), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spellings_mean_the_same),
        cmocka_unit_test(doubtful_values_are_refused),
        cmocka_unit_test(editing_finds_the_line),
        cmocka_unit_test(text_and_existing_files_keep_their_spaces),
        cmocka_unit_test(host_and_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
