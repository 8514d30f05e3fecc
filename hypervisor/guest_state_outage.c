/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A guest's machine while one of its volumes is suspended: the CPUs are stopped, nothing lets them
 * run, and no deadline passes.  Afterwards the guest continues unless it is paused for another
 * reason.
 *
 * QEMU answers `stop` only when its disk requests have completed, which may be after the outage.
 * So GUEST_PAUSED_STORAGE stays set, and `cont` is repeated, until QEMU says that the CPUs run.
 */
#include "hypervisor/guest_outage.h"
#include "hypervisor/guest_state.h"

static bool
has_cpus(const struct guest_machine *machine)
{
    switch (machine->state) {
    case GUEST_STARTING:
    case GUEST_RUNNING:
    case GUEST_PAUSED:
    case GUEST_SHUTTING:
    case GUEST_MIGRATING:
        return machine->qemu;
    case GUEST_INCOMING:
        return machine->held;
    default:
        return false;
    }
}

/* Whether the CPUs may be running after 'event', without a `stop` being under way. */
static bool
may_run(const struct guest_machine *machine, enum guest_event event)
{
    if (machine->state == GUEST_PAUSED || machine->state == GUEST_INCOMING)
        return false;
    return event == GUEST_EV_VOLUME_SUSPENDED || event == GUEST_EV_CPUS_RUN ||
           event == GUEST_EV_LOOK_RUNNING || event == GUEST_EV_QMP_READY ||
           event == GUEST_EV_RECORD_OURS;
}

/* Returns 'actions' so changed that the CPUs stop, and stay stopped. */
static unsigned
hold(struct guest_machine *machine, enum guest_event event, unsigned actions)
{
    bool stop = may_run(machine, event);
    if ((stop || actions & GUEST_DO_CONT) && !(machine->paused_by & GUEST_PAUSED_STORAGE)) {
        machine->paused_by |= GUEST_PAUSED_STORAGE;
        actions |= GUEST_DO_SAVE;
    }

    actions &= ~(unsigned)GUEST_DO_CONT;
    if (stop && machine->qmp)
        actions |= GUEST_DO_PAUSE;
    return actions;
}

/* Returns the further actions that end the pause once the outage is over. */
static unsigned
release(struct guest_machine *machine, enum guest_event event)
{
    if (event == GUEST_EV_CPUS_RUN || machine->paused_by & GUEST_PAUSED_ADMIN) {
        machine->paused_by &= ~(unsigned)GUEST_PAUSED_STORAGE;
        return GUEST_DO_SAVE;
    }

    bool due = event == GUEST_EV_VOLUME_RESUMED || event == GUEST_EV_TICK;
    return due && machine->qmp && machine->state != GUEST_MIGRATING ? GUEST_DO_CONT : 0;
}

unsigned
guest_machine_outage(struct guest_machine *machine, enum guest_event event, unsigned actions,
                     uint64_t now_ms)
{
    /* Deadlines count from 'entered_ms', so none passes while it keeps up with the clock. */
    if (machine->suspended && machine->state != GUEST_STOPPING)
        machine->entered_ms = now_ms;
    if (event == GUEST_EV_VOLUME_SUSPENDED)
        machine->suspended = true;
    if (event == GUEST_EV_VOLUME_RESUMED || event == GUEST_EV_VOLUME_LOST)
        machine->suspended = false;

    if (!has_cpus(machine))
        return actions;
    if (machine->suspended)
        return hold(machine, event, actions);
    if (machine->paused_by & GUEST_PAUSED_STORAGE)
        actions |= release(machine, event);
    return actions;
}

void
guest_machine_postpone(struct guest_machine *machine, uint64_t by_ms, uint64_t now_ms)
{
    enum guest_state state = machine->state;
    uint64_t later_ms = machine->entered_ms + by_ms;
    if (state == GUEST_LAUNCHING || state == GUEST_STARTING || state == GUEST_STOPPING)
        machine->entered_ms = later_ms < now_ms ? later_ms : now_ms;
}
