/* SPDX-License-Identifier: GPL-2.0-or-later */
/* backup.repair: offers a guest's copies to mend.h, the nearest first. */
#ifndef BOTELLA_BACKUP_WORKER_REPAIR_H
#define BOTELLA_BACKUP_WORKER_REPAIR_H

#include "backup/worker/mend.h"

/* Offers the guest's replica at the site of 'pairing'.  It may narrow the job's volumes. */
typedef int repair_replica(struct backup_job *job, const json_t *pairing, struct mend *mend);

/* The context has the "targets" and "pairings" that may hold data of the guest's zone. */
int backup_repair(struct backup_job *job, repair_replica *from_replica) BOT_CHECK_RESULT;

#endif
