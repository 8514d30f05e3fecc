/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Guests during a storage outage. */
#ifndef BOTELLA_HYPERVISOR_GUEST_OUTAGE_H
#define BOTELLA_HYPERVISOR_GUEST_OUTAGE_H

#include "hypervisor/guest.h"

/* Pauses the guests that use a suspended volume, and lets the others continue.  'is_suspended' gets
 * a mount point or a label. */
void guest_host_suspend(struct guest_host *host,
                        bool (*is_suspended)(void *arg, const char *volume), void *arg);

/* Lets a guest run only until a time of clock_now_ms(); UINT64_MAX: without an end.  From then on
 * the kernel drops its frames, and the next call, which is due every second, pauses it. */
void guest_lease(struct guest *guest, uint64_t until_ms);
/* Whether the lease has ended, and no outage of a volume is a reason to pause the guest too. */
bool guest_lacks_only_lease(const struct guest *guest);

/* Postpones the deadline of a start or a stop by the time that a slow array has cost. */
void guest_machine_postpone(struct guest_machine *machine, uint64_t by_ms, uint64_t now_ms);

#endif
