/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Applies the keys of guest.conf that are marked 'live' (guest_key.h) to a running guest. */
#ifndef BOTELLA_HYPERVISOR_MONITOR_GUEST_LIVE_H
#define BOTELLA_HYPERVISOR_MONITOR_GUEST_LIVE_H

#include "hypervisor/guest.h"

/* 'defined' has just been read from its guest.conf.  Does nothing if the guest has those values, or
 * does not run here, or while a change has acquired it.  A failure shows in guest_why(). */
void guest_live_follow(struct guest *guest, const struct guest_conf *defined);

/* The guest has set its hardware clock: vm_event.clock_s. */
void guest_live_note_clock(struct guest *guest, int64_t clock_s);
/* Returns true, once, if its guest.conf should get that rtc.offset. */
bool guest_live_take_clock(struct guest *guest, char ret_offset[GUEST_OFFSET_SIZE]);

#endif
