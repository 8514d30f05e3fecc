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

struct tap {
    int fd;                     /* close it when QEMU has its own */
    char name[IFNAMSIZ];
};

/* Makes a tap, joins it to 'bridge', brings it up with the bridge's MTU and without addresses of its own.  Returns
 * 0, or an error with a sentence in 'why': -ENODEV (no such bridge), -EPERM, -ENOENT (no /dev/net/tun), ... */
int tap_open(const char *bridge, struct tap *ret_tap, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Closes our descriptor; without another one the interface goes. */
void tap_close(struct tap *tap);

#endif
