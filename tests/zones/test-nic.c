/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Filters, limits and VLANs on real taps and bridges, in a network namespace of our own. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/net/links.h"
#include "hypervisor/net/shape.h"
#include "hypervisor/net/spoof.h"
#include "hypervisor/net/tap.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>

#define HEADER 10            /* struct virtio_net_hdr */
#define IP "${IPROUTE:-ip} " /* BusyBox's shell prefers its own */
#define WAIT_MS 60000
#define OWN "020000000001"
#define OTHER "020000000002"
#define FROM(mac) "ffffffffffff" mac
#define ARP(mac, ip) FROM(OWN) "0806 0001 0800 0604 0002" mac ip "ffffffffffff 0a000009"
#define V4(ip, ports) FROM(OWN) "0800 4500001c 00000000 40110000" ip "ffffffff" ports "00080000"
#define V6(next_hops, ip, rest) FROM(OWN) "86dd 60000000 0018" next_hops ip ALL_NODES rest
#define ALL_NODES "ff020000000000000000000000000001"
#define GLOBAL "20010db8000100000000000000000005"
#define FOREIGN "20010db8000200000000000000000005"
#define LINK_LOCAL "fe80000000000000000000fffe000001"
#define NO_ADDRESS "00000000000000000000000000000000"
#define MARK FROM(OWN) "8035 4d41524b"

static char why[300];

static struct tap
plug(const char *bridge, unsigned vlan, const struct guest_nic *nic)
{
    struct tap_port port = { .vlan = vlan };
    struct tap tap = { .fd = -1 };
    text_copy(port.bridge, bridge);
    if (tap_open_port(&port, &tap, why, sizeof why) ||
        (nic && shape_apply(tap.name, nic, why, sizeof why)))
        fail_msg("%s", why);
    return tap;
}

/* Sends the frame 'hex', padded to 'least' bytes. */
static void
send_frame(const struct tap *tap, const char *hex, size_t least)
{
    uint8_t frame[HEADER + 1500] = { 0 };
    size_t size = 0;
    for (; *(hex += strspn(hex, " ")); hex += 2)
        frame[HEADER + size++] = (uint8_t)strtoul((char[]){ hex[0], hex[1], 0 }, NULL, 16);
    assert_true(write(tap->fd, frame, HEADER + MAX_OF(size, least)) > 0);
}

/* Returns whether a frame is a MARK; -1 if none of ours comes in time. */
static int
receive(const struct tap *tap, int ms)
{
    uint8_t frame[HEADER + 1600];
    while (poll(&(struct pollfd){ tap->fd, POLLIN, 0 }, 1, ms) == 1) {
        ssize_t size = read(tap->fd, frame, sizeof frame);
        if (size >= HEADER + 14 && memcmp(frame + HEADER + 6, "\2\0\0\0\0", 5) == 0)
            return size >= HEADER + 18 && memcmp(frame + HEADER + 14, "MARK", 4) == 0;
    }
    return -1;
}

/* A bridge forwards only a moment after a port has come up. */
static void
await_path(const struct tap *from, const struct tap *to)
{
    for (uint64_t until_ms = clock_now_ms() + WAIT_MS; receive(to, 20) != 1;) {
        assert_true(clock_now_ms() < until_ms);
        send_frame(from, MARK, 0);
    }
    while (receive(to, 0) >= 0)
        continue;
}

/* Sends 'hex' on one tap, then a mark on 'marker', which is known to reach 'to'. */
static bool
arrives(const struct tap *from, const char *hex, const struct tap *marker, const struct tap *to)
{
    send_frame(from, hex, 0);
    send_frame(marker, MARK, 0);
    int first = receive(to, WAIT_MS);
    assert_true(first == 1 || (first == 0 && receive(to, WAIT_MS) == 1));
    return first == 0;
}

static void
spoofed_frames_are_dropped(void **state)
{
    static const struct {
        const char *frame;
        enum guest_filter strictest; /* that passes it */
    } cases[] = {
        { FROM(OTHER) "88b5 00000000", GUEST_FILTER_NONE },
        { ARP(OTHER, "0a000005"), GUEST_FILTER_NONE },
        { FROM(OWN) "0806 0001 0800 0604 0002" OWN, GUEST_FILTER_NONE },
        { ARP(OWN, "0a000005"), GUEST_FILTER_IP },
        { ARP(OWN, "00000000"), GUEST_FILTER_IP },
        { ARP(OWN, "0a000006"), GUEST_FILTER_MAC },
        { V4("0a000005", "10000035"), GUEST_FILTER_IP },
        { V4("c0a8017f", "10000035"), GUEST_FILTER_IP },
        { V4("c0a80180", "10000035"), GUEST_FILTER_MAC },
        { V4("00000000", "00440043"), GUEST_FILTER_IP },
        { V4("00000000", "00430044"), GUEST_FILTER_MAC },
        { FROM(OWN) "0800 4500001c", GUEST_FILTER_MAC },
        { FROM(OWN) "8100 0005 8100 0006 0800 4500001c", GUEST_FILTER_MAC },
        { FROM(OWN) "88b5 00000000", GUEST_FILTER_MAC },
        { V6("1140", GLOBAL, "1000003500180000" GLOBAL), GUEST_FILTER_IP },
        { V6("1140", FOREIGN, "1000003500180000" GLOBAL), GUEST_FILTER_MAC },
        { V6("3aff", NO_ADDRESS, "8700000000000000" GLOBAL), GUEST_FILTER_IP },
        { V6("3aff", LINK_LOCAL, "8800000020000000" GLOBAL), GUEST_FILTER_IP },
        { V6("3aff", LINK_LOCAL, "8800000020000000" FOREIGN), GUEST_FILTER_MAC },
        { V6("3aff", LINK_LOCAL, "8600000000000000" NO_ADDRESS), GUEST_FILTER_MAC },
        { V6("3cff", LINK_LOCAL, "3a00010400000000" NO_ADDRESS), GUEST_FILTER_MAC },
    };
    struct guest_nic nic = { .mac = "02:00:00:00:00:01",
                             .addresses = "10.0.0.5, 192.168.1.0/25, 2001:db8:1::/48" };
    struct tap to = plug("plain", 0, NULL);
    (void)state;
    for (nic.filter = GUEST_FILTER_NONE; nic.filter <= GUEST_FILTER_IP; nic.filter++) {
        struct tap from = plug("plain", 0, &nic);
        await_path(&from, &to);
        for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
            if (arrives(&from, cases[i].frame, &from, &to) != (nic.filter <= cases[i].strictest))
                fail_msg("filter %d: %s", nic.filter, cases[i].frame);
        tap_close(&from);
    }
    tap_close(&to);
}

static void
the_longest_list_fits(void **state)
{
    const struct guest_nic nic = { .mac = "02:00:00:00:00:01",
                                   .filter = GUEST_FILTER_IP,
                                   .addresses = "::1,::2,::3,::4,::5,::6,::7,::8" };
    struct tap tap = plug("plain", 0, &nic);
    (void)state;
    tap_close(&tap);
}

/* 48 KB at 64 KB/s, of which the bucket passes 16 KB at once, cannot take less than 0.45 s. */
static void
assert_limited(const struct tap *from, const struct tap *to)
{
    await_path(from, to);
    uint64_t began_ms = clock_now_ms();
    for (int i = 0; i < 48; i++)
        send_frame(from, V4("0a000005", "10000035"), 1024);
    for (int got = 0; got < 48;) {
        int kind = receive(to, WAIT_MS);
        assert_true(kind >= 0);
        got += kind == 0;
    }
    assert_true(clock_now_ms() - began_ms >= 450);
}

static size_t
count_after_sweep(void)
{
    json_t *links = links_list();
    shape_sweep(links);
    json_decref(links);
    links = links_list();
    size_t count = json_object_size(links);
    json_decref(links);
    return count;
}

static void
a_limit_holds_both_ways_and_leaves_nothing(void **state)
{
    const struct guest_nic nic = { .mac = "02:00:00:00:00:01",
                                   .filter = GUEST_FILTER_MAC,
                                   .limit = 64 << 10 };
    struct tap limited = plug("plain", 0, &nic), other = plug("plain", 0, NULL);
    size_t count = count_after_sweep();
    (void)state;
    assert_limited(&limited, &other);
    assert_limited(&other, &limited);
    assert_false(arrives(&limited, FROM(OTHER) "88b5 00000000", &limited, &other));
    tap_close(&limited);
    assert_int_equal(count_after_sweep(), count - 2);
    tap_close(&other);
}

static void
a_vlan_needs_a_bridge_that_filters(void **state)
{
    struct tap tap;
    (void)state;
    assert_int_equal(tap_open_port(&(struct tap_port){ "plain", 10 }, &tap, why, sizeof why),
                     -EOPNOTSUPP);
}

static void
vlans_are_kept_apart(void **state)
{
    const char *frame = FROM(OWN) "88b5 00000000";
    struct tap a = plug("trunk", 10, NULL), b = plug("trunk", 10, NULL);
    struct tap c = plug("trunk", 20, NULL), d = plug("trunk", 20, NULL);
    struct tap e = plug("trunk", 0, NULL), f = plug("trunk", 0, NULL);
    (void)state;
    await_path(&a, &b);
    await_path(&c, &d);
    await_path(&e, &f);
    assert_true(arrives(&a, frame, &a, &b));
    assert_false(arrives(&c, frame, &a, &b));
    assert_false(arrives(&e, frame, &a, &b));
    assert_false(arrives(&c, FROM(OWN) "8100 000a 88b5 00000000", &a, &b));
    while (receive(&f, 0) >= 0)
        continue;
    assert_false(arrives(&a, FROM(OWN) "8100 0001 88b5 00000000", &e, &f));
    assert_int_equal(tap_move(c.name, &(struct tap_port){ "trunk", 10 }, why, sizeof why), 0);
    await_path(&c, &b);
    while (receive(&c, 0) >= 0)
        continue;
    assert_false(arrives(&d, frame, &a, &c));
    struct tap *all[] = { &a, &b, &c, &d, &e, &f };
    for (size_t i = 0; i < ARRAY_SIZE(all); i++)
        tap_close(all[i]);
}

static bool
sh(const char *command)
{
    return system(command) == 0; /* NOLINT(cert-env33-c): fixed commands */
}

int
main(void)
{
    if (getuid() || access("/dev/net/tun", R_OK | W_OK) || unshare(CLONE_NEWNET) ||
        !sh(IP "link add plain up type bridge mcast_snooping 0") || !sh(IP "link add i type ifb")) {
        printf("1..0 # SKIP needs root, /dev/net/tun, network namespaces, bridges and ifb\n");
        return 0;
    }
    /* The host's firewall would drop the malformed frames before the test sees them. */
    (void)sh("for f in /proc/sys/net/bridge/bridge-nf-call-*; do [ ! -e $f ] || echo 0 >$f; done");
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spoofed_frames_are_dropped),
        cmocka_unit_test(the_longest_list_fits),
        cmocka_unit_test(a_limit_holds_both_ways_and_leaves_nothing),
        cmocka_unit_test(a_vlan_needs_a_bridge_that_filters),
        cmocka_unit_test(vlans_are_kept_apart),
    };
    /* test-uplinks.sh runs the last one on Debian's kernel. */
    bool has_vlans = sh(IP "link add trunk up type bridge vlan_filtering 1 2>/dev/null");
    return _cmocka_run_group_tests("tests", tests, ARRAY_SIZE(tests) - !has_vlans, NULL, NULL);
}
