/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of the part "drills" share.  The trials themselves run in workers
 * (backup/drill/trial.h); botellad keeps their proofs, and sees that they harm nothing. */
#ifndef BOTELLA_DAEMON_DRILLS_PRIVATE_H
#define BOTELLA_DAEMON_DRILLS_PRIVATE_H

#include "base/runner.h"
#include "daemon/agent.h"

struct drills {
    struct agent *agent;
    struct runner runner; /* for what reads or writes a file */
    json_t *alarms;       /* for alarm_add_all() */
    uint64_t judged_ms;   /* when they were computed */
    bool is_evicting;
    bool is_sweeping;
    uint64_t sweep_due_ms; /* even if no copy exists */
    json_t *attempts;      /* { "CALL UUID": when it may be made again for that leftover } */
    json_t *logged;        /* { NAME: true }: the copies whose logs are to go with them */
};

/* ---- part_drills.c ---- */

void drills_judge(struct drills *drills);
/* Calls 'verb' with 'args' (taken over) as botellad.  A failure is only logged. */
void drills_call(struct agent *agent, const char *verb, json_t *args);

/* ---- calls.c, report.c ---- */

int drills_add_verbs(struct drills *drills) BOT_CHECK_RESULT;
void drills_on_report(struct rpc_request *request, json_t *args, void *data);

/* ---- evict.c ---- */

/* Ends the trials on this host; 'format' completes "the trial was ended, as". */
void drills_evict(struct drills *drills, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Does that if this host needs what its copies use. */
void drills_check_host(struct drills *drills);

/* ---- sweep.c ---- */

/* Removes the copies and islands of trials that were killed. */
void drills_sweep(struct drills *drills, const struct inventory_table *table);

#endif
