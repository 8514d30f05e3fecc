/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hardware and versions of a machine, from a tree like its /proc, /sys and /etc. */
#include "tests/test.h"

#include "base/file.h"
#include "base/table.h"
#include "daemon/hosts/machine.h"

#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define CPU(socket, core)                                                            \
    "processor\t: 0\nmodel\t\t: 85\nmodel name\t: Fast CPU\nphysical id\t: " #socket \
    "\ncore id\t\t: " #core "\n\n"

static char root[] = "/tmp/botella-machine.XXXXXX";

static void
put(const char *folder, const char *name, const char *text)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", root, folder);
    assert_int_equal(file_make_folder(path, 0700), 0);
    snprintf(path, sizeof path, "%s/%s/%s", root, folder, name);
    assert_int_equal(file_replace_unsynced(path, text, strlen(text), 0600), 0);
}

static void
facts_are_read(void **state)
{
    (void)state;
    json_auto_t *nothing = machine_hardware(root);
    assert_int_equal(json_object_size(nothing), 0);
    put("proc", "cpuinfo", CPU(0, 0) CPU(0, 1) CPU(1, 0) CPU(0, 0) CPU(0, 1) CPU(1, 0));
    put("proc", "meminfo", "MemTotal:       2048 kB\nMemFree: 1 kB\n");
    put("proc", "uptime", "61.93 100.00\n");
    put("sys/class/dmi/id", "sys_vendor", " Maker \xff \n");
    put("sys/class/dmi/id", "product_name", "Server 1  \n");
    put("etc", "os-release", "NAME=x\nPRETTY_NAME=\"Some OS 1\"\n");
    json_auto_t *hardware = machine_hardware(root), *versions = machine_versions(root);
    assert_string_equal(json_text(hardware, "cpu"), "Fast CPU");
    assert_string_equal(json_text(hardware, "model"), "Server 1");
    assert_memory_equal(json_text(hardware, "vendor"), "Maker", 5);
    assert_null(json_object_get(hardware, "serial"));
    assert_int_equal(json_number(hardware, "sockets"), 2);
    assert_int_equal(json_number(hardware, "cores"), 3);
    assert_int_equal(json_number(hardware, "threads"), 6);
    assert_int_equal(json_number(hardware, "memory_bytes"), 2 << 20);
    assert_int_equal(json_number(hardware, "uptime_s"), 61);
    assert_string_equal(json_text(versions, "system"), "Some OS 1");
    assert_null(json_object_get(versions, "qemu"));
}

static int
remove_one(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status, (void)type, (void)walk;
    return remove(path);
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(facts_are_read) };
    if (!mkdtemp(root))
        return 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    return nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS) ? 1 : failed;
}
