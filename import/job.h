/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The call that botella-convert is working on: its progress, its cancellation and its answer. */
#ifndef BOTELLA_IMPORT_JOB_H
#define BOTELLA_IMPORT_JOB_H

#include "base/op.h"
#include "import/machine.h"
#include "import/why.h"

struct job {
    struct op op;
    char step[160];
    uint64_t step_bytes, reported_ms;
    struct why why;
};

/* Returns 0, or -ECANCELED with job->why. */
int job_check(struct job *job) BOT_CHECK_RESULT;
/* Begins a step of 'bytes' (0: unknown). */
void job_step(struct job *job, uint64_t bytes, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void job_progress(struct job *job, double percent);

#endif
