/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Guests during a storage outage. */
#ifndef BOTELLA_HYPERVISOR_GUEST_OUTAGE_H
#define BOTELLA_HYPERVISOR_GUEST_OUTAGE_H

#include "hypervisor/guest.h"

/* Pauses the guests that use the volume at 'mountpoint', or lets them continue. */
void guest_host_suspend_volume(struct guest_host *host, const char *mountpoint, bool suspended);

#endif
