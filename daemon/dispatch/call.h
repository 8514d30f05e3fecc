/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A call on its way through the dispatcher. */
#ifndef BOTELLA_DAEMON_DISPATCH_CALL_H
#define BOTELLA_DAEMON_DISPATCH_CALL_H

#include "access/keys.h"
#include "api/page.h"
#include "daemon/dispatch/caller.h"
#include "daemon/dispatch/identity.h"
#include "daemon/dispatch/route.h"
#include "daemon/dispatch/viewer.h"

struct tasks;

struct call {
    struct call *next;
    struct dispatcher *dispatcher;
    const struct api_verb *verb;
    struct rpc_request *request; /* NULL: it is answered, or a task was resumed */
    json_t *args;
    char refusal[400]; /* of an address in them; "": none */
    struct rpc_peer caller;
    char actor[CALLER_TEXT_SIZE];
    struct viewer viewer;
    char id[37];                /* in the audit log; the same on each host that it is passed to */
    char via[ROSTER_NAME_SIZE]; /* the host that has passed it on; "": none */
    unsigned hops;
    uint64_t began_ms;
    bool yields; /* to a failover, until 'timer' */
    qb_loop_timer_handle timer;
    struct route route;
    json_t *subject;           /* the guest that it names (daemon/inventory/identity.h), or NULL */
    bool running;              /* its handler, on this host */
    bool no_wait;              /* it is a task, and is answered as soon as that has begun */
    struct rpc_request *query; /* the handler's request while it runs, if nothing is changed */
    json_t *checked;           /* the text of guest.conf on which its rights were decided */
    unsigned checks;
    struct task *task;
    char task_id[96];
    struct page page; /* that the caller wants of a list */
    uint64_t mark;    /* writer_mark() before its handler ran */
    void (*stored)(struct call *call);
    /* The outcome. */
    bool denied;
    int error;
    char message[1024];
    json_t *result;
};

/* What its result lists: see enum api_items. */
static inline json_t *
call_items(const struct call *call)
{
    const char *key = call->verb->items.key;
    return key ? json_object_get(call->result, key) : call->result;
}

/* call.c: returns NULL without memory. */
struct call *call_new(const struct api_verb *verb, const struct rpc_peer *caller);
/* Sets call->args and call->refusal; see addresses_screen().  Returns false without memory. */
bool call_take_args(struct call *call, const json_t *args);
void call_keep_outcome(struct call *call, const struct rpc_answer *outcome);
void call_free(struct call *call, qb_loop_t *loop);

/* authorize.c: sets the caller's identity and rights.  'parent' is the call whose handler makes
 * this one, or NULL.  Returns 0, or BOT_EAUTH for an invalid token. */
int authorize_identify(struct call *call, struct agent *agent, const struct sessions *sessions,
                       const json_t *args, const struct call *parent) BOT_CHECK_RESULT;
/* Whether the caller has any role, or needs none; if not, the call is not even routed. */
bool authorize_is_possible(const struct call *call);
/* Decides on a call that has been routed; see access_decide().  'task' is the summary of the task
 * that it names, and 'definition' a result of definition_read(); both may be NULL. */
int authorize_call(struct call *call, const json_t *task, const json_t *definition,
                   char why[ACCESS_WHY_SIZE]) BOT_CHECK_RESULT;
/* Whether the call may bring its guest to 'host'; see access_decide_latch(). */
int authorize_destination(const struct call *call, const char *host,
                          char why[ACCESS_WHY_SIZE]) BOT_CHECK_RESULT;

/* caller.c: returns the arguments for the next host: the caller travels with them. */
json_t *caller_relay(const struct call *call);
/* Notes what such arguments say about the way that the call has come. */
void caller_note_relay(struct call *call, const struct rpc_peer *peer, const json_t *args);

/* filter.c: whether filter_result() may remove items. */
bool filter_hides(const struct call *call);
/* Removes what the caller may not see, and adds the caller's role to each guest. */
void filter_result(struct call *call);

/* names.c: sets call->subject, unless its UUID is known already. */
void names_identify(struct agent *agent, struct call *call);
/* Puts the guests' present names into a result that consists of events, tasks or other history. */
void names_update(struct agent *agent, struct call *call);

/* typos.c: adds "name_warnings" to the result of a call that this host has handled. */
void typos_warn(struct agent *agent, struct call *call);

/* durable.c: calls 'next' when what the handler has changed is on this host's disk.  If that fails,
 * so does the call. */
void durable_wait(struct call *call, void (*next)(struct call *call));
/* Sets call->task for a short call that has succeeded and is API_LISTED. */
void durable_list_as_task(struct call *call, struct tasks *tasks);
/* Answers the caller; a change only after its events, task and audit record are written. */
void durable_answer(struct call *call, bool is_recorded, const struct rpc_answer *outcome);

/* audit.c */
struct audit {
    char path[HOST_PATH_SIZE + 32];
    uint64_t paid_until_ms; /* for the rate limit on refusals */
    unsigned omitted;       /* refusals since the last record */
};

/* durable.c */
void durable_add_alarms(const struct agent *agent, const struct audit *audit, json_t *status);

/* Appends the record of 'call', which has ended on the host 'self', and returns it; NULL if the
 * call is not audited. */
json_t *audit_call(struct audit *audit, const struct call *call, const char *self);

/* shown.c: adds what the inventory knows to a result that describes a guest (API_SHOWS), and
 * warnings to any. */
void shown_complete(struct agent *agent, struct call *call);
/* Returns the answer to "no_wait", from what the handler has reported as "begun". */
json_t *shown_begun(const struct agent *agent, const struct call *call, json_t *begun);
/* A guest that was not known before the call, a new one say, is known by its description. */
void shown_learn_guest(struct agent *agent, struct call *call);
/* Turns the result into the page that the caller may see.  Returns false instead if the call must
 * run again, for older records. */
bool shown_to_caller(struct agent *agent, struct call *call);
/* Makes the cached guest the result of 'call', if there is one.  Returns whether there is. */
bool shown_from_cache(struct agent *agent, struct call *call);

#endif
