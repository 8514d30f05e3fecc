/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The superblock, beyond what core.h says: for mkfs, fsck, and tools that look at copies.
 */
#ifndef BOTELLA_VMFS_FORMAT_SUPER_H
#define BOTELLA_VMFS_FORMAT_SUPER_H

#include "lock/timeouts.h"
#include "vmfs/core.h"

#define VMFS_SUPER_COPIES 3
#define VMFS_JOURNAL_BYTES_MIN (1ull * VMFS_MIB)
#define VMFS_JOURNAL_BYTES_MAX (256ull * VMFS_MIB)

/* Byte offset of copy 'n' (0 to 2) of a volume of 'size_bytes'. */
uint64_t vmfs_super_offset(unsigned n, uint64_t size_bytes);
/* The same of the spare that a volume with a mirror has. */
uint64_t vmfs_super_spare_offset(const struct vmfs_super *super);

/* Gives 'mine', which is in use, the features that 'super' has gained.  An older 'super' changes nothing.  One call at a time. */
void vmfs_super_follow(struct vmfs_super *mine, const struct vmfs_super *super);

/* Checks the fields of a superblock against each other; header and checksum are vmfs_block_check()'s.  Returns 0, or
 * BOT_ECORRUPT with the name of the field in '*why'. */
int vmfs_super_fields_check(const struct vmfs_disk_super *disk, const char **why) BOT_CHECK_RESULT;

/* Writes 'super' as the copy at byte 'offset' into the VMFS_BLOCK_BYTES at 'to', sealed; and reads one that was checked. */
void vmfs_super_encode(const struct vmfs_super *super, uint64_t offset, void *to);
void vmfs_super_decode(const void *from, struct vmfs_super *ret_super);

/* What is known of each copy after vmfs_super_find(). */
struct vmfs_super_copy {
    uint64_t offset;                /* byte offset; 0: not known where it would be */
    int error;                      /* 0, or of reading or checking it */
    const char *why;                /* the field, when 'error' is of a check */
    uint64_t sequence;              /* when valid */
};

/*
 * Finds the copies on 'queue', a LUN of 'lun_bytes', and reads the best: of those with the uuid of the first valid one, that
 * with the highest sequence.  Does not judge whether LUN and volume fit: vmfs_super_judge() does.
 * 'ret_copies' may be NULL; it is filled in on errors too.
 */
int vmfs_super_find(struct lun_queue *queue, uint64_t lun_bytes, struct vmfs_super *ret_super,
                    struct vmfs_super_copy ret_copies[VMFS_SUPER_COPIES], char *why, size_t why_size) BOT_CHECK_RESULT;

/* Whether 'super' can be used on the LUN that 'info' describes; errors and arguments as of vmfs_super_read(). */
int vmfs_super_judge(const struct vmfs_super *super, const struct lun_info *info, bool *ret_read_only, char *why,
                     size_t why_size) BOT_CHECK_RESULT;

/* How a host that has opened 'lun' is fenced. */
struct lock_fencing vmfs_super_fencing(const struct vmfs_super *super, const struct lun *lun);

#endif
