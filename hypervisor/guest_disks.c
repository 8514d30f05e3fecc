/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Disks past QEMU, which only keeps their files open (qemu.c): mount.botella serves them at a socket each (guest_export.h), which
 * must be there when QEMU is started.  It is asked for one after the other; the launch goes on when all are there.  They end with the guest's
 * run record, or when they are asked for again.
 */
#include "hypervisor/guest_priv.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_backend.h"
#include "hypervisor/guest_export.h"

#include <errno.h>

struct serving {
    struct guest_host *host;
    char name[GUEST_NAME_SIZE];
    uint64_t launch_id;                 /* of the guest: a later launch makes this one void */
    bool incoming;
    unsigned next;                      /* disk that is asked for next */
};

static void serve_next(struct serving *serving, struct guest *guest);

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
give_up(struct serving *serving, struct guest *guest)
{
    free(serving);
    guest->owning = false;
    guest_feed(guest, GUEST_EV_LAUNCH_FAILED);
}

static void
on_served(void *arg, int error, const struct run_record_state *state, const char *why)
{
    struct serving *serving = arg;
    struct guest *guest = guest_find(serving->host, serving->name);
    (void)state;
    if (serving->host->closing || !guest || guest->launch_id != serving->launch_id) {
        free(serving);
        return;
    }
    bool wanted = guest->machine.state == GUEST_LAUNCHING || guest->machine.state == GUEST_INCOMING;
    if (wanted && (!error || falls_back(guest, guest_conf_of_launch(guest, serving->incoming), serving->next - 1, error, why)))
        serve_next(serving, guest);
    else
        give_up(serving, guest);
}

static void
serve_next(struct serving *serving, struct guest *guest)
{
    bool incoming = serving->incoming;
    const struct guest_conf *conf = guest_conf_of_launch(guest, incoming);
    while (serving->next < GUEST_DISKS_MAX) {
        unsigned n = serving->next++;
        if (!conf->disks[n].present || guest_backend_of(conf, n, guest->host->config.accel == ACCEL_TCG) != GUEST_BACKEND_VHOST_USER)
            continue;
        bool restoring = guest->restoring >> n & 1;
        int error = restoring ? -EBUSY : guest_export_serve(guest, conf, n, on_served, serving);
        if (!error)
            return;
        if (!falls_back(guest, conf, n, error, restoring ? "it is being restored" : bot_strerror(error))) {
            give_up(serving, guest);
            return;
        }
    }
    free(serving);
    guest->owning = false;
    guest_bypass_and_launch(guest, incoming);
}

void
guest_serve_and_launch(struct guest *guest, bool incoming)
{
    struct serving *serving = malloc(sizeof *serving);
    if (!serving) {
        guest_say(guest, -ENOMEM, "it cannot be started: %s", bot_strerror(-ENOMEM));
        guest_feed(guest, GUEST_EV_LAUNCH_FAILED);
        return;
    }
    *serving = (struct serving){ .host = guest->host, .launch_id = guest->launch_id, .incoming = incoming };
    text_copy(serving->name, guest->name);
    guest->unserved = 0;
    guest->owning = true;
    serve_next(serving, guest);
}
