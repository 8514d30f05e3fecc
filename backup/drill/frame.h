/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The Ethernet frames with which the prober (probe.h) finds a guest's addresses and tries its
 * ports.  frame_parse() reads what an untrusted guest has sent.  No I/O.
 */
#ifndef BOTELLA_BACKUP_DRILL_FRAME_H
#define BOTELLA_BACKUP_DRILL_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FRAME_MAC_BYTES 6
#define FRAME_BYTES_MAX 400 /* of those that frame_build() makes */

struct frame_address {
    uint8_t is_v6;     /* no bool, as it also arrives from another process */
    uint8_t bytes[16]; /* IPv4: the first four; the others are 0 */
};

enum frame_kind {
    FRAME_WHO_HAS, /* an ARP request, or a neighbor solicitation */
    FRAME_IS_AT,   /* the answer to either */
    FRAME_ROUTER_SOLICITATION,
    FRAME_DHCP_DISCOVER,
    FRAME_DHCP_OFFER,
    FRAME_DHCP_REQUEST,
    FRAME_DHCP_ACK,
    FRAME_SYN,
    FRAME_SYN_ACK,
    FRAME_RESET,
    FRAME_KINDS,
};

struct frame {
    enum frame_kind kind;
    uint8_t from_mac[FRAME_MAC_BYTES], to_mac[FRAME_MAC_BYTES];
    struct frame_address from, to; /* WHO_HAS: 'to' is the address in question */

    struct {
        uint16_t from_port, to_port;
        uint32_t sequence, acknowledged;
    } tcp;

    struct {
        uint32_t transaction;
        struct frame_address address; /* that is asked for or given; all 0: none */
        unsigned prefix_bits;         /* of an offer or acknowledgment */
    } dhcp;
};

/* Returns false for a frame of another kind, or a malformed one.  Checksums are not checked, as a
 * guest may leave them to its NIC. */
bool frame_parse(const uint8_t *data, size_t size, struct frame *ret_frame);
/* Returns its size. */
size_t frame_build(const struct frame *frame, uint8_t to[FRAME_BYTES_MAX]);

bool frame_address_equal(const struct frame_address *a, const struct frame_address *b);
bool frame_address_is_set(const struct frame_address *address);

#endif
