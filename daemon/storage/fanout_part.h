/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A part of botellad whose tasks run on threads and give steps to the hosts (fanout.h). */
#ifndef BOTELLA_DAEMON_STORAGE_FANOUT_PART_H
#define BOTELLA_DAEMON_STORAGE_FANOUT_PART_H

#include "base/op.h"
#include "daemon/storage/fanout.h"

struct fanout_part {
    struct agent *agent;
    struct runner tasks; /* that this host leads */
    struct runner steps; /* that it carries out for a task, also for one of its own */
};

/* Its handler gets the part as its data. */
struct fanout_verb {
    const char *call;
    rpc_handler *handler;
    bool for_peers;
};

/* The hooks of an agent_part.  The part is a copy of 'model'; 'verbs' ends with an empty entry. */
int fanout_part_open(const struct fanout_part *model, const struct fanout_verb *verbs,
                     void **ret_self) BOT_CHECK_RESULT;
void fanout_part_close(void *self);

/* Runs the operation as a task, and reports "begun", which answers a caller with "no_wait". */
void fanout_part_start(struct fanout_part *part, struct op *op);

#endif
