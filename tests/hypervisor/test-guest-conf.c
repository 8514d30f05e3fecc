/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/conf/guest_key.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEAD "version = 1\nuuid = 6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162\nname = web1\nmemory = 256M\n"

static char said[65536];
static struct guest_conf_text collected = { said, sizeof said, 0 };
static const struct guest_conf_report report = { guest_conf_collect, &collected };

static int
parse(const char *text, struct guest_conf *conf)
{
    said[0] = '\0';
    collected.used = 0;
    return guest_conf_parse(text, strlen(text), "guest.conf", &report, conf);
}

static void
smallest_file_has_defaults(void **state)
{
    (void)state;
    struct guest_conf conf;
    assert_int_equal(parse(HEAD, &conf), 0);
    assert_string_equal(conf.name, "web1");
    assert_true(conf.memory_bytes == 256u << 20);
    assert_true(conf.cpu_count == 1 && conf.shutdown_timeout_ms == 120000 && conf.serial && conf.rng);
    assert_int_equal(conf.machine, GUEST_MACHINE_Q35);
    assert_false(conf.disks[0].present);
    assert_string_equal(said, "");
}

static void
everything_that_can_be_said(void **state)
{
    (void)state;
    struct guest_conf conf;
    assert_int_equal(parse("# a guest\r\n"
                           "description = \"the shop's front, with = and # inside\"  # really\n"
                           "tags = shop, front\nzone = dmz\n"
                           "cpu.count = 4\ncpu.sockets=2\n  cpu.threads =\t2\ncpu.model = Nehalem,+aes\n"
                           "cpu.weight = 200\ncpu.limit = 1.5\ncpu.pin = 0-1,3\nmemory.share = yes\n"
                           "machine = q35\nfirmware = bios\nsecure-boot = no\ntpm = no\nos = windows\nrtc = local\n"
                           "boot.order = network, disk\nboot.kernel = /boot/vmlinuz\nboot.initrd = initrd.img\n"
                           "boot.append = console=ttyS0 quiet\ndisplay = none\nserial = no\nwatchdog = reset\n"
                           "rng = no\nusb = yes\nfailover = off\nfailover.priority = 7\nfailover.limit = 5\nfailover.hosts = a,b\n"
                           "start = auto\nstart.order = 3\nstart.delay = 300ms\nshutdown.timeout = 2m\nmigrate = off\n"
                           "migrate.max-downtime = 50ms\nmigrate.bandwidth = 100M\nqemu.args = -no-hpet\n"
                           "disk.0.file = root.img\ndisk.0.serial = ABC\ndisk.0.discard = no\ndisk.0.iops = 500\n"
                           "disk.13.file = sub/data.img\ndisk.13.bus = scsi\ndisk.13.readonly = yes\n"
                           "disk.13.bandwidth = 10M\ndisk.13.on-error = report\ncdrom.1.file = /iso/x.iso\n"
                           "nic.7.network = front\nnic.7.mac = 52:54:00:aB:cd:01\nnic.7.model = e1000e\n"
                           "nic.7.link = down\n" HEAD, &conf), 0);
    assert_true(conf.cpu_limit_percent == 150 && conf.start_delay_ms == 300 && conf.shutdown_timeout_ms == 120000);
    assert_true(conf.disks[13].present && conf.disks[13].readonly && conf.disks[13].on_error == GUEST_ON_ERROR_REPORT);
    assert_false(conf.disks[1].present);
    assert_true(conf.nics[7].link == GUEST_LINK_DOWN && conf.nics[7].model == GUEST_NIC_E1000E);
    assert_string_equal(conf.description, "the shop's front, with = and # inside");
}

/* What is written is read back as the same. */
static void
written_is_read_again(void **state)
{
    (void)state;
    CLEANUP_FREE struct guest_conf *conf = calloc(1, sizeof *conf), *again = calloc(1, sizeof *again);
    assert_int_equal(parse(HEAD "cpu.count = 2\ncpu.limit = 1.25\nstart.delay = 1500ms\nmigrate.bandwidth = 1000\n"
                           "disk.0.file = a.img\ndisk.0.discard = no\ndisk.2.file = b.img\ndisk.2.bus = sata\n"
                           "nic.0.network = front\ncdrom.0.file = x.iso\nboot.append = a=b  c\nboot.kernel = k\n",
                               conf), 0);
    char *text = guest_conf_format(conf);
    assert_non_null(text);
    assert_int_equal(parse(text, again), 0);
    assert_memory_equal(conf, again, sizeof *conf);
    assert_null(strstr(text, "disk.1"));
    assert_null(strstr(text, "shutdown.timeout"));
    free(text);
}

static void
each_error_has_its_line_and_what_is_allowed(void **state)
{
    (void)state;
    static const struct { const char *text; int error; const char *said; } cases[] = {
        { "name = x\n", BOT_ECONFIG, "guest.conf: version is missing" },
        { "version = 2\n" HEAD, BOT_EVERSION, "guest.conf:1: version 2 was written by a newer" },
        { HEAD "version = 1\n", BOT_ECONFIG, "guest.conf:5: version was already set in line 1" },
        { "version = 1\nname = a\nmemory = 1G\n", BOT_ECONFIG, "uuid is missing" },
        { "version = 1\nuuid = 6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162\nname = a\n", BOT_ECONFIG, "memory is missing" },
        { HEAD "colour = red\n", BOT_ECONFIG, "guest.conf:5: unknown key \"colour\"; see guest.conf(5)" },
        { HEAD "cpus = 2\n", BOT_ECONFIG, "guest.conf:5: unknown key \"cpus\"; did you mean cpu.count?" },
        { HEAD "disk.0.size = 3\n", BOT_ECONFIG, "guest.conf:5: unknown key \"disk.0.size\"; disk.N has file, volume" },
        { HEAD "disk.60.file = x\n", BOT_ECONFIG, "disk is followed by a number from 0 to 59, as in disk.0.file" },
        { HEAD "disk.file = x\n", BOT_ECONFIG, "disk is followed by a number" },
        { HEAD "disk.01.file = x\n", BOT_ECONFIG, "disk is followed by a number" },
        { HEAD "\n\ncpu.count = 0\n", BOT_ECONFIG,
          "guest.conf:7: cpu.count = \"0\" is not allowed; it must be a number" },
        { HEAD "cpu.count = 256\n", BOT_ECONFIG, "a number from 1 to 255" },
        { HEAD "cpu.count = 3\ncpu.sockets = 2\n", BOT_ECONFIG, "guest.conf:6: cpu.count (3) must be a multiple" },
        { HEAD "cpu.limit = half\n", BOT_ECONFIG, "a number of CPUs such as 1.5" },
        { HEAD "cpu.pin = 3-1\n", BOT_ECONFIG, "CPUs of the host" },
        { HEAD "machine = i386\n", BOT_ECONFIG, "it must be one of q35|pc" },
        { HEAD "serial = maybe\n", BOT_ECONFIG, "it must be yes or no" },
        { HEAD "firmware = coreboot\n", BOT_ECONFIG, "it must be one of bios|uefi" },
        { HEAD "apart = db/1\n", BOT_ECONFIG, "names of A-Z a-z 0-9" },
        { HEAD "owner = \"\"\n", BOT_ECONFIG, "a string of 1 to 160 bytes" },
        { HEAD "shutdown.timeout = 5 moons\n", BOT_ECONFIG, "a time such as 90s" },
        { HEAD "disk.0.bus = scsi\n", BOT_ECONFIG, "guest.conf:5: disk.0 has no file" },
        { HEAD "disk.0.file = ../x\n", BOT_ECONFIG, "a file in the guest's directory" },
        { HEAD "disk.0.file = /dev/sda\n", BOT_ECONFIG, "a file in the guest's directory" },
        { HEAD "disk.0.file = a\ndisk.3.file = a\n", BOT_ECONFIG,
          "guest.conf:6: disk.3.file is the same as disk.0.file" },
        { HEAD "disk.0.file = a\ndisk.0.bus = ide\n", BOT_ECONFIG,
          "guest.conf:6: disk.0.bus = ide needs machine = pc" },
        { HEAD "disk.0.file = a\ndisk.0.backend = vhost-user\ndisk.0.bus = scsi\n", BOT_ECONFIG,
          "guest.conf:6: disk.0.backend = vhost-user needs disk.0.bus = virtio-blk" },
        { HEAD "disk.0.file = a\ndisk.0.backend = vhost-user\ndisk.0.iops = 7\n", BOT_ECONFIG, "vhost-user does not support I/O limits" },
        { HEAD "disk.0.file = a\ndisk.0.backend = vhost-user\nmemory.share = yes\n", BOT_ECONFIG, "needs memory.share = no" },
        { HEAD "disk.0.file = a\ndisk.0.backend = kernel\ndisk.0.on-error = report\n", BOT_ECONFIG,
          "guest.conf:6: disk.0.backend = kernel needs disk.0.on-error = stop" },
        { HEAD "disk.0.file = a\ndisk.0.backend = kernel\ndisk.0.readonly = yes\n", BOT_ECONFIG, "needs a writable disk" },
        { HEAD "nic.0.mac = 52:54:00:00:00:01\n", BOT_ECONFIG, "nic.0 has no network" },
        { HEAD "nic.0.mac = 01:00:5e:00:00:01\n", BOT_ECONFIG, "not a multicast address" },
        { HEAD "nic.0.network = a\nnic.0.mac = 52:54:00:00:00:aa\nnic.1.network = a\nnic.1.mac = 52:54:00:00:00:AA\n",
          BOT_ECONFIG, "guest.conf:8: nic.1.mac is the same as nic.0.mac" },
        { HEAD "boot.initrd = x\n", BOT_ECONFIG, "boot.initrd needs boot.kernel" },
        { HEAD "just words\n", BOT_ECONFIG, "guest.conf:5: not of the form key = value" },
        { HEAD "= 3\n", BOT_ECONFIG, "the key before = is not valid" },
        { HEAD "zone =\n", BOT_ECONFIG, "zone = \"\" is not allowed" },
        { HEAD "zone = a\x01" "b\n", BOT_ECONFIG, "control character" },
        { HEAD "memory = 1G\n", BOT_ECONFIG, "memory was already set in line 4" },
        { "version = 1\nname = a/b\n", BOT_ECONFIG, "guest.conf:2: name = \"a/b\" is not allowed; it must be a name" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct guest_conf conf = { .version = 99 };
        int error = parse(cases[i].text, &conf);
        if (error != cases[i].error || !strstr(said, cases[i].said))
            fail_msg("%s\n gave %s and said %s\n instead of %s", cases[i].text, bot_errname(error), said,
                     cases[i].said);
        assert_true(conf.version == 99);
    }
}

static void
all_errors_at_once(void **state)
{
    (void)state;
    struct guest_conf conf;
    assert_int_equal(parse("version = 1\ncolour = red\nmemory = lots\nmachine = none\n", &conf), BOT_ECONFIG);
    assert_non_null(strstr(said, "guest.conf:2:"));
    assert_non_null(strstr(said, "guest.conf:3:"));
    assert_non_null(strstr(said, "guest.conf:4:"));
}

static void
lines_end_where_they_end(void **state)
{
    (void)state;
    struct guest_conf conf;
    static const char no_newline[] = HEAD "zone = a";
    assert_int_equal(parse(no_newline, &conf), 0);
    assert_string_equal(conf.zone, "a");
    static const char nul[] = HEAD "zone = a\0b\n";
    assert_int_equal(guest_conf_parse(nul, sizeof nul - 1, "f", &report, &conf), BOT_ECONFIG);
    char *longest = malloc(8192);
    strcpy(longest, HEAD "description = ");
    memset(longest + strlen(longest), 'x', 8000 - strlen(longest));
    longest[8000] = '\0';
    assert_int_equal(parse(longest, &conf), BOT_ECONFIG);
    assert_non_null(strstr(said, "a string of 1 to 1023 bytes"));
    free(longest);
}

static void
edits_keep_the_rest(void **state)
{
    (void)state;
    char *text = NULL, *more = NULL;
    static const char before[] = "# my guest\n" HEAD "\n# comment\nzone = a\n";
    assert_int_equal(guest_conf_edit(before, "memory", "1G", "f", &report, &text), 0);
    assert_string_equal(text, "# my guest\nversion = 1\nuuid = 6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162\nname = web1\n"
                              "memory = 1G\n\n# comment\nzone = a\n");
    assert_int_equal(guest_conf_edit(text, "disk.0.file", "x.img", "f", &report, &more), 0);
    assert_non_null(strstr(more, "zone = a\ndisk.0.file = x.img\n"));
    free(text);
    assert_int_equal(guest_conf_edit(more, "zone", NULL, "f", &report, &text), 0);
    assert_null(strstr(text, "zone"));
    free(more);
    more = NULL;
    assert_int_equal(guest_conf_edit(text, "zone", NULL, "f", &report, &more), -ENOENT);
    assert_int_equal(guest_conf_edit(text, "description", "a # b", "f", &report, &more), 0);
    assert_non_null(strstr(more, "description = \"a # b\"\n"));
    free(more);
    more = NULL;
    assert_int_equal(guest_conf_edit(text, "memory", "none", "f", &report, &more), BOT_ECONFIG);
    assert_int_equal(guest_conf_edit(text, "zone", "a\nname = b", "f", &report, &more), -EINVAL);
    assert_int_equal(guest_conf_edit(text, "disk.99.file", "b", "f", &report, &more), BOT_ECONFIG);
    assert_null(more);
    free(text);
}

static void
files_that_cannot_be_read(void **state)
{
    (void)state;
    struct guest_conf conf;
    collected.used = 0;
    assert_int_equal(guest_conf_read("/nonexistent/guest.conf", &report, &conf), -ENOENT);
    assert_non_null(strstr(said, "/nonexistent/guest.conf: cannot be read: No such file"));
    assert_int_equal(guest_conf_read("/", &report, &conf), -EISDIR);
    char directory[] = "/tmp/botella-conf-XXXXXX", path[64];
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/guest.conf", directory);
    static const char text[] = HEAD "zone = two\n";
    assert_int_equal(file_replace(path, text, strlen(text), 0640), 0);
    assert_int_equal(guest_conf_read(path, &report, &conf), 0);
    assert_string_equal(conf.zone, "two");
    assert_int_equal(remove(path), 0);
    assert_int_equal(remove(directory), 0);
}

static void
check_one_key(void *arg, const struct guest_key_ref *ref)
{
    char name[64], why[1536];
    struct guest_key_ref found;
    guest_key_name(ref, name, sizeof name);
    assert_int_equal(guest_key_find(name, &found, why, sizeof why), 0);
    assert_true(found.key == ref->key && found.number == ref->number && found.group == ref->group);
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    guest_conf_defaults(conf);
    assert_int_equal(guest_key_set(conf, &found, "../no such value", why, sizeof why),
                     ref->key->kind == GUEST_KEY_TEXT ? 0 : BOT_ECONFIG);
    ++*(int *)arg;
}

static void
every_key_is_found_and_refuses_nonsense(void **state)
{
    (void)state;
    int count = 0;
    guest_key_walk(check_one_key, &count);
    assert_true(count > 200);
}

/* The keys that have a property, in the order of the table. */
struct listing {
    size_t offset; /* of the bool in struct guest_key */
    char names[1024];
};

static void
list_key(void *arg, const struct guest_key_ref *ref)
{
    struct listing *listing = arg;
    char name[64];
    size_t used = strlen(listing->names);
    if (ref->number == 0 && *((const bool *)ref->key + listing->offset))
        snprintf(listing->names + used, sizeof listing->names - used, "%s%s", used ? " " : "",
                 guest_key_name(ref, name, sizeof name));
}

static void
expect_keys(size_t offset, const char *names)
{
    struct listing listing = { .offset = offset };
    guest_key_walk(list_key, &listing);
    assert_string_equal(listing.names, names);
}

#define EXPECT_KEYS(property, names) expect_keys(offsetof(struct guest_key, property), names)

static void
each_property_has_its_keys(void **state)
{
    (void)state;
    EXPECT_KEYS(is_rate, "migrate.bandwidth disk.0.bandwidth nic.0.limit");
    EXPECT_KEYS(free_text, "description smbios.serial boot.append qemu.args");
    EXPECT_KEYS(names_guests, "together apart");
    EXPECT_KEYS(invisible, "cpu.weight cpu.limit cpu.pin memory.share disk.0.volume disk.0.iops "
                           "disk.0.bandwidth nic.0.network nic.0.limit");
    EXPECT_KEYS(site_local, "failover.hosts disk.0.volume");
    EXPECT_KEYS(unique, "genid smbios.uuid nic.0.mac");
    EXPECT_KEYS(not_in[GUEST_DERIVED_COPY],
                "smbios.uuid smbios.serial drill.address drill.group trial.of trial.host trial.id "
                "trial.site nic.0.mac");
    EXPECT_KEYS(not_in[GUEST_DERIVED_DEPLOYED], "tags owner template");
    EXPECT_KEYS(not_in[GUEST_DERIVED_TEST],
                "tags owner template cpu.pin memory.hugepages passthrough failover "
                "failover.priority failover.limit failover.hosts start together apart migrate "
                "qemu.args");
}

/* The code that reads these properties looks only at the general keys. */
static void
check_general_only(void *arg, const struct guest_key_ref *ref)
{
    const struct guest_key **previous = arg;
    const struct guest_key *key = ref->key;
    if (ref->group == GUEST_KEYS_GENERAL) {
        assert_ptr_equal(guest_key_next_general(*previous), key);
        *previous = key;
        return;
    }

    assert_false(key->names_guests);
    assert_false(key->not_in[GUEST_DERIVED_TEST]);
    assert_false(key->not_in[GUEST_DERIVED_DEPLOYED]);
}

static void
some_properties_are_for_general_keys(void **state)
{
    (void)state;
    const struct guest_key *last = NULL;
    guest_key_walk(check_general_only, &last);
    assert_null(guest_key_next_general(last));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(smallest_file_has_defaults), cmocka_unit_test(everything_that_can_be_said),
        cmocka_unit_test(written_is_read_again), cmocka_unit_test(each_error_has_its_line_and_what_is_allowed),
        cmocka_unit_test(all_errors_at_once), cmocka_unit_test(lines_end_where_they_end),
        cmocka_unit_test(edits_keep_the_rest), cmocka_unit_test(files_that_cannot_be_read),
        cmocka_unit_test(every_key_is_found_and_refuses_nonsense), cmocka_unit_test(each_property_has_its_keys),
 cmocka_unit_test(some_properties_are_for_general_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
