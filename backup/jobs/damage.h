/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a verification or listing of a target says about a job's last backups.  A pure step. */
#ifndef BOTELLA_BACKUP_JOBS_DAMAGE_H
#define BOTELLA_BACKUP_JOBS_DAMAGE_H

#include <jansson.h>
#include <stdbool.h>

/* 'good' is from ledger_good(), and 'points' from the result of backup.verify or backup.list of
 * 'target'.  Only a point that was 'verified' counts as repaired.  Returns { GUEST UUID: whether it
 * is damaged } for the guests of which that has changed. */
json_t *damage_news(const json_t *settings, const json_t *good, const char *target,
                    const json_t *points, bool verified);

#endif
