/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest's taps at the gate (netgate.h).  `cont` waits until they are there, so that no frame leaves before the gate stands; QEMU
 * starts meanwhile.  Where the gate cannot be had the guest runs without it: botellad has said so.
 */
#include "hypervisor/guest_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/text.h"
#include "hypervisor/guest_outage.h"

#include <stdio.h>
#include <string.h>

#define LEASE_CALLS_MS 1000

static void
gated(void *arg, int error)
{
    struct guest *guest = arg;
    if (error)
        log_warn("guest %s: its frames are not bound to the network lease", guest->name);
    if (--guest->gates_wait || !guest->cont_waits)
        return;
    guest->cont_waits = false;
    guest_cont(guest);
}

static void
add_taps(struct guest *guest, void (*done)(void *arg, int error))
{
    struct netgate *netgate = guest->host->config.netgate;
    const char *const uuids[] = { guest->volume_uuid };
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        if (!guest->taps[n][0])
            continue;
        int error = netgate_add(netgate, guest->taps[n], uuids, 1, done, guest);
        if (error)
            log_warn("guest %s: %s cannot be bound to the network lease: %s", guest->name, guest->taps[n], bot_strerror(error));
        else
            guest->gates_wait += done != NULL;
    }
}

void
guest_gate(struct guest *guest)
{
    const struct guest_host_config *config = &guest->host->config;
    guest->volume_uuid[0] = '\0';
    guest->gates_wait = 0;
    guest->cont_waits = false;
    if (!config->netgate || !config->ops || !config->ops->volume_uuid)
        return;
    if (config->ops->volume_uuid(config->context, guest->volume, guest->volume_uuid))
        log_warn("guest %s: its volume %s is not mounted: its frames are not bound to the network lease", guest->name, guest->volume);
    else
        add_taps(guest, gated);
}

void
guest_gate_adopt(struct guest *guest, const char *volume_uuid)
{
    if (!guest->host->config.netgate || !volume_uuid || strlen(volume_uuid) >= sizeof guest->volume_uuid)
        return;
    text_copy(guest->volume_uuid, volume_uuid);
    if (guest->volume_uuid[0])
        add_taps(guest, NULL);
}

/* guest_host_suspend() lets it continue. */
void
guest_lease(struct guest *guest, uint64_t until_ms)
{
    struct netgate *netgate = guest->host->config.netgate;
    for (unsigned n = 0; netgate && n < GUEST_NICS_MAX; n++)
        if (guest->taps[n][0])
            netgate_lease(netgate, guest->taps[n], until_ms);

    guest->lacks_lease = until_ms <= clock_now_ms() + LEASE_CALLS_MS;
    if (guest->lacks_lease && !guest->machine.suspended)
        guest_feed(guest, GUEST_EV_VOLUME_SUSPENDED);
}

bool
guest_lacks_only_lease(const struct guest *guest)
{
    return guest->lacks_lease && !guest->awaits_volume;
}

void
guest_ungate(struct guest *guest)
{
    struct netgate *netgate = guest->host->config.netgate;
    guest->gates_wait = 0;
    guest->cont_waits = false;
    for (unsigned n = 0; netgate && n < GUEST_NICS_MAX; n++)
        if (guest->taps[n][0])
            netgate_remove(netgate, guest->taps[n]);
}
