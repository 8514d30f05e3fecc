/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells a guest from copies of its folder, which have its UUID and would share its restore points.
 *
 * Each point records the folder that it was taken from.  Of several guests with one UUID, the first
 * of these rules that applies names the original:
 *
 *  1. its folder is that of a restore point;
 *  2. it alone has the name and volume of a restore point;
 *  3. it alone has run, as for a start;
 *  4. its folder is the oldest.
 */
#ifndef BOTELLA_BACKUP_WORKER_ORIGIN_H
#define BOTELLA_BACKUP_WORKER_ORIGIN_H

#include "backup/survey.h"
#include "backup/worker/job.h"

struct origin {
    struct backup_job *job;
    const char *guest, *uuid;
    const struct volume_ref *volume;
    const struct backup_survey *survey; /* of the guest's folder at the target */
    bool has_copies;                    /* set by origin_check() */
};

/* Fails with BOT_EREFUSED unless the guest is the original. */
int origin_check(struct origin *origin) BOT_CHECK_RESULT;
/* Adds "volume_uuid" and "source" to a new point's manifest. */
void origin_record(const struct origin *origin, json_t *manifest);
/* Adds to 'ids' the points from volumes that are not available: the original may still be there. */
int origin_unproven(const struct origin *origin, json_t *ids) BOT_CHECK_RESULT;
/* As backup_job_guests(), for a query: guests that share a UUID get their "source". */
int origin_guests(struct backup_job *job, json_t **ret_guests) BOT_CHECK_RESULT;

#endif
