/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Taps in a network namespace of our own. */
#include "tests/test.h"

#include "hypervisor/net/tap.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

static int
number_in(const char *interface, const char *file)
{
    char path[128];
    int number = -1;
    snprintf(path, sizeof path, "/sys/class/net/%s/%s", interface, file);
    FILE *from = fopen(path, "r");
    if (from && fscanf(from, "%i", &number) != 1)
        number = -1;
    if (from)
        fclose(from);
    return number;
}

static void
joins_its_bridge_and_goes_with_its_descriptor(void **state)
{
    (void)state;
    char why[256] = "", path[128];
    struct tap tap = { .fd = -1 }, other = { .fd = -1 };
    if (tap_open("front", &tap, why, sizeof why) || tap_open("front", &other, why, sizeof why))
        fail_msg("%s", why);
    assert_string_not_equal(tap.name, other.name);
    snprintf(path, sizeof path, "/sys/class/net/front/brif/%s", tap.name);
    assert_int_equal(access(path, F_OK), 0);
    assert_int_equal(number_in(tap.name, "flags") & IFF_UP, IFF_UP);
    assert_int_equal(number_in(tap.name, "mtu"), 1400);
    int second = dup(tap.fd);
    tap_close(&tap);
    assert_int_equal(access(path, F_OK), 0);
    close(second);
    assert_int_not_equal(access(path, F_OK), 0);
    tap_close(&other);
    tap_close(&other);
}

static void
failures_leave_nothing(void **state)
{
    (void)state;
    char why[256] = "";
    struct tap tap = { .fd = 77 };
    assert_int_equal(tap_open("nowhere", &tap, why, sizeof why), -ENODEV);
    assert_non_null(strstr(why, "there is no bridge nowhere"));
    assert_true(tap_open("plain", &tap, why, sizeof why) < 0);
    assert_non_null(strstr(why, "cannot join the bridge plain"));
    assert_int_equal(tap_open("", &tap, why, sizeof why), -ENODEV);
    assert_int_equal(tap_open("a-name-that-is-too-long", &tap, why, sizeof why), -ENODEV);
    assert_int_equal(tap.fd, 77);
    struct if_nameindex *list = if_nameindex();
    for (struct if_nameindex *at = list; at && at->if_index; at++)
        assert_int_not_equal(strncmp(at->if_name, "guest", 5), 0);
    if_freenameindex(list);
}

int
main(void)
{
    if (getuid() || access("/dev/net/tun", R_OK | W_OK) || unshare(CLONE_NEWNET | CLONE_NEWNS) ||
        mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) || mount("sysfs", "/sys", "sysfs", 0, NULL) ||
        system("ip link add front type bridge && ip link set front mtu 1400 up && "
               "ip link add plain type veth peer name other")) {
        printf("1..0 # SKIP needs root, /dev/net/tun, network namespaces and bridges\n");
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(joins_its_bridge_and_goes_with_its_descriptor), cmocka_unit_test(failures_leave_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
