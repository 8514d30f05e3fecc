/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of one part of botellad share: the glue (part_guests.c), calls (guests_calls.c), status (guests_status.c). */
#ifndef BOTELLA_DAEMON_GUESTS_PRIVATE_H
#define BOTELLA_DAEMON_GUESTS_PRIVATE_H

#include "daemon/agent.h"
#include "daemon/maintenance.h"

#include "hypervisor/guest.h"
#include "hypervisor/run_record_rpc.h"
#include "migrate/volumes.h"

#define SHOW_MS 10000

struct guests {
    struct agent *agent;
    struct guest_host *host;
    struct migrations *migrations;
    struct failover *failover;
    struct rejoin *rejoin;
    struct net_lease *net_lease;
    struct maintenance maintenance;
    struct run_record_rpc record;
};

/* Starts the guests of 'volume', which is mounted, that start by themselves; later if the host is in maintenance. */
void guests_autostart(struct guests *guests, struct volume *volume);

/* Calls 'verb' of another host's botellad; takes 'args'.  -ENOTCONN: there is no way to it. */
int guests_call_host(void *guests, const char *host, const char *verb, json_t *args, uint64_t timeout_ms,
                     const struct rpc_callback *callback) BOT_CHECK_RESULT;

#define GUESTS_RELAY_MS (24 * 3600 * 1000ull)    /* for what may take as long as it likes */

/* Finds out where 'guest' runs, and passes the call on to that host; answers it. */
void guests_pass_on(struct guests *guests, struct rpc_request *request, const char *guest, json_t *args);
/* Whether 'host', which the call names, is this one; else it is passed on, or answered with what hinders that. */
bool guests_are_asked(struct guests *guests, struct rpc_request *request, const char *host, json_t *args, uint64_t timeout_ms);
/* For guest_host_ops: a wish for a guest that does not run here. */
void guests_elsewhere(void *guests, struct rpc_request *request, json_t *args);

/* Adds what people and other hosts may ask about guests, their moves and failover. */
int guests_add_verbs(struct guests *guests) BOT_CHECK_RESULT;

/* Why 'guest' stands still though nobody has paused it; "" if that is not so. */
const char *guests_pause_reason(const struct guest *guest);

/* Adds guests, migrations, failover and what is wrong with them to `botella status`. */
void guests_add_status(void *guests, json_t *status);

#endif
