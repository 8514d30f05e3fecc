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

int
guest_machine_goal(const struct guest_machine *machine, enum guest_goal goal)
{
    bool down = machine->state == GUEST_STOPPED || machine->state == GUEST_CRASHED;
    bool up = machine->state == GUEST_RUNNING || machine->state == GUEST_PAUSED;
    switch (goal) {
    case GUEST_GOAL_RUNNING:
        if (up && machine->timed_out)
            return -ETIMEDOUT;
        if (machine->state == GUEST_INCOMING && machine->cont_failed)
            return BOT_EQEMU;
        if (machine->state == GUEST_PAUSED && !machine->paused_by)
            return 0;                   /* it was told to go on, and has not answered yet */
        return up && machine->ran ? 1 : down ? (machine->state == GUEST_CRASHED ? BOT_EQEMU : -ECANCELED) : 0;
    case GUEST_GOAL_STOPPED:
        if (up && machine->timed_out)
            return -ETIMEDOUT;
        return down ? 1 : up && machine->wanted == GUEST_WANT_RUNNING ? -ECANCELED : 0;
    case GUEST_GOAL_PAUSED:
        if (machine->state == GUEST_PAUSED && machine->paused_by & GUEST_PAUSED_ADMIN)
            return 1;
        return down ? BOT_ENOTRUNNING : machine->paused_by & GUEST_PAUSED_ADMIN ? 0 : -ECANCELED;
    default:
        if (machine->state == GUEST_INCOMING)
            return machine->qmp ? 1 : 0;
        return BOT_EQEMU;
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
