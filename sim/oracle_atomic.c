/* SPDX-License-Identifier: GPL-2.0-or-later */
/* With intents: each write of a STATE or a lock record replaces what its host has compared. */
#include "sim/oracle_private.h"

#include <string.h>

static uint32_t
crc_of(const uint8_t *block)
{
    uint32_t crc;
    memcpy(&crc, block + SIM_BLOCK - sizeof crc, sizeof crc);
    return crc;
}

void
oracle_witness(uint64_t address, const uint8_t *expected, const uint8_t *desired)
{
    struct oracle_changes *place = &oracle->changes[address / LOCK_PLACE_BYTES];
    unsigned at = place->count++ % ORACLE_CHANGES;
    place->expected[at] = crc_of(expected);
    place->desired[at] = crc_of(desired);
    if (fiber_now_ns() < place->stale_until_ns)
        place->restored = place->count;
}

void
oracle_see_format(void)
{
    for (unsigned slot = 0; slot < sim.config.geometry.slot_count; slot++)
        oracle->changes[SIM_PLACE_STATE + slot].last = crc_of(array_block(SIM_PLACE_STATE + slot));
}

void
oracle_see_restore(unsigned at)
{
    struct oracle_changes *place = &oracle->changes[at];
    place->restored = place->count;
    place->stale_until_ns = fiber_now_ns() + sim.config.geometry.beat_interval_ms * SIM_MS;
}

void
oracle_see_repair(unsigned at, const uint8_t *data)
{
    oracle->changes[at].last = crc_of(data);
    oracle->changes[at].mark_count = 0;
}

bool
oracle_compared_before_restore(unsigned at, const uint8_t *data)
{
    const struct oracle_changes *place = &oracle->changes[at];
    unsigned oldest = place->count > ORACLE_CHANGES ? place->count - ORACLE_CHANGES : 0;
    for (unsigned n = oldest; n < place->restored; n++)
        if (place->desired[n % ORACLE_CHANGES] == crc_of(data))
            return true;
    return false;
}

void
oracle_see_mark(unsigned at, const uint8_t *mark)
{
    struct oracle_changes *place = &oracle->changes[at];
    place->marks[place->mark_count++ % ORACLE_CHANGES] = crc_of(mark);
}

/* More damage may hit a mark after it was compared; no STATE may have been written since. */
static bool
is_open_mark(const struct oracle_changes *place, uint32_t crc)
{
    for (unsigned i = 0; i < place->mark_count && i < ORACLE_CHANGES; i++)
        if (place->marks[i] == crc)
            return true;
    return false;
}

/* A power loss may have undone the last write since it was compared.  A write may be resent. */
void
oracle_check_atomic(const struct array_task *task, unsigned at, const uint8_t *old,
                    const uint8_t *data)
{
    struct oracle_changes *place = &oracle->changes[at];
    bool is_good = crc_of(old) == crc_of(data) || place->last == crc_of(data);
    for (unsigned i = 0; i < ORACLE_CHANGES; i++)
        is_good |= place->desired[i] == crc_of(data) &&
                   (place->expected[i] == crc_of(old) || place->expected[i] == place->last ||
                    is_open_mark(place, place->expected[i]));
    if (!is_good)
        sim_fail("a write of host %d at place %u replaces something that it has not compared",
                 task->sender.host, at);
    place->last = crc_of(data);
    place->mark_count = 0;
}
