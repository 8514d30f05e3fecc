/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Short-lived programs for work that may hang or crash, such as SMTP and ODBC.  A program gets one
 * JSON object and returns one (base/helper_main.h).
 */
#ifndef BOTELLA_DAEMON_RUN_HELPER_H
#define BOTELLA_DAEMON_RUN_HELPER_H

#include "daemon/agent.h"

#define HELPERS_MAX 16

struct helpers {
    struct agent *agent;
    const char *program; /* its path in the build tree; it is installed in libexec */
    struct helper *first;
};

/* 'result' is borrowed.  If the program has failed or timed out, it is {"error": TEXT}. */
typedef void helper_done(void *data, json_t *result);

/* 'input' is taken over.  'done' is called exactly once, possibly before this returns. */
void helper_run(struct helpers *helpers, json_t *input, uint64_t timeout_ms, helper_done *done,
                void *data);
/* Kills the programs that are running, and calls their 'done'. */
void helpers_stop(struct helpers *helpers);

#endif
