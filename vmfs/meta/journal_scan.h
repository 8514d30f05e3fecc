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
    uint64_t anchored;              /* behind the first block of the commit that the anchor names; 0: there is no anchor */
    bool has_gap;                   /* the last commit was not reached from the anchor */
    uint64_t twin;                  /* set by the caller: it reads the twin at this byte offset, not the journal itself */
    bool has_lost_blocks;           /* the array has lost some; they are read as zeros */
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

/* Whether 'error' of journal_scan_commit() means that no whole commit stands there. */
bool journal_scan_is_missing(int error);

/* What stands behind the last commit, by how much it proves. */
enum journal_behind {
    JOURNAL_BEHIND_UNKNOWN,         /* anything, in a ring that was never written there */
    JOURNAL_BEHIND_BEGUN,           /* a commit that is torn, or was damaged later */
    JOURNAL_BEHIND_DAMAGE,
    JOURNAL_BEHIND_UNTOUCHED,       /* filler, or what an earlier turn has left */
};

/* Judges the first block behind 'end' by 'data'; NULL: the array has lost it. */
enum journal_behind journal_judge_behind(const struct journal_place *place, const struct journal_end *end, const uint8_t *data);
/* The same from the LUN; of a commit that was begun, with all its blocks. */
int journal_scan_behind(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window,
                        const struct journal_end *end, enum journal_behind *ret_behind) BOT_CHECK_RESULT;

/* Finds the last whole commit, also beyond damage.  '*ret_durable': the ring shows that all before this position was durable once,
 * as a commit is begun only then. */
int journal_scan_last(struct lun_queue *queue, const struct journal_place *place, struct journal_window *window,
                      struct journal_end *ret_end, uint64_t *ret_durable) BOT_CHECK_RESULT;

#endif
