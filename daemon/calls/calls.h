/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The calls in progress on this host, as their handlers see them: who is calling, and with which
 * rights.  The dispatcher (daemon/dispatch/) owns this struct, and adds and removes the calls.
 */
#ifndef BOTELLA_DAEMON_CALLS_CALLS_H
#define BOTELLA_DAEMON_CALLS_CALLS_H

#include "daemon/calls/identity.h"
#include "daemon/calls/viewer.h"

#define CALLS_MERGES_MAX 48

struct call;

/* Merges the answers to a call with API_ROUTE_ALL.  'parts' maps the name of each host that has
 * answered to its result; 'unreachable' lists the others.  All are borrowed. */
typedef json_t *calls_merge(json_t *parts, json_t *unreachable, const json_t *args);

/* Gets each audit record of this host ('kind' is "audit"), and the summary of each task when it
 * begins and ends ("task").  'record' is borrowed. */
typedef void calls_observer(void *arg, const char *kind, json_t *record);

struct calls {
    struct agent *agent;
    struct call *first;
    struct call *current; /* whose handler is on the stack */
    struct call *cause;   /* of the event that is being raised, if its sender knows it */
    struct sessions sessions;
    struct {
        const char *call;
        calls_merge *merge;
    } merges[CALLS_MERGES_MAX];
    unsigned merge_count;
    calls_observer *observer;
    void *observer_arg;
    uint64_t yield_until_ms; /* see calls_yield() */
    bool changed;            /* by a call or task, since subscribers were last given a hint */
};

/* Returns the call whose handler has a request from 'caller', or NULL. */
struct call *calls_find(const struct calls *calls, const struct rpc_peer *caller);

/* Adds the handler of a call with API_ROUTE_ALL, which answers for this host only. */
int calls_add_merged(struct calls *calls, const char *call, rpc_handler *handler, void *data,
                     calls_merge *merge) BOT_CHECK_RESULT;

/* As agent_event(), for the handler that has 'request' (NULL: none) and is no longer on the stack.
 * The event names that call's user, also if another user's call is waiting for the same guest. */
void calls_event(struct calls *calls, const struct rpc_request *request, enum event_kind kind,
                 json_t *values);
void calls_event_of(struct calls *calls, struct call *call, enum event_kind kind, json_t *values);

/* Returns the user ("root@h1") whose call is changing 'guest' on this host (may be
 * NULL), or whose handler is running just now; NULL if there is none, or several are. */
const char *calls_actor(const struct calls *calls, const char *guest);
/* Returns the guest as it was when that call began (daemon/state/identity.h), or NULL. */
json_t *calls_subject(const struct calls *calls, const char *guest);

/* Adds 'changes' (base/changes.h; borrowed, may be NULL) to the audit record of that call. */
void calls_note_guest_changes(struct calls *calls, const char *guest, json_t *changes);
/* The same for the call that is changing a setting, unless it is in doubt which one that is. */
void calls_note_changes(struct calls *calls, json_t *changes);
void call_add_changes(struct call *call, json_t *changes);

/* For the handler of a verb with API_FILTERS.  'caller' is the peer of its unanswered request.
 * 'volume' may be NULL; 'guest' is a name or UUID. */
bool calls_sees_all(const struct calls *calls, const struct rpc_peer *caller);
bool calls_sees_guest(const struct calls *calls, const struct rpc_peer *caller, const char *volume,
                      const char *guest);
/* Returns the rights behind these answers; never NULL. */
const struct viewer *calls_viewer(const struct calls *calls, const struct rpc_peer *caller);
struct sessions *calls_sessions(struct calls *calls);
/* Ends a session against its user's will, and marks its calls on this host.  Returns as
 * sessions_end(). */
unsigned calls_revoke_session(struct calls *calls, const char *digest);

/* There is one observer; NULL removes it. */
void calls_observe(struct calls *calls, calls_observer *observer, void *arg);
/* Passes a record to the observer. */
void calls_notify(struct calls *calls, const char *kind, json_t *record);

/* A failover is in progress: users' guest lists are held back for a moment. */
void calls_yield(struct calls *calls);

#endif
