/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A load beyond the end of a frame would end the program and let the frame pass, so each part first
 * requires the length that it reads. */
#include "hypervisor/net/spoof.h"

#include "hypervisor/conf/subnet.h"

#include <assert.h>
#include <errno.h>
#include <linux/pkt_cls.h>
#include <net/ethernet.h>
#include <netinet/ether.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <string.h>

#define PASS ((uint32_t)TC_ACT_UNSPEC)
#define DROP ((uint32_t)TC_ACT_SHOT)

/* Offsets in a frame; the kernel has removed its outer VLAN tag. */
enum {
    SOURCE_MAC = 6,
    TYPE = 12,
    ARP_SIZES = 18,
    ARP_SENDER_MAC = 22,
    ARP_SENDER = 28,
    ARP_END = 42,
    V4_VERSION = 14,
    V4_FRAGMENT = 20,
    V4_PROTOCOL = 23,
    V4_SOURCE = 26,
    V4_END = 34,
    V6_NEXT = 20,
    V6_HOPS = 21,
    V6_SOURCE = 22,
    V6_DESTINATION = 38,
    V6_END = 54,
    ND_TARGET = 62,
    ND_END = 78,
};

struct builder {
    struct spoof_program *program;
    uint8_t mac[ETH_ALEN];
    struct subnet subnets[SUBNETS_MAX + 1]; /* the NIC's, and its link-local address */
    unsigned count;                         /* of 'subnets' */
};

/* Returns the place of the new step. */
static unsigned
emit(struct builder *builder, uint16_t code, uint8_t if_true, uint8_t if_false, uint32_t k)
{
    struct spoof_program *program = builder->program;
    assert(program->count < SPOOF_STEPS_MAX);
    program->steps[program->count] =
        (struct sock_filter){ .code = code, .jt = if_true, .jf = if_false, .k = k };
    return program->count++;
}

static void
give(struct builder *builder, uint32_t verdict)
{
    emit(builder, BPF_RET | BPF_K, 0, 0, verdict);
}

static uint32_t
word_at(const uint8_t *bytes)
{
    return (uint32_t)bytes[0] << 24 | (uint32_t)bytes[1] << 16 | (uint32_t)bytes[2] << 8 | bytes[3];
}

/* Skips the next step if the field has 'value'. */
static void
compare(struct builder *builder, uint16_t size, uint32_t offset, uint32_t value)
{
    emit(builder, BPF_LD | size | BPF_ABS, 0, 0, offset);
    emit(builder, BPF_JMP | BPF_JEQ | BPF_K, 1, 0, value);
}

/* Drops the frame unless the field has 'value'. */
static void
require(struct builder *builder, uint16_t size, uint32_t offset, uint32_t value)
{
    compare(builder, size, offset, value);
    give(builder, DROP);
}

/* Drops the frame if the field has 'value'. */
static void
forbid(struct builder *builder, uint16_t size, uint32_t offset, uint32_t value)
{
    emit(builder, BPF_LD | size | BPF_ABS, 0, 0, offset);
    emit(builder, BPF_JMP | BPF_JEQ | BPF_K, 0, 1, value);
    give(builder, DROP);
}

static void
require_length(struct builder *builder, uint32_t length)
{
    emit(builder, BPF_LD | BPF_W | BPF_LEN, 0, 0, 0);
    emit(builder, BPF_JMP | BPF_JGE | BPF_K, 1, 0, length);
    give(builder, DROP);
}

/* The steps up to land() run only if the field has 'value'.  Returns the jump over them, which its
 * callers name after the case in which it is taken. */
static unsigned
when(struct builder *builder, uint16_t size, uint32_t offset, uint32_t value)
{
    compare(builder, size, offset, value);
    return emit(builder, BPF_JMP | BPF_JA, 0, 0, 0);
}

/* Makes 'jump' lead to the next step that is emitted. */
static void
land(struct builder *builder, unsigned jump)
{
    builder->program->steps[jump].k = builder->program->count - jump - 1;
}

static void
require_mac(struct builder *builder, uint32_t offset)
{
    require(builder, BPF_W, offset, word_at(builder->mac));
    require(builder, BPF_W, offset + 2, word_at(builder->mac + 2));
}

/* Returns a jump that is taken if the address at 'offset' lies in 'subnet'. */
static unsigned
match(struct builder *builder, const struct subnet *subnet, uint32_t offset)
{
    unsigned words = (subnet->bits + 31) / 32;
    for (unsigned i = 0; i < words; i++) {
        unsigned bits = subnet->bits - 32 * i;
        uint32_t mask = bits >= 32 ? UINT32_MAX : ~(UINT32_MAX >> bits);
        emit(builder, BPF_LD | BPF_W | BPF_ABS, 0, 0, offset + 4 * i);
        emit(builder, BPF_ALU | BPF_AND | BPF_K, 0, 0, mask);

        /* A mismatch skips the three steps of each further word, and the final jump. */
        uint8_t skip = (uint8_t)(3 * (words - i - 1) + 1);
        emit(builder, BPF_JMP | BPF_JEQ | BPF_K, 0, skip,
             word_at(subnet->address + (size_t)4 * i) & mask);
    }
    return emit(builder, BPF_JMP | BPF_JA, 0, 0, 0);
}

/* Drops the frame unless the address at 'offset' lies in one of the builder's subnets. */
static void
require_address(struct builder *builder, bool is_v6, uint32_t offset)
{
    unsigned jumps[SUBNETS_MAX + 1];
    unsigned count = 0;
    for (unsigned i = 0; i < builder->count; i++)
        if (builder->subnets[i].is_v6 == is_v6)
            jumps[count++] = match(builder, &builder->subnets[i], offset);

    give(builder, DROP);
    while (count)
        land(builder, jumps[--count]);
}

static void
add_arp(struct builder *builder, bool checks_ip)
{
    unsigned other = when(builder, BPF_H, TYPE, ETHERTYPE_ARP);
    require_length(builder, ARP_END);
    require(builder, BPF_H, ARP_SIZES, ETH_ALEN << 8 | 4);
    require_mac(builder, ARP_SENDER_MAC);

    if (checks_ip) {
        /* A probe for an address has the sender 0.0.0.0. */
        unsigned has_sender = when(builder, BPF_W, ARP_SENDER, 0);
        give(builder, PASS);
        land(builder, has_sender);
        require_address(builder, false, ARP_SENDER);
    }

    give(builder, PASS);
    land(builder, other);
}

static void
add_v4(struct builder *builder)
{
    unsigned other = when(builder, BPF_H, TYPE, ETHERTYPE_IP);
    require_length(builder, V4_END);

    /* From 0.0.0.0, only a DHCP request passes: UDP from port 68 to 67, without IP options. */
    unsigned has_source = when(builder, BPF_W, V4_SOURCE, 0);
    require_length(builder, V4_END + 4);
    require(builder, BPF_B, V4_VERSION, 0x45);
    require(builder, BPF_B, V4_PROTOCOL, IPPROTO_UDP);
    require(builder, BPF_B, V4_FRAGMENT + 1, 0);
    require(builder, BPF_W, V4_END, 68 << 16 | 67);
    give(builder, PASS);
    land(builder, has_source);

    require_address(builder, false, V4_SOURCE);
    give(builder, PASS);
    land(builder, other);
}

/* Neighbour discovery has the hop limit 255; behind an extension header it could not be read. */
static void
add_discovery(struct builder *builder)
{
    static const uint8_t extensions[] = { IPPROTO_HOPOPTS, IPPROTO_ROUTING, IPPROTO_FRAGMENT,
                                          IPPROTO_AH, IPPROTO_DSTOPTS };
    unsigned routed = when(builder, BPF_B, V6_HOPS, 255);
    for (size_t i = 0; i < sizeof extensions; i++)
        forbid(builder, BPF_B, V6_NEXT, extensions[i]);

    unsigned no_icmp = when(builder, BPF_B, V6_NEXT, IPPROTO_ICMPV6);
    require_length(builder, V6_END + 1);
    forbid(builder, BPF_B, V6_END, ND_ROUTER_ADVERT);
    forbid(builder, BPF_B, V6_END, ND_REDIRECT);

    unsigned no_advert = when(builder, BPF_B, V6_END, ND_NEIGHBOR_ADVERT);
    require_length(builder, ND_END);
    require_address(builder, true, ND_TARGET);

    land(builder, no_advert);
    land(builder, no_icmp);
    land(builder, routed);
}

static void
add_v6(struct builder *builder)
{
    unsigned other = when(builder, BPF_H, TYPE, ETHERTYPE_IPV6);
    require_length(builder, V6_END);
    add_discovery(builder);

    /* Duplicate address detection and MLD send from :: to link-local multicast addresses. */
    unsigned has_source[4];
    for (unsigned i = 0; i < 4; i++)
        has_source[i] = when(builder, BPF_W, V6_SOURCE + 4 * i, 0);
    require(builder, BPF_H, V6_DESTINATION, 0xff02);
    give(builder, PASS);
    for (unsigned i = 0; i < 4; i++)
        land(builder, has_source[i]);

    require_address(builder, true, V6_SOURCE);
    give(builder, PASS);
    land(builder, other);
}

/* The link-local address that EUI-64 derives from 'mac'. */
static struct subnet
link_local(const uint8_t mac[ETH_ALEN])
{
    return (struct subnet){
        .is_v6 = true,
        .address = { 0xfe, 0x80, [8] = mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4],
                     mac[5] },
        .bits = 128,
    };
}

int
spoof_build(const struct guest_nic *nic, struct spoof_program *ret_program)
{
    struct builder builder = { .program = ret_program };
    bool checks_ip = nic->filter == GUEST_FILTER_IP;
    struct ether_addr parsed;
    int count = subnet_parse_list(nic->addresses, builder.subnets);
    if (count < 0 || !ether_aton_r(nic->mac, &parsed))
        return -EINVAL;
    memcpy(builder.mac, &parsed, ETH_ALEN);
    builder.subnets[count] = link_local(builder.mac);
    builder.count = (unsigned)count + 1;

    ret_program->count = 0;
    require_length(&builder, ETH_HLEN);
    require_mac(&builder, SOURCE_MAC);
    add_arp(&builder, checks_ip);
    if (checks_ip) {
        add_v4(&builder);
        add_v6(&builder);
        require(&builder, BPF_H, TYPE, ETHERTYPE_REVARP); /* QEMU's notice after a migration */
    }
    give(&builder, PASS);
    return 0;
}
