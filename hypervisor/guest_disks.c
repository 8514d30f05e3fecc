/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Disks past QEMU, which only keeps their files open (qemu.c): mount.botella serves them at a socket each (guest_export.h), which
 * must be there when QEMU is started.  It is asked for several at a time; the launch goes on when all are there.  They end with the guest's
 * run record, or when they are asked for again.
 */
#include "hypervisor/guest_priv.h"

#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_backend.h"
#include "hypervisor/devices/guest_export.h"

#include <errno.h>

#define PARALLEL 4                      /* requests at a time: each works through every fourth disk */

struct serving {
    struct launch_ticket ticket;
    unsigned disk;
};

static int serve_from(struct guest *guest, unsigned first);

/* Returns whether the launch can go on without the export of disk 'n'. */
static bool
falls_back(struct guest *guest, const struct guest_conf *conf, unsigned n, int error, const char *why)
{
    if (conf->disks[n].backend != GUEST_BACKEND_AUTO) {
        guest_say(guest, error, "disk.%u is not served by vhost-user: %s", n, why);
        return false;
    }
    log_note("guest %s: disk.%u uses backend file, as vhost-user is not available: %s", guest->name, n, why);
    guest->unserved |= 1ull << n;
    return true;
}

static void
on_served(void *arg, int error, const struct run_record_state *state, const char *why)
{
    CLEANUP_FREE struct serving *serving = arg;
    struct guest *guest = launch_guest(&serving->ticket);
    (void)state;
    if (!guest)
        return;
    if (!error || falls_back(guest, launch_conf(guest), serving->disk, error, why))
        error = serve_from(guest, serving->disk + PARALLEL);
    launch_done(guest, error);
}

static int
serve_from(struct guest *guest, unsigned first)
{
    const struct guest_conf *conf = launch_conf(guest);
    for (unsigned n = first; n < GUEST_DISKS_MAX; n += PARALLEL) {
        if (!conf->disks[n].present || guest_backend_of(conf, n, guest->host->config.accel == ACCEL_TCG) != GUEST_BACKEND_VHOST_USER)
            continue;
        struct serving *serving = malloc(sizeof *serving);
        if (!serving)
            return -ENOMEM;
        *serving = (struct serving){ launch_wait(guest), n };
        bool restoring = guest->restoring >> n & 1;
        int error = restoring ? -EBUSY : guest_export_serve(guest, conf, n, on_served, serving);
        if (error)
            on_served(serving, error, NULL, restoring ? "it is being restored" : bot_strerror(error));
        break;
    }
    return 0;
}

int
launch_serve_disks(struct guest *guest)
{
    int error = 0;
    guest->unserved = 0;
    for (unsigned n = 0; n < PARALLEL && !error; n++)
        error = serve_from(guest, n);
    return error;
}
