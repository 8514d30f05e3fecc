/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which hosts can read a line of guest.conf (daemon/peers/protocol.h).  No I/O. */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_PROTOCOL_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_PROTOCOL_H

/* The lowest protocol version whose hosts accept it; 1 also for an unknown key. */
unsigned guest_protocol_of(const char *key, const char *value);

#endif
