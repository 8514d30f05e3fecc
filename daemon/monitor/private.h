/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of the part "monitor" share. */
#ifndef BOTELLA_DAEMON_MONITOR_PRIVATE_H
#define BOTELLA_DAEMON_MONITOR_PRIVATE_H

#include "daemon/agent.h"
#include "hypervisor/guest.h"

/* Calls that wait for QEMU end after the part has closed, so each holds a reference. */
struct monitor {
    struct agent *agent;
    struct guest_host *host;
    struct screenshot *screenshots; /* that are being fetched */
    struct top *tops;               /* between their two samples */
    unsigned references;
    bool closed;
};

void monitor_release(struct monitor *monitor);

/* monitor_screen.c */
void monitor_on_screenshot(struct rpc_request *request, json_t *args, void *monitor);
void monitor_close_screenshots(struct monitor *monitor);

/* monitor_top.c */
void monitor_on_top(struct rpc_request *request, json_t *args, void *monitor);
json_t *monitor_merge_tops(json_t *parts, json_t *unreachable, const json_t *args);
void monitor_close_tops(struct monitor *monitor);

#endif
