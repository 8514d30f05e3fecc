/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/launch/guest_steps.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/launch/guest_prestart.h"

#include <assert.h>

/* A start is COLD until it has taken over the QEMU of an earlier PRESTART. */
enum kind { COLD = 1, WARM = 2, INCOMING = 4, PRESTART = 8 };

static const struct step {
    const char *name;
    int (*run)(struct guest *guest);
    unsigned kinds;
} steps[] = {
    { "checking its CD images", launch_check_media, COLD },
    { "preparing its files", launch_own_files, COLD | INCOMING | PRESTART },
    { "checking its saved memory", launch_check_memory, COLD },
    { "exporting its vhost-user disks", launch_serve_disks, COLD | INCOMING },
    { "mapping its kernel disks", launch_bypass_disks, COLD },
    { "resolving its hardware", launch_resolve, COLD },
    { "looking for a prestarted QEMU", launch_take_prestarted, COLD | INCOMING },
    { "setting its limits", guest_apply_limits, WARM },
    { "opening its logs", launch_open_logs, COLD | INCOMING | PRESTART },
    /* No step may wait from here on: the logs are closed on the return to the loop. */
    { "creating its control group", launch_make_group, COLD | INCOMING | PRESTART },
    { "creating its run directory", launch_make_folder, COLD | WARM | INCOMING | PRESTART },
    { "starting QEMU", launch_run_qemu, COLD | INCOMING | PRESTART },
    { "connecting its networks", launch_attach_taps, WARM },
};

static enum kind
kind_of(const struct guest *guest)
{
    if (guest->prestart)
        return PRESTART;
    if (guest->launch.incoming)
        return INCOMING;
    return guest->launch.warm ? WARM : COLD;
}

/* False once the guest was stopped during its launch. */
static bool
is_wanted(const struct guest *guest)
{
    enum guest_state expected = guest->launch.incoming ? GUEST_INCOMING : GUEST_LAUNCHING;
    return guest->prestart || guest->machine.state == expected;
}

static void
fail(struct guest *guest)
{
    guest->launch.id = 0;
    guest_feed(guest, GUEST_EV_LAUNCH_FAILED);
}

static void
end(struct guest *guest)
{
    struct launch *launch = &guest->launch;
    guest_bypass_close(guest);
    if (launch->error && !guest->why[0])
        guest_say(guest, launch->error, "%s: %s", steps[launch->next - 1].name,
                  bot_strerror(launch->error));

    if (guest->prestart) {
        launch->id = 0;
        prestart_launched(guest, launch->error);
        return;
    }

    if (launch->error)
        log_err("guest %s cannot be started: %s", guest->name, guest->why);
    if (launch->error || !is_wanted(guest)) {
        guest_reap(guest, fail);
        return;
    }

    launch->id = 0;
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

/* Runs steps until one has to be waited for, or the launch is over. */
static void
advance(struct guest *guest)
{
    struct launch *launch = &guest->launch;
    while (!launch->waits) {
        launch->may_abandon = false;
        if (launch->error || !is_wanted(guest) || launch->next == ARRAY_SIZE(steps)) {
            end(guest);
            return;
        }

        const struct step *step = &steps[launch->next++];
        if (!(step->kinds & kind_of(guest)))
            continue;

        log_debug("guest %s: %s", guest->name, step->name);
        /* The step itself counts as a wait, so a launch_done() within it does not advance. */
        launch->waits++;
        count_done(launch, step->run(guest));
    }
}

void
launch_begin(struct guest *guest, bool incoming)
{
    guest->launch = (struct launch){ .id = ++guest->host->launch_ids, .incoming = incoming };
    if (incoming)
        guest->starting_fresh = false;
    guest->resuming = GUEST_RESUME_NONE;
    guest->was_resumed = false;
    guest->why[0] = '\0';
    guest->error = 0;

    guest_bypass_close(guest);
    advance(guest);
}

struct launch_ticket
launch_wait(struct guest *guest)
{
    guest->launch.waits++;
    return (struct launch_ticket){ .host = guest->host, .id = guest->launch.id };
}

struct guest *
launch_guest(const struct launch_ticket *ticket)
{
    if (ticket->host->closing)
        return NULL;

    struct guest *lists[] = { ticket->host->guests, ticket->host->placeholders };
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        for (struct guest *guest = lists[i]; guest; guest = guest->next)
            if (guest->launch.id == ticket->id)
                return guest;
    return NULL;
}

void
launch_done(struct guest *guest, int error)
{
    count_done(&guest->launch, error);
    advance(guest);
}

void
launch_may_abandon(struct guest *guest, uint64_t ms, void (*expired)(struct guest *guest))
{
    guest->launch.may_abandon = true;
    guest->launch.until_ms = array_time_ms() + ms;
    guest->launch.expired = expired;
}

void
launch_tick(struct guest *guest)
{
    struct launch *launch = &guest->launch;
    if (!launch->id || !launch->may_abandon)
        return;

    if (is_wanted(guest)) {
        if (!launch->expired || array_time_left_ms(launch->until_ms))
            return;
        launch->expired(guest);
    }

    /* A new id voids the tickets that are still out. */
    launch->id = ++guest->host->launch_ids;
    launch->waits = 0;
    advance(guest);
}

struct guest_conf *
launch_conf(struct guest *guest)
{
    return guest->starting_fresh || !guest->resolved ? &guest->conf : &guest->resolved->conf;
}
