/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for looking into running guests. */
#include "daemon/parts.h"

#include "daemon/calls/calls.h"
#include "daemon/local/guests.h"
#include "daemon/monitor/private.h"
#include "hypervisor/monitor/guest_agent.h"

#include <errno.h>
#include <string.h>

static struct guest_host *
guest_host(const struct agent *agent)
{
    const struct guests *guests = agent->guests;
    return guests ? guests->host : NULL;
}

void
monitor_release(struct monitor *monitor)
{
    if (--monitor->references == 0)
        free(monitor);
}

static void
close_part(void *self)
{
    struct monitor *monitor = self;
    monitor->closed = true;
    monitor_close_screenshots(monitor);
    monitor_close_tops(monitor);
    monitor_release(monitor);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct monitor *monitor = malloc(sizeof *monitor);
    if (!monitor)
        return -ENOMEM;
    *monitor = (struct monitor){ .agent = agent, .host = guest_host(agent), .references = 1 };

    int error = rpc_verbs_add(agent->verbs, "guest.screenshot", monitor_on_screenshot, monitor);
    if (!error)
        error = calls_add_merged(agent->calls, "guest.top", monitor_on_top, monitor,
                                 monitor_merge_tops);
    if (error) {
        close_part(monitor);
        return error;
    }

    *ret_self = monitor;
    return 0;
}

struct walk {
    const struct agent *agent;
    json_t *status;
};

static void
add_alarm(void *arg, struct guest *guest)
{
    const struct walk *walk = arg;
    if (guest_thaw_is_overdue(guest))
        alarm_raise(walk->status, ALARM_GUEST_FROZEN, guests_subject(walk->agent, guest));
}

static void
on_status(void *self, json_t *status)
{
    const struct monitor *monitor = self;
    if (monitor->host)
        guest_host_each(monitor->host, add_alarm,
                        &(struct walk){ .agent = monitor->agent, .status = status });
}

const struct agent_part part_monitor = {
    .name = "monitor",
    .open = open_part,
    .close = close_part,
    .status = on_status,
};
