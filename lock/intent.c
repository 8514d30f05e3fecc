/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lock/intent.h"

#include "base/crc32c.h"
#include "base/wire.h"

#include <assert.h>
#include <string.h>

#define CRC_AT (SLOT_BLOCK_BYTES - 4)

void
intent_encode(const struct intent *intent, uint16_t volume_key, uint8_t to[SLOT_BLOCK_BYTES])
{
    struct wire w = wire_writer(to, SLOT_BLOCK_BYTES);

    wire_put32(&w, INTENT_MAGIC);
    wire_put16(&w, SLOT_VERSION);
    wire_put16(&w, intent->host.slot);
    wire_put16(&w, volume_key);
    wire_put16(&w, (uint16_t)intent->count);
    wire_put32(&w, intent->host.generation);
    wire_put64(&w, intent->token);

    for (unsigned i = 0; i < intent->count; i++)
        wire_put64(&w, intent->addresses[i]);

    wire_put_zero(&w, CRC_AT - wire_offset(&w));
    wire_put32(&w, crc32c(to, CRC_AT));
    assert(!wire_error(&w));
}

static bool
is_all_zero(const uint8_t block[SLOT_BLOCK_BYTES])
{
    return !block[0] && !memcmp(block, block + 1, SLOT_BLOCK_BYTES - 1);
}

bool
intent_decode(const uint8_t from[SLOT_BLOCK_BYTES], uint16_t slot, uint16_t volume_key,
              struct intent *ret_intent)
{
    struct wire w = wire_reader(from, CRC_AT);
    struct wire crc = wire_reader(from + CRC_AT, 4);

    *ret_intent = (struct intent){ .host.slot = slot };
    if (is_all_zero(from))
        return true;

    uint32_t magic = wire_get32(&w);
    uint16_t version = wire_get16(&w);
    uint16_t its_slot = wire_get16(&w);
    uint16_t its_volume = wire_get16(&w);
    uint16_t count = wire_get16(&w);
    if (magic != INTENT_MAGIC || version != SLOT_VERSION || count > INTENT_ADDRESSES ||
        wire_get32(&crc) != crc32c(from, CRC_AT)) {
        ret_intent->addresses[ret_intent->count++] = INTENT_EVERYTHING;
        return false;
    }

    if (its_slot != slot || its_volume != volume_key)
        return true;

    ret_intent->host.generation = wire_get32(&w);
    ret_intent->token = wire_get64(&w);
    while (ret_intent->count < count)
        ret_intent->addresses[ret_intent->count++] = wire_get64(&w);
    return true;
}

bool
intent_names(const struct intent *intent, uint64_t address)
{
    for (unsigned i = 0; i < intent->count; i++)
        if (intent->addresses[i] == address || intent->addresses[i] == INTENT_EVERYTHING)
            return true;
    return false;
}

bool
intent_is_void(const struct intent *intent, const struct slot_state *state)
{
    uint32_t generation = intent->host.generation;

    if (!state)
        return !generation;
    if (state->state == LOCK_SLOT_FREE) /* a host that has freed its own slot was not fenced */
        return !intent->token || intent->token != state->token;
    return generation && generation != state->generation;
}

static bool
goes_before(const struct intent_rival *a, const struct intent_rival *b)
{
    if (a->slot != b->slot)
        return a->slot < b->slot;
    return a->key < b->key;
}

enum intent_move
intent_decide(const struct intent_rival *self, const struct intent_rival *rivals, unsigned count,
              uint64_t *ret_key)
{
    bool waits = false;

    *ret_key = 0;

    for (const struct intent_rival *rival = rivals; rival < rivals + count; rival++) {
        if (!rival->key)
            continue;
        if (rival->is_overdue)
            *ret_key = rival->key;
        else if (goes_before(rival, self))
            return INTENT_YIELD;
        else
            waits = true;
    }

    if (waits)
        return INTENT_WAIT;
    if (*ret_key)
        return INTENT_EVICT;
    return count ? INTENT_DRAIN : INTENT_ENTER;
}
