/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds the blocks of a mounted volume that have no mirror, and gives them one.  They were made
 * before the volume had a mirror, by release 0.6.0, or while all areas were full.
 *
 * For each group whose summary lacks VMFS_SUMMARY_MIRRORED:
 *
 *      1. each chunk gets a slot, under the group's lock; its later items name that slot
 *      2. each item in use is changed to name it, under its file's lock
 *      3. the summary gets the flag
 *
 * Every host does this, because only the host of a running guest can change that guest's blocks.
 * Each step is repeatable, so nothing is stored but the flag.
 */
#ifndef BOTELLA_VMFS_FSCK_GAPS_H
#define BOTELLA_VMFS_FSCK_GAPS_H

#include "vmfs/core.h"

struct vmfs_gaps;

/* All zero: every block has its mirror. */
struct vmfs_gaps_count {
    uint64_t blocks;    /* in use, and without a mirror */
    uint64_t starved;   /* those of them for which no area has room */
    uint64_t unchecked; /* groups that may have more */
};

int vmfs_gaps_open(struct vmfs_volume *vol, struct vmfs_gaps **ret_gaps) BOT_CHECK_RESULT;
/* Accepts NULL. */
void vmfs_gaps_close(struct vmfs_gaps *gaps);

/*
 * Works on the groups that are due at 'now_ms', for about two seconds; '*ret_more' says whether
 * some are left.  It only counts until all hosts know full-mirror, and on a read-only mount.
 * One thread at a time.
 */
int vmfs_gaps_step(struct vmfs_gaps *gaps, uint64_t now_ms, bool *ret_more) BOT_CHECK_RESULT;

/* These are for any thread, and do no I/O.  After vmfs_gaps_stop(), a step ends soon. */
struct vmfs_gaps_count vmfs_gaps_count(struct vmfs_gaps *gaps);
void vmfs_gaps_stop(struct vmfs_gaps *gaps);

#endif
