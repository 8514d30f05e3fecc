/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps this host's certificate valid, and its copy of the CA's.  The keys stay; only the dates
 * change.
 *
 *      this host --roster.renew {request}--> the host with the CA: {certificate, ca}
 *
 * The CA signs for the name and UUID in the caller's present certificate.
 */
#ifndef BOTELLA_DAEMON_OPERATIONS_CERTIFICATE_H
#define BOTELLA_DAEMON_OPERATIONS_CERTIFICATE_H

#include "daemon/agent.h"

struct certificate {
    struct agent *agent;
    char folder[HOST_PATH_SIZE + 16];
    time_t until;                /* of the one that expires first; 0: unknown */
    uint64_t next_try_ms;        /* of the automatic renewal */
    bool busy;                   /* the CA is being asked ... */
    struct rpc_request *request; /* ... for this call; NULL: automatically */
    char why[300];               /* the last renewal has failed */
};

int certificate_open(struct certificate *certificate, struct agent *agent) BOT_CHECK_RESULT;
/* Renews it if that is due, at most once an hour. */
void certificate_tick(struct certificate *certificate);
void certificate_add_alarm(const struct certificate *certificate, json_t *status);

#endif
