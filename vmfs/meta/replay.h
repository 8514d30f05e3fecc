/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Replaying the journal of a slot: of a dead host (by who recovers it), of an earlier incarnation of our own, of a volume that
 * nobody has mounted (fsck). */
#ifndef BOTELLA_VMFS_META_REPLAY_H
#define BOTELLA_VMFS_META_REPLAY_H

#include "vmfs/core.h"

struct vmfs_replay_report {
    uint64_t commits, records;          /* read, from the tail on */
    uint64_t foreign;                   /* records left out: their lock is not the dead host's any more */
    uint64_t relics;                    /* records left out: lines of blocks that were home already */
    uint64_t blocks, written;           /* final images; of these not yet at home */
    bool is_incomplete;                 /* commits are lost in all copies, or may be */
};

/*
 * Brings home what the journal of 'slot' at info->journal_offset holds for info->generation, through 'queue' (writes allowed;
 * the slot's owner can write no more).  Reads lock records and STATEs from the LUN and applies a record only if its lock still
 * names (slot, generation) with the record's sequence.  Then flushes and writes a mark into the journal, so that replaying it
 * again does nothing, whatever is done to the blocks afterwards.
 *
 * Idempotent: may be interrupted anywhere and repeated, also by another host.
 * Errors: I/O; -ENOMEM; BOT_ECORRUPT (commits that are needed are damaged in all copies; a lock record is, and
 * its blocks do not tell (replay_tenure.h); or an image is not a valid block:
 * nothing has been written then); 'why' (may be NULL) gets a sentence.
 */
int vmfs_replay(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info,
                struct vmfs_replay_report *ret_report, char *why, size_t why_size) BOT_CHECK_RESULT;

/* How a replay deals with damage that it cannot undo. */
enum vmfs_replay_trust {
    VMFS_TRUST_END = 1,     /* the journal ends where it cannot be read on: what was done after that is lost */
    VMFS_TRUST_LOCKS = 2,   /* a lock whose record is damaged is the dead host's, with the last sequence that its journal names:
                             * if another host had it since, an old state of what that one made anew may come back */
    VMFS_CONTAIN_LOSS = 4,  /* with VMFS_TRUST_END: no repair follows, so the volume is made safe to use (replay_loss.h) */
};

/* The same, with 'trust' (enum vmfs_replay_trust, together by |). */
int vmfs_replay_trusting(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot, const struct lock_slot_info *info,
                         unsigned trust, struct vmfs_replay_report *ret_report, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Whether the journal holds anything to replay: '*ret_dirty'.  Changes nothing. */
int vmfs_replay_needed(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot,
                       const struct lock_slot_info *info, bool *ret_dirty) BOT_CHECK_RESULT;

#endif
