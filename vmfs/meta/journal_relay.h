/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The journal's records in memory, where the next daemon finds them.
 *
 * Who makes a file is answered when the transaction stands in memory; it is written half a second later, or when somebody asks.  If the
 * host dies then, the file was never there, as with any filesystem.  If only the daemon dies, the programs live on that have seen it:
 * so the next daemon writes the commits that this one owed, and replays the journal then.
 *
 *      stream 0   | records ... |          one is being filled, the other written, or long since written
 *      stream 1   | records ... |
 *      marks      how many of them count: of two for each stream, the one that 'current' names
 */
#ifndef BOTELLA_VMFS_META_JOURNAL_RELAY_H
#define BOTELLA_VMFS_META_JOURNAL_RELAY_H

#include "vmfs/meta/journal_private.h"

#include <stdatomic.h>

struct journal_mark {
    uint32_t bytes, records;
    uint64_t first_lsn, last_lsn;
};

struct journal_relay {
    struct {
        struct journal_mark marks[2];
        _Atomic uint32_t current;
    } streams[2];
    uint8_t unused[4096 - 2 * (2 * sizeof(struct journal_mark) + 8)];
    uint8_t data[2][JOURNAL_FILL_MAX];
};
_Static_assert(offsetof(struct journal_relay, data) == 4096, "the marks fill a page");

/* What 'fill', whose stream lies in 'relay', holds counts from now on. */
void journal_relay_mark(struct journal_relay *relay, const struct journal_fill *fill);
/* Writes the commits that the journal at 'place' lacks, in order, through 'queue'; before it is replayed.  '*ret_count': how many transactions
 * that were; '*ret_last': the LSN of the last one that there is.  May be repeated.  Errors: I/O; -ENOMEM; BOT_ECORRUPT: the records do not
 * go on where the journal ends. */
int journal_relay_finish(const struct journal_relay *relay, struct lun_queue *queue, const struct vmfs_super *super,
                         const struct journal_place *place, uint64_t *ret_count, uint64_t *ret_last) BOT_CHECK_RESULT;

#endif
