/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Named networks, subnets, paths, the checks of a host's links, and the judgement of two links. */
#include "tests/test.h"

#include "base/scope.h"
#include "base/table.h"
#include "cluster/ping_links.h"
#include "hypervisor/conf/subnet.h"
#include "zones/network.h"
#include "zones/path.h"
#include "zones/wiring.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const struct roster roster = {
    .host_count = 3,
    .hosts = { { "core", .address = { "10.0.0.1" }, .zones = { { "in" }, 1 } },
               { "far", .zones = { { "lab" }, 1 } },
               { "spare", .zones = { { "in", "dmz" }, 2 } } },
};
static const char defined[] =
    "{'in/office':{'zone':'in','name':'office','role':'guests','bridge':'br0'},"
    "'in/hr':{'zone':'in','name':'hr','role':'guests','bridge':'trunk','vlan':10},"
    "'in/admin':{'zone':'in','name':'admin','role':'management','bridge':'mgmt',"
    "'subnet':'10.0.0.0/24'},"
    "'dmz/front':{'zone':'dmz','name':'front','role':'guests','bridge':'trunk','vlan':20}}";
static char why[600];

/* JSON with ' for ". */
static json_t *
parse(const char *text)
{
    CLEANUP_FREE char *copy = strdup(text);
    for (char *at = copy; at && *at; at++)
        *at = *at == '\'' ? '"' : *at;
    json_t *json = json_loads(copy, 0, NULL);
    assert_non_null(json);
    return json;
}

static void
definitions(void **state)
{
    static const struct {
        const char *members;
        int error;
    } cases[] = {
        { "'zone':'dmz','role':'guests','bridge':'trunk','vlan':21", 0 },
        { "'zone':'dmz','role':'guests','bridge':'trunk','vlan':10", BOT_EZONE },
        { "'zone':'in','role':'guests','bridge':'trunk','vlan':10", 0 },
        { "'zone':'in','role':'guests','bridge':'mgmt'", BOT_EZONE },
        { "'zone':'lab','role':'guests','bridge':'br0'", 0 },
        { "'zone':'dmz','role':'migration','bridge':'mgmt','subnet':'fd00::/64'", 0 },
        { "'zone':'in','role':'management','subnet':'10.1.0.0/16'", -EEXIST },
        { "'zone':'none','role':'guests','bridge':'br0'", -ENOENT },
        { "'zone':'in','role':'guests'", -EINVAL },
        { "'zone':'in','role':'fun','bridge':'b'", -EINVAL },
        { "'zone':'in','role':'guests','bridge':'a-name-that-is-too-long'", -EINVAL },
        { "'zone':'in','role':'backup','subnet':'10.0.0.0/'", -EINVAL },
    };
    json_t *networks = parse(defined);
    char text[200];
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        snprintf(text, sizeof text, "{'name':'new',%s}", cases[i].members);
        json_t *network = parse(text);
        if (network_check(networks, &roster, network, why, sizeof why) != cases[i].error)
            fail_msg("%s: %s", text, why);
        json_decref(network);
    }
    json_decref(networks);
}

static void
resolution(void **state)
{
    static const struct {
        const char *host, *zone, *name, *port; /* NULL: refused */
    } cases[] = {
        { "spare", "in", "hr", "trunk.10" }, { "spare", "dmz", "front", "trunk.20" },
        { "spare", "in", "br0", "br0.0" },   { "spare", "dmz", "br7", "br7.0" },
        { "far", "lab", "br0", "br0.0" },    { "core", "in", "trunk", "trunk.0" },
        { "spare", "dmz", "office", NULL },  { "spare", "dmz", "br0", NULL },
        { "spare", "dmz", "trunk", NULL },   { "spare", "", "br0", NULL },
        { "core", "in", "admin", NULL },     { "core", "in", "mgmt", NULL },
    };
    json_t *networks = parse(defined);
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct tap_port port = { .vlan = 0 };
        char text[40];
        int error = network_resolve(networks, &roster_find(&roster, cases[i].host)->zones,
                                    cases[i].zone, cases[i].name, &port, why, sizeof why);
        snprintf(text, sizeof text, "%s.%u", port.bridge, port.vlan);
        if (cases[i].port ? error || strcmp(text, cases[i].port) != 0 : error != BOT_EZONE)
            fail_msg("%s for %s on %s: %s", cases[i].name, cases[i].zone, cases[i].host, text);
    }
    json_decref(networks);
}

static void
wiring(void **state)
{
    static const char *const expected[] = {
        "bridge br0 runs STP, which mutes a migrated or restarted guest for 30 s",
        "link eth1 of bond bond0 on this host is down",
        "bond bond0 does not monitor",
        "bond bond1 has only one link",
        "no uplink of bridge trunk carries VLAN 10",
        "there is no bridge mgmt",
    };
    json_t *networks = parse(defined),
           *links = parse(
               "{'br0':{'index':1,'kind':'bridge','stp':1,'forward_delay_ms':15000},"
               "'trunk':{'index':2,'kind':'bridge','stp':0,'forward_delay_ms':15000,"
               "'vlan_filtering':1},"
               "'bond0':{'index':3,'kind':'bond','master':2,'vlans':[[1,1],[11,20]]},"
               "'eth0':{'index':4,'master':3,'carrier':true},'eth1':{'index':5,'master':3},"
               "'bond1':{'index':7,'kind':'bond','miimon':100},"
               "'storage1':{'index':8,'kind':'bond','miimon':100},"
               "'eth2':{'index':9,'master':7,'carrier':true},"
               "'eth3':{'index':10,'master':8,'carrier':true},"
               "'guest0':{'index':6,'kind':'tun','master':2,'vlans':[[10,10]]}}");
    json_t *findings = wiring_check(links, networks, &roster.hosts[0]);
    (void)state;
    assert_int_equal(json_array_size(findings), ARRAY_SIZE(expected));
    for (size_t i = 0; i < ARRAY_SIZE(expected); i++)
        assert_non_null(strstr(json_text(json_array_get(findings, i), "text"), expected[i]));
    json_decref(findings);
    json_decref(links);
    json_decref(networks);
}

static void
subnets_and_paths(void **state)
{
    char subnet[32], address[32];
    (void)state;
    for (unsigned bits = 0; bits <= 32; bits++) {
        for (unsigned flip = 0; flip < 32; flip++) {
            uint32_t value = 0x0a5ac3f0U ^ 0x80000000U >> flip;
            snprintf(subnet, sizeof subnet, "10.90.195.240/%u", bits);
            snprintf(address, sizeof address, "%u.%u.%u.%u", value >> 24, value >> 16 & 255,
                     value >> 8 & 255, value & 255);
            assert_int_equal(subnet_contains(subnet, address), flip >= bits);
        }
    }
    assert_true(subnet_contains("fd00::/16", "fd00::1"));
    assert_false(subnet_contains("::/0", "10.0.0.1"));
    assert_true(path_is_below("/vmfs//dmz/./../in/x", "/vmfs/in/"));
    assert_true(path_is_below("/../../vmfs/in", "/vmfs/in"));
    assert_false(path_is_below("/vmfs/inner/x", "/vmfs/in"));
    assert_false(path_is_below("/vmfs/in/..", "/vmfs/in"));
}

/* Hears the links in 'mask' for 'ms'; returns how often the judgement has changed. */
static unsigned
run_links(struct ping_links *links, uint64_t *now_ms, unsigned mask, unsigned ms)
{
    unsigned changes = 0;
    for (uint64_t until_ms = *now_ms + ms; *now_ms < until_ms; *now_ms += 100) {
        for (unsigned link = 0; link < ROSTER_LINKS; link++)
            if (mask & 1U << link)
                ping_links_hear(links, link, *now_ms);
        for (unsigned link = 0; link < ROSTER_LINKS; link++)
            changes += ping_links_judge(links, link, 1000, *now_ms);
    }
    return changes;
}

static void
a_link_is_down_only_beside_one_that_works(void **state)
{
    struct ping_links links = { 0 };
    uint64_t now_ms = 5000;
    (void)state;
    assert_int_equal(run_links(&links, &now_ms, 3, 3000), 0);
    assert_int_equal(run_links(&links, &now_ms, 0, 9000), 0);
    assert_int_equal(run_links(&links, &now_ms, 2, 500), 0);
    assert_int_equal(run_links(&links, &now_ms, 3, 3000), 0);
    assert_int_equal(run_links(&links, &now_ms, 2, 1200), 1);
    assert_true(links.down[0]);
    assert_int_equal(run_links(&links, &now_ms, 3, 100), 1);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(definitions),
        cmocka_unit_test(resolution),
        cmocka_unit_test(wiring),
        cmocka_unit_test(subnets_and_paths),
        cmocka_unit_test(a_link_is_down_only_beside_one_that_works),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
