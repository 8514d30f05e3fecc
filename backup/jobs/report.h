/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The report of a job's run, for the terminal, the log and the e-mail.
 *
 * An outcome is a RUN of ledger.h with: job, target, guests (as backup.run has them), and
 * hooks: { "pre-hook" or "post-hook": its output }.
 */
#ifndef BOTELLA_BACKUP_JOBS_REPORT_H
#define BOTELLA_BACKUP_JOBS_REPORT_H

#include <jansson.h>
#include <stdio.h>

void report_subject(const json_t *outcome, char *to, size_t size);
void report_write(FILE *out, const json_t *outcome);
/* Returns the same text, to be freed; NULL without memory. */
char *report_text(const json_t *outcome);
/* Returns "Backup", "Snapshot" or "Drill". */
const char *report_kind(const json_t *outcome);

#endif
