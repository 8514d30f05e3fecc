/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Shortens the records of a commit that is not written yet.  A commit counts whole or not at all,
 * so replay needs only the last state of each block in it.  No I/O.
 *
 *      before   A full | B lines | A lines | C full | A lines | B lines
 *      after             B lines           | C full | A full  | B lines
 *
 * A block that has a full image among its records keeps one record: its final image.  That stays at
 * the LSN of the block's last change.  The tail cannot pass it before the block is home, and has
 * passed it before a freed block is reused.  The result is an ordinary stream to every release.
 */
#ifndef BOTELLA_VMFS_META_JOURNAL_MERGE_H
#define BOTELLA_VMFS_META_JOURNAL_MERGE_H

#include "vmfs/meta/journal_private.h"

/* Fills in 'to', whose stream has room for that of 'from'.  Errors, which leave 'to' as it was:
 * -ENOMEM; BOT_ECORRUPT if 'from' is no valid stream. */
int journal_merge(const struct journal_fill *from, struct journal_fill *to) BOT_CHECK_RESULT;

#endif
