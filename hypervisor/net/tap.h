/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Network interfaces of guests.  A tap is made, joined to the bridge of its network and handed to QEMU as a
 * descriptor.  It is not persistent: it goes when the last descriptor of it is closed, that is with QEMU, however that
 * ends; nothing is left to be cleaned up.
 */
#ifndef BOTELLA_HYPERVISOR_NET_TAP_H
#define BOTELLA_HYPERVISOR_NET_TAP_H

#include "base/err.h"

#include <net/if.h>
#include <stddef.h>

#define TAP_QUEUES_MAX 8

struct tap {
    int fd;                     /* close it when QEMU has its own */
    char name[IFNAMSIZ];
    unsigned more_count;        /* its queues after the first */
    int more[TAP_QUEUES_MAX - 1];
};

/* Where a tap is attached. */
struct tap_port {
    char bridge[IFNAMSIZ];
    unsigned vlan;              /* 0: the bridge's default */
};

/* Makes a tap, joins it to 'bridge', brings it up with the bridge's MTU and without addresses of its own.  Returns
 * 0, or an error with a sentence in 'why': -ENODEV (no such bridge), -EPERM, -ENOENT (no /dev/net/tun), ... */
int tap_open(const char *bridge, struct tap *ret_tap, char *why, size_t why_size) BOT_CHECK_RESULT;

/* The same for a port, which may have a VLAN.  With NULL the tap stays down and on no bridge. */
int tap_open_port(const struct tap_port *port, struct tap *ret_tap, char *why, size_t why_size) BOT_CHECK_RESULT;
int tap_open_queues(const struct tap_port *port, unsigned queues, struct tap *ret_tap, char *why,
                    size_t why_size) BOT_CHECK_RESULT;
int tap_queue_fd(const struct tap *tap, unsigned queue);
/* Attaches the tap 'name' to another port.  After an error it passes no frames. */
int tap_move(const char *name, const struct tap_port *port, char *why, size_t why_size) BOT_CHECK_RESULT;

/* The MTU of an interface; 0 if there is none of that name. */
unsigned tap_link_mtu(const char *name);

/* Closes our descriptor; without another one the interface goes. */
void tap_close(struct tap *tap);

#endif
