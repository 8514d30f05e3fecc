/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reading and writing xl configurations. */
#include "base/scope.h"
#include "import/read/xl.h"
#include "import/xl_write.h"
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

static json_t *
parse(const char *text)
{
    struct why why;
    json_t *machine = NULL;
    if (xl_read(text, strlen(text), "unnamed", &machine, &why))
        fail_msg("%s: %s", text, why.text);
    return machine;
}

static json_t *
entry(const json_t *machine, const char *list, size_t index)
{
    return json_array_get(json_object_get(machine, list), index);
}

static void
test_settings(void **state)
{
    (void)state;
    json_auto_t *machine = parse(
        "\xef\xbb\xbf# memory = 1\r\nname = 'a#\\x41'; name += \"\\102\"\r\n"
        "builder='hvm'\nmemory = 0x400 # MiB\nvcpus = '3'\nbios = 'ovmf'\n"
        "disk = [ '/c,,xvdaa', # data\n '/b,,xvdz',\n]\n"
        "disk += [ '/a,,hda', ',hdc:cdrom,r', '/cd,,hdd,cdrom' ]\n"
        "vif = [ 'mac=00:16:3E:00:00:01 , bridge=lan,model=e1000', '' ]");
    assert_string_equal(json_str(machine, "name"), "a#AB");
    assert_string_equal(json_str(machine, "firmware"), "uefi");
    assert_int_equal(member_number(machine, "memory_mib"), 1024);
    assert_int_equal(member_number(machine, "vcpus"), 3);
    assert_string_equal(json_str(entry(machine, "disks", 0), "bus"), "ide");
    assert_string_equal(json_str(entry(machine, "disks", 1), "file"), "/b");
    assert_string_equal(json_str(entry(machine, "disks", 2), "bus"), "xen");
    assert_null(entry(machine, "disks", 3));
    assert_null(entry(machine, "problems", 0));
    assert_string_equal(json_str(entry(machine, "nics", 0), "mac"), "00:16:3e:00:00:01");
    assert_string_equal(json_str(entry(machine, "nics", 0), "model"), "e1000");
    assert_string_equal(json_str(entry(machine, "nics", 1), "network"), "xenbr0");
}

static void
test_disks(void **state)
{
    static const char *const cases[][2] = {
        { "/d,,xvda", "/d raw rw" },
        { "/d, qcow2, xvda, ro, no-discard", "/d qcow2 ro" },
        { "vdev=xvda,backendtype=phy,target=/d,x=y:z", "/d,x=y:z raw rw" },
        { ",vhd,xvda,r,script=block-botella,target=/d", "/d vpc ro" },
        { "file:/d,ioemu:hda:disk,w", "/d raw rw" },
        { "tap:qcow2:/d,xvda,r", "/d qcow2 ro" },
        { "phy:/dev/disk/by-path/pci-0:1,xvda,w!", "/dev/disk/by-path/pci-0:1 raw rw" },
        { "/d,xvda,w", "the format is not" },
        { "/d", "needs a target and a vdev" },
        { "/d,,xvda,rx", "the access is not" },
        { "/d,,xvda,w,x", "too many" },
        { "/d,,xvda,target=/e", "given twice" },
        { "fromat=qcow2,vdev=xvda,target=/d", "unknown parameter" },
        { "drbd:web,xvda,w", "a script or another domain" },
        { "/d,,xvda,backend=storage", "a script or another domain" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        char found[100];
        json_auto_t *machine = machine_new("");
        xl_read_disk(cases[i][0], false, false, machine);
        const json_t *disk = entry(machine, "disks", 0);
        const char *problem = json_string_value(entry(machine, "problems", 0));
        snprintf(found, sizeof found, "%s %s %s", json_str(disk, "file"), json_str(disk, "format"),
                 json_flag(disk, "readonly") ? "ro" : "rw");
        if (problem ? !strstr(problem, cases[i][1]) : strcmp(found, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], problem ? problem : found);
    }
}

static void
test_errors(void **state)
{
    static const char *const cases[][2] = {
        { "hello = 1", "not an xl configuration" },
        { "disk = []", "memory size is missing" },
        { "memory = 4G", "without a unit" },
        { "memory = 1,024", "line 1: expected the end of the line" },
        { "import os\nmemory = 1", "line 1: expected KEY = VALUE" },
        { "memory = 1\r\ndisk = [ '/d,,xvda',\r\n", "line 3: expected a number" },
        { "memory = 1\ndisk = [ '/d' '/e' ]", "line 2: expected a comma" },
        { "memory = 1\nname = 'web\n", "line 2: expected a closing quote" },
        { "memory = 1\nname = '\\", "escape sequence" },
        { "memory = 1\ndisk = '/d,,xvda'", "disk must be a list" },
        { "memory = 1\nvif = [[]]", "entry 1 of vif" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct why why = { "" };
        json_auto_t *machine = NULL;
        if (!xl_read(cases[i][0], strlen(cases[i][0]), "", &machine, &why) ||
            !strstr(why.text, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], why.text);
    }
}

/* Any number of disks keeps its order, whatever their paths contain. */
static void
test_round_trip(void **state)
{
    static const char alphabet[] = "a \"'\\,=:#;[]";
    static struct guest_conf conf;
    unsigned seed = 1;
    (void)state;
    guest_conf_defaults(&conf);
    for (unsigned count = 0; count <= GUEST_DISKS_MAX; count++) {
        char paths[GUEST_DISKS_MAX][16];
        struct xl_export guest = { &conf, "/", .on_volume = count % 2 };
        conf.memory_bytes = (count + 16ULL) << 20;
        for (unsigned n = 0; n < count; n++) {
            guest.disks[n] = memcpy(paths[n], "/0123456789.img", sizeof paths[n]);
            for (int i = 1; i <= 10; i++)
                paths[n][i] = alphabet[(size_t)rand_r(&seed) % strlen(alphabet)];
        }
        json_auto_t *result = machine_new("");
        CLEANUP_FREE char *text = xl_write(&guest, result);
        json_auto_t *machine = parse(text);
        assert_int_equal(member_number(machine, "memory_mib"), count + 16);
        assert_null(entry(machine, "disks", count));
        for (unsigned n = 0; n < count; n++)
            assert_string_equal(json_str(entry(machine, "disks", n), "file"), paths[n]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_settings),
        cmocka_unit_test(test_disks),
        cmocka_unit_test(test_errors),
        cmocka_unit_test(test_round_trip),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
