/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A call of a verb, from its arrival to its answer.  daemon/dispatch/ creates and drives it. */
#ifndef BOTELLA_DAEMON_CALLS_CALL_H
#define BOTELLA_DAEMON_CALLS_CALL_H

#include "access/secret.h"
#include "api/page.h"
#include "api/verb.h"
#include "daemon/calls/caller.h"
#include "daemon/calls/viewer.h"

/* Where a call runs. */
struct route {
    char host[ROSTER_NAME_SIZE]; /* "": this one */
    char guest[64], volume[37];  /* what the call is about, if that is known */
    bool is_placed;              /* the cluster has chosen the host, and may choose again */
};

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
    bool is_revoked;   /* its session, since the call has begun */
    bool is_withdrawn; /* its task was cancelled for that, or for its token */
    /* Of its API token, when the call began; "": none. */
    char token_digest[SECRET_DIGEST_SIZE];
    char id[37];                /* in the audit log; the same on each host that it is passed to */
    char via[ROSTER_NAME_SIZE]; /* the host that has passed it on; "": none */
    unsigned hops;
    uint64_t began_ms;
    bool yields; /* to a failover, until 'timer' */
    qb_loop_timer_handle timer;
    struct route route;
    json_t *subject;           /* the guest that it names (daemon/state/identity.h), or NULL */
    bool running;              /* its handler, on this host */
    bool no_wait;              /* it is a task, and is answered as soon as that has begun */
    struct rpc_request *query; /* the handler's request while it runs, if nothing is changed */
    json_t *checked;           /* the text of guest.conf on which its rights were decided */
    unsigned checks;
    unsigned placements; /* that the chosen host has refused */
    struct task *task;
    char task_id[96];
    char part_of[96]; /* the task with API_HAS_STEPS that has made the call; "": none */
    struct page page; /* that the caller wants of a list */
    uint64_t mark;    /* writer_mark() before its handler ran */
    void (*stored)(struct call *call);
    /* The outcome. */
    json_t *changes; /* for its audit record (base/changes.h), or NULL */
    bool denied;
    int error;
    char message[1024];
    json_t *result;
};

#endif
