/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks botellad which guests a selector means; daemon/state/select.h has the formats. */
#ifndef BOTELLA_BACKUP_WORKER_SELECT_H
#define BOTELLA_BACKUP_WORKER_SELECT_H

#include "backup/worker/job.h"

/* 'selector' is borrowed.  '*ret_selection' is { guests, deleted, matched }. */
int backup_select(struct backup_job *job, json_t *selector,
                  json_t **ret_selection) BOT_CHECK_RESULT;
/* Returns 0, or why a selected item could not be evaluated, with job->why. */
int backup_selected_error(struct backup_job *job, const json_t *item) BOT_CHECK_RESULT;

/* Adds the selection's guests that are at other sites to "away" of the job's result. */
void backup_note_away(struct backup_job *job, const json_t *selection);

#endif
