/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Computes the checksums of a file in a new snapshot.  It reads only what an older one lacks. */
#ifndef BOTELLA_BACKUP_WORKER_SUMMER_H
#define BOTELLA_BACKUP_WORKER_SUMMER_H

#include "backup/bitmap.h"
#include "backup/worker/job.h"
#include "hypervisor/files/guest_sums.h"

struct summer {
    struct backup_job *job;
    const char *folder; /* of the files */
    FILE *out;
    uint64_t bytes_per_s;
    uint64_t due_ns, told_ms; /* start at 0 */

    /* Results. */
    uint64_t covered_bytes;
    struct byte_span damage; /* in the older snapshot of the last file */
};

struct summer_file {
    const char *name;
    const char *path;                    /* in the new snapshot */
    const struct guest_sums *base;       /* may be NULL */
    const struct backup_bitmap *changed; /* since then, with what was accepted */
};

/* Returns 0, or an error with job->why.  BOT_ECORRUPT: see summer->damage. */
int summer_add(struct summer *summer, const struct summer_file *file) BOT_CHECK_RESULT;

#endif
