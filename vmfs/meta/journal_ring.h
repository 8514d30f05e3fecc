/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Writing to a journal and its twin.  An 'extent' is the byte offset of either.  All writes are
 * durable on return, and those to the two extents travel together.
 */
#ifndef BOTELLA_VMFS_META_JOURNAL_RING_H
#define BOTELLA_VMFS_META_JOURNAL_RING_H

#include "vmfs/meta/journal_format.h"

/* Writes the encoded 'commit' to the journal, and to the twin that it names. */
int journal_ring_write(struct lun_queue *queue, const struct journal_place *place,
                       const struct journal_commit *commit, uint8_t *data) BOT_CHECK_RESULT;
/* Lets their anchors name 'commit', which must be durable. */
int journal_ring_anchor(struct lun_queue *queue, const struct journal_place *place,
                        const struct journal_commit *commit) BOT_CHECK_RESULT;

/* Writes filler in place of an anchor: this extent has no commits. */
int journal_ring_clear_anchor(struct lun_queue *queue, uint64_t extent) BOT_CHECK_RESULT;
/* Writes 'bytes' of filler into one ring, from 'position' on. */
int journal_ring_fill(struct lun_queue *queue, const struct journal_place *place, uint64_t extent,
                      uint64_t position, uint64_t bytes) BOT_CHECK_RESULT;
/* Whether 'error' of a write may mean a full pool, which not every array tells from a fault. */
bool journal_ring_is_refused(int error);

/* Whether an anchor of this journal, of any generation, says that the ring was filled. */
int journal_ring_is_filled(struct lun_queue *queue, const struct journal_place *place,
                           uint64_t extent, bool *ret_filled) BOT_CHECK_RESULT;

/* Whether 'data', from byte 'twin', is the anchor of this journal's twin in this generation. */
bool journal_ring_is_twin(const struct journal_place *place, uint64_t twin, const uint8_t *data);
/* Gives 'twin', which a commit names, if it has that anchor, and else 0.  Only then may it be
 * written to. */
int journal_ring_confirm_twin(struct lun_queue *queue, const struct journal_place *place,
                              uint64_t twin, uint64_t *ret_twin) BOT_CHECK_RESULT;

#endif
