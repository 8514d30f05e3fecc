/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The probe against simulated guests, and its frames against ones written out by hand. */
#include "backup/drill/probe.h"

#include "base/scope.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define QUEUE_MAX 256
#define TICKS 12

struct machine {
    uint8_t mac[FRAME_MAC_BYTES];
    struct frame_address address;
    unsigned prefix_bits; /* it answers only within its subnet */
    uint16_t open_port;
    bool drops;                    /* instead of refusing */
    struct frame_address neighbor; /* whose MAC address it has learned */
};

static struct frame queue[QUEUE_MAX];
static size_t queued;
static struct probe_finding findings[2];

static void
on_send(void *arg, unsigned island, const uint8_t *data, size_t size)
{
    (void)arg;
    assert_int_equal(island, 0);
    assert_true(queued < QUEUE_MAX);
    assert_true(frame_parse(data, size, &queue[queued++]));
}

static void
on_found(void *arg, size_t copy, const struct probe_finding *finding)
{
    (void)arg;
    findings[copy] = *finding;
}

static struct frame_address
v4(uint8_t a, uint8_t b, uint8_t c, uint8_t d)
{
    return (struct frame_address){ .bytes = { a, b, c, d } };
}

static struct machine
machine_at(struct frame_address address, unsigned prefix_bits)
{
    return (struct machine){ { 0x52, 0x54, 0, 1, 2, 3 }, address, prefix_bits, .open_port = 22 };
}

static struct probe_order
order_for(const struct machine *machine)
{
    struct probe_order order = { .nic_count = 1, .ports = { 22, 443 }, .port_count = 2 };
    memcpy(order.nics[0].mac, machine->mac, FRAME_MAC_BYTES);
    return order;
}

static struct probe *
new_probe(const struct probe_order *orders, size_t count)
{
    queued = 0;
    memset(findings, 0, sizeof findings);
    return probe_new(orders, count, 0x1234, (struct probe_hooks){ on_send, on_found, NULL });
}

static void
emit(struct probe *probe, const struct machine *machine, struct frame frame)
{
    uint8_t bytes[FRAME_BYTES_MAX];
    memcpy(frame.from_mac, machine->mac, FRAME_MAC_BYTES);
    probe_receive(probe, 0, bytes, frame_build(&frame, bytes));
}

static void
announce(struct probe *probe, const struct machine *machine)
{
    const struct frame_address none = { .is_v6 = machine->address.is_v6 };
    emit(probe, machine, (struct frame){ FRAME_WHO_HAS, .from = none, .to = machine->address });
}

static bool
is_neighbor(const struct machine *machine, const struct frame_address *other)
{
    if (other->is_v6)
        return true;

    unsigned host_mask = (1U << (32 - machine->prefix_bits)) - 1;
    unsigned host = other->bytes[3] & host_mask;
    return memcmp(other->bytes, machine->address.bytes, 3) == 0 &&
           (other->bytes[3] & ~host_mask) == (machine->address.bytes[3] & ~host_mask) &&
           (host_mask == 1 || (host && host != host_mask));
}

static void
react(struct probe *probe, struct machine *machine, const struct frame *frame)
{
    if (memcmp(frame->to_mac, machine->mac, FRAME_MAC_BYTES) != 0)
        return;
    if (frame->kind == FRAME_IS_AT)
        machine->neighbor = frame->from;
    if (frame->kind != FRAME_SYN || !frame_address_equal(&frame->to, &machine->address) ||
        !is_neighbor(machine, &frame->from))
        return;

    bool is_open = frame->tcp.to_port == machine->open_port;
    if (!is_open && machine->drops)
        return;

    size_t answer = queued;
    emit(probe, machine, (struct frame){ FRAME_WHO_HAS, .from = frame->to, .to = frame->from });
    if (queued == answer || queue[answer].kind != FRAME_IS_AT)
        return;

    emit(probe, machine,
         (struct frame){
             is_open ? FRAME_SYN_ACK : FRAME_RESET, .from = frame->to, .to = frame->from,
             .tcp = { frame->tcp.to_port, frame->tcp.from_port, 7, frame->tcp.sequence + 1 } });
}

static void
run(struct probe *probe, struct machine *machines, size_t count)
{
    for (unsigned tick = 0; tick < TICKS; tick++) {
        queued = 0;
        probe_tick(probe);
        for (size_t i = 0; i < queued; i++)
            for (size_t m = 0; m < count; m++)
                react(probe, &machines[m], &queue[i]);
    }
}

static void
every_address_of_every_subnet_is_reached(void **state)
{
    (void)state;
    for (unsigned bits = 24; bits <= 31; bits++) {
        for (unsigned last = 0; last < 256; last++) {
            struct machine machine = machine_at(v4(10, 1, 2, (uint8_t)last), bits);
            if (!is_neighbor(&machine, &machine.address))
                continue;

            const struct probe_order order = order_for(&machine);
            CLEANUP_FREE struct probe *probe = new_probe(&order, 1);
            announce(probe, &machine);
            assert_int_equal(queued, 0); /* an answer would take its address away */
            run(probe, &machine, 1);

            assert_int_equal(findings[0].open, 1);
            assert_int_equal(findings[0].refused, 2);
            assert_true(frame_address_equal(&findings[0].address, &machine.address));
        }
    }
}

static void
ipv6_is_reached(void **state)
{
    (void)state;
    struct machine machine = machine_at((struct frame_address){ true, { 0x20, 1, [15] = 9 } }, 64);
    const struct probe_order order = order_for(&machine);
    CLEANUP_FREE struct probe *probe = new_probe(&order, 1);

    announce(probe, &machine);
    run(probe, &machine, 1);
    assert_int_equal(findings[0].open, 1);
}

static void
a_silent_guest_needs_its_address(void **state)
{
    (void)state;
    struct machine machine = machine_at(v4(10, 1, 2, 9), 24);
    struct probe_order order = order_for(&machine);
    machine.drops = true;

    CLEANUP_FREE struct probe *blind = new_probe(&order, 1);
    run(blind, &machine, 1);
    assert_int_equal(findings[0].open, 0);

    order.addresses[order.address_count++] = (struct subnet){ false, { 10, 1, 2, 9 }, 32 };
    CLEANUP_FREE struct probe *told = new_probe(&order, 1);
    run(told, &machine, 1);
    assert_int_equal(findings[0].open, 1);
    assert_int_equal(findings[0].refused, 0);
}

static void
only_its_own_addresses_count(void **state)
{
    (void)state;
    struct machine machine = machine_at(v4(10, 1, 2, 9), 24);
    struct machine fallen_back = machine_at(v4(169, 254, 2, 9), 24);
    struct machine link_local = machine_at((struct frame_address){ true, { 0xfe, 0x80, 9 } }, 64);
    struct probe_order other_mac = order_for(&machine);
    struct probe_order other_ip = order_for(&machine);
    const struct probe_order any = order_for(&machine);
    other_mac.nics[0].mac[5]++;
    other_ip.addresses[other_ip.address_count++] = (struct subnet){ false, { 10, 1, 2, 77 }, 32 };

    const struct probe_order *orders[] = { &other_mac, &other_ip, &any, &any };
    struct machine *machines[] = { &machine, &machine, &fallen_back, &link_local };
    for (size_t i = 0; i < ARRAY_SIZE(orders); i++) {
        CLEANUP_FREE struct probe *probe = new_probe(orders[i], 1);
        announce(probe, machines[i]);
        run(probe, machines[i], 1);
        assert_int_equal(findings[0].open | findings[0].refused, 0);
    }
}

static void
an_answer_to_no_question_proves_nothing(void **state)
{
    (void)state;
    const struct machine machine = machine_at(v4(10, 1, 2, 9), 24);
    const struct probe_order order = order_for(&machine);
    CLEANUP_FREE struct probe *probe = new_probe(&order, 1);

    announce(probe, &machine);
    emit(probe, &machine,
         (struct frame){ FRAME_SYN_ACK, .from = machine.address, .to = v4(10, 1, 2, 10),
                         .tcp = { 22, 40000, 1, 99 } });
    assert_int_equal(findings[0].open, 0);
}

static void
no_address_of_a_group_is_borrowed(void **state)
{
    (void)state;
    struct machine machines[] = { machine_at(v4(10, 1, 2, 1), 24),
                                  machine_at(v4(10, 1, 2, 2), 24) };
    machines[1].mac[5]++;
    const struct probe_order orders[] = { order_for(&machines[0]), order_for(&machines[1]) };
    CLEANUP_FREE struct probe *probe = new_probe(orders, 2);

    announce(probe, &machines[0]);
    announce(probe, &machines[1]);
    run(probe, machines, 2);
    assert_int_equal(findings[0].open & findings[1].open, 1);

    queued = 0;
    emit(probe, &machines[0],
         (struct frame){ FRAME_WHO_HAS, .from = machines[0].address, .to = machines[1].address });
    assert_int_equal(queued, 0);
}

static void
dhcp_gives_the_address_that_is_asked_for(void **state)
{
    (void)state;
    const struct frame_address wishes[] = { v4(0, 0, 0, 0), v4(10, 1, 2, 9) };
    const struct frame_address leases[] = { v4(198, 18, 0, 1), v4(10, 1, 2, 9) };

    for (size_t i = 0; i < ARRAY_SIZE(wishes); i++) {
        struct machine machine = machine_at(leases[i], 24);
        const struct probe_order order = order_for(&machine);
        CLEANUP_FREE struct probe *probe = new_probe(&order, 1);

        emit(probe, &machine, (struct frame){ FRAME_DHCP_DISCOVER, .dhcp = { 5, wishes[i] } });
        assert_int_equal(queue[0].kind, FRAME_DHCP_OFFER);
        emit(probe, &machine, (struct frame){ FRAME_DHCP_REQUEST, .dhcp = queue[0].dhcp });
        assert_int_equal(queue[1].kind, FRAME_DHCP_ACK);
        assert_int_equal(queue[1].dhcp.transaction, 5);
        assert_true(frame_address_equal(&queue[1].dhcp.address, &leases[i]));
        assert_int_equal(findings[0].open, 0); /* firmware gets this far, too */

        run(probe, &machine, 1);
        assert_int_equal(findings[0].open, 1);
    }
}

static unsigned
folded_sum(const uint8_t *bytes, size_t size, unsigned sum)
{
    for (size_t i = 0; i < size; i += 2)
        sum += bytes[i] * 256U + bytes[i + 1];
    return sum % 0xffff;
}

static void
a_syn_is_as_the_standard_says(void **state)
{
    (void)state;
    const struct frame syn = { FRAME_SYN, .from = v4(10, 0, 0, 2), .to = v4(10, 0, 0, 1),
                               .tcp = { 0x8001, 22, 0x01020304 } };
    uint8_t bytes[FRAME_BYTES_MAX];

    assert_int_equal(frame_build(&syn, bytes), 60);
    assert_memory_equal(bytes + 12, "\x08\x00\x45\x00\x00\x2c", 6);
    assert_memory_equal(bytes + 26, "\x0a\0\0\x02\x0a\0\0\x01\x80\x01\x00\x16\x01\x02\x03\x04", 16);
    assert_memory_equal(bytes + 46, "\x60\x02", 2);
    assert_int_equal(folded_sum(bytes + 14, 20, 0), 0);
    assert_int_equal(folded_sum(bytes + 26, 8 + 24, 6 + 24), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_address_of_every_subnet_is_reached),
        cmocka_unit_test(ipv6_is_reached),
        cmocka_unit_test(a_silent_guest_needs_its_address),
        cmocka_unit_test(only_its_own_addresses_count),
        cmocka_unit_test(an_answer_to_no_question_proves_nothing),
        cmocka_unit_test(no_address_of_a_group_is_borrowed),
        cmocka_unit_test(dhcp_gives_the_address_that_is_asked_for),
        cmocka_unit_test(a_syn_is_as_the_standard_says),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
