/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Frames from a guest, each after a byte with half its length.  The probe must send only valid
 * frames, and only to that guest. */
#include "tests/fuzz.h"

#include "backup/drill/probe.h"
#include "base/scope.h"

#include <assert.h>
#include <string.h>

static const struct probe_order order = {
    .nics = { { { 0x52, 0x54, 0, 1, 2, 3 }, 0 } },
    .nic_count = 1,
    .ports = { 22, 443 },
    .port_count = 2,
};

static void
on_send(void *arg, unsigned island, const uint8_t *data, size_t size)
{
    struct frame frame;
    (void)arg;

    bool is_valid = frame_parse(data, size, &frame);
    assert(is_valid && island == 0);
    assert(memcmp(frame.to_mac, order.nics[0].mac, FRAME_MAC_BYTES) == 0);
}

static void
on_found(void *arg, size_t copy, const struct probe_finding *finding)
{
    (void)arg;
    assert(copy == 0 && (finding->open | finding->refused) < 1U << order.port_count);
    assert(frame_address_is_set(&finding->address));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_FREE struct probe *probe = probe_new(&order, 1, 0,
                                                 (struct probe_hooks){ on_send, on_found, NULL });

    for (size_t at = 0; probe && at < size;) {
        size_t length = MIN_OF((size_t)data[at] * 2, size - at - 1);
        probe_receive(probe, 0, data + at + 1, length);
        probe_tick(probe);
        at += 1 + length;
    }
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/drills/corpus/probe", FUZZ_BUDGET);
}
#endif
