/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A run of a job, in the worker process:
 *
 *      claim (if scheduled) -> pre-hook -> backup.run of botellad -> post-hook -> e-mail -> log
 *
 * The call job.work has {job, settings, logs (a directory), run (a RUN of ledger.h)}, and its
 * result is an outcome of report.h.  Without "run" it only tests the target and the e-mail.
 */
#ifndef BOTELLA_BACKUP_JOBS_WORK_H
#define BOTELLA_BACKUP_JOBS_WORK_H

#include "backup/worker/job.h"

backup_handler job_work;
/* target.test */
backup_handler job_test_target;

/* Writes and reads a file on the target of a job, from this host only. */
int job_try_target(struct backup_job *job, const json_t *settings) BOT_CHECK_RESULT;

#endif
