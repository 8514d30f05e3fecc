/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds out whether test copies accept TCP connections, as a neighbor on their islands:
 *
 *      the copy's ARP, DHCP and ICMPv6 -> its addresses -> SYN to its ports -> SYN-ACK
 *
 * Mere traffic proves nothing, as firmware has some, too.  The probe has no address of its own: it
 * borrows one next to the copy's, and answers DHCP as no server is on an island.  No I/O.
 */
#ifndef BOTELLA_BACKUP_DRILL_PROBE_H
#define BOTELLA_BACKUP_DRILL_PROBE_H

#include "backup/drill/frame.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/conf/subnet.h"

#define PROBE_ADDRESSES_MAX SUBNETS_MAX /* of one NIC */

/* What is to be tried on one copy. */
struct probe_order {
    struct {
        uint8_t mac[FRAME_MAC_BYTES];
        unsigned island;
    } nics[GUEST_NICS_MAX];
    unsigned nic_count;
    uint16_t ports[GUEST_PORTS_MAX];
    unsigned port_count;
    struct subnet addresses[SUBNETS_MAX]; /* if there are any, only these are tried */
    unsigned address_count;
};

struct probe_finding {
    uint32_t open, refused;       /* by the index of the port */
    struct frame_address address; /* of the last open port, or else of a refusal */
};

struct probe_hooks {
    void (*send)(void *arg, unsigned island, const uint8_t *frame, size_t size);
    /* The finding about orders[copy] has changed. */
    void (*found)(void *arg, size_t copy, const struct probe_finding *finding);
    void *arg;
};

struct probe;

/* 'orders' is borrowed.  'secret' is random.  Returns NULL without memory; free() the result. */
struct probe *probe_new(const struct probe_order *orders, size_t count, uint32_t secret,
                        struct probe_hooks hooks);
/* Tries each port that is not known to be open.  Call it about twice a second. */
void probe_tick(struct probe *probe);
void probe_receive(struct probe *probe, unsigned island, const uint8_t *frame, size_t size);

#endif
