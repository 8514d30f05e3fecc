/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Our flag for a change of STATE: a member's intent block, or the key of a host without a slot.
 *
 * Others pass the flag of a host that has no key.  So a new registration voids what we have seen,
 * and none is made while a write is in flight: it would let that write in.
 */
#include "lock/intent_private.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"
#include "lock/timeouts.h"

#include <errno.h>
#include <string.h>

#define POLL_MS 10

int
intent_register(struct lockspace *ls, struct lun_queue *queue, struct lun_io *io, ls_runner *run)
{
    struct ls_intents *own = &ls->intents;

    pthread_mutex_lock(&ls->mutex);
    bool may_register = !own->is_writing;
    if (may_register)
        own->registering++;
    pthread_mutex_unlock(&ls->mutex);
    if (!may_register)
        return BOT_EATTENTION;

    int r = run(ls, queue, io);

    SCOPED_LOCK(&ls->mutex);
    own->registering--;
    own->registrations++;
    return r;
}

/* Returns false if a registration is under way, or has been made since the flag went up. */
static bool
begin_write(const struct intent_attempt *attempt)
{
    struct lockspace *ls = attempt->change.ls;
    struct ls_intents *own = &ls->intents;

    SCOPED_LOCK(&ls->mutex);
    own->is_writing = !own->registering && own->registrations == attempt->registrations;
    return own->is_writing;
}

/* Returns whether the write in doubt has ended. */
static bool
await_certainty(struct lockspace *ls)
{
    uint64_t since_ns = clock_now_ns();
    uint32_t most_ms = ls->lun->info.io_unbounded ? LOCK_GUEST_PATIENCE_MS / 2
                                                  : ls->geometry.lease_ms;

    while (lun_has_doubts(ls->beat_queue)) {
        uint64_t until_ns = ls_outage_since_ns(ls, since_ns) + most_ms * NS_PER_MS;
        if (lockspace_check(ls) || clock_now_ns() > until_ns)
            return false;
        clock_sleep_ms(POLL_MS);
    }
    return true;
}

int
intent_write(struct intent_attempt *attempt, uint64_t offset, const uint8_t *bytes)
{
    struct lockspace *ls = attempt->change.ls;
    _Alignas(LOCK_PLACE_BYTES) uint8_t block[LOCK_PLACE_BYTES] = { 0 };
    struct iovec iov = { .iov_base = block, .iov_len = ls->block_bytes };
    struct lun_io io = {
        .op = LUN_WRITE,
        .offset = offset,
        .iov = &iov,
        .iovcnt = 1,
        .once = true,
        .timeout_ms = lock_beat_timeout_ms(&ls->geometry), /* a returning path waits for it */
    };
    memcpy(block, bytes, SLOT_BLOCK_BYTES);

    uint32_t resets = ls->resets;
    if (ls->lost)
        return ls->lost;
    int r = ls_caw_may(ls);
    if (r)
        return r;
    if (!begin_write(attempt))
        return BOT_EATTENTION;

    attempt->is_up = true;
    r = lun_run(ls->beat_queue, &io);
    /* 'is_writing' stays set if we give up, as a registration would let the write in. */
    if (r == BOT_EUNKNOWN && !MUTATE(INTENT_STATE_IN_DOUBT) && !await_certainty(ls))
        return intent_give_up(ls, "the outcome of a slot write is unknown");

    pthread_mutex_lock(&ls->mutex);
    ls->intents.is_writing = false;
    pthread_mutex_unlock(&ls->mutex);

    if (r == -ETIMEDOUT || (r == BOT_ERESERVED && !ls->intents.is_member))
        return BOT_EATTENTION;
    if (r < 0)
        return r;
    return ls_settle(ls, ls->beat_queue, resets) ? BOT_EUNKNOWN : 0;
}

/* --- members ---------------------------------------------------------------------------------- */

/* After a registration, the block may be that of our successor in the slot. */
static int
confirm_slot(struct intent_attempt *attempt)
{
    struct lockspace *ls = attempt->change.ls;
    uint64_t registrations = ls->intents.registrations;

    if (ls_fence_comes_late(ls))
        return BOT_EATTENTION;
    int r = ls_confirm_slot(ls);
    if (r)
        return r;

    attempt->registrations = registrations;
    return 0;
}

static int
write_intent(struct intent_attempt *attempt, unsigned count, uint64_t address)
{
    struct lockspace *ls = attempt->change.ls;
    const struct intent intent = {
        .host = ls->self,
        .token = attempt->token,
        .count = count,
        .addresses = { address },
    };
    uint8_t bytes[SLOT_BLOCK_BYTES];

    intent_encode(&intent, ls->geometry.volume_key, bytes);
    return intent_write(attempt, intent_own_offset(ls, INTENTS_OF_STATES), bytes);
}

/* --- hosts without a slot --------------------------------------------------------------------- */

static int
raise_key(struct intent_attempt *attempt)
{
    struct lockspace *ls = attempt->change.ls;
    uint16_t serial = (uint16_t)(ls_tokens(ls) >> 10);

    attempt->is_up = true;
    ls->key = slot_flag_key(ls->geometry.volume_key, ls->host_uuid, serial, ls->keep_keys);

    int r = ls_join_register_paths(ls);
    if (!r)
        r = ls_fence_wait_for_keys(ls);
    attempt->registrations = ls->intents.registrations;

    if (r || !ls->key_doubted)
        return r;
    ls->key_doubted = false; /* an earlier key may have arrived, and replaced this one */
    return BOT_EATTENTION;
}

static int
lower_key(struct intent_attempt *attempt)
{
    struct lockspace *ls = attempt->change.ls;
    ls->key = slot_join_key(ls->geometry.volume_key, ls->host_uuid, ls->keep_keys);
    return ls_join_register_paths(ls);
}

/* --- both ------------------------------------------------------------------------------------- */

int
intent_raise(struct intent_attempt *attempt, uint64_t address)
{
    if (!attempt->change.ls->intents.is_member)
        return attempt->is_up ? 0 : raise_key(attempt);

    if (!attempt->is_up) {
        int r = confirm_slot(attempt);
        if (r)
            return r;
    }
    return write_intent(attempt, 1, address);
}

void
intent_lower(struct intent_attempt *attempt)
{
    struct lockspace *ls = attempt->change.ls;
    struct intent_change retries = { .ls = ls, .began_ns = clock_now_ns() };

    while (attempt->is_up && !ls->lost) {
        int r = ls->intents.is_member ? write_intent(attempt, 0, 0) : lower_key(attempt);
        if (!r)
            break;

        retries.began_ns = ls_outage_since_ns(ls, retries.began_ns);
        if (ls->intents.is_member && confirm_slot(attempt) == BOT_ERESERVED)
            break;
        if (intent_pause(&retries))
            intent_give_up(ls, "a slot intent cannot be withdrawn");
    }
    attempt->is_up = false;
}
