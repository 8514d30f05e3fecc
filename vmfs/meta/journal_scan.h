/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finding the end of a journal, and going through its commits. */
#ifndef BOTELLA_VMFS_META_JOURNAL_SCAN_H
#define BOTELLA_VMFS_META_JOURNAL_SCAN_H

#include "vmfs/meta/journal_format.h"

struct journal_end {
    bool empty;                     /* there is no commit of this generation */
    struct journal_commit commit;   /* the last one */
    uint64_t next_position;         /* after it */
    uint64_t last_lsn;
};

/* What was read of a ring that nobody writes to, so that no part of it is read twice, and commits that follow each other are read together: a
 * read takes as long as its way to the array and back.  All zero at first; in the end for journal_window_free(). */
struct journal_window {
    uint8_t **chunks;
    unsigned count;
    bool forgives;                  /* set by the caller: a block that the array has lost is one that holds no commit, not an error */
};

void journal_window_free(struct journal_window *window);

/* Finds the last whole commit of the generation in 'place': from the anchor on, else by looking at every block of the ring.
 * Changes nothing.  'window' may be NULL.  -ENOMEM, I/O. */
int journal_scan_end(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, struct journal_end *ret_end)
    BOT_CHECK_RESULT;

/* Follows the chain from 'end', which is not empty, to the last whole commit.  I/O. */
int journal_scan_on(struct lun_queue *queue, const struct journal_place *place, struct journal_end *end) BOT_CHECK_RESULT;

/* Reads and checks the commit at 'position' into the malloc'ed '*ret_stream' (the caller's), from 'window' if it is there.  Errors of
 * decoding when there is no whole commit of this journal. */
int journal_scan_commit(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window, uint64_t position,
                        struct journal_commit *ret_commit, uint8_t **ret_stream) BOT_CHECK_RESULT;
/* Whether there are commits beyond 'end' and what may be torn there: as one is begun when the one before is durable, a block
 * between them was damaged later, and what they hold is lost.  Looks at 'bytes' from the end on; JOURNAL_COMMIT_MAX bytes are
 * enough to find the next one, UINT64_MAX reads all. */
int journal_scan_beyond(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window,
                        const struct journal_end *end, uint64_t bytes, bool *ret_more) BOT_CHECK_RESULT;

#endif
