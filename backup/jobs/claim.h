/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The claim on a scheduled run: the directory @jobs/NAME/SLOT.ATTEMPT at the target.  Hosts that
 * cannot reach each other still agree there on which of them runs it. */
#ifndef BOTELLA_BACKUP_JOBS_CLAIM_H
#define BOTELLA_BACKUP_JOBS_CLAIM_H

#include "backup/target/target.h"

/* Returns 0, -EEXIST if another host has the claim, or another error of target.h. */
int job_claim(struct target *target, const char *job, int64_t slot_ms, int attempt,
              struct target_error *why) BOT_CHECK_RESULT;

#endif
