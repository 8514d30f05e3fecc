/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The two arrays of intents: one logical block for each slot, so that a scan is a short read. */
#include "lock/intent_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "lock/timeouts.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define PAUSE_MAX_MS 32U

static size_t
stride(const struct lockspace *ls)
{
    return MAX_OF(ls->block_bytes, INTENT_STRIDE_MIN);
}

static uint64_t
offset_of(const struct lockspace *ls, enum intent_area area, unsigned slot)
{
    return ls->geometry.intent_offset + (uint64_t)area * LOCK_SLOTS_MAX * LOCK_PLACE_BYTES +
           slot * stride(ls);
}

uint64_t
intent_own_offset(const struct lockspace *ls, enum intent_area area)
{
    return offset_of(ls, area, ls->self.slot);
}

static struct lun_queue *
queue_of(struct lockspace *ls, enum intent_area area)
{
    return area == INTENTS_OF_STATES ? ls->beat_queue : guard_queue(ls->guard);
}

/* A block with a medium error is read as a damaged one. */
static int
read_one(struct lockspace *ls, enum intent_area area, unsigned slot, uint8_t *to)
{
    int r = lun_read(ls->beat_queue, offset_of(ls, area, slot), to, ls->block_bytes);
    if (r != BOT_EMEDIUM)
        return r;

    memset(to, 0xff, SLOT_BLOCK_BYTES);
    return 0;
}

static int
read_all(struct lockspace *ls, enum intent_area area, uint8_t *to)
{
    unsigned slots = ls->geometry.slot_count;
    int r = lun_read(queue_of(ls, area), offset_of(ls, area, 0), to, slots * stride(ls));
    if (r != BOT_EMEDIUM)
        return r;

    /* Find out which blocks the array has lost. */
    for (unsigned slot = 0; slot < slots; slot++) {
        r = read_one(ls, area, slot, to + slot * stride(ls));
        if (r)
            return r;
    }
    return 0;
}

/* Calls 'found', unless the STATE of the intent's slot shows that its host can write no more. */
static int
report_unless_void(struct lockspace *ls, uint16_t slot, const struct intent *intent,
                   intent_found *found, void *arg)
{
    struct slot_state state;
    int r = ls_read_state(ls, slot, &state);
    if (r && !slot_is_damaged(r))
        return r;

    const struct slot_state *known = r ? NULL : &state;
    if (intent_is_void(intent, known))
        return 0;
    return found(arg, intent, known);
}

int
intent_scan(const struct intent_change *change, enum intent_area area, uint16_t any_of,
            intent_found *found, void *arg)
{
    struct lockspace *ls = change->ls;
    size_t bytes = ROUND_UP(ls->geometry.slot_count * stride(ls), (size_t)LOCK_PLACE_BYTES);
    uint8_t *blocks = aligned_alloc(LOCK_PLACE_BYTES, bytes);
    if (!blocks)
        return -ENOMEM;

    int r = read_all(ls, area, blocks);
    for (uint16_t slot = 0; !r && slot < ls->geometry.slot_count; slot++) {
        struct intent intent;
        (void)intent_decode(blocks + slot * stride(ls), slot, ls->geometry.volume_key, &intent);

        bool matters = slot == any_of ? intent.count > 0 : intent_names(&intent, change->address);
        if (!matters || (slot == ls->self.slot && ls->intents.is_member))
            continue;
        r = report_unless_void(ls, slot, &intent, found, arg);
    }

    free(blocks);
    return r;
}

int
intent_compare(const struct intent_change *change, enum intent_area area)
{
    uint8_t bytes[SLOT_BLOCK_BYTES];
    int r;

    if (area == INTENTS_OF_RECORDS)
        r = ls_read_record(change->ls, change->address, bytes);
    else
        r = ls_read_place(change->ls, queue_of(change->ls, area), change->address, bytes);
    if (r == BOT_ECORRUPT)
        return BOT_EMISCOMPARE;
    if (r)
        return r;

    return memcmp(bytes, change->expected, sizeof bytes) == 0 ? 0 : BOT_EMISCOMPARE;
}

int
intent_pause(struct intent_change *change)
{
    struct lockspace *ls = change->ls;
    const struct lock_geometry *g = &ls->geometry;
    uint64_t patience_ms = 2ULL * lock_dead_ms(g) + 4ULL * lock_drain_ms(g, &ls->lun->info);

    if (clock_now_ns() - change->began_ns > patience_ms * NS_PER_MS)
        return BOT_EATTENTION;

    change->pause_ms = MIN_OF(change->pause_ms * 2 + 1, PAUSE_MAX_MS);
    clock_sleep_ms(change->pause_ms);
    return lockspace_check(ls);
}

int
intent_give_up(struct lockspace *ls, const char *why)
{
    ls->keep_keys = true;
    ls_lose(ls, BOT_ELEASE, why);
    return ls->lost;
}

int
intent_repair(struct lockspace *ls, bool also_old)
{
    _Alignas(LOCK_PLACE_BYTES) uint8_t block[LOCK_PLACE_BYTES];

    for (enum intent_area area = 0; area <= INTENTS_OF_RECORDS; area++) {
        struct intent intent;
        int r = read_one(ls, area, ls->self.slot, block);
        if (r)
            return r;

        bool is_whole = intent_decode(block, ls->self.slot, ls->geometry.volume_key, &intent);
        if (!is_whole)
            log_info("lock: rewriting an unreadable intent block of slot %u", ls->self.slot);
        if (!is_whole || (also_old && intent.count))
            r = area == INTENTS_OF_STATES ? intent_rewrite_states(ls) : intent_rewrite_records(ls);
        if (r)
            return r;
    }
    return 0;
}
