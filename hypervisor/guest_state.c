/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The transitions.  Each group of events has a function; move() checks every change of state against the table of
 * allowed ones, and check() the invariant after each step.
 */
#include "hypervisor/guest_state.h"

#include "base/scope.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define BIT(state) (1u << GUEST_##state)

static const unsigned allowed[] = {
    [GUEST_STOPPED] = BIT(TAKING) | BIT(LAUNCHING) | BIT(INCOMING) | BIT(ADOPTING),
    [GUEST_TAKING] = BIT(LAUNCHING) | BIT(STOPPED) | BIT(RELEASING),
    [GUEST_LAUNCHING] = BIT(STARTING) | BIT(PAUSED) | BIT(STOPPING) | BIT(RELEASING) | BIT(LAUNCHING),
    [GUEST_STARTING] = BIT(RUNNING) | BIT(PAUSED) | BIT(STOPPING) | BIT(RELEASING) | BIT(LAUNCHING),
    [GUEST_RUNNING] = BIT(PAUSED) | BIT(SHUTTING) | BIT(STOPPING) | BIT(MIGRATING) | BIT(RELEASING) | BIT(LAUNCHING),
    [GUEST_PAUSED] = BIT(RUNNING) | BIT(STOPPING) | BIT(MIGRATING) | BIT(RELEASING) | BIT(LAUNCHING),
    [GUEST_SHUTTING] = BIT(LAUNCHING) | BIT(RUNNING) | BIT(PAUSED) | BIT(STARTING) | BIT(STOPPING) | BIT(RELEASING),
    [GUEST_STOPPING] = BIT(STOPPED) | BIT(RELEASING) | BIT(LAUNCHING),
    [GUEST_RELEASING] = BIT(STOPPED) | BIT(CRASHED),
    [GUEST_INCOMING] = BIT(RUNNING) | BIT(PAUSED) | BIT(STOPPING) | BIT(STOPPED) | BIT(LAUNCHING) | BIT(RELEASING),
    [GUEST_MIGRATING] = BIT(RUNNING) | BIT(PAUSED) | BIT(STOPPING) | BIT(STOPPED) | BIT(LAUNCHING) | BIT(RELEASING),
    [GUEST_ADOPTING] = BIT(STARTING) | BIT(RUNNING) | BIT(PAUSED) | BIT(SHUTTING) | BIT(STOPPING) | BIT(STOPPED) | BIT(RELEASING) | BIT(LAUNCHING),
    [GUEST_CRASHED] = BIT(TAKING) | BIT(LAUNCHING) | BIT(INCOMING),
};

static bool
is(const struct guest_machine *machine, unsigned states)
{
    return states & 1u << machine->state;
}

static unsigned
move(struct guest_machine *machine, enum guest_state to, uint64_t now_ms)
{
    assert(allowed[machine->state] & 1u << to);
    machine->state = to;
    machine->asleep = machine->asleep && to != GUEST_RUNNING;
    machine->entered_ms = now_ms;
    machine->retry_ms = 0;
    return GUEST_DO_SAVE;
}

static void
check(const struct guest_machine *machine)
{
    if (is(machine, BIT(STARTING) | BIT(RUNNING) | BIT(PAUSED) | BIT(SHUTTING)))
        assert(machine->held && machine->qemu);
    if (is(machine, BIT(STOPPED) | BIT(CRASHED)))
        assert(!machine->held && !machine->qemu && !machine->qmp);
    if (is(machine, BIT(TAKING) | BIT(RELEASING)))
        assert(!machine->qemu);
    assert(machine->qemu || !machine->qmp);
}

/* --- pieces of transitions ---------------------------------------------------------------------------------------- */

static unsigned
launch(struct guest_machine *machine, uint64_t now_ms)
{
    assert(machine->held && !machine->qemu);
    machine->qemu = true;
    machine->qmp = false;
    machine->powered_off = machine->cold = machine->asleep = false;
    machine->reset_by_ms = 0;
    machine->pending_reasons = 0;
    return move(machine, GUEST_LAUNCHING, now_ms) | GUEST_DO_LAUNCH;
}

/* QEMU shall end: politely where it listens. */
static unsigned
end_qemu(struct guest_machine *machine, uint64_t now_ms)
{
    assert(machine->qemu);
    return move(machine, GUEST_STOPPING, now_ms) | (machine->qmp ? GUEST_DO_QUIT : GUEST_DO_KILL);
}

/* QEMU has ended (or never was): the record goes back if it is ours. */
static unsigned
give_back(struct guest_machine *machine, uint64_t now_ms)
{
    machine->qemu = machine->qmp = false;
    machine->paused_by = machine->pending_reasons = 0;
    if (machine->held)
        return move(machine, GUEST_RELEASING, now_ms) | GUEST_DO_RELEASE;
    return move(machine, GUEST_STOPPED, now_ms);
}

static unsigned
give_up(struct guest_machine *machine, uint64_t now_ms)
{
    machine->wanted = GUEST_WANT_STOPPED;
    return give_back(machine, now_ms) | GUEST_DO_CLEAN;
}

/* QEMU died though it should run: again, or too often. */
static unsigned
died(struct guest_machine *machine, uint64_t now_ms)
{
    uint64_t *times = machine->crashes_ms;
    machine->qemu = machine->qmp = false;
    machine->paused_by &= GUEST_PAUSED_ADMIN;
    bool too_often = machine->crashes >= GUEST_RESTARTS_MAX && now_ms - times[0] < GUEST_RESTARTS_MS;
    machine->crashes++;
    if (too_often) {
        machine->too_often = true;
        return give_up(machine, now_ms) | GUEST_DO_TELL_CRASH;
    }
    if (machine->crashes > GUEST_RESTARTS_MAX) {
        memmove(times, times + 1, sizeof machine->crashes_ms - sizeof *times);
        times[GUEST_RESTARTS_MAX - 1] = now_ms;
    } else {
        times[machine->crashes - 1] = now_ms;
    }
    return launch(machine, now_ms) | GUEST_DO_CLEAN | GUEST_DO_TELL_CRASH;
}

/* It runs or does not, depending on who has paused it. */
static unsigned
settle(struct guest_machine *machine, uint64_t now_ms)
{
    return move(machine, machine->paused_by ? GUEST_PAUSED : GUEST_RUNNING, now_ms);
}

static unsigned
reset(struct guest_machine *machine, uint64_t now_ms)
{
    machine->reset_by_ms = now_ms + GUEST_RESET_MS;
    machine->reset_unconfirmed = false;
    return GUEST_DO_RESET;
}

static unsigned
powered_off(struct guest_machine *machine, uint64_t now_ms)
{
    if (machine->state == GUEST_SHUTTING && machine->reboot) {
        machine->reboot = false;
        machine->wanted = GUEST_WANT_RUNNING;
        machine->paused_by = 0;
        return move(machine, GUEST_STARTING, now_ms) | reset(machine, now_ms) | GUEST_DO_CONT;
    }
    machine->powered_off = true;
    machine->wanted = GUEST_WANT_STOPPED;
    return end_qemu(machine, now_ms);
}

/* --- wishes ------------------------------------------------------------------------------------------------------- */

/* Why a wish that needs a running guest cannot be carried out. */
static int
not_running(const struct guest_machine *machine)
{
    return is(machine, BIT(STOPPED) | BIT(CRASHED)) ? BOT_ENOTRUNNING : -EBUSY;
}

static struct guest_step
wish_start(struct guest_machine *machine, bool owned, uint64_t now_ms)
{
    if (is(machine, BIT(STOPPING) | BIT(RELEASING)))
        return (struct guest_step){ 0, -EBUSY };
    if (!is(machine, BIT(STOPPED) | BIT(CRASHED)))
        return (struct guest_step){ 0, BOT_ERUNNING };
    machine->wanted = GUEST_WANT_RUNNING;
    machine->ran = machine->too_often = machine->timed_out = machine->powered_off = false;
    machine->crashes = 0;
    machine->paused_by = 0;
    if (owned) {
        machine->held = true;
        return (struct guest_step){ launch(machine, now_ms), 0 };
    }
    return (struct guest_step){ move(machine, GUEST_TAKING, now_ms) | GUEST_DO_TAKE, 0 };
}

static struct guest_step
wish_shutdown(struct guest_machine *machine, bool force, bool reboot, uint64_t now_ms)
{
    if (is(machine, BIT(STOPPING) | BIT(RELEASING)) && !reboot)
        return (struct guest_step){ 0, guest_machine_is_leftover(machine) ? BOT_ENOTRUNNING : 0 };
    if (machine->state == GUEST_PAUSED && force && !reboot) {
        machine->wanted = GUEST_WANT_STOPPED;
        return (struct guest_step){ end_qemu(machine, now_ms), 0 };
    }
    if (machine->state == GUEST_PAUSED || machine->paused_by & GUEST_PAUSED_ADMIN)
        return (struct guest_step){ 0, BOT_EREFUSED };
    if (!is(machine, BIT(RUNNING) | BIT(SHUTTING)))
        return (struct guest_step){ 0, not_running(machine) };
    machine->wanted = reboot ? GUEST_WANT_RUNNING : GUEST_WANT_STOPPED;
    machine->force = force;
    machine->reboot = reboot;
    machine->timed_out = false;
    unsigned actions = GUEST_DO_POWERDOWN | GUEST_DO_SAVE;
    if (machine->state == GUEST_RUNNING)
        actions |= move(machine, GUEST_SHUTTING, now_ms);
    return (struct guest_step){ actions, 0 };
}

static struct guest_step
wish_stop(struct guest_machine *machine, uint64_t now_ms)
{
    if (is(machine, BIT(STOPPED) | BIT(CRASHED)) || guest_machine_is_leftover(machine))
        return (struct guest_step){ 0, BOT_ENOTRUNNING };
    if (is(machine, BIT(INCOMING) | BIT(MIGRATING)))
        return (struct guest_step){ 0, -EBUSY };
    machine->wanted = GUEST_WANT_STOPPED;
    machine->timed_out = false;
    if (machine->state == GUEST_STOPPING)
        return (struct guest_step){ GUEST_DO_KILL, 0 };
    if (!machine->qemu) /* TAKING, RELEASING, ADOPTING: when that has ended */
        return (struct guest_step){ 0, 0 };
    return (struct guest_step){ end_qemu(machine, now_ms), 0 };
}

static struct guest_step
wish_pause(struct guest_machine *machine, bool pause)
{
    if (!is(machine, BIT(RUNNING) | BIT(PAUSED)))
        return (struct guest_step){ 0, not_running(machine) };
    if (pause) {
        machine->paused_by |= GUEST_PAUSED_ADMIN;
        return (struct guest_step){ GUEST_DO_SAVE | (machine->state == GUEST_RUNNING ? GUEST_DO_PAUSE : 0), 0 };
    }
    if (machine->state == GUEST_RUNNING)
        return (struct guest_step){ 0, machine->paused_by ? -EBUSY : 0 };
    machine->paused_by = 0;
    return (struct guest_step){ GUEST_DO_CONT | GUEST_DO_SAVE, 0 };
}

static unsigned
volume_lost(struct guest_machine *machine, uint64_t now_ms)
{
    machine->held = false;
    if (machine->state == GUEST_RELEASING)
        return move(machine, GUEST_STOPPED, now_ms);
    if (machine->state == GUEST_TAKING) /* should it be taken all the same, it is given back */
        machine->wanted = GUEST_WANT_STOPPED;
    if (!machine->qemu)
        return is(machine, BIT(MIGRATING) | BIT(ADOPTING)) ? give_up(machine, now_ms) : 0;
    machine->cold = false;
    unsigned actions = GUEST_DO_KILL;
    if (machine->state != GUEST_STOPPING)
        actions |= move(machine, GUEST_STOPPING, now_ms);
    return actions;
}

static struct guest_step
wish(struct guest_machine *machine, enum guest_event event, uint64_t now_ms)
{
    switch (event) {
    case GUEST_EV_START: return wish_start(machine, false, now_ms);
    case GUEST_EV_START_OWNED: return wish_start(machine, true, now_ms);
    case GUEST_EV_SHUTDOWN: return wish_shutdown(machine, false, false, now_ms);
    case GUEST_EV_SHUTDOWN_FORCE: return wish_shutdown(machine, true, false, now_ms);
    case GUEST_EV_REBOOT: return wish_shutdown(machine, false, true, now_ms);
    case GUEST_EV_STOP: return wish_stop(machine, now_ms);
    case GUEST_EV_RESET:
        if (!is(machine, BIT(RUNNING) | BIT(PAUSED) | BIT(SHUTTING)) || !machine->qmp)
            return (struct guest_step){ 0, not_running(machine) };
        return (struct guest_step){ reset(machine, now_ms), 0 };
    case GUEST_EV_PAUSE: return wish_pause(machine, true);
    case GUEST_EV_RESUME: return wish_pause(machine, false);
    case GUEST_EV_VOLUME_LOST: return (struct guest_step){ volume_lost(machine, now_ms), 0 };
    default:
        assert(event == GUEST_EV_SPACE_BACK);
        if (is(machine, BIT(PAUSED) | BIT(SHUTTING)) && machine->paused_by == GUEST_PAUSED_SPACE)
            return (struct guest_step){ GUEST_DO_CONT, 0 };
        return (struct guest_step){ 0, 0 };
    }
}

/* --- migrate/ ----------------------------------------------------------------------------------------------------- */

static struct guest_step
open_incoming(struct guest_machine *machine, uint64_t now_ms)
{
    if (is(machine, BIT(STOPPING) | BIT(RELEASING)))
        return (struct guest_step){ 0, -EBUSY };
    if (!is(machine, BIT(STOPPED) | BIT(CRASHED)))
        return (struct guest_step){ 0, BOT_ERUNNING };
    machine->wanted = GUEST_WANT_RUNNING;
    machine->ran = machine->too_often = machine->timed_out = machine->powered_off = machine->cold = machine->cont_failed = machine->asleep = false;
    machine->crashes = machine->pending_reasons = 0;
    machine->paused_by = machine->look_reasons;
    machine->qemu = true;
    return (struct guest_step){ move(machine, GUEST_INCOMING, now_ms) | GUEST_DO_LAUNCH_INCOMING, 0 };
}

static unsigned
migrate_kept(struct guest_machine *machine, uint64_t now_ms)
{
    if (!machine->qemu)
        return died(machine, now_ms);
    if (machine->powered_off) {
        machine->wanted = GUEST_WANT_STOPPED;
        return end_qemu(machine, now_ms);
    }
    /* One whose migration had completed stands still until it is told; to one that runs it says nothing. */
    unsigned actions = settle(machine, now_ms) | GUEST_DO_LOOK;
    return machine->state == GUEST_RUNNING ? actions | GUEST_DO_CONT : actions;
}

static unsigned
migrate_moved(struct guest_machine *machine, uint64_t now_ms)
{
    machine->held = false;
    machine->wanted = GUEST_WANT_STOPPED;
    return machine->qemu ? end_qemu(machine, now_ms) : give_up(machine, now_ms);
}

static struct guest_step
migration(struct guest_machine *machine, enum guest_event event, uint64_t now_ms)
{
    if (event == GUEST_EV_OPEN_INCOMING)
        return open_incoming(machine, now_ms);
    if (event == GUEST_EV_MIGRATE_BEGIN) {
        if (!is(machine, BIT(RUNNING) | BIT(PAUSED)) || !machine->qmp)
            return (struct guest_step){ 0, not_running(machine) };
        machine->powered_off = false;
        return (struct guest_step){ move(machine, GUEST_MIGRATING, now_ms), 0 };
    }
    bool outgoing = event == GUEST_EV_MIGRATE_KEPT || event == GUEST_EV_MIGRATE_MOVED;
    if (machine->state != (outgoing ? GUEST_MIGRATING : GUEST_INCOMING))
        return (struct guest_step){ 0, not_running(machine) };
    switch (event) {
    case GUEST_EV_MIGRATE_KEPT: return (struct guest_step){ migrate_kept(machine, now_ms), 0 };
    case GUEST_EV_MIGRATE_MOVED: return (struct guest_step){ migrate_moved(machine, now_ms), 0 };
    case GUEST_EV_INCOMING_WON:
        machine->held = true;
        machine->cont_failed = false;
        if (!machine->paused_by)
            return (struct guest_step){ GUEST_DO_CONT | GUEST_DO_SAVE, 0 };
        machine->ran = machine->asleep = true; /* it stays paused, as it came */
        return (struct guest_step){ move(machine, GUEST_PAUSED, now_ms), 0 };
    case GUEST_EV_INCOMING_COLD:
        machine->held = machine->cold = true;
        return (struct guest_step){ move(machine, GUEST_STOPPING, now_ms) | GUEST_DO_KILL, 0 };
    default:
        assert(event == GUEST_EV_INCOMING_LOST);
        machine->held = false;
        machine->wanted = GUEST_WANT_STOPPED;
        return (struct guest_step){ move(machine, GUEST_STOPPING, now_ms) | GUEST_DO_KILL, 0 };
    }
}

/* --- what came of actions ----------------------------------------------------------------------------------------- */

static unsigned
launch_failed(struct guest_machine *machine, uint64_t now_ms)
{
    switch (machine->state) {
    case GUEST_LAUNCHING:
        return machine->ran ? died(machine, now_ms) : give_up(machine, now_ms);
    case GUEST_INCOMING:
        return give_up(machine, now_ms);
    case GUEST_STOPPING: /* stopped while it was being launched */
        return give_back(machine, now_ms) | GUEST_DO_CLEAN;
    default:
        return 0;
    }
}

static unsigned
qmp_ready(struct guest_machine *machine, uint64_t now_ms)
{
    machine->qmp = true;
    switch (machine->state) {
    case GUEST_LAUNCHING:
        if (machine->paused_by & GUEST_PAUSED_ADMIN)
            return move(machine, GUEST_PAUSED, now_ms);
        return move(machine, GUEST_STARTING, now_ms) | GUEST_DO_CONT;
    case GUEST_INCOMING: return GUEST_DO_SAVE;
    case GUEST_ADOPTING: return GUEST_DO_LOOK | GUEST_DO_READ_RECORD;
    case GUEST_STOPPING: return GUEST_DO_QUIT;
    case GUEST_RUNNING:
    case GUEST_PAUSED:
    case GUEST_SHUTTING: return GUEST_DO_LOOK;
    case GUEST_STARTING: return GUEST_DO_CONT;
    default: return 0;
    }
}

static unsigned
qmp_lost(struct guest_machine *machine)
{
    machine->qmp = false;
    /* While it starts nothing else can come of it; QEMU_ENDED follows. */
    return machine->qemu && is(machine, BIT(LAUNCHING) | BIT(STOPPING)) ? GUEST_DO_KILL : 0;
}

static unsigned
cont_failed(struct guest_machine *machine, uint64_t now_ms)
{
    switch (machine->state) {
    case GUEST_STARTING:
        machine->wanted = GUEST_WANT_STOPPED;
        return end_qemu(machine, now_ms);
    case GUEST_PAUSED:
        if (!machine->paused_by)
            machine->paused_by = GUEST_PAUSED_ERROR;
        return GUEST_DO_SAVE;
    case GUEST_INCOMING:
        machine->cont_failed = true; /* migrate/ waits for this, and decides */
        return 0;
    default:
        return 0;
    }
}

/* In ADOPTING, when both QEMU and the record have been heard. */
static unsigned
adopt(struct guest_machine *machine, uint64_t now_ms)
{
    if (!machine->record_known || machine->looked == GUEST_EV_TICK)
        return 0;
    machine->held = true;
    machine->powered_off = machine->looked == GUEST_EV_LOOK_OFF;
    if (machine->adopt_stop || machine->powered_off) {
        machine->wanted = GUEST_WANT_STOPPED;
        return end_qemu(machine, now_ms);
    }
    switch (machine->looked) {
    case GUEST_EV_LOOK_PAUSED:
        if (!machine->ran && !machine->paused_by) /* it was being started */
            return move(machine, GUEST_STARTING, now_ms) | GUEST_DO_CONT;
        machine->paused_by = (machine->paused_by & (GUEST_PAUSED_ADMIN | GUEST_PAUSED_STORAGE)) | machine->look_reasons;
        if (!machine->paused_by)
            machine->paused_by = GUEST_PAUSED_OTHER;
        return move(machine, GUEST_PAUSED, now_ms);
    default:
        machine->ran = true;
        machine->paused_by &= GUEST_PAUSED_ADMIN;
        if (machine->wanted == GUEST_WANT_STOPPED || machine->reboot)
            return move(machine, GUEST_SHUTTING, now_ms) | GUEST_DO_POWERDOWN;
        return move(machine, GUEST_RUNNING, now_ms) | (machine->paused_by ? GUEST_DO_PAUSE : 0);
    }
}

static unsigned
looked(struct guest_machine *machine, enum guest_event event, uint64_t now_ms)
{
    if (!machine->qemu)
        return 0;
    if (machine->state == GUEST_ADOPTING) {
        machine->looked = event;
        return adopt(machine, now_ms);
    }
    if (!is(machine, BIT(RUNNING) | BIT(PAUSED) | BIT(SHUTTING)))
        return 0;
    if (event == GUEST_EV_LOOK_OFF)
        return powered_off(machine, now_ms);
    if (event == GUEST_EV_LOOK_PAUSED) {
        machine->paused_by |= machine->look_reasons;
        if (!machine->paused_by)
            machine->paused_by = GUEST_PAUSED_OTHER;
        return machine->state == GUEST_RUNNING ? move(machine, GUEST_PAUSED, now_ms) : GUEST_DO_SAVE;
    }
    if (machine->state == GUEST_PAUSED && !(machine->paused_by & GUEST_PAUSED_ADMIN)) {
        machine->paused_by = 0;
        return move(machine, GUEST_RUNNING, now_ms);
    }
    return machine->paused_by & GUEST_PAUSED_ADMIN ? GUEST_DO_PAUSE : 0;
}

static unsigned
record_read(struct guest_machine *machine, bool ours, uint64_t now_ms)
{
    if (machine->state != GUEST_ADOPTING)
        return 0;
    if (ours) {
        machine->record_known = machine->held = true;
        if (machine->qemu)
            return adopt(machine, now_ms);
        return machine->wanted == GUEST_WANT_RUNNING ? died(machine, now_ms) : give_up(machine, now_ms);
    }
    machine->held = false;
    return machine->qemu ? move(machine, GUEST_STOPPING, now_ms) | GUEST_DO_KILL : give_up(machine, now_ms);
}

static unsigned
outcome(struct guest_machine *machine, enum guest_event event, uint64_t now_ms)
{
    switch (event) {
    case GUEST_EV_TAKEN:
        if (machine->state != GUEST_TAKING)
            return 0;
        machine->held = true;
        return machine->wanted == GUEST_WANT_RUNNING ? launch(machine, now_ms) : give_back(machine, now_ms);
    case GUEST_EV_TAKE_FAILED:
        machine->wanted = GUEST_WANT_STOPPED;
        return machine->state == GUEST_TAKING ? move(machine, GUEST_STOPPED, now_ms) : 0;
    case GUEST_EV_TAKE_UNKNOWN: /* it may be ours: giving it back makes it certain that it is not */
        if (machine->state != GUEST_TAKING)
            return 0;
        machine->held = true;
        machine->wanted = GUEST_WANT_STOPPED;
        return give_back(machine, now_ms);
    case GUEST_EV_LAUNCH_FAILED: return launch_failed(machine, now_ms);
    case GUEST_EV_QMP_READY: return machine->qemu ? qmp_ready(machine, now_ms) : 0;
    case GUEST_EV_QMP_LOST: return qmp_lost(machine);
    case GUEST_EV_CONT_FAILED: return cont_failed(machine, now_ms);
    case GUEST_EV_RELEASED:
        if (machine->state != GUEST_RELEASING)
            return 0;
        machine->held = false;
        return move(machine, machine->too_often ? GUEST_CRASHED : GUEST_STOPPED, now_ms);
    case GUEST_EV_RELEASE_FAILED:
        machine->retry_ms = now_ms + GUEST_RELEASE_RETRY_MS;
        return 0;
    case GUEST_EV_RECORD_OURS:
    case GUEST_EV_RECORD_THEIRS: return record_read(machine, event == GUEST_EV_RECORD_OURS, now_ms);
    default: return looked(machine, event, now_ms);
    }
}

/* --- what QEMU tells ---------------------------------------------------------------------------------------------- */

static unsigned
cpus_stopped(struct guest_machine *machine, uint64_t now_ms)
{
    if (!is(machine, BIT(STARTING) | BIT(RUNNING) | BIT(PAUSED) | BIT(SHUTTING)))
        return 0;
    if (machine->state == GUEST_STARTING && machine->reset_by_ms)
        return 0; /* it belongs to the power-off of a reboot */
    machine->paused_by |= machine->pending_reasons;
    machine->pending_reasons = 0;
    if (is(machine, BIT(PAUSED) | BIT(SHUTTING)))
        return GUEST_DO_SAVE;
    if (!machine->paused_by)
        machine->paused_by = GUEST_PAUSED_OTHER;
    return move(machine, GUEST_PAUSED, now_ms);
}

static unsigned
cpus_run(struct guest_machine *machine, uint64_t now_ms)
{
    switch (machine->state) {
    case GUEST_STARTING:
        machine->ran = true;
        return move(machine, GUEST_RUNNING, now_ms);
    case GUEST_INCOMING:
        if (!machine->held) /* nobody here let it run: it must not */
            return move(machine, GUEST_STOPPING, now_ms) | GUEST_DO_KILL;
        machine->ran = true;
        return move(machine, GUEST_RUNNING, now_ms) | GUEST_DO_LOOK;
    case GUEST_PAUSED:
        if (machine->paused_by & GUEST_PAUSED_ADMIN)
            return GUEST_DO_PAUSE;
        machine->paused_by = 0;
        machine->ran = true;
        return move(machine, GUEST_RUNNING, now_ms);
    case GUEST_SHUTTING:
        machine->paused_by = 0;
        return 0;
    default:
        return 0;
    }
}

static unsigned
qemu_ended(struct guest_machine *machine, uint64_t now_ms)
{
    machine->qemu = machine->qmp = false;
    switch (machine->state) {
    case GUEST_STOPPING:
        if (machine->cold && machine->held)
            return launch(machine, now_ms) | GUEST_DO_CLEAN;
        return give_back(machine, now_ms) | GUEST_DO_CLEAN;
    case GUEST_LAUNCHING:
    case GUEST_STARTING:
        return machine->ran ? died(machine, now_ms) : give_up(machine, now_ms);
    case GUEST_RUNNING:
    case GUEST_PAUSED: return died(machine, now_ms);
    case GUEST_SHUTTING: /* it was to end anyway, unless it was to come again */
        return machine->reboot ? died(machine, now_ms) : give_up(machine, now_ms);
    case GUEST_INCOMING:
        return machine->held ? died(machine, now_ms) : give_up(machine, now_ms);
    case GUEST_ADOPTING: return GUEST_DO_READ_RECORD;
    default: return GUEST_DO_SAVE; /* MIGRATING: migrate/ decides */
    }
}

static unsigned
told(struct guest_machine *machine, enum guest_event event, uint64_t now_ms)
{
    if (!machine->qemu)
        return 0;
    switch (event) {
    case GUEST_EV_CPUS_STOPPED: return cpus_stopped(machine, now_ms);
    case GUEST_EV_CPUS_RUN: return cpus_run(machine, now_ms);
    case GUEST_EV_WAS_RESET:
        machine->reset_by_ms = 0;
        return 0;
    case GUEST_EV_NO_SPACE:
    case GUEST_EV_IO_ERROR:
        machine->pending_reasons |= event == GUEST_EV_NO_SPACE ? GUEST_PAUSED_SPACE : GUEST_PAUSED_ERROR;
        return 0;
    case GUEST_EV_POWERED_OFF:
        if (machine->state == GUEST_ADOPTING)
            return looked(machine, GUEST_EV_LOOK_OFF, now_ms);
        machine->powered_off |= machine->state == GUEST_MIGRATING;
        return is(machine, BIT(STARTING) | BIT(RUNNING) | BIT(PAUSED) | BIT(SHUTTING)) ? powered_off(machine, now_ms) : 0;
    default:
        assert(event == GUEST_EV_QEMU_ENDED);
        return qemu_ended(machine, now_ms);
    }
}

/* --- time --------------------------------------------------------------------------------------------------------- */

static unsigned
tick_paused(struct guest_machine *machine, uint64_t now_ms)
{
    if (!machine->paused_by || machine->paused_by & (GUEST_PAUSED_ADMIN | GUEST_PAUSED_OTHER))
        return 0;
    uint64_t after_error = machine->refused_briefly ? GUEST_RETRY_SOON_MS : GUEST_RETRY_ERROR_MS;
    uint64_t every = machine->paused_by & GUEST_PAUSED_ERROR ? after_error : GUEST_RETRY_SPACE_MS;
    if (!machine->retry_ms)
        machine->retry_ms = now_ms + every;
    if (now_ms < machine->retry_ms)
        return 0;
    machine->retry_ms = now_ms + every;
    return GUEST_DO_CONT;
}

static unsigned
tick_shutting(struct guest_machine *machine, uint64_t now_ms)
{
    if (now_ms - machine->entered_ms < machine->shutdown_ms)
        return tick_paused(machine, now_ms);
    if (machine->force)
        return end_qemu(machine, now_ms);
    machine->timed_out = true;
    machine->reboot = false;
    machine->wanted = GUEST_WANT_RUNNING;
    return settle(machine, now_ms);
}

static unsigned
tick(struct guest_machine *machine, uint64_t now_ms)
{
    uint64_t here_ms = now_ms - machine->entered_ms;
    unsigned connect = machine->qemu && !machine->qmp ? GUEST_DO_CONNECT : 0;
    if (machine->reset_by_ms && now_ms >= machine->reset_by_ms) {
        machine->reset_by_ms = 0;
        machine->reset_unconfirmed = true;
    }
    switch (machine->state) {
    case GUEST_LAUNCHING: return here_ms >= GUEST_LAUNCH_MS + machine->memory_ms ? GUEST_DO_KILL : 0;
    case GUEST_STARTING: return here_ms >= GUEST_START_MS + machine->memory_ms ? end_qemu(machine, now_ms) : connect;
    case GUEST_SHUTTING: return tick_shutting(machine, now_ms) | connect;
    case GUEST_STOPPING: return here_ms >= GUEST_QUIT_MS + machine->memory_ms ? GUEST_DO_KILL : 0;
    case GUEST_PAUSED: return tick_paused(machine, now_ms) | connect;
    case GUEST_RUNNING: return connect;
    case GUEST_ADOPTING: return connect | (machine->record_known ? 0 : GUEST_DO_READ_RECORD);
    case GUEST_RELEASING:
        if (!machine->retry_ms || now_ms < machine->retry_ms)
            return 0;
        machine->retry_ms = 0;
        return GUEST_DO_RELEASE;
    default: return machine->state == GUEST_MIGRATING || machine->state == GUEST_INCOMING ? connect : 0;
    }
}

/* --- whole -------------------------------------------------------------------------------------------------------- */

struct guest_step
guest_machine_step(struct guest_machine *machine, enum guest_event event, uint64_t now_ms)
{
    struct guest_step step = { 0, 0 };
    if (machine->suspended && (event == GUEST_EV_RESUME || event == GUEST_EV_MIGRATE_BEGIN))
        return (struct guest_step){ 0, -EBUSY };
    if (event <= GUEST_EV_SPACE_BACK)
        step = wish(machine, event, now_ms);
    else if (event <= GUEST_EV_MIGRATE_MOVED)
        step = migration(machine, event, now_ms);
    else if (event <= GUEST_EV_RECORD_THEIRS)
        step.actions = outcome(machine, event, now_ms);
    else if (event <= GUEST_EV_QEMU_ENDED)
        step.actions = told(machine, event, now_ms);
    else if (event == GUEST_EV_TICK)
        step.actions = tick(machine, now_ms);
    step.actions = guest_machine_outage(machine, event, step.actions, now_ms);
    check(machine);
    return step;
}

struct guest_step
guest_machine_adopt(struct guest_machine *machine, const struct guest_machine *saved, bool qemu, uint64_t now_ms)
{
    *machine = *saved;
    machine->qemu = qemu;
    machine->qmp = machine->record_known = machine->adopt_stop = false;
    machine->looked = GUEST_EV_TICK;
    machine->entered_ms = now_ms;
    machine->retry_ms = 0;
    memset(machine->crashes_ms, 0, sizeof machine->crashes_ms);
    if (machine->crashes > 0) {
        /* When they were is not known any more (the clock may be another one): as if just now. */
        machine->crashes = machine->crashes > GUEST_RESTARTS_MAX ? GUEST_RESTARTS_MAX : machine->crashes;
        for (unsigned i = 0; i < GUEST_RESTARTS_MAX; i++)
            machine->crashes_ms[i] = now_ms;
    }
    struct guest_step step = { GUEST_DO_SAVE, 0 };
    /* One that had just come, and whose QEMU has ended since, is as one that ran here. */
    bool came = saved->state == GUEST_INCOMING && saved->held && !qemu;
    switch (came ? GUEST_RUNNING : saved->state) {
    case GUEST_STOPPED:
    case GUEST_CRASHED:
        machine->held = machine->qemu = false;
        return (struct guest_step){ qemu ? GUEST_DO_KILL | GUEST_DO_CLEAN : GUEST_DO_CLEAN, 0 };
    case GUEST_INCOMING:
    case GUEST_MIGRATING:
        /* migrate/ finds out from the record; QEMU is reached again meanwhile. */
        step.actions |= qemu ? GUEST_DO_CONNECT : 0;
        if (!qemu && saved->state == GUEST_INCOMING && !saved->held)
            step.actions |= give_up(machine, now_ms);
        return step;
    case GUEST_STOPPING:
    case GUEST_RELEASING:
    case GUEST_TAKING:
        machine->wanted = GUEST_WANT_STOPPED;
        machine->adopt_stop = true;
        __attribute__((fallthrough));
    default:
        machine->state = GUEST_ADOPTING;
        step.actions |= GUEST_DO_READ_RECORD | (qemu ? GUEST_DO_CONNECT : 0);
        return step;
    }
}
