/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs botella-login (access/login/login.h) for one password, without blocking the loop. */
#ifndef BOTELLA_DAEMON_ACCESS_CHECKER_H
#define BOTELLA_DAEMON_ACCESS_CHECKER_H

#include "base/process.h"
#include "daemon/agent.h"

struct checker {
    struct agent *agent;
    void (*done)(void *arg, const struct rpc_answer *answer);
    void *arg;
    /* Private. */
    struct process process;
    struct rpc_conn *conn;
    qb_loop_timer_handle timer;
    bool running;
    int error;
    char message[500];
    json_t *result;
};

/* Makes 'call' with 'args' (taken over).  If it returns 0, 'done' is called from the loop once the
 * process has ended; with BOT_EUNKNOWN if it has crashed or not answered in time. */
int checker_start(struct checker *checker, const char *call, json_t *args,
                  uint64_t timeout_ms) BOT_CHECK_RESULT;
/* Kills the process, if there is one.  'done' is not called. */
void checker_abort(struct checker *checker);

#endif
