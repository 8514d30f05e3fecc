/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What restore --salvage needs besides extraction: a definition, and the report of the losses. */
#ifndef BOTELLA_BACKUP_WORKER_SALVAGE_H
#define BOTELLA_BACKUP_WORKER_SALVAGE_H

#include "backup/worker/job.h"

/* For a point whose guest.conf is lost: returns that of another point, or else a minimal one, and
 * says which in 'warnings'.  The caller frees '*ret_text'. */
int salvage_definition(struct backup_store *store, struct backup_point *point, json_t *warnings,
                       char **ret_text, struct target_error *why) BOT_CHECK_RESULT;
/* Puts point->lost into the result, which is incomplete if anything is lost.  A map that is too
 * long for that goes into a file in the folder of 'guest'. */
void salvage_report(struct backup_job *job, const struct backup_point *point,
                    const struct volume_ref *volume, const char *guest);

#endif
