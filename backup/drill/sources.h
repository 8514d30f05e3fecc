/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The trials (trial.h) of restore points and of running guests.  sites/rehearsal.c has the third
 * source, replicas. */
#ifndef BOTELLA_BACKUP_DRILL_SOURCES_H
#define BOTELLA_BACKUP_DRILL_SOURCES_H

#include "backup/worker/job.h"

#define DRILL_TIMEOUT "5min"

/* ---- from_backup.c ---- */

backup_handler drill_backup;
/* backup verify --boot: restores all of 'point' and boots it.  'report' gets "proof" and "boot". */
int drill_try_point(struct backup_job *job, struct backup_store *store, struct backup_point *point,
                    json_t *report) BOT_CHECK_RESULT;

/* ---- from_guest.c ---- */

backup_handler drill_failover;
/* The work of failover.rehearse.  Its argument "guests" is [{guest, guest_uuid, volume, host}], by
 * host. */
backup_handler drill_rehearse;

#endif
