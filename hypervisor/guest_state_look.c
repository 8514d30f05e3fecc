/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A guest's machine seen from outside: has it come to where somebody waits for it, and everything's names. */
#include "hypervisor/guest_state.h"

#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const char *const state_names[] = {
    [GUEST_STOPPED] = "stopped", [GUEST_TAKING] = "taking", [GUEST_LAUNCHING] = "launching",
    [GUEST_STARTING] = "starting", [GUEST_RUNNING] = "running", [GUEST_PAUSED] = "paused",
    [GUEST_SHUTTING] = "shutting-down", [GUEST_STOPPING] = "stopping", [GUEST_RELEASING] = "releasing",
    [GUEST_INCOMING] = "incoming", [GUEST_MIGRATING] = "migrating", [GUEST_ADOPTING] = "adopting",
    [GUEST_CRASHED] = "crashed",
};

void
guest_machine_init(struct guest_machine *machine, uint32_t shutdown_ms, uint64_t now_ms)
{
    *machine = (struct guest_machine){ .state = GUEST_STOPPED, .shutdown_ms = shutdown_ms, .entered_ms = now_ms, .looked = GUEST_EV_TICK };
}

bool
guest_machine_is_leftover(const struct guest_machine *machine)
{
    return machine->state == GUEST_STOPPING && !machine->held && machine->wanted == GUEST_WANT_STOPPED;
}

static bool
is_down(const struct guest_machine *machine)
{
    return machine->state == GUEST_STOPPED || machine->state == GUEST_CRASHED;
}

static bool
is_up(const struct guest_machine *machine)
{
    return machine->state == GUEST_RUNNING || machine->state == GUEST_PAUSED;
}

static int
runs(const struct guest_machine *machine)
{
    if (machine->state == GUEST_INCOMING && machine->cont_failed)
        return BOT_EQEMU;
    if (machine->state == GUEST_PAUSED && !machine->paused_by)
        return 0; /* it was told to go on, and has not answered yet */
    if (is_down(machine))
        return machine->state == GUEST_CRASHED ? BOT_EQEMU : -ECANCELED;
    return is_up(machine) && machine->ran;
}

static int
is_stopped(const struct guest_machine *machine)
{
    if (is_up(machine) && machine->timed_out)
        return -ETIMEDOUT;
    if (is_up(machine) && machine->wanted == GUEST_WANT_RUNNING)
        return -ECANCELED;
    return is_down(machine);
}

static int
is_paused(const struct guest_machine *machine)
{
    if (is_down(machine))
        return BOT_ENOTRUNNING;
    if (!(machine->paused_by & GUEST_PAUSED_ADMIN))
        return -ECANCELED;
    return machine->state == GUEST_PAUSED;
}

static int
was_reset(const struct guest_machine *machine)
{
    if (is_down(machine))
        return machine->state == GUEST_CRASHED ? BOT_EQEMU : -ECANCELED;
    return machine->reset_unconfirmed ? BOT_EUNKNOWN : !machine->reset_by_ms;
}

int
guest_machine_goal(const struct guest_machine *machine, enum guest_goal goal)
{
    if (goal >= GUEST_GOAL_PAUSED && machine->state == GUEST_LAUNCHING)
        return BOT_EQEMU;

    switch (goal) {
    case GUEST_GOAL_INCOMING:
        return machine->state == GUEST_INCOMING ? machine->qmp : BOT_EQEMU;
    case GUEST_GOAL_STOPPED:
        return is_stopped(machine);
    case GUEST_GOAL_POWERED_OFF:
        return is_down(machine) && !machine->powered_off ? BOT_EQEMU : is_stopped(machine);
    case GUEST_GOAL_PAUSED:
        return is_paused(machine);
    case GUEST_GOAL_RESET:
        return was_reset(machine);
    case GUEST_GOAL_REBOOTED:
        return is_up(machine) && machine->timed_out ? -ETIMEDOUT : runs(machine);
    default:
        return runs(machine);
    }
}

const char *
guest_state_name(enum guest_state state)
{
    return state_names[state];
}

int
guest_state_parse(const char *name, enum guest_state *ret_state)
{
    for (unsigned state = 0; state < ARRAY_SIZE(state_names); state++)
        if (!strcmp(state_names[state], name)) {
            *ret_state = (enum guest_state)state;
            return 0;
        }
    return -EINVAL;
}

const char *
guest_event_name(enum guest_event event)
{
    static const char *const names[] = {
#define X(name) #name,
        GUEST_EVENTS(X)
#undef X
    };
    return names[event];
}

const char *
guest_actions_text(unsigned actions, char *to, size_t size)
{
    static const char *const names[] = {
#define X(name, bit) [bit] = #name,
        GUEST_ACTIONS(X)
#undef X
    };
    size_t used = 0;
    *to = '\0';
    for (size_t bit = 0; bit < ARRAY_SIZE(names); bit++)
        if (actions & 1u << bit && used < size)
            used += (size_t)snprintf(to + used, size - used, "%s%s", used ? " " : "", names[bit]);
    return to;
}
