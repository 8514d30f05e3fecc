/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/devices/guest_export_events.h"

#include "base/log.h"
#include "hypervisor/guest_priv.h"

void
guest_export_silent(struct guest_host *host, const char *name)
{
    struct guest *guest = guest_find(host, name);
    if (!guest || guest->machine.state != GUEST_RUNNING || guest->machine.suspended)
        return;

    log_note("guest %s: pausing it briefly, as its QEMU has not resumed using a disk", name);
    guest_feed(guest, GUEST_EV_VOLUME_SUSPENDED);
    guest_feed(guest, GUEST_EV_VOLUME_RESUMED);
}

static bool
has_auto_disk(const struct guest *guest)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (guest->conf.disks[n].present && guest->conf.disks[n].backend == GUEST_BACKEND_AUTO)
            return true;
    return false;
}

bool
guest_export_waits(struct guest_host *host, const char *name, bool full)
{
    struct guest *guest = guest_find(host, name);
    if (!guest || !has_auto_disk(guest))
        return false;
    if (!full || guest->machine.state != GUEST_RUNNING || !guest->machine.qmp)
        return guest->machine.paused_by & GUEST_PAUSED_SPACE;

    guest_feed(guest, GUEST_EV_NO_SPACE);
    guest_stop_cpus(guest);
    return true;
}

void
guest_export_fails(struct guest_host *host, const char *name)
{
    struct guest *guest = guest_find(host, name);
    if (!guest || guest->machine.state != GUEST_RUNNING || !guest->machine.qmp)
        return;
    if (guest->machine.suspended || (guest->machine.pending_reasons & GUEST_PAUSED_ERROR))
        return;

    guest_feed(guest, GUEST_EV_IO_ERROR);
    guest_stop_cpus(guest);
}
