/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repairs a guest's silent data corruption (hypervisor/files/guest_changed.h) while it runs:
 *
 *      findings -> blocks that fail their checksum -> copies -> the snapshot, in place -> findings
 *
 * A copy is trusted only for a block that has the stored checksum.  repair.c knows the copies.
 */
#ifndef BOTELLA_BACKUP_WORKER_MEND_H
#define BOTELLA_BACKUP_WORKER_MEND_H

#include "backup/worker/job.h"
#include "base/sums.h"

struct mend;

/* What a copy is asked for. */
struct mend_block {
    const char *file;
    uint64_t offset;
    uint32_t sum;
};

struct mend_copy {
    const char *name; /* for people */
    /* Reads SUMS_BLOCK_BYTES, or as many as the file has, into 'to', which is zeroed.  Returns 0,
     * -ENOENT if it lacks the block, or another error with job->why, which ends its turn. */
    int (*read)(void *arg, const struct mend_block *block, uint8_t *to);
    void *arg;
};

struct mend_outcome {
    uint64_t repaired_bytes;
    uint64_t damaged_bytes;   /* that are left */
    uint64_t rewritten_bytes; /* of those: the guest has since written beside or over the damage */
    bool has_finding;
    bool has_corrupt_backups; /* they were made between the damage and its repair */
};

/* Finds the damaged blocks of the guest 'name' on 'volume'.  Close it also after an error. */
int mend_open(struct backup_job *job, const struct volume_ref *volume, const char *name,
              struct mend **ret_mend) BOT_CHECK_RESULT;
/* In lower case. */
const char *mend_guest_uuid(const struct mend *mend);
/* Whether no copy could help any more. */
bool mend_is_done(const struct mend *mend);
/* Repairs what 'copy' has, and reports that as progress. */
int mend_from(struct mend *mend, const struct mend_copy *copy) BOT_CHECK_RESULT;
/* Ends the findings that are seen to be repaired. */
int mend_finish(struct mend *mend, struct mend_outcome *ret_outcome) BOT_CHECK_RESULT;
void mend_close(struct mend *mend);

/* A copy's read() for a file on a volume.  Returns as that does, but without a message. */
int mend_read_file(const char *path, uint64_t offset, uint8_t *to) BOT_CHECK_RESULT;

#endif
