/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A call on its way through the dispatcher. */
#ifndef BOTELLA_DAEMON_DISPATCH_CALL_H
#define BOTELLA_DAEMON_DISPATCH_CALL_H

#include "daemon/dispatch/caller.h"
#include "daemon/dispatch/route.h"
#include "daemon/logfile.h"

struct call {
    struct call *next;
    struct dispatcher *dispatcher;
    const struct api_verb *verb;
    struct rpc_request *request; /* NULL: it is answered, or a task was resumed */
    json_t *args;
    struct rpc_peer caller;
    char actor[CALLER_TEXT_SIZE];
    char via[ROSTER_NAME_SIZE]; /* the host that has passed it on; "": none */
    unsigned hops;
    uint64_t began_ms;
    struct route route;
    bool running;              /* its handler, on this host */
    bool no_wait;              /* it is a task, and is answered as soon as that has begun */
    struct rpc_request *query; /* the handler's request while it runs, if nothing is changed */
    struct task *task;
    char task_id[96];
    /* The outcome. */
    int error;
    char message[1024];
    json_t *result;
};

/* audit.c: appends a record of 'call', which has ended on the host 'self', to 'file'. */
void audit_call(struct logfile *file, const struct call *call, const char *self);

/* shown.c: adds what the inventory knows to a result that describes a guest (API_SHOWS). */
void shown_complete(struct agent *agent, struct call *call);
/* Makes the cached guest the result of 'call', if there is one.  Returns whether there is. */
bool shown_from_cache(struct agent *agent, struct call *call);

#endif
