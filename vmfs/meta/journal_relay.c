/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/meta/journal_relay.h"

#include "base/scope.h"
#include "vmfs/meta/journal_ring.h"
#include "vmfs/meta/journal_survey.h"

#include <errno.h>
#include <stdlib.h>

void
journal_relay_mark(struct journal_relay *relay, const struct journal_fill *fill)
{
    unsigned i = fill->stream == relay->data[1];
    uint32_t next = !atomic_load_explicit(&relay->streams[i].current, memory_order_relaxed);
    relay->streams[i].marks[next] = (struct journal_mark){ .bytes = fill->bytes, .records = fill->records,
                                                           .first_lsn = fill->first_lsn, .last_lsn = fill->last_lsn };
    atomic_store_explicit(&relay->streams[i].current, next, memory_order_release);
}

static const struct journal_mark *
mark_of(const struct journal_relay *relay, unsigned i)
{
    return &relay->streams[i].marks[atomic_load(&relay->streams[i].current) & 1];
}

/* Writes one commit behind 'end', and moves that on.  The room was there before the transactions came in (journal_private.h). */
static int
write_commit(struct lun_queue *queue, const struct journal_place *place, const struct journal_mark *mark, const uint8_t *stream,
             struct journal_end *end)
{
    uint64_t bytes = journal_commit_bytes(mark->bytes);
    struct journal_commit commit = {
        .incarnation = end->commit.incarnation, .position = end->next_position, .previous = end->commit.position,
        .first_lsn = mark->first_lsn, .last_lsn = mark->last_lsn, .tail_position = end->commit.tail_position,
        .tail_lsn = end->commit.tail_lsn, .stream_bytes = mark->bytes, .records = mark->records,
        .twin = end->commit.twin, .traits = end->commit.traits & JOURNAL_TRAIT_FILLED,
    };
    if (mark->first_lsn != end->last_lsn + 1 || mark->bytes > JOURNAL_FILL_MAX ||
        commit.position + bytes + VMFS_BLOCK_BYTES - commit.tail_position > journal_ring_bytes(place))
        return BOT_ECORRUPT;
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, bytes);
    if (!data)
        return -ENOMEM;
    journal_commit_encode(place, &commit, stream, data);
    int err = lun_flush(queue);         /* the data that it points to comes first */
    if (!err)
        err = journal_ring_write(queue, place, &commit, data);
    if (err)
        return err;
    end->commit = commit;
    end->next_position += bytes;
    end->last_lsn = commit.last_lsn;
    return 0;
}

int
journal_relay_finish(const struct journal_relay *relay, struct lun_queue *queue, const struct vmfs_super *super,
                     const struct journal_place *place, uint64_t *ret_count, uint64_t *ret_last)
{
    struct journal_survey survey;
    int err = journal_survey_take(queue, super, place, &survey);
    struct journal_end end = survey.end;
    journal_survey_free(&survey);
    *ret_count = *ret_last = 0;
    if (!err && survey.lacks_tail)
        err = BOT_ECORRUPT;
    if (err || end.empty)
        return err;
    end.commit.twin = survey.confirmed_twin;
    uint64_t before = end.last_lsn;
    unsigned first = mark_of(relay, 0)->last_lsn > mark_of(relay, 1)->last_lsn;
    for (unsigned i = 0; !err && i < 2; i++) {
        const struct journal_mark *mark = mark_of(relay, first ^ i);
        if (mark->records && mark->last_lsn > end.last_lsn)
            err = write_commit(queue, place, mark, relay->data[first ^ i], &end);
    }
    *ret_count = end.last_lsn - before;
    *ret_last = end.last_lsn;
    return err;
}
