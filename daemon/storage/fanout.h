/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For the thread of a task (base/runner.h): gives steps to hosts, and calls verbs. */
#ifndef BOTELLA_DAEMON_STORAGE_FANOUT_H
#define BOTELLA_DAEMON_STORAGE_FANOUT_H

#include "daemon/agent.h"

/* Set the first four members, and zero the rest. */
struct fanout {
    struct agent *agent;
    struct rpc_request *request; /* of the task; verbs are called as its caller */
    const char *step_call;       /* in agent->verbs and agent->peer_verbs */
    uint64_t step_ms;            /* the time limit of a step on another host */

    struct run *run;
    json_t *calls;
    size_t unanswered;
    struct fanout_pending {
        struct fanout *fanout;
        json_t *call;
    } pending[ROSTER_HOSTS_MAX];
};

/* Makes all 'calls' at once, at most ROSTER_HOSTS_MAX, and waits.  Each is { host, args } for a
 * step, or { verb, args }, and gets "result", or "error" and "message".  It gets neither if
 * botellad is stopping. */
void fanout_call(struct fanout *fanout, json_t *calls);

/* A run_done that answers 'request' with the outcome. */
void fanout_answer(void *request, const struct rpc_answer *outcome);

#endif
