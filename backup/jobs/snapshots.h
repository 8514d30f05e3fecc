/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The run of a job with snapshot=disks or memory, in botella-backup. */
#ifndef BOTELLA_BACKUP_JOBS_SNAPSHOTS_H
#define BOTELLA_BACKUP_JOBS_SNAPSHOTS_H

#include "backup/worker/job.h"

/* Takes a snapshot of each guest, and applies "keep" to the snapshots that this job has taken of
 * it.  Sets "guests", "ok" and "failed" of job->op.result, as a backup does. */
int job_take_snapshots(struct backup_job *job) BOT_CHECK_RESULT;

#endif
