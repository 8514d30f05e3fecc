/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What happens to a guest when mount.botella reports trouble with one of its vhost-user disks. */
#ifndef BOTELLA_HYPERVISOR_DEVICES_GUEST_EXPORT_EVENTS_H
#define BOTELLA_HYPERVISOR_DEVICES_GUEST_EXPORT_EVENTS_H

#include "hypervisor/guest.h"

/* QEMU before 9.0 can miss its own reconnect, and then blocks the disk until its devices are
 * stopped and started.  Does that, as for a very short outage. */
void guest_export_silent(struct guest_host *host, const char *name);

/* Requests are on hold, or have resumed.  With backend = auto, a 'full' volume pauses the guest, as
 * QEMU does for backend = file.  Returns true if the guest is paused for that reason. */
bool guest_export_waits(struct guest_host *host, const char *name, bool full);

/* A request has failed again when it was retried.  Pauses the guest, as QEMU does for
 * backend = file. */
void guest_export_fails(struct guest_host *host, const char *name);

#endif
