/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Making a volume: a pure plan first (what the superblock will say), then the writing.
 *
 * What is written does not depend on the size of the LUN: the fixed part (8 MiB), the first two clusters of group 0 with the
 * root directory, the heads of a group for each slot, and the last MiB.  All other groups are begun when they are first used.
 */
#ifndef BOTELLA_VMFS_VOLUME_MKFS_H
#define BOTELLA_VMFS_VOLUME_MKFS_H

#include "lock/timeouts.h"
#include "vmfs/core.h"

struct vmfs_mkfs_options {
    char label[VMFS_LABEL_MAX + 1];     /* may be empty */
    char zone[VMFS_LABEL_MAX + 1];      /* may be empty: of no zone */
    uint32_t cluster_bytes;             /* a power of two from 16 KiB to 256 KiB; 0: 64 KiB */
    bool partial_cow;                   /* format/partial.h */
    bool no_wide_epochs;                /* otherwise partial_cow includes them */
    bool no_fast_cow;                   /* otherwise wide epochs include it */
    bool mirror;                        /* format/mirror.h */
    bool no_full_mirror;                /* otherwise the mirror includes it */
    bool no_gpt;                        /* gpt.h */
    unsigned slots;                     /* 1 to 64; 0: 16 */
    enum lock_op_kind lockop;           /* 0: what the verdict says */
    enum lock_fence_kind fence;         /* 0: what the verdict says */
    enum lock_profile profile;
    uint32_t lease_ms;                  /* 0: the profile's */
    uint64_t size_bytes;                /* of the volume; 0: all of the LUN */
    uint8_t uuid[16];                   /* zero: a random one */
    bool uuid_may_be_reused;            /* an earlier volume on the LUN may have had it, so the blocks get a random 'made_as' */
};

/* What the LUN can do, as found by the probe or as it claims. */
struct vmfs_mkfs_verdict {
    bool probed;                        /* tried, not only claimed */
    bool one_host, aptpl;               /* as in struct lun_verdict */
    bool caw;                           /* COMPARE AND WRITE is there (probed: and atomic) */
    bool reserve6;
    uint8_t pr_type;                    /* enum lun_pr_type to use: 7 or 5; 0: persistent reservations cannot fence */
    bool registrations_end;             /* with their session: that is why they cannot */
    bool fence_needs_reset;
    bool xcopy;                         /* never merely claimed */
    uint32_t fence_wait_ms;
    uint32_t unmap_granule_bytes;
};

struct lun_verdict;
struct vmfs_mkfs_verdict vmfs_mkfs_probed(const struct lun_verdict *found);

/* Asks the LUN what it claims: '*ret_verdict' errs on the safe side (a fence does not trust the abort).  Changes nothing. */
int vmfs_mkfs_claims(struct lun *lun, struct lun_queue *queue, struct vmfs_mkfs_verdict *ret_verdict) BOT_CHECK_RESULT;

/*
 * Plans the volume: everything its superblock will say (sequence 0).  Pure but for random numbers (uuid, keys) and the time.
 * -EINVAL: an option is wrong; BOT_EREFUSED: the LUN cannot do what is asked for; -ENOSPC: too small.  'why' as in lun_open().
 */
int vmfs_mkfs_plan(const struct vmfs_mkfs_options *options, const struct lun_info *info,
                   const struct vmfs_mkfs_verdict *verdict, struct vmfs_super *ret_super, char *why, size_t why_size)
    BOT_CHECK_RESULT;

/* Gives an existing volume's '*super' the best methods of 'verdict', and keeps its timeouts.  Pure; errors as above. */
int vmfs_mkfs_replan_fencing(const struct lun_info *info, const struct vmfs_mkfs_verdict *verdict, struct vmfs_super *super, char *why,
                             size_t why_size) BOT_CHECK_RESULT;

/*
 * Writes the volume: what was there is wiped (the first 8 MiB, the last of the volume and of the LUN) and flushed, then come
 * the structures, then, when they are durable, the superblock's copies.  If it fails half-way there is no volume.
 * '*super' gets its sequence.
 */
int vmfs_mkfs_write(struct lun *lun, struct lun_queue *queue, struct vmfs_super *super) BOT_CHECK_RESULT;
/* The same, but leaves the blocks of claim.h alone. */
int vmfs_mkfs_write_claimed(struct lun *lun, struct lun_queue *queue, struct vmfs_super *super) BOT_CHECK_RESULT;

/* Chooses group_clusters so that there are at least four groups a slot where that is possible, each of at least 16 MiB
 * and of whole MiB, and little is left over.  Returns 0 if not even one fits. */
uint32_t vmfs_mkfs_group_clusters(uint64_t size_bytes, uint32_t cluster_shift, unsigned slots);

#endif
