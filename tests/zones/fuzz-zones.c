/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for address lists and the filter built from them, paths, networks and policies. */
#include "tests/fuzz.h"

#include "hypervisor/net/spoof.h"
#include "zones/network.h"
#include "zones/path.h"
#include "zones/policy.h"
#include "zones/wiring.h"

#include <assert.h>
#include <stdio.h>

static void
try_filter(const struct guest_nic *nic)
{
    static struct spoof_program program;
    if (spoof_build(nic, &program))
        return;
    assert(BPF_CLASS(program.steps[program.count - 1].code) == BPF_RET);
    for (unsigned i = 0; i < program.count; i++) {
        const struct sock_filter *step = &program.steps[i];
        assert(i + step->jt < program.count && i + step->jf < program.count);
        assert(step->code != (BPF_JMP | BPF_JA) || i + 1 + step->k < program.count);
    }
}

/* No policy opens another zone's volume. */
static void
try_policy(const char *text, size_t size)
{
    static const struct guest_conf guest = { .name = "g", .qemu_args = "-name g" };
    struct policy policy = { 0 };
    struct conf *conf = NULL;
    struct conf_error why;
    const char *path;
    json_t *access;
    if (!conf_parse("policy", text, size, &conf, &why) && !policy_parse(conf, &policy, &why)) {
        json_auto_t *volumes = json_pack("{s{ss}}", "/v/in", "zone", "in");
        const struct policy_host host = { "a", &policy, true, volumes };
        json_auto_t *paths = policy_paths(&host, "z");
        json_object_foreach(paths, path, access)
            assert(!path_is_below("/v/in", path) && !path_is_below(path, "/v/in"));
        (void)!policy_check(&host, "z", &guest, true, why.text, sizeof why.text);
    }
    policy_clear(&policy);
    conf_free(conf);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct roster roster = { .host_count = 1,
                                          .hosts = { { "a", .zones = { { "z" }, 1 } } } };
    struct guest_nic nic = { .mac = "02:00:00:00:00:01", .filter = GUEST_FILTER_IP };
    struct tap_port port;
    char why[300];
    snprintf(nic.addresses, sizeof nic.addresses, "%.*s", (int)size,
             size ? (const char *)data : "");
    try_filter(&nic);
    try_policy(size ? (const char *)data : "", size);
    assert(path_is_below(nic.addresses, nic.addresses) == (nic.addresses[0] == '/'));
    json_t *networks = json_loadb((const char *)data, size, 0, NULL);
    (void)!network_check(networks, &roster, json_object_get(networks, "new"), why, sizeof why);
    if (!network_resolve(networks, &roster.hosts[0].zones, "z", "n", &port, why, sizeof why))
        assert(port.vlan <= NETWORK_VLAN_MAX);
    json_decref(wiring_check(networks, networks, &roster.hosts[0]));
    json_decref(networks);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/zones/corpus/zones", FUZZ_BUDGET);
}
#endif
