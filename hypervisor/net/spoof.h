/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * nic.N.filter as a classic BPF program over the Ethernet frames that a guest sends.  It returns
 * TC_ACT_SHOT to drop a frame and TC_ACT_UNSPEC to pass it on.  guest.conf(5) lists the rules.
 */
#ifndef BOTELLA_HYPERVISOR_NET_SPOOF_H
#define BOTELLA_HYPERVISOR_NET_SPOOF_H

#include "hypervisor/conf/guest_conf.h"

#include <linux/filter.h>

#define SPOOF_STEPS_MAX 512

struct spoof_program {
    struct sock_filter steps[SPOOF_STEPS_MAX];
    unsigned count;
};

/* 'nic' has a filter and a MAC address.  Returns 0 or -EINVAL. */
int spoof_build(const struct guest_nic *nic, struct spoof_program *ret_program) BOT_CHECK_RESULT;

#endif
