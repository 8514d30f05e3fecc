/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/devices/guest_nic.h"

#include "base/json_member.h"
#include "base/log.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/net/links.h"
#include "hypervisor/net/shape.h"

#include <errno.h>
#include <stdio.h>

/* Unless the host's hook knows better, 'network' is the name of a bridge. */
static int
find_port(const struct guest *guest, const char *network, struct tap_port *ret_port, char *why,
          size_t why_size)
{
    const struct guest_host_config *config = &guest->host->config;
    *ret_port = (struct tap_port){ 0 };
    snprintf(ret_port->bridge, sizeof ret_port->bridge, "%.15s", network);
    if (config->ops && config->ops->network) {
        int error = config->ops->network(config->context, guest->volume, network, ret_port, why,
                                         why_size);
        if (error)
            return error;
    }

    if (!if_nametoindex(ret_port->bridge)) {
        snprintf(why, why_size, "there is no bridge %s: %s", ret_port->bridge,
                 bot_strerror(-ENODEV));
        return -ENODEV;
    }
    return 0;
}

int
guest_nic_open(const struct guest *guest, const struct guest_nic *nic, struct tap *ret_tap,
               char *why, size_t why_size)
{
    struct tap_port port;
    int error = find_port(guest, nic->network, &port, why, why_size);
    if (error)
        return error;

    unsigned queues = guest_nic_queues(&guest->resolved->conf, nic);
    error = tap_open_queues(&port, queues, ret_tap, why, why_size);
    if (error)
        return error;

    error = shape_apply(ret_tap->name, nic, why, why_size);
    if (error)
        tap_close(ret_tap);
    return error;
}

int
guest_nic_move(const struct guest *guest, const char *tap, const char *from, const char *to,
               char *why, size_t why_size)
{
    struct tap_port port;
    int error = find_port(guest, to, &port, why, why_size);
    if (error)
        return error;

    error = tap_move(tap, &port, why, why_size);
    if (!error)
        return 0;

    char reason[GUEST_WHY_SIZE];
    int undo_error = find_port(guest, from, &port, reason, sizeof reason);
    if (!undo_error)
        undo_error = tap_move(tap, &port, reason, sizeof reason);
    if (undo_error)
        log_warn("guest %s: %s is disconnected: %s", guest->name, tap, reason);
    return error;
}

int
guest_nic_attach(const struct guest *guest, const struct guest_nic *nic, const char *tap, char *why,
                 size_t why_size)
{
    struct tap_port port;
    int error = find_port(guest, nic->network, &port, why, why_size);
    if (error)
        return error;
    error = tap_move(tap, &port, why, why_size);
    if (error)
        return error;

    return shape_apply(tap, nic, why, why_size);
}

unsigned
guest_nic_mtu(const struct guest *guest, const struct guest_nic *nic)
{
    struct tap_port port;
    char why[GUEST_WHY_SIZE];

    if (!nic->present || find_port(guest, nic->network, &port, why, sizeof why))
        return 0;
    return tap_link_mtu(port.bridge);
}

static unsigned
mtu_of_master(const json_t *links, const char *tap)
{
    const json_t *master = json_object_get(json_object_get(links, tap), "master");
    const char *name;
    json_t *link;

    if (master)
        json_object_foreach((json_t *)links, name, link)
            if (json_equal(json_object_get(link, "index"), master))
                return (unsigned)json_number(link, "mtu");
    return 0;
}

void
guest_nic_follow_mtus(struct guest *guest, const json_t *links)
{
    if (!guest->resolved || guest->changing)
        return;

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        unsigned mtu = mtu_of_master(links, guest->taps[n]);
        unsigned *recorded = &guest->resolved->nic_mtus[n];
        if (mtu && (!*recorded || mtu < *recorded))
            *recorded = mtu;
    }
}

/* The list of links may be old, so the kernel confirms it. */
static bool
is_detached(const json_t *links, const char *tap)
{
    const json_t *listed = json_object_get(links, tap);
    if (!listed || json_object_get(listed, "master"))
        return false;

    json_auto_t *link = links_get(tap);
    return link && !json_object_get(link, "master");
}

void
guest_nic_reattach(const struct guest *guest, const json_t *links)
{
    enum guest_state state = guest_machine(guest)->state;
    bool is_up = state == GUEST_RUNNING || state == GUEST_PAUSED;
    if (!is_up || !guest->resolved || guest->changing)
        return;

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        const struct guest_nic *nic = &guest->resolved->conf.nics[n];
        const char *tap = guest->taps[n];
        struct tap_port port;
        char why[GUEST_WHY_SIZE];
        if (!nic->present || !is_detached(links, tap))
            continue;
        if (find_port(guest, nic->network, &port, why, sizeof why))
            continue; /* The guest has an alarm until its bridge is back. */

        if (guest_nic_attach(guest, nic, tap, why, sizeof why))
            log_warn("guest %s: %s is disconnected: %s", guest->name, tap, why);
        else
            log_note("guest %s: %s is on bridge %s again", guest->name, tap, port.bridge);
    }
}
