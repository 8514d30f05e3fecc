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
#include "daemon/dispatch/viewer.h"

struct agent;
struct dispatcher;
struct sessions;

/* Merges the answers to a call with API_ROUTE_ALL.  'parts' maps the name of each host that has
 * answered to its result; 'unreachable' lists the others.  All are borrowed. */
typedef json_t *dispatch_merge(json_t *parts, json_t *unreachable, const json_t *args);

/* Adds the calls of the verb table to agent->client_verbs and agent->peer_verbs. */
int dispatch_open(struct agent *agent, struct dispatcher **ret_dispatcher) BOT_CHECK_RESULT;
/* Continues or fails the tasks that an earlier botellad left.  After the parts have opened. */
void dispatch_resume(struct dispatcher *dispatcher);
/* Runs no more handlers, and leaves running tasks to the next botellad.  Both accept NULL. */
void dispatch_stop(struct dispatcher *dispatcher);
void dispatch_close(struct dispatcher *dispatcher);

/* Adds the handler of a call with API_ROUTE_ALL, which answers for this host only. */
int dispatch_add_merged(struct dispatcher *dispatcher, const char *call, rpc_handler *handler,
                        void *data, dispatch_merge *merge) BOT_CHECK_RESULT;

/* Returns the user ("root@h1") whose call is changing 'guest' on this host (may be
 * NULL), or whose handler is running just now; NULL if there is none. */
const char *dispatch_actor(const struct dispatcher *dispatcher, const char *guest);
/* Returns the guest as it was when that call began (daemon/inventory/identity.h), or NULL. */
json_t *dispatch_subject(const struct dispatcher *dispatcher, const char *guest);

/* For the handler of a verb with API_FILTERS.  'caller' is the peer of its unanswered request.
 * 'volume' may be NULL; 'guest' is a name or UUID. */
bool dispatch_sees_all(const struct dispatcher *dispatcher, const struct rpc_peer *caller);
bool dispatch_sees_guest(const struct dispatcher *dispatcher, const struct rpc_peer *caller,
                         const char *volume, const char *guest);
/* Returns the rights behind these answers; never NULL. */
const struct viewer *dispatch_viewer(const struct dispatcher *dispatcher,
                                     const struct rpc_peer *caller);
struct sessions *dispatch_sessions(struct dispatcher *dispatcher);

/* Gets each audit record of this host ('kind' is "audit"), and the summary of each task when it
 * begins and ends ("task").  'record' is borrowed.  There is one observer; NULL removes it. */
typedef void dispatch_observer(void *arg, const char *kind, json_t *record);
void dispatch_observe(struct dispatcher *dispatcher, dispatch_observer *observer, void *arg);
/* For daemon/tasks/: passes a record to the observer. */
void dispatch_notify(struct dispatcher *dispatcher, const char *kind, json_t *record);

/* Adds what is wrong with the audit log to the alarms of a status. */
void dispatch_add_alarms(const struct dispatcher *dispatcher, json_t *status);

/* A failover is in progress: users' guest lists are held back for a moment. */
void dispatch_yield(struct dispatcher *dispatcher);

/* Applies API_CHECK_DESTINATION to a host that the handler has chosen.  Returns 0 or -EACCES. */
int dispatch_check_destination(struct dispatcher *dispatcher, const struct rpc_peer *caller,
                               const char *host, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
