/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What is left of a journal that nobody writes to, in its two rings together.
 *
 * A commit is acknowledged when both rings have it, so either one will do for it.  The end is the
 * last whole commit of both.  Commits behind it are lost if
 *
 *  - a later commit, an anchor or the slot's BEAT shows that there was one; or
 *  - a ring is damaged there, and the other does not show that nothing was written there.
 */
#ifndef BOTELLA_VMFS_META_JOURNAL_SURVEY_H
#define BOTELLA_VMFS_META_JOURNAL_SURVEY_H

#include "vmfs/meta/journal_scan.h"

struct journal_survey {
    struct journal_end end;
    uint64_t durable; /* the journal has reached this position; not before 'end' */
    bool lacks_tail;  /* commits behind 'end' are lost, or may be */
    bool is_damaged;  /* the journal's own ring does not lead from its anchor to a plain end */
    uint64_t confirmed_twin; /* as journal_ring_confirm_twin() */

    struct lun_queue *queue;
    const struct journal_place *place;
    struct journal_window own, twin;
};

/* Changes nothing.  The survey must be freed also after an error: -ENOMEM, I/O. */
int journal_survey_take(struct lun_queue *queue, const struct vmfs_super *super,
                        const struct journal_place *place,
                        struct journal_survey *ret_survey) BOT_CHECK_RESULT;
void journal_survey_free(struct journal_survey *survey);

/* journal_scan_commit() from a ring in which the commit is whole. */
int journal_survey_read(struct journal_survey *survey, uint64_t position,
                        struct journal_commit *ret_commit, uint8_t **ret_stream) BOT_CHECK_RESULT;

/* The byte offset of the 'n'th place of 'group' at which a twin can begin; 0: it has fewer.  There
 * are few, so that a twin can be found when all that names it is destroyed. */
uint64_t journal_twin_place(const struct vmfs_super *super, uint64_t group, unsigned n);

/* Returns whether the search is over. */
typedef bool journal_twin_visitor(void *arg, uint64_t twin, const struct journal_anchor *anchor);
/* Visits the twins in the first 'groups' groups, also those of earlier lives. */
int journal_twins_find(struct lun_queue *queue, const struct vmfs_super *super, uint64_t groups,
                       journal_twin_visitor *visit, void *arg) BOT_CHECK_RESULT;

#endif
