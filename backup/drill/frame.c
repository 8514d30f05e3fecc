/* SPDX-License-Identifier: GPL-2.0-or-later */
/* RFC 826 (ARP), 4861 (neighbor discovery), 2131 and 2132 (DHCP), 9293 (TCP). */
#include "backup/drill/frame.h"

#include "base/wire.h"

#include <assert.h>
#include <netinet/in.h>
#include <string.h>

enum { TYPE_IPV4 = 0x0800, TYPE_ARP = 0x0806, TYPE_IPV6 = 0x86dd };
enum { ARP_REQUEST = 1, ARP_REPLY = 2 };
enum { ICMP_ROUTER_SOLICITATION = 133, ICMP_SOLICITATION = 135, ICMP_ADVERTISEMENT = 136 };
enum { FLAG_SYN = 0x02, FLAG_RST = 0x04, FLAG_ACK = 0x10 };
enum { DHCP_SERVER_PORT = 67, DHCP_CLIENT_PORT = 68 };
enum { DHCP_DISCOVER = 1, DHCP_OFFER = 2, DHCP_REQUEST = 3, DHCP_ACK = 5 };
enum {
    OPTION_PAD = 0,
    OPTION_MASK = 1,
    OPTION_ADDRESS = 50,
    OPTION_LEASE = 51,
    OPTION_TYPE = 53,
    OPTION_SERVER = 54,
    OPTION_END = 255,
};

#define ETHERNET_BYTES_MIN 60
#define IPV4_HEADER_BYTES 20
#define IPV4_FRAGMENT_MASK 0x3fff
#define UDP_HEADER_BYTES 8
#define HOP_LIMIT 255 /* which neighbor discovery demands */
#define DHCP_MAGIC 0x63825363
#define DHCP_BYTES 300      /* some clients drop a shorter message */
#define DHCP_OPTIONS_AT 236 /* where the magic number is */
#define DHCP_LEASE_S 86400

bool
frame_address_equal(const struct frame_address *a, const struct frame_address *b)
{
    return a->is_v6 == b->is_v6 && memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

bool
frame_address_is_set(const struct frame_address *address)
{
    const struct frame_address none = { .is_v6 = address->is_v6 };
    return !frame_address_equal(address, &none);
}

static size_t
size_of(const struct frame_address *address)
{
    return address->is_v6 ? 16 : 4;
}

/* --- parsing ---------------------------------------------------------------------------------- */

static uint16_t
get16(struct wire *wire)
{
    return __builtin_bswap16(wire_get16(wire));
}

static uint32_t
get32(struct wire *wire)
{
    return __builtin_bswap32(wire_get32(wire));
}

static struct frame_address
get_address(struct wire *wire, bool is_v6)
{
    struct frame_address address = { .is_v6 = is_v6 };
    wire_get_bytes(wire, address.bytes, size_of(&address));
    return address;
}

static bool
parse_arp(struct wire *wire, struct frame *frame)
{
    uint16_t hardware = get16(wire);
    uint16_t protocol = get16(wire);
    uint16_t sizes = get16(wire);
    uint16_t operation = get16(wire);
    if (hardware != 1 || protocol != TYPE_IPV4 || sizes != 0x0604)
        return false;

    wire_skip(wire, FRAME_MAC_BYTES);
    frame->from = get_address(wire, false);
    wire_skip(wire, FRAME_MAC_BYTES);
    frame->to = get_address(wire, false);
    frame->kind = operation == ARP_REQUEST ? FRAME_WHO_HAS : FRAME_IS_AT;
    return operation == ARP_REQUEST || operation == ARP_REPLY;
}

static bool
parse_tcp(struct wire *wire, struct frame *frame)
{
    frame->tcp.from_port = get16(wire);
    frame->tcp.to_port = get16(wire);
    frame->tcp.sequence = get32(wire);
    frame->tcp.acknowledged = get32(wire);

    uint16_t flags = get16(wire);
    if (flags & FLAG_RST)
        frame->kind = FRAME_RESET;
    else
        frame->kind = flags & FLAG_ACK ? FRAME_SYN_ACK : FRAME_SYN;
    return flags & (FLAG_SYN | FLAG_RST);
}

/* Returns the type of the message, or 0. */
static unsigned
parse_dhcp_options(struct wire *wire, struct frame *frame)
{
    unsigned type = 0;

    while (wire_left(wire) && !wire_error(wire)) {
        uint8_t option = wire_get8(wire);
        if (option == OPTION_END)
            break;
        if (option == OPTION_PAD)
            continue;

        uint8_t size = wire_get8(wire);
        if (option == OPTION_TYPE && size == 1)
            type = wire_get8(wire);
        else if (option == OPTION_ADDRESS && size == 4)
            frame->dhcp.address = get_address(wire, false);
        else if (option == OPTION_MASK && size == 4)
            frame->dhcp.prefix_bits = (unsigned)__builtin_popcount(get32(wire));
        else
            wire_skip(wire, size);
    }
    return type;
}

static bool
parse_udp(struct wire *wire, struct frame *frame)
{
    wire_skip(wire, 2);
    uint16_t port = get16(wire);
    wire_skip(wire, 4);
    if (port != DHCP_SERVER_PORT && port != DHCP_CLIENT_PORT)
        return false;

    size_t begin = wire_offset(wire);
    wire_skip(wire, 4);
    frame->dhcp.transaction = get32(wire);
    wire_skip(wire, 4);
    const struct frame_address held = get_address(wire, false);
    const struct frame_address given = get_address(wire, false);
    frame->dhcp.address = port == DHCP_SERVER_PORT ? held : given;

    wire_seek(wire, begin + DHCP_OPTIONS_AT);
    if (get32(wire) != DHCP_MAGIC)
        return false;

    switch (parse_dhcp_options(wire, frame)) {
    case DHCP_DISCOVER:
        frame->kind = FRAME_DHCP_DISCOVER;
        return true;
    case DHCP_OFFER:
        frame->kind = FRAME_DHCP_OFFER;
        return true;
    case DHCP_REQUEST:
        frame->kind = FRAME_DHCP_REQUEST;
        return true;
    case DHCP_ACK:
        frame->kind = FRAME_DHCP_ACK;
        return true;
    default:
        return false;
    }
}

static bool
parse_ipv4(struct wire *wire, struct frame *frame)
{
    size_t begin = wire_offset(wire);
    uint8_t first = wire_get8(wire);
    size_t header_bytes = (size_t)(first & 0xf) * 4;
    wire_skip(wire, 5);
    uint16_t fragment = get16(wire);
    wire_skip(wire, 1);
    uint8_t protocol = wire_get8(wire);
    wire_skip(wire, 2);
    frame->from = get_address(wire, false);
    frame->to = get_address(wire, false);
    if (first >> 4 != 4 || header_bytes < IPV4_HEADER_BYTES || (fragment & IPV4_FRAGMENT_MASK))
        return false;

    wire_seek(wire, begin + header_bytes);
    if (protocol == IPPROTO_TCP)
        return parse_tcp(wire, frame);
    return protocol == IPPROTO_UDP && parse_udp(wire, frame);
}

static bool
parse_icmpv6(struct wire *wire, struct frame *frame)
{
    uint8_t type = wire_get8(wire);
    wire_skip(wire, 7);

    switch (type) {
    case ICMP_ROUTER_SOLICITATION:
        frame->kind = FRAME_ROUTER_SOLICITATION;
        return true;
    case ICMP_SOLICITATION:
        frame->kind = FRAME_WHO_HAS;
        frame->to = get_address(wire, true);
        return true;
    case ICMP_ADVERTISEMENT:
        frame->kind = FRAME_IS_AT;
        frame->from = get_address(wire, true);
        return true;
    default:
        return false;
    }
}

static bool
parse_ipv6(struct wire *wire, struct frame *frame)
{
    uint8_t first = wire_get8(wire);
    wire_skip(wire, 5);
    uint8_t protocol = wire_get8(wire);
    wire_skip(wire, 1);
    frame->from = get_address(wire, true);
    frame->to = get_address(wire, true);
    if (first >> 4 != 6)
        return false;

    if (protocol == IPPROTO_TCP)
        return parse_tcp(wire, frame);
    return protocol == IPPROTO_ICMPV6 && parse_icmpv6(wire, frame);
}

bool
frame_parse(const uint8_t *data, size_t size, struct frame *ret_frame)
{
    struct wire wire = wire_reader(data, size);
    *ret_frame = (struct frame){ 0 };
    wire_get_bytes(&wire, ret_frame->to_mac, FRAME_MAC_BYTES);
    wire_get_bytes(&wire, ret_frame->from_mac, FRAME_MAC_BYTES);

    bool is_known = false;
    uint16_t type = get16(&wire);
    if (type == TYPE_ARP)
        is_known = parse_arp(&wire, ret_frame);
    else if (type == TYPE_IPV4)
        is_known = parse_ipv4(&wire, ret_frame);
    else if (type == TYPE_IPV6)
        is_known = parse_ipv6(&wire, ret_frame);
    return is_known && !wire_error(&wire);
}

/* --- building --------------------------------------------------------------------------------- */

/* What an IP packet carries. */
struct payload {
    uint8_t protocol;
    uint8_t bytes[UDP_HEADER_BYTES + DHCP_BYTES];
    size_t size;
    size_t checksum_at;
};

static void
put16(struct wire *wire, size_t value)
{
    wire_put16(wire, __builtin_bswap16((uint16_t)value));
}

static void
put32(struct wire *wire, uint32_t value)
{
    wire_put32(wire, __builtin_bswap32(value));
}

static void
put_address(struct wire *wire, const struct frame_address *address)
{
    wire_put_bytes(wire, address->bytes, size_of(address));
}

static uint32_t
add_words(uint32_t sum, const uint8_t *bytes, size_t size)
{
    assert(size % 2 == 0);
    for (size_t i = 0; i < size; i += 2)
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    return sum;
}

static void
set_checksum(uint8_t *field, uint32_t sum)
{
    while (sum >> 16)
        sum = (sum & 0xffff) + (sum >> 16);
    field[0] = (uint8_t)(~sum >> 8);
    field[1] = (uint8_t)~sum;
}

static void
build_arp(struct wire *wire, const struct frame *frame)
{
    put16(wire, TYPE_ARP);
    put16(wire, 1);
    put16(wire, TYPE_IPV4);
    put16(wire, 0x0604);
    put16(wire, frame->kind == FRAME_WHO_HAS ? ARP_REQUEST : ARP_REPLY);
    wire_put_bytes(wire, frame->from_mac, FRAME_MAC_BYTES);
    put_address(wire, &frame->from);
    wire_put_bytes(wire, frame->to_mac, FRAME_MAC_BYTES);
    put_address(wire, &frame->to);
}

static void
build_icmpv6(struct wire *wire, const struct frame *frame)
{
    if (frame->kind == FRAME_ROUTER_SOLICITATION) {
        wire_put8(wire, ICMP_ROUTER_SOLICITATION);
        wire_put_zero(wire, 7);
        return;
    }

    bool asks = frame->kind == FRAME_WHO_HAS;
    wire_put8(wire, asks ? ICMP_SOLICITATION : ICMP_ADVERTISEMENT);
    wire_put_zero(wire, 3);
    put32(wire, asks ? 0 : 0x60000000); /* solicited, override */
    put_address(wire, asks ? &frame->to : &frame->from);

    wire_put8(wire, asks ? 1 : 2); /* the option with the sender's MAC address */
    wire_put8(wire, 1);
    wire_put_bytes(wire, frame->from_mac, FRAME_MAC_BYTES);
}

static void
build_tcp(struct wire *wire, const struct frame *frame)
{
    unsigned flags = frame->kind == FRAME_RESET ? FLAG_RST : FLAG_SYN;
    if (frame->kind == FRAME_SYN_ACK || frame->tcp.acknowledged)
        flags |= FLAG_ACK;

    put16(wire, frame->tcp.from_port);
    put16(wire, frame->tcp.to_port);
    put32(wire, frame->tcp.sequence);
    put32(wire, frame->tcp.acknowledged);
    put16(wire, 6 << 12 | flags); /* a header of six words */
    put16(wire, 8192);            /* the window */
    wire_put_zero(wire, 4);

    /* Some firewalls drop a SYN that does not give a segment size. */
    put32(wire, flags & FLAG_SYN ? 0x020405b4 : 0);
}

static void
put_option(struct wire *wire, uint8_t option, uint8_t size)
{
    wire_put8(wire, option);
    wire_put8(wire, size);
}

static void
build_dhcp(struct wire *wire, const struct frame *frame)
{
    static const uint8_t types[FRAME_KINDS] = {
        [FRAME_DHCP_DISCOVER] = DHCP_DISCOVER,
        [FRAME_DHCP_OFFER] = DHCP_OFFER,
        [FRAME_DHCP_REQUEST] = DHCP_REQUEST,
        [FRAME_DHCP_ACK] = DHCP_ACK,
    };
    const struct frame_address none = { 0 };
    bool is_reply = frame->kind == FRAME_DHCP_OFFER || frame->kind == FRAME_DHCP_ACK;

    put16(wire, is_reply ? DHCP_SERVER_PORT : DHCP_CLIENT_PORT);
    put16(wire, is_reply ? DHCP_CLIENT_PORT : DHCP_SERVER_PORT);
    put16(wire, UDP_HEADER_BYTES + DHCP_BYTES);
    put16(wire, 0);

    put32(wire, is_reply ? 0x02010600 : 0x01010600); /* the direction, and Ethernet */
    put32(wire, frame->dhcp.transaction);
    wire_put_zero(wire, 8);
    put_address(wire, is_reply ? &frame->dhcp.address : &none);
    wire_put_zero(wire, 8);
    wire_put_bytes(wire, is_reply ? frame->to_mac : frame->from_mac, FRAME_MAC_BYTES);

    wire_seek(wire, UDP_HEADER_BYTES + DHCP_OPTIONS_AT);
    put32(wire, DHCP_MAGIC);
    put_option(wire, OPTION_TYPE, 1);
    wire_put8(wire, types[frame->kind]);
    if (is_reply) {
        assert(frame->dhcp.prefix_bits >= 1 && frame->dhcp.prefix_bits <= 32);
        put_option(wire, OPTION_SERVER, 4);
        put_address(wire, &frame->from);
        put_option(wire, OPTION_LEASE, 4);
        put32(wire, DHCP_LEASE_S);
        put_option(wire, OPTION_MASK, 4);
        put32(wire, UINT32_MAX << (32 - frame->dhcp.prefix_bits));
    } else {
        put_option(wire, OPTION_ADDRESS, 4);
        put_address(wire, &frame->dhcp.address);
    }
    wire_put8(wire, OPTION_END);
    wire_seek(wire, UDP_HEADER_BYTES + DHCP_BYTES);
}

static void
build_payload(const struct frame *frame, struct payload *payload)
{
    struct wire wire = wire_writer(payload->bytes, sizeof payload->bytes);

    if (frame->kind >= FRAME_SYN) {
        payload->protocol = IPPROTO_TCP;
        payload->checksum_at = 16;
        build_tcp(&wire, frame);
    } else if (frame->kind >= FRAME_DHCP_DISCOVER) {
        payload->protocol = IPPROTO_UDP;
        payload->checksum_at = 6;
        build_dhcp(&wire, frame);
    } else {
        payload->protocol = IPPROTO_ICMPV6;
        payload->checksum_at = 2;
        build_icmpv6(&wire, frame);
    }
    assert(!wire_error(&wire));
    payload->size = wire_offset(&wire);

    uint32_t sum = payload->protocol + (uint32_t)payload->size;
    sum = add_words(sum, frame->from.bytes, sizeof frame->from.bytes);
    sum = add_words(sum, frame->to.bytes, sizeof frame->to.bytes);
    sum = add_words(sum, payload->bytes, payload->size);
    set_checksum(payload->bytes + payload->checksum_at, sum);
}

static void
build_ipv4_header(struct wire *wire, const struct frame *frame, const struct payload *payload)
{
    put16(wire, TYPE_IPV4);
    uint8_t *header = wire->at;

    put16(wire, 0x4500);
    put16(wire, IPV4_HEADER_BYTES + payload->size);
    wire_put_zero(wire, 4);
    wire_put8(wire, HOP_LIMIT);
    wire_put8(wire, payload->protocol);
    put16(wire, 0);
    put_address(wire, &frame->from);
    put_address(wire, &frame->to);
    set_checksum(header + 10, add_words(0, header, IPV4_HEADER_BYTES));
}

static void
build_ipv6_header(struct wire *wire, const struct frame *frame, const struct payload *payload)
{
    put16(wire, TYPE_IPV6);
    put32(wire, 6U << 28);
    put16(wire, payload->size);
    wire_put8(wire, payload->protocol);
    wire_put8(wire, HOP_LIMIT);
    put_address(wire, &frame->from);
    put_address(wire, &frame->to);
}

size_t
frame_build(const struct frame *frame, uint8_t to[FRAME_BYTES_MAX])
{
    assert(frame->from.is_v6 == frame->to.is_v6);

    struct wire wire = wire_writer(to, FRAME_BYTES_MAX);
    wire_put_bytes(&wire, frame->to_mac, FRAME_MAC_BYTES);
    wire_put_bytes(&wire, frame->from_mac, FRAME_MAC_BYTES);

    if (!frame->from.is_v6 && frame->kind <= FRAME_IS_AT) {
        build_arp(&wire, frame);
    } else {
        struct payload payload = { 0 };
        build_payload(frame, &payload);
        if (frame->from.is_v6)
            build_ipv6_header(&wire, frame, &payload);
        else
            build_ipv4_header(&wire, frame, &payload);
        wire_put_bytes(&wire, payload.bytes, payload.size);
    }

    if (wire_offset(&wire) < ETHERNET_BYTES_MIN)
        wire_put_zero(&wire, ETHERNET_BYTES_MIN - wire_offset(&wire));
    assert(!wire_error(&wire));
    return wire_offset(&wire);
}
