/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of one part of botellad share: the glue (part_guests.c) and the files guests_*.c. */
#ifndef BOTELLA_DAEMON_GUESTS_GUESTS_PRIVATE_H
#define BOTELLA_DAEMON_GUESTS_GUESTS_PRIVATE_H

#include "daemon/local/guests.h"

#define SHOW_MS 10000

/* guests_down.c, for guest_host_ops: a wish for a guest that does not run here. */
void guests_not_running(void *guests, struct rpc_request *request, json_t *args);

/* The handlers of guest.migrate and host.evacuate; and their end, after migrations and volumes have stopped. */
void guests_on_migrate(struct rpc_request *request, json_t *args, void *guests);
void guests_on_evacuate(struct rpc_request *request, json_t *args, void *guests);
void guests_close_moves(struct guests *guests);
void guests_close_evacuation(struct guests *guests);
/* Returns false if it has failed, and has answered 'request'. */
bool guests_begin_maintenance(struct guests *guests, struct rpc_request *request, bool is_for_task);

/* Enters the maintenance that was ordered while this host was down, and removes the orders that are carried out. */
void guests_follow_orders(struct guests *guests);

/* Adds what people and other hosts may ask about guests, their moves and failover. */
int guests_add_verbs(struct guests *guests) BOT_CHECK_RESULT;

/* Returns "io-error" or "space" if storage has paused the guest, else NULL. */
const char *guests_pause_cause(const struct guest *guest);

/* Adds guests, migrations, failover and what is wrong with them to `botella status`. */
void guests_add_status(void *guests, json_t *status);

#endif
