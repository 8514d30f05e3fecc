/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Images are told from raw disks, and a disk that a guest has used is never judged. */
#include "tests/test.h"

#include "base/scope.h"
#include "hypervisor/host/disk_format.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define MIB (1 << 20)
#define QCOW2 "QFI\xfb\0\0\0\3"
#define BYTES(text) text, sizeof(text) - 1

static char path[64];
static int fd;

static int
set_up(void **state)
{
    (void)state;
    snprintf(path, sizeof path, "disk-format.XXXXXX");
    fd = mkstemp(path);
    return fd < 0;
}

static int
tear_down(void **state)
{
    (void)state;
    return close(fd) || unlink(path);
}

static void
overwrite(off_t size, off_t offset, const char *bytes, size_t count)
{
    assert_int_equal(ftruncate(fd, 0) || ftruncate(fd, size), 0);
    assert_int_equal(pwrite(fd, bytes, count, offset), count);
}

static const char *
detected(void)
{
    const struct disk_format *format = disk_format_detect(path);
    return format ? format->name : "raw";
}

static void
formats_are_named(void **state)
{
    static const struct {
        const char *name;
        off_t offset;
        const char *bytes;
        size_t count;
    } cases[] = {
        { "qcow2", 0, BYTES(QCOW2) },
        { "VMDK", 0, BYTES("KDMV\1") },
        { "VMDK", 0, BYTES("# Disk DescriptorFile\nversion=1") },
        { "VHDX", 0, BYTES("vhdxfile") },
        { "VHD", 0, BYTES("conectix") },
        { "VHD", MIB - 512, BYTES("conectix") },
        { "VDI", 64, BYTES("\x7f\x10\xda\xbe") },
        { "xz", 0, BYTES("\xfd\x37\x7a\x58\x5a\0") },
        { "tar or OVA", 257, BYTES("ustar") },
        { "raw", 510, BYTES("\x55\xaa") },
        { "raw", 0, BYTES("LUKS\xba\xbe") },
        { "raw", MIB - 512, BYTES(QCOW2) },
    };
    (void)state;
    assert_string_equal(detected(), "raw");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        overwrite(MIB, cases[i].offset, cases[i].bytes, cases[i].count);
        assert_string_equal(detected(), cases[i].name);
    }
}

static void
used_disks_are_judged_only_when_replaced(void **state)
{
    (void)state;
    overwrite(2L * MIB, 0, BYTES(QCOW2));
    int error = disk_format_mark(path);
    if (error == -ENOTSUP)
        skip();
    assert_int_equal(error, 0);
    assert_string_equal(detected(), "raw");
    assert_int_equal(ftruncate(fd, 4L * MIB), 0); /* grown */
    assert_string_equal(detected(), "raw");
    assert_int_equal(disk_format_mark(path), 0);
    assert_int_equal(ftruncate(fd, 2L * MIB), 0); /* rolled back */
    assert_string_equal(detected(), "raw");
    overwrite(MIB, 0, BYTES(QCOW2)); /* a smaller image is copied over it, then a larger one */
    assert_string_equal(detected(), "qcow2");
    assert_int_equal(pwrite(fd, "data", 4, 4L * MIB + 100), 4);
    assert_string_equal(detected(), "qcow2");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(formats_are_named, set_up, tear_down),
        cmocka_unit_test_setup_teardown(used_disks_are_judged_only_when_replaced, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
