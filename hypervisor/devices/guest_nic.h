/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Connects a guest's NICs to their networks.  An error is negative, and comes with 'why'. */
#ifndef BOTELLA_HYPERVISOR_DEVICES_GUEST_NIC_H
#define BOTELLA_HYPERVISOR_DEVICES_GUEST_NIC_H

#include "hypervisor/guest.h"
#include "hypervisor/net/tap.h"

/* Creates the tap of 'nic', which has its MAC address, with its VLAN, filter and limit. */
int guest_nic_open(const struct guest *guest, const struct guest_nic *nic, struct tap *ret_tap,
                   char *why, size_t why_size) BOT_CHECK_RESULT;
/* Moves 'tap' from one network to another; if that fails, it is put back. */
int guest_nic_move(const struct guest *guest, const char *tap, const char *from, const char *to,
                   char *why, size_t why_size) BOT_CHECK_RESULT;
/* As guest_nic_open(), for a tap that exists and is on no bridge. */
int guest_nic_attach(const struct guest *guest, const struct guest_nic *nic, const char *tap,
                     char *why, size_t why_size) BOT_CHECK_RESULT;

/* The MTU of the bridge of 'nic' on this host; 0 if there is no such NIC or bridge. */
unsigned guest_nic_mtu(const struct guest *guest, const struct guest_nic *nic);
/* Lowers the recorded MTUs of a running guest to what its bridges have now, so that it can migrate
 * after they were lowered everywhere.  'links' is as below. */
void guest_nic_follow_mtus(struct guest *guest, const json_t *links);

/* Attaches the taps of a running guest that are on no bridge, as after a restart of the network
 * service.  'links' is a recent links_list(), or NULL.  It logs what it does. */
void guest_nic_reattach(const struct guest *guest, const json_t *links);

#endif
