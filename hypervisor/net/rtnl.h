/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Requests to the kernel's routing netlink, each on a socket of its own.  For any thread. */
#ifndef BOTELLA_HYPERVISOR_NET_RTNL_H
#define BOTELLA_HYPERVISOR_NET_RTNL_H

#include "base/err.h"

#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>

#define RTNL_REQUEST_BYTES 8192

union rtnl_request {
    struct nlmsghdr header;
    char bytes[RTNL_REQUEST_BYTES];
};

/* Begins a request about the link 'index' (0: none) in 'request'; returns its header. */
struct nlmsghdr *rtnl_begin_link(union rtnl_request *request, uint16_t type, uint16_t flags,
                                 uint8_t family, unsigned index);
/* Sends it, and calls 'each' (may be NULL) for each answer.  Returns 0 or a negative errno. */
int rtnl_talk(struct nlmsghdr *header, mnl_cb_t each, void *data) BOT_CHECK_RESULT;

#endif
