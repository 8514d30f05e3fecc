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

#endif
