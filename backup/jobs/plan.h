/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether a job is to start now: a pure step that every host takes on its own copy of the ledger.
 *
 * No quorum is needed, so a single surviving host still makes backups.  The first live host of a
 * job's candidates starts it.  Where hosts disagree about that, the claim at the target (claim.h)
 * lets one of them through.
 */
#ifndef BOTELLA_BACKUP_JOBS_PLAN_H
#define BOTELLA_BACKUP_JOBS_PLAN_H

#include "backup/jobs/ledger.h"

#define PLAN_ATTEMPTS_MAX 3 /* that may be interrupted; retries come on top */
#define PLAN_BACKOFF_FACTOR 5

struct job_plan {
    int64_t slot_ms; /* 0: nothing is to start */
    int attempt;     /* from 1 */
};

/* 'absent' maps each host that is not live to the milliseconds since it was; a run on a host that
 * has been absent for the job's takeover-delay counts as interrupted. */
bool plan_is_active(const json_t *job, const json_t *run, const json_t *absent);
/* Only the latest slot is made up for.  It waits while another run is active, and is repeated if
 * it was interrupted, or after a growing delay if guests were not backed up. */
struct job_plan plan_job(const json_t *job, const json_t *runs, const json_t *absent,
                         int64_t now_ms);
/* Returns the slot's first failed run (borrowed), or NULL.  A retry continues it. */
const json_t *plan_failed_run(const json_t *runs, int64_t slot_ms);

#endif
