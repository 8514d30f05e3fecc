/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lock/renewal.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "lock/past.h"

#include <string.h>

#define UNREAD_MAX 2 /* rounds in a row */

static void
prepare(struct lockspace *ls, enum ls_batch_part which, enum lun_op op, uint8_t *block)
{
    struct ls_part *part = &ls->parts[which];

    *part = (struct ls_part){ .ls = ls, .used = true, .iov = { block, ls->block_bytes } };
    part->io = (struct lun_io){
        .op = op,
        .offset = ls->geometry.beat_offset + ls->self.slot * (uint64_t)LOCK_PLACE_BYTES,
        .iov = &part->iov,
        .iovcnt = 1,
    };
}

void
ls_renewal_begin(struct lockspace *ls)
{
    ls->past.round_own = ls_past_own(ls);
    ls->past.has_read_again = false;
    prepare(ls, LS_OWN_BEAT, LUN_READ, ls->beat_block);
}

static bool
array_answers(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);

    for (unsigned i = LS_STATES; i < LS_PARTS; i++) {
        const struct ls_part *part = &ls->parts[i];

        if (part->used && !part->pending && part->result >= 0)
            return true;
    }
    return false;
}

/* Whether the block itself is at fault for 'error', which only a write repairs. */
static bool
is_unreadable(struct lockspace *ls, int error)
{
    if (error == BOT_EMEDIUM)
        return true;

    /* An array may take longer to report a medium error than we wait. */
    ls->past.unread = array_answers(ls) ? ls->past.unread + 1 : 0;
    return ls->past.unread >= UNREAD_MAX;
}

static void
prepare_write(struct lockspace *ls)
{
    struct lun_io *io = &ls->parts[LS_RENEW].io;
    struct slot_beat beat;

    pthread_mutex_lock(&ls->mutex);
    ls_beat_fill(ls, &beat);
    pthread_mutex_unlock(&ls->mutex);

    slot_beat_encode(&beat, ls->beat_block);
    prepare(ls, LS_RENEW, LUN_WRITE, ls->beat_block);
    io->once = ls_fence_keeps_to_path(ls);

    if (MUTATE(BEAT_IN_STATE) && ls->round % 2 == 0) {
        slot_state_encode(&ls->own, ls->beat_block);
        io->offset -= ls->geometry.beat_offset - ls->geometry.state_offset;
    }
}

enum ls_batch_part
ls_renewal_next(struct lockspace *ls)
{
    struct ls_part *read = &ls->parts[LS_OWN_BEAT];

    read->taken = true;
    if (read->result >= 0) {
        ls->past.unread = 0;
        ls_past_see_beat(ls, ls->beat_block);
    } else if (is_unreadable(ls, read->result)) {
        read->result = 0;
    }
    memset(ls->beat_block, 0, LOCK_PLACE_BYTES);

    if (read->result < 0) {
        ls->parts[LS_RENEW] = (struct ls_part){ .ls = ls, .used = true, .result = read->result };
        return LS_PARTS;
    }

    /* This host or the array has stood still, and the answer may be from before. */
    bool is_old = clock_now_ns() - read->start_ns > ls->geometry.suspect_ms / 2 * NS_PER_MS;
    if (is_old && !ls->past.has_read_again && !ls->past.unread) {
        ls->past.has_read_again = true;
        return LS_OWN_BEAT;
    }
    ls_past_looked(ls);

    /* The lease may have ended meanwhile, and the array that should refuse a late BEAT may have
     * lost its power. */
    if (ls_may_beat(ls) < 0)
        return LS_PARTS;

    prepare_write(ls);
    return LS_RENEW;
}
