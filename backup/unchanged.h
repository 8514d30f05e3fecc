/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps damage on the LUN out of a new point.  A backup reads data that the guest has not written:
 * whole blocks for a compaction, a repair or a full backup, and the rest of each block that was
 * written in part.  The checksums of the parent's snapshot (base/sums.h) tell whether that data is
 * still right.  If it is not, or has no checksum, the parent's copy decides sector by sector.
 *
 * What cannot be read of the snapshots or their checksums fails the backup.
 *
 * A corrupt block without a good copy gets the sum SUMS_DAMAGED.  Later points inherit that with
 * the block, until the guest overwrites all of it or an administrator accepts it.
 */
#ifndef BOTELLA_BACKUP_UNCHANGED_H
#define BOTELLA_BACKUP_UNCHANGED_H

#include "backup/reader.h"
#include "backup/writer.h"

/* The parent's version of the page in progress. */
struct backup_former {
    const struct backup_store *store;
    const struct backup_survey *survey;
    const struct backup_point *point;
    struct backup_reader *reader; /* NULL: the page cannot be read */
    uint64_t size;                /* of the parent's file; 0: there is none */
    struct backup_source *source;
    struct sums_page sums;
};

/* Adjacent blocks of that page, as they were read from the source. */
struct backup_run {
    uint64_t offset;
    uint32_t size;
    uint8_t *raw;
};

/* Says that 'base' of the source cannot be read.  Returns 'error', or -ESTALE if it has gone. */
int backup_base_failed(const struct backup_source *source, const struct backup_base *base,
                       int error, struct target_error *why);

/* Completes former->sums: a block that the parent's 'page' (may be NULL) lacks is zeros. */
void backup_unchanged_expect(struct backup_former *former, const struct backup_page *page);

/* Returns a bit for each block of 'run' that the checksums do not clear.  'scratch' has the size of
 * the run.  For any thread. */
uint32_t backup_unchanged_screen(const struct backup_former *former, const struct backup_run *run,
                                 uint8_t *scratch);

/* Gives each damaged sector of the 'suspects' the bytes of its copy, and notes it in the source.
 * Sets the 'sums' of the run's blocks to those of the right data, as far as that is known. */
int backup_unchanged_settle(const struct backup_former *former, const struct backup_run *run,
                            uint32_t suspects, uint32_t *sums,
                            struct target_error *why) BOT_CHECK_RESULT;

/* A page of the new point, once all its blocks are stored. */
struct backup_outcome {
    uint64_t offset;
    const bool *is_fresh;            /* by block: it was read, not inherited */
    const struct sums_page *witness; /* the sums of source->witness */
    struct sums_page *sums;
};

/* The parent knows nothing of what was written after it, or if there is none.  This gives
 * SUMS_DAMAGED to the blocks that the witness shows to be corrupt, and SUMS_DOUBTED to new ones in
 * the range of known damage that nothing clears.  -ESTALE: a snapshot has gone. */
int backup_unchanged_witness(const struct backup_former *former, const struct backup_outcome *page,
                             struct target_error *why) BOT_CHECK_RESULT;

#endif
