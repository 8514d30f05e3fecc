/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The dispatcher: the one way from a caller to a handler.
 *
 *      socket, other hosts -> validate -> route -> authorize -> run -> publish -> audit -> answer
 *                             api/args.h  route.h  access/       |     inventory   audit.c
 *                                                                +- agent->verbs, as a task if long
 *                                                                +- the dispatcher of another host
 *                                                                `- all hosts (gather.h)
 *
 * What each step does with a call is in the verb table (api/verb.h).  A handler gets validated
 * arguments with names resolved, and a request whose peer is the original caller, on whichever host
 * that is.  It never relays.
 *
 * The handler of a task may send progress {"begun": {...}}, which answers a caller with "no_wait".
 * Its rpc_request_on_gone() hook is called when the task is cancelled, not when the caller leaves.
 */
#ifndef BOTELLA_DAEMON_DISPATCH_DISPATCH_H
#define BOTELLA_DAEMON_DISPATCH_DISPATCH_H

#include "base/rpc.h"

struct agent;
struct dispatcher;

/* Adds the calls of the verb table to agent->client_verbs and agent->peer_verbs. */
int dispatch_open(struct agent *agent, struct dispatcher **ret_dispatcher) BOT_CHECK_RESULT;
/* Continues or fails the tasks that an earlier botellad left.  After the parts have opened. */
void dispatch_resume(struct dispatcher *dispatcher);
/* Runs no more handlers, and leaves running tasks to the next botellad.  Both accept NULL. */
void dispatch_stop(struct dispatcher *dispatcher);
void dispatch_close(struct dispatcher *dispatcher);

/* Adds what is wrong with the audit log to the alarms of a status. */
void dispatch_add_alarms(const struct dispatcher *dispatcher, json_t *status);

#endif
