/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/meta/journal_merge.h"

#include "base/scope.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct entry {
    struct journal_record record;
    struct entry *next;  /* the next record of the same block */
    struct entry *image; /* in the record that stays: the block's last full image */
    bool follows;        /* it is not the first record of its block */
    bool dropped;
};

struct merge {
    struct entry *entries;
    uint32_t count;
    struct entry **latest; /* an open hash table: the last entry of each block */
    uint32_t mask;         /* its size, minus 1 */
};

static void
link_entry(struct merge *merge, struct entry *entry)
{
    uint32_t at = (uint32_t)(entry->record.block * 0x9e3779b97f4a7c15ULL >> 32) & merge->mask;
    while (merge->latest[at] && merge->latest[at]->record.block != entry->record.block)
        at = (at + 1) & merge->mask;

    if (merge->latest[at]) {
        merge->latest[at]->next = entry;
        entry->follows = true;
    }
    merge->latest[at] = entry;
}

static int
parse(struct merge *merge, const struct journal_fill *from)
{
    const struct journal_commit commit = { .first_lsn = from->first_lsn,
                                           .last_lsn = from->last_lsn,
                                           .stream_bytes = from->bytes };
    size_t at = 0;

    for (struct entry *entry = merge->entries; entry < merge->entries + merge->count; entry++) {
        if (journal_record_next(&commit, UINT64_MAX, from->stream, &at, &entry->record) != 1)
            return BOT_ECORRUPT;
        link_entry(merge, entry);
    }
    return at == from->bytes ? 0 : BOT_ECORRUPT;
}

/* Replay judges each record by its lock, so those under different locks or tenures stay apart. */
static bool
continues(const struct journal_record *before, const struct journal_record *record)
{
    return record->lock == before->lock && record->lock_sequence == before->lock_sequence &&
           record->type == before->type && record->version == before->version + 1;
}

/* Marks all records of a block but the last as dropped, if one of them is a full image. */
static void
plan_block(struct entry *first)
{
    struct entry *image = NULL;
    struct entry *last = first;
    uint32_t flags = 0;

    for (struct entry *entry = first; entry; last = entry, entry = entry->next) {
        if (entry != first && !continues(&last->record, &entry->record))
            return;
        if (entry->record.lines == JOURNAL_LINES_FULL)
            image = entry;
        flags |= entry->record.flags;
    }
    if (!image)
        return;

    for (struct entry *entry = first; entry != last; entry = entry->next)
        entry->dropped = true;
    last->image = image;
    last->record.flags = flags;
}

static size_t
emit(const struct entry *entry, uint8_t *to)
{
    _Alignas(struct vmfs_disk_header) uint8_t block[VMFS_BLOCK_BYTES];
    struct journal_record record = entry->record;

    if (!entry->image) {
        size_t bytes = journal_record_bytes(record.lines);
        memcpy(to, record.data - JOURNAL_RECORD_BYTES, bytes);
        return bytes;
    }

    for (const struct entry *step = entry->image; step; step = step->next)
        journal_record_apply(&step->record, block);
    record.lines = JOURNAL_LINES_FULL;
    return journal_record_encode(&record, block, to);
}

int
journal_merge(const struct journal_fill *from, struct journal_fill *to)
{
    uint32_t slots = 16;
    while (slots < 2 * from->records)
        slots *= 2;

    CLEANUP_FREE struct entry *entries = calloc(from->records + 1UL, sizeof *entries);
    CLEANUP_FREE struct entry **latest = calloc(slots, sizeof(struct entry *));
    if (!entries || !latest)
        return -ENOMEM;

    struct merge merge = {
        .entries = entries,
        .count = from->records,
        .latest = latest,
        .mask = slots - 1,
    };
    int err = parse(&merge, from);
    if (err)
        return err;

    *to = (struct journal_fill){ .stream = to->stream,
                                 .first_lsn = from->first_lsn,
                                 .last_lsn = from->last_lsn };
    for (struct entry *entry = entries; entry < entries + merge.count; entry++) {
        if (!entry->follows)
            plan_block(entry);
        if (entry->dropped)
            continue;
        to->bytes += (uint32_t)emit(entry, to->stream + to->bytes);
        to->records++;
    }
    return 0;
}
