/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a backup finds out about data that it does not store anew: damage at the target
 * (backup/read_back.h), and data that has changed on the LUN (backup/unchanged.h).
 *
 * 'report' is the guest's, as in capture.h.  'directory' is the guest's folder on its volume.
 */
#ifndef BOTELLA_BACKUP_WORKER_HEALTH_H
#define BOTELLA_BACKUP_WORKER_HEALTH_H

#include "backup/worker/job.h"
#include "backup/writer.h"

/* Reads this run's share of the packs of 'survey' back, and reports the points that are damaged. */
int health_read_back(struct backup_job *job, struct backup_store *store,
                     struct backup_survey *survey, json_t *report) BOT_CHECK_RESULT;
/* Notes in the guest's folder where its 'sources' differ from their former copy, and reports it. */
int health_note_differences(struct backup_job *job, const struct volume_ref *volume,
                            const char *directory, const struct backup_source *sources,
                            unsigned count, json_t *report) BOT_CHECK_RESULT;
/* Whether the rules of retention may be applied to the guest's points.  If not, it sets job->why.
 */
bool health_allows_pruning(struct backup_job *job, const char *directory, const char *guest);
/* The same for a guest as guest.list shows it, whose volume this host may lack. */
bool health_allows_pruning_of(struct backup_job *job, const json_t *guest);

/* backup.accept */
backup_handler backup_accept;

/* Gives the guest that is restored into 'directory' a finding for the corrupt data of its point. */
int health_mark_restored(struct backup_job *job, const struct backup_point *point,
                         const char *directory) BOT_CHECK_RESULT;
/* Refuses to restore a flagged point that was not asked for by its name. */
int health_check_choice(struct backup_job *job, const struct backup_point *point) BOT_CHECK_RESULT;

#endif
