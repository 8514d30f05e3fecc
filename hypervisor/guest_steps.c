/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/guest_steps.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/guest_priv.h"

#include <assert.h>

static const struct step {
    const char *name;
    int (*run)(struct guest *guest);
    bool incoming; /* also for an incoming migration */
} steps[] = {
    { "checking its CD images", launch_check_media, false },
    { "preparing its files", launch_own_files, true },
    { "exporting its vhost-user disks", launch_serve_disks, true },
    { "mapping its kernel disks", launch_bypass_disks, false },
    { "resolving its hardware", launch_resolve, false },
    { "creating its control group", launch_make_group, true },
    { "creating its run directory", launch_make_folder, true },
    { "starting QEMU", launch_run_qemu, true },
};

static bool
is_wanted(const struct guest *guest)
{
    return guest->machine.state == (guest->launch.incoming ? GUEST_INCOMING : GUEST_LAUNCHING);
}

static void
end(struct guest *guest)
{
    struct launch *launch = &guest->launch;
    launch->id = 0;
    guest_bypass_close(guest);
    if (launch->error && !guest->why[0])
        guest_say(guest, launch->error, "%s: %s", steps[launch->next - 1].name,
                  bot_strerror(launch->error));
    if (launch->error)
        log_err("guest %s cannot be started: %s", guest->name, guest->why);
    if (launch->error || !is_wanted(guest)) {
        guest_feed(guest, GUEST_EV_LAUNCH_FAILED);
        return;
    }
    /* The time limit is for QEMU, however long the storage has taken. */
    guest->machine.entered_ms = clock_now_ms();
    guest_gate(guest);
    guest_perform(guest, GUEST_DO_CONNECT | GUEST_DO_SAVE);
}

static void
count_done(struct launch *launch, int error)
{
    assert(launch->waits > 0);
    launch->waits--;
    if (!launch->error)
        launch->error = error;
}

static void
advance(struct guest *guest)
{
    struct launch *launch = &guest->launch;
    while (!launch->waits) {
        if (launch->error || !is_wanted(guest) || launch->next == ARRAY_SIZE(steps)) {
            end(guest);
            return;
        }
        const struct step *step = &steps[launch->next++];
        if (launch->incoming && !step->incoming)
            continue;
        log_debug("guest %s: %s", guest->name, step->name);
        launch->waits++;
        count_done(launch, step->run(guest));
    }
}

void
launch_begin(struct guest *guest, bool incoming)
{
    guest->launch = (struct launch){ .id = ++guest->host->launch_ids, .incoming = incoming };
    guest->starting_fresh = guest->starting_fresh && !incoming;
    guest->why[0] = '\0';
    guest->error = 0;
    guest_bypass_close(guest);
    advance(guest);
}

struct launch_ticket
launch_wait(struct guest *guest)
{
    guest->launch.waits++;
    return (struct launch_ticket){ guest->host, guest->launch.id };
}

struct guest *
launch_guest(const struct launch_ticket *ticket)
{
    struct guest *guest = ticket->host->closing ? NULL : ticket->host->guests;
    while (guest && guest->launch.id != ticket->id)
        guest = guest->next;
    return guest;
}

void
launch_done(struct guest *guest, int error)
{
    count_done(&guest->launch, error);
    advance(guest);
}

struct guest_conf *
launch_conf(struct guest *guest)
{
    return guest->starting_fresh || !guest->resolved ? &guest->conf : &guest->resolved->conf;
}
