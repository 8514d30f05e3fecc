/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for looking into running guests. */
#include "daemon/parts.h"

#include "daemon/dispatch/dispatch.h"
#include "daemon/guests/guests_private.h"
#include "daemon/monitor/monitor.h"
#include "hypervisor/monitor/guest_agent.h"

#include <errno.h>
#include <string.h>

static struct guest_host *
guest_host(const struct agent *agent)
{
    const struct guests *guests = agent_part_self(agent, &part_guests);
    return guests ? guests->host : NULL;
}

struct guest *
monitor_find_guest(const struct agent *agent, const char *name, const char *volume)
{
    struct guest_host *host = guest_host(agent);
    struct guest *guest = host && name ? guest_find(host, name) : NULL;
    if (!guest || guest_is_down(guest))
        return NULL;
    if (!volume)
        return guest;
    const struct volume *on = volumes_find(agent->volumes, volume);
    return on && !strcmp(on->mount_point, guest_volume(guest)) ? guest : NULL;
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
        error = dispatch_add_merged(agent->dispatcher, "guest.top", monitor_on_top, monitor,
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
        guest_host_each(monitor->host, add_alarm, &(struct walk){ monitor->agent, status });
}

const struct agent_part part_monitor = {
    .name = "monitor",
    .open = open_part,
    .close = close_part,
    .status = on_status,
};
