/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The logbooks: one block per slot, for what must be stored without a lock, a journal or free space
 * (docs/reference/format.md).  Only the slot's host writes it, or whoever recovers that host.
 *
 *      doubts      guest data that may be wrong, until a host has put a note into each folder
 *      visits      a counter for each host that has had the slot, which dates the LUN
 */
#ifndef BOTELLA_VMFS_FORMAT_LOGBOOK_H
#define BOTELLA_VMFS_FORMAT_LOGBOOK_H

#include "vmfs/core.h"

#define VMFS_LOGBOOK_OFFSET (VMFS_SUPER1_OFFSET + VMFS_MIB / 4)
#define VMFS_LOGBOOK_VISITS 32
#define VMFS_LOGBOOK_DOUBTS 64

enum vmfs_doubt_cause : uint8_t {
    VMFS_DOUBT_JOURNAL = 1, /* commits of a dead host are lost */
    VMFS_DOUBT_REPAIR,      /* fsck has found destroyed metadata */
    VMFS_DOUBT_OVERWRITTEN, /* a host has */
    VMFS_DOUBT_REVERT,
    VMFS_DOUBT_CAUSES_END,
};

struct vmfs_doubt {
    enum vmfs_doubt_cause cause;
    uint64_t inode;          /* a guest's folder, or a file in it; 0: every guest */
    uint64_t offset, length; /* in that file; a length of 0 is up to its end */
    uint64_t serial;         /* set when it is added: ns since 1970, but ascending in a logbook */
};

struct vmfs_visit {
    uint8_t host[16];
    uint64_t count;
};

struct vmfs_logbook {
    bool has_gap; /* visits may be missing, as the block was damaged or full */
    uint64_t era; /* grows with each revert that a host reports */
    unsigned visit_count, doubt_count;
    struct vmfs_visit visits[VMFS_LOGBOOK_VISITS]; /* the latest first */
    struct vmfs_doubt doubts[VMFS_LOGBOOK_DOUBTS]; /* the oldest first */
    uint64_t settled[VMFS_SLOTS_MAX]; /* by slot: doubts up to this serial have their notes */
};

/* All logbooks of a volume, and the maxima of what each repeats. */
struct vmfs_logbooks {
    unsigned count;
    struct vmfs_logbook of[VMFS_SLOTS_MAX];
    bool is_blank[VMFS_SLOTS_MAX]; /* it was never written, or was wiped */
    bool has_gap;
    uint64_t era;
    uint64_t settled[VMFS_SLOTS_MAX];
};

/* Adds 'doubts' to the logbook of 'slot', durably.  Those that do not fit become doubts about every
 * guest.  Repeating it is harmless. */
int vmfs_logbook_add(struct lun_queue *queue, const struct vmfs_super *super, unsigned slot,
                     const struct vmfs_doubt *doubts, size_t count) BOT_CHECK_RESULT;

/* A damaged or unreadable logbook is an empty one with a gap.  Free '*ret_books'. */
int vmfs_logbooks_read(struct lun_queue *queue, const struct vmfs_super *super,
                       struct vmfs_logbooks **ret_books) BOT_CHECK_RESULT;
/* Writes that of 'slot' durably, with the maxima of 'books' and without its settled doubts. */
int vmfs_logbooks_write(struct lun_queue *queue, const struct vmfs_super *super,
                        struct vmfs_logbooks *books, unsigned slot) BOT_CHECK_RESULT;

/* These change or read 'books' only. */
void vmfs_logbooks_add(struct vmfs_logbooks *books, unsigned slot, const struct vmfs_doubt *doubts,
                       size_t count, uint64_t now_ns);
void vmfs_logbooks_visit(struct vmfs_logbooks *books, unsigned slot, struct vmfs_visit visit);
/* Returns the count of 'host' in that slot, or 0. */
uint64_t vmfs_logbooks_visits(const struct vmfs_logbooks *books, unsigned slot,
                              const uint8_t host[16]);

void vmfs_logbook_encode(const struct vmfs_super *super, unsigned slot,
                         const struct vmfs_logbook *book, uint8_t ret_block[VMFS_BLOCK_BYTES]);
/* Errors: BOT_EMAGIC (also for that of another volume or slot), BOT_ECHECKSUM, BOT_ECORRUPT. */
int vmfs_logbook_decode(const struct vmfs_super *super, unsigned slot,
                        const uint8_t block[VMFS_BLOCK_BYTES],
                        struct vmfs_logbook *ret_book) BOT_CHECK_RESULT;

#endif
