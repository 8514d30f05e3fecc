/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Compare-and-write of lock records, by Lamport's one-bit mutual exclusion for each address:
 *
 *      write our intent -> read all intents -> read the record -> write it -> withdraw the intent
 *
 * The writes pass the guard like a guest's, so none lands after it has completed or after our slot
 * is recovered.  They are durable: an array that forgot an intent would let two hosts in.  Threads
 * share the writes of the intent block.
 */
#include "lock/intent_private.h"

#include "base/clock.h"
#include "base/mutate.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>

#define WAIT_MS 100
/* A rival needs about two scans to yield, however slow the array is.  Hosts that gave up sooner
 * would keep announcing anew, and none would get the record. */
#define SCANS_MIN 8

static int
write_block(struct lockspace *ls, uint64_t offset, const uint8_t *bytes)
{
    _Alignas(LOCK_PLACE_BYTES) uint8_t block[LOCK_PLACE_BYTES] = { 0 };
    struct iovec iov = { .iov_base = block, .iov_len = ls->block_bytes };
    struct lun_io io = {
        .op = LUN_WRITE,
        .offset = offset,
        .iov = &iov,
        .iovcnt = 1,
        .fua = ls->lun->info.volatile_cache,
    };
    memcpy(block, bytes, SLOT_BLOCK_BYTES);

    int r = lun_run(guard_queue(ls->guard), &io);
    if (r == BOT_EUNKNOWN)
        return intent_give_up(ls, "the outcome of a lock write is unknown");
    return MIN_OF(r, 0);
}

/* Writes the intent as it is now, or lets another thread write a later one.  The mutex is held, but
 * released while it waits or writes. */
static int
publish(struct lockspace *ls)
{
    struct ls_intents *own = &ls->intents;
    uint64_t version = ++own->version;
    uint8_t bytes[SLOT_BLOCK_BYTES];

    while (own->is_publishing && own->published < version)
        ls_wait(ls, &own->changed, WAIT_MS);
    if (own->published >= version)
        return 0;

    version = own->version;
    own->records.host = ls->self;
    intent_encode(&own->records, ls->geometry.volume_key, bytes);
    own->is_publishing = true;

    pthread_mutex_unlock(&ls->mutex);
    int r = write_block(ls, intent_own_offset(ls, INTENTS_OF_RECORDS), bytes);
    pthread_mutex_lock(&ls->mutex);

    own->is_publishing = false;
    if (!r)
        own->published = version;
    pthread_cond_broadcast(&own->changed);
    return r;
}

int
intent_rewrite_records(struct lockspace *ls)
{
    SCOPED_LOCK(&ls->mutex);
    return publish(ls);
}

/* Adds 'address' to our intent.  The caller must withdraw it, even after an error. */
static int
announce(struct lockspace *ls, uint64_t address)
{
    struct intent *own = &ls->intents.records;

    SCOPED_LOCK(&ls->mutex);
    while (own->count == INTENT_ADDRESSES || intent_names(own, address))
        ls_wait(ls, &ls->intents.changed, WAIT_MS);

    own->addresses[own->count++] = address;
    return publish(ls);
}

static void
withdraw(struct lockspace *ls, uint64_t address)
{
    struct intent *own = &ls->intents.records;
    struct intent_change retries = { .ls = ls, .began_ns = clock_now_ns() };
    unsigned at = 0;

    pthread_mutex_lock(&ls->mutex);
    while (own->addresses[at] != address)
        at++;
    own->addresses[at] = own->addresses[--own->count];
    pthread_mutex_unlock(&ls->mutex);

    while (intent_rewrite_records(ls)) {
        retries.began_ns = ls_outage_since_ns(ls, retries.began_ns);
        if (intent_pause(&retries)) {
            intent_give_up(ls, "a lock intent cannot be withdrawn");
            break;
        }
    }
}

struct rivals {
    struct lockspace *ls;
    uint16_t first; /* the lowest slot */
};

/* An intent_found.  A host that we have fenced is no rival. */
static int
note_rival(void *arg, const struct intent *intent, const struct slot_state *state)
{
    struct rivals *rivals = arg;

    SCOPED_LOCK(&rivals->ls->mutex);
    if (!state || rivals->ls->recovery[state->slot].fenced_generation != state->generation)
        rivals->first = MIN_OF(rivals->first, intent->host.slot);
    return 0;
}

/* Waits until no slot below 'below' names the record, and compares it after that.  Returns -EAGAIN
 * at once if a slot below 'yield_below' names it. */
static int
await_turn(struct intent_change *change, uint16_t below, uint16_t yield_below)
{
    for (unsigned scans = 1;; scans++) {
        struct rivals rivals = { .ls = change->ls, .first = LOCK_SLOT_NONE };
        int r = intent_scan(change, INTENTS_OF_RECORDS, LOCK_SLOT_NONE, note_rival, &rivals);
        if (r)
            return r;
        if (rivals.first < yield_below)
            return -EAGAIN;

        r = intent_compare(change, INTENTS_OF_RECORDS);
        if (r || rivals.first >= below || MUTATE(INTENT_NO_WAIT))
            return r;

        if (scans >= SCANS_MIN &&
            clock_now_ns() - change->began_ns > change->ls->geometry.suspect_ms * NS_PER_MS)
            return BOT_ELOCKED;
        r = intent_pause(change);
        if (r)
            return r;
    }
}

static int
write_record(const struct intent_change *change)
{
    WITNESS_CHANGE(change->address, change->expected, change->desired);
    int r = write_block(change->ls, change->address, change->desired);

    /* Perhaps only its flush, or a second attempt, has failed. */
    return ls_fence_may_try_again(r) ? BOT_EUNKNOWN : r;
}

int
intent_change_record(struct intent_change *change)
{
    struct lockspace *ls = change->ls;

    for (;;) {
        int r = announce(ls, change->address);
        if (!r)
            r = await_turn(change, LOCK_SLOT_NONE, ls->self.slot);
        if (!r)
            r = write_record(change);

        withdraw(ls, change->address);
        if (r != -EAGAIN)
            return r;

        /* We have yielded to a lower slot, and wait for it without an intent. */
        r = intent_pause(change);
        if (!r)
            r = await_turn(change, ls->self.slot, 0);
        if (r)
            return r;
    }
}
