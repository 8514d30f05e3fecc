/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Selects guests for a command: has the volumes read again, then takes the step of select.h. */
#ifndef BOTELLA_DAEMON_INVENTORY_SELECTION_H
#define BOTELLA_DAEMON_INVENTORY_SELECTION_H

#include "daemon/agent.h"

/* Answers with the result of select_guests().  If that has "more", a selector { more } with its
 * value gets the next guests.  'selector' is borrowed. */
void selection_answer(struct inventory *inventory, struct rpc_request *request, json_t *selector);

/* The handler of the peer call inventory.reread {volume}; its 'data' is the inventory. */
void selection_on_reread(struct rpc_request *request, json_t *args, void *data);

#endif
