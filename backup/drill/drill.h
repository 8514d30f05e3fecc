/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A *drill*: trials (trial.h) of many guests, one turn (turns.h) after the other, each on a host
 * that could recover them.  This worker only directs it; a worker on that host runs the trial.
 */
#ifndef BOTELLA_BACKUP_DRILL_DRILL_H
#define BOTELLA_BACKUP_DRILL_DRILL_H

#include "backup/worker/job.h"

backup_handler drill_run;
/* The same with 'args' (borrowed) in place of the job's own. */
int drill_perform(struct backup_job *job, const json_t *args) BOT_CHECK_RESULT;
/* Removes the proof and the alarm of a replica that is gone, or exempt. */
void drill_forget_replica(struct backup_job *job, const char *uuid);

#endif
